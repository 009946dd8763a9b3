//! The load: readings, resets, reads, and consumers of the log and the events.

use ordeal_checkers::Machine;
use ordeal_checkers::models::machine::Threshold;
use ordeal_core::{Ask, Event, EventKind, Focus, Generator, Next, Op, Plan, Rng, Turn};
use serde_json::Value;

use super::op::{self, IotOp};
use crate::load::draw::{Keys, Readers};
use crate::load::races::{Pairs, pairs_of, script};
use crate::promises::{has_idempotency_keys, has_pattern};

/// The weights of the operations, for clients that also write.
const READINGS: u64 = 8;
const RESETS: u64 = 2;
const READS: u64 = 6;
const EVENT_POLLS: u64 = 2;
const EVENT_STREAMS: u64 = 1;
const LOG_POLLS: u64 = 1;
/// The sum of the weights for clients that only read.
const ALL_READS: u64 = READS + EVENT_POLLS + EVENT_STREAMS + LOG_POLLS;

/// The number of consumers of the events, and of the log.
const CONSUMERS: usize = 2;
/// The number of sensors of each machine.
const SENSORS: u64 = 3;
/// Of ten readings, how many are below both thresholds, and how many above the second one.
const CALM_OF_TEN: u64 = 3;
const HALT_OF_TEN: u64 = 2;
/// How often a request is sent again after it succeeded.
const RESEND_PROBABILITY: f64 = 0.1;
/// How often a reading is the lowest or the highest of its band.
const EDGE_PROBABILITY: f64 = 0.2;

/// Where a reading lies: below both thresholds, between them, or above the second.
#[derive(Clone, Copy)]
enum Band {
    Calm,
    Alert,
    Halt,
}

#[derive(Clone, Copy)]
enum Change {
    Reset,
    Reading(Band),
}

fn machine(n: u64) -> String {
    format!("m{n}")
}

/// A read of each machine.
pub(super) fn machine_reads(plan: &Plan) -> impl Iterator<Item = IotOp> {
    (0..plan.keys).map(|n| IotOp::Read { machine: machine(n) })
}

/// The load.
pub(super) struct Load {
    rng: Rng,
    machines: Keys,
    thresholds: Vec<Threshold>,
    readers: Readers,
    /// The sum of the weights of the reads. The business core has no consumers.
    reads: u64,
    may_resend: bool,
    /// The number of request ids used; each is unique in a run.
    requests: u64,
    /// The next position of each consumer.
    events_from: [u64; CONSUMERS],
    log_from: [u64; CONSUMERS],
    pairs: Pairs<Change>,
}

impl Load {
    pub(super) fn new(plan: &Plan) -> Self {
        Load {
            rng: Rng::fork(plan.seed, "operations"),
            machines: Keys::new(plan, plan.keys),
            thresholds: Machine::default().thresholds().to_vec(),
            readers: Readers::new(plan, plan.nodes),
            reads: if has_pattern(plan) { ALL_READS } else { READS },
            may_resend: has_idempotency_keys(plan),
            requests: 0,
            events_from: [1; CONSUMERS],
            log_from: [0; CONSUMERS],
            pairs: Pairs::new(pairs_of(&[Change::Reset, Change::Reading(Band::Halt)])),
        }
    }

    fn ask(&mut self, draw: u64, focus: Focus) -> IotOp {
        let consumer = self.rng.below(CONSUMERS as u64) as usize;
        if draw < READS {
            IotOp::Read { machine: machine(self.machines.next(&mut self.rng, focus)) }
        } else if draw < READS + EVENT_POLLS {
            IotOp::PollEvents { consumer, from: self.events_from[consumer] }
        } else if draw < READS + EVENT_POLLS + EVENT_STREAMS {
            IotOp::FollowEvents { consumer, from: self.events_from[consumer] }
        } else {
            IotOp::PollLog { consumer, from: self.log_from[consumer] }
        }
    }

    fn draw_change(&mut self, draw: u64, focus: Focus) -> IotOp {
        let change = match self.rng.below(10) {
            _ if draw < RESETS => Change::Reset,
            band if band < CALM_OF_TEN => Change::Reading(Band::Calm),
            band if band < CALM_OF_TEN + HALT_OF_TEN => Change::Reading(Band::Halt),
            _ => Change::Reading(Band::Alert),
        };
        let machine = machine(self.machines.next(&mut self.rng, focus));
        self.change(machine, change)
    }

    fn change(&mut self, machine: String, change: Change) -> IotOp {
        self.requests += 1;
        let request = format!("r{}", self.requests);
        let again = self.may_resend && self.rng.chance(RESEND_PROBABILITY);
        let Change::Reading(band) = change else { return IotOp::Reset { machine, request, again } };
        let (kind, value) = self.reading(band);
        let sensor = format!("s{}", self.rng.below(SENSORS));
        IotOp::Reading { machine, request, sensor, kind, value, again }
    }

    /// A reading in this band, in tenths of its unit.
    fn reading(&mut self, band: Band) -> (String, f64) {
        let Threshold { kind, alert, shutdown } =
            &self.thresholds[self.rng.below(self.thresholds.len() as u64) as usize];
        let tenths = |value: f64| (value * 10.0) as u64;
        let band = match band {
            Band::Calm => (0, tenths(*alert)),
            Band::Alert => (tenths(*alert), tenths(*shutdown)),
            Band::Halt => (tenths(*shutdown), 2 * tenths(*shutdown)),
        };
        let value = if self.rng.chance(EDGE_PROBABILITY) {
            [band.0, band.1 - 1][self.rng.below(2) as usize]
        } else {
            band.0 + self.rng.below(band.1 - band.0)
        };
        (kind.clone(), value as f64 / 10.0)
    }
}

impl Generator for Load {
    fn next(&mut self, ask: Ask) -> Next {
        let changes = if self.readers.must_read(ask) { 0 } else { RESETS + READINGS };
        let draw = self.rng.below(self.reads + changes);
        let op = match draw.checked_sub(self.reads) {
            None => self.ask(draw, ask.focus),
            Some(draw) => self.draw_change(draw, ask.focus),
        };
        Next::Op(op.into())
    }

    fn arrange(&mut self, _ask: Ask, given: &Op) -> Option<Vec<Turn>> {
        let pair = self.pairs.next(&mut self.rng)?;
        let machine = machine(self.machines.any(&mut self.rng));
        let prefix: &[Change] = match pair {
            [Change::Reset, Change::Reset] => &[Change::Reading(Band::Halt)],
            _ => &[Change::Reset, Change::Reading(Band::Alert)],
        };
        let prefix = prefix.iter().map(|&change| self.change(machine.clone(), change)).collect();
        let writes = pair.map(|change| self.change(machine.clone(), change));
        Some(script(&mut self.rng, given, prefix, writes, vec![IotOp::Read { machine }]))
    }

    fn observe(&mut self, event: &Event) {
        let positions = match &*event.f {
            op::POLL_EVENTS | op::FOLLOW_EVENTS => &mut self.events_from,
            op::POLL_LOG => &mut self.log_from,
            _ => return,
        };
        let number = |field: &str| event.value.get(field).and_then(Value::as_u64);
        if let (EventKind::Ok, Some(consumer), Some(next)) = (event.kind, number("consumer"), number("next"))
            && let Some(position) = positions.get_mut(consumer as usize)
        {
            // Polls on behalf of one consumer may overlap.
            *position = next.max(*position);
        }
    }
}
