//! `iot`: machines in a factory that sensors slow down and shut down (state machine replication).
//!
//! Sensors send readings, and operators reset machines. A machine goes from running through alert and slowed to
//! shutdown. Every node applies the same transitions in the same order, returns them as a log, and publishes those that
//! change a state as a stream of events. The contract, with the thresholds, is `openapi.yaml` in this folder, and
//! [`client`] is its client.
//!
//! Consumers of the log and of the events remember their position and can continue at any node, because any client may
//! poll on behalf of a consumer. Every request id is unique in a run.

mod checkers;
mod http;
mod op;
mod use_case;

pub use http::client;
pub use op::{IotOp, NAME};

use ordeal_checkers::models::machine::Threshold;
use ordeal_checkers::{Linearizable, Machine};
use ordeal_core::{Ask, Checker, EndState, Event, EventKind, Generator, Next, Op, Plan, Rng, Workload};
use serde_json::Value;

use crate::draw::{Keys, MIX, Readers, SKEW, fresh_id};
use crate::final_reads::{EveryKey, on_every_node};
use crate::responses::with_shared_checkers;
use crate::retries::Retries;

/// A one-line description.
pub const ABOUT: &str =
    "machines in a factory: sensor readings, resets, a log of transitions and a stream of events";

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

/// The requests that the load retries.
const RETRIES: Retries = Retries::at_any_node(&[op::READING, op::RESET]);

/// The `iot` workload.
#[derive(Clone, Copy, Debug, Default)]
pub struct Iot;

fn machine(n: u64) -> String {
    format!("m{n}")
}

impl Workload for Iot {
    named_by_constants!();
    configured_by!(; MIX, SKEW);

    fn is_well_formed(&self, op: &Op) -> bool {
        IotOp::try_from(op).is_ok()
    }

    fn generator(&self, plan: &Plan) -> Box<dyn Generator> {
        RETRIES.around(
            plan,
            Load {
                rng: Rng::fork(plan.seed, "operations"),
                machines: Keys::new(plan, plan.keys),
                thresholds: Machine::default().thresholds().to_vec(),
                readers: Readers::new(plan, plan.nodes),
                requests: 0,
                events_from: [1; CONSUMERS],
                log_from: [0; CONSUMERS],
            },
        )
    }

    fn final_generator(&self, plan: &Plan) -> Box<dyn Generator> {
        let reads = (0..plan.keys).map(|n| IotOp::Read { machine: machine(n) });
        on_every_node(reads.chain([IotOp::ReadLog, IotOp::ReadEvents]))
    }

    fn end_state(&self, plan: &Plan) -> Option<Box<dyn EndState>> {
        Some(Box::new(EveryKey::new(&Iot, plan)))
    }

    fn final_write(&self, _plan: &Plan, attempt: u64) -> Option<Op> {
        let id = fresh_id(attempt);
        Some(IotOp::Reset { machine: id.clone(), request: id, again: false }.into())
    }

    fn checkers(&self, _plan: &Plan) -> Vec<Box<dyn Checker>> {
        let own: Vec<Box<dyn Checker>> = vec![
            Box::new(
                Linearizable::new(Machine::default()).only(|f| matches!(f, "reading" | "reset" | "read")),
            ),
            Box::new(checkers::TRANSITION_LOG),
            Box::new(checkers::EVENT_STREAM),
            Box::new(checkers::ANSWERS),
        ];
        with_shared_checkers(own, RETRIES.functions, checkers::constants)
    }

    fn functions(&self) -> Vec<&'static str> {
        vec![
            "reading",
            "reset",
            "read",
            "read-log",
            "read-events",
            "poll-log",
            "poll-events",
            "follow-events",
        ]
    }

    fn mutates(&self, f: &str) -> bool {
        matches!(f, op::READING | op::RESET)
    }
}

/// The load.
struct Load {
    rng: Rng,
    machines: Keys,
    thresholds: Vec<Threshold>,
    readers: Readers,
    /// The number of request ids used; each is unique in a run.
    requests: u64,
    /// The next position of each consumer.
    events_from: [u64; CONSUMERS],
    log_from: [u64; CONSUMERS],
}

impl Load {
    fn ask(&mut self, draw: u64) -> IotOp {
        let consumer = self.rng.below(CONSUMERS as u64) as usize;
        if draw < READS {
            IotOp::Read { machine: machine(self.machines.next(&mut self.rng)) }
        } else if draw < READS + EVENT_POLLS {
            IotOp::PollEvents { consumer, from: self.events_from[consumer] }
        } else if draw < READS + EVENT_POLLS + EVENT_STREAMS {
            IotOp::FollowEvents { consumer, from: self.events_from[consumer] }
        } else {
            IotOp::PollLog { consumer, from: self.log_from[consumer] }
        }
    }

    fn change(&mut self, draw: u64) -> IotOp {
        let machine = machine(self.machines.next(&mut self.rng));
        self.requests += 1;
        let request = format!("r{}", self.requests);
        let again = self.rng.chance(RESEND_PROBABILITY);
        if draw < RESETS {
            return IotOp::Reset { machine, request, again };
        }
        let (kind, value) = self.reading();
        let sensor = format!("s{}", self.rng.below(SENSORS));
        IotOp::Reading { machine, request, sensor, kind, value, again }
    }

    /// A reading in one of the three bands, in tenths of its unit.
    fn reading(&mut self) -> (String, f64) {
        let Threshold { kind, alert, shutdown } =
            &self.thresholds[self.rng.below(self.thresholds.len() as u64) as usize];
        let tenths = |value: f64| (value * 10.0) as u64;
        let band = match self.rng.below(10) {
            band if band < CALM_OF_TEN => (0, tenths(*alert)),
            band if band < CALM_OF_TEN + HALT_OF_TEN => (tenths(*shutdown), 2 * tenths(*shutdown)),
            _ => (tenths(*alert), tenths(*shutdown)),
        };
        let value = band.0 + self.rng.below(band.1 - band.0);
        (kind.clone(), value as f64 / 10.0)
    }
}

impl Generator for Load {
    fn next(&mut self, ask: Ask) -> Next {
        let changes = if self.readers.must_read(ask) { 0 } else { RESETS + READINGS };
        let draw = self.rng.below(ALL_READS + changes);
        let op = match draw.checked_sub(ALL_READS) {
            None => self.ask(draw),
            Some(draw) => self.change(draw),
        };
        Next::Op(op.into())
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

#[cfg(test)]
mod tests;
