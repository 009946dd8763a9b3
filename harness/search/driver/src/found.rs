//! The results of a search, or of a part of one, and their file.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use ordeal_campaign::internal::{Cause, KEPT_RUNS, KnownCause, Swept, Variants};
use ordeal_campaign::{Failures, Shard, Violations};
use ordeal_core::internal::DiskModel;
use ordeal_engine::campaign::kind::Kind;
use ordeal_engine::campaign::results::{Format, Header, is_same, portable};
use ordeal_engine::campaign::rules::RuleTally;
use ordeal_engine::campaign::{journal, shard, tested};
use ordeal_engine::error::{Result, usage};
use ordeal_engine::stored::{folder, saved};
use ordeal_runner::RunDir;
use ordeal_workloads::internal::has_pattern;
use serde::{Deserialize, Serialize, Serializer};
use serde_json::{Value, json};

use super::coverage::{Lacking, Scenarios};
use super::entry::Entry;

/// So many undecided runs with a kind of fault show that it is no accident: if none is decided, and if fewer are.
const UNDECIDED_OF_ALL: u32 = 3;
const UNDECIDED_OF_MOST: u32 = 5;

#[derive(Default)]
pub struct Found {
    /// The arguments of the search.
    pub(crate) what: String,
    pub(crate) shard: Option<Shard>,
    /// How long the search took.
    pub(super) seconds: u64,
    /// Whether it has used its budget, and was neither interrupted nor killed.
    pub(crate) is_finished: bool,
    pub violations: Violations,
    pub(super) explored: Explored,
}

/// What the search has tried, and what it knows about its failures.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Explored {
    /// The decided runs that were drawn at random. Only they bound the failure rate.
    pub(super) independent_runs: u32,
    /// The faults of the search, in the syntax of `--faults`.
    pub(super) schedule: String,
    /// In how many runs each kind of fault took effect.
    pub(super) kinds: BTreeMap<String, u32>,
    /// How the runs ended in which each kind of fault was planned.
    pub(super) attempts: BTreeMap<String, Attempts>,
    /// The number of events that were seen, and of those at which a fault was aimed.
    pub(super) events: (usize, usize),
    #[serde(skip_serializing_if = "Scenarios::is_empty")]
    pub(super) scenarios: Scenarios,
    pub(super) sweep: Swept,
    pub(super) lacking: Lacking,
    /// The largest budget that it has used up, as far as further runs fit into it.
    pub(super) used_up_ms: u64,
    /// The violations that do not make it fail.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) known: BTreeSet<KnownCause>,
    pub(super) failures: Failures,
    pub(super) variants: Variants,
    /// By the name of a variant.
    pub(super) shrunk: BTreeMap<String, Shrunk>,
    /// By the name of a variant: the violations of faster runs that were not shrunk.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) at_normal_speed: BTreeMap<String, Repeated>,
    /// By the findings that left them undecided.
    pub(super) undecided: BTreeMap<String, Undecided>,
    /// The system's assertions that need a result in some run, each with whether it had it.
    pub(super) assertions: BTreeMap<String, bool>,
    /// What was left out on purpose.
    pub(super) left_out: BTreeSet<String>,
    /// How many runs have left out each of these. It lacks what the search itself has left out.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) left_out_by: BTreeMap<String, u32>,
    /// The runs that were judged since those are counted.
    pub(super) judged_runs: u32,
    /// How the rules have fared in them.
    pub(super) rules: RuleTally,
    /// The time of the search at which its crash test began.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) crashes_from_s: Option<u64>,
    /// Its paths start where those of the runs do.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) crashes: Option<ordeal_crash_test::Found>,
}

#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub(super) struct Attempts {
    /// Whether the user has asked for the kind by its name.
    pub(super) is_named: bool,
    pub(super) decided: u32,
    pub(super) undecided: u32,
}

/// Runs without a verdict. They may hide a bug, such as a node that hangs when it starts.
#[derive(Serialize, Deserialize)]
pub(super) struct Undecided {
    pub(super) runs: u32,
    /// The directory of the first, and its reason.
    pub(super) run: String,
    pub(super) headline: String,
    /// Its other findings that are not valid.
    #[serde(default)]
    pub(super) findings: Vec<String>,
    /// The directories of the others that are kept.
    #[serde(default)]
    pub(super) kept: Vec<String>,
}

/// How the plan of a faster run did at normal speed.
#[derive(Serialize, Deserialize)]
pub(super) struct Repeated {
    pub(super) summary: String,
    /// The directory of a failing run.
    pub(super) run: Option<String>,
}

/// The result of `shrink` for a violation.
#[derive(Serialize, Deserialize)]
pub(super) struct Shrunk {
    /// Its directory.
    pub(super) run: String,
    /// Its faults, and how often they fail.
    pub(super) summary: String,
    pub(super) faults: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) disk: Option<DiskModel>,
    /// Whether further runs have shown that it fails often.
    #[serde(default)]
    pub(super) is_confirmed: bool,
}

/// The entry of a cause in a map by the names of variants.
pub(super) fn of_cause<'a, T>(map: &'a BTreeMap<String, T>, cause: &Cause<'_>) -> Option<&'a T> {
    cause.variants.iter().find_map(|variant| map.get(&variant.name()))
}

fn add_counts(ours: &mut BTreeMap<String, u32>, theirs: BTreeMap<String, u32>) {
    for (name, runs) in theirs {
        ours.entry(name).and_modify(|ours| *ours = ours.saturating_add(runs)).or_insert(runs);
    }
}

impl Serialize for Found {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Found { what, shard, seconds, is_finished, violations, explored } = self;
        let all = json!({
            "what": what, "shard": shard.map(|shard| shard.to_string()), "seconds": seconds, "finished": is_finished,
            "found": violations.to_json(), "explored": explored,
        });
        all.serialize(serializer)
    }
}

impl Format for Found {
    const KIND: Kind = Kind { command: "search", noun: "search", file: "search.json", subfolder: None };
    type Entry = Entry;

    fn read(dir: &Path) -> Result<Option<Found>> {
        let Some(text) = folder::read(dir, Self::KIND.file)? else { return Ok(None) };
        let file = dir.join(Self::KIND.file);
        let mut found = Found::parse(&text).ok_or_else(|| folder::damaged(&file))?;
        if let Some(run) = found.runs_mut().find(|run| !folder::is_plain_name(run)) {
            return usage(format!("{} is damaged: the run `{run}` is not in its folder", file.display()));
        }
        found.explored.variants.complete(&found.violations, &found.explored.failures);
        if found.explored.rules.is_empty() && found.violations.failed > 0 {
            found.recall_broken_rules(dir);
        }
        Ok(Some(found))
    }

    fn header(&self) -> Header {
        let &Found { shard, seconds, is_finished, .. } = self;
        Header { what: self.what.clone(), shard, seconds, is_finished, known: self.explored.known.clone() }
    }

    fn set_header(&mut self, header: Header) {
        self.what = header.what;
        self.shard = header.shard;
        self.seconds = header.seconds;
        self.is_finished = header.is_finished;
        self.explored.known = header.known;
    }

    fn has_cases(&self) -> bool {
        self.violations.runs > 0 || self.explored.crashes.as_ref().is_some_and(Format::has_cases)
    }

    /// The target may have moved, if its digests are known.
    fn continuing(self, earlier: Self, dir: &Path) -> Result<Self> {
        let is_moved = portable(&earlier.what) == portable(&self.what) && dir.join(tested::FILE).exists();
        if !(is_same(&earlier.what, &self.what) || is_moved) || earlier.explored.schedule.is_empty() {
            return Self::KIND.refuse(dir);
        }
        shard::expect_same(earlier.shard, self.shard, dir).map(|()| earlier)
    }
}

impl Found {
    fn parse(text: &str) -> Option<Found> {
        let value: Value = serde_json::from_str(text).ok()?;
        let violations = Violations::from_json(&value["found"])?;
        // Earlier versions drew all runs at random.
        let earlier = Explored { independent_runs: violations.runs, ..Explored::default() };
        let mut explored = Option::deserialize(&value["explored"]).ok()?.unwrap_or(earlier);
        if explored.judged_runs == 0 {
            // It is not known of how many runs they are a part.
            explored.left_out_by.clear();
        }
        Some(Found {
            what: value["what"].as_str()?.to_owned(),
            shard: value["shard"].as_str().map(shard::parse).transpose().ok()?,
            seconds: value["seconds"].as_u64()?,
            is_finished: value["finished"].as_bool().unwrap_or(true),
            violations,
            explored,
        })
    }

    /// Earlier releases recorded only the anomalies of each run. Their rules depend on the workload of a kept plan.
    fn recall_broken_rules(&mut self, dir: &Path) {
        let mut kept = self.explored.variants.0.iter().map(|it| RunDir::open(&dir.join(&it.smallest.run)));
        let plan = kept.find_map(|run| {
            saved::expect_regular(&run).ok()?;
            ordeal_planner::read_plan(&run.plan()).ok()
        });
        let workload = plan.as_ref().map(|plan| plan.workload.as_str());
        for entry in journal::read::<Entry>(dir).unwrap_or_default() {
            self.explored.rules.add(entry.broken_rules(workload, plan.as_ref().is_some_and(has_pattern)));
        }
    }

    /// The directories of all runs that it names.
    fn runs_mut(&mut self) -> impl Iterator<Item = &mut String> {
        let Explored { variants, shrunk, undecided, at_normal_speed, .. } = &mut self.explored;
        let smallest = self.violations.found.iter_mut().map(|violation| &mut violation.smallest.run);
        smallest
            .chain(variants.0.iter_mut().flat_map(|it| it.kept.iter_mut().chain([&mut it.smallest.run])))
            .chain(undecided.values_mut().flat_map(|it| it.kept.iter_mut().chain([&mut it.run])))
            .chain(shrunk.values_mut().map(|shrunk| &mut shrunk.run))
            .chain(at_normal_speed.values_mut().flat_map(|repeated| &mut repeated.run))
    }

    /// Makes the paths of its runs relative to the folder that has this directory of the search.
    pub(crate) fn locate(&mut self, dir: &Path) {
        self.runs_mut().for_each(|run| *run = dir.join(&*run).display().to_string());
        self.explored.crashes = self.explored.crashes.take().map(|crashes| crashes.located(dir));
    }

    /// Adds another part of the search.
    pub(crate) fn merge(&mut self, other: Found) {
        let ours = &mut self.explored;
        let theirs = other.explored;
        ours.independent_runs = ours.independent_runs.saturating_add(theirs.independent_runs);
        add_counts(&mut ours.kinds, theirs.kinds);
        theirs.attempts.into_iter().for_each(|(kind, attempts)| ours.add_attempts(kind, attempts));
        // Parts see nearly the same events, and strike at different ones.
        let known = ours.events.0.max(theirs.events.0);
        ours.events = (known, ours.events.1.saturating_add(theirs.events.1).min(known));
        ours.scenarios.merge(theirs.scenarios);
        ours.sweep.merge(theirs.sweep);
        ours.failures.merge(theirs.failures);
        ours.variants.merge(theirs.variants);
        ours.shrunk.extend(theirs.shrunk);
        ours.at_normal_speed.extend(theirs.at_normal_speed);
        ours.add_assertions(theirs.assertions);
        ours.crashes =
            ours.crashes.take().into_iter().chain(theirs.crashes).reduce(ordeal_crash_test::Found::joined);
        ours.left_out.extend(theirs.left_out);
        add_counts(&mut ours.left_out_by, theirs.left_out_by);
        ours.rules.merge(theirs.rules);
        ours.judged_runs = ours.judged_runs.saturating_add(theirs.judged_runs);
        for (findings, undecided) in theirs.undecided {
            _ = ours.add_undecided(findings, undecided);
        }
        self.violations.merge(other.violations);
    }

    pub(super) fn causes(&self) -> Vec<Cause<'_>> {
        self.explored.variants.causes(&self.violations, &self.explored.failures)
    }

    pub(super) fn is_known(&self, cause: &Cause<'_>) -> bool {
        KnownCause::cover(&self.explored.known, cause)
    }

    /// The kinds of fault that the search has not tested: their runs come to no verdict, or they were named and had none.
    pub(super) fn untested(&self) -> impl Iterator<Item = (&String, &Attempts)> {
        self.explored.attempts.iter().filter(|(_, it)| match it.decided {
            0 => it.is_named || it.undecided >= UNDECIDED_OF_ALL,
            _ => it.undecided >= UNDECIDED_OF_MOST && it.undecided > it.decided,
        })
    }

    /// Whether violations have ended all runs before any fault took effect.
    pub(super) fn lacks_faults(&self) -> bool {
        let kinds = &self.explored.kinds;
        !self.violations.found.is_empty() && !kinds.is_empty() && kinds.values().all(|runs| *runs == 0)
    }

    pub(super) fn is_mostly_decided(&self) -> bool {
        self.violations.share().is_representative(self.violations.undecided)
    }

    /// Whether the absence of new violations means something.
    pub(super) fn is_conclusive(&self) -> bool {
        self.is_mostly_decided() && self.untested().next().is_none() && !self.lacks_faults()
    }
}

impl Explored {
    /// Counts runs that these findings left undecided. Returns whether they are among the first, which are kept.
    pub(super) fn add_undecided(&mut self, findings: String, more: Undecided) -> bool {
        let Some(known) = self.undecided.get_mut(&findings) else {
            self.undecided.insert(findings, more);
            return true;
        };
        known.runs = known.runs.saturating_add(more.runs);
        let is_kept = 1 + known.kept.len() < KEPT_RUNS;
        known.kept.extend(is_kept.then_some(more.run));
        is_kept
    }

    pub(super) fn add_attempts(&mut self, kind: String, more: Attempts) {
        let known = self.attempts.entry(kind).or_default();
        known.is_named |= more.is_named;
        known.decided = known.decided.saturating_add(more.decided);
        known.undecided = known.undecided.saturating_add(more.undecided);
    }

    pub(super) fn add_assertions(&mut self, assertions: impl IntoIterator<Item = (String, bool)>) {
        for (name, is_covered) in assertions {
            *self.assertions.entry(name).or_default() |= is_covered;
        }
    }
}
