//! Holds one request before a call to its store while another one passes, or gives a request a fault at a commit.
//!
//! Only one request runs at a time, so it owns every call but those that also come while nothing runs, unless they have
//! its key or continue its transaction.
//! A hold is only a slow network, so a wrong guess loses a schedule, and accuses nobody.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use ordeal_core::suite::{CallFault, TURN};
use ordeal_core::{CallEffect, CommitFault, Interruption, Racer, Schedule, StoreCall, StreamTap};
use ordeal_os::mutex::lock;

use crate::connection::{CallObserver, gated};
use crate::label::{Access, CallAnswer, Label};

/// The most calls of a race that are kept.
const CALLS_MAX: usize = 400;
/// A call without an answer for this long waits for a lock of the store.
const BLOCKED: Duration = Duration::from_millis(100);
/// A request is cut off for at most this long, because it may try again for ever.
const CUT_MAX: Duration = Duration::from_secs(2);
/// A shorter key may be in any call by chance.
const KEY_BYTES_MIN: usize = 8;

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
    /// The first runs until it has made so many calls; `None`: until its first change.
    Armed(Option<usize>),
    /// The first has reached its call, and its further calls are held too.
    Holding,
    /// Only this one runs.
    Running(Racer),
    /// Both run, so a call belongs to the last user of its connection.
    Free,
    /// The first runs alone, and has not reached this fault.
    Doomed(Interruption),
    /// Its calls fail, since this time.
    Cut(Instant),
}

struct SteeredRace {
    phase: Phase,
    schedule: Schedule,
    /// The held calls of the first, with their connections and shapes.
    held: Vec<(u64, u64, StoreCall)>,
    /// The connection on which the second gets no answer, so that the first can end.
    parked: Option<u64>,
    owners: BTreeMap<u64, Racer>,
    /// The connections on which a request has made a change, and has not committed it.
    transactions: BTreeSet<u64>,
    /// The time of the last call, or the start of the phase.
    progressed: Instant,
    /// The connection of the last call, until that has an answer.
    unanswered: Option<(u64, Instant)>,
}

impl Gate {
    /// Reads a new connection to a store.
    pub fn connection(&self) -> Box<dyn StreamTap> {
        let mut state = lock(&self.0);
        state.connections += 1;
        gated(StoreConnection { gate: self.clone(), id: state.connections })
    }

    /// Begins or ends a time in which no request runs.
    pub fn listen(&self, is_idle: bool) {
        lock(&self.0).is_listening = is_idle;
    }

    /// Begins a race on this key. Its first request is held after so many calls, or else before its first change.
    pub fn arm(&self, key: String, call: Option<usize>) {
        self.begin(Phase::Armed(call), Schedule { key, call, ..Schedule::default() });
    }

    /// Begins a single request on this key, which is to meet this fault.
    pub fn interrupt(&self, key: String, fault: Interruption) {
        self.begin(Phase::Doomed(fault), Schedule { key, ..Schedule::default() });
    }

    fn begin(&self, phase: Phase, schedule: Schedule) {
        lock(&self.0).race = Some(SteeredRace {
            phase,
            schedule,
            held: Vec::new(),
            parked: None,
            owners: BTreeMap::new(),
            transactions: BTreeSet::new(),
            progressed: Instant::now(),
            unanswered: None,
        });
    }

    /// Whether a call of the first request is held.
    pub fn is_holding(&self) -> bool {
        lock(&self.0).race.as_ref().is_some_and(|race| !race.held.is_empty())
    }

    /// The calls from now on are those of the second request.
    pub fn admit_second(&self) {
        if let Some(race) = &mut lock(&self.0).race {
            race.enter(Phase::Running(Racer::Second));
        }
    }

    /// Whether the running request waits for a lock of the store, or has made no call for this long. One that polls a lock
    /// goes on, because that lock may expire.
    pub fn is_waiting(&self, silence: Duration) -> bool {
        lock(&self.0).race.as_ref().is_none_or(|race| {
            race.unanswered.is_some_and(|(_, since)| since.elapsed() >= BLOCKED)
                || race.progressed.elapsed() >= silence
        })
    }

    /// Notes that the first request has not waited for the held call, which therefore is none of its own.
    pub fn disown(&self) {
        let State { background, race, .. } = &mut *lock(&self.0);
        background.extend(race.as_ref().and_then(|race| race.held.first()).map(|(_, shape, _)| *shape));
    }

    /// Ends the hold of the first request. If the second waits for the store, its answer is held instead, and the result
    /// is true. The transport must then deliver what it has kept.
    pub fn release_first(&self, is_second_running: bool) -> bool {
        let Some(race) = &mut lock(&self.0).race else { return false };
        let is_blocked = |(_, since): &(u64, Instant)| is_second_running && since.elapsed() >= BLOCKED;
        race.parked = race.unanswered.filter(is_blocked).map(|(connection, _)| connection);
        let is_alone = !is_second_running || race.parked.is_some();
        race.enter(if is_alone { Phase::Running(Racer::First) } else { Phase::Free });
        race.schedule.calls.extend(race.held.drain(..).map(|(.., call)| call));
        race.parked.is_some()
    }

    /// Ends the hold of that answer.
    pub fn release_second(&self, is_first_running: bool) {
        if let Some(race) = &mut lock(&self.0).race {
            race.parked = None;
            race.enter(if is_first_running { Phase::Free } else { Phase::Running(Racer::Second) });
        }
    }

    /// Ends the race. Its schedule lacks the time of the hold.
    pub fn finish(&self) -> Schedule {
        lock(&self.0).race.take().map(|race| race.schedule).unwrap_or_default()
    }
}

impl SteeredRace {
    fn enter(&mut self, phase: Phase) {
        self.phase = phase;
        self.progressed = Instant::now();
        self.unanswered = None;
    }

    /// Whether a call belongs to a request, whatever its shape.
    fn owns(&self, connection: u64, bytes: &[u8]) -> bool {
        let key = self.schedule.key.as_bytes();
        let has_key = key.len() >= KEY_BYTES_MIN && memchr::memmem::find(bytes, key).is_some();
        has_key || self.transactions.contains(&connection)
    }

    fn on_call(&mut self, connection: u64, label: Label) -> Option<CallFault> {
        let by = match self.phase {
            Phase::Running(racer) => racer,
            Phase::Free => self.owners.get(&connection).copied().unwrap_or(Racer::Second),
            Phase::Armed(_) | Phase::Holding | Phase::Doomed(_) | Phase::Cut(_) => Racer::First,
        };
        self.owners.insert(connection, by);
        let shape = label.shape;
        let call = store_call(by, label);
        if call.effect == CallEffect::Change {
            self.transactions.insert(connection);
        } else if call.effect.commits() {
            self.transactions.remove(&connection);
        }
        let fault = self.fault_at(call.effect);
        if fault == Some(CallFault::Hold) {
            self.held.push((connection, shape, call));
            return fault;
        }
        self.unanswered = Some((connection, Instant::now()));
        self.progressed = Instant::now();
        if self.schedule.calls.len() < CALLS_MAX {
            self.schedule.calls.push(call);
        }
        fault
    }

    /// What happens to the next call, which has this effect.
    fn fault_at(&mut self, effect: CallEffect) -> Option<CallFault> {
        let passed = &self.schedule.calls;
        let commits = || passed.iter().filter(|call| call.effect.commits()).count();
        let (phase, fault) = match self.phase {
            Phase::Armed(call) if call.map_or(effect.writes(), |at| at == passed.len()) => {
                (Phase::Holding, Some(CallFault::Hold))
            }
            Phase::Holding => (Phase::Holding, Some(CallFault::Hold)),
            Phase::Doomed(fault) if effect.commits() && commits() == fault.commit => {
                self.schedule.fault = Some(fault);
                match fault.kind {
                    CommitFault::Fail => (Phase::Running(Racer::First), Some(CallFault::Fail)),
                    CommitFault::LoseResponse => {
                        (Phase::Running(Racer::First), Some(CallFault::LoseResponse))
                    }
                    CommitFault::Cut => (Phase::Cut(Instant::now()), None),
                }
            }
            Phase::Cut(since) if since.elapsed() < CUT_MAX => (self.phase, Some(CallFault::Fail)),
            phase => (phase, None),
        };
        self.phase = phase;
        fault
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

struct StoreConnection {
    gate: Gate,
    id: u64,
}

impl CallObserver for StoreConnection {
    fn on_call(&mut self, label: Label, bytes: &[u8]) -> Option<CallFault> {
        let State { background, is_listening, race, .. } = &mut *lock(&self.gate.0);
        match race {
            Some(race) if !background.contains(&label.shape) || race.owns(self.id, bytes) => {
                return race.on_call(self.id, label);
            }
            None if *is_listening => _ = background.insert(label.shape),
            _ => {}
        }
        None
    }

    fn on_answer(&mut self, _answer: CallAnswer, due: Option<CallFault>) -> Option<CallFault> {
        let state = &mut *lock(&self.gate.0);
        let race = state.race.as_mut()?;
        race.unanswered.take_if(|(waiting, _)| *waiting == self.id);
        if race.parked == Some(self.id) { Some(CallFault::Hold) } else { due }
    }

    fn stays_held(&self) -> bool {
        lock(&self.gate.0).race.as_ref().is_some_and(|race| {
            race.parked == Some(self.id) || race.held.iter().any(|(connection, ..)| *connection == self.id)
        })
    }
}
