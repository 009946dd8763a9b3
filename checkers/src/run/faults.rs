//! Faults: every planned fault kind was verified to have taken effect, and everything was healed.
//!
//! The harness records each injection and each healing, and whether a probe verified it. If a fault was never verified
//! to be active, it tested nothing, and the run is vacuous. If a healing was not verified, the fault may have affected
//! the final reads, and the verdict is unknown. A fault that reports that it does not apply to the system is only named,
//! provided that another kind took effect. So is one on connections or a port that hit nothing.
//!
//! Operators' actions are all injected by one fault, but each counts as a kind of its own. One that failed is
//! always named, with its error.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::rules::CheckerRules;
use ordeal_core::{
    Checker, Event, FaultCounts, FaultFields, FaultReport, Finding, HarnessEvent, InjectionId, Intake,
    Operation, Reach, RunEvent, Verdict, finding_names,
};
use serde_json::Value;

use crate::finding::about::About;
use ordeal_core::text::{count, listed};

/// Registry entry.
pub(crate) const ABOUT: About = About {
    name: finding_names::FAULTS,
    about: "every planned fault was verified to have taken effect, and was healed",
};

pub(crate) const RULES: CheckerRules = CheckerRules::new(ABOUT.name, &[]);

/// Checks that planned faults took effect and were healed.
#[derive(Clone, Debug, Default)]
pub struct Faults {
    planned: Vec<String>,
    one_suffices: bool,
    optional: Vec<String>,
}

impl Faults {
    /// Expects these kinds of fault.
    pub fn new(planned: Vec<String>) -> Self {
        Faults { planned, ..Faults::default() }
    }

    /// These kinds are only named if they had no effect, provided that another one had.
    #[must_use]
    pub fn with_optional(self, optional: Vec<String>) -> Self {
        Faults { optional, ..self }
    }

    /// If so, one kind that takes effect is enough, and the others are only named. That is for scenarios, whose steps aim
    /// at moments that may not come.
    #[must_use]
    pub fn one_suffices(self, one_suffices: bool) -> Self {
        Faults { one_suffices, ..self }
    }
}

/// The injections and healings of one kind of fault.
#[derive(Default)]
struct Tally {
    planned: bool,
    is_optional: bool,
    /// If it is an operator's action, the fault that runs it.
    run_by: Option<String>,
    tried: u64,
    injected: u64,
    proved: u64,
    /// Why the last injection was not verified.
    unproved: Option<String>,
    /// How many planned injections were never started, and why the last one was not.
    skipped: (u64, String),
    /// How many injections another fault interrupted, and the last such fault.
    interrupted: (u64, String),
    /// How often it reported that it does not apply to the system, and why.
    not_applicable: (u64, String),
    /// The verified injections that are not healed yet, when it may turn out that they have hit nothing.
    active: BTreeSet<Option<InjectionId>>,
    has_missed: bool,
    /// The injections that may still be active, and why.
    unhealed: BTreeMap<Option<InjectionId>, String>,
}

impl Tally {
    fn never_applied(&self) -> bool {
        self.proved == 0 && (self.has_missed || self.not_applicable.0 >= (self.tried - self.skipped.0).max(1))
    }

    /// Its name, and why it was not verified.
    fn failure(&self, kind: &str) -> String {
        format!("{kind} ({})", self.unproved.as_deref().unwrap_or("never injected"))
    }

    fn inject(&mut self, report: &FaultReport, event: &Event) {
        let (id, index) = (InjectionId::of(event), event.index);
        self.tried += 1;
        if report.error.is_none() {
            self.injected += 1;
            self.unhealed.insert(id, format!("injected at event {index} and never healed"));
        }
        if report.was_skipped() {
            self.skipped = (self.skipped.0 + 1, why(report, index));
            return;
        }
        if let Some(other) = FaultFields(&report.seen).interrupted_by() {
            self.interrupted = (self.interrupted.0 + 1, other.to_owned());
        }
        match report.proved {
            true => {
                self.proved += 1;
                self.active.insert(id);
            }
            false => self.unproved = Some(why(report, index)),
        }
    }

    fn heal(&mut self, report: &FaultReport, event: &Event) {
        let (id, index) = (InjectionId::of(event), event.index);
        if self.active.remove(&id)
            && let Some(why) = Reach::of(&report.seen).missed
        {
            self.proved -= 1;
            self.has_missed = true;
            self.not_applicable.1.clone_from(&why);
            self.unproved = Some(why);
        }
        match report.proved {
            true => self.unhealed.remove(&id),
            false => {
                self.unhealed.insert(id, format!("heal-not-proved at event {index}: {}", why(report, index)))
            }
        };
    }
}

/// What the probe observed, or what went wrong.
fn why(report: &FaultReport, index: u64) -> String {
    match (report.error.as_deref().or_else(|| FaultFields(&report.seen).reason()), &report.seen) {
        (Some(error), _) => first_and_last_line(error),
        (None, Value::Null) => "no reason given".to_owned(),
        (None, Value::String(seen)) => seen.clone(),
        (None, _) => {
            format!("its probe did not confirm it; event {index} of the history has the measurements")
        }
    }
}

/// An error begins with what failed, and may go on with a program's output, of which the last line says why.
fn first_and_last_line(error: &str) -> String {
    match error.trim().split_once('\n') {
        Some((first, rest)) => {
            format!("{} … {}", first.trim(), rest.lines().next_back().unwrap_or_default().trim())
        }
        None => error.trim().to_owned(),
    }
}

impl Checker for Faults {
    fn name(&self) -> String {
        ABOUT.name.to_owned()
    }

    fn intake(&self) -> Option<Box<dyn Intake + '_>> {
        let planned = |kind: &String| {
            (
                kind.clone(),
                Tally { planned: true, is_optional: self.optional.contains(kind), ..Tally::default() },
            )
        };
        let tallies = self.planned.iter().map(planned).collect();
        let one_suffices = self.one_suffices;
        Some(Box::new(InjectionTallies {
            planned: &self.planned,
            one_suffices,
            tallies,
            ..InjectionTallies::default()
        }))
    }
}

#[derive(Default)]
struct InjectionTallies<'a> {
    planned: &'a [String],
    one_suffices: bool,
    tallies: BTreeMap<String, Tally>,
    /// The action of each injection that runs one, by kind of fault and id.
    actions: BTreeMap<(String, Option<InjectionId>), String>,
    /// The versions that each node ran: the name, and since when in nanoseconds.
    versions: BTreeMap<String, Vec<(String, u64)>>,
}

impl InjectionTallies<'_> {
    /// The kind of fault that a report is about.
    fn tally(&mut self, report: &FaultReport, event: &Event) -> &mut Tally {
        let fault = &report.fault;
        let begun = self.actions.get(&(fault.clone(), InjectionId::of(event)));
        let Some(action) = FaultFields(&report.args).action().or(begun.map(String::as_str)) else {
            return self.tallies.entry(fault.clone()).or_default();
        };
        let planned = self.planned;
        // Manifests could once give an action the name of a fault.
        let kind = match planned.iter().any(|kind| kind == action) {
            true => format!("{fault}({action})"),
            false => action.to_owned(),
        };
        let tally = self.tallies.entry(kind).or_default();
        (tally.run_by, tally.planned) = (Some(fault.clone()), planned.contains(fault));
        tally
    }
}

impl Intake for InjectionTallies<'_> {
    fn take(&mut self, _: &Operation<'_>) {}

    fn mark(&mut self, event: &Event) {
        match HarnessEvent::of(event) {
            Some(HarnessEvent::Inject { fault, args }) => {
                if let Some(action) = FaultFields(&args).action() {
                    self.actions.insert((fault, InjectionId::of(event)), action.to_owned());
                }
            }
            Some(HarnessEvent::Injected(report)) => self.tally(&report, event).inject(&report, event),
            Some(HarnessEvent::Healed(report)) => self.tally(&report, event).heal(&report, event),
            Some(HarnessEvent::NodeStarted { node, version: Some(version) }) => {
                let ran = self.versions.entry(node).or_default();
                if ran.last().is_none_or(|(last, _)| *last != version) {
                    ran.push((version, event.time));
                }
            }
            None => {
                if let Some(RunEvent::NotApplicable { fault, why }) = RunEvent::of(event) {
                    let tally = self.tallies.entry(fault).or_default();
                    tally.not_applicable = (tally.not_applicable.0 + 1, why);
                }
            }
            _ => {}
        }
    }

    fn finish(mut self: Box<Self>) -> Finding {
        if let Some(fault) = self.tallies.values().find_map(|tally| tally.run_by.clone()) {
            self.tallies.remove(&fault);
        }
        let mut finding = self.conclude();
        if self.versions.values().any(|ran| ran.len() > 1) {
            finding.run.versions = self.versions;
        }
        finding
    }
}

impl InjectionTallies<'_> {
    fn conclude(&self) -> Finding {
        let tallies = &self.tallies;
        let unhealed: Vec<String> = tallies
            .iter()
            .filter_map(|(kind, t)| Some(format!("{kind}: {}", t.unhealed.values().next()?)))
            .collect();
        let any_proved = tallies.values().any(|t| t.proved > 0);
        let mut unverified = Vec::new();
        let mut skipped = Vec::new();
        let mut failed = Vec::new();
        for (kind, t) in tallies {
            let is_excused = any_proved && (self.one_suffices || t.is_optional || t.never_applied());
            if t.proved == 0 && t.planned && !is_excused {
                if t.tried > 0 && t.tried == t.skipped.0 {
                    skipped.push(format!("{kind} was not injected: {}", t.skipped.1));
                } else {
                    unverified.push(t.failure(kind));
                }
            }
            // The summary names every action that failed. Those that never worked are in `unverified`, which is only
            // reported if everything was healed.
            let is_reported = t.run_by.is_some() && (t.proved > 0 || !unhealed.is_empty());
            if is_reported && t.unproved.is_some() {
                let times = count((t.tried - t.proved - t.skipped.0) as usize, "injection");
                failed.push(format!("{times} failed: {}", t.failure(kind)));
            }
        }
        let (verdict, mut reasons) = if !unhealed.is_empty() {
            let unhealed = listed(&unhealed, 3, "; ");
            (Verdict::Unknown, vec![format!("a fault may not have been healed: {unhealed}")])
        } else if !unverified.is_empty() || !skipped.is_empty() {
            let unverified = (!unverified.is_empty())
                .then(|| format!("never verified to have taken effect: {}", listed(&unverified, 5, ", ")));
            let reasons: Vec<String> = unverified.into_iter().chain(skipped).collect();
            (Verdict::Vacuous, vec![listed(&reasons, 5, "; ")])
        } else if self.planned.is_empty() {
            (Verdict::Valid, vec!["no faults were planned".to_owned()])
        } else {
            (Verdict::Valid, took_effect(tallies))
        };
        // The first error comes first: that an action could not be undone often follows from it.
        let place = if verdict == Verdict::Unknown { 0 } else { reasons.len() };
        reasons.splice(place..place, failed);
        let summary = reasons.join("; ");
        let mut finding = Finding::new(ABOUT.name, verdict, summary);
        let counts = tallies.iter().map(|(kind, t)| {
            let is_left_out = t.proved == 0 && (t.has_missed || t.not_applicable.0 > 0);
            (
                kind.clone(),
                FaultCounts { tried: t.tried, injected: t.injected, proved: t.proved, is_left_out },
            )
        });
        finding.run.faults = Some(counts.collect());
        finding
    }
}

/// The parts of the summary if every planned kind of fault took effect.
fn took_effect(tallies: &BTreeMap<String, Tally>) -> Vec<String> {
    let proved: u64 = tallies.values().map(|t| t.proved).sum();
    let tried: u64 = tallies.values().map(|t| t.tried).sum();
    let kinds = count(tallies.values().filter(|t| t.planned && t.proved > 0).count(), "kind");
    let tried = count(tried as usize, "injection");
    let skipped = tallies.iter().filter(|(_, t)| t.skipped.0 > 0).map(|(kind, t)| {
        let times = count(t.skipped.0 as usize, "injection");
        format!("{times} of {kind} skipped: {}", t.skipped.1)
    });
    let interrupted = tallies.iter().filter(|(_, t)| t.interrupted.0 > 0).map(|(kind, t)| {
        format!("{kind} interrupted by {} {}", t.interrupted.1, count(t.interrupted.0 as usize, "time"))
    });
    let untested = tallies.iter().filter_map(|(kind, t)| {
        let why = match t.proved {
            _ if t.never_applied() => &t.not_applicable.1,
            0 if t.planned && t.tried == 0 => "its turn did not come",
            0 if t.planned => t.unproved.as_deref()?,
            _ => return None,
        };
        Some(format!("{kind} tested nothing: {why}"))
    });
    let all = format!("{kinds} of fault took effect, {proved} of {tried} verified, all healed");
    std::iter::once(all).chain(skipped).chain(interrupted).chain(untested).collect()
}
