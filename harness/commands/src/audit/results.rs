//! `audit.json`, and the table of an audit. The outcomes are read from its runs, which all stay.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ordeal_campaign::Shard;
use ordeal_campaign::audit::{self, Outcome, Row};
use ordeal_core::{KnownCause, Symptom, Verdict};
use ordeal_engine::campaign::kind::Kind;
use ordeal_engine::campaign::report::{Finding, Report, Signature};
use ordeal_engine::campaign::results::{Format, Header, Results};
use ordeal_engine::error::{Result, usage};
use ordeal_engine::exit::Exit;
use ordeal_engine::files::folder;
use ordeal_report::{Case, Section};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::outcome;
use super::request::AuditRequest;
use super::subject::candidates;

#[derive(Serialize, Deserialize)]
pub(crate) struct Audited {
    #[serde(flatten)]
    request: AuditRequest,
    #[serde(default, with = "ordeal_engine::campaign::shard")]
    shard: Option<Shard>,
    finished: bool,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    known: BTreeSet<KnownCause>,
    #[serde(skip)]
    pub(super) rows: Vec<Row>,
    #[serde(skip)]
    pub(super) left_out: BTreeSet<String>,
}

impl Audited {
    pub(super) fn new(request: &AuditRequest) -> Self {
        Audited {
            request: AuditRequest { for_ms: request.load_ms(), ..request.clone() },
            shard: None,
            finished: false,
            known: BTreeSet::new(),
            rows: Vec::new(),
            left_out: BTreeSet::new(),
        }
    }

    /// In Markdown.
    pub(super) fn table(&self) -> String {
        let request = &self.request;
        let load = Duration::from_millis(request.load_ms().unwrap_or(0));
        let speed = request.speed.filter(|factor| *factor > 1).map(|factor| {
            format!(
                "\nRuns had `--speed {factor}` or lower; those of bugs about time had the normal speed.\n"
            )
        });
        audit::markdown(load, request.settings(self.shard), &self.rows) + &speed.unwrap_or_default()
    }

    /// The settings that change what a run means. The names of runs of unmodified targets depend on the order of `faults`.
    fn settings(&self) -> Value {
        let it = &self.request;
        json!({ "for_ms": it.load_ms(), "faults": it.faults, "blind": it.blind, "speed": it.speed })
    }
}

impl Format for Audited {
    const KIND: Kind = Kind { command: "audit", noun: "audit", file: "audit.json", subfolder: None };
    type Entry = Value;

    fn read(dir: &Path) -> Result<Option<Self>> {
        folder::expect_plain(dir)?;
        folder::read_versioned(dir, Self::KIND.file, 1)
    }

    fn header(&self) -> Header {
        Header {
            what: json!(self.request).to_string(),
            shard: self.shard,
            seconds: 0,
            is_finished: self.finished,
            known: self.known.clone(),
        }
    }

    fn set_header(&mut self, header: Header) {
        self.shard = header.shard;
        self.finished = header.is_finished;
        self.known = header.known;
    }

    fn has_cases(&self) -> bool {
        true
    }

    /// An audit may share a folder with the user's files, but would overwrite the report of a run.
    fn may_begin_in(dir: &Path) -> bool {
        !dir.join("plan.json").exists()
    }

    /// A continuation may select other targets, bugs and seeds.
    fn continuing(self, earlier: Self, dir: &Path) -> Result<Self> {
        let dir = dir.display();
        if earlier.settings() != self.settings() {
            return usage(format!(
                "{dir} holds runs of other settings ({}): use another --out",
                earlier.settings()
            ));
        }
        Ok(self)
    }
}

impl Results for Audited {
    const HAS_ONE_TARGET: bool = false;

    fn report(&self, _: &Path) -> Report {
        let was_run = |(_, runs): &&Row| runs.iter().any(|run| !matches!(run.outcome, Outcome::NotRun(_)));
        let tried =
            format!("{} of {} targets and bugs", self.rows.iter().filter(was_run).count(), self.rows.len());
        let mut report = Report::new(tried, self.table(), Exit::Valid);
        report.left_out.clone_from(&self.left_out);
        for (subject, runs) in &self.rows {
            let mut test = Case {
                name: subject.to_string(),
                verdict: audit::success(subject, runs),
                summary: audit::outcomes(runs),
                details: runs.iter().map(|run| run.words() + "\n").collect(),
            };
            if test.verdict == Verdict::Invalid {
                let anomaly = format!("{}-{}", subject.target, subject.bug.map_or("sound", |bug| bug.name));
                let signature =
                    Signature { symptom: Symptom { anomaly, fatal_line: None }, impacts: BTreeSet::new() };
                let section = Section { title: format!("{subject}: {}", test.summary), ..Section::default() };
                let finding = Finding { section, signatures: vec![signature], ..Finding::default() };
                if !finding.is_new(&self.known) {
                    test.verdict = Verdict::Valid;
                }
                report.findings.push(finding);
            } else if test.verdict != Verdict::Valid {
                report.exit_otherwise = Exit::Undecided;
            }
            report.tests.push(test);
        }
        report
    }

    fn merged((dir, mut all): (PathBuf, Self), others: Vec<(PathBuf, Self)>) -> Result<Self> {
        let dirs = Vec::from_iter([dir].into_iter().chain(others.into_iter().map(|(dir, _)| dir)));
        for candidate in candidates(&all.request)? {
            let of_seed = |seed: u64| {
                let places = dirs.iter().map(|dir| outcome::places(dir, &candidate, seed));
                let mut runs = places.flat_map(|places| places.take_while(|run| run.exists()));
                runs.find_map(|run| outcome::read(&run, &candidate, &mut all.left_out))
            };
            let runs = all.request.settings(None).seeds().filter_map(of_seed).collect();
            all.rows.push((candidate.subject, runs));
        }
        Ok(all)
    }
}
