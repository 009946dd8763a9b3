//! Adds a run that has ended to the results of a search, and deletes it unless it is worth keeping.

use std::collections::BTreeSet;
use std::path::Path;

use ordeal_campaign::internal::{MISSES_MAX, Variant};
use ordeal_core::sorting::sort_by;
use ordeal_core::{Judgement, Plan};
use ordeal_engine::campaign::Campaign;
use ordeal_engine::error::Result;
use ordeal_engine::event::Event;
use ordeal_engine::stored::outcome::discard;
use ordeal_judge::internal::left_out;
use ordeal_report::internal::rule_results_of;

use super::entry::Entry;
use super::found::{Attempts, Found, Undecided};

pub(super) struct Recorder<'a> {
    pub(super) campaign: &'a mut Campaign<Found>,
    /// The kinds of fault, and the actions, that the user has asked for by name.
    pub(super) named: &'a BTreeSet<String>,
}

impl Recorder<'_> {
    /// Counts what a run has tested. A kind of fault without effect was not tested, even if its run has a verdict.
    pub(super) fn add_tested(&mut self, plan: &Plan, judgement: &Judgement, entry: &Entry, is_decided: bool) {
        for what in left_out(judgement) {
            self.leave_out(&what);
            *self.campaign.results.explored.left_out_by.entry(what).or_default() += 1;
        }
        let explored = &mut self.campaign.results.explored;
        explored.judged_runs += 1;
        explored.rules.add(rule_results_of(judgement));
        explored.add_assertions(ordeal_judge::assertion_coverage(judgement));
        entry.faults.iter().for_each(|kind| *explored.kinds.entry(kind.clone()).or_default() += 1);
        for kind in plan.all_fault_kinds() {
            let is_tested = is_decided && (entry.faults.contains(&kind) || !plan.has_scenarios());
            let is_named = self.named.contains(&kind);
            explored.add_attempts(
                kind,
                Attempts { is_named, decided: is_tested.into(), undecided: (!is_decided).into() },
            );
        }
    }

    /// Notes the kinds and actions that the search has given up.
    pub(super) fn add_dropped(&mut self, dropped: BTreeSet<String>) {
        for kind in dropped {
            self.leave_out(&format!("{kind} (it had no effect in {MISSES_MAX} tries)"));
            if self.named.contains(&kind) {
                self.campaign
                    .results
                    .explored
                    .add_attempts(kind, Attempts { is_named: true, ..Attempts::default() });
            }
        }
    }

    fn leave_out(&mut self, what: &str) {
        if self.campaign.results.explored.left_out.insert(what.to_owned()) {
            self.campaign.events.send(Event::LeftOut(what));
        }
    }

    /// Adds a decided run, and deletes it unless it is among the first or the smallest with its cause.
    pub(super) fn add_decided(&mut self, variants: Vec<Variant>, entry: &Entry, out: &Path) -> Result<()> {
        let Found { violations, explored, .. } = &mut self.campaign.results;
        let mut seen =
            Vec::from_iter(variants.iter().map(|it| (it.symptom.anomaly.clone(), it.smallest.clone())));
        sort_by(&mut seen, |(a, _), (b, _)| a.cmp(b));
        seen.dedup_by(|(a, _), (b, _)| a == b);
        if !seen.is_empty() {
            explored.failures.add(seen.iter().map(|(name, _)| name.clone()).collect(), entry.faults.clone());
        }
        let mut new = violations.add(seen, entry.after_s);
        for variant in variants {
            let name = variant.symptom.anomaly.clone();
            let is_side_effect = variant.runs_with_line > 0 && variant.symptom.fatal_line.is_none();
            if explored.variants.add(variant) && !is_side_effect && !new.contains(&name) {
                new.push(name);
            }
        }
        if !explored.variants.keeps(&entry.seed.to_string()) {
            discard(out);
        }
        self.campaign.save()?;
        for anomaly in &new {
            self.campaign.announce(&format!("found `{anomaly}`, in {}", out.display()));
        }
        Ok(())
    }

    /// Adds a run without a verdict, and deletes it unless it is among the first with this reason.
    pub(super) fn add_undecided(&mut self, reason: String, undecided: Undecided, out: &Path) -> Result<()> {
        let run = self.campaign.dir.join(&undecided.run);
        let why = undecided.headline.clone();
        self.campaign.results.violations.undecided += 1;
        let is_kept = self.campaign.results.explored.add_undecided(reason, undecided);
        self.campaign.save()?;
        if is_kept {
            self.campaign.announce(&format!("undecided, in {}: {why}", run.display()));
        } else {
            discard(out);
        }
        Ok(())
    }
}
