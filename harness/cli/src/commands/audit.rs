//! `ordeal audit`: runs every target unmodified and with each planted bug, and prints a table of bugs caught, bugs
//! missed and false positives.
//!
//! Finished runs stay in the audit's directory, so an interrupted audit can continue.

mod outcome;
pub(super) mod parts;
mod place;
mod subject;

use std::fs;
use std::hash::{DefaultHasher, Hasher};
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context;
use ordeal_campaign::audit::{self, Audit, Ran, Row, Settings};
use ordeal_planner::this_program;
use ordeal_report::Case;
use serde_json::Value;

use self::subject::{Candidate, candidates};
use crate::args::AuditArgs;
use crate::exit::{Exit, UsageError, eprint, print, usage};
use crate::progress::Counted;
use crate::runs::{Campaign, Job, Next, carry_out};
use crate::terminal::argument;
use crate::{index, summaries};

pub(crate) fn main(args: &AuditArgs) -> anyhow::Result<Exit> {
    audit(args).inspect_err(|error| summaries::write_error(&args.summaries, error))
}

fn audit(args: &AuditArgs) -> anyhow::Result<Exit> {
    let candidates = candidates(args)?;
    if let Some(file) = &args.table {
        place::is_in(file)?;
    }
    let dir = directory(args)?;
    let bar = Counted::start(candidates.len());
    let subjects = candidates.iter().map(|candidate| candidate.subject.clone()).collect();
    let audit = Audit::new(subjects, settings(args));
    let (load_time, speed) = (args.load_time(), args.speed.unwrap_or(1));
    let mut running = Running { load_time, speed, dir: dir.clone(), candidates, audit, bar };
    let interrupted = carry_out(&mut running, args.jobs);
    running.bar.finish();
    let interrupted = interrupted?;
    let rows = running.audit.into_rows();
    let table = table(args, &rows);
    fs::write(dir.join("table.md"), &table).with_context(|| dir.display().to_string())?;
    print(&table);
    if let Some(file) = &args.table {
        place::put(file, &table)?;
    }
    match args.out {
        None => index::update_above(&dir),
        Some(_) => index::update_around(&dir),
    }
    summaries::write_files(
        &args.summaries,
        || ordeal_report::junit_suite("ordeal audit", None, &rows.iter().map(case).collect::<Vec<_>>()),
        || format!("## Audit\n\n{table}"),
    );
    if interrupted {
        eprint(&format!("ordeal: interrupted; continue with --out {}", argument(&dir)));
        return Ok(Exit::Undecided);
    }
    Ok(Exit::of(audit::verdict(&rows), false))
}

fn settings(args: &AuditArgs) -> Settings {
    Settings { seed: args.seed, runs: args.runs, all_runs: args.all_runs, shard: args.shard }
}

fn table(args: &AuditArgs, rows: &[Row]) -> String {
    let usual = Duration::from_millis(ordeal_nemesis::usual_duration_ms(&[]));
    let speed = args.speed.filter(|factor| *factor > 1).map(|factor| {
        format!("\nRuns had `--speed {factor}` or lower; those of bugs about time had the normal speed.\n")
    });
    audit::markdown(args.load_time().unwrap_or(usual), settings(args), rows) + &speed.unwrap_or_default()
}

/// A subject as a test case of JUnit.
fn case((subject, runs): &Row) -> Case {
    Case {
        name: subject.to_string(),
        verdict: audit::success(subject, runs),
        summary: audit::outcomes(runs),
        details: runs.iter().map(|ran| ran.words() + "\n").collect(),
    }
}

/// Creates or reopens the directory of the audit, and stores the settings that all its runs share.
fn directory(args: &AuditArgs) -> anyhow::Result<PathBuf> {
    let dir =
        args.out.clone().unwrap_or_else(|| Path::new("results").join("audit").join(crate::stamp::now()));
    fs::create_dir_all(&dir).map_err(|e| UsageError(format!("{}: {e}", dir.display())))?;
    let file = dir.join("audit.json");
    // The names of runs of unmodified targets depend on the order of `faults`.
    let settings = parts::settings(args, &build()?);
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
    fs::write(&file, format!("{settings}\n")).with_context(|| file.display().to_string())?;
    eprint(&format!("ordeal: audit in {}", dir.display()));
    Ok(dir)
}

/// A hash that identifies this build of the program.
fn build() -> anyhow::Result<String> {
    let mut program = BufReader::with_capacity(1 << 20, fs::File::open(this_program()?)?);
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

/// An audit in progress, with its directory and its progress bar.
struct Running {
    load_time: Option<Duration>,
    speed: u32,
    dir: PathBuf,
    /// In the order of the audit's subjects.
    candidates: Vec<Candidate>,
    audit: Audit,
    bar: Counted,
}

impl Running {
    fn take(&mut self, place: usize, seed: u64, ran: Ran) {
        self.bar.say(&format!("{}, seed {seed}: {}", self.candidates[place].subject, ran.words()));
        self.audit.take(place, seed, ran);
        self.bar.set(self.audit.done());
    }

    /// Returns a new directory for this run, or, as the error, its outcome if it was already done. A run that was cut
    /// short keeps its directory, because nothing on disk is overwritten.
    fn place(&self, candidate: &Candidate, seed: u64) -> Result<PathBuf, Ran> {
        for run in outcome::places(&self.dir, candidate, seed) {
            match outcome::read(&run, candidate) {
                Some(ran) => return Err(ran),
                None if run.exists() => {}
                None => return Ok(run),
            }
        }
        unreachable!("there are endless names")
    }
}

impl Campaign for Running {
    type Id = (usize, u64);

    fn next(&mut self) -> anyhow::Result<Next<(usize, u64)>> {
        while let Some((place, seed)) = self.audit.next_run() {
            let candidate = &self.candidates[place];
            match self.place(candidate, seed) {
                Err(ran) => self.take(place, seed, ran),
                Ok(out) => {
                    let time = self.load_time.map(|time| format!("--for={}ms", time.as_millis()));
                    let more = time.into_iter().chain([format!("--seed={seed}")]);
                    let arguments = candidate.arguments().into_iter().chain(more).map(Into::into).collect();
                    return Ok(Next::Run(Job { id: (place, seed), arguments, out }));
                }
            }
        }
        Ok(if self.audit.is_running() { Next::Wait } else { Next::Done })
    }

    fn speed(&self, (place, _): &(usize, u64)) -> Option<u32> {
        let anomalies = self.candidates[*place].subject.bug.map_or(&[][..], |bug| bug.anomalies);
        Some(if anomalies.iter().any(|anomaly| ordeal_judge::is_time_bound(anomaly)) {
            1
        } else {
            self.speed
        })
    }

    fn ended(&mut self, (place, seed): (usize, u64), out: &Path, _interrupted: bool) -> anyhow::Result<()> {
        let ran = outcome::read(out, &self.candidates[place]).unwrap_or_else(|| outcome::not_run(out));
        self.take(place, seed, ran);
        Ok(())
    }
}
