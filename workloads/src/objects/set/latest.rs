//! The promise `loss=latest`: a crash may lose acknowledged elements, but only the latest, over all sets.
//!
//! An element that the final reads lack must have been lost by a crash after it was last seen. Nothing may then have
//! survived that was added after it and acknowledged before that crash.

use std::collections::{HashMap, HashSet};

use ordeal_checkers::SetReads;
use ordeal_core::rules::{Cause, CheckerRules, Excuse, Ground, Rule};
use ordeal_core::text::count;
use ordeal_core::{Anomaly, Checker, EventKind, Finding, HarnessEvent, History, Key, Operation, Phases};
use serde_json::Value;

use crate::checking::report::{Report, anomaly, answered, which, with_input};
use crate::checking::whole_history::Batch;

const NAME: &str = "only-latest-lost";

const KEPT: Rule = Rule {
    sentence: "An acknowledged element is lost only in a crash",
    anomalies: &["lost-element"],
    causes: &[Cause::Plain("concurrent additions overwrite each other, or a compaction drops one")],
    evidence: "element(s) that no crash could lose",
};
const ONLY_LATEST: Rule = Rule {
    sentence: "A crash loses only the latest elements",
    anomalies: &["lost-earlier-element"],
    causes: &[Cause::Plain("files reach the disk out of order, or recovery skips a damaged record")],
    evidence: "element(s) older than the survivor of a crash",
};
const ONLY_ADDED: Rule = Rule {
    sentence: "Every element comes from an addition that was not refused",
    anomalies: &["unexpected-element"],
    causes: &[Cause::Plain("an error is reported as definite although the element was added")],
    evidence: "read(s)",
};
const FRESH: Rule = Rule {
    sentence: "A read sees each acknowledged element added since the last crash",
    anomalies: &["stale-element"],
    causes: &[Cause::Plain("a read is served from a cache or a replica that lags")],
    evidence: "read(s) after an addition",
};
pub(crate) const RULES: CheckerRules = CheckerRules::new(NAME, &[KEPT, ONLY_LATEST, ONLY_ADDED])
    .with_optional(&[FRESH])
    .with_main(&[KEPT, ONLY_LATEST, FRESH]);

const LATEST: Ground = Ground::Allowed("A crash followed, which may lose the latest with `loss=latest`");

pub(super) fn checker(reads: SetReads) -> Box<dyn Checker> {
    Box::new(Batch::new(NAME, move |history: &History, all: &[Operation<'_>]| check(history, all, reads)))
}

/// The additions that failed, by set and element.
type Refused<'a> = HashMap<(Option<&'a Key>, &'a Value), &'a Operation<'a>>;

struct Element<'a> {
    add: &'a Operation<'a>,
    /// When the last operation began that has shown it, apart from the last final read.
    seen_ns: u64,
    /// Whether the last final read of its set has it.
    survives: bool,
}

impl Element<'_> {
    /// When it was acknowledged.
    fn acknowledged_ns(&self) -> Option<u64> {
        self.add.complete.filter(|end| end.kind == EventKind::Ok).map(|end| end.time)
    }
}

fn check(history: &History, operations: &[Operation<'_>], promised: SetReads) -> Finding {
    let (phases, mut report) = (Phases::of(history), Report::default());
    let reads = || operations.iter().filter(|op| op.f() == "read" && op.output().is_some());
    let finals: HashMap<Option<&Key>, &Operation<'_>> =
        reads().filter(|op| phases.is_final(op.invoke)).map(|op| (op.key(), op)).collect();
    let adds = operations.iter().filter(|op| op.f() == "add" && op.kind() != EventKind::Fail);
    let mut elements: Vec<Element<'_>> =
        adds.map(|add| Element { add, seen_ns: add.invoke.time, survives: false }).collect();
    let places: HashMap<_, usize> =
        elements.iter().enumerate().map(|(at, it)| ((it.add.key(), it.add.input().as_i64()), at)).collect();
    let refused = operations.iter().filter(|op| op.f() == "add" && op.kind() == EventKind::Fail);
    let refused: Refused<'_> = refused.map(|add| ((add.key(), add.input()), add)).collect();
    for read in reads() {
        let is_last = finals.get(&read.key()).is_some_and(|last| last.index() == read.index());
        let mut first_unexpected = None;
        for value in read.output().and_then(|all| all.as_array()).into_iter().flatten() {
            let element = places.get(&(read.key(), value.as_i64())).map(|at| &mut elements[*at]);
            let Some(element) = element.filter(|element| element.add.call < read.ret) else {
                first_unexpected.get_or_insert(value);
                continue;
            };
            if is_last {
                element.survives = true;
            } else {
                element.seen_ns = element.seen_ns.max(read.invoke.time);
            }
        }
        if let Some(value) = first_unexpected {
            report.add(unexpected(read, value, &refused));
        }
    }
    let crashes = crashes_ns(history);
    let survivors = Survivors::of(&elements);
    let mut acknowledged = 0;
    let mut since_crash = 0;
    let mut before_survivor = 0;
    let mut lost = 0;
    let mut latest = Excuse::new(LATEST);
    for element in &elements {
        let (add, key) = (element.add, element.add.key());
        let Some(acknowledged_ns) = element.acknowledged_ns() else { continue };
        let Some(&read) = finals.get(&key) else {
            // Without any final read, the run has not ended.
            if !finals.is_empty() {
                report.excuse(
                    &KEPT,
                    format!("{} was never read back", with_input(add)),
                    "No final read of its set succeeded",
                );
            }
            continue;
        };
        acknowledged += 1;
        let crash_ns = crashes.iter().find(|ns| (element.seen_ns..read.invoke.time).contains(ns));
        let survivor = survivors.first_after(acknowledged_ns);
        since_crash += usize::from(crash_ns.is_none());
        if let Some((later_ns, _)) = survivor {
            before_survivor += usize::from(crashes.iter().any(|ns| later_ns < *ns && *ns < read.invoke.time));
        }
        if element.survives {
            continue;
        }
        lost += 1;
        let misses =
            || format!("{} was acknowledged, but the final {} misses it", with_input(add), which(read));
        match (crash_ns, survivor) {
            (None, _) => {
                let message = format!("{}, though no node has crashed since it was last seen.", misses());
                let mark = format!("lacks {}, which no crash explains", add.input());
                report.add(anomaly("lost-element", key, &[add, read], message).marking(mark));
            }
            (Some(crash_ns), Some((later_ns, later))) if later_ns < *crash_ns => {
                let message = format!(
                    "{}, though the later {} has survived the same crash.",
                    misses(),
                    with_input(later)
                );
                let mark = format!("lacks {}, though the later {} survived", add.input(), later.input());
                report.add(anomaly("lost-earlier-element", key, &[add, later, read], message).marking(mark));
            }
            _ => latest.note(misses),
        }
    }
    let mut after_addition = 0;
    if promised != SetReads::Stale {
        for read in reads().filter(|read| !phases.is_final(read.invoke)) {
            after_addition += usize::from(check_freshness(read, &elements, &crashes, &mut report));
        }
    }
    let checked =
        format!("{} acknowledged, {lost} lost; a crash may lose the latest", count(acknowledged, "element"));
    let mut finding = report.finding(NAME, checked, acknowledged == lost).with("lost", lost);
    finding = finding
        .tested(&KEPT, since_crash)
        .excusing(&RULES, &KEPT, &latest)
        .tested(&ONLY_ADDED, reads().count())
        .independent(&ONLY_ADDED, &[KEPT, ONLY_LATEST, FRESH]);
    if promised != SetReads::Stale {
        finding = finding.tested(&FRESH, after_addition);
    }
    if crashes.is_empty() {
        finding.not_tested(&ONLY_LATEST, "no node crashed; `--faults kill` tests it")
    } else {
        finding.tested(&ONLY_LATEST, before_survivor)
    }
}

/// The anomaly of a read with an element that no addition explains, except one that was refused.
fn unexpected<'a>(read: &'a Operation<'a>, value: &'a Value, refused: &Refused<'a>) -> Anomaly {
    let add = refused.get(&(read.key(), value)).copied().filter(|add| add.call < read.ret);
    let why = if add.is_some() { "whose addition was refused" } else { "which nobody had added by then" };
    let message = format!("{} with {value}, {why}.", answered(read));
    let shown_by = Vec::from_iter(add.into_iter().chain([read]));
    let found = anomaly("unexpected-element", read.key(), &shown_by, message);
    found.blaming(read.index()).marking(format!("has {value}, {why}"))
}

/// Notes an element that a read misses, although it was acknowledged before and no node has crashed since it was added.
/// Returns whether the read had to show any element.
fn check_freshness(
    read: &Operation<'_>,
    elements: &[Element<'_>],
    crashes_ns: &[u64],
    report: &mut Report,
) -> bool {
    let (Some(end), Some(shown)) = (read.complete, read.output().and_then(|all| all.as_array())) else {
        return false;
    };
    let shown: HashSet<_> = shown.iter().collect();
    let crash_ns = crashes_ns.iter().rfind(|ns| **ns <= end.time);
    let mut due = elements
        .iter()
        .map(|element| element.add)
        .filter(|add| {
            let is_due = add.key() == read.key() && add.kind() == EventKind::Ok && add.ret < read.call;
            is_due && crash_ns.is_none_or(|ns| *ns < add.invoke.time)
        })
        .peekable();
    let is_any_due = due.peek().is_some();
    if let Some(add) = due.find(|add| !shown.contains(add.input())) {
        let message = format!(
            "{} was acknowledged, but the later {} misses it, though no node has crashed in between.",
            with_input(add),
            which(read)
        );
        let found = anomaly("stale-element", read.key(), &[add, read], message);
        report.add(found.marking(format!("lacks {}", add.input())));
    }
    is_any_due
}

fn crashes_ns(history: &History) -> Vec<u64> {
    let ends = history.events.iter().filter(|event| {
        matches!(
            HarnessEvent::of(event),
            Some(HarnessEvent::NodeStopped { .. } | HarnessEvent::NodeExited(_))
        )
    });
    ends.map(|event| event.time).collect()
}

/// For each acknowledged survivor, by the time of its invocation: the earliest acknowledgement from there on.
struct Survivors<'a>(Vec<(u64, (u64, &'a Operation<'a>))>);

impl<'a> Survivors<'a> {
    fn of(elements: &[Element<'a>]) -> Self {
        let survivors = elements.iter().filter(|element| element.survives);
        let mut all: Vec<_> =
            survivors.filter_map(|it| Some((it.add.invoke.time, (it.acknowledged_ns()?, it.add)))).collect();
        all.sort_by_key(|(invoked_ns, _)| *invoked_ns);
        for at in (1..all.len()).rev() {
            if all[at].1.0 < all[at - 1].1.0 {
                all[at - 1].1 = all[at].1;
            }
        }
        Survivors(all)
    }

    /// Of those that were invoked after this time, the first to be acknowledged.
    fn first_after(&self, time_ns: u64) -> Option<(u64, &'a Operation<'a>)> {
        self.0.get(self.0.partition_point(|(invoked_ns, _)| *invoked_ns <= time_ns)).map(|(_, first)| *first)
    }
}

#[cfg(test)]
mod tests {
    use ordeal_core::{HarnessEvent, Plan};
    use serde_json::{Value, json};

    use crate::checking::by_hand::{
        Line, anomalies, checked, marks, outcomes, why_untested, with_final_reads,
    };

    /// 1 and 2 are added before a crash, if there is one at 100 ms, and 3 after it.
    #[track_caller]
    fn found(crashes: bool, also: Option<Line>, last: &[u64]) -> Vec<String> {
        let add = |from, element: u64| Line::new(from, "add", json!(element), json!(element)).on("s");
        let read = Line::new(910, "read", Value::Null, json!(last)).on("s");
        let lines: Vec<Line> = [add(0, 1), add(10, 2), add(200, 3), read].into_iter().chain(also).collect();
        let crash = HarnessEvent::NodeStopped { node: "n1".to_owned(), status: None }.at(100_000_000);
        let mut plan = Plan::nothing("set", "store");
        plan.promise.insert("loss".to_owned(), "latest".to_owned());
        anomalies(&super::super::Set, &plan, &lines, Vec::from_iter(crashes.then_some(crash)))
    }

    #[test]
    fn a_crash_may_only_lose_the_latest_elements() {
        for last in [&[1, 2, 3][..], &[1, 3], &[3]] {
            assert!(found(true, None, last).is_empty(), "{last:?}");
        }
        assert_eq!(found(true, None, &[2, 3]), ["lost-earlier-element"]);
        assert_eq!(found(true, None, &[1, 2]), ["lost-element"]);
        assert_eq!(found(false, None, &[1, 3]), ["lost-element"]);
        assert_eq!(found(true, None, &[1, 2, 3, 4]), ["unexpected-element"]);
        let seen_after_crash = Line::new(150, "read", Value::Null, json!([1, 2])).on("s");
        assert_eq!(found(true, Some(seen_after_crash), &[1, 3]), ["lost-element"]);
    }

    #[test]
    fn a_set_without_a_final_read_leaves_the_run_undecided() {
        let add = |from, set| Line::new(from, "add", json!(1), json!(1)).on(set);
        let lines = [add(0, "s"), add(10, "t"), Line::new(910, "read", Value::Null, json!([1])).on("s")];
        let finding =
            checked(&*super::checker(super::SetReads::Stale), &with_final_reads(&lines, Vec::new()));
        assert!(
            finding.verdict == ordeal_core::Verdict::Unknown && finding.summary.contains("never read back")
        );
    }

    #[test]
    fn a_refused_element_is_cited_and_does_not_hide_the_others() {
        let add = |from, element: u64| Line::new(from, "add", json!(element), json!(element));
        let lines = [add(0, 1).ended("fail"), add(10, 2), Line::new(910, "read", Value::Null, json!([1, 2]))];
        let history = with_final_reads(&lines.map(|line| line.on("s")), Vec::new());
        let finding = checked(&*super::checker(super::SetReads::Stale), &history);
        assert_eq!(marks(&finding), ["has 1, whose addition was refused"]);
        assert_eq!(finding.anomalies[0].events, [0, 1, 5, 6]);
    }

    #[test]
    fn every_promise_about_reads_forbids_a_stale_one_without_a_crash() {
        let read = |from, shown: &[u64]| Line::new(from, "read", Value::Null, json!(shown)).on("s");
        let lines = [Line::new(0, "add", json!(1), json!(1)).on("s"), read(100, &[]), read(910, &[1])];
        for reads in ["after-write", "linearizable"] {
            let mut plan = Plan::nothing("set", "store");
            plan.promise.extend([("loss", "latest"), ("reads", reads)].map(|(a, b)| (a.into(), b.into())));
            assert_eq!(
                anomalies(&super::super::Set, &plan, &lines, Vec::new()),
                ["stale-element"],
                "{reads}"
            );
        }
    }

    #[test]
    fn a_crash_decides_which_rule_an_element_tests() {
        let add = |from, element: u64| Line::new(from, "add", json!(element), json!(element)).on("s");
        let read = |from, shown: &[u64]| Line::new(from, "read", Value::Null, json!(shown)).on("s");
        let finding = |early_read: Line, crash_ms: Option<u64>| {
            let crash =
                |ms| HarnessEvent::NodeStopped { node: "n1".to_owned(), status: None }.at(ms * 1_000_000);
            let lines = [add(10, 1), add(30, 2), early_read, read(910, &[1, 2])];
            let history = with_final_reads(&lines, Vec::from_iter(crash_ms.map(crash)));
            checked(&*super::checker(super::SetReads::AfterWrite), &history)
        };
        let calm = finding(read(50, &[1, 2]), None);
        let expected =
            ["2 elements that no crash could lose", "not tested", "2 reads", "1 read after an addition"];
        assert_eq!(outcomes(&calm, &super::RULES), expected);
        let crashed = finding(read(0, &[]), Some(100));
        let expected =
            ["not tested", "1 element older than the survivor of a crash", "2 reads", "not tested"];
        assert_eq!(outcomes(&crashed, &super::RULES), expected);
        let advises_kill =
            |finding| why_untested(&finding, &super::RULES, "lost-earlier-element").contains("kill");
        assert!(advises_kill(calm) && !advises_kill(finding(read(0, &[]), Some(20))));
    }
}
