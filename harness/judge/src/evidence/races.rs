//! Adds the steered races of a history to its verdict, for every workload.

use std::collections::BTreeSet;
use std::path::Path;

use ordeal_core::{
    Anomaly, Event, EventKind, HeldRace, History, Judgement, Remark, RunEvent, Verdict, schedules_in_words,
};
use ordeal_formats::ReadOptions;
use ordeal_report::Terms;

use crate::history::{around, read_again};

/// The operations of a schedule are invoked at most this many events before it is recorded.
const DISTANCE_MAX: u64 = 100;

/// A race with its two invocations.
struct Recorded<'e> {
    race: HeldRace,
    invocations: [&'e Event; 2],
}

/// Lets a pass say how many schedules were tried.
pub(super) fn note_schedules(judgement: &mut Judgement, history: &History) {
    let Some(RunEvent::Schedules { tried, of }) = named(history, "schedules").last().and_then(RunEvent::of)
    else {
        return;
    };
    let has_unread_calls = named(history, "steered")
        .any(|event| matches!(RunEvent::of(event), Some(RunEvent::Steered(it)) if it.has_unread_calls()));
    if let (Verdict::Valid, Some(finding)) = (judgement.verdict, judgement.findings.last_mut()) {
        let notes = finding.remarks.entry(Remark::Note).or_default();
        notes.push(schedules_in_words(tried, of, has_unread_calls));
    }
}

/// Gives each violation its race, if it has one. The invocations of the races are looked up in the file.
/// An operation is named as in `terms`, or else after its function.
pub(super) fn note_races(
    judgement: &mut Judgement,
    history: &History,
    path: &Path,
    options: &ReadOptions,
    terms: Terms<'_>,
) {
    let anomalies = Vec::from_iter(judgement.findings.iter_mut().flat_map(|finding| &mut finding.anomalies));
    let ends = BTreeSet::from_iter(named(history, "steered").map(|event| event.index));
    // Standard input cannot be read again.
    if anomalies.is_empty() || ends.is_empty() || !path.is_file() {
        return;
    }
    let events = read_again(path, options, &around(&ends, DISTANCE_MAX)).unwrap_or_default();
    let races = Vec::from_iter(named(history, "steered").filter_map(|end| recorded(end, &events, terms)));
    for anomaly in anomalies {
        anomaly.race = race_of(anomaly, &races).map(|it| Box::new(it.race.clone()));
    }
}

fn named<'h>(history: &'h History, name: &'h str) -> impl Iterator<Item = &'h Event> {
    history.events.iter().filter(move |event| event.process.client().is_none() && event.f == name)
}

/// The race that ends with this event, if an operation was held. Nothing else runs during a schedule.
fn recorded<'e>(end: &Event, events: &'e [Event], terms: Terms<'_>) -> Option<Recorded<'e>> {
    let RunEvent::Steered(schedule) = RunEvent::of(end)? else { return None };
    let earlier = events[..events.partition_point(|event| event.index < end.index)].iter().rev();
    let mut invocations = earlier
        .take_while(|event| event.index + DISTANCE_MAX >= end.index)
        .filter(|event| event.kind == EventKind::Invoke && event.process.client().is_some());
    let second = invocations.next()?;
    let invocations = [invocations.next()?, second];
    let name = |invoke: &Event| terms(invoke, None).map_or_else(|| invoke.f.to_string(), |it| it.operation);
    Some(Recorded { race: HeldRace::of(&schedule, invocations.map(name))?, invocations })
}

/// The race of which the violation cites most. If it cites none, the only one of its key before its last event.
fn race_of<'r, 'e>(anomaly: &Anomaly, races: &'r [Recorded<'e>]) -> Option<&'r Recorded<'e>> {
    let cited = |race: &Recorded<'_>| {
        let cited = race.invocations.iter().filter(|it| anomaly.events.contains(&it.index));
        (cited.clone().filter(|it| anomaly.is_in_example(it.index)).count(), cited.count())
    };
    let of_operations = races.iter().filter(|it| cited(it) > (0, 0));
    if let Some(best) = of_operations.max_by_key(|it| (cited(it), it.race.has_outdated_read())) {
        return Some(best);
    }
    let key = anomaly.key.as_ref()?;
    let last = *anomaly.events.iter().max()?;
    let mut of_key = races.iter().filter(|race| {
        race.invocations[1].index < last && race.invocations.iter().any(|it| it.key.as_ref() == Some(key))
    });
    of_key.next().filter(|_| of_key.next().is_none())
}
