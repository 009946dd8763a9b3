//! Selects what an audit runs.

use ordeal_campaign::audit::Subject;
use ordeal_core::Bug;
use ordeal_targets::{Entry, TARGETS};

use crate::args::AuditArgs;
use crate::exit::usage;

/// A subject, with what its runs need.
#[derive(Clone)]
pub(super) struct Candidate {
    /// The prefix of its runs' directories.
    pub(super) name: String,
    pub(super) target: &'static Entry,
    pub(super) subject: Subject,
}

impl Candidate {
    /// The arguments of `ordeal run` for its runs.
    pub(super) fn arguments(&self) -> Vec<String> {
        let Subject { bug, faults, .. } = &self.subject;
        let workload = self.target.workload_for(bug.map(|bug| bug.name));
        let mut arguments = vec![workload, "--target", self.target.name];
        let stop = bug.map(|bug| format!("--stop-at-violation={}", bug.anomalies.join(",")));
        if let (Some(bug), Some(stop)) = (bug, &stop) {
            arguments.extend(["--bug", bug.name, "--expect", "invalid", stop]);
            // Nodes with a bug may not answer the final reads for a long time, and a violation needs none.
            arguments.extend(["--skip-final-reads", "found"]);
        }
        if let Some(faults) = faults {
            arguments.extend(["--faults", faults]);
        }
        arguments.into_iter().map(str::to_owned).collect()
    }
}

/// The subjects that the arguments select.
pub(super) fn candidates(args: &AuditArgs) -> anyhow::Result<Vec<Candidate>> {
    let mut targets: Vec<&'static Entry> = TARGETS.iter().collect();
    if !args.targets.is_empty() {
        targets.retain(|target| args.targets.iter().any(|name| *name == target.name));
    }
    for name in &args.targets {
        if !targets.iter().any(|target| target.name == *name) {
            let known: Vec<&str> = TARGETS.iter().map(|target| target.name).collect();
            return usage(format!("there is no target `{name}`; there are: {}", known.join(", ")));
        }
    }
    for name in &args.bugs {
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
        if args.bugs.is_empty() {
            match &args.faults[..] {
                [] => add(target, None, None, sound),
                several => {
                    for (nth, faults) in (1..).zip(several) {
                        add(target, None, Some(faults.clone()), format!("{sound}-{nth}"));
                    }
                }
            }
        }
        if args.sound {
            continue;
        }
        for bug in target.bugs {
            if args.bugs.is_empty() || args.bugs.iter().any(|name| name == bug.name) {
                let name = format!("{}-{}", target.name, bug.name);
                add(target, Some(bug), (!args.blind).then(|| bug.faults.to_owned()), name);
            }
        }
    }
    Ok(candidates)
}
