//! A violation in one sentence, the same in every report: what clients saw, and the faults at that time.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use ordeal_core::sorting::sort_by_key;
use ordeal_core::suite::WORKLOAD;
use ordeal_core::{Anomaly, Finding, Judgement, NamePlace, Plan, Remark, Verdict};

use crate::early_end::is_interruption;
use crate::{driver, format};

/// The first violation, or why the run is undecided, in one line; `None` if the run is valid.
pub fn headline(judgement: &Judgement) -> Option<String> {
    let finding = decisive(judgement)?;
    Some(match finding.anomalies.first() {
        Some(anomaly) => of(anomaly),
        None if driver::failed_test(judgement).is_some() => finding.summary.clone(),
        None => format!("{}: {}", finding.checker, finding.summary),
    })
}

/// The finding that the headline is about.
pub(crate) fn decisive(judgement: &Judgement) -> Option<&Finding> {
    let first = || by_importance(judgement).into_iter().find(|finding| finding.verdict == judgement.verdict);
    driver::failed_test(judgement).or_else(first).filter(|_| judgement.verdict != Verdict::Valid)
}

/// The findings with the most severe verdict first. An interruption leads the undecided ones, because it may explain them.
pub(crate) fn by_importance(judgement: &Judgement) -> Vec<&Finding> {
    let mut findings = Vec::from_iter(&judgement.findings);
    sort_by_key(&mut findings, |finding| Reverse((finding.verdict, is_interruption(finding))));
    findings
}

/// Whether this is the judgement of a run of `ordeal test`.
pub(crate) fn is_of_suite(judgement: &Judgement) -> bool {
    judgement.findings.iter().any(|finding| finding.checker == WORKLOAD)
}

/// What tells an anomaly from others of its name: the request, job or fault of a suite, or the last words of a node.
pub(crate) fn cause(anomaly: &Anomaly) -> Option<&str> {
    let fatal_line = anomaly.fatal_line.as_deref().filter(|line| line.contains(char::is_alphabetic));
    anomaly.known_as.as_deref().or(fatal_line)
}

/// The anomalies of all findings. A suite provokes a crash again and again, so there each cause has only its first.
pub(crate) fn anomalies(judgement: &Judgement) -> Vec<&Anomaly> {
    let mut all = Vec::from_iter(judgement.findings.iter().flat_map(|finding| &finding.anomalies));
    if is_of_suite(judgement) {
        let mut causes = BTreeSet::new();
        all.retain(|it| it.known_as.is_some() || causes.insert((&it.name, cause(it))));
    }
    all
}

/// Whether the summary of a finding would only repeat the headline.
pub(crate) fn is_in_headline(finding: &Finding, judgement: &Judgement) -> bool {
    decisive(judgement) == Some(finding)
        && finding.anomalies.first().is_none_or(|it| it.name == Plan::LOAD || it.message == &*finding.summary)
}

/// The lines of the first violation's message that the headline lacks.
pub(crate) fn after_headline(judgement: &Judgement) -> Vec<&str> {
    let anomaly = decisive(judgement).and_then(|finding| finding.anomalies.first());
    anomaly.into_iter().flat_map(|it| it.message.rest().lines()).collect()
}

/// The stages that a run has completed.
pub(crate) fn stages(judgement: &Judgement) -> Option<String> {
    Some(judgement.remarks(Remark::Stage).join(", ")).filter(|names| !names.is_empty())
}

/// What a run has left out on purpose, each as a phrase with the reason. It does not change the verdict.
pub fn left_out(judgement: &Judgement) -> Vec<String> {
    judgement.remarks(Remark::LeftOut)
}

/// The sentences that stand beside the verdict: the headline, or why a valid run has tested little; then what it left out.
pub(crate) fn lead(judgement: &Judgement) -> Vec<String> {
    let left_out = left_out(judgement).into_iter().map(|phrase| format!("Left out: {phrase}."));
    let not_counted = not_counted(judgement).into_iter().map(|phrase| format!("Not counted: {phrase}."));
    headline(judgement)
        .or_else(|| caveats(judgement))
        .into_iter()
        .chain(left_out)
        .chain(not_counted)
        .chain(judgement.remarks(Remark::Note).into_iter().map(|phrase| format!("Note: {phrase}.")))
        .collect()
}

/// The first failures of a suite that do not count, each with the reason, and the number of the others.
pub(crate) fn not_counted(judgement: &Judgement) -> Vec<String> {
    const SHOWN: usize = 3;
    let mut failures = judgement.remarks(Remark::NotCounted);
    let more = failures.split_off(failures.len().min(SHOWN)).len();
    failures.extend((more > 0).then(|| format!("{more} more, which verdict.json lists")));
    failures
}

/// Why a valid run has tested little.
pub(crate) fn caveats(judgement: &Judgement) -> Option<String> {
    let caveats = judgement.remarks(Remark::Caveat);
    (!caveats.is_empty()).then(|| format!("This run has tested little: {}.", caveats.join(", and ")))
}

/// The name of an anomaly as a title: `lost-element` is a lost element.
pub(crate) fn title(name: &str) -> String {
    if name == "nonlinearizable" {
        return "Not linearizable".to_owned();
    }
    // Names such as G-single keep their established spelling.
    if name.starts_with(|c: char| c.is_uppercase()) {
        return name.to_owned();
    }
    format::capitalised(&name.replace('-', " "))
}

/// An anomaly in a sentence.
pub(crate) fn of(anomaly: &Anomaly) -> String {
    let sentence = anomaly.message.headline();
    let key = anomaly.key.as_ref().map_or_else(String::new, |key| format!(" (key {key})"));
    let sentence = if anomaly.message.name_place == NamePlace::Absent {
        format!("{}{key}: {sentence}", title(&anomaly.name))
    } else {
        sentence.to_owned()
    };
    match faults(anomaly) {
        Some(faults) => format!("{sentence} ({faults})"),
        None => sentence,
    }
}

/// The faults that may have caused an anomaly.
pub(crate) fn faults(anomaly: &Anomaly) -> Option<&String> {
    anomaly.fault_at_commit.as_ref().or(anomaly.faults.as_ref())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sentence_has_the_name_the_key_and_the_faults() {
        let anomaly = Anomaly {
            name: "lost".to_owned(),
            message: ordeal_core::Message::new("`x` is gone.").and("More.").of_key(Some("a. b")),
            key: Some(ordeal_core::Key::Text("a. b".to_owned())),
            faults: Some("during kill n1".to_owned()),
            ..Anomaly::default()
        };
        assert_eq!(of(&anomaly), "Lost (key a. b): `x` is gone (during kill n1)");
    }

    #[test]
    fn times_are_rounded_as_in_messages() {
        assert_eq!(
            (format::seconds(5_001_600_000), format::seconds(999_400)),
            ("5.002".to_owned(), "0.001".to_owned())
        );
    }
}
