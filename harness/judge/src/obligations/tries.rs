//! A run of `--again` is only valid if enough of its tries took effect.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::{
    Condition, Event, EventKind, HarnessEvent, Marks, Operation, Phase, RunEvent, Share, Timeline, Tries,
};

use super::clauses::attempts;
use super::tally::Tally;
use super::unmet::Unmet;

const LEFT_OUT: &str =
    "the other stages and faults (`--again` only repeats what led to the first violations)";

pub(super) struct Counter {
    tries: Tries,
    /// The periods with a successful operation, each as long as the load of a try.
    served: BTreeSet<u64>,
}

impl Counter {
    pub(super) fn new(tries: Tries) -> Self {
        Counter { tries, served: BTreeSet::new() }
    }

    pub(super) fn take(&mut self, op: &Operation<'_>) {
        if op.kind() == EventKind::Ok {
            self.served.insert(self.period(op.invoke.time));
        }
    }

    fn period(&self, time_ns: u64) -> u64 {
        time_ns / 1_000_000 / self.tries.load_ms.max(1)
    }

    pub(super) fn unmet(&self, events: &[Event], tally: &mut Tally) -> Option<Unmet> {
        tally.left_out.push(LEFT_OUT.to_owned());
        if events
            .iter()
            .any(|it| matches!(HarnessEvent::of(it), Some(HarnessEvent::StoppedAtViolation { .. })))
        {
            return None;
        }
        if let Some(what) = &self.tries.once {
            return Some(Unmet::OneTry { what: what.clone() });
        }
        let done = self.done(events);
        if done < self.tries.needed {
            return Some(Unmet::FewTries { done, needed: self.tries.needed });
        }
        let rate = Share { hits: 0, runs: done }.in_words();
        tally.tries =
            Some(format!("{done} tries took effect. The share of such tries that go wrong is {rate}"));
        None
    }

    /// The tries that had all their parts.
    fn done(&self, events: &[Event]) -> u32 {
        let count =
            |is_it: fn(&RunEvent) -> bool| events.iter().filter_map(RunEvent::of).filter(is_it).count();
        let mut done = if self.tries.steps == 0 {
            let phases = Timeline::of(events).phases;
            let began = |phase| phases.began(phase).map(|(time_ns, _)| self.period(time_ns));
            let load = began(Phase::Load).unwrap_or(0) + 1..began(Phase::Heal).unwrap_or(0);
            self.served.iter().filter(|period| load.contains(period)).count()
        } else {
            let mut proved = BTreeMap::<u32, BTreeSet<u32>>::new();
            for attempt in attempts(events).iter().filter(|it| it.report.proved) {
                if let Some([number, step]) = Marks::of(&attempt.report.args).of_try {
                    proved.entry(number).or_default().insert(step);
                }
            }
            // A fault tests nothing in a system that has not recovered from the last one.
            let unready =
                count(|it| matches!(it, RunEvent::Waited { condition: Condition::Ready, met: false, .. }));
            proved
                .values()
                .filter(|steps| steps.len() >= self.tries.steps as usize)
                .count()
                .saturating_sub(unready)
        };
        if self.tries.has_burst {
            done = done.min(count(|it| matches!(it, RunEvent::Burst { .. })));
        }
        done as u32
    }
}

#[cfg(test)]
mod tests {
    use ordeal_core::FaultReport;
    use serde_json::json;

    use super::*;

    const S: u64 = 1_000_000_000;

    /// The sentence about a run that needs two tries.
    fn judged(tries: Tries, served: &[u64], events: &[Event]) -> String {
        let counter = Counter {
            tries: Tries { needed: 2, load_ms: 1_000, ..tries },
            served: served.iter().copied().collect(),
        };
        let mut tally = Tally::default();
        let unmet = counter.unmet(events, &mut tally);
        unmet.map(|it| it.to_string()).or(tally.tries).unwrap()
    }

    fn kill(of_try: [u32; 2], proved: bool) -> [Event; 2] {
        let fault = "kill".to_owned();
        let report = FaultReport { fault: fault.clone(), proved, ..FaultReport::default() };
        [
            HarnessEvent::Inject { fault, args: json!({ "of_try": of_try }) }.at(0),
            HarnessEvent::Injected(report).at(0),
        ]
    }

    #[test]
    fn a_try_counts_if_all_its_faults_hit_a_system_that_had_recovered() {
        let of_two = |events: &[Event]| judged(Tries { steps: 2, ..Tries::default() }, &[], events);
        let mut events =
            [kill([1, 1], true), kill([1, 2], true), kill([2, 1], true), kill([2, 1], true)].concat();
        events.extend(kill([2, 2], false));
        assert!(of_two(&events).starts_with("only 1 of the 2 tries"));
        events.extend(kill([2, 2], true));
        assert!(of_two(&events).contains("is below 78 %"));
        events.push(RunEvent::Waited { condition: Condition::Ready, for_ms: 45_000, met: false }.at(0));
        assert!(of_two(&events).starts_with("only 1 of the 2 tries"));
    }

    #[test]
    fn without_faults_only_load_with_successes_counts() {
        let events = [HarnessEvent::Phase(Phase::Load).at(S), HarnessEvent::Phase(Phase::Heal).at(5 * S)];
        assert!(judged(Tries::default(), &[0, 2, 5, 6], &events).starts_with("only 1 of"));
        assert!(judged(Tries::default(), &[2, 4], &events).starts_with("2 tries took effect"));
        assert!(
            judged(Tries { has_burst: true, ..Tries::default() }, &[2, 4], &events).starts_with("only 0 of")
        );
        let once = Some("`join`".to_owned());
        assert!(judged(Tries { once, ..Tries::default() }, &[2, 4], &events).contains("a single try"));
    }
}
