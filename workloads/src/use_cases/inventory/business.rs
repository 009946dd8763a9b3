//! The business core of `inventory`, without vectors, conflicts and availability during partitions.
//!
//! Promise: no update is lost or applied twice, a warehouse knows its own updates, and in the end all nodes agree.
//!
//! Only vectors tell which movements a stock-take had seen. So there are two kinds of SKU: `m0` is shared by all
//! warehouses and only has movements, whose sum is known; `p0-n2` is only updated at n2, where it is linearizable.

#[cfg(test)]
mod tests;
mod totals;

use std::net::SocketAddr;

use ordeal_checkers::Convergence;
use ordeal_core::rules::{CheckerRules, Rule};
use ordeal_core::{Checker, Client, EndState, Generator, Operation, Outcome, Plan, Workload};
use serde::Deserialize;

use super::http::send;
use super::load::Load;
use super::op::{InventoryOp, asked, business_sku, warehouse};
use super::{CONVERGENCE_MS, Inventory, NAME, RETRIES, checkers};
use crate::checking::responses::with_shared_checkers;
use crate::http::body::parse;
use crate::http::by_contract::outcome;
use crate::http::{Effect, HttpClient};
use crate::load::draw::{MIX, SKEW};
use crate::load::final_reads::on_every_node;
use crate::load::typed_op::{client_with, perform};
use crate::objects::convergence;
use crate::objects::end_state::{Contents, replicas};
use crate::promises::{IDEMPOTENCY_KEYS, PATTERN, PROBES, scope};
use crate::use_cases::parts::amount_model::{Amount, Change};
use crate::use_cases::parts::refusals::Refusals;

const OWN_UPDATES: Rule = Rule {
    sentence: "A warehouse's stock level reflects its own updates",
    anomalies: &["nonlinearizable"],
    causes: &[],
    evidence: "response(s) after an update",
};

pub(super) const RULES: &[CheckerRules] = &[
    totals::RULES,
    CheckerRules::new("linearizable(level)", &[OWN_UPDATES]).with_main(&[OWN_UPDATES]),
    checkers::CONVERGENCE_RULES,
];

/// What an operation does to a SKU of one warehouse. Reads at other nodes may be stale.
fn change(op: &Operation<'_>) -> Option<Change> {
    let warehouse = warehouse(op)?;
    match (op.f(), asked(op.input())) {
        ("move", Some((delta, _))) => Some(Change::Add(delta)),
        ("count", Some((level, _))) => Some(Change::Set(level)),
        _ => (op.invoke.node.as_deref() == Some(&warehouse)).then_some(Change::None),
    }
}

/// The workload.
pub(crate) struct Business;

impl Workload for Business {
    business_core_of!(Inventory);
    configured_by!(PATTERN, IDEMPOTENCY_KEYS, PROBES; MIX, SKEW);

    fn generator(&self, plan: &Plan) -> Box<dyn Generator> {
        RETRIES.around(plan, Load::of_business(plan))
    }

    fn final_generator(&self, plan: &Plan) -> Box<dyn Generator> {
        let warehouses = || (0..plan.all_nodes()).map(Some).chain([None]);
        let skus = (0..plan.keys).flat_map(|n| warehouses().map(move |warehouse| business_sku(n, warehouse)));
        on_every_node(skus.map(|sku| InventoryOp::Read { sku }))
    }

    fn settle_ms(&self, _plan: &Plan) -> u64 {
        CONVERGENCE_MS
    }

    fn end_state(&self, plan: &Plan) -> Option<Box<dyn EndState>> {
        Some(replicas(&Business, plan, Contents::Any))
    }

    fn checkers(&self, plan: &Plan) -> Vec<Box<dyn Checker>> {
        let mut own: Vec<Box<dyn Checker>> =
            vec![Box::new(totals::TOTALS), Box::new(Amount { name: "level", initial: 0, change }.checker())];
        own.extend(convergence(plan, Convergence::new(["read"]).of_computed()));
        let mut checkers = with_shared_checkers(own, RETRIES.functions, checkers::constants);
        checkers.push(Refusals::of_reused_ids(RETRIES.functions));
        checkers.push(scope("version vectors, conflicts and availability during partitions"));
        checkers
    }

    fn functions(&self) -> Vec<&'static str> {
        vec!["move", "count", "read"]
    }

    fn http_client(&self, base: SocketAddr) -> Option<Box<dyn Client>> {
        let http = HttpClient::new(base);
        Some(client_with(http, |http, op| perform(InventoryOp::try_from(op), |op| ask(http, op))))
    }
}

/// Its output is the level.
async fn ask(http: &mut HttpClient, op: InventoryOp) -> Outcome {
    #[derive(Deserialize)]
    struct Stock {
        level: i64,
    }
    let is_update = matches!(op, InventoryOp::Move { .. } | InventoryOp::Count { .. });
    let effect = if is_update { Effect::Mutation } else { Effect::Read };
    match send(http, &op).await {
        Ok(reply) if reply.status == 404 && !is_update => Outcome::Ok(0.into()),
        answer => outcome(effect, answer, |body| Ok(parse::<Stock>(body)?.level.into())),
    }
}
