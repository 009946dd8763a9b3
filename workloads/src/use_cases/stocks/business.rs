//! The business core of `stocks`, without leases and tokens.
//!
//! Promise: the price of each symbol is linearizable, and an update that is sent again has one effect.

use std::net::SocketAddr;

use ordeal_checkers::{Linearizable, Register};
use ordeal_core::{Checker, Client, EndState, Generator, Key, Op, Outcome, Plan, Rng, Workload};
use serde::Deserialize;
use serde_json::{Value, json};

use super::checkers::register_names;
use super::op::{StockOp, nth_price, request_id, symbol_name};
use super::terms::{LEASE, STALENESS};
use super::{NAME, RETRIES, coordinators};
use crate::checking::responses::with_shared_checkers;
use crate::http::body::parse_nullable;
use crate::http::by_contract::outcome;
use crate::http::{Effect, HttpClient, Method};
use crate::load::draw::{Drawn, Keys, MIX, Readers, SKEW, fresh_id};
use crate::load::final_reads::{EveryKey, on_every_node};
use crate::load::retries::Retries;
use crate::load::typed_op::{NotMine, client_with, perform};
use crate::promises::{IDEMPOTENCY_KEYS, PATTERN, PROBES, scope};

/// How often a client that writes draws an update.
const UPDATE_PROBABILITY: f64 = 0.6;

/// An operation on a price. Both return the price, which is null before the first update.
pub(super) enum PriceOp {
    Update(u64),
    Read,
}

impl PriceOp {
    pub(super) fn on(self, symbol: String) -> Op {
        match self {
            PriceOp::Update(price) => Op::new("update", Key::Text(symbol), json!(price)),
            PriceOp::Read => StockOp::Read.on(symbol),
        }
    }

    pub(super) fn read(op: &Op) -> Result<(&str, PriceOp), NotMine> {
        match (&op.key, &*op.f, op.value.as_u64()) {
            (Some(Key::Text(symbol)), "update", Some(price)) => Ok((symbol, PriceOp::Update(price))),
            (Some(Key::Text(symbol)), "read", _) => Ok((symbol, PriceOp::Read)),
            _ => Err(NotMine::new(NAME, op)),
        }
    }
}

/// The workload.
pub(super) struct Business;

impl Workload for Business {
    named_by_constants!();
    usual_properties!();
    // A manifest may state the promises of the pattern, which have no effect here.
    configured_by!(PATTERN, IDEMPOTENCY_KEYS, PROBES, LEASE, STALENESS, coordinators::PROMISE; MIX, SKEW);

    fn is_well_formed(&self, op: &Op) -> bool {
        PriceOp::read(op).is_ok()
    }

    fn generator(&self, plan: &Plan) -> Box<dyn Generator> {
        let mut rng = Rng::fork(plan.seed, "operations");
        let mut symbols = Keys::new(plan, plan.keys);
        let mut readers = Readers::new(plan, plan.nodes);
        let mut updates = 0;
        let load = Drawn(move |ask| {
            let symbol = symbol_name(symbols.next(&mut rng, ask.focus));
            if readers.must_read(ask) || !rng.chance(UPDATE_PROBABILITY) {
                return PriceOp::Read.on(symbol);
            }
            updates += 1;
            PriceOp::Update(nth_price(updates)).on(symbol)
        });
        Retries { same_node: false, ..RETRIES }.around(plan, load)
    }

    fn final_generator(&self, plan: &Plan) -> Box<dyn Generator> {
        on_every_node((0..plan.keys).map(|n| PriceOp::Read.on(symbol_name(n))))
    }

    fn end_state(&self, plan: &Plan) -> Option<Box<dyn EndState>> {
        Some(Box::new(EveryKey::new(&Business, plan)))
    }

    fn final_write(&self, _plan: &Plan, attempt: u64) -> Option<Op> {
        // The load never has this price, and so never its request id.
        Some(PriceOp::Update(i32::MAX as u64 - attempt).on(fresh_id(attempt)))
    }

    fn checkers(&self, _plan: &Plan) -> Vec<Box<dyn Checker>> {
        let prices = Linearizable::new(Register { names: register_names("read"), ..Register::default() });
        let mut checkers = with_shared_checkers(vec![Box::new(prices)], RETRIES.functions, |_, _| Vec::new());
        checkers.push(scope("leases, fencing tokens, local reads and audit feeds"));
        checkers
    }

    fn functions(&self) -> Vec<&'static str> {
        vec!["update", "read"]
    }

    fn mutates(&self, f: &str) -> bool {
        f == "update"
    }

    fn http_client(&self, base: SocketAddr) -> Option<Box<dyn Client>> {
        Some(client_with(HttpClient::new(base), |http, op| {
            perform(PriceOp::read(op), |(symbol, op)| ask(http, symbol, op))
        }))
    }
}

#[derive(Deserialize)]
struct Quote {
    price: Option<u64>,
}

async fn ask(http: &mut HttpClient, symbol: &str, op: PriceOp) -> Outcome {
    let path = format!("/prices/{symbol}");
    match op {
        PriceOp::Update(price) => {
            let body = json!({ "request_id": request_id(price), "price": price });
            outcome(Effect::Mutation, http.json(Method::PUT, &path, &body).await, |_| Ok(json!(price)))
        }
        PriceOp::Read => match http.get(&path).await {
            Ok(reply) if reply.status == 404 => Outcome::Ok(Value::Null),
            answer => {
                outcome(Effect::Read, answer, |body| Ok(json!(parse_nullable::<Quote>(body, "price")?.price)))
            }
        },
    }
}
