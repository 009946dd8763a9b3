//! The faults and the time that a run is asked for: by its flags, else by its manifest, else by default.

use std::collections::BTreeSet;

use ordeal_core::{Plan, Topology, Words, Workload};
use ordeal_nemesis::{Clause, Group, When};
use ordeal_targets::manifest::Manifest;
use ordeal_targets::{URL_ENTRY, named_faults};

use crate::error::{PlanError, invalid};
use crate::systems::System;
use crate::{RunRequest, use_cases};

/// The default faults: they find the most bugs, and need nothing special of the machine.
const DEFAULT_FAULTS: &str = "partition, kill, pause";

/// A system gets these by default only if its `survives` has them, because many rely on their clocks.
const CLOCK_FAULTS: [&str; 2] = ["clock-step", "clock-drift"];

/// What the faults of a new schedule are made from.
pub(crate) struct RequestedFaults {
    /// The faults that the user has named, in the syntax of `--faults`.
    named: Option<String>,
    /// The default faults, unless they follow from the promises of a use case.
    usual: &'static str,
    /// Where the faults were written, for errors.
    origin: &'static str,
    /// Whether a fault that is impossible is an error. A manifest serves many runs, so its faults are left out instead.
    pub(crate) is_strict: bool,
    actions: Vec<String>,
    /// The roles, once the target is built.
    pub(crate) topology: Topology,
    /// Without a time, only faults of these kinds are left.
    kinds: BTreeSet<&'static str>,
    /// The time for the whole load.
    pub(crate) budget_ms: Option<u64>,
    /// Whether waiting for the system must not prolong the load.
    pub(crate) ends_on_time: bool,
    pub(crate) upgrade: Option<Words>,
}

impl RequestedFaults {
    /// `may_join`: whether nodes may join without a time.
    pub(crate) fn new(
        request: &RunRequest,
        workload: &dyn Workload,
        system: &System,
        plan: &Plan,
        may_join: bool,
    ) -> Self {
        let manifest = system.manifest();
        let named = request.faults.as_deref().or(manifest.and_then(named_faults)).map(str::to_owned);
        let may_join = may_join && (named.is_some() || system.joining().is_some());
        let is_wanted =
            |name: &str| request.only_kinds.as_ref().is_none_or(|kinds| kinds.iter().any(|it| it == name));
        let kinds = ordeal_nemesis::all()
            .iter()
            .filter(|kind| is_wanted(kind.name) && (may_join || !kind.adds_a_node()));
        let is_stored = request.plan.is_some();
        let ends_on_time = request.duration.is_some()
            || system.name() == URL_ENTRY.name
            || !is_stored && system.defaults().duration_ms.is_some();
        let origin = if request.faults.is_some() { "--faults" } else { "the default `faults`" };
        RequestedFaults {
            named,
            usual: manifest
                .and_then(Manifest::usual_faults)
                .or(workload.usual_faults())
                .unwrap_or(DEFAULT_FAULTS),
            origin: request.faults_origin.unwrap_or(origin),
            is_strict: request.faults.is_some(),
            actions: system.action_names(plan),
            topology: Topology::default(),
            kinds: kinds.map(|kind| kind.name).collect(),
            budget_ms: (ends_on_time || is_stored).then_some(plan.duration_ms),
            ends_on_time,
            upgrade: None,
        }
    }

    /// Whether the faults are Ordeal's own.
    pub(crate) fn are_defaults(&self) -> bool {
        self.named.is_none()
    }

    /// The clauses for a load of this duration, without the upgrade.
    pub(crate) fn clauses(&self, plan: &Plan, duration_ms: u64) -> Result<Vec<Clause>, PlanError> {
        let of_use_case = || {
            Some(use_cases::default_faults(&Plan { duration_ms, ..plan.clone() }, &self.topology)?.clauses)
        };
        let text = self.named.clone().or_else(of_use_case).unwrap_or_else(|| self.usual.to_owned());
        let mut clauses = ordeal_nemesis::parse_with(&text, &self.actions).map_err(|why| self.error(&why))?;
        clauses.retain(|clause| match &clause.when {
            When::Drawn => self.kinds.contains(clause.kind.name),
            when => self.is_strict || when.times(duration_ms).is_ok(),
        });
        Ok(clauses)
    }

    /// The faults that a written `survives` may add to these defaults.
    pub(crate) fn claimable(&self, defaults: &[Clause]) -> Vec<Clause> {
        if defaults.iter().any(|clause| clause.kind.group == Group::Clock) {
            return Vec::new();
        }
        let names = CLOCK_FAULTS.into_iter().filter(|name| self.kinds.contains(name));
        names.filter_map(ordeal_nemesis::find).map(|kind| Clause::untimed(kind, Words::default())).collect()
    }

    /// How long the random faults last without a budget, or else a schedule with times.
    pub(crate) fn usual_ms(&self, plan: &Plan) -> Result<u64, PlanError> {
        let of_use_case = use_cases::default_faults(plan, &self.topology).filter(|_| self.are_defaults());
        let least_ms =
            ordeal_nemesis::usual_duration_ms(&[]).max(of_use_case.map_or(0, |it| it.duration_ms_min));
        let clauses = self.clauses(plan, least_ms)?;
        Ok(if has_times(&clauses) {
            least_ms
        } else {
            least_ms.max(ordeal_nemesis::usual_duration_ms(&clauses))
        })
    }

    /// The groups that the user has named, other than by `all`.
    pub(crate) fn named_groups(&self) -> Vec<Group> {
        self.named.as_deref().map(ordeal_nemesis::named_groups).unwrap_or_default()
    }

    /// How many nodes join: the number `given`, else the number of scheduled joins, else the target's `usual` number.
    pub(crate) fn joining(
        &self,
        plan: &Plan,
        given: Option<u8>,
        usual: Option<usize>,
    ) -> Result<usize, PlanError> {
        let mut joins = self.clauses(plan, plan.duration_ms)?;
        joins.retain(|clause| clause.kind.adds_a_node());
        if joins.is_empty() {
            return match given.unwrap_or(0) {
                0 => Ok(0),
                _ => invalid("--join has no effect without the `join` fault; add it to --faults".to_owned()),
            };
        }
        if joins.len() > 1 && joins.iter().any(|clause| clause.when == When::Drawn) {
            return invalid(
                "--faults: `join` without a time adds all nodes that join; leave out the others".to_owned(),
            );
        }
        let mut timed = 0;
        for clause in &joins {
            let times = clause.when.times(plan.duration_ms);
            timed += times.map_err(|why| PlanError::Invalid(format!("--faults: join: {why}")))?.len();
        }
        let usual = usual.map_or(0, |usual| if timed > 0 { timed } else { usual });
        Ok(given.map_or(usual, usize::from))
    }

    /// An error that names where the faults were written.
    pub(crate) fn error(&self, why: &str) -> PlanError {
        PlanError::Invalid(format!("{}: {why}", self.origin))
    }
}

/// Whether one of the clauses has a time or a trigger.
pub(crate) fn has_times(clauses: &[Clause]) -> bool {
    clauses.iter().any(|clause| clause.when != When::Drawn)
}
