//! The rules of the isolation checkers, and those that each level demands.

use ordeal_core::Finding;
use ordeal_core::rules::{Cause, CheckerRules, Rule};

use super::chances::Chances;
use super::level::{Level, StrongestLevel, Time, Visibility};

pub(super) const WRITTEN: Rule = Rule {
    sentence: "A read returns only what was written",
    anomalies: &["unwritten-read", "duplicate-elements"],
    causes: &[Cause::Plain("keys are mixed up, or a retry applies a write again")],
    evidence: "read(s)",
};
pub(super) const INTERNAL: Rule = Rule {
    sentence: "No transaction contradicts its own earlier steps",
    anomalies: &["internal"],
    causes: &[Cause::Plain("a read bypasses the transaction's own writes or its snapshot")],
    evidence: "read(s) of a shared key after the transaction's own write",
};
pub(super) const COMMITTED: Rule = Rule {
    sentence: "A read returns only committed values",
    anomalies: &["G1a", "G1b"],
    causes: &[Cause::Plain("writes are visible early, or an unknown outcome is reported as failed")],
    evidence: "read(s) of a key with an aborted or intermediate write",
};
pub(super) const WRITE_ORDER: Rule = Rule {
    sentence: "Writes take effect in one order",
    anomalies: &["incompatible-order", "G0", "out-of-order-appends", "lost-append"],
    causes: &[
        Cause::AfterFault("a restart or a failover loses a write"),
        Cause::Plain("two nodes accept writes"),
    ],
    evidence: "read(s) of a key that several transactions wrote",
};
const ACYCLIC: Rule = Rule {
    sentence: "No transaction depends on itself through others",
    anomalies: &["G1c", "cyclic-dependency"],
    causes: &[Cause::Plain("writes are visible before their transaction commits")],
    evidence: "transaction(s) that read and wrote shared keys",
};
pub(super) const MONOTONIC: Rule = Rule {
    sentence: "A transaction's reads never go back to older values",
    anomalies: &["non-monotonic-read"],
    causes: &[Cause::Plain("a transaction reads from several replicas, and one of them lags")],
    evidence: "transaction(s) with several reads of shared keys",
};
const ATOMIC: Rule = Rule {
    sentence: "A transaction sees all of another's writes, or none",
    anomalies: &["fractured-read"],
    causes: &[],
    evidence: "transaction(s) that read several keys written together",
};
const CAUSAL: Rule = Rule {
    sentence: "A transaction sees everything that it causally depends on",
    anomalies: &["causality-violation"],
    causes: &[Cause::Plain("a copy applies a write before those that it depends on")],
    evidence: "read(s) after other steps on shared keys",
};
const SNAPSHOT: Rule = Rule {
    sentence: "Transactions read from one snapshot, and lose no update",
    anomalies: &["G-single", "G-nonadjacent"],
    causes: &[Cause::Plain("reads take no snapshot, or conflicting writes both commit")],
    evidence: "transaction(s) with a read and another step on shared keys",
};
const SERIAL: Rule = Rule {
    sentence: "Transactions take effect as if one at a time",
    anomalies: &["G2-item"],
    causes: &[Cause::Plain("a transaction commits without checking that its reads are still current")],
    evidence: "transaction(s) with a read and another step on shared keys",
};
const SESSION_ORDER: Rule = Rule {
    sentence: "A transaction comes after its client's earlier ones",
    anomalies: &["G0-process", "G1c-process", "G-single-process", "G-nonadjacent-process", "G2-item-process"],
    causes: &[Cause::Plain("a client reads from a copy that lags behind what it has seen")],
    evidence: "read(s) after the client's earlier steps on shared keys",
};
const REAL_TIME: Rule = Rule {
    sentence: "A transaction comes after all that ended before it began",
    anomalies: &[
        "G0-realtime",
        "G1c-realtime",
        "G-single-realtime",
        "G-nonadjacent-realtime",
        "G2-item-realtime",
    ],
    causes: &[Cause::Plain("a node answers from a copy that lacks a committed write")],
    evidence: "read(s) after an acknowledged write",
};
/// The search has refuted every order, but no single cycle shows which of the other rules is broken.
const SOME_ORDER: Rule = Rule {
    sentence: "All reads fit an order that the isolation level allows",
    anomalies: &["nonserializable"],
    causes: &[Cause::Plain("nodes apply concurrent writes in different orders")],
    evidence: "read(s) after other steps on shared keys",
};

/// The rules about how transactions affect one another. Every level demands the first, so it is not optional.
const ISOLATION: &[Rule] = &[
    INTERNAL,
    COMMITTED,
    WRITE_ORDER,
    ACYCLIC,
    MONOTONIC,
    ATOMIC,
    CAUSAL,
    SNAPSHOT,
    SERIAL,
    SESSION_ORDER,
    REAL_TIME,
    SOME_ORDER,
];

/// Whether this is the name of one of Adya's phenomena, such as `G1a` or `G-single-realtime`.
pub fn is_phenomenon(anomaly: &str) -> bool {
    let rules = [COMMITTED, SNAPSHOT, SERIAL, SESSION_ORDER, REAL_TIME];
    matches!(anomaly, "G0" | "G1c") || rules.iter().any(|rule| rule.anomalies.contains(&anomaly))
}

/// The rules of a checker of isolation levels.
pub(super) const fn of_levels(checker: &'static str) -> CheckerRules {
    let (_, optional) = ISOLATION.split_at(1);
    CheckerRules::new(checker, &[WRITTEN, INTERNAL]).with_optional(optional).with_main(ISOLATION)
}

/// The rules about what transactions see, whether this level demands each, and its chances to fail.
fn visibility_rules(level: Level, chances: &Chances) -> [(Rule, bool, usize); 9] {
    let visibility = level.visibility();
    [
        (WRITTEN, true, chances.reads),
        (INTERNAL, true, chances.after_own_write),
        (COMMITTED, visibility >= Visibility::Committed, chances.after_uncommitted_write),
        (ACYCLIC, visibility >= Visibility::Committed, chances.with_read_and_write),
        (ATOMIC, visibility >= Visibility::Atomic, chances.with_two_joint_reads),
        (CAUSAL, level.includes(Level::Causal), chances.with_dependencies()),
        // Only from here on is an order of the writes to registers searched for.
        (WRITE_ORDER, visibility >= Visibility::Snapshot, chances.after_two_writers),
        (SNAPSHOT, visibility >= Visibility::Snapshot, chances.with_two_conflicts),
        (SERIAL, visibility >= Visibility::Serial, chances.with_two_conflicts),
    ]
}

/// Records the evidence for the rules that this level demands.
pub(super) fn with_level(mut finding: Finding, level: Level, chances: &Chances) -> Finding {
    let time_rules = [
        (SESSION_ORDER, level.time() >= Time::Session, chances.later_in_session),
        (REAL_TIME, level.time() >= Time::Real, chances.after_acknowledged_write),
    ];
    for (rule, is_demanded, count) in visibility_rules(level, chances).into_iter().chain(time_rules) {
        if is_demanded {
            finding = finding.tested(&rule, count);
        }
    }
    finding
}

/// Records the levels that hold. Their rules hold too, even if the requested level is violated.
///
/// The rules about time are left open, because they forbid more cycles at the requested level than at a weaker one. So
/// are all rules beside a read of an unwritten value, which a weaker level may have taken for the initial one.
pub(super) fn with_kept_levels(mut finding: Finding, levels: &StrongestLevel, chances: &Chances) -> Finding {
    for (rule, holds, _) in levels.strongest.into_iter().flat_map(|level| visibility_rules(level, chances)) {
        if holds {
            finding = finding.independent(&rule, ISOLATION);
        }
    }
    finding.with("levels_kept", levels.kept())
}

#[cfg(test)]
mod tests;
