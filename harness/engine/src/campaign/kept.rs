//! Reads the rules and the examples of a run that a campaign has kept.

use std::path::{Path, PathBuf};

use ordeal_core::{History, Judgement, Plan, Symptom, Totals, VerdictFile};
use ordeal_judge::fatal_line;
use ordeal_report::{Judged, ListedRule, RuleList};
use ordeal_runner::RunDir;

use super::rules::RuleTally;
use crate::files::saved;

pub struct KeptRun {
    dir: PathBuf,
    plan: Plan,
    /// The events that its examples need.
    history: History,
    totals: Option<Totals>,
    judgement: Judgement,
}

impl KeptRun {
    /// `None` if it is gone, or its plan or verdict cannot be read.
    pub fn read(dir: &Path) -> Option<KeptRun> {
        let run = RunDir::open(dir);
        let VerdictFile { mut judgement, totals, .. } = saved::read_verdict(&run).ok()?;
        let plan = ordeal_planner::read_plan(&run.plan()).ok()?;
        let history = saved::history_of_verdict(&run, &plan, &mut judgement);
        Some(KeptRun { dir: dir.to_owned(), plan, history, totals, judgement })
    }

    pub fn tally(&self) -> RuleTally {
        RuleTally::of(&self.judgement)
    }

    /// The rule that this symptom breaks, with its simplest example.
    pub fn broken_by(&self, symptom: &Symptom) -> Option<ListedRule> {
        let mut judgement = self.judgement.clone();
        for finding in &mut judgement.findings {
            finding.anomalies.retain(|anomaly| {
                let has_line = symptom.fatal_line.is_none() || fatal_line(anomaly) == symptom.fatal_line;
                anomaly.name == symptom.anomaly && has_line
            });
        }
        let judged = Judged {
            dir: Some(&self.dir),
            file: None,
            plan: Some(&self.plan),
            history: &self.history,
            totals: self.totals,
            judgement: &judgement,
            logs: &[],
        };
        RuleList::of(&judged).rules.into_iter().find(|rule| !rule.examples.is_empty())
    }
}

/// The rule that this symptom breaks in the run with this directory.
pub fn broken_rule(run: &Path, symptom: &Symptom) -> Option<ListedRule> {
    KeptRun::read(run)?.broken_by(symptom)
}
