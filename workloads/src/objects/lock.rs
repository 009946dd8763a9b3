//! `lock`: numbered locks, with fencing tokens if the system has them.
//!
//! Promise: a lock has one holder at a time, and tokens increase. A client that crashes may lose its lock. No lock
//! stays held for ever: it ends with its lease or, without one, with its client's session. A lease that renews
//! itself is such a session.

pub(crate) mod expiry;
mod load;
mod of_load;
mod overdue;
pub(crate) mod promises;
mod rounds;

use ordeal_checkers::{LockExclusivity, Stats};
use ordeal_core::{Checker, Effect, Effects, EndState, Generator, Op, Plan, Sequence, Workload};
use serde_json::Value;

use self::expiry::{CLOCKS, End, Expiry};
use self::load::Load;
use self::of_load::OfLoad;
use self::promises::{LEASE, MAY_BE_LOST, RENEWS, REPORTS_LOSS, fixed_lease_ms, lease, lease_ms, long_holds};
use self::rounds::Ungranted;
use super::{Answer, Call, DONE, Missing, is_integer_or_null};
use crate::load::draw::SKEW;

/// The workload's name.
pub const NAME: &str = "lock";

/// A one-line description.
pub const ABOUT: &str = "numbered locks: acquire, release, with or without fencing tokens";

/// The promise that a fault may take a lock from its holder.
pub const LOSS_ALLOWED: &str = MAY_BE_LOST.name;

/// Its operations.
pub const CALLS: &[Call] = &[
    Call {
        f: "acquire",
        about: "acquire the lock `key`, and return its fencing token, if any; \
                `fail`, at once or after a timeout, if another client holds it",
        value: "null",
        mutates: true,
        answer: Answer {
            what: "the fencing token, a whole number, or null",
            example: "33",
            missing: Missing::Null,
            fits: is_integer_or_null,
        },
    },
    Call {
        f: "release",
        about: "release the lock `key`; `value` is the token that `acquire` returned, if any",
        value: "33",
        mutates: true,
        answer: DONE,
    },
];

/// The longest lease for whose end a run waits.
const AWAITED_MS_MAX: u64 = 120_000;

/// The workload.
#[derive(Clone, Copy, Debug, Default)]
pub struct Locks;

impl Workload for Locks {
    described_by_constants!(
        LEASE, RENEWS, REPORTS_LOSS, MAY_BE_LOST; SKEW;
        may_refuse: true, never_resent: vec!["acquire", "release"]; lock_lease = lease
    );

    fn generator(&self, plan: &Plan) -> Box<dyn Generator> {
        Box::new(Load::new(plan))
    }

    /// None without a lease, unless the holders have released their locks. Only the end state knows that.
    fn final_generator(&self, plan: &Plan) -> Box<dyn Generator> {
        match self.end_state(plan) {
            Some(mut locks) => locks.next_round(),
            None => Box::new(Sequence::new(Vec::new())),
        }
    }

    fn end_state(&self, plan: &Plan) -> Option<Box<dyn EndState>> {
        let session_wait = match awaited_end(plan).ok()? {
            End::Lease { .. } => None,
            End::Session { .. } => Some(plan.recovery_wait()),
        };
        Some(Box::new(Ungranted::new(plan.all_nodes(), session_wait)))
    }

    fn settle_ms(&self, plan: &Plan) -> u64 {
        if let Ok(End::Lease { ms }) = awaited_end(plan) { ms } else { 0 }
    }

    fn final_write(&self, plan: &Plan, attempt: u64) -> Option<Op> {
        Some(Op::new("acquire", super::final_key(plan, attempt), Value::Null))
    }

    fn checkers(&self, plan: &Plan) -> Vec<Box<dyn Checker>> {
        let exclusivity =
            LockExclusivity::default().lease_ms(lease_ms(plan)).with_long_holds(long_holds(plan));
        let has_lease = fixed_lease_ms(plan).is_some();
        let exclusivity: Box<dyn Checker> =
            if has_lease { Box::new(exclusivity) } else { Box::new(OfLoad(exclusivity)) };
        let expiry = Expiry { has_lease, end: awaited_end(plan) };
        vec![exclusivity, Box::new(expiry), Box::new(Stats)]
    }
}

/// The end of locks for which a run waits, or why it does not.
fn awaited_end(plan: &Plan) -> Result<End, &'static str> {
    match fixed_lease_ms(plan) {
        Some(ms) if ms > AWAITED_MS_MAX => {
            Err("no run waits for a lease of over two minutes; configure a shorter one")
        }
        _ if plan.faults.iter().any(|step| Effects::of_step(step).has(Effect::ClockWrong)) => Err(CLOCKS),
        Some(ms) => Ok(End::Lease { ms }),
        None => Ok(End::Session { recovery_ms: plan.settings.recovery_ms }),
    }
}
