//! `iot`: machines in a factory that sensors slow down and shut down (state machine replication).
//!
//! Sensors send readings, and operators reset machines. A machine goes from running through alert and slowed to
//! shutdown. Every node applies the same transitions in the same order, returns them as a log, and publishes those that
//! change a state as a stream of events. The contract, with the thresholds, is `openapi.yaml` in this folder, and
//! [`client`] is its client.
//!
//! Consumers of the log and of the events remember their position and can continue at any node, because any client may
//! poll on behalf of a consumer. Every request id is unique in a run.

mod business;
mod checkers;
mod http;
mod load;
mod op;
mod use_case;

pub use http::client;
pub use op::{IotOp, NAME};

use ordeal_core::{Checker, Disruption, EndState, Generator, Op, Plan, Properties, RequestKind, Workload};

use crate::checking::responses::with_shared_checkers;
use crate::load::draw::{MIX, SKEW, fresh_id};
use crate::load::final_reads::{EveryKey, on_every_node};
use crate::load::retries::Retries;
use crate::promises::{IDEMPOTENCY_KEYS, PATTERN, PROBES};
use crate::use_cases::parts::refusals::Refusals;
use crate::use_cases::parts::serving::absences::{Absences, WITHOUT_A_MINORITY};
use crate::use_cases::parts::serving::{SERVE_MS, requirement};
use load::{Load, machine_reads};

/// A one-line description.
pub const ABOUT: &str =
    "machines in a factory: sensor readings, resets, a log of transitions and a stream of events";

/// The requests that the load retries.
const RETRIES: Retries = Retries::at_any_node(&[op::READING, op::RESET]);

const REQUEST_KINDS: &[RequestKind<'_>] = &[("writes", RETRIES.functions), ("reads", &[op::READ])];

/// The `iot` workload.
#[derive(Clone, Copy, Debug, Default)]
pub struct Iot;

impl Workload for Iot {
    named_by_constants!();
    configured_by!(PATTERN, IDEMPOTENCY_KEYS, PROBES, SERVE_MS; MIX, SKEW);

    fn is_well_formed(&self, op: &Op) -> bool {
        IotOp::try_from(op).is_ok()
    }

    fn generator(&self, plan: &Plan) -> Box<dyn Generator> {
        RETRIES.around(plan, Load::new(plan))
    }

    fn final_generator(&self, plan: &Plan) -> Box<dyn Generator> {
        on_every_node(machine_reads(plan).chain([IotOp::ReadLog, IotOp::ReadEvents]))
    }

    fn end_state(&self, plan: &Plan) -> Option<Box<dyn EndState>> {
        Some(Box::new(EveryKey::new(&Iot, plan)))
    }

    fn final_write(&self, _plan: &Plan, attempt: u64) -> Option<Op> {
        let id = fresh_id(attempt);
        Some(IotOp::Reset { machine: id.clone(), request: id, again: false }.into())
    }

    fn checkers(&self, plan: &Plan) -> Vec<Box<dyn Checker>> {
        let own: Vec<Box<dyn Checker>> = vec![
            Box::new(checkers::TRANSITION_LOG),
            Box::new(checkers::ANSWERS),
            Box::new(checkers::EVENT_STREAM),
            checkers::linearizable(),
            Box::new(checkers::FAILED_REPLAYS),
        ];
        let mut checkers = with_shared_checkers(own, RETRIES.functions, checkers::constants);
        checkers.push(Refusals::of_reused_ids(RETRIES.functions));
        checkers.extend(Absences::of(&Iot, plan, WITHOUT_A_MINORITY).map(Absences::boxed));
        checkers
    }

    fn properties(&self, plan: &Plan) -> Properties {
        Properties {
            availability: requirement(plan, Disruption::Minority, REQUEST_KINDS),
            operator_status: Some(Op { f: http::STATUS.into(), key: None, value: serde_json::Value::Null }),
            ..crate::promises::properties(self, plan)
        }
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

    /// The order of the log must not depend on clocks.
    fn usual_faults(&self) -> Option<&'static str> {
        Some("partition, kill, pause, clock-step")
    }
}

#[cfg(test)]
mod tests;
