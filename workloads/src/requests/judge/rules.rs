//! The rules of the workload, and the names of their anomalies.

use ordeal_core::rules::{Cause, CheckerRules, Rule};

/// The name of the workload, and of its finding.
pub const NAME: &str = "requests";
pub(in crate::requests) const FAILED_REQUEST: &str = "failed-request";
pub(in crate::requests) const REPEATED_EFFECT: &str = "repeated-effect";
pub(super) const PASSED_LIMIT: &str = "passed-limit";
pub(super) const BROKEN_REQUEST: &str = "broken-request";

pub(super) const SERIAL: Rule = Rule {
    sentence: "Two writes at once act like one after the other",
    anomalies: &["wrong-state", "both-accepted", "refused-but-applied", "wrong-answer", "repeated-value"],
    causes: &[
        Cause::Plain("a handler reads and then writes, without a lock"),
        Cause::AfterFault("repeats a call after a fault"),
    ],
    evidence: "race(s)",
};
pub(super) const ANSWERED: Rule = Rule {
    sentence: "No request fails because another runs at the same time",
    anomalies: &[FAILED_REQUEST],
    causes: &[
        Cause::Plain("a conflict in the database is not handled"),
        Cause::Plain("two requests take locks in opposite orders"),
    ],
    evidence: "race(s)",
};
pub(super) const LIMITED: Rule = Rule {
    sentence: "No read passes the limit of its `@never`",
    anomalies: &[PASSED_LIMIT],
    causes: &[Cause::Plain("the limit is checked in one request, and the value is changed in a later one")],
    evidence: "read(s)",
};
pub(super) const ONCE: Rule = Rule {
    sentence: "A request that is sent again with its id has no second effect",
    anomalies: &[REPEATED_EFFECT],
    causes: &[Cause::Plain("the id is not stored in the transaction of the effect")],
    evidence: "repeated request(s)",
};
pub(super) const FRESH: Rule = Rule {
    sentence: "A read shows the writes that were answered before it",
    anomalies: &["stale-read"],
    causes: &[Cause::Plain("a cache or a replica lags")],
    evidence: "read(s) after a write",
};
pub(super) const DURABLE: Rule = Rule {
    sentence: "A write that was acknowledged survives faults",
    anomalies: &["lost-write"],
    causes: &[Cause::Plain("the answer is sent before the write is stored")],
    evidence: "key(s) written before a fault",
};
pub(super) const WHOLE: Rule = Rule {
    sentence: "An interrupted request takes effect wholly or not at all",
    anomalies: &["half-applied"],
    causes: &[
        Cause::Plain("one request commits twice"),
        Cause::Plain("repeats a commit whose answer was lost"),
    ],
    evidence: "interrupted write(s)",
};
const RECOVERED: Rule = Rule {
    sentence: "A request that worked before the faults works after the healing",
    anomalies: &[BROKEN_REQUEST],
    causes: &[Cause::Plain(
        "what the service prepares at its start is not prepared again when its store restarts",
    )],
    evidence: "replay(s)",
};
pub(crate) const RULES: CheckerRules = CheckerRules {
    optional: &[LIMITED, RECOVERED],
    ..CheckerRules::new(NAME, &[SERIAL, ANSWERED, ONCE, FRESH, DURABLE, WHOLE])
}
.with_main(&[SERIAL]);

/// What is wrong with a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Flaw {
    WrongState,
    BothAccepted,
    RefusedButApplied,
    WrongAnswer,
    RepeatedValue,
    FailedRequest,
    RepeatedEffect,
    StaleRead,
    LostWrite,
    HalfApplied,
}

pub(super) fn anomaly_name(flaw: Flaw) -> &'static str {
    match flaw {
        Flaw::WrongState => "wrong-state",
        Flaw::BothAccepted => "both-accepted",
        Flaw::RefusedButApplied => "refused-but-applied",
        Flaw::RepeatedValue => "repeated-value",
        Flaw::FailedRequest => FAILED_REQUEST,
        Flaw::WrongAnswer => "wrong-answer",
        Flaw::RepeatedEffect => REPEATED_EFFECT,
        Flaw::StaleRead => "stale-read",
        Flaw::LostWrite => "lost-write",
        Flaw::HalfApplied => "half-applied",
    }
}
