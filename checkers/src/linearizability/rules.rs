//! The rule of linearizability, in the words of each model's object.

use ordeal_core::rules::{CheckerRules, Rule};

/// The name of the anomaly.
pub(super) const NAME: &str = "nonlinearizable";

/// The rule for any model. It has no usual cause, because its example says what was due.
pub(super) const ONE_ORDER: Rule = Rule {
    sentence: "One real-time order of the operations explains all answers",
    anomalies: &[NAME],
    causes: &[],
    evidence: "answer(s) after a change",
};

/// The one rule of a model is its main rule.
const fn of_model(checker: &'static str, rule: &'static [Rule]) -> CheckerRules {
    CheckerRules::new(checker, rule).with_main(rule)
}

pub(crate) const ANY_MODEL: CheckerRules = of_model("linearizable", &[ONE_ORDER]);

pub(crate) const REGISTER: CheckerRules = of_model(
    "linearizable(register)",
    &[Rule {
        sentence: "A read sees the latest write",
        evidence: "read(s) after a completed write",
        ..ONE_ORDER
    }],
);

/// Many clients return no versions, so the sentence does not name them.
pub(crate) const VERSIONED_REGISTER: CheckerRules = of_model(
    "linearizable(versioned-register)",
    &[Rule {
        sentence: "A read sees the latest write",
        evidence: "read(s) after a completed write",
        ..ONE_ORDER
    }],
);

pub(crate) const MULTI_REGISTER: CheckerRules = of_model(
    "linearizable(multi-register)",
    &[Rule {
        sentence: "A transaction sees the latest writes, and is atomic",
        evidence: "reading transaction(s) after a write",
        ..ONE_ORDER
    }],
);

pub(crate) const KV: CheckerRules = of_model(
    "linearizable(kv)",
    &[Rule {
        sentence: "A get sees the effect of every earlier write",
        evidence: "get(s) after a write",
        ..ONE_ORDER
    }],
);

pub(crate) const GROW_SET: CheckerRules = of_model(
    "linearizable(grow-set)",
    &[Rule {
        sentence: "A read shows exactly the elements added so far",
        evidence: "read(s) after an addition",
        ..ONE_ORDER
    }],
);

pub(crate) const SET: CheckerRules = of_model(
    "linearizable(set)",
    &[Rule {
        sentence: "Each answer reflects all earlier additions and removals",
        evidence: "answer(s) after an addition",
        ..ONE_ORDER
    }],
);

pub(crate) const LIST: CheckerRules = of_model(
    "linearizable(list)",
    &[Rule {
        sentence: "A read shows all earlier appends, in one order",
        evidence: "answer(s) after an append",
        ..ONE_ORDER
    }],
);

pub(crate) const QUEUE: CheckerRules = of_model(
    "linearizable(queue)",
    &[Rule {
        sentence: "Each value leaves the queue once, in the order of arrival",
        evidence: "dequeue(s) after an enqueue",
        ..ONE_ORDER
    }],
);

pub(crate) const UNORDERED_QUEUE: CheckerRules = of_model(
    "linearizable(unordered-queue)",
    &[Rule {
        sentence: "A dequeue removes one of the waiting values, if there is any",
        evidence: "dequeue(s) after an enqueue",
        ..ONE_ORDER
    }],
);

pub(crate) const STACK: CheckerRules = of_model(
    "linearizable(stack)",
    &[Rule {
        sentence: "A pop removes the newest value that is on the stack",
        evidence: "pop(s) after a push",
        ..ONE_ORDER
    }],
);

pub(crate) const PRIORITY_QUEUE: CheckerRules = of_model(
    "linearizable(priority-queue)",
    &[Rule {
        sentence: "A poll or a peek finds the greatest waiting value",
        evidence: "answer(s) after an insertion",
        ..ONE_ORDER
    }],
);

pub(crate) const COUNTER: CheckerRules = of_model(
    "linearizable(counter)",
    &[Rule {
        sentence: "A read counts every earlier addition exactly once",
        evidence: "read(s) after an addition",
        ..ONE_ORDER
    }],
);

pub(crate) const LOCK: CheckerRules = of_model(
    "linearizable(lock)",
    &[Rule {
        sentence: "A lock is acquired only if free, and released only if held",
        evidence: "attempt(s) on a lock that another client held",
        ..ONE_ORDER
    }],
);

pub(crate) const FENCED_LOCK: CheckerRules = of_model(
    "linearizable(fenced-lock)",
    &[Rule {
        sentence: "A lock has one holder at a time, and its tokens grow",
        evidence: "attempt(s) on a lock that another client held",
        ..ONE_ORDER
    }],
);

pub(crate) const LEDGER: CheckerRules = of_model(
    "linearizable(ledger)",
    &[Rule {
        sentence: "A read shows the balances after all earlier transfers",
        evidence: "answer(s) after a transfer",
        ..ONE_ORDER
    }],
);

pub(crate) const CLAIM: CheckerRules = of_model(
    "linearizable(claim)",
    &[Rule { sentence: "A claim's status follows from all earlier votes", ..ONE_ORDER }],
);

pub(crate) const MACHINE: CheckerRules = of_model(
    "linearizable(machine)",
    &[Rule { sentence: "A machine's state follows from all earlier readings", ..ONE_ORDER }],
);

pub(crate) const TRADE: CheckerRules = of_model(
    "linearizable(trade)",
    &[Rule { sentence: "A trade's status and details follow from earlier requests", ..ONE_ORDER }],
);
