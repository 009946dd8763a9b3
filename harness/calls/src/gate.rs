//! Holds one request before a call to its store, while another one passes.
//!
//! Only one request runs at a time, so it owns every call but those that also come while nothing runs and lack its key.
//! A hold is only a slow network, so a wrong guess loses a schedule, and accuses nobody.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use ordeal_core::suite::TURN;
use ordeal_core::{CallEffect, Handling, Party, Racer, StoreCall, StreamTap};
use ordeal_os::mutex::lock;

use crate::label::{Access, Label};
use crate::protocol::Decoder;

/// The most calls of a race that are kept.
const CALLS_MAX: usize = 400;
/// A call without an answer for this long waits for a lock of the store.
const BLOCKED: Duration = Duration::from_millis(100);

/// It sees the calls on all connections to the stores of a system.
#[derive(Clone, Default)]
pub struct Gate(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    connections: u64,
    /// The shapes of the calls that belong to no request.
    background: BTreeSet<u64>,
    is_listening: bool,
    race: Option<SteeredRace>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    /// The first runs, and has not reached its call.
    Armed,
    /// Only this one runs.
    Running(Racer),
    /// The first has reached its call, and its further calls are held too.
    Holding,
    /// Both run, so a call belongs to the last user of its connection.
    Free,
}

struct SteeredRace {
    key: String,
    /// The number of the first one's calls before it is held; `None`: those before its first change.
    hold_at: Option<usize>,
    phase: Phase,
    passed: Vec<StoreCall>,
    /// With their shapes.
    held: Vec<(u64, StoreCall)>,
    owners: BTreeMap<u64, Racer>,
    /// Those of the second one's calls. It only polls while it repeats them.
    shapes: BTreeSet<u64>,
    progressed: Instant,
    /// The connection of its last call, until that has an answer.
    unanswered: Option<(u64, Instant)>,
}

impl Gate {
    /// Reads a new connection to a store.
    pub fn connection(&self) -> Box<dyn StreamTap> {
        let mut state = lock(&self.0);
        state.connections += 1;
        Box::new(GatedConnection { gate: self.clone(), id: state.connections, decoder: Decoder::default() })
    }

    /// Begins or ends a time in which no request runs.
    pub fn listen(&self, is_idle: bool) {
        lock(&self.0).is_listening = is_idle;
    }

    /// Begins a race on this key. Its first request is held after so many calls, or else before its first change.
    pub fn arm(&self, key: &str, hold_at: Option<usize>) {
        lock(&self.0).race = Some(SteeredRace {
            key: key.to_owned(),
            hold_at,
            phase: Phase::Armed,
            passed: Vec::new(),
            held: Vec::new(),
            owners: BTreeMap::new(),
            shapes: BTreeSet::new(),
            progressed: Instant::now(),
            unanswered: None,
        });
    }

    /// Whether a call is held.
    pub fn is_holding(&self) -> bool {
        lock(&self.0).race.as_ref().is_some_and(|race| !race.held.is_empty())
    }

    /// The calls from now on are those of the second request.
    pub fn admit_second(&self) {
        if let Some(race) = &mut lock(&self.0).race {
            race.phase = Phase::Running(Racer::Second);
            race.progressed = Instant::now();
        }
    }

    /// Whether the second request waits for a lock of the store, or has made no new kind of call for this long.
    pub fn is_second_waiting(&self, silence: Duration) -> bool {
        lock(&self.0).race.as_ref().is_none_or(|race| {
            race.unanswered.is_some_and(|(_, since)| since.elapsed() >= BLOCKED)
                || race.progressed.elapsed() >= silence
        })
    }

    /// Notes that the first request has not waited for the held call, which therefore is none of its own.
    pub fn disown(&self) {
        let State { background, race, .. } = &mut *lock(&self.0);
        background.extend(race.as_ref().and_then(|race| race.held.first()).map(|(shape, _)| *shape));
    }

    /// Ends the hold. The transport must then deliver what it has kept.
    pub fn release(&self, is_second_running: bool) {
        if let Some(race) = &mut lock(&self.0).race {
            race.phase = if is_second_running { Phase::Free } else { Phase::Running(Racer::First) };
            race.passed.extend(race.held.drain(..).map(|(_, call)| call));
        }
    }

    /// Ends the race, and returns its calls.
    pub fn finish(&self) -> Vec<StoreCall> {
        lock(&self.0).race.take().map(|race| race.passed).unwrap_or_default()
    }

    fn on_call(&self, connection: u64, label: Label, bytes: &[u8]) -> Handling {
        let State { background, is_listening, race, .. } = &mut *lock(&self.0);
        match race {
            Some(race) if !background.contains(&label.shape) || race.is_named_in(bytes) => {
                return race.on_call(connection, label);
            }
            None if *is_listening => _ = background.insert(label.shape),
            _ => {}
        }
        Handling::Pass
    }

    fn on_answer(&self, connection: u64) {
        if let Some(race) = &mut lock(&self.0).race {
            race.unanswered.take_if(|(waiting, _)| *waiting == connection);
        }
    }
}

impl SteeredRace {
    fn is_named_in(&self, bytes: &[u8]) -> bool {
        memchr::memmem::find(bytes, self.key.as_bytes()).is_some()
    }

    fn on_call(&mut self, connection: u64, label: Label) -> Handling {
        let by = match self.phase {
            Phase::Running(racer) => racer,
            Phase::Armed | Phase::Holding => Racer::First,
            Phase::Free => self.owners.get(&connection).copied().unwrap_or(Racer::Second),
        };
        self.owners.insert(connection, by);
        let shape = label.shape;
        let call = store_call(by, label);
        let is_due = self.hold_at.map_or(call.effect.writes(), |at| at == self.passed.len());
        if self.phase == Phase::Holding || (self.phase == Phase::Armed && is_due) {
            self.phase = Phase::Holding;
            self.held.push((shape, call));
            return Handling::Hold;
        }
        if by == Racer::Second {
            self.unanswered = Some((connection, Instant::now()));
            if self.shapes.insert(shape) {
                self.progressed = Instant::now();
            }
        }
        if self.passed.len() < CALLS_MAX {
            self.passed.push(call);
        }
        Handling::Pass
    }
}

fn store_call(
    by: Racer,
    Label { text, statement, object, access, is_commit, locks, .. }: Label,
) -> StoreCall {
    let effect = match access {
        _ if locks && access != Access::Write && !is_commit => CallEffect::Lock,
        Access::Delivery | Access::Read => CallEffect::Read,
        Access::Uncommitted => CallEffect::Change,
        _ if is_commit => CallEffect::Commit,
        Access::Unknown | Access::Write => CallEffect::Write,
    };
    StoreCall { by, effect, statement: (text != TURN).then_some(statement), object }
}

struct GatedConnection {
    gate: Gate,
    id: u64,
    decoder: Decoder,
}

impl fmt::Debug for GatedConnection {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.id.fmt(out)
    }
}

impl StreamTap for GatedConnection {
    fn sent(&mut self, by: Party, bytes: &[u8]) -> Handling {
        if by == Party::Caller {
            let label = self.decoder.caller_sent(bytes, false);
            return label.map_or(Handling::Pass, |label| self.gate.on_call(self.id, label, bytes));
        }
        if self.decoder.callee_sent(bytes).is_some() {
            self.gate.on_answer(self.id);
        }
        Handling::Pass
    }

    fn abandoned(&mut self) {}
}
