//! What a lock can promise about its lease.

use std::collections::BTreeMap;

use ordeal_checkers::LongHolds;
use ordeal_core::{LockLease, Plan, Promise};

use crate::promises::{one_of, promised};

const LEASE_MS: &str = "lease-ms";
pub(super) const LEASE: Promise = Promise {
    name: LEASE_MS,
    about: "how long a lock is valid if it is not renewed, in milliseconds",
    default: "until its client dies",
    check: |text| match text.parse::<u64>() {
        Ok(ms) if ms > 0 => Ok(()),
        _ => Err(format!("expected milliseconds, not `{text}`")),
    },
};
pub(super) const RENEWS: Promise = Promise {
    name: "renews",
    about: "`true`: a lock renews its lease until it is released; needs `lease-ms`",
    default: "false",
    check: |text| one_of(text, &["true", "false"]),
};
pub(super) const REPORTS_LOSS: Promise = Promise {
    name: "reports-loss",
    about: "`true`: `release` succeeds only if its client has held the lock all along",
    default: "false",
    check: |text| one_of(text, &["true", "false"]),
};
pub(super) const MAY_BE_LOST: Promise = Promise {
    name: "may-be-lost",
    about: "`true`: a fault may take a lock from its holder, as when a session ends",
    default: "false",
    check: |text| one_of(text, &["true", "false"]),
};

pub(super) fn lease_ms(plan: &Plan) -> Option<u64> {
    plan.promise.get(LEASE_MS)?.parse().ok()
}

/// The lease, unless it renews itself.
pub(super) fn fixed_lease_ms(plan: &Plan) -> Option<u64> {
    if long_holds(plan).renews { None } else { lease_ms(plan) }
}

pub(super) fn lease(plan: &Plan) -> Option<LockLease> {
    Some(LockLease { ms: lease_ms(plan)?, renews: long_holds(plan).renews })
}

pub(super) fn long_holds(plan: &Plan) -> LongHolds {
    LongHolds {
        renews: promised(plan, &RENEWS) == "true",
        reports_loss: promised(plan, &REPORTS_LOSS) == "true",
        may_be_lost: promised(plan, &MAY_BE_LOST) == "true",
    }
}

/// Why these promises of a lock cannot be checked together, if they cannot.
pub(crate) fn contradiction(promises: &BTreeMap<String, String>) -> Option<String> {
    let name = RENEWS.name;
    (promises.get(name).is_some_and(|value| value == "true") && !promises.contains_key(LEASE_MS))
        .then(|| format!("`{name}=true` is only checked for a lock with a lease; also promise `{LEASE_MS}`"))
}
