//! The business core of `iot`, without log and events.
//!
//! Promise: each machine is linearizable, and a retry is answered like the first attempt.

use std::net::SocketAddr;

use ordeal_core::{Checker, Client, EndState, Generator, Op, Operation, Outcome, Plan, Workload};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::http::post;
use super::load::machine_reads;
use super::op::{IotOp, READ, READING, RESET};
use super::{Iot, NAME, RETRIES, checkers};
use crate::checking::mismatch::Fields;
use crate::checking::responses::{Constant, response_to, with_shared_checkers};
use crate::http::by_contract::outcome;
use crate::http::{Effect, HttpClient, kept};
use crate::load::draw::{MIX, SKEW};
use crate::load::final_reads::{EveryKey, on_every_node};
use crate::load::typed_op::{client_with, perform};
use crate::promises::{IDEMPOTENCY_KEYS, PATTERN, PROBES, scope};
use crate::use_cases::parts::refusals::Refusals;
use crate::use_cases::parts::serving::SERVE_MS;

/// The workload.
pub(super) struct Business;

impl Workload for Business {
    business_core_of!(Iot, only: |op: &Op| op.key.is_some());
    configured_by!(PATTERN, IDEMPOTENCY_KEYS, PROBES, SERVE_MS; MIX, SKEW);

    fn generator(&self, plan: &Plan) -> Box<dyn Generator> {
        Iot.generator(plan)
    }

    fn final_generator(&self, plan: &Plan) -> Box<dyn Generator> {
        on_every_node(machine_reads(plan))
    }

    fn end_state(&self, plan: &Plan) -> Option<Box<dyn EndState>> {
        Some(Box::new(EveryKey::new(&Business, plan)))
    }

    fn checkers(&self, _plan: &Plan) -> Vec<Box<dyn Checker>> {
        let mut checkers = with_shared_checkers(vec![checkers::linearizable()], RETRIES.functions, constants);
        checkers.push(Refusals::of_reused_ids(RETRIES.functions));
        checkers.push(scope("the log of transitions and the event stream"));
        checkers
    }

    fn functions(&self) -> Vec<&'static str> {
        vec![READING, RESET, READ]
    }

    fn http_client(&self, base: SocketAddr) -> Option<Box<dyn Client>> {
        Some(client_with(HttpClient::new(base), |http, op| perform(IotOp::try_from(op), |op| ask(http, op))))
    }
}

fn constants(op: &Operation<'_>, output: &Value) -> Vec<Constant> {
    Vec::from_iter(op.input().get("request").map(|request| response_to(request, output)))
}

#[derive(Serialize, Deserialize)]
struct Response {
    state: String,
}

async fn ask(http: &mut HttpClient, op: IotOp) -> Outcome {
    match &op {
        IotOp::Reading { machine, again, .. } | IotOp::Reset { machine, again, .. } => {
            let (first, second) = match post::<Response>(http, machine, &op, *again).await {
                Ok(responses) => responses,
                Err(failed) => return failed,
            };
            let mut fields = Fields::default();
            if let Some(Response { state }) = second {
                let expected = format!("`{}`, as in the first response to this `request_id`", first.state);
                fields.require(state == first.state, "state", state, expected);
            }
            Outcome::Ok(fields.output(first))
        }
        IotOp::Read { machine } => {
            outcome(Effect::Read, http.get(&format!("/machines/{machine}")).await, kept::<Response>)
        }
        _ => Outcome::Fail("the business core has neither log nor events".into()),
    }
}
