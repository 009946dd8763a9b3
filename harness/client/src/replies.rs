//! What a cluster answers.

use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::time::Duration;

use serde::Deserialize;
use serde_json::Value;

/// The state of a cluster.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[non_exhaustive]
pub struct Status {
    /// The name of the system.
    pub target: String,
    /// The workload whose operations it takes.
    pub workload: String,
    /// The run directory.
    pub run: PathBuf,
    /// Whether the caller is inside the sandbox, and so can reach the nodes at their own addresses.
    pub inside: bool,
    /// Whether the load is running.
    pub load: bool,
    /// The operations so far.
    pub operations: Operations,
    /// All nodes.
    pub nodes: Vec<Node>,
    /// The faults that were injected on request and are not healed.
    pub faults: Vec<Injection>,
}

impl Status {
    /// The node with this name: `n1`, `db-1`, or a role with one node.
    pub fn node(&self, name: &str) -> Option<&Node> {
        let is_named = |node: &&Node| {
            [Some(&node.id), node.alias.as_ref(), node.role.as_ref()]
                .into_iter()
                .flatten()
                .any(|own| own == name)
        };
        let mut named = self.nodes.iter().filter(is_named);
        named.next().filter(|_| named.next().is_none())
    }
}

/// The numbers of completed operations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[non_exhaustive]
pub struct Operations {
    /// Those that took effect.
    pub ok: u64,
    /// Those that certainly did not.
    pub fail: u64,
    /// Those of unknown outcome.
    pub info: u64,
}

/// A node.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[non_exhaustive]
pub struct Node {
    /// Its name: `n1`, `n2`, …
    pub id: String,
    /// Its role, if the system has roles.
    pub role: Option<String>,
    /// Its name within its role, such as `db-1`.
    pub alias: Option<String>,
    /// Its address inside the sandbox.
    pub ip: Ipv4Addr,
    /// Whether it runs.
    pub state: NodeState,
    /// The process id of its init process, inside the sandbox.
    pub pid: Option<i32>,
    /// Its data directory.
    pub data_dir: PathBuf,
}

/// Whether a node runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum NodeState {
    /// It has processes, which may be paused.
    Running,
    /// It has none.
    Down,
    /// It is not a member yet, or no longer.
    NotJoined,
}

/// A fault that has taken effect.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[non_exhaustive]
pub struct Injection {
    /// Its id, also in the history.
    pub id: u64,
    /// Its kind.
    pub fault: String,
    /// What was done, such as `partition n1 | n2 n3`.
    pub description: String,
    /// Its effects with their nodes or links, as in the history.
    pub effects: Value,
    took_us: u64,
}

impl Injection {
    /// The time that the fault itself and its probe took.
    pub fn took(&self) -> Duration {
        Duration::from_micros(self.took_us)
    }
}

/// How an operation ended.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[non_exhaustive]
pub struct Completion {
    /// Whether it took effect.
    #[serde(rename = "type")]
    pub outcome: Outcome,
    /// Its result, if it is `ok`.
    #[serde(default)]
    pub value: Value,
    /// Why it is not.
    pub error: Option<String>,
    /// The node that answered, if that is known.
    pub node: Option<String>,
}

/// Whether an operation took effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum Outcome {
    /// It did.
    Ok,
    /// It certainly did not.
    Fail,
    /// That is unknown.
    Info,
}

/// How a command ended.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[non_exhaustive]
pub struct CommandOutput {
    /// Its exit code, or 128 plus the signal that ended it.
    pub exit_code: i32,
    /// The last MiB of its standard output.
    pub stdout: String,
    /// The last MiB of its standard error.
    pub stderr: String,
}

/// The end of a node's log.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[non_exhaustive]
pub struct LogFile {
    /// The file.
    pub path: PathBuf,
    /// Its last lines.
    pub lines: Vec<String>,
}

/// A violation.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[non_exhaustive]
pub struct Anomaly {
    /// Its kind, such as `lost-element`.
    pub name: String,
    /// What happened.
    pub message: String,
}

/// The result of a cluster that has stopped.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[non_exhaustive]
pub struct Report {
    /// The verdict on all that was recorded.
    pub verdict: Verdict,
    /// The violation, or why the run is undecided, in one sentence.
    pub headline: Option<String>,
    /// The run directory.
    pub run: PathBuf,
    /// The HTML report.
    pub report: PathBuf,
}

/// The verdict on a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum Verdict {
    /// The system kept its promises.
    Valid,
    /// It broke one.
    Invalid,
    /// Something was not tested, such as the workload in a test that only uses its own drivers.
    Vacuous,
    /// It could not be decided.
    Unknown,
}

impl Report {
    /// Fails the test if a violation was found, such as a node that crashed.
    ///
    /// # Panics
    /// With the violation and the path of the report.
    #[track_caller]
    pub fn assert_no_violation(&self) {
        let headline = self.headline.as_deref().unwrap_or_default();
        assert!(self.verdict != Verdict::Invalid, "{headline}\nreport: {}", self.report.display());
    }
}
