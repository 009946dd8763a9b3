//! What a search with faster runs repeats at normal speed.

use std::path::Path;

use ordeal_report::plain;

use super::Search;
use super::found::{Explored, Repeated};
use crate::exit::eprint;
use crate::resolve::read_plan;
use crate::runs::{self, Ran};

impl Search<'_> {
    /// Repeats at normal speed the violations that only faster runs have shown. Returns whether it was interrupted.
    pub(super) fn confirm(&mut self) -> anyhow::Result<bool> {
        let Explored { shrunk, at_normal_speed, .. } = &self.found.explored;
        let firsts = self.found.groups().into_iter().map(|group| group[0]);
        let left = firsts
            .filter(|it| !shrunk.contains_key(&it.anomaly) && !at_normal_speed.contains_key(&it.anomaly));
        let left: Vec<_> =
            left.map(|first| (first.anomaly.clone(), self.dir.join(&first.smallest.run))).collect();
        for (anomaly, run) in left {
            let plan = run.join("plan.json");
            if read_plan(&plan).map_or(true, |plan| plan.speed() == 1) {
                continue;
            }
            eprint(&plain(&format!(
                "{:>5} s  repeating `{anomaly}` at normal speed",
                self.elapsed().as_secs()
            )));
            let prefix = format!("{}-{}", run.display(), self.found.explored.at_normal_speed.len());
            let confirmed = runs::confirm(&plan, &anomaly, Path::new(&prefix), self.args.jobs)?;
            if confirmed.interrupted {
                return Ok(true);
            }
            let run = confirmed.run.as_ref().and_then(|run| Some(run.file_name()?.to_str()?.to_owned()));
            self.found.explored.at_normal_speed.insert(anomaly, Repeated { summary: confirmed.words(), run });
        }
        Ok(false)
    }

    /// Whether a faster run has suspected a violation about time that is not known yet, and not being repeated.
    pub(super) fn has_new_suspect(&self, ran: &Ran) -> bool {
        let is_known = |name: &String| self.found.violations.found.iter().any(|known| known.anomaly == *name);
        let is_repeating = self.suspect.is_some() || self.running.values().any(|(_, plan)| plan.speed() == 1);
        ran.anomalies.is_empty()
            && !is_repeating
            && !ordeal_judge::suspected(&ran.judgement).iter().all(is_known)
    }
}
