//! Adds a run that has ended to the results of a search, and deletes it unless it is worth keeping.
//!
//! The first few runs with each likely cause are kept, and the first few with each reason for no verdict. A run that is
//! kept once is never deleted.

use std::path::Path;
use std::time::Duration;

use ordeal_core::{Judgement, Plan, Verdict};
use ordeal_engine::campaign::rules::RuleTally;
use ordeal_engine::error::Result;
use ordeal_engine::event::Event;
use ordeal_engine::files::outcome::{RunOutcome, discard, why_not_run};
use ordeal_judge::{left_out, why_untested};
use ordeal_search_decisions::explore::Tactic;
use ordeal_search_decisions::{MISSES_MAX, Variant};

use crate::failing;
use crate::journal::{self, JournalEntry};
use crate::observed::Observed;
use crate::plans::PlannedRun;
use crate::results::{RunsOfKind, SearchResults, UndecidedRuns};
use crate::state::Search;

/// The reason that is stored for runs that have ended without a verdict.
const NOT_RUN: &str = "not carried out";

impl Search<'_> {
    /// Records a run that was judged.
    pub(crate) fn record_judged(
        &mut self,
        run: &PlannedRun,
        outcome: &RunOutcome,
        out: &Path,
        took: Duration,
    ) -> Result<()> {
        let judgement = &outcome.judgement;
        let (entry, variants) = self.examine(run, outcome, out, took);
        let is_decided = judgement.verdict == Verdict::Valid || !variants.is_empty();
        self.leave_out_dropped_kinds();
        if run.tactic == Tactic::Sweep && failing::only_lacks_faults(judgement) {
            // The sweep reports the points that it has missed.
            discard(out);
        } else if is_decided {
            self.count_tested(&run.plan, judgement, &entry, is_decided);
            if run.tactic == Tactic::Random {
                self.campaign.results.explored.independent_runs += 1;
            }
            self.add_decided(variants, &entry, out)?;
        } else {
            self.count_tested(&run.plan, judgement, &entry, is_decided);
            let (reason, undecided) = failing::undecided(judgement, run.plan.seed.to_string());
            self.add_undecided(reason, undecided, out)?;
        }
        self.campaign.log(entry);
        self.save()
    }

    /// Records a run that has ended without a verdict. Too many of them in a row are an error.
    pub(crate) fn record_not_run(&mut self, run: &PlannedRun, out: &Path) -> Result<()> {
        self.plans.release(run);
        let seed = run.plan.seed;
        let why = why_not_run(out);
        let evidence = if out.exists() { seed.to_string() } else { format!("{seed}.log") };
        let undecided = UndecidedRuns::one(evidence, format!("run {seed} could not be carried out: {why}"));
        self.add_undecided(NOT_RUN.to_owned(), undecided, out)?;
        self.campaign.count_error(Some(&why))
    }

    /// Records a run that the budget has shortened, and that is undecided. Only its excuses count.
    pub(crate) fn record_shortened(&mut self, run: &PlannedRun, judgement: &Judgement) -> Result<()> {
        self.plans.release(run);
        let seed = run.plan.seed;
        let what =
            format!("run {seed} (the budget ended its load; it was judged, is undecided, and is kept)");
        self.campaign.results.explored.left_out.insert(what);
        self.campaign.results.explored.rules.merge(RuleTally::of(judgement).only_excused());
        self.save()
    }

    /// Reads a run and lets the explorer learn from it. Returns its line of the journal, and its violations.
    fn examine(
        &mut self,
        run: &PlannedRun,
        outcome: &RunOutcome,
        out: &Path,
        took: Duration,
    ) -> (JournalEntry, Vec<Variant>) {
        let after_s = self.campaign.budget.used_s();
        let mut observed = Observed::read(out);
        let detections = outcome.detections(out);
        let variants = failing::variants(outcome, &detections, &run.plan, &observed, after_s);
        observed.feedback.has_failed = !variants.is_empty();
        if variants.is_empty() {
            observed.add_duration(took * run.plan.speed());
        }
        let known = &self.campaign.results.explored.variants.all;
        let is_new = |variant: &&Variant| known.iter().all(|known| known.symptom != variant.symptom);
        if let Some(new) = variants.iter().find(is_new) {
            observed.add_new_failure(failing::detected_ns(&detections, &new.symptom));
        }
        let entry = JournalEntry {
            seed: run.plan.seed,
            after_s,
            verdict: outcome.judgement.verdict,
            headline: ordeal_report::headline(&outcome.judgement),
            anomalies: journal::anomalies(&outcome.judgement),
            summary: self.plans.learn(run, &observed.feedback),
            faults: observed.faults,
            steps: observed.steps,
            run_ms: observed.run_ns / 1_000_000,
            settle_ms: observed.settle_ns / 1_000_000,
            settings: run.settings.clone(),
        };
        (entry, variants)
    }

    /// Counts what a run has tested. A kind of fault without effect was not tested, even if its run has a verdict.
    fn count_tested(&mut self, plan: &Plan, judgement: &Judgement, entry: &JournalEntry, is_decided: bool) {
        for what in left_out(judgement) {
            self.leave_out(&what);
            *self.campaign.results.explored.left_out_by.entry(what).or_default() += 1;
        }
        let explored = &mut self.campaign.results.explored;
        explored.judged_runs += 1;
        explored.rules.merge(RuleTally::of(judgement));
        for promise in self.plans.promises() {
            *explored.promises.entry(promise).or_default() |=
                why_untested(promise, plan, &judgement.findings).is_none();
        }
        explored.add_assertions(ordeal_judge::assertion_coverage(judgement));
        for kind in &entry.faults {
            *explored.kinds.entry(kind.clone()).or_default() += 1;
        }
        for kind in plan.all_fault_kinds() {
            // Without scenarios, a run only comes to a verdict if all its kinds take effect.
            let has_taken_effect = entry.faults.contains(&kind) || !plan.has_scenarios();
            let runs = RunsOfKind {
                is_named: self.plans.named.contains(&kind),
                decided: u32::from(is_decided && has_taken_effect),
                undecided: u32::from(!is_decided),
            };
            explored.add_runs_of_kind(kind, runs);
        }
    }

    /// Notes the kinds and actions that the explorer has given up.
    fn leave_out_dropped_kinds(&mut self) {
        for kind in self.plans.explorer.dropped() {
            self.leave_out(&format!("{kind} (it had no effect in {MISSES_MAX} tries)"));
            self.campaign.results.explored.futile_kinds.insert(kind.clone());
            if self.plans.named.contains(&kind) {
                self.campaign.results.explored.add_runs_of_kind(kind, RunsOfKind::NAMED);
            }
        }
    }

    fn leave_out(&mut self, what: &str) {
        let is_new = self.campaign.results.explored.left_out.insert(what.to_owned());
        if is_new {
            self.campaign.events.send(Event::LeftOut(what));
        }
    }

    /// Adds a decided run, and deletes it unless it is among the first or the smallest with its cause.
    fn add_decided(&mut self, variants: Vec<Variant>, entry: &JournalEntry, out: &Path) -> Result<()> {
        let SearchResults { counts, explored, .. } = &mut self.campaign.results;
        counts.runs += 1;
        counts.failed += u32::from(!variants.is_empty());
        let new_anomalies = explored.variants.add_run(variants);
        if !explored.variants.keeps(&entry.seed.to_string()) {
            discard(out);
        }
        self.save()?;
        for anomaly in &new_anomalies {
            self.campaign.announce(&format!("found `{anomaly}`, in {}", out.display()));
        }
        Ok(())
    }

    /// Adds a run without a verdict, and deletes it unless it is among the first with this reason.
    fn add_undecided(&mut self, reason: String, undecided: UndecidedRuns, out: &Path) -> Result<()> {
        let run = self.campaign.dir.join(&undecided.run);
        let why = undecided.headline.clone();
        self.campaign.results.counts.undecided += 1;
        let is_kept = self.campaign.results.explored.add_undecided(reason, undecided);
        self.save()?;
        if is_kept {
            self.campaign.announce(&format!("undecided, in {}: {why}", run.display()));
        } else {
            discard(out);
        }
        Ok(())
    }
}
