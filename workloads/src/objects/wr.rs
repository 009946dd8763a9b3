//! `wr`: transactions that write registers and read them (Jepsen's `rw-register`).
//!
//! Promise: strictly serializable, or the isolation level `level`. It is for systems without lists; with lists,
//! `append` detects more anomalies.

use ordeal_checkers::{Options, RwRegister};
use ordeal_core::{Checker, EndState, Generator, Op, Plan, Workload};
use serde_json::Value;

use super::{Answer, Call, Missing, is_integer_or_null, transactions};
use crate::load::draw::{MIX, SKEW};

/// The workload's name.
pub const NAME: &str = "wr";

/// A one-line description.
pub const ABOUT: &str = "transactions that write registers and read them";

/// Its operations.
pub const CALLS: &[Call] = &[Call {
    f: "txn",
    about: "run these steps in order, in one transaction: write the register of a key, or read the register of \
            a key (null if it was never written)",
    value: r#"[["w",3,41],["r",4,null]]"#,
    mutates: true,
    answer: Answer {
        what: "the same steps, with the value in place of null in each read",
        example: r#"[["w",3,41],["r",4,40]]"#,
        missing: Missing::Refused,
        fits: |steps| transactions::are_steps(steps, is_integer_or_null),
    },
}];

/// The workload.
#[derive(Clone, Copy, Debug, Default)]
pub struct WriteRead;

impl Workload for WriteRead {
    described_by_constants!(
        transactions::PROMISE, transactions::DURABILITY; MIX, SKEW, transactions::KEY_WRITES;
        only_stores: true, conditional: vec!["txn"]
    );

    fn is_write(&self, _f: &str, input: &Value) -> bool {
        transactions::has_write(input)
    }

    fn generator(&self, plan: &Plan) -> Box<dyn Generator> {
        Box::new(transactions::Load::new(plan, "w"))
    }

    fn final_generator(&self, plan: &Plan) -> Box<dyn Generator> {
        transactions::final_reads(plan).next_round()
    }

    fn end_state(&self, plan: &Plan) -> Option<Box<dyn EndState>> {
        Some(Box::new(transactions::final_reads(plan)))
    }

    fn final_write(&self, plan: &Plan, attempt: u64) -> Option<Op> {
        Some(transactions::final_write(plan, attempt, "w"))
    }

    fn checkers(&self, plan: &Plan) -> Vec<Box<dyn Checker>> {
        let level = transactions::level(plan);
        // Otherwise, a value that nobody has written could pass for the initial one.
        let options = Options { level, initial: Some(Value::Null), ..Options::default() };
        transactions::checkers(plan, Box::new(RwRegister::new(level).with_options(&options)))
    }
}
