//! Selects what an audit runs.

use ordeal_campaign::audit::Subject;
use ordeal_core::Bug;
use ordeal_engine::error::{Result, usage};
use ordeal_engine::pool::run_backend::Run;
use ordeal_judge::SkipFinalReads;
use ordeal_targets::{Entry, TARGETS};

use super::request::AuditRequest;

/// A subject, with what its runs need.
#[derive(Clone)]
pub(super) struct Candidate {
    /// The prefix of its runs' directories.
    pub(super) name: String,
    pub(super) target: &'static Entry,
    pub(super) subject: Subject,
}

impl Candidate {
    /// One of its runs.
    pub(super) fn run(&self, request: &AuditRequest, seed: u64) -> Run {
        let Subject { target, bug, faults } = &self.subject;
        let workload = self.target.workload_for(bug.map(|bug| bug.name));
        let mut words = vec![workload.to_owned(), format!("--target={target}"), format!("--seed={seed}")];
        words.extend(bug.map(|bug| format!("--bug={}", bug.name)));
        words.extend(faults.iter().map(|faults| format!("--faults={faults}")));
        words.extend(request.load_ms().map(|ms| format!("--for={ms}ms")));
        let anomalies = bug.map_or(&[][..], |bug| bug.anomalies);
        let is_time_bound = anomalies.iter().any(|anomaly| ordeal_judge::is_time_bound(anomaly));
        let speed = if is_time_bound { 1 } else { request.speed.unwrap_or(1) };
        let run = Run::of_arguments(words).at_speed(speed);
        // Nodes with a bug may not answer the final reads for a long time, and a violation needs none.
        if bug.is_some() { run.stop_at(anomalies, SkipFinalReads::AfterViolation) } else { run }
    }
}

/// The subjects that the request selects.
pub(super) fn candidates(request: &AuditRequest) -> Result<Vec<Candidate>> {
    let selects = |names: &[String], name: &str| names.is_empty() || names.iter().any(|other| other == name);
    let targets = Vec::from_iter(TARGETS.iter().filter(|target| selects(&request.targets, target.name)));
    for name in &request.targets {
        if !targets.iter().any(|target| target.name == *name) {
            let known: Vec<&str> = TARGETS.iter().map(|target| target.name).collect();
            return usage(format!("there is no target `{name}`; there are: {}", known.join(", ")));
        }
    }
    for name in &request.bugs {
        if !targets.iter().any(|target| target.bugs.iter().any(|bug| bug.name == name)) {
            return usage(format!("no target asked for has a bug `{name}` (see `ordeal list bugs`)"));
        }
    }
    let mut candidates = Vec::new();
    let mut add =
        |target: &'static Entry, bug: Option<&'static Bug>, faults: Option<String>, name: String| {
            let subject = Subject { target: target.name, bug, faults };
            candidates.push(Candidate { name, target, subject });
        };
    for target in targets {
        let sound = format!("{}-sound", target.name);
        // With `--bug`, only the bugs named are audited.
        if request.bugs.is_empty() {
            for (nth, faults) in (1..).zip(&request.faults) {
                add(target, None, Some(faults.clone()), format!("{sound}-{nth}"));
            }
            if request.faults.is_empty() {
                add(target, None, None, sound);
            }
        }
        for bug in target.bugs.iter().filter(|bug| !request.sound && selects(&request.bugs, bug.name)) {
            let name = format!("{}-{}", target.name, bug.name);
            let faults = if request.blind { None } else { Some(bug.faults.to_owned()) };
            add(target, Some(bug), faults, name);
        }
    }
    Ok(candidates)
}
