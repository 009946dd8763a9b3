//! Which faults were in force during given operations.

use ordeal_core::rules::EarlierFaults;
use ordeal_core::{Effect, Effects, History, Injection, NodeNames, Operation, StageSpan, Timeline};

use crate::format;

/// More faults than this are only counted.
const LISTED_MAX: usize = 6;

/// The faults of a run, and when nodes were down.
pub(crate) struct Faults {
    timeline: Timeline,
    stages: Vec<StageSpan>,
    pub(crate) names: NodeNames,
}

/// From and to, in nanoseconds.
pub(crate) type Span = (u64, u64);

/// From the first start to the last end.
pub(crate) fn hull(spans: impl Iterator<Item = Span>) -> Option<Span> {
    spans.reduce(|all, it| (all.0.min(it.0), all.1.max(it.1)))
}

impl Faults {
    /// The faults in a history.
    pub(crate) fn of(history: &History) -> Self {
        let stages = StageSpan::all(&history.events);
        Faults { timeline: Timeline::of(&history.events), stages, names: format::names(history) }
    }

    /// The faults at this time, or else the last one before it: `during kill db`.
    pub(crate) fn at(&self, time_ns: u64) -> String {
        let begun =
            || self.timeline.injections.iter().filter(|fault| fault.proved && fault.from_ns <= time_ns);
        let words = |fault: &Injection| self.names.fault(&fault.fault, &fault.installed);
        // A fault has effects before its probe ends, and until its healing does.
        let active = Vec::from_iter(begun().filter(|fault| time_ns <= fault.to_ns).map(words));
        match begun().max_by_key(|fault| fault.to_ns) {
            _ if !active.is_empty() => format!("during {}", active.join(" and ")),
            Some(last) => {
                format!("{} s after {} was healed", format::seconds(time_ns - last.to_ns), words(last))
            }
            None => "before any fault".to_owned(),
        }
    }

    /// The name of the stage at this time.
    pub(crate) fn stage_at(&self, time_ns: u64) -> Option<&str> {
        let span = self.stages.iter().find(|span| (span.from_ns..span.to_ns).contains(&time_ns))?;
        Some(&span.name)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.timeline.injections.is_empty()
    }

    /// Whether any had begun by this time, even one that was not seen to take effect.
    pub(crate) fn any_before(&self, time_ns: u64) -> bool {
        self.timeline.injections.iter().any(|fault| fault.from_ns <= time_ns)
    }

    /// What the faults that had begun by this time may have done. One with unknown effects may have done anything.
    pub(crate) fn before(&self, time_ns: u64) -> EarlierFaults {
        use Effect::*;
        let begun =
            || self.timeline.injections.iter().filter(|it| it.from_ns <= time_ns).map(|it| &it.effects);
        let has = |wanted: &[Effect]| begun().any(|it| *it == Effects::default() || it.has_any(wanted));
        EarlierFaults {
            any: true,
            crash: has(&[Stopped, MayExit, Operated])
                || self.timeline.outages().iter().any(|it| it.down && it.from_ns <= time_ns),
            isolation: has(&[LinkCut, LinkDegraded, Suspended, Slowed, Starved, Operated, ClientsSuspended]),
        }
    }

    /// The faults in this span, in one phrase.
    pub(crate) fn listed(&self, span: Span) -> String {
        let mut during = Vec::new();
        for (fault, _) in self.proved().filter(|(_, own)| own.0 <= span.1 && span.0 <= own.1) {
            let words = self.names.fault(&fault.fault, &fault.installed);
            if !during.contains(&words) {
                during.push(words);
            }
        }
        match during.len() {
            0 => "none".to_owned(),
            1..=LISTED_MAX => during.join(", "),
            count => format!("{count} different ones"),
        }
    }

    /// The faults that took effect, each with the time in which it may have had one. That begins before its probe ends.
    pub(crate) fn proved(&self) -> impl Iterator<Item = (&Injection, Span)> {
        let proved = self.timeline.injections.iter().filter(|fault| fault.proved);
        proved.map(|fault| (fault, self.timeline.down(fault).unwrap_or((fault.from_ns, fault.to_ns))))
    }
}

/// The faults of a history at this time, or else the last one before it: `during kill db`.
pub fn faults_at(history: &History, time_ns: u64) -> String {
    Faults::of(history).at(time_ns)
}

/// The interval of an operation; only its start if its end is unknown.
pub(crate) fn span(op: &Operation<'_>) -> Span {
    (op.invoke.time, op.complete.unwrap_or(op.invoke).time)
}

#[cfg(test)]
mod tests {
    use ordeal_core::{FaultReport, HarnessEvent};
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn a_moment_is_before_during_or_after_a_fault() {
        assert_eq!(
            [9, 12, 50, 2_000_000_050].map(|time_ns| killed().at(time_ns)),
            [
                "before any fault",
                "during kill n1 n2",
                "during kill n1 n2",
                "2.000 s after kill n1 n2 was healed"
            ]
        );
    }

    fn report(fault: &str, installed: Value) -> FaultReport {
        FaultReport { fault: fault.to_owned(), installed, proved: true, ..FaultReport::default() }
    }

    /// Both nodes are killed from 10 to 20. n1 is restarted at 30 and n2 at 40; the healing is complete at 50.
    fn killed() -> Faults {
        let (fault, node) = ("kill".to_owned(), |name: &str| name.to_owned());
        let events = [
            (10, HarnessEvent::Inject { fault: fault.clone(), args: json!({}) }),
            (15, HarnessEvent::NodeStopped { node: node("n1"), status: None }),
            (15, HarnessEvent::NodeStopped { node: node("n2"), status: None }),
            (20, HarnessEvent::Injected(report("kill", json!({ "nodes": ["n1", "n2"] })))),
            (21, HarnessEvent::Heal { fault }),
            (30, HarnessEvent::NodeStarted { node: node("n1"), version: None }),
            (40, HarnessEvent::NodeStarted { node: node("n2"), version: None }),
            (50, HarnessEvent::Healed(report("kill", Value::Null))),
        ];
        let events =
            (0..).zip(events).map(|(index, (time, event))| ordeal_core::Event { index, ..event.at(time) });
        Faults::of(&History { events: events.collect(), truncated: None })
    }

    #[test]
    fn a_kill_lasts_while_its_nodes_are_down() {
        let faults = killed();
        assert_eq!(
            [(10, 14), (32, 35), (42, 45)].map(|span| faults.listed(span)),
            ["none", "kill n1 n2", "none"]
        );
        let [kill] = &faults.timeline.lasting()[..] else { panic!("one fault") };
        assert_eq!((kill.in_force_ns, kill.to_ns), (15, 40));
    }
}
