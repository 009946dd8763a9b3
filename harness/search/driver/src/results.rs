//! The results of a search, or of a part of one: what it has tried, what it has found, and what it still owes.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use ordeal_campaign::{KEPT_RUNS, Shard};
use ordeal_core::{DiskModel, KnownCause, TestablePromise};
use ordeal_crash_test::CrashResults;
use ordeal_engine::campaign::report::Signature;
use ordeal_engine::campaign::rules::RuleTally;
use ordeal_search_decisions::{Cause, RunCounts, SweepProgress, Variant, Variants};
use serde::{Deserialize, Serialize};

use crate::coverage::ManifestGaps;
use crate::crash_turns::CrashTurns;
use crate::repetitions::Repetition;

/// A kind of fault without any decided run counts as untested after so many undecided ones.
const UNDECIDED_OF_ALL: u32 = 3;
/// A kind of fault whose runs are mostly undecided counts as untested after so many of them.
const UNDECIDED_OF_MOST: u32 = 5;

/// The contents of `search.json`.
#[derive(Default, Serialize, Deserialize)]
pub struct SearchResults {
    #[serde(default)]
    pub(crate) format: u64,
    /// The arguments of the search.
    pub(crate) what: String,
    #[serde(default, with = "ordeal_engine::campaign::shard")]
    pub(crate) shard: Option<Shard>,
    /// How long the search took.
    pub(crate) seconds: u64,
    /// Whether it has used its budget, and was neither interrupted nor killed.
    #[serde(rename = "finished")]
    pub(crate) is_finished: bool,
    #[serde(rename = "found")]
    pub counts: RunCounts,
    pub(crate) explored: Exploration,
}

/// What the search has tried, and what it knows about its failures.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Exploration {
    /// The decided runs that were drawn at random. Only they bound the failure rate.
    pub(crate) independent_runs: u32,
    /// The faults of the search, in the syntax of `--faults`.
    pub(crate) schedule: String,
    /// In how many runs each kind of fault took effect.
    pub(crate) kinds: BTreeMap<String, u32>,
    /// The kinds and actions that the search has given up, because they have no effect.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) futile_kinds: BTreeSet<String>,
    /// How the runs ended in which each kind of fault was planned.
    #[serde(rename = "attempts")]
    pub(crate) runs_of_kinds: BTreeMap<String, RunsOfKind>,
    /// The number of events that were seen, and of those at which a fault was aimed.
    pub(crate) events: (usize, usize),
    /// Coverage that is only known in words.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) remarks: BTreeSet<String>,
    pub(crate) sweep: SweepProgress,
    #[serde(rename = "lacking")]
    pub(crate) manifest_gaps: ManifestGaps,
    /// The largest budget that it has used up, as far as further runs fit into it.
    pub(crate) used_up_ms: u64,
    /// The violations that do not make it fail.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) known: BTreeSet<KnownCause>,
    #[serde(flatten)]
    pub(crate) variants: Variants,
    /// The violations that were shrunk, by the name of a variant.
    pub(crate) shrunk: BTreeMap<String, ShrinkResult>,
    /// The violations of faster runs that were repeated instead of shrunk, by the name of a variant.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) at_normal_speed: BTreeMap<String, NormalSpeedResult>,
    /// The undecided runs, by the findings that left them so.
    pub(crate) undecided: BTreeMap<String, UndecidedRuns>,
    /// The system's assertions that need a result in some run, each with whether it had it.
    pub(crate) assertions: BTreeMap<String, bool>,
    /// The promises of its flags, each with whether a run has tested it.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) promises: BTreeMap<TestablePromise, bool>,
    /// What was left out on purpose.
    pub(crate) left_out: BTreeSet<String>,
    /// How many runs have left out each of these. It lacks what the search itself has left out.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) left_out_by: BTreeMap<String, u32>,
    /// The number of runs that `left_out_by` and `rules` cover.
    pub(crate) judged_runs: u32,
    /// How the rules have fared in those runs.
    pub(crate) rules: RuleTally,
    #[serde(skip_serializing_if = "CrashTurns::is_empty")]
    pub(crate) crash_turns: CrashTurns,
    /// The results of all recordings of the crash test. Their paths start where those of the runs do.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) crashes: Option<CrashResults>,
    /// The recordings of the crash test that have no verdict, each by its number, with a phrase for the report.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) recordings_left_out: BTreeSet<(usize, String)>,
    /// Whether a turn of the crash test has been due, and nothing but time keeps it from trying states.
    pub(crate) expects_crash_states: bool,
    /// Whether a run has not recovered, and neither has a repetition of it.
    pub(crate) fails_to_recover: bool,
    /// The runs that the search must still make. It cannot pass before that.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) due: Vec<Repetition>,
}

/// How the runs with one kind of fault have ended.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub(crate) struct RunsOfKind {
    /// Whether the user has asked for the kind by its name.
    pub(crate) is_named: bool,
    pub(crate) decided: u32,
    pub(crate) undecided: u32,
}

impl RunsOfKind {
    /// A kind that the user has named, before its first run.
    pub(crate) const NAMED: RunsOfKind = RunsOfKind { is_named: true, decided: 0, undecided: 0 };

    /// Whether the runs come to no verdict, or the kind was named and has had none.
    fn is_untested(&self) -> bool {
        if self.decided == 0 {
            self.is_named || self.undecided >= UNDECIDED_OF_ALL
        } else {
            self.undecided >= UNDECIDED_OF_MOST && self.undecided > self.decided
        }
    }
}

/// Runs without a verdict. They may hide a bug, such as a node that hangs when it starts.
#[derive(Serialize, Deserialize)]
pub(crate) struct UndecidedRuns {
    pub(crate) runs: u32,
    /// The directory of the first.
    pub(crate) run: String,
    /// Why the first has no verdict.
    pub(crate) headline: String,
    /// Its other findings that are not valid.
    #[serde(default)]
    pub(crate) findings: Vec<String>,
    /// The directories of the others that are kept.
    #[serde(default)]
    pub(crate) kept: Vec<String>,
}

impl UndecidedRuns {
    pub(crate) fn one(run: String, headline: String) -> Self {
        UndecidedRuns { runs: 1, run, headline, findings: Vec::new(), kept: Vec::new() }
    }
}

/// How the plan of a faster run did at normal speed.
#[derive(Serialize, Deserialize)]
pub(crate) struct NormalSpeedResult {
    pub(crate) summary: String,
    /// The directory of a failing run.
    pub(crate) run: Option<String>,
}

/// The result of `shrink` for a violation.
#[derive(Serialize, Deserialize)]
pub(crate) struct ShrinkResult {
    /// Its directory.
    pub(crate) run: String,
    /// Its faults, and how often they fail.
    pub(crate) summary: String,
    pub(crate) faults: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) disk: Option<DiskModel>,
    /// Whether further runs have shown that it fails often.
    #[serde(default)]
    pub(crate) is_confirmed: bool,
}

/// What `--known` can name of a variant.
pub(crate) fn signature(variant: &Variant) -> Signature {
    Signature { symptom: variant.symptom.clone(), impacts: variant.certain_impacts() }
}

/// The entry of a cause in a map by the names of variants.
pub(crate) fn of_cause<'a, T>(map: &'a BTreeMap<String, T>, cause: &Cause<'_>) -> Option<&'a T> {
    cause.variants.iter().find_map(|variant| map.get(&variant.name()))
}

impl SearchResults {
    pub fn causes(&self) -> Vec<Cause<'_>> {
        self.explored.variants.causes()
    }

    /// For each cause that is neither known nor shrunk yet, the variant with its smallest run.
    pub(crate) fn to_shrink(&self) -> Vec<Variant> {
        self.unshrunk_causes().map(|cause| cause.variants[0].clone()).collect()
    }

    /// The same, without the causes that were repeated at normal speed.
    pub(crate) fn to_repeat_at_normal_speed(&self) -> Vec<Variant> {
        self.unshrunk_causes()
            .filter(|cause| of_cause(&self.explored.at_normal_speed, cause).is_none())
            .map(|cause| cause.variants[0].clone())
            .collect()
    }

    fn unshrunk_causes(&self) -> impl Iterator<Item = Cause<'_>> {
        self.causes().into_iter().filter(|cause| {
            let is_known =
                cause.variants.iter().all(|variant| signature(variant).is_known(&self.explored.known));
            let is_shrunk = of_cause(&self.explored.shrunk, cause).is_some();
            !is_known && !is_shrunk
        })
    }

    /// The kinds of fault that the search has not tested, although it should have.
    pub(crate) fn untested(&self) -> impl Iterator<Item = (&String, &RunsOfKind)> {
        self.explored.runs_of_kinds.iter().filter(|(_, runs)| runs.is_untested())
    }

    pub(crate) fn untested_promises(&self) -> impl Iterator<Item = &TestablePromise> {
        self.explored.promises.iter().filter(|(_, is_tested)| !**is_tested).map(|(promise, _)| promise)
    }

    /// Whether violations have ended all runs before any fault took effect.
    pub(crate) fn lacks_faults(&self) -> bool {
        let kinds = &self.explored.kinds;
        let has_violation = !self.explored.variants.all.is_empty();
        let has_faults = !kinds.is_empty();
        has_violation && has_faults && kinds.values().all(|runs| *runs == 0)
    }

    pub(crate) fn is_mostly_decided(&self) -> bool {
        self.counts.share().is_representative(self.counts.undecided)
    }

    /// Whether the absence of new violations means something.
    pub(crate) fn is_conclusive(&self) -> bool {
        let has_tested_enough = self.untested().next().is_none()
            && self.untested_promises().next().is_none()
            && !self.lacks_faults()
            && !self.is_too_narrow()
            && !self.lacks_crash_states();
        let has_open_questions =
            !self.explored.due.is_empty() || self.explored.fails_to_recover || self.has_failed_restart();
        self.is_mostly_decided() && has_tested_enough && !has_open_questions
    }

    /// Whether the time of the crash test has not sufficed for one state that had something to lose.
    pub(crate) fn lacks_crash_states(&self) -> bool {
        self.explored.expects_crash_states
            && self.explored.crashes.as_ref().is_none_or(CrashResults::lacks_states)
    }

    /// Whether a start without a crash has failed in the crash test. Either the system or its manifest is at fault.
    pub(crate) fn has_failed_restart(&self) -> bool {
        self.explored.crashes.as_ref().is_some_and(CrashResults::has_failed_control)
    }

    /// The directories of all runs that the results name.
    pub(crate) fn runs_mut(&mut self) -> Vec<&mut String> {
        let mut runs = Vec::new();
        for variant in &mut self.explored.variants.all {
            runs.extend(&mut variant.kept);
            runs.push(&mut variant.smallest.run);
        }
        for undecided in self.explored.undecided.values_mut() {
            runs.extend(&mut undecided.kept);
            runs.push(&mut undecided.run);
        }
        runs.extend(self.explored.shrunk.values_mut().map(|shrunk| &mut shrunk.run));
        runs.extend(self.explored.at_normal_speed.values_mut().filter_map(|repeated| repeated.run.as_mut()));
        runs
    }

    /// Begins the paths of all runs with the directory of the search, so that several parts can be merged.
    pub(crate) fn locate(&mut self, dir: &Path) {
        for run in self.runs_mut() {
            *run = dir.join(&*run).display().to_string();
        }
        self.explored.crashes = self.explored.crashes.take().map(|crashes| crashes.located(dir));
    }

    /// Adds another part of the search.
    pub(crate) fn merge(&mut self, other: SearchResults) {
        self.explored.merge(other.explored);
        self.counts.merge(other.counts);
    }
}

impl Exploration {
    /// Counts runs that these findings left undecided. Returns whether they are among the first, which are kept.
    pub(crate) fn add_undecided(&mut self, findings: String, more: UndecidedRuns) -> bool {
        let Some(known) = self.undecided.get_mut(&findings) else {
            self.undecided.insert(findings, more);
            return true;
        };
        known.runs = known.runs.saturating_add(more.runs);
        let is_kept = 1 + known.kept.len() < KEPT_RUNS;
        if is_kept {
            known.kept.push(more.run);
        }
        is_kept
    }

    pub(crate) fn add_runs_of_kind(&mut self, kind: String, more: RunsOfKind) {
        let known = self.runs_of_kinds.entry(kind).or_default();
        known.is_named |= more.is_named;
        known.decided = known.decided.saturating_add(more.decided);
        known.undecided = known.undecided.saturating_add(more.undecided);
    }

    pub(crate) fn add_assertions(&mut self, assertions: impl IntoIterator<Item = (String, bool)>) {
        for (name, is_covered) in assertions {
            *self.assertions.entry(name).or_default() |= is_covered;
        }
    }

    fn merge(&mut self, other: Exploration) {
        self.independent_runs = self.independent_runs.saturating_add(other.independent_runs);
        self.judged_runs = self.judged_runs.saturating_add(other.judged_runs);
        add_counts(&mut self.kinds, other.kinds);
        self.futile_kinds.extend(other.futile_kinds);
        self.used_up_ms = self.used_up_ms.max(other.used_up_ms);
        for (kind, runs) in other.runs_of_kinds {
            self.add_runs_of_kind(kind, runs);
        }
        // The parts see nearly the same events, and aim their faults at different ones.
        let seen = self.events.0.max(other.events.0);
        let aimed_at = self.events.1.saturating_add(other.events.1);
        self.events = (seen, aimed_at.min(seen));
        self.remarks.extend(other.remarks);
        self.sweep.merge(other.sweep);
        self.variants.merge(other.variants);
        self.shrunk.extend(other.shrunk);
        self.at_normal_speed.extend(other.at_normal_speed);
        for (findings, undecided) in other.undecided {
            self.add_undecided(findings, undecided);
        }
        self.add_assertions(other.assertions);
        for (promise, is_tested) in other.promises {
            *self.promises.entry(promise).or_default() |= is_tested;
        }
        self.left_out.extend(other.left_out);
        add_counts(&mut self.left_out_by, other.left_out_by);
        self.rules.merge(other.rules);
        self.crashes = match (self.crashes.take(), other.crashes) {
            (Some(ours), Some(theirs)) => Some(ours.joined(theirs)),
            (ours, theirs) => ours.or(theirs),
        };
        self.recordings_left_out.extend(other.recordings_left_out);
        self.expects_crash_states |= other.expects_crash_states;
        self.fails_to_recover |= other.fails_to_recover;
        self.due.extend(other.due);
    }
}

fn add_counts(counts: &mut BTreeMap<String, u32>, more: BTreeMap<String, u32>) {
    for (name, runs) in more {
        let count = counts.entry(name).or_default();
        *count = count.saturating_add(runs);
    }
}
