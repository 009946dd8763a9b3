//! The results of a search, or of a part of one, as a file and as text.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use ordeal_campaign::{Failures, Shard, Share, Violation, Violations};
use ordeal_report::{count, shell_word};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::error::Result;
use crate::exit::Exit;
use crate::quote::argument;
use crate::{saved, shard};

/// The file in the directory of a search.
pub(crate) const FILE: &str = "search.json";

#[derive(Default)]
pub struct Found {
    /// Identifies the search; equal in all its parts.
    pub(crate) what: String,
    pub(crate) shard: Option<Shard>,
    /// How long the search took.
    pub(super) seconds: u64,
    pub violations: Violations,
    pub(super) explored: Explored,
}

/// What the search has tried, and what it knows about its failures.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Explored {
    /// The decided runs that were drawn at random. Only they bound the failure rate.
    pub(super) independent_runs: u32,
    /// The faults of the search, in the syntax of `--faults`.
    pub(super) schedule: String,
    /// In how many runs each kind of fault took effect.
    pub(super) kinds: BTreeMap<String, u32>,
    /// The number of events that were seen, and of those at which a fault was aimed.
    pub(super) events: (usize, usize),
    pub(super) failures: Failures,
    /// By anomaly.
    pub(super) shrunk: BTreeMap<String, Shrunk>,
    /// By anomaly: the violations of faster runs that were not shrunk.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) at_normal_speed: BTreeMap<String, Repeated>,
    /// By the finding that left them undecided.
    #[serde(default)]
    pub(super) undecided: BTreeMap<String, Undecided>,
    /// The system's assertions that need a result in some run, each with whether it had it.
    #[serde(default)]
    pub(super) assertions: BTreeMap<String, bool>,
}

/// Runs without a verdict. They may hide a bug, such as a node that hangs when it starts.
#[derive(Serialize, Deserialize)]
pub(super) struct Undecided {
    pub(super) runs: u32,
    /// The directory of the first, and its reason.
    pub(super) run: String,
    pub(super) headline: String,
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
    /// Whether further runs have shown that it fails often.
    #[serde(default)]
    pub(super) is_confirmed: bool,
}

impl Found {
    pub(super) fn save(&self, dir: &Path) -> Result<()> {
        let Found { what, shard, seconds, violations, explored } = self;
        let shard = shard.map(|shard| shard.to_string());
        let found = violations.to_json();
        let all =
            json!({ "what": what, "shard": shard, "seconds": seconds, "found": found, "explored": explored });
        saved::replace(&dir.join(FILE), format!("{all:#}\n").as_bytes())
    }

    /// Reads what [`Found::save`] wrote; `None` if it is something else.
    pub(crate) fn read(text: &str) -> Option<Found> {
        let value: Value = serde_json::from_str(text).ok()?;
        let violations = Violations::from_json(&value["found"])?;
        // Earlier versions drew all runs at random.
        let earlier = Explored { independent_runs: violations.runs, ..Explored::default() };
        Some(Found {
            what: value["what"].as_str()?.to_owned(),
            shard: value["shard"].as_str().map(shard::parse).transpose().ok()?,
            seconds: value["seconds"].as_u64()?,
            violations,
            explored: Option::deserialize(&value["explored"]).ok()?.unwrap_or(earlier),
        })
    }

    /// Makes the paths of its runs relative to the folder that has this directory of the search.
    pub(crate) fn locate(&mut self, dir: &Path) {
        let smallest = self.violations.found.iter_mut().map(|violation| &mut violation.smallest.run);
        let shrunk = self.explored.shrunk.values_mut().map(|shrunk| &mut shrunk.run);
        let undecided = self.explored.undecided.values_mut().map(|undecided| &mut undecided.run);
        let repeated = self.explored.at_normal_speed.values_mut().flat_map(|repeated| &mut repeated.run);
        for run in smallest.chain(shrunk).chain(undecided).chain(repeated) {
            *run = dir.join(&*run).display().to_string();
        }
    }

    /// Adds another part of the search.
    pub(crate) fn merge(&mut self, other: Found) {
        let ours = &mut self.explored;
        let theirs = other.explored;
        ours.independent_runs = ours.independent_runs.saturating_add(theirs.independent_runs);
        for (kind, runs) in theirs.kinds {
            ours.kinds.entry(kind).and_modify(|ours| *ours = ours.saturating_add(runs)).or_insert(runs);
        }
        // Parts see nearly the same events, and strike at different ones.
        let known = ours.events.0.max(theirs.events.0);
        ours.events = (known, ours.events.1.saturating_add(theirs.events.1).min(known));
        ours.failures.merge(theirs.failures);
        ours.shrunk.extend(theirs.shrunk);
        ours.at_normal_speed.extend(theirs.at_normal_speed);
        ours.add_assertions(theirs.assertions);
        for (finding, undecided) in theirs.undecided {
            _ = ours.add_undecided(finding, undecided);
        }
        self.violations.merge(other.violations);
    }

    /// The violations that occur together, the most frequent of each group first.
    pub(super) fn groups(&self) -> Vec<Vec<&Violation>> {
        self.explored.failures.group(&self.violations)
    }

    /// All violations with their smallest runs, which are in this directory, and what was tried.
    pub fn text(&self, dir: &Path) -> String {
        let Violations { runs, undecided, .. } = &self.violations;
        let groups = self.groups();
        let share = self.violations.share();
        let independent = Share { hits: 0, runs: self.explored.independent_runs };
        let undecided =
            if *undecided > 0 { format!(" {undecided} more runs were undecided.") } else { String::new() };
        let first = match (groups.len() as u64, runs) {
            (0, 0) => format!("No run came to a verdict.{undecided}"),
            (0, _) if self.exit() == Exit::Undecided => {
                format!("{share} runs fail.{undecided} That is too many to call the search a pass.")
            }
            (0, _) if independent.runs == 0 => format!("{share} runs fail.{undecided}"),
            (0, _) => format!(
                "{share} runs fail; by the {} drawn at random, the failure rate is {}.{undecided}",
                independent.runs,
                independent.in_words()
            ),
            (distinct, _) => {
                format!("{} in {runs} runs; {share} fail.{undecided}", count(distinct, "distinct violation"))
            }
        };
        let groups: String = groups.iter().map(|group| self.group_text(group, dir)).collect();
        let reasons = self.explored.undecided.values().map(|Undecided { runs, run, headline }| {
            format!(
                "\nUndecided in {}, such as {}\n   {headline}\n",
                count((*runs).into(), "run"),
                argument(dir.join(run))
            )
        });
        let explored = self.explored.text() + &self.explored.assertions_text();
        format!("{first}\n{groups}{}{explored}", reasons.collect::<String>())
    }

    fn group_text(&self, group: &[&Violation], dir: &Path) -> String {
        let Violation { anomaly, runs, smallest, .. } = group[0];
        let first_s = group.iter().map(|violation| violation.first_s).min().unwrap_or(0);
        let mut lines = vec![smallest.headline.clone()];
        let others: Vec<String> = group[1..].iter().map(|other| format!("`{}`", other.anomaly)).collect();
        lines.extend((!others.is_empty()).then(|| format!("occurs together with {}", others.join(", "))));
        if let Some(Repeated { summary, run }) = self.explored.at_normal_speed.get(anomaly) {
            let see = run.as_ref().map(|run| format!("; see {}", argument(dir.join(run))));
            lines.push(format!("found with --speed; {summary}{}", see.unwrap_or_default()));
        }
        let needed = match self.explored.shrunk.get(anomaly) {
            Some(Shrunk { run, summary, faults, is_confirmed }) => {
                lines.push(format!("{summary} See {}", argument(dir.join(run))));
                Some((if *is_confirmed { "needs" } else { "not confirmed, but seen with" }, faults.clone()))
            }
            None => {
                let faults = count(smallest.faults, "fault");
                let load_s = smallest.load_ms as f64 / 1e3;
                let run = argument(dir.join(&smallest.run));
                lines.push(format!("smallest plan: {faults}, {load_s:.1} s of load; ordeal shrink {run}"));
                self.explored.failures.common_faults(anomaly).map(|faults| ("every failing run had", faults))
            }
        };
        if let Some((words, faults)) = needed.filter(|(_, faults)| !faults.is_empty()) {
            let faults = Vec::from_iter(faults);
            let without = shell_word(&format!("{}; -{}", self.explored.schedule, faults.join(", -")));
            lines.push(format!("{words} {}; to leave that out: --faults {without}", faults.join(", ")));
        }
        let lines: String = lines.iter().map(|line| format!("   {line}\n")).collect();
        format!("\n`{anomaly}` in {}, first after {first_s} s\n{lines}", count((*runs).into(), "run"))
    }

    pub fn exit(&self) -> Exit {
        match &self.violations {
            all if !all.found.is_empty() => Exit::Violation,
            all if all.share().is_representative(all.undecided) => Exit::Valid,
            _ => Exit::Undecided,
        }
    }
}

impl Explored {
    /// Counts runs that this finding left undecided. Returns whether they are the first.
    pub(super) fn add_undecided(&mut self, finding: String, more: Undecided) -> bool {
        if let Some(known) = self.undecided.get_mut(&finding) {
            known.runs = known.runs.saturating_add(more.runs);
            return false;
        }
        self.undecided.insert(finding, more);
        true
    }

    pub(super) fn add_assertions(&mut self, assertions: impl IntoIterator<Item = (String, bool)>) {
        for (name, is_covered) in assertions {
            *self.assertions.entry(name).or_default() |= is_covered;
        }
    }

    fn assertions_text(&self) -> String {
        let uncovered = self.assertions.iter().filter(|(_, is_covered)| !**is_covered);
        let lines: String = uncovered.map(|(name, _)| format!("   {name}\n")).collect();
        if lines.is_empty() {
            lines
        } else {
            format!("\nAssertions that no run has reached, or made true:\n{lines}")
        }
    }

    fn text(&self) -> String {
        if self.kinds.is_empty() {
            return String::new();
        }
        let (tried, untried): (Vec<_>, Vec<_>) = self.kinds.iter().partition(|(_, runs)| **runs > 0);
        let tried: Vec<String> = tried.iter().map(|(kind, runs)| format!("{kind} {runs}")).collect();
        let untried: Vec<&str> = untried.iter().map(|(kind, _)| kind.as_str()).collect();
        let (known, struck) = self.events;
        let mut text = format!(
            "\nRuns by kind of fault: {}.\n",
            if tried.is_empty() { "none".into() } else { tried.join(", ") }
        );
        if !untried.is_empty() {
            text += &format!("Not yet tried: {}.\n", untried.join(", "));
        }
        text + &format!(
            "Faults were aimed at {struck} of {known} events seen (log lines, calls on files, elections).\n"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_reason_for_no_verdict_is_shown_with_its_first_run() {
        let mut explored = Explored::default();
        let runs = [("recovery", "3"), ("faults", "4"), ("recovery", "7")];
        let are_kept = runs.map(|(finding, run)| {
            let undecided = Undecided { runs: 1, run: run.to_owned(), headline: format!("{finding}: why") };
            explored.add_undecided(finding.to_owned(), undecided)
        });
        assert_eq!(are_kept, [true, true, false]);
        let found = Found { explored, ..Found::default() };
        let text = found.text(Path::new("search"));
        assert!(text.contains("Undecided in 2 runs, such as search/3\n   recovery: why\n"), "{text}");
    }
}
