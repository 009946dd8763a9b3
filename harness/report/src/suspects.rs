//! The faults that may have caused a violation. Every form of a verdict names these, and no others.
//!
//! They are the faults from the start of the earliest request involved to the wrong answer. The damage is often done
//! long before it is seen, so a fault is no likelier for being near the end.

use ordeal_core::{Anomaly, Effect, Effects, History, Injection, Judgement, Operation};

use crate::during::{Faults, Span, hull, span};
use crate::format::{count, seconds};
use crate::pairs::{cited, known};

/// The most faults that a violation names.
const NAMED_MAX: usize = 3;
/// How long a system may still be recovering from a fault that has ended.
const RECOVERY_NS: u64 = 5_000_000_000;

/// A fault that may have caused a violation.
#[derive(Clone, Debug, PartialEq)]
pub struct Suspect {
    /// The fault.
    pub injection: Injection,
    /// When it had an effect.
    span: Span,
    /// Its distance from the nearest request of the example.
    gap_ns: u64,
}

/// The suspects of one of a judgement's anomalies, the likeliest first: clocks and delays come last, and otherwise the
/// nearest to a request comes first. If there are only clocks and delays, or none, a fault that had just ended is one
/// too. `history` needs the events of the harness and the cited ones.
pub fn suspects(history: &History, judgement: &Judgement, anomaly: &Anomaly) -> Vec<Suspect> {
    of(&Faults::of(history), anomaly, history, &known(history, judgement))
}

/// Notes in each anomaly its suspects, for the reports that have no history.
pub fn note_faults(judgement: &mut Judgement, history: &History) {
    let faults = Faults::of(history);
    let known = known(history, judgement);
    for anomaly in judgement.findings.iter_mut().flat_map(|finding| &mut finding.anomalies) {
        anomaly.faults = in_words(&faults, &of(&faults, anomaly, history, &known));
    }
}

fn of(faults: &Faults, anomaly: &Anomaly, history: &History, known: &[Operation<'_>]) -> Vec<Suspect> {
    if anomaly.script.is_some() {
        return Vec::new();
    }
    let operations = cited(known, anomaly, history);
    let events = anomaly.events.iter().filter_map(|index| history.event(*index));
    let of_harness = events.filter(|it| it.process.client().is_none()).map(|it| (it.time, it.time));
    let requests = operations.iter().filter(|op| anomaly.is_in_example(op.index())).map(span);
    around(faults, &Vec::from_iter(requests.chain(of_harness)))
}

fn around(faults: &Faults, requests: &[Span]) -> Vec<Suspect> {
    let Some(whole) = hull(requests.iter().copied()) else {
        return Vec::new();
    };
    let begun = faults.proved().filter(|(_, span)| span.0 <= whole.1).map(|(injection, span)| {
        let gaps_ns = requests.iter().map(|it| it.0.max(span.0).saturating_sub(it.1.min(span.1)));
        Suspect { injection: injection.clone(), span, gap_ns: gaps_ns.min().unwrap_or_default() }
    });
    let (mut suspects, earlier): (Vec<_>, Vec<_>) = begun.partition(|it| whole.0 <= it.span.1);
    let is_timing = |it: &Suspect| only_changes_timing(&it.injection.effects);
    if suspects.iter().all(is_timing) {
        let recent = earlier.into_iter().filter(|it| !is_timing(it) && it.gap_ns <= RECOVERY_NS);
        suspects.extend(recent.min_by_key(|it| it.gap_ns));
    }
    ordeal_core::sorting::sort_by_key(&mut suspects, |it| (is_timing(it), it.gap_ns));
    suspects
}

/// Whether it is a wrong clock or a delay, which loses nothing.
fn only_changes_timing(effects: &Effects) -> bool {
    let delays = effects.has(Effect::LinkDegraded) && effects.latency_us() > 0;
    delays || effects.has_any(&[Effect::ClockWrong, Effect::Slowed])
}

/// `during partition n1 | n2, after kill n2 (1.300–1.350 s), and 4 more faults`; `None` without suspects.
fn in_words(faults: &Faults, suspects: &[Suspect]) -> Option<String> {
    let mut phrases: Vec<String> = Vec::new();
    for Suspect { injection, span: (from_ns, to_ns), gap_ns } in suspects {
        let fault = faults.names.fault(&injection.fault, &injection.installed);
        let phrase = match gap_ns {
            0 => format!("during {fault}"),
            _ => format!("after {fault} ({}–{} s)", seconds(*from_ns), seconds(*to_ns)),
        };
        if !phrases.contains(&phrase) {
            phrases.push(phrase);
        }
    }
    let more = phrases.split_off(phrases.len().min(NAMED_MAX)).len() as u64;
    if more > 0 {
        phrases.push(format!("and {}", count(more, "more fault")));
    }
    (!phrases.is_empty()).then(|| phrases.join(", "))
}

#[cfg(test)]
mod tests {
    use ordeal_core::{FaultReport, HarnessEvent};
    use serde_json::json;

    use super::*;

    const MS: u64 = 1_000_000;

    /// A write is acknowledged at 10 s, and a read is wrong at 50 s. Each fault hits n2 for 50 ms.
    fn words(faults: &[(&str, u64)]) -> Option<String> {
        let mut events = Vec::new();
        for &(kind, ms) in faults {
            let fault = kind.to_owned();
            let installed = json!({ "nodes": ["n2"], "latency_us": 1 });
            let effect = match kind {
                "clock" => Effect::ClockWrong,
                "delay" => Effect::LinkDegraded,
                _ => Effect::Suspended,
            };
            let effects = json!(Effects::new(&[effect], &installed));
            let report = FaultReport { fault: fault.clone(), installed, proved: true, ..Default::default() };
            events.push(HarnessEvent::Inject { fault: fault.clone(), args: json!({}) }.at(ms * MS));
            let mut injected = HarnessEvent::Injected(report.clone()).at((ms + 40) * MS);
            injected.value["effects"] = effects;
            events.push(injected);
            events.push(HarnessEvent::Heal { fault }.at((ms + 50) * MS));
            events.push(HarnessEvent::Healed(report).at((ms + 50) * MS));
        }
        (0..).zip(&mut events).for_each(|(index, event)| event.index = index);
        let faults = Faults::of(&History { events, truncated: None });
        in_words(&faults, &around(&faults, &[(9_990 * MS, 10_000 * MS), (50_000 * MS, 50_010 * MS)]))
    }

    #[test]
    fn a_fault_between_the_requests_comes_before_clocks_and_delays() {
        let words = words(&[("delay", 9_980), ("pause", 30_000), ("clock", 49_990), ("pause", 50_020)]);
        assert_eq!(words.unwrap(), "after pause n2 (30.000–30.050 s), during delay n2, during clock n2");
    }

    #[test]
    fn of_many_faults_those_next_to_a_request_are_named() {
        let words = words(&[9_995, 10_300, 20_000, 30_000, 49_000].map(|ms| ("pause", ms)));
        let expected = "during pause n2, after pause n2 (10.300–10.350 s), after pause n2 (49.000–49.050 s), \
                        and 2 more faults";
        assert_eq!(words.unwrap(), expected);
    }

    #[test]
    fn an_earlier_fault_is_only_named_if_it_had_just_ended_and_nothing_else_explains_more() {
        let recent = ("pause", 9_000);
        let expected = "after pause n2 (9.000–9.050 s), during clock n2";
        assert_eq!(words(&[("pause", 8_000), recent, ("clock", 49_990)]).unwrap(), expected);
        assert_eq!(words(&[recent, ("pause", 49_990)]).unwrap(), "during pause n2");
        assert_eq!(words(&[("pause", 1_000), ("clock", 9_000), ("pause", 60_000)]), None);
    }
}
