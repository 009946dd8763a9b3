//! Runs every target unmodified and with each planted bug, and makes a table of bugs caught, bugs missed and false
//! positives.
//!
//! Finished runs stay in the audit's directory, so an interrupted audit can continue.

mod outcome;
pub(crate) mod request;
mod subject;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::Duration;

use ordeal_campaign::audit::{self, Audit, Ran, Row};
use ordeal_planner::RunRequest;
use serde::de::IgnoredAny;
use serde_json::json;

pub use self::request::AuditRequest;
use self::request::Stored;
use self::subject::{Candidate, candidates};
use crate::error::{Result, usage};
use crate::event::{Event, Events};
use crate::exit::{Conclusion, Exit};
use crate::journal::{self, Journal};
use crate::outcome::{discard, left_out_text};
use crate::quote::argument;
use crate::runs::{Campaign, Ended, Engine, Job, NO_NEW_RUNS};
use crate::search::found;
use crate::tested::{Compare, Subject, Watch};
use crate::{index, saved};

pub struct Audited {
    pub rows: Vec<Row>,
    /// In Markdown.
    pub table: String,
    /// The table with what qualifies it.
    pub conclusion: Conclusion,
    pub interrupted: bool,
}

/// Continues the audit in `out`, if there is one.
pub fn audit(engine: &Engine, request: &AuditRequest, out: Option<&Path>) -> Result<Audited> {
    let events = &engine.events;
    let candidates = candidates(request)?;
    let dir = index::campaign_dir(out, "audit");
    expect_no_other_campaign(&dir)?;
    let (journal, _) = Journal::open::<IgnoredAny>(&dir)?;
    let watch = Watch::begin(subject(engine, &candidates), &dir, is_continued(request, &dir)?)?;
    Stored::save(request, false, &dir)?;
    events.send(Event::AuditBegan { dir: &dir, subjects: candidates.len() });
    let subjects = candidates.iter().map(|candidate| candidate.subject.clone()).collect();
    let audit = Audit::new(subjects, request.settings());
    let left_out = BTreeSet::new();
    let mut campaign = AuditCampaign {
        request,
        events,
        dir: &dir,
        candidates,
        audit,
        journal,
        watch,
        left_out,
        has_run: false,
    };
    let interrupted = engine.carry_out(&mut campaign)?;
    Stored::save(request, !interrupted, &dir)?;
    let rows = campaign.audit.into_rows();
    let table = table(request, &rows);
    saved::replace(&dir.join("table.md"), table.as_bytes())?;
    index::update_after(out, &dir, events);
    let mut conclusion = conclusion(request, &rows, campaign.left_out);
    if interrupted {
        conclusion.exit = Exit::Undecided;
        conclusion = conclusion
            .noting(&format!("The audit was interrupted; continue with --out {}\n", argument(&dir)));
    } else if !campaign.has_run {
        conclusion.left_out.push(NO_NEW_RUNS.to_owned());
        events.send(Event::AuditRanNothing(&dir));
    }
    Ok(Audited { rows, table, conclusion, interrupted })
}

/// The table of the parts of an audit in these directories.
pub(crate) fn merge(request: &AuditRequest, dirs: &[PathBuf]) -> Result<Conclusion> {
    let mut rows = Vec::new();
    let mut left_out = BTreeSet::new();
    for candidate in candidates(request)? {
        let of_seed = |seed: u64| {
            let places = dirs.iter().map(|dir| outcome::places(dir, &candidate, seed));
            let mut runs = places.flat_map(|places| places.take_while(|run| run.exists()));
            runs.find_map(|run| outcome::read(&run, &candidate, &mut left_out))
        };
        let runs = request.settings().seeds().filter_map(of_seed).collect();
        rows.push((candidate.subject, runs));
    }
    Ok(conclusion(request, &rows, left_out))
}

fn conclusion(request: &AuditRequest, rows: &[Row], left_out: BTreeSet<String>) -> Conclusion {
    let whole = Conclusion::new(table(request, rows), Exit::of(audit::verdict(rows), false));
    let whole = whole.noting(&left_out_text(&left_out));
    Conclusion { left_out: left_out.into_iter().collect(), ..whole }
}

fn table(request: &AuditRequest, rows: &[Row]) -> String {
    let load_ms = request.load_ms().unwrap_or_else(|| ordeal_nemesis::usual_duration_ms(&[]));
    let speed = request.speed.filter(|factor| *factor > 1).map(|factor| {
        format!("\nRuns had `--speed {factor}` or lower; those of bugs about time had the normal speed.\n")
    });
    audit::markdown(Duration::from_millis(load_ms), request.settings(), rows) + &speed.unwrap_or_default()
}

/// An audit would overwrite the records of a search, and mix its runs with those of `shrink`.
fn expect_no_other_campaign(dir: &Path) -> Result<()> {
    let of_shrink = dir.join("shrink").join(journal::FILE);
    if dir.join(found::FILE).exists() || of_shrink.exists() {
        return usage(format!("{} holds a search, not an audit: use another --out", dir.display()));
    }
    Ok(())
}

/// Whether the directory has an audit. Refuses one whose runs have other settings.
fn is_continued(request: &AuditRequest, dir: &Path) -> Result<bool> {
    let Some(Stored { request: before, finished }) = Stored::read(dir)? else { return Ok(false) };
    // The names of runs of unmodified targets depend on the order of `faults`.
    let shared = |it: &AuditRequest| json!({ "for_ms": it.load_ms(), "faults": it.faults, "blind": it.blind, "speed": it.speed });
    let dir = dir.display();
    if shared(&before) != shared(request) {
        return usage(format!("{dir} holds runs of other settings ({}): use another --out", shared(&before)));
    }
    if finished.is_none() {
        return usage(format!("{dir} holds runs of another build of ordeal: use another --out"));
    }
    Ok(true)
}

/// The targets of these candidates, as far as they are installed.
fn subject(engine: &Engine, candidates: &[Candidate]) -> Subject {
    let targets: BTreeSet<&str> = candidates.iter().map(|candidate| candidate.target.name).collect();
    let request = |target: &str| {
        let mut request = RunRequest::default();
        request.target = Some(target.to_owned());
        request.faults = Some("none".to_owned());
        ordeal_planner::resolve(&request).is_ok().then_some(request)
    };
    let requests = targets.into_iter().filter_map(request).collect();
    Subject { requests, settings: BTreeMap::new(), program: engine.program.clone(), compare: Compare::Common }
}

struct AuditCampaign<'a> {
    request: &'a AuditRequest,
    events: &'a Events,
    dir: &'a Path,
    /// In the order of the audit's subjects.
    candidates: Vec<Candidate>,
    audit: Audit,
    journal: Journal,
    watch: Watch,
    left_out: BTreeSet<String>,
    has_run: bool,
}

impl AuditCampaign<'_> {
    fn take(&mut self, place: usize, seed: u64, run: &Ran) {
        self.audit.take(place, seed, run.clone());
        let subject = &self.candidates[place].subject;
        self.events.send(Event::Audited { subject, seed, run, subjects_done: self.audit.done() });
    }

    /// Returns a new directory for this run, or, as the error, its outcome if it was already done. A run that was cut
    /// short keeps its directory, because nothing on disk is overwritten.
    fn place(&mut self, place: usize, seed: u64) -> Result<PathBuf, Ran> {
        let candidate = &self.candidates[place];
        for run in outcome::places(self.dir, candidate, seed) {
            match outcome::read(&run, candidate, &mut self.left_out) {
                Some(ran) => return Err(ran),
                None if run.exists() => {}
                None => return Ok(run),
            }
        }
        unreachable!("there are endless names")
    }
}

impl Campaign for AuditCampaign<'_> {
    type Id = (usize, u64);

    fn next(&mut self) -> Result<Option<Job<Self::Id>>> {
        while let Some((place, seed)) = self.audit.next_run() {
            match self.place(place, seed) {
                Err(ran) => self.take(place, seed, &ran),
                Ok(out) => {
                    self.has_run = true;
                    return Ok(Some(self.candidates[place].job((place, seed), self.request, seed, out)));
                }
            }
        }
        Ok(None)
    }

    fn ended(&mut self, (place, seed): Self::Id, Ended { out, .. }: Ended<'_>) -> Result<()> {
        // A later audit in this directory would count the run.
        self.watch.check().inspect_err(|_| discard(out))?;
        let candidate = &self.candidates[place];
        let ran = outcome::read(out, candidate, &mut self.left_out).unwrap_or_else(|| outcome::not_run(out));
        self.journal.append(&json!({ "subject": candidate.name, "seed": seed, "outcome": ran.words() }))?;
        self.take(place, seed, &ran);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_folder_of_another_campaign_is_refused() {
        for (file, is_refused) in [("search.json", true), ("shrink/runs.jsonl", true), ("runs.jsonl", false)]
        {
            let dir = tempfile::tempdir().unwrap();
            std::fs::create_dir(dir.path().join("shrink")).unwrap();
            std::fs::write(dir.path().join(file), "").unwrap();
            assert_eq!(expect_no_other_campaign(dir.path()).is_err(), is_refused, "{file}");
        }
    }
}
