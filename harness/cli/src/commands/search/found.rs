//! The results of a search, or of a part of one, as a file and as text.

use std::path::Path;

use ordeal_campaign::{Shard, Violations};
use ordeal_report::count;
use serde_json::{Value, json};

use crate::args::shard;
use crate::exit::Exit;
use crate::judge;
use crate::terminal::argument;

/// The file in the directory of a search.
pub(in crate::commands) const FILE: &str = "search.json";

pub(in crate::commands) struct Found {
    /// Identifies the search; equal in all its parts.
    pub(in crate::commands) what: String,
    pub(in crate::commands) shard: Option<Shard>,
    /// How long the search took.
    pub(in crate::commands) seconds: u64,
    pub(in crate::commands) violations: Violations,
}

impl Found {
    pub(in crate::commands) fn save(&self, dir: &Path) -> anyhow::Result<()> {
        let Found { what, shard, seconds, violations } = self;
        let shard = shard.map(|shard| shard.to_string());
        let all = json!({ "what": what, "shard": shard, "seconds": seconds, "found": violations.to_json() });
        judge::replace(&dir.join(FILE), format!("{all:#}\n").as_bytes())
    }

    /// Reads what [`Found::save`] wrote; `None` if it is something else.
    pub(in crate::commands) fn read(text: &str) -> Option<Found> {
        let value: Value = serde_json::from_str(text).ok()?;
        Some(Found {
            what: value["what"].as_str()?.to_owned(),
            shard: value["shard"].as_str().map(shard).transpose().ok()?,
            seconds: value["seconds"].as_u64()?,
            violations: Violations::from_json(&value["found"])?,
        })
    }

    /// All violations with their smallest runs, which are in this directory.
    pub(in crate::commands) fn text(&self, dir: &Path) -> String {
        let Violations { runs, undecided, found, .. } = &self.violations;
        let share = self.violations.share();
        let undecided =
            if *undecided > 0 { format!(" {undecided} more runs were undecided.") } else { String::new() };
        if found.is_empty() {
            return match runs {
                0 => format!("No run came to a verdict.{undecided}\n"),
                _ if self.exit() == Exit::Undecided => {
                    format!("{share} runs fail.{undecided} That is too many to call the search a pass.\n")
                }
                _ => format!("{share} runs fail; the failure rate is {}.{undecided}\n", share.in_words()),
            };
        }
        let distinct = count(found.len() as u64, "distinct violation");
        let mut text = format!("{distinct} in {runs} runs; {share} fail.{undecided}\n");
        for violation in found {
            let smallest = &violation.smallest;
            text += &format!(
                "\n`{}` in {}, first after {} s\n   {}\n   smallest plan: {}, {:.1} s of load; ordeal shrink {}\n",
                violation.anomaly,
                count(violation.runs.into(), "run"),
                violation.first_s,
                smallest.headline,
                count(smallest.faults, "fault"),
                smallest.load_ms as f64 / 1e3,
                argument(dir.join(&smallest.run)),
            );
        }
        text
    }

    pub(in crate::commands) fn exit(&self) -> Exit {
        match &self.violations {
            all if !all.found.is_empty() => Exit::Violation,
            all if all.share().is_representative(all.undecided) => Exit::Valid,
            _ => Exit::Undecided,
        }
    }
}
