//! The finding about a suite, from the events of its run alone.

mod anomaly;
mod calls;
mod rules;
mod tally;

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::internal::suite::{
    CallResult, Examination, NOT_COUNTED, NOTES, Purpose, Reconnection, Repetition, SuiteEvent,
};
use ordeal_core::internal::{LEFT_OUT, Settings};
use ordeal_core::{Event, Finding, HarnessEvent, Plan, Verdict};

pub use self::rules::RULES;
use self::rules::Tested;
pub use self::tally::CallTally;
use crate::evidence::repetition::{is_evidence, may_be_leftovers};

/// The name of the finding.
const NAME: &str = "suite";
/// Its measurement with a failure that leaves the run undecided, whatever its violations.
pub const UNDECIDED: &str = "undecided";
/// The most faults that are named as untried.
const LISTED_MAX: usize = 5;
/// The exit code of a shell that cannot find a command.
const NOT_FOUND: i32 = 127;

/// The events of a run.
#[derive(Default)]
struct Course {
    /// By number, each with the index of its event.
    repetitions: BTreeMap<u32, (Repetition, u64)>,
    examined: Vec<(u32, Examination)>,
    /// For each of those, the repetition with which its examination ended.
    examined_until: BTreeMap<u32, u32>,
    /// The repetitions during which a service exited by itself.
    with_exit: BTreeSet<u32>,
    calls: CallTally,
    has_listed_calls: bool,
    /// By their first repetitions.
    call_results: BTreeMap<u32, CallResult>,
    explored: Option<(u64, u64)>,
    untried: Vec<String>,
    /// Whether only reconnection was tested.
    is_blind: bool,
    opaque_ports: Vec<u16>,
    settings: Settings,
}

/// Judges a run of this plan.
pub fn finding(plan: &Plan, events: &[Event]) -> Finding {
    let mut course = Course { settings: Settings::of(plan), ..Course::default() };
    for event in events {
        course.add(event);
    }
    if let Some(why) = course.unfit() {
        return Finding::new(NAME, Verdict::Unknown, why);
    }
    let all = course.of(Purpose::Faults).count();
    let conclusive = course.of(Purpose::Faults).filter(|it| course.is_conclusive(it)).count();
    let summary = course.summary(conclusive, all);
    let anomalies =
        Vec::from_iter(course.examined.iter().filter_map(|&(number, result)| course.anomaly(number, result)));
    let (verdict, summary) = match course.unproven().or_else(|| course.unrecovered()) {
        _ if !anomalies.is_empty() => (Verdict::Invalid, summary),
        Some(why) => (Verdict::Unknown, why),
        None if all == 0 && plan.all_fault_kinds().is_empty() && plan.faults_skipped.is_empty() => {
            (Verdict::Valid, "it passed twice, without faults".to_owned())
        }
        None if all == 0 => {
            let why = "no fault applies: the suite writes nothing, and its requests reach no other service that can fail";
            (Verdict::Unknown, why.to_owned())
        }
        None if conclusive == 0 => (Verdict::Unknown, format!("{summary}: {}", course.remedy())),
        None => (Verdict::Valid, summary),
    };
    let mut finding = Finding { anomalies, ..Finding::new(NAME, verdict, summary) };
    let left_out = course.left_out();
    if !left_out.is_empty() {
        finding = finding.with(LEFT_OUT, left_out);
    }
    if let Some(why) = course.unproven().or_else(|| course.unrecovered()) {
        finding = finding.with(UNDECIDED, why);
    } else if verdict != Verdict::Unknown {
        finding = course.tested(conclusive).note(finding);
    }
    let finding = course.calls.measure(finding).with(NOTES, course.notes(verdict));
    let finding = finding.with("repetitions", all).with("conclusive", conclusive);
    finding.with("faults_met", course.met()).with(NOT_COUNTED, course.failures())
}

fn count(number: u64, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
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
    fn add(&mut self, event: &Event) {
        let last_repetition = self.repetitions.keys().next_back().copied();
        if let Some(HarnessEvent::NodeExited(_)) = HarnessEvent::of(event) {
            self.with_exit.insert(last_repetition.unwrap_or(0).saturating_add(1));
        }
        match SuiteEvent::of(event) {
            Some(SuiteEvent::Repetition(it)) => _ = self.repetitions.insert(it.number, (it, event.index)),
            Some(SuiteEvent::Examined { repetition, result }) => {
                self.examined.push((repetition, result));
                self.examined_until.extend(last_repetition.map(|last| (repetition, last)));
            }
            Some(listed @ SuiteEvent::Calls { .. }) => {
                self.calls.add(&listed);
                self.has_listed_calls = true;
            }
            Some(ref tried @ SuiteEvent::CallTried { repetition, ref result, .. }) => {
                self.calls.add(tried);
                self.call_results.insert(repetition, result.clone());
            }
            Some(SuiteEvent::Explored { tried, of, untried }) => {
                self.explored = (of > 0).then_some((tried, of));
                self.untried = untried;
            }
            Some(SuiteEvent::Traffic { sees_answers, opaque_ports }) => {
                self.is_blind = !sees_answers;
                self.opaque_ports = opaque_ports;
            }
            Some(SuiteEvent::FreshStack {}) | None => {}
        }
    }

    fn of(&self, purpose: Purpose) -> impl Iterator<Item = &Repetition> {
        self.repetitions.values().map(|(it, _)| it).filter(move |it| it.purpose == purpose)
    }

    fn get(&self, number: u32) -> Option<&Repetition> {
        self.repetitions.get(&number).map(|(it, _)| it)
    }

    fn result(&self, of: &Repetition) -> Option<Examination> {
        self.examined.iter().find(|(number, _)| *number == of.number).map(|(_, result)| *result)
    }

    /// How many faults have met the suite's traffic; `None` if the run did not measure that.
    fn met(&self) -> Option<u64> {
        self.of(Purpose::Faults).filter(|it| !it.faults.is_empty()).map(|it| it.met).sum()
    }

    fn tested(&self, conclusive: usize) -> Tested {
        let all = self.repetitions.values().map(|(it, _)| it);
        let last_pass = all.filter(|it| it.has_passed()).map(|it| it.number).max().unwrap_or(0);
        let recovered = self.of(Purpose::Faults).filter(|it| !it.faults.is_empty() && it.number <= last_pass);
        Tested {
            answers: (!self.is_blind).then_some(conclusive),
            recoveries: recovered.count(),
            calls: self.calls.judged(),
            has_deadline: self.settings.suite_completes_ms.is_some(),
        }
    }

    /// How many faults were tried, and how many of them have shown nothing.
    fn summary(&self, conclusive: usize, all: usize) -> String {
        let faults: u64 = self.of(Purpose::Faults).map(|it| it.faults.len() as u64).sum();
        let (tried, possible) = self.explored.unwrap_or_default();
        let tried = tried.saturating_add(self.calls.reached().len() as u64);
        let possible = possible.saturating_add(self.calls.faults());
        let extent = if possible > 0 {
            format!("{tried} of {}", count(possible, "possible fault"))
        } else {
            count(faults, "fault")
        };
        let mut parts = vec![format!("{extent}, in {} of the tests", count(all as u64, "repetition"))];
        if self.is_blind {
            let reconnected = self.of(Purpose::Faults).filter(|it| is_evidence(it, false)).count();
            let undisturbed =
                self.of(Purpose::Faults).filter(|it| it.has_passed() && it.reconnection.is_none());
            let more = match undisturbed.count() {
                0 => String::new(),
                count => format!(", and passed without reconnecting in {count}"),
            };
            parts.push(format!(
                "answers were not judged; the tests' process reconnected and went on in {reconnected}{more}"
            ));
        } else if conclusive < all {
            parts.push(format!(
                "{} showed nothing about the stack",
                count((all - conclusive) as u64, "repetition")
            ));
        }
        if let Some(met) = self.met().filter(|met| *met < faults) {
            parts.push(format!("{} met none of the tests' traffic", count(faults - met, "fault")));
        }
        parts.join("; ")
    }

    /// What to change if no repetition has shown anything.
    fn remedy(&self) -> &'static str {
        if self.met() == Some(0) {
            "name faults of the services that the tests use, or run tests that use these"
        } else if self.is_blind {
            "that needs the fault `kill`, and a test runner that runs further tests in the same process after one has failed"
        } else {
            "raise `--for`, or the time for which the tests wait; send writes with an `Idempotency-Key`"
        }
    }

    fn left_out(&self) -> Vec<String> {
        let mut phrases = Vec::new();
        let ports = Vec::from_iter(self.opaque_ports.iter().map(u16::to_string)).join(", ");
        if self.is_blind {
            phrases.push(format!("all answers (not judged: the tests' traffic at port {ports} is not plain HTTP, so only reconnection was tested)"));
            phrases.push("faults at single calls (they need answers that can be judged)".to_owned());
        } else if !ports.is_empty() {
            phrases.push(format!("the answers at port {ports} (not plain HTTP)"));
        }
        phrases.extend(
            self.settings.suite_in.iter().map(|name| format!("stopping {name} (the tests run in it)")),
        );
        phrases.extend(self.calls.left_out());
        if self.explored.is_some() && !self.has_listed_calls {
            phrases.push(
                "faults at single calls (they need a kind without arguments, such as `--faults partition`)"
                    .to_owned(),
            );
        }
        let (named, more) = self.untried.split_at(self.untried.len().min(LISTED_MAX));
        if !named.is_empty() {
            let more = if more.is_empty() { String::new() } else { format!(" and {} more", more.len()) };
            phrases.push(format!("{}{more} (never tried; a longer `--for` tries more)", named.join(", ")));
        }
        phrases
    }

    /// A failure that recurs, and is neither excused nor a violation.
    fn unproven(&self) -> Option<String> {
        let mut open =
            self.examined.iter().filter(|(number, result)| self.anomaly(*number, *result).is_none());
        open.find_map(|&(number, result)| self.why_unproven(self.get(number)?, result))
    }

    fn why_unproven(&self, it: &Repetition, result: Examination) -> Option<String> {
        let why = match (result, it.reconnection, &it.difference) {
            (Examination::NeverCompleted { last }, ..) => return self.incomplete(it, self.get(last)?),
            (Examination::Stuck { .. }, Some(what), _) => format!(
                "{what}. Answers were not judged, and a fixture may be at fault instead of the application. If the tests' \
                 process must recover, promise that with `--reconnects`, which makes this a violation"
            ),
            (Examination::Unproven, Some(what), _) => {
                format!("{what}, but not at every moment, so the fault may have hit a fixture")
            }
            (Examination::Unproven, None, Some(difference)) => {
                format!("{difference}, but that is not proved to be the cause. Run that test alone")
            }
            (Examination::Unproven, None, None) => {
                "no answer that Ordeal can read explains it. Run that test alone, or leave it out".to_owned()
            }
            _ => return None,
        };
        let or_wait = it
            .sequence
            .as_ref()
            .map_or("", |_| ", or give `--completes-within` a time for which the tests wait");
        Some(format!(
            "{} with {}, and that recurs: {why}{or_wait}. See {}",
            headline(it),
            it.fault_words()?,
            it.output
        ))
    }

    /// Why the suite cannot be used.
    fn unfit(&self) -> Option<String> {
        let failure = |it: &Repetition| {
            let lines = if it.failure.is_empty() { headline(it) } else { it.failure.join(" | ") };
            format!("Its output is in {}: {lines}", it.output)
        };
        if let Some(setup) = self.of(Purpose::Setup).find(|it| !it.has_passed()) {
            return Some(format!("the command of `--setup` failed on a fresh stack. {}", failure(setup)));
        }
        let place = match &self.settings.suite_in {
            Some(service) => format!("see that the image of {service} has what the tests need"),
            None => "name with `--in` the service in which it must run".to_owned(),
        };
        Some(match self.of(Purpose::Baseline).collect::<Vec<_>>()[..] {
            [first, ..] if first.exit_code == Some(NOT_FOUND) => {
                format!(
                    "a program was not found: install it, correct the command, or {place}. {}",
                    failure(first)
                )
            }
            [first, ..] if !first.has_passed() && first.requests == 0 => format!(
                "it fails without any fault, before it reaches a service: correct the command, or {place}. {}",
                failure(first)
            ),
            [first, ..] if !first.has_passed() => {
                format!(
                    "it fails without any fault: make it pass first, such as in `ordeal up`; `--setup` runs migrations. {}",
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
                 tests use a service's name, or `localhost` and a published port",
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

    /// Whether it has shown something about the stack.
    fn is_conclusive(&self, repetition: &Repetition) -> bool {
        is_evidence(repetition, !self.is_blind)
            || self.call_results.get(&repetition.number) == Some(&CallResult::Passed)
            || self.result(repetition).is_some_and(|result| self.anomaly(repetition.number, result).is_some())
    }

    /// The failures during faults that do not count, each with the reason.
    fn failures(&self) -> Vec<String> {
        let phrase = |it: &Repetition| {
            let why = match (&it.inconclusive, self.result(it)) {
                (
                    _,
                    Some(
                        Examination::WrongAnswer { .. }
                        | Examination::NoRecovery { .. }
                        | Examination::SameCause { .. }
                        | Examination::Stuck { .. },
                    ),
                ) => return None,
                (_, Some(Examination::Unproven)) => "it recurs, but its cause is not proved".to_owned(),
                (_, Some(Examination::StillRecovering { .. })) => "the stack was still recovering".to_owned(),
                (_, Some(Examination::NotRecurring)) => "it did not recur on a fresh stack".to_owned(),
                (_, Some(Examination::AlsoWithout)) => {
                    "it also occurs without the fault, with the same delays and retries".to_owned()
                }
                (Some(doubt), _) => doubt.to_string(),
                (None, _) if it.reconnection == Some(Reconnection::Reconnected) => {
                    "one test may fail when a connection breaks; why this one did was not judged".to_owned()
                }
                (None, _) if self.with_exit.contains(&it.number) => "a service exited meanwhile".to_owned(),
                (None, _) => "it was not examined".to_owned(),
            };
            let fault =
                it.faults.first().map_or_else(String::new, |struck| format!(" with {}", struck.fault));
            Some(format!("{}{fault} ({why}; {})", headline(it), it.output))
        };
        let failed = self
            .of(Purpose::Faults)
            .filter(|it| !it.has_passed() && !self.call_results.contains_key(&it.number));
        self.not_judged().chain(failed.filter_map(phrase)).collect()
    }

    /// Why it is not known that the stack recovers. Wrong answers that follow a failed test are no reason, because they are
    /// what its leftovers cause.
    fn unrecovered(&self) -> Option<String> {
        self.examined.iter().find_map(|&(number, result)| {
            let last = match result {
                Examination::Unexplained { last } => last,
                Examination::StillRecovering { last } => {
                    return Some(format!(
                        "the suite kept failing after the healing, but the stack was still making progress: {}. Raise \
                         `--ready-timeout`, or promise a time with `--recovers-within`",
                        headline(self.get(last)?)
                    ));
                }
                _ => return None,
            };
            let (suspect, last) = (self.get(number)?, self.get(last)?);
            (suspect.has_passed() || !may_be_leftovers(last) || number == last.number).then(|| {
                format!(
                    "the suite kept failing after the healing, but not on a fresh stack with the same fault: {}. See {} and \
                     the logs of the nodes; if the stack needs more time, raise `--ready-timeout`",
                    headline(last),
                    last.output
                )
            })
        })
    }
}

#[cfg(test)]
mod tests;
