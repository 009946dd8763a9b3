//! `trades`: a capital market whose trades are confirmed by a majority and settled by all settlement nodes (request
//! waiting list).
//!
//! Any node accepts a trade, identified by a correlation id from its client, and keeps it in its waiting list until
//! enough other nodes have confirmed price, volume and counterparty. Promise: a majority has a confirmed trade with the
//! same details, permanently; each node executes it once, no matter how often it is submitted; it is settled only if
//! every settlement node has confirmed that; every accepted request is decided in the end, and the waiting lists are
//! then empty; every client gets the response to its own request; and no trade is both confirmed and rejected.
//!
//! Every trade has its own id, and every submission has a unique price unless it is a retry. Reads are linearizable.
//! Copies and ledgers are a node's own view: all of them are read at the end, and the copies of some trades at all
//! nodes as soon as a client learns their result. The contract is `openapi.yaml` in this folder, and [`client`] is its
//! client.

mod answers;
mod business;
mod checkers;
mod http;
mod load;
mod op;
mod serving;
mod use_case;

pub use answers::Details;
pub use http::client;
pub use op::{NAME, TradeOp};

use ordeal_core::{Checker, EndState, Generator, Op, Plan, Properties, Workload};
use serde_json::Value;

use crate::checking::responses::with_shared_checkers;
use crate::load::draw::fresh_id;
use crate::load::retries::Retries;
use crate::promises::{IDEMPOTENCY_KEYS, PATTERN, PROBES};
use crate::use_cases::parts::catching_up::{Progress, end_state};
use crate::use_cases::parts::serving::SERVE_MS;
use crate::use_cases::parts::serving::absences::Absences;
use checkers::{ANSWERS, DECISIONS, WAITING_LISTS, copies_checker, ledgers_checker};

/// A one-line description.
pub const ABOUT: &str =
    "capital markets: trades confirmed by a majority, executed once, settled by all settlement nodes";

/// How long after healing nodes may take to finish accepted requests and to inform each other, in milliseconds.
pub const CONVERGENCE_MS: u64 = 3_000;

/// The requests that the load retries.
const RETRIES: Retries = Retries::at_any_node(&["submit", "settle"]);

/// The `trades` workload.
#[derive(Clone, Copy, Debug, Default)]
pub struct Trades;

impl Workload for Trades {
    named_by_constants!();
    configured_by!(PATTERN, IDEMPOTENCY_KEYS, PROBES, SERVE_MS;);

    fn is_well_formed(&self, op: &Op) -> bool {
        TradeOp::try_from(op).is_ok()
    }

    fn generator(&self, plan: &Plan) -> Box<dyn Generator> {
        RETRIES.around(plan, load::Load::new(plan))
    }

    fn final_generator(&self, plan: &Plan) -> Box<dyn Generator> {
        Box::new(load::final_reads(plan))
    }

    fn settle_ms(&self, _plan: &Plan) -> u64 {
        CONVERGENCE_MS
    }

    fn end_state(&self, plan: &Plan) -> Option<Box<dyn EndState>> {
        Some(end_state(&Trades, plan, progress))
    }

    fn final_write(&self, _plan: &Plan, attempt: u64) -> Option<Op> {
        let id = fresh_id(attempt);
        Some(TradeOp::Submit(id.clone(), Details { price: 1, volume: 1, counterparty: id }).into())
    }

    fn checkers(&self, plan: &Plan) -> Vec<Box<dyn Checker>> {
        let own: Vec<Box<dyn Checker>> = vec![
            Box::new(DECISIONS),
            Box::new(ANSWERS),
            Box::new(copies_checker(plan.nodes)),
            Box::new(ledgers_checker(plan.nodes)),
            Box::new(WAITING_LISTS),
        ];
        let mut checkers = with_shared_checkers(own, &[], checkers::constants);
        checkers.push(Box::new(checkers::REFUSALS));
        let absences = Absences::of(&Trades, plan, serving::CONFIRMS);
        checkers.extend(absences.map(|it| it.selecting(serving::uncontested).boxed()));
        checkers
    }

    fn properties(&self, plan: &Plan) -> Properties {
        Properties { availability: serving::requirement(plan), ..crate::promises::properties(self, plan) }
    }

    fn functions(&self) -> Vec<&'static str> {
        vec!["submit", "settle", "read", "copy", "copies", "ledger", "waiting-list"]
    }

    fn mutates(&self, f: &str) -> bool {
        matches!(f, "submit" | "settle")
    }
}

/// Every node must know the result of each accepted request and have executed it, and nothing may wait.
fn progress(op: &Op, output: &Value) -> Option<Progress> {
    const DECIDED: u64 = 1;
    const SETTLED: u64 = 2;
    let stage = |copy: &Value| match copy["status"].as_str() {
        Some("settled") => SETTLED,
        Some("confirmed" | "rejected") => DECIDED,
        _ => 0,
    };
    let stages = match &*op.f {
        "waiting-list" => return Some(Progress::Unfinished(output["pending"].as_array()?.len() as u64)),
        "ledger" => {
            let bookings = output["bookings"].as_array()?.iter();
            let executed = bookings.map(|booking| (booking["correlation_id"].to_string(), 1));
            return Some(Progress::Counters("ledger".to_owned(), executed.collect()));
        }
        "submit" => [(op.key.as_ref()?.to_string(), DECIDED)].into(),
        "settle" => [(op.key.as_ref()?.to_string(), SETTLED)].into(),
        "copies" => {
            output["copies"].as_object()?.iter().map(|(trade, copy)| (trade.clone(), stage(copy))).collect()
        }
        _ => return None,
    };
    Some(Progress::Counters("trades".to_owned(), stages))
}
