//! Logs that clients send messages to and poll, as in Kafka (Jepsen's `kafka`).
//!
//! `send` appends messages to logs, `poll` returns the next messages of a consumer, `txn` does both. Each takes a list
//! of steps and returns them with their results:
//!
//! - `["send", log, message]` returns `["send", log, [offset, message]]`;
//! - `["poll"]` returns `["poll", {log: [[offset, message], …]}]`.
//!
//! `assign` and `subscribe` set the logs that a consumer gets. Each client is one consumer.
//!
//! A committed message that was never polled is lost if one at a later offset was polled, and it cannot have been in an
//! answer that was lost; or if a consumer was assigned the log after the last send, got earlier messages, and polled
//! until nothing came. Otherwise the verdict is unknown, unless the message was sent after the last poll. A transaction
//! of unknown outcome is committed if any of its messages was polled. After `subscribe`, a consumer may skip or go back
//! between two answers, since logs may be reassigned to other consumers at any time.
//!
//! Time O(n log n) and memory O(n) in the messages.

mod effects;
mod log;
mod transactions;
mod unseen;
mod violations;

use std::collections::BTreeMap;

use ordeal_core::rules::{Cause, CheckerRules, Rule};
use ordeal_core::{EventKind, Finding, Key, Operation, Verdict, sorting};

use self::effects::{OpEffects, key};
use self::log::Log;
use self::violations::Violations;
use crate::finding::about::About;
use crate::history::streaming::{CheckState, Streaming, impl_checker};
use ordeal_core::text::count;

/// Registry entry.
pub(crate) const ABOUT: About = About {
    name: "kafka",
    about: "logs of messages with offsets: no message is lost, duplicated, reordered or skipped by polls",
};

const ONE_MESSAGE: Rule = Rule {
    sentence: "An offset always holds the same message",
    anomalies: &["inconsistent-offsets"],
    causes: &[
        Cause::AfterFault("a restart or a failover changes the log"),
        Cause::Plain("two nodes assign offsets"),
    ],
    evidence: "repeated answer(s) about an offset",
};
const ONE_OFFSET: Rule = Rule {
    sentence: "A message is stored only as often as it was sent",
    anomalies: &["duplicate"],
    causes: &[Cause::Plain("a retry appends the message again")],
    evidence: "polled message(s) with an offset",
};
const DELIVERED: Rule = Rule {
    sentence: "Every committed message can be polled",
    anomalies: &["lost-write", "unseen"],
    causes: &[Cause::Plain("a send is acknowledged before it is synced and replicated")],
    evidence: "committed message(s) before a polled one",
};
const SENT: Rule = Rule {
    sentence: "A poll returns only messages that were sent",
    anomalies: &["unwritten-read"],
    causes: &[Cause::Plain("logs are mixed up, or damaged data is accepted")],
    evidence: "polled message(s)",
};
const COMMITTED: Rule = Rule {
    sentence: "A poll returns only committed messages",
    anomalies: &["G1a", "precommitted-read", "G1c"],
    causes: &[],
    evidence: "failed or transactional send(s)",
};
const IN_ORDER: Rule = Rule {
    sentence: "A consumer gets the messages in order, without gaps",
    anomalies: &["poll-skip", "int-poll-skip", "nonmonotonic-poll", "int-nonmonotonic-poll"],
    causes: &[Cause::Plain("a consumer's position is lost, or moves past missing messages")],
    evidence: "message(s) polled after another",
};
const SEND_ORDER: Rule = Rule {
    sentence: "A producer's later message gets a later offset",
    anomalies: &["nonmonotonic-send"],
    causes: &[Cause::Plain("a retry is overtaken, or a new leader reuses offsets")],
    evidence: "message(s) sent after another",
};
pub(crate) const RULES: CheckerRules = CheckerRules::new(
    ABOUT.name,
    &[ONE_MESSAGE, ONE_OFFSET, DELIVERED, SENT, COMMITTED, IN_ORDER, SEND_ORDER],
)
.with_main(&[ONE_MESSAGE, DELIVERED, IN_ORDER]);

/// Checks `send`, `poll` and `txn`.
#[derive(Clone, Copy, Debug, Default)]
pub struct Kafka;

impl_checker!(Kafka, ABOUT);

impl Streaming for Kafka {
    type Kept = Vec<OpEffects>;

    fn take(&self, work: &mut CheckState<Vec<OpEffects>>, op: &Operation<'_>) {
        let mut did = OpEffects {
            op: work.who.remember(op),
            kind: op.kind(),
            sent: Vec::new(),
            polled: Vec::new(),
            polls: false,
            lacks_result: false,
            gets: None,
        };
        let value = op.output().filter(|answer| !answer.is_null()).unwrap_or(op.input());
        let understood = match op.f() {
            "send" | "poll" | "txn" => did.steps(op),
            "assign" | "subscribe" => value.as_array().map(|logs| {
                did.gets = Some((logs.iter().map(key).collect(), op.f() == "subscribe"));
            }),
            // The next consumer starts afresh, even if it has the same process.
            "crash" => {
                did.gets = Some((Vec::new(), false));
                Some(())
            }
            _ => return,
        };
        let malformed = || {
            let expected = r#"a list of ["send", log, [offset, message]] and ["poll", {log: messages}]"#;
            format!("`{}` must return its steps with their results, as {expected}, not {value}", op.f())
        };
        match understood {
            Some(()) => work.kept.push(did),
            None if op.f() == "poll" && did.sent.is_empty() => {
                // Like a poll whose result was not recorded, it may have returned anything.
                work.kept.push(OpEffects {
                    polled: vec![Vec::new()],
                    polls: true,
                    lacks_result: true,
                    ..did
                });
                work.malformed.skip(op, malformed);
            }
            None => work.malformed.note(op, malformed),
        }
    }

    fn conclude(&self, work: CheckState<Vec<OpEffects>>) -> Finding {
        let CheckState { who, kept: mut all, .. } = work;
        sorting::sort_by_number(&mut all, |did| did.op.index());
        let logs = Log::all(&all, &who);
        let mut violations = Violations { who, ..Violations::default() };
        for (key, log) in &logs {
            violations.log(key, log);
        }
        let successors = violations.consumers(&all, &logs);
        transactions::check(&all, &logs, &mut violations);
        let unseen = unseen::check(&all, &logs, &mut violations);
        let polled: usize = logs.values().map(|log| log.polled.len()).sum();
        let what = format!("{} polled from {}", count(polled, "message"), count(logs.len(), "log"));
        let (verdict, summary) = if !violations.found.is_empty() {
            let kinds: Vec<String> = violations.found.iter().map(|(name, n)| format!("{n} {name}")).collect();
            (Verdict::Invalid, format!("{} ({what})", kinds.join(", ")))
        } else if polled == 0 {
            (Verdict::Vacuous, "no message was polled".to_owned())
        } else if unseen.undecided > 0 {
            let messages = count(unseen.undecided, "committed message");
            let why = match all.iter().any(|did| did.lacks_result) {
                true => "some polls were recorded without their results: check `history.txt` instead",
                false => "either lost or not polled yet: poll every log to its end",
            };
            (Verdict::Unknown, format!("{messages} unseen; {why} ({what})"))
        } else if unseen.after_last_poll > 0 {
            let messages = count(unseen.after_last_poll, "message");
            (
                Verdict::Valid,
                format!("no violation: {what}; not checked: {messages} sent after the last poll"),
            )
        } else {
            (Verdict::Valid, format!("nothing lost, duplicated or skipped: {what}"))
        };
        let sent: usize = logs.values().map(|log| log.sent.len()).sum();
        let mut finding = Finding::new(ABOUT.name, verdict, summary)
            .tested(&ONE_MESSAGE, logs.values().map(|log| log.repeats).sum())
            .tested(&ONE_OFFSET, logs.values().map(|log| log.polled_offsets().count()).sum())
            .tested(&DELIVERED, logs.values().map(Log::passed).sum())
            .tested(&SENT, polled)
            .tested(&COMMITTED, uncommitted(&all, &logs))
            .tested(&IN_ORDER, successors.polled)
            .tested(&SEND_ORDER, successors.sent)
            .with("messages_sent", sent)
            .with("messages_polled", polled);
        if verdict == Verdict::Invalid {
            finding = finding.with_counts(violations.found);
        }
        Finding { anomalies: violations.anomalies, ..finding }
    }
}

/// The number of messages that a poll could have returned although they were not committed: their send failed before a
/// poll ended, or their own transaction polled.
fn uncommitted(all: &[OpEffects], logs: &BTreeMap<Key, Log>) -> usize {
    let polls = all.iter().filter(|did| did.polls && did.kind == EventKind::Ok);
    let last_poll = polls.clone().map(|did| did.op.ret).max().unwrap_or(0);
    let sends = logs.values().flat_map(|log| log.sent.values());
    let failed = sends.filter(|(op, kind)| *kind == EventKind::Fail && op.call < last_poll).count();
    failed + polls.map(|did| did.sent.len()).sum::<usize>()
}

#[cfg(test)]
mod tests {
    use ordeal_core::{Checker, EventKind, History, Rng};
    use serde_json::json;

    use super::*;
    use crate::testing::record;

    /// Three producers and three consumers of two correct logs. With `broken`, consumers never get one of the messages,
    /// although it was acknowledged.
    fn run(rng: &mut Rng, broken: bool) -> History {
        let mut history = History::default();
        let mut event = |process, kind, f, value| record(&mut history, process, kind, f, value);
        let mut logs: [Vec<(u64, u64)>; 2] = [Vec::new(), Vec::new()];
        let mut next: [[usize; 2]; 3] = [[0; 2]; 3];
        let (lost, mut sent) = (rng.between(3, 20), 0);
        for _ in 0..200 {
            let (client, log) = (rng.below(3), rng.below(2));
            if rng.chance(0.4) {
                sent += 1;
                let kind = *rng.pick(&[
                    EventKind::Ok,
                    EventKind::Ok,
                    EventKind::Ok,
                    EventKind::Info,
                    EventKind::Fail,
                ]);
                event(client, EventKind::Invoke, "send", json!([["send", log, sent]]));
                let entries = &mut logs[log as usize];
                let offset = entries.last().map_or(0, |(offset, _)| offset + rng.between(1, 2));
                if kind == EventKind::Ok || (kind == EventKind::Info && rng.chance(0.5)) {
                    entries.push((offset, sent));
                }
                let message = if kind == EventKind::Ok { json!([offset, sent]) } else { json!(sent) };
                event(client, kind, "send", json!([["send", log, message]]));
                continue;
            }
            let from = &mut next[client as usize][log as usize];
            let entries = &logs[log as usize][*from..];
            let shown = &entries[..entries.len().min(rng.below(4) as usize)];
            *from += shown.len();
            let shown: Vec<_> = shown.iter().filter(|(_, message)| !broken || *message != lost).collect();
            event(10 + client, EventKind::Invoke, "poll", json!([["poll"]]));
            event(10 + client, EventKind::Ok, "poll", json!([["poll", { log.to_string(): shown }]]));
        }
        for (log, entries) in logs.iter().enumerate() {
            let shown: Vec<_> = entries.iter().filter(|(_, message)| !broken || *message != lost).collect();
            event(20, EventKind::Invoke, "poll", json!([["poll"]]));
            event(20, EventKind::Ok, "poll", json!([["poll", { log.to_string(): shown }]]));
        }
        history
    }

    #[test]
    #[ignore = "long"]
    fn correct_logs_are_valid_and_a_message_that_nobody_gets_is_found() {
        let mut lost = 0;
        for seed in 0..2_000 {
            let works = Kafka.check(&run(&mut Rng::new(seed), false));
            assert_eq!(works.verdict, Verdict::Valid, "seed {seed}: {works:#?}");
            let broken = Kafka.check(&run(&mut Rng::new(seed), true));
            // A message that was never acknowledged may be missing.
            assert!(
                broken.anomalies.iter().all(|anomaly| anomaly.name == "lost-write"),
                "seed {seed}: {broken:#?}"
            );
            lost += usize::from(broken.verdict == Verdict::Invalid);
        }
        assert!(lost > 800, "{lost}");
    }
}
