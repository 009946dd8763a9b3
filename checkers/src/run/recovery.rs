//! Recovery: after healing, every node serves requests again.
//!
//! Reads the harness events about nodes that were not ready. The history alone does not show whether that is a
//! violation, so the verdict is unknown; in a run, the plan and the nodes' logs may decide it. The time until throughput
//! recovers is measured and does not affect the verdict.

use std::collections::BTreeMap;

use ordeal_core::rules::{Cause, CheckerRules, Rule};
use ordeal_core::{
    Checker, Event, EventKind, Finding, HarnessEvent, Intake, Operation, Timeline, Verdict, finding_names,
};
use serde_json::json;

use crate::finding::about::About;
use crate::finding::format::ms;
use crate::history::series::Instants;
use ordeal_core::text::{count, listed};
use throughput::Throughput;

mod throughput;

/// Registry entry.
pub(crate) const ABOUT: About =
    About { name: finding_names::RECOVERY, about: "every node became ready again after healing" };

/// Only the judge of a whole run reports these anomalies.
const RECOVERS: Rule = Rule {
    sentence: "After healing, every node serves requests again",
    anomalies: &["unusable-node", "unusable-system"],
    causes: &[Cause::Plain("a node cannot start from its files, or never reconnects")],
    evidence: "fault(s)",
};
pub(crate) const RULES: CheckerRules = CheckerRules::new(ABOUT.name, &[RECOVERS]);

/// Checks that every node became ready again.
#[derive(Clone, Copy, Debug, Default)]
pub struct Recovery;

impl Checker for Recovery {
    fn name(&self) -> String {
        ABOUT.name.to_owned()
    }

    fn intake(&self) -> Option<Box<dyn Intake + '_>> {
        Some(Box::new(RecoveryLog::default()))
    }
}

#[derive(Default)]
struct RecoveryLog {
    /// Events of the harness.
    events: Vec<Event>,
    /// When operations succeeded.
    ok_ns: Instants,
    /// Whether there was any operation.
    any: bool,
}

impl Intake for RecoveryLog {
    fn take(&mut self, op: &Operation<'_>) {
        self.any = true;
        op.complete.filter(|end| end.kind == EventKind::Ok).inspect(|end| self.ok_ns.add(end.time));
    }

    fn mark(&mut self, event: &Event) {
        self.events.push(event.clone());
    }

    fn finish(self: Box<Self>) -> Finding {
        let timeline = Timeline::of(&self.events);
        let throughput = Throughput::of(&timeline, &self.ok_ns.ranked());
        let mut late: BTreeMap<String, Option<u64>> = BTreeMap::new();
        for event in &self.events {
            if let Some(HarnessEvent::NodeNotReady { node, after_ms }) = HarnessEvent::of(event) {
                late.insert(node, after_ms);
            }
        }
        let (verdict, summary) = if self.events.is_empty() && !self.any {
            (Verdict::Vacuous, "the history is empty".to_owned())
        } else if late.is_empty() {
            (Verdict::Valid, format!("every node became ready again{}", describe_throughput(&throughput)))
        } else {
            let late: Vec<String> = late
                .iter()
                .map(|(node, after)| match after {
                    Some(ms) => format!("{node} was not ready {ms} ms after healing"),
                    None => format!("{node} was not ready after healing"),
                })
                .collect();
            (Verdict::Unknown, listed(&late, 5, "; "))
        };
        let nodes: Vec<String> = late.into_keys().collect();
        let back_ms: Vec<f64> = throughput.back_ns.iter().map(|&ns| ms(ns)).collect();
        let faults = timeline.faults.iter().filter(|fault| !fault.failed).count();
        Finding::new(ABOUT.name, verdict, summary)
            .tested(&RECOVERS, faults)
            .with("nodes_not_ready", json!(nodes))
            .with("throughput_back_ms", json!(back_ms))
            .with("throughput_not_back_in_10_s", json!(throughput.not_back))
            .with("throughput_not_back", json!(throughput.not_back + throughput.not_back_in_time))
    }
}

/// How often throughput recovered, and how long that took.
fn describe_throughput(throughput: &Throughput) -> String {
    let back = throughput.back_ns.len();
    let all = back + (throughput.not_back + throughput.not_back_in_time) as usize;
    if all == 0 {
        return String::new();
    }
    let mut text = format!("; throughput recovered to 50 % after {back} of {}", count(all, "healing"));
    if let Some(&slowest_ns) = throughput.back_ns.iter().max() {
        text += &format!(", within {:.1} s", ms(slowest_ns) / 1e3);
    }
    if throughput.not_back_in_time > 0 {
        let times = count(throughput.not_back_in_time as usize, "time");
        text += &format!("; {times} not before the next fault or the end of the load");
    }
    if throughput.not_back > 0 {
        text += &format!("; {} not within 10 s", count(throughput.not_back as usize, "time"));
    }
    text
}

#[cfg(test)]
mod tests {
    use ordeal_core::{History, Process};
    use serde_json::Value;

    use super::*;
    use crate::testing::{event, numbered};

    /// An event of the nemesis: its time in milliseconds, its kind, its function and its value.
    type Doing = (u64, EventKind, &'static str, Value);

    /// Ten reads a second, except during `stops_ms`, and the events of the nemesis.
    fn history(stops_ms: &[(u64, u64)], doings: Vec<Doing>) -> History {
        let of_nemesis = |(at, kind, f, value): Doing| Event {
            process: Process::nemesis(),
            ..event(at * 1_000_000, 0, kind, f, value)
        };
        let mut events: Vec<Event> = doings.into_iter().map(of_nemesis).collect();
        let works = |at: &u64| !stops_ms.iter().any(|(from, to)| (from..to).contains(&at));
        let read = |at: u64| event(at * 1_000_000, 0, EventKind::Ok, "read", json!(1));
        events.extend((0..40_000).step_by(100).filter(works).map(read));
        events.sort_by_key(|e| e.time);
        numbered(events)
    }

    #[test]
    fn recovery_ends_at_half_the_throughput_of_the_warm_up() {
        use EventKind::{Info, Invoke};
        let kill = json!({"fault": "kill"});
        let phase = |at, name: &str| (at, Info, "phase", json!(name));
        let pause = json!({"fault": "pause", "proved": true});
        let heal = |at| (at, Info, "heal", kill.clone());
        let of = |fault: &Value, at| {
            [(at, Invoke, "inject", fault.clone()), (at + 5, Info, "inject", fault.clone())]
        };
        let inject = |at| of(&kill, at);
        let load = [phase(0, "warm-up"), phase(2_000, "load")];
        let back = |stops: &[(u64, u64)], more: &[&[Doing]]| {
            let events = history(stops, [&load[..], &more.concat()].concat()).events;
            let ok_ns = events.iter().filter(|e| e.kind == EventKind::Ok).map(|e| (e.time, 1));
            let of = Throughput::of(&Timeline::of(&events), &crate::history::series::Ranked::of(ok_ns));
            let back_ms: Vec<u64> = of.back_ns.iter().map(|ns| ns / 1_000_000).collect();
            (back_ms, of.not_back + of.not_back_in_time)
        };
        let end = [phase(30_000, "settle")];
        assert_eq!(back(&[(3_000, 5_500)], &[&inject(3_000), &[heal(4_000)], &end]), (vec![1_500], 0));
        let two = [heal(4_000), (5_000, Info, "heal", pause.clone())];
        let both = back(&[(3_000, 5_500)], &[&inject(3_000), &of(&pause, 3_100), &two, &end]);
        assert_eq!(both, (vec![500], 0), "the other fault was still active");
        let never = back(&[(3_000, 40_000)], &[&inject(3_000), &[heal(4_000)], &end]);
        assert_eq!(never, (vec![], 1));
        let late = back(&[(3_000, 20_000)], &[&inject(3_000), &[heal(4_000)], &end]);
        assert_eq!(late, (vec![], 1));
        let too_short = back(&[(3_000, 8_000)], &[&inject(3_000), &[heal(4_000)], &inject(7_000), &end]);
        assert_eq!(too_short, (vec![], 1), "not before the next fault");
        let brief = back(&[], &[&inject(3_000), &[heal(4_000)], &inject(4_300), &end]);
        assert_eq!(brief, (vec![0], 0), "full throughput for less than a window");
        let once = describe_throughput(&Throughput { back_ns: vec![0], not_back: 0, not_back_in_time: 4 });
        assert!(once.contains("after 1 of 5 healings"), "{once}");
        assert_eq!(back(&[(0, 3_000)], &[&inject(3_000), &[heal(4_000)], &end]), (vec![], 0), "no warm-up");
    }
}
