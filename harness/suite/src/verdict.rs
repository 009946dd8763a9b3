//! The finding about a suite, from the events of its run alone.

use std::collections::BTreeMap;

use ordeal_core::{Anomaly, Event, Finding, Plan, Verdict};
use serde_json::json;

use ordeal_core::internal::LEFT_OUT;
use ordeal_core::internal::suite::{Doubt, Examination, Purpose, Repetition, SuiteEvent};

/// The name of the finding.
const NAME: &str = "suite";
/// The most failures that a summary lists. The measurement has all.
const LISTED_MAX: usize = 3;
/// The exit code of a shell that cannot find a command.
const NOT_FOUND: i32 = 127;

/// The events of a run.
#[derive(Default)]
struct Course {
    /// By number, each with the index of its event.
    repetitions: BTreeMap<u32, (Repetition, u64)>,
    examined: Vec<(u32, Examination)>,
    explored: Option<(u64, u64)>,
    untried: Vec<String>,
}

/// Judges a run of this plan.
pub fn finding(plan: &Plan, events: &[Event]) -> Finding {
    let mut course = Course::default();
    for event in events {
        match SuiteEvent::of(event) {
            Some(SuiteEvent::Repetition(it)) => _ = course.repetitions.insert(it.number, (it, event.index)),
            Some(SuiteEvent::Examined { repetition, result }) => course.examined.push((repetition, result)),
            Some(SuiteEvent::Explored { tried, of, untried }) => {
                course.explored = Some((tried, of));
                course.untried = untried;
            }
            Some(SuiteEvent::FreshStack {}) | None => {}
        }
    }
    if let Some(why) = course.unfit() {
        return Finding::new(NAME, Verdict::Unknown, why);
    }
    let all = course.of(Purpose::Faults).count();
    let conclusive = course.of(Purpose::Faults).filter(|it| course.is_conclusive(it)).count();
    let mut summary = format!("{conclusive} of {all} repetitions with faults were conclusive");
    let is_hidden = |it: &&Repetition| matches!(it.inconclusive, Some(Doubt::Opaque { .. }));
    if let hidden @ 1.. = course.of(Purpose::Faults).filter(is_hidden).count() {
        summary +=
            &format!("; in {hidden} that failed, only the recovery was judged, because of another protocol");
    }
    if let Some((tried, of)) = course.explored {
        summary += &format!("; {tried} of {of} pairs of a fault and a request were tried");
    }
    let failures = course.failures();
    let anomalies =
        Vec::from_iter(course.examined.iter().filter_map(|&(number, result)| course.anomaly(number, result)));
    let (verdict, summary) = match course.unrecovered() {
        _ if !anomalies.is_empty() => (Verdict::Invalid, summary),
        Some(why) => (Verdict::Unknown, why),
        None if all == 0 && plan.all_fault_kinds().is_empty() && plan.faults_skipped.is_empty() => {
            (Verdict::Valid, "it passed twice, without faults".to_owned())
        }
        None if all == 0 => {
            let why = "no fault could strike: the stack has only the service that answers, and the suite writes nothing to it";
            (Verdict::Unknown, why.to_owned())
        }
        None if conclusive == 0 => {
            let remedy =
                "raise `--for`, or the time for which the tests wait; send writes with an `Idempotency-Key`";
            (Verdict::Unknown, format!("{summary}: {remedy}{}", listed(&failures)))
        }
        None => (Verdict::Valid, summary + &listed(&failures)),
    };
    let mut finding = Finding { anomalies, ..Finding::new(NAME, verdict, summary) };
    if verdict != Verdict::Invalid && !course.untried.is_empty() {
        let faults = course.untried.join(", ");
        finding =
            finding.with(LEFT_OUT, vec![format!("{faults} (never struck; a longer `--for` tries more)")]);
    }
    finding.with("repetitions", all).with("conclusive", conclusive).with("failures_not_counted", failures)
}

fn listed(failures: &[String]) -> String {
    let more = failures.len().saturating_sub(LISTED_MAX);
    let end = if more > 0 { format!("; and {more} more in verdict.json") } else { String::new() };
    match failures {
        [] => String::new(),
        _ => format!(". Failures that do not count: {}{end}", failures[..failures.len() - more].join("; ")),
    }
}

/// The suite's own words for a failure.
fn headline(repetition: &Repetition) -> String {
    match (repetition.failure.first(), repetition.exit_code) {
        (_, None) => "it did not end".to_owned(),
        (_, Some(0)) => "it skipped most of its requests".to_owned(),
        (Some(line), _) => format!("`{}`", line.replace('`', "'")),
        (None, Some(code)) => format!("it printed nothing, and exited with {code}"),
    }
}

impl Course {
    fn of(&self, purpose: Purpose) -> impl Iterator<Item = &Repetition> {
        self.repetitions.values().map(|(it, _)| it).filter(move |it| it.purpose == purpose)
    }

    fn get(&self, number: u32) -> Option<&Repetition> {
        self.repetitions.get(&number).map(|(it, _)| it)
    }

    fn result(&self, of: &Repetition) -> Option<Examination> {
        self.examined.iter().find(|(number, _)| *number == of.number).map(|(_, result)| *result)
    }

    /// Why the suite cannot be used.
    fn unfit(&self) -> Option<String> {
        let failure = |it: &Repetition| {
            let lines = if it.failure.is_empty() { headline(it) } else { it.failure.join(" | ") };
            format!("Its output is in {}: {lines}", it.output)
        };
        Some(match self.of(Purpose::Baseline).collect::<Vec<_>>()[..] {
            [first, ..] if first.exit_code == Some(NOT_FOUND) => {
                format!("a program was not found: install it, or correct the command. {}", failure(first))
            }
            [first, ..] if !first.has_passed() && first.requests == 0 => format!(
                "it fails without any fault, before it reaches a published port: correct the command, and let the tests use \
                 `localhost` and a port that the stack publishes. {}",
                failure(first)
            ),
            [first, ..] if !first.has_passed() => {
                format!(
                    "it fails without any fault: make it pass first, such as in `ordeal up`. {}",
                    failure(first)
                )
            }
            [] | [_] => "the run ended before the suite had passed twice".to_owned(),
            [_, second, ..] if !second.has_passed() => format!(
                "it passes once, but fails the second time on the same stack: let the tests use new names, or clean up. {}",
                failure(second)
            ),
            [first, second, ..] if first.requests == 0 && second.requests == 0 => format!(
                "it sent no request: see in {} whether it has found and run any test (Go needs `-count=1`), and let the \
                 tests use `localhost` and a port that the stack publishes",
                second.output
            ),
            [_, second, ..] if second.requests == 0 => format!(
                "it sent no request the second time: turn off the cache of its results (`go test -count=1`). Its output \
                 is in {}",
                second.output
            ),
            _ => return None,
        })
    }

    /// Whether it has shown something about the stack. Where Ordeal cannot see the answers, what follows the healing does.
    fn is_conclusive(&self, repetition: &Repetition) -> bool {
        let is_confirmed = matches!(
            self.result(repetition),
            Some(Examination::WrongAnswer { .. } | Examination::NoRecovery { .. })
        );
        let has_recovered = || {
            let later = self.repetitions.range(repetition.number + 1..).map(|(_, (it, _))| it);
            self.result(repetition).is_none()
                && later.take_while(|it| it.purpose == Purpose::Healed).any(Repetition::has_passed)
        };
        match repetition.inconclusive {
            _ if is_confirmed => true,
            None => repetition.has_passed(),
            Some(Doubt::Opaque { .. }) => has_recovered(),
            Some(_) => false,
        }
    }

    /// The failures during faults that do not count, each with the reason.
    fn failures(&self) -> Vec<String> {
        let phrase = |it: &Repetition| {
            let why = match (&it.inconclusive, self.result(it)) {
                (_, Some(Examination::WrongAnswer { .. } | Examination::NoRecovery { .. })) => return None,
                (_, Some(Examination::NotRecurring)) => "it did not recur on a fresh stack".to_owned(),
                (_, Some(Examination::AlsoWithout)) => {
                    "it also occurs without the fault, with the same delays and retries".to_owned()
                }
                (Some(doubt), _) => doubt.to_string(),
                (None, _) => "it was not examined".to_owned(),
            };
            let fault =
                it.faults.first().map_or_else(String::new, |struck| format!(" with {}", struck.fault));
            Some(format!("{}{fault} ({why}; {})", headline(it), it.output))
        };
        self.of(Purpose::Faults).filter(|it| !it.has_passed()).filter_map(phrase).collect()
    }

    /// Why it is not known that the stack recovers. Wrong answers that follow a failed test are no reason, because they are
    /// what its leftovers cause.
    fn unrecovered(&self) -> Option<String> {
        self.examined.iter().find_map(|&(number, result)| {
            let Examination::Unexplained { last } = result else { return None };
            let (suspect, last) = (self.get(number)?, self.get(last)?);
            (suspect.has_passed() || last.inconclusive.is_some() || number == last.number).then(|| {
                format!(
                    "the suite kept failing after the healing, but not on a fresh stack with the same fault: {}. See {} and \
                     the logs of the nodes; if the stack needs more time, raise `--ready-timeout`",
                    headline(last),
                    last.output
                )
            })
        })
    }

    fn anomaly(&self, number: u32, result: Examination) -> Option<Anomaly> {
        let (suspect, index) = self.repetitions.get(&number)?;
        let faults = suspect.fault_words()?;
        let (name, failed, first, proof) = match result {
            Examination::WrongAnswer { recurred } => (
                "wrong-answer",
                suspect,
                format!("{} with {faults}", headline(suspect)),
                format!(
                    "Every request was answered. On a fresh stack, it failed {recurred} more times with this fault, and passed without it."
                ),
            ),
            Examination::NoRecovery { last } => (
                "no-recovery",
                self.get(last)?,
                format!("{} although {} is healed", headline(self.get(last)?), suspect.faults[0].fault),
                "On a fresh stack, the suite kept failing after this fault, and passed without it."
                    .to_owned(),
            ),
            _ => return None,
        };
        let reasons: String = failed.failure.iter().skip(1).map(|line| format!("{line}\n")).collect();
        Some(Anomaly {
            name: name.to_owned(),
            message: format!("{first}.\n{reasons}{proof} The suite's output is in {}.", failed.output),
            key: None,
            events: vec![*index],
            details: json!({ "repetition": number, "faults": suspect.faults, "output": failed.output }),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ordeal_core::internal::suite::{Call, Placement, Struck};

    fn repetition(purpose: Purpose, exit_code: i32, inconclusive: Option<Doubt>) -> SuiteEvent {
        let placement = Placement::After { call: Call { route: "PUT /a".to_owned(), nth: 1 } };
        let struck = Struck { fault: "kill db".to_owned(), placement };
        SuiteEvent::Repetition(Repetition {
            number: 0,
            purpose,
            began_ns: 0,
            exit_code: Some(exit_code),
            requests: 2,
            repeated: 0,
            faults: Vec::from_iter((purpose == Purpose::Faults).then_some(struck)),
            failure: vec!["FAILED sum".to_owned()],
            inconclusive,
            output: "suite/3.log".to_owned(),
        })
    }

    /// The finding about two baselines and these events.
    fn judged(later: &[SuiteEvent]) -> Finding {
        let baseline = repetition(Purpose::Baseline, 0, None);
        let mut events = [&[baseline.clone(), baseline], later].concat();
        for (number, event) in (1..).zip(&mut events) {
            if let SuiteEvent::Repetition(repetition) = event {
                repetition.number = number;
            }
        }
        let plan = Plan { fault_kinds: vec!["kill".to_owned()], ..Plan::nothing("suite", "") };
        finding(&plan, &Vec::from_iter(events.iter().map(|event| event.at(0))))
    }

    #[test]
    fn only_a_confirmed_failure_is_a_violation() {
        let (wrong, healed) = (repetition(Purpose::Faults, 1, None), repetition(Purpose::Healed, 0, None));
        let examined =
            |result| judged(&[wrong.clone(), healed.clone(), SuiteEvent::Examined { repetition: 3, result }]);
        let found = examined(Examination::WrongAnswer { recurred: 3 });
        assert_eq!(found.anomalies[0].sentence(), "`FAILED sum` with kill db after `PUT /a` #1");
        for undecided in [
            examined(Examination::NotRecurring),
            examined(Examination::AlsoWithout),
            judged(std::slice::from_ref(&wrong)),
        ] {
            assert_eq!(undecided.verdict, Verdict::Unknown, "{undecided:?}");
        }
    }

    #[test]
    fn a_valid_run_has_a_conclusive_repetition_and_lists_the_other_failures() {
        let healed = repetition(Purpose::Healed, 0, None);
        let failed = |doubt| repetition(Purpose::Faults, 1, Some(doubt));
        assert_eq!(judged(&[]).verdict, Verdict::Unknown);
        assert_eq!(judged(&[failed(Doubt::TimedOut), healed.clone()]).verdict, Verdict::Unknown);
        assert_eq!(judged(&[failed(Doubt::Opaque { port: 443 }), healed.clone()]).verdict, Verdict::Valid);
        let found = judged(&[failed(Doubt::TimedOut), healed, repetition(Purpose::Faults, 0, None)]);
        assert_eq!(found.verdict, Verdict::Valid);
        assert!(
            found.summary.starts_with("1 of 2 ") && found.summary.contains("`FAILED sum` with kill db"),
            "{found:?}"
        );
    }

    #[test]
    fn a_stack_that_stayed_down_once_is_undecided() {
        let down = Some(Doubt::TimedOut);
        let events = [
            repetition(Purpose::Faults, 0, None),
            repetition(Purpose::Faults, 1, down.clone()),
            repetition(Purpose::Healed, 1, down),
            SuiteEvent::Examined { repetition: 4, result: Examination::Unexplained { last: 5 } },
        ];
        assert_eq!(judged(&events).verdict, Verdict::Unknown);
    }
}
