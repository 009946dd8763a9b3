//! Statistics by function and phase, and whether enough operations succeeded for a meaningful run.
//!
//! Failures are no violation. But where nothing succeeded, nothing was tested: the run is vacuous if a function never
//! succeeded, or if nothing succeeded in a phase of load or reads. An answer that could not be understood may have
//! shown a violation, so it leaves the run undecided.

use std::collections::BTreeMap;

use ordeal_core::rules::CheckerRules;
use ordeal_core::{
    Checker, EarlyAnomaly, ErrorCount, ErrorKind, Event, EventKind, Finding, HttpStatus, Intake, Operation,
    Phase, Phases, Verdict, finding_names,
};
use serde_json::{Value, json};

use crate::finding::about::About;
use crate::finding::format::ms;
use crate::history::series::{Latencies, Ranked};
use ordeal_core::sorting::sort_by_number;
use ordeal_core::text::{count, cut};

/// Registry entry.
pub(crate) const ABOUT: About = About {
    name: finding_names::STATS,
    about: "success rates, latencies and the most frequent errors; vacuous where nothing succeeded",
};

pub(crate) const RULES: CheckerRules = CheckerRules::new(ABOUT.name, &[]);

/// The number of different errors listed.
const ERRORS: usize = 10;
/// The longest error in a summary.
const QUOTED_CHARS: usize = 400;
/// A phase without operations that is shorter than this was skipped on purpose.
const SKIPPED_NS: u64 = 1_000_000;

/// Collects statistics of a run.
#[derive(Clone, Copy, Debug, Default)]
pub struct Stats;

impl Checker for Stats {
    fn name(&self) -> String {
        ABOUT.name.to_owned()
    }

    fn intake(&self) -> Option<Box<dyn Intake + '_>> {
        Some(Box::new(OutcomeTallies::default()))
    }
}

/// The operations of one function in one phase.
#[derive(Default)]
struct Tally {
    f: String,
    /// `None` before the first phase, and in histories without phases.
    phase: Option<Phase>,
    ok: u64,
    fail: u64,
    info: u64,
    latencies_ns: Latencies,
}

#[derive(Default)]
struct OutcomeTallies {
    phases: Phases,
    /// Short enough for a linear search.
    tallies: Vec<Tally>,
    /// The number of each error, by function.
    errors: BTreeMap<String, BTreeMap<String, u64>>,
}

impl Intake for OutcomeTallies {
    fn take(&mut self, op: &Operation<'_>) {
        let phase = self.phases.at(op.invoke);
        let known = self.tallies.iter().position(|tally| tally.phase == phase && tally.f == op.f());
        let at = known.unwrap_or_else(|| {
            self.tallies.push(Tally { f: op.f().to_owned(), phase, ..Tally::default() });
            self.tallies.len() - 1
        });
        let tally = &mut self.tallies[at];
        match (op.kind(), op.complete) {
            (EventKind::Ok, Some(end)) => {
                tally.ok += 1;
                tally.latencies_ns.add(end.time.saturating_sub(op.invoke.time));
                return;
            }
            (EventKind::Fail, _) => tally.fail += 1,
            _ => tally.info += 1,
        }
        if !self.errors.contains_key(op.f()) {
            self.errors.insert(op.f().to_owned(), BTreeMap::new());
        }
        let Some(errors) = self.errors.get_mut(op.f()) else { return };
        let error = error_of(op);
        match errors.get_mut(error) {
            Some(count) => *count += 1,
            None => _ = errors.insert(error.to_owned(), 1),
        }
    }

    fn mark(&mut self, event: &Event) {
        self.phases.take(event);
    }

    fn catch_up(&mut self, _running: &[Operation<'_>]) -> Option<Vec<EarlyAnomaly>> {
        Some(Vec::new())
    }

    fn finish(self: Box<Self>) -> Finding {
        self.conclude()
    }
}

/// Several tallies combined.
#[derive(Default)]
struct Sum<'a>(Vec<&'a Tally>);

impl Sum<'_> {
    fn ok(&self) -> u64 {
        self.0.iter().map(|tally| tally.ok).sum()
    }

    fn fail(&self) -> u64 {
        self.0.iter().map(|tally| tally.fail).sum()
    }

    fn info(&self) -> u64 {
        self.0.iter().map(|tally| tally.info).sum()
    }

    fn invoked(&self) -> u64 {
        self.ok() + self.fail() + self.info()
    }

    /// The share of operations that succeeded; `None` if there were none.
    fn availability(&self) -> Option<f64> {
        (self.invoked() > 0).then(|| self.ok() as f64 / self.invoked() as f64)
    }

    fn value(&self) -> Value {
        let latencies = Ranked::of(self.0.iter().flat_map(|tally| tally.latencies_ns.counted()));
        let latency = |percent| latencies.percentile(percent).map(ms);
        json!({
            "invoked": self.invoked(),
            "ok": self.ok(),
            "fail": self.fail(),
            "info": self.info(),
            "availability": self.availability(),
            "latency_ms_p50": latency(50),
            "latency_ms_p95": latency(95),
            "latency_ms_p99": latency(99),
            "latency_ms_max": latency(100),
        })
    }
}

impl OutcomeTallies {
    fn conclude(&self) -> Finding {
        let mut by_function: BTreeMap<&str, Sum<'_>> = BTreeMap::new();
        let mut by_phase: BTreeMap<&str, Sum<'_>> = BTreeMap::new();
        let mut by_both: BTreeMap<&str, BTreeMap<&str, Value>> = BTreeMap::new();
        for tally in &self.tallies {
            by_function.entry(&tally.f).or_default().0.push(tally);
            if let Some(phase) = tally.phase.map(Phase::as_str) {
                by_phase.entry(phase).or_default().0.push(tally);
                by_both.entry(phase).or_default().insert(&tally.f, Sum(vec![tally]).value());
            }
        }
        let all = Sum(self.tallies.iter().collect());
        let load = match self.phases.began(Phase::Load) {
            Some(_) => by_phase.get(Phase::Load.as_str()),
            None => Some(&all),
        };
        let availability = load.and_then(Sum::availability);
        let operations = count(all.invoked() as usize, "operation");
        let figures = format!("{operations}: {} ok, {} fail, {} info", all.ok(), all.fail(), all.info());
        let silent = self.silent(&all, &by_function, &by_phase);
        let (verdict, summary) = match self.not_understood() {
            Some(why) => (Verdict::Unknown, why),
            None if silent.is_empty() => (Verdict::Valid, figures),
            None => (Verdict::Vacuous, format!("{} ({figures})", silent.join("; "))),
        };
        let mut finding = Finding::new(ABOUT.name, verdict, summary);
        finding.run.errors =
            Some(self.errors.iter().map(|(f, errors)| (f.to_string(), top(errors))).collect());
        finding
            .with("availability", availability)
            .with("by_function", values(&by_function))
            .with("by_phase", values(&by_phase))
            .with("by_phase_and_function", json!(by_both))
            .with("errors", json!(top(&self.all_errors())))
            .with("operations", all.value())
    }

    /// Describes the client errors, if there are any.
    fn not_understood(&self) -> Option<String> {
        let errors =
            self.errors.iter().flat_map(|(f, errors)| errors.iter().map(move |(error, n)| (f, error, *n)));
        let errors = errors.filter(|(_, error, _)| ErrorKind::of(error).is_client_error());
        let answers = count(errors.clone().map(|(.., n)| n as usize).sum(), "answer");
        let (f, error, _) = errors.max_by_key(|(.., n)| *n)?;
        let error = cut(error, QUOTED_CHARS);
        Some(format!(
            "{answers} could not be understood and may hide a violation, such as this to `{f}`: {error}"
        ))
    }

    /// The errors of all functions together.
    fn all_errors(&self) -> BTreeMap<String, u64> {
        let mut all = BTreeMap::new();
        for (error, count) in self.errors.values().flatten() {
            *all.entry(error.clone()).or_default() += count;
        }
        all
    }

    /// Everything that should have succeeded at least once but never did.
    fn silent(
        &self,
        all: &Sum<'_>,
        by_function: &BTreeMap<&str, Sum<'_>>,
        by_phase: &BTreeMap<&str, Sum<'_>>,
    ) -> Vec<String> {
        if all.ok() == 0 {
            let why = commonest(&self.all_errors());
            return vec![format!("no operation succeeded{why}")];
        }
        let never = by_function.iter().filter(|(_, sum)| sum.ok() == 0);
        let why = |f: &str| self.errors.get(f).map_or_else(String::new, commonest);
        let mut silent: Vec<String> = never.map(|(f, _)| format!("no `{f}` succeeded{}", why(f))).collect();
        for (phase, _, lasted_ns) in self.phases.lasted() {
            if !matches!(phase, Phase::WarmUp | Phase::Load | Phase::FinalReads) {
                continue;
            }
            let sum = by_phase.get(phase.as_str());
            let skipped = sum.is_none() && lasted_ns.is_some_and(|ns| ns < SKIPPED_NS);
            if !skipped && sum.is_none_or(|sum| sum.ok() == 0) {
                silent.push(format!("nothing succeeded in the phase `{}`", phase.as_str()));
            }
        }
        silent
    }
}

fn values(sums: &BTreeMap<&str, Sum<'_>>) -> Value {
    Value::Object(sums.iter().map(|(name, sum)| ((*name).to_owned(), sum.value())).collect())
}

fn error_of<'h>(op: &Operation<'h>) -> &'h str {
    match op.complete {
        Some(end) => end.error.as_deref().unwrap_or("no reason given"),
        None => "no answer before the history ended",
    }
}

/// The most frequent error, for the end of a sentence; nothing if there is none.
fn commonest(errors: &BTreeMap<String, u64>) -> String {
    let most = errors.iter().max_by_key(|(error, count)| (**count, std::cmp::Reverse(*error)));
    let Some((error, count)) = most else { return String::new() };
    let remedy = match ErrorKind::of(error).status() {
        Some(HttpStatus(401 | 403)) => format!("; {}", HttpStatus::UNAUTHORIZED_REMEDY),
        _ => String::new(),
    };
    format!(" ({count} times: {}{remedy})", cut(error, QUOTED_CHARS))
}

/// The most frequent errors.
fn top(errors: &BTreeMap<String, u64>) -> Vec<ErrorCount> {
    let mut errors: Vec<_> = errors.iter().collect();
    sort_by_number(&mut errors, |e| !*e.1);
    errors
        .into_iter()
        .take(ERRORS)
        .map(|(error, &count)| ErrorCount { error: error.clone(), count })
        .collect()
}
