//! The plan: everything that a run is meant to do, as plain data that can be read, edited and repeated.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize, Serializer};
use serde_json::json;

use crate::{FaultStep, SettingError, Settings, Stages, TimeLimit, suite};

/// The format version of `plan.json`.
pub const PLAN_VERSION: u32 = 3;

/// A complete description of a run.
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Plan {
    /// The format version.
    pub version: u32,
    /// The workload.
    pub workload: String,
    /// The target: the system under test.
    pub target: String,
    /// The planted bug, if any.
    #[serde(default)]
    pub bug: Option<String>,
    /// Settings of the target, e.g. `binary` or `read-mode`.
    #[serde(default)]
    pub options: BTreeMap<String, String>,
    /// The guarantees of the system that the workload lets users configure, e.g. `level` or `lease-ms`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub promise: BTreeMap<String, String>,
    /// The settings that a run of any workload can have.
    #[serde(default, serialize_with = "only_those_set")]
    pub settings: Settings,
    /// The number of initial members.
    pub nodes: usize,
    /// The number of nodes that can join during the run.
    #[serde(default)]
    pub joining: usize,
    /// The regions of the nodes and the round-trip times between them, e.g. `eu: n1 n2; us: n3; eu-us 80ms`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub regions: Option<String>,
    /// The number of concurrent clients. Worker `i` is bound to node `i` modulo the number of nodes; until that node
    /// has joined, it uses an initial member instead.
    pub concurrency: usize,
    /// Operations per second over all clients; null: as fast as possible.
    pub rate: Option<f64>,
    /// The number of objects (keys) that the workload uses.
    pub keys: u64,
    /// Duration of the load before the first fault.
    pub warmup_ms: u64,
    /// Duration of the load with faults.
    pub duration_ms: u64,
    /// Timeout of an operation.
    pub op_timeout_ms: u64,
    /// Timeout for all nodes to become ready, at the start and again after the faults.
    pub ready_timeout_ms: u64,
    /// The longest outage that clients may see, if there is a limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_outage_ms: Option<u64>,
    /// The seed of all randomness.
    pub seed: u64,
    /// The requested kinds of fault. Each must be verified to have taken effect at least once.
    pub fault_kinds: Vec<String>,
    /// Kinds that were requested as part of a group but are not available on this machine or with this target, each
    /// with the reason.
    #[serde(default)]
    pub faults_skipped: BTreeMap<String, String>,
    /// The stages that the faults were planned in.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stages: Option<Stages>,
    /// The schedule of faults.
    pub faults: Vec<FaultStep>,
    /// The user's own programs that check the system or the run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub checks: Vec<Check>,
}

fn only_those_set<S: Serializer>(settings: &Settings, to: S) -> Result<S::Ok, S::Error> {
    let mut fields = json!(settings);
    if let Some(fields) = fields.as_object_mut() {
        fields.retain(|_, value| !value.is_null());
    }
    fields.serialize(to)
}

/// A program in any language that checks a system or a run.
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Check {
    /// The name of its finding.
    pub name: String,
    /// The program, an absolute path, and its arguments.
    pub command: Vec<String>,
    /// When to run it.
    #[serde(default)]
    pub when: CheckTime,
}

/// When a [`Check`] runs.
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum CheckTime {
    /// During the load. It gets `SIGTERM` when the load ends.
    Load,
    /// On the healed system, after the final reads.
    Healed,
    /// After the run, on its directory.
    #[default]
    Run,
}

impl Plan {
    /// The workload name of a plan whose load is a command.
    pub const COMMAND: &'static str = "command";
    /// The name of the check that holds this command.
    pub const LOAD: &'static str = "load";

    /// The name of the promise that says which nodes answer: `all` or `primary`.
    pub const ANSWERS: &'static str = "answers";

    /// The name of the promise that says for which faults of a load command the cluster is prepared.
    pub const PREPARE: &'static str = "prepare";

    /// Whether nodes other than the primary refuse clients.
    pub fn only_primary_answers(&self) -> bool {
        self.promise.get(Plan::ANSWERS).is_some_and(|nodes| nodes == "primary")
    }

    /// Whether it repeats a test suite.
    pub fn is_suite(&self) -> bool {
        self.workload == suite::WORKLOAD
    }

    /// The command that generates the load, if there is one.
    pub fn load_command(&self) -> Option<&Check> {
        let has_command = [Plan::COMMAND, suite::WORKLOAD].contains(&&*self.workload);
        self.checks.iter().find(|check| has_command && check.name == Plan::LOAD)
    }

    /// The contents of `plan.json`, which [`stored::plan`](crate::stored::plan()) reads.
    pub fn to_json(&self) -> String {
        // Cannot fail: the plan is plain data with string keys.
        serde_json::to_string_pretty(self).unwrap_or_default() + "\n"
    }

    /// Applies `--promise NAME=TEXT`, which is a setting or else a promise for the workload.
    ///
    /// # Errors
    /// If the text of a setting cannot be read.
    pub fn set_promise(&mut self, name: &str, text: &str) -> Result<(), SettingError> {
        if !self.settings.set(name, text)? {
            self.promise.insert(name.to_owned(), text.to_owned());
        }
        Ok(())
    }

    /// Removes what the planner has recorded about the stages, for a plan that gets other steps.
    pub fn forget_stages(&mut self) {
        self.stages = None;
        self.settings.missing_groups = None;
        self.settings.must_test = None;
    }

    /// How much faster than real time the run is. All its times are those that the system sees.
    pub fn speed(&self) -> u32 {
        self.settings.speed.unwrap_or(1)
    }

    /// Changes [`Plan::speed`].
    pub fn set_speed(&mut self, factor: u32) {
        self.settings.speed = (factor > 1).then_some(factor);
    }

    /// The timeout for all nodes to become ready, which is at least the promised time for recovery. It does not become
    /// shorter in a faster run.
    pub fn ready_timeout(&self) -> Duration {
        let recovery_ms = self.settings.recovery_ms.unwrap_or(0);
        Duration::from_millis(self.ready_timeout_ms.max(recovery_ms)).saturating_mul(self.speed())
    }

    /// How long a healed system gets to free its locks, and to be left with one primary. Neither shows any progress, so
    /// without a promise it gets as long as a system that does.
    pub fn recovery_wait(&self) -> Duration {
        match self.settings.recovery_ms {
            Some(ms) => Duration::from_millis(ms).saturating_mul(self.speed()),
            None => TimeLimit::chosen(self.ready_timeout()).bound(),
        }
    }

    /// The longest duration of the load with faults.
    pub fn load_limit_ms(&self) -> u64 {
        let extra_ms = if self.is_paced() { self.settings.extra_ms.unwrap_or(0) } else { 0 };
        self.duration_ms.saturating_add(extra_ms)
    }

    /// How long after the healing this check may still fail, if it only has to hold eventually.
    pub fn within_ms(&self, check: &Check) -> Option<u64> {
        if check.when != CheckTime::Healed {
            return None;
        }
        self.settings.within_ms.as_ref()?.get(&check.name).copied()
    }

    /// Lets the check of this name fail for this long after the healing.
    pub fn set_within_ms(&mut self, check: &str, ms: u64) {
        self.settings.within_ms.get_or_insert_default().insert(check.to_owned(), ms);
    }

    /// Whether its faults have conditions.
    pub fn is_paced(&self) -> bool {
        self.faults.iter().any(|step| step.marks.has_conditions()) || self.has_scenarios()
    }

    /// Whether its faults are steps of scenarios.
    pub fn has_scenarios(&self) -> bool {
        self.faults.iter().any(|step| step.marks.scenario.is_some())
    }

    /// Whether its faults are the tries of `--again`.
    pub fn has_tries(&self) -> bool {
        self.faults.iter().any(|step| step.marks.of_try.is_some())
    }

    /// An empty plan: one node, no operations and no faults.
    pub fn nothing(workload: &str, target: &str) -> Plan {
        Plan {
            version: PLAN_VERSION,
            workload: workload.to_owned(),
            target: target.to_owned(),
            bug: None,
            options: BTreeMap::new(),
            promise: BTreeMap::new(),
            settings: Settings::default(),
            nodes: 1,
            joining: 0,
            regions: None,
            concurrency: 1,
            rate: None,
            keys: 1,
            warmup_ms: 0,
            duration_ms: 0,
            op_timeout_ms: 0,
            ready_timeout_ms: 0,
            max_outage_ms: None,
            seed: 0,
            fault_kinds: Vec::new(),
            faults_skipped: BTreeMap::new(),
            stages: None,
            faults: Vec::new(),
            checks: Vec::new(),
        }
    }

    /// The number of nodes after all have joined.
    pub fn all_nodes(&self) -> usize {
        self.nodes + self.joining
    }

    /// Every kind of fault that was requested or is in the schedule (which users may edit), without duplicates.
    pub fn all_fault_kinds(&self) -> Vec<String> {
        let kinds = self.fault_kinds.iter().chain(self.faults.iter().map(|step| &step.fault));
        kinds.collect::<BTreeSet<_>>().into_iter().cloned().collect()
    }
}

/// The error for a file of a later version than this program can read.
pub fn newer(what: &str, version: u64, known: u32) -> String {
    format!("a {what} of version {version}, written by a later ordeal; this one reads versions up to {known}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plan_at_normal_speed_does_not_mention_it() {
        let normal = Plan { ready_timeout_ms: 2_000, ..Plan::nothing("register", "memory") };
        let mut plan = normal.clone();
        plan.set_speed(5);
        assert_eq!((plan.speed(), plan.ready_timeout().as_secs()), (5, 10));
        plan.set_speed(1);
        assert_eq!(plan, normal);
    }

    #[test]
    fn a_run_waits_for_the_promised_recovery() {
        let mut plan = Plan { ready_timeout_ms: 2_000, ..Plan::nothing("register", "memory") };
        for (promised, seconds) in [("1s", 2), ("2m", 120)] {
            plan.set_promise(Settings::RECOVERY, promised).unwrap();
            assert_eq!(plan.ready_timeout().as_secs(), seconds);
        }
    }
}
