//! Says what a run has tried, what it has left out, and which failures do not count.

use ordeal_core::Verdict;
use ordeal_core::suite::{CallResult, Examination, Reconnection, Repetition};
use ordeal_core::text::{count, listed};

use super::account::Account;
use super::history::SuiteHistory;
use super::wording::headline;
use crate::baseline::recording::Visibility;

/// The most faults that are named as untried.
const LISTED_MAX: usize = 5;
/// Ordeal cannot tell a client that reconnects from the new client of the next test.
const OWN_CONNECTIONS: &str =
    "if each test opens its own connections, a client that never reconnects passes too";
const CALLS_NEED_A_KIND: &str =
    "faults at individual calls (name a kind without arguments, such as `--faults partition`)";

impl SuiteHistory {
    /// How many faults were tried, and how many of them have shown nothing.
    pub(super) fn summary(&self, conclusive: usize, account: &Account) -> String {
        let trials = self.trials().count();
        let faults: u64 = self.trials().map(|trial| trial.faults.len() as u64).sum();
        let tried = self.service_faults.tried.saturating_add(self.calls.reached().len() as u64);
        let possible = self.service_faults.possible.saturating_add(self.calls.possible());
        let extent = if possible > 0 {
            format!("{tried} of {}", count(possible as usize, "possible fault"))
        } else {
            count(faults as usize, "fault")
        };
        let mut parts = vec![format!("{extent}, in {} of the tests", count(trials, "repetition"))];
        if self.visibility == Visibility::ConnectionsOnly {
            parts.push(self.summary_of_reconnections());
        } else if conclusive < trials {
            let inconclusive = count(trials - conclusive, "repetition");
            parts.push(format!("{inconclusive} showed nothing about the stack"));
        }
        if let Some(met) = self.faults_met()
            && met < faults
        {
            parts.push(format!("{} met none of the tests' traffic", count((faults - met) as usize, "fault")));
        }
        for (counts, noun) in [(&account.calls, "call"), (&account.stores, "store")] {
            if counts.total() > 0 {
                parts.push(format!("{}: {counts}", count(counts.total() as usize, noun)));
            }
        }
        parts.join("; ")
    }

    fn summary_of_reconnections(&self) -> String {
        let reconnected =
            self.trials().filter(|trial| trial.reconnection == Some(Reconnection::Reconnected)).count();
        let undisturbed =
            self.trials().filter(|trial| trial.has_passed() && trial.reconnection.is_none()).count();
        let summary =
            format!("answers were not judged; the tests' process reconnected and went on in {reconnected}");
        if undisturbed == 0 {
            summary
        } else {
            format!("{summary}, and passed without reconnecting in {undisturbed}")
        }
    }

    /// What to change if no trial has shown anything.
    pub(super) fn remedy(&self) -> &'static str {
        if self.faults_met() == Some(0) {
            "name faults of the services that the tests use, or run tests that use these"
        } else if self.visibility == Visibility::ConnectionsOnly {
            "that needs the fault `kill`, and a test runner that runs further tests in the same process after one has failed"
        } else {
            "raise `--for`, or the time for which the tests wait; send writes with an `Idempotency-Key`"
        }
    }

    /// What was not tested, each with the reason.
    pub(super) fn left_out(&self) -> Vec<String> {
        let mut phrases = Vec::new();
        let ports = Vec::from_iter(self.opaque_ports.iter().map(u16::to_string)).join(", ");
        if self.visibility == Visibility::ConnectionsOnly {
            phrases.push(format!(
                "all answers (not judged: the tests' traffic at port {ports} is not plain HTTP, so only reconnection was \
                 tested)"
            ));
            phrases.push("faults at single calls (they need answers that can be judged)".to_owned());
        } else if !ports.is_empty() {
            phrases.push(format!("the traffic at port {ports} that is not plain HTTP (it cannot be read)"));
        }
        if let Some(service) = &self.settings.suite_in {
            phrases.push(format!("stopping {service} (the tests run in it)"));
        }
        phrases.extend(self.calls.left_out());
        if self.service_faults.possible > 0 && !self.has_listed_calls {
            phrases.push(CALLS_NEED_A_KIND.to_owned());
        }
        let untried = &self.service_faults.untried;
        if !untried.is_empty() {
            let named = listed(untried, LISTED_MAX, ", ");
            phrases.push(format!("{named} (never tried; a longer `--for` tries more)"));
        }
        phrases.extend(
            self.unavailable.iter().map(|(fault, why)| format!("{fault} (cannot be injected: {why})")),
        );
        phrases
    }

    /// The failures during faults that do not count, each with the reason. Those at calls come first.
    pub(super) fn failures_not_counted(&self) -> Vec<String> {
        let mut phrases = Vec::new();
        for (number, result) in &self.call_results {
            if let CallResult::NotJudged { why, is_open, .. } = result
                && let Some(trial) = self.repetition(*number)
                && let Some(faults) = trial.fault_words()
            {
                let standing = if *is_open { "not judged, and open" } else { "not judged" };
                phrases.push(format!("{faults} ({standing}: {why}; {})", trial.output));
            }
        }
        let of_services = self.trials().filter(|trial| !self.call_results.contains_key(&trial.number));
        for failed in of_services.filter(|trial| !trial.has_passed()) {
            let Some(why) = self.why_not_counted(failed) else { continue };
            let with_fault =
                failed.faults.first().map_or_else(String::new, |first| format!(" with {}", first.fault));
            phrases.push(format!("{}{with_fault} ({why}; {})", headline(failed), failed.output));
        }
        phrases
    }

    /// Says why a failed trial of a service or link does not count; `None` if it does.
    fn why_not_counted(&self, failed: &Repetition) -> Option<String> {
        use Examination::{
            AlsoWithout, Late, NeverCompleted, NoRecovery, NotRecurring, SameCause, StillRecovering, Stuck,
            Unproven, WrongAnswer,
        };
        let why = match (self.examination_of(failed), &failed.inconclusive) {
            (
                Some(
                    WrongAnswer { .. }
                    | NeverCompleted { .. }
                    | NoRecovery { .. }
                    | SameCause { .. }
                    | Stuck { .. },
                ),
                _,
            ) => {
                return None;
            }
            (Some(Unproven), _) => "it recurs, but its cause is not proved",
            (Some(StillRecovering { .. }), _) => "the stack was still recovering",
            (Some(Late), _) => "the answer was only late",
            (Some(NotRecurring), _) => "it did not recur on a fresh stack",
            (Some(AlsoWithout), _) => "it also occurs without the fault, with the same delays and retries",
            (_, Some(reason)) => return Some(reason.to_string()),
            _ if failed.reconnection == Some(Reconnection::Reconnected) => {
                "tests may fail when a connection breaks; why these did was not judged"
            }
            _ if self.with_exit.contains(&failed.number) => "a service exited meanwhile",
            _ => "it was not examined",
        };
        Some(why.to_owned())
    }

    /// What is worth knowing beside this verdict.
    pub(super) fn notes(&self, verdict: Verdict) -> Vec<String> {
        let mut notes = Vec::new();
        for (number, result) in &self.call_results {
            if let CallResult::NoTimeout { waited_ms } = result
                && let Some(fault) = self.repetition(*number).and_then(|trial| trial.faults.first())
                && let Some((point, _)) = fault.placement.at_call()
            {
                let seconds = waited_ms / 1_000;
                notes.push(format!(
                    "{point} has no timeout of {seconds} s or less: its request hangs with it"
                ));
            }
        }
        if verdict == Verdict::Valid && self.visibility == Visibility::ConnectionsOnly && self.asks_for_faults
        {
            notes.push(OWN_CONNECTIONS.to_owned());
        }
        notes
    }
}
