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

use ordeal_checkers::{Convergence, Linearizable};
use ordeal_core::{
    BoxFuture, Checker, Client, EachThread, EndState, Generator, Op, Operation, Outcome, Plan, Sequence,
    Workload, names,
};
use serde::Deserialize;

use super::http::send;
use super::load::Load;
use super::{ABOUT, CONVERGENCE_MS, Inventory, InventoryOp, NAME, RETRIES, asked, checkers};
use crate::amount::{Amount, Change};
use crate::body::parse;
use crate::business::{PATTERN, scope};
use crate::draw::{MIX, SKEW};
use crate::http::{Effect, HttpClient, outcome};
use crate::objects::convergence;
use crate::objects::end_state::{Contents, replicas};
use crate::responses::with_shared_checkers;

/// The name of a SKU: a shared one, or one of the warehouse at this place.
pub(super) fn sku(n: u64, warehouse: Option<usize>) -> String {
    warehouse.map_or_else(|| format!("m{n}"), |place| format!("p{n}-{}", names::node(place)))
}

/// The node at which a SKU is updated; `None` for a shared one.
fn warehouse(op: &Operation<'_>) -> Option<String> {
    Some(op.key()?.to_string().split_once('-')?.1.to_owned())
}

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
    named_by_constants!();
    configured_by!(PATTERN; MIX, SKEW);

    fn is_well_formed(&self, op: &Op) -> bool {
        Inventory.is_well_formed(op)
    }

    fn generator(&self, plan: &Plan) -> Box<dyn Generator> {
        RETRIES.around(Load::of_business(plan))
    }

    fn final_generator(&self, plan: &Plan) -> Box<dyn Generator> {
        let warehouses = || (0..plan.all_nodes()).map(Some).chain([None]);
        let skus = (0..plan.keys).flat_map(|n| warehouses().map(move |warehouse| sku(n, warehouse)));
        let reads: Vec<Op> = skus.map(|sku| InventoryOp::Read { sku }.into()).collect();
        Box::new(EachThread::new(move || Sequence::new(reads.clone())))
    }

    fn settle_ms(&self, _plan: &Plan) -> u64 {
        CONVERGENCE_MS
    }

    fn end_state(&self, plan: &Plan) -> Option<Box<dyn EndState>> {
        Some(replicas(&Business, plan, Contents::Any))
    }

    fn final_write(&self, plan: &Plan, attempt: u64) -> Option<Op> {
        Inventory.final_write(plan, attempt)
    }

    fn checkers(&self, plan: &Plan) -> Vec<Box<dyn Checker>> {
        let mut own: Vec<Box<dyn Checker>> = vec![
            Box::new(totals::Totals),
            Box::new(Linearizable::new(Amount { name: "level", initial: 0, change })),
        ];
        own.extend(convergence(plan, Convergence::new(["read"]).of_computed()));
        let mut checkers = with_shared_checkers(own, RETRIES.functions, checkers::constants);
        checkers.push(scope("version vectors, conflicts and availability during partitions"));
        checkers
    }

    fn functions(&self) -> Vec<&'static str> {
        vec!["move", "count", "read"]
    }

    fn mutates(&self, f: &str) -> bool {
        Inventory.mutates(f)
    }

    fn http_client(&self, base: SocketAddr) -> Option<Box<dyn Client>> {
        Some(Box::new(BusinessClient { http: HttpClient::new(base) }))
    }
}

/// Its output is the level.
struct BusinessClient {
    http: HttpClient,
}

impl Client for BusinessClient {
    fn invoke<'a>(&'a mut self, op: &'a Op) -> BoxFuture<'a, Outcome> {
        #[derive(Deserialize)]
        struct Stock {
            level: i64,
        }
        Box::pin(async move {
            let effect = if Business.mutates(&op.f) { Effect::Mutation } else { Effect::Read };
            match InventoryOp::try_from(op) {
                Ok(op) => outcome(effect, send(&mut self.http, &op).await, |body| {
                    Ok(parse::<Stock>(body)?.level.into())
                }),
                Err(e) => Outcome::Fail(e.to_string()),
            }
        })
    }
}
