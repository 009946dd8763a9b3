//! Reads and writes `search.json`. The files of all earlier releases must still open.

use std::path::Path;

use ordeal_core::Plan;
use ordeal_engine::campaign::kind::Kind;
use ordeal_engine::campaign::results::{Format, Header, portable};
use ordeal_engine::campaign::{journal, shard};
use ordeal_engine::error::{Result, usage};
use ordeal_engine::stored::{folder, saved};
use ordeal_runner::RunDir;
use ordeal_search_decisions::Violations;
use ordeal_workloads::has_pattern;
use serde::{Deserialize, Serialize, Serializer};
use serde_json::{Value, json};

use crate::journal::JournalEntry;
use crate::repetitions::Repetition;
use crate::results::{Exploration, SearchResults};

impl Serialize for SearchResults {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let file = json!({
            "what": self.what,
            "shard": self.shard.map(|shard| shard.to_string()),
            "seconds": self.seconds,
            "finished": self.is_finished,
            "found": self.violations,
            "explored": self.explored,
        });
        file.serialize(serializer)
    }
}

impl Format for SearchResults {
    const KIND: Kind = Kind { command: "search", noun: "search", file: "search.json", subfolder: None };
    type Entry = JournalEntry;

    fn read(dir: &Path) -> Result<Option<Self>> {
        let Some(text) = folder::read(dir, Self::KIND.file)? else { return Ok(None) };
        let file = dir.join(Self::KIND.file);
        let mut results = parse(&text).ok_or_else(|| folder::damaged(&file))?;
        if let Some(run) = results.runs_mut().into_iter().find(|run| !folder::is_plain_name(run)) {
            return usage(format!("{} is damaged: the run `{run}` is not in its folder", file.display()));
        }
        results.explored.variants.complete(&results.violations, &results.explored.failures);
        if results.explored.rules.is_empty() && results.violations.failed > 0 {
            recall_broken_rules(&mut results.explored, dir);
        }
        Ok(Some(results))
    }

    fn header(&self) -> Header {
        Header {
            what: self.what.clone(),
            shard: self.shard,
            seconds: self.seconds,
            is_finished: self.is_finished,
            known: self.explored.known.clone(),
        }
    }

    fn set_header(&mut self, header: Header) {
        self.what = header.what;
        self.shard = header.shard;
        self.seconds = header.seconds;
        self.is_finished = header.is_finished;
        self.explored.known = header.known;
    }

    /// A search that only owes retries has tested nothing, and begins again with its whole budget.
    fn has_cases(&self) -> bool {
        self.violations.runs > 0
            || self.explored.crashes.as_ref().is_some_and(Format::has_cases)
            || self.explored.due.iter().any(Repetition::follows_evidence)
    }

    fn continuing(self, earlier: Self, dir: &Path) -> Result<Self> {
        // The target may have moved; its digests show whether it is the same.
        if portable(&earlier.what) != portable(&self.what) {
            return Self::KIND.refuse(dir);
        }
        shard::expect_same(earlier.shard, self.shard, dir)?;
        Ok(earlier)
    }
}

fn parse(text: &str) -> Option<SearchResults> {
    let file: Value = serde_json::from_str(text).ok()?;
    let violations = Violations::deserialize(&file["found"]).ok()?;
    let mut explored = match &file["explored"] {
        // Earlier releases drew all runs at random.
        Value::Null => Exploration { independent_runs: violations.runs, ..Exploration::default() },
        explored => Exploration::deserialize(explored).ok()?,
    };
    if explored.judged_runs == 0 {
        // These counts mean nothing without the number of runs that they are a part of.
        explored.left_out_by.clear();
    }
    let shard = match file["shard"].as_str() {
        Some(text) => Some(shard::parse(text).ok()?),
        None => None,
    };
    Some(SearchResults {
        what: file["what"].as_str()?.to_owned(),
        shard,
        seconds: file["seconds"].as_u64()?,
        is_finished: file["finished"].as_bool().unwrap_or(true),
        violations,
        explored,
    })
}

/// Earlier releases recorded only the anomalies of each run. Their rules depend on the workload of a kept plan.
fn recall_broken_rules(explored: &mut Exploration, dir: &Path) {
    let plan = explored.variants.0.iter().find_map(|variant| read_plan(&dir.join(&variant.smallest.run)));
    let workload = plan.as_ref().map(|plan| plan.workload.as_str());
    let has_pattern = plan.as_ref().is_some_and(has_pattern);
    for entry in journal::read::<JournalEntry>(dir).unwrap_or_default() {
        explored.rules.add(entry.broken_rules(workload, has_pattern));
    }
}

fn read_plan(run: &Path) -> Option<Plan> {
    let run = RunDir::open(run);
    saved::expect_regular(&run).ok()?;
    ordeal_planner::read_plan(&run.plan()).ok()
}
