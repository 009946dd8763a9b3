//! Runs every target unmodified and with each planted bug, and makes a table of bugs caught, bugs missed and false
//! positives.
//!
//! Finished runs stay in the audit's directory, so an interrupted audit can continue.

mod outcome;
pub(crate) mod request;
mod subject;

use std::fs;
use std::hash::{DefaultHasher, Hasher};
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::time::Duration;

use ordeal_campaign::audit::{self, Audit, Ran, Row};
use serde_json::Value;

pub use self::request::AuditRequest;
use self::subject::{Candidate, candidates};
use crate::error::{Context, Result, unusable, usage};
use crate::event::{Event, Events};
use crate::exit::{Conclusion, Exit};
use crate::index;
use crate::runs::{Campaign, Ended, Executor, Job};

pub struct Audited {
    pub rows: Vec<Row>,
    /// In Markdown.
    pub table: String,
    pub dir: PathBuf,
    pub interrupted: bool,
}

/// Continues the audit in `out`, if there is one.
pub fn audit(executor: &Executor, request: &AuditRequest, out: Option<&Path>) -> Result<Audited> {
    let events = &executor.events;
    let candidates = candidates(request)?;
    let dir = index::campaign_dir(out, "audit");
    store(request, &dir, &build(&executor.program)?)?;
    events.send(Event::AuditBegan { dir: &dir, subjects: candidates.len() });
    let subjects = candidates.iter().map(|candidate| candidate.subject.clone()).collect();
    let audit = Audit::new(subjects, request.settings());
    let mut campaign = AuditCampaign { request, events, dir: &dir, candidates, audit };
    let interrupted = executor.carry_out(&mut campaign)?;
    let rows = campaign.audit.into_rows();
    let table = table(request, &rows);
    fs::write(dir.join("table.md"), &table).at(&dir)?;
    index::update_after(out, &dir, events);
    Ok(Audited { rows, table, dir, interrupted })
}

/// The table of the parts of an audit in these directories.
pub(crate) fn merge(request: &AuditRequest, dirs: &[PathBuf]) -> Result<Conclusion> {
    let mut rows = Vec::new();
    for candidate in candidates(request)? {
        let of_seed = |seed: u64| {
            let places = dirs.iter().map(|dir| outcome::places(dir, &candidate, seed));
            let mut runs = places.flat_map(|places| places.take_while(|run| run.exists()));
            runs.find_map(|run| outcome::read(&run, &candidate))
        };
        let runs = request.settings().seeds().filter_map(of_seed).collect();
        rows.push((candidate.subject, runs));
    }
    Ok(Conclusion { text: table(request, &rows), exit: Exit::of(audit::verdict(&rows), false) })
}

fn table(request: &AuditRequest, rows: &[Row]) -> String {
    let load_ms = request.load_ms().unwrap_or_else(|| ordeal_nemesis::usual_duration_ms(&[]));
    let speed = request.speed.filter(|factor| *factor > 1).map(|factor| {
        format!("\nRuns had `--speed {factor}` or lower; those of bugs about time had the normal speed.\n")
    });
    audit::markdown(Duration::from_millis(load_ms), request.settings(), rows) + &speed.unwrap_or_default()
}

/// Creates or reopens the directory of the audit, and stores the settings that all its runs share.
fn store(request: &AuditRequest, dir: &Path, build: &str) -> Result<()> {
    fs::create_dir_all(dir).map_err(unusable(dir))?;
    let file = dir.join(request::FILE);
    // The names of runs of unmodified targets depend on the order of `faults`.
    let mut settings = serde_json::to_value(request)?;
    settings["for_ms"] = request.load_ms().into();
    settings["build"] = build.into();
    match fs::read_to_string(&file) {
        Ok(before) => {
            let known: Value = serde_json::from_str(&before).unwrap_or_default();
            let dir = dir.display();
            if ["for_ms", "faults", "blind", "speed"].iter().any(|name| known[name] != settings[name]) {
                let before = before.trim();
                return usage(format!("{dir} holds runs of other settings ({before}): use another --out"));
            }
            if known["build"] != settings["build"] {
                return usage(format!("{dir} holds runs of another build of ordeal: use another --out"));
            }
        }
        Err(e) if e.kind() == std::io::ErrorKind::NotFound => {}
        Err(e) => return usage(format!("{}: {e}", file.display())),
    }
    fs::write(&file, format!("{settings}\n")).at(&file)
}

/// A hash that identifies this build of the program.
fn build(program: &Path) -> Result<String> {
    let mut program = BufReader::with_capacity(1 << 20, fs::File::open(program)?);
    let mut hasher = DefaultHasher::new();
    loop {
        let bytes = program.fill_buf().context("cannot read this program")?;
        if bytes.is_empty() {
            return Ok(format!("{:016x}", hasher.finish()));
        }
        hasher.write(bytes);
        let read = bytes.len();
        program.consume(read);
    }
}

struct AuditCampaign<'a> {
    request: &'a AuditRequest,
    events: &'a Events,
    dir: &'a Path,
    /// In the order of the audit's subjects.
    candidates: Vec<Candidate>,
    audit: Audit,
}

impl AuditCampaign<'_> {
    fn take(&mut self, place: usize, seed: u64, run: &Ran) {
        self.audit.take(place, seed, run.clone());
        let subject = &self.candidates[place].subject;
        self.events.send(Event::Audited { subject, seed, run, subjects_done: self.audit.done() });
    }

    /// Returns a new directory for this run, or, as the error, its outcome if it was already done. A run that was cut
    /// short keeps its directory, because nothing on disk is overwritten.
    fn place(&self, candidate: &Candidate, seed: u64) -> Result<PathBuf, Ran> {
        for run in outcome::places(self.dir, candidate, seed) {
            match outcome::read(&run, candidate) {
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
            let candidate = &self.candidates[place];
            match self.place(candidate, seed) {
                Err(ran) => self.take(place, seed, &ran),
                Ok(out) => return Ok(Some(candidate.job((place, seed), self.request, seed, out))),
            }
        }
        Ok(None)
    }

    fn ended(&mut self, (place, seed): Self::Id, Ended { out, .. }: Ended<'_>) -> Result<()> {
        let ran = outcome::read(out, &self.candidates[place]).unwrap_or_else(|| outcome::not_run(out));
        self.take(place, seed, &ran);
        Ok(())
    }
}
