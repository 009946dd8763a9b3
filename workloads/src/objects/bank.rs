//! `bank`: transfers between accounts, which never change the total.
//!
//! Promise: every read of all accounts is a snapshot, transfers are atomic, and no account is overdrawn. Snapshot
//! isolation is sufficient, so a replica may at first show a snapshot from before `open`.

use ordeal_checkers::{Bank, Convergence, Options, Stats};
use ordeal_core::{Ask, Checker, EndState, Event, EventKind, Generator, Next, Op, Plan, Rng, Turn, Workload};
use serde_json::{Map, Value, json};

use super::abilities::supports;
use super::dumps::{self, DUMP};
use super::end_state::{Contents, replicas};
use super::{Answer, Call, DONE, Missing, convergence, is_integer};
use crate::load::draw::{Keys, MIX, Readers, SKEW};
use crate::load::final_reads::on_every_node;
use crate::load::races::{Pairs, pairs_of, script};

/// The workload's name.
pub const NAME: &str = "bank";

/// A one-line description.
pub const ABOUT: &str = "bank accounts: transfer money, read all balances";

/// Its operations.
pub const CALLS: &[Call] = &[
    Call {
        f: "open",
        about: "create these accounts with these balances, before the load; existing accounts stay unchanged",
        value: r#"{"0":100,"1":100}"#,
        mutates: true,
        answer: DONE,
    },
    Call {
        f: "transfer",
        about: "move money from one account to another in one transaction; `fail` if the balance is insufficient",
        value: r#"{"from":0,"to":1,"amount":5}"#,
        mutates: true,
        answer: DONE,
    },
    Call {
        f: "read",
        about: "read the balances of all accounts in one transaction",
        value: "null",
        mutates: false,
        answer: Answer {
            what: "an object with a number for each account",
            example: r#"{"0":95,"1":105}"#,
            missing: Missing::Refused,
            fits: are_balances,
        },
    },
];

/// The same limit as in Jepsen's test, so that transfers conflict.
const ACCOUNTS_MAX: u64 = 8;
/// The initial balance of each account.
const BALANCE: i64 = 100;
/// The largest transfer outside a race.
const AMOUNT_MAX: u64 = 20;
/// One in this many operations is a read, for clients that also write.
const READS_ONE_IN: u64 = 4;

fn are_balances(value: &Value) -> bool {
    value.as_object().is_some_and(|accounts| accounts.values().all(is_integer))
}

fn accounts(plan: &Plan) -> u64 {
    plan.keys.clamp(2, ACCOUNTS_MAX)
}

fn balances(plan: &Plan) -> Value {
    Value::Object((0..accounts(plan)).map(|n| (n.to_string(), json!(BALANCE))).collect::<Map<_, _>>())
}

fn op(f: &'static str, value: Value) -> Op {
    Op { f: f.into(), key: None, value }
}

/// The checker of a bank with these initial balances.
pub(crate) fn checker(balances: Value) -> Bank {
    Bank::default().with_options(&Options { initial: Some(balances), ..Options::default() })
}

/// The workload.
#[derive(Clone, Copy, Debug, Default)]
pub struct Accounts;

impl Workload for Accounts {
    described_by_constants!(DUMP; MIX, SKEW; only_stores: true, conditional: vec!["transfer"]);

    fn opening(&self, plan: &Plan) -> Vec<Op> {
        Vec::from_iter(supports(plan, "open").then(|| op("open", balances(plan))))
    }

    fn generator(&self, plan: &Plan) -> Box<dyn Generator> {
        Box::new(Load {
            rng: Rng::fork(plan.seed, "operations"),
            accounts: accounts(plan),
            payers: Keys::new(plan, accounts(plan)),
            readers: Readers::new(plan, plan.nodes),
            pairs: Pairs::new(pairs_of(&["transfer"])),
            last_read: Value::Null,
        })
    }

    fn final_generator(&self, _plan: &Plan) -> Box<dyn Generator> {
        on_every_node([op("read", Value::Null)])
    }

    fn end_state(&self, plan: &Plan) -> Option<Box<dyn EndState>> {
        Some(dumps::end_state(plan, replicas(&Accounts, plan, Contents::Any)))
    }

    fn final_write(&self, plan: &Plan, attempt: u64) -> Option<Op> {
        // An account may be empty, so each pass over the nodes takes another one.
        let from = attempt / plan.all_nodes().max(1) as u64 % accounts(plan);
        Some(op("transfer", json!({ "from": from, "to": (from + 1) % accounts(plan), "amount": 1 })))
    }

    fn checkers(&self, plan: &Plan) -> Vec<Box<dyn Checker>> {
        let bank = checker(balances(plan)).with_lagging_replicas();
        let mut checkers: Vec<Box<dyn Checker>> = vec![Box::new(bank), Box::new(Stats)];
        checkers.extend(convergence(plan, Convergence::new(["read"]).of_computed()));
        dumps::checkers(plan, checkers)
    }
}

struct Load {
    rng: Rng,
    accounts: u64,
    payers: Keys,
    readers: Readers,
    pairs: Pairs<&'static str>,
    /// The balances that were last read, until a race has used them.
    last_read: Value,
}

impl Load {
    fn transfer(&mut self, from: u64, amount: u64) -> Op {
        let to = (from + 1 + self.rng.below(self.accounts - 1)) % self.accounts;
        op("transfer", json!({ "from": from, "to": to, "amount": amount }))
    }
}

impl Generator for Load {
    fn next(&mut self, ask: Ask) -> Next {
        if self.readers.must_read(ask) || self.rng.below(READS_ONE_IN) == 0 {
            return Next::Op(op("read", Value::Null));
        }
        let from = self.payers.any(&mut self.rng);
        let amount = 1 + self.rng.below(AMOUNT_MAX);
        Next::Op(self.transfer(from, amount))
    }

    /// Two transfers that the richest account can pay singly, but not together.
    fn arrange(&mut self, _ask: Ask, given: &Op) -> Option<Vec<Turn>> {
        let balances = (0..self.accounts).filter_map(|n| Some((self.last_read[n.to_string()].as_u64()?, n)));
        let (balance, from) = balances.max()?;
        self.pairs.next(&mut self.rng)?;
        self.last_read = Value::Null;
        // A wrong balance must not lead to an amount that no account can have.
        let amount = (balance.min(self.accounts * BALANCE.unsigned_abs()) / 3 * 2).max(1);
        let transfers = [self.transfer(from, amount), self.transfer(from, amount)];
        Some(script(&mut self.rng, given, Vec::new(), transfers, vec![op("read", Value::Null)]))
    }

    fn observe(&mut self, event: &Event) {
        if event.kind == EventKind::Ok && event.f == "read" {
            self.last_read = event.value.clone();
        }
    }
}
