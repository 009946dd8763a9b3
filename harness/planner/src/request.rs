//! What a user asks of a run.

use std::path::PathBuf;
use std::time::Duration;

use ordeal_core::{BrokenPair, DiskModel, KnownCause, Plan, Symptom, URL_TARGET};

/// The settings of a run. Each is described at the flag of `ordeal run` with the same name. What is left out comes from
/// the stored plan, the manifest or Ordeal's defaults.
#[derive(Clone, Debug, Default)]
#[allow(missing_docs, reason = "the flags have the one description of each setting")]
pub struct RunRequest {
    pub workload: Option<String>,
    pub target: Option<String>,
    /// The values of `--target` after the first.
    pub more_files: Vec<String>,
    pub without: Vec<String>,
    pub services: Vec<String>,
    /// `--in`, `--setup` and `--refusal` of `ordeal test`.
    pub suite_in: Option<String>,
    pub suite_setup: Option<String>,
    pub suite_refusals: Vec<String>,
    pub requests: Vec<PathBuf>,
    /// The folder with the drafts of an OpenAPI document.
    pub drafted: Option<PathBuf>,
    pub known: Vec<KnownCause>,
    pub known_to_campaign: Vec<KnownCause>,
    /// The violations of the run that `--again` names.
    pub asked: Option<Vec<Symptom>>,
    /// What `--again` has read from its run.
    pub again: Option<Vec<BrokenPair>>,
    /// What `--again` has made of the plan in the file `plan`.
    pub plan_of_tries: Option<Box<Plan>>,
    pub stores: Vec<String>,
    pub plan: Option<PathBuf>,
    pub load: Option<String>,
    /// Whether a person or a test drives the cluster, so that no faults are scheduled.
    pub is_session: bool,
    pub prepare: Option<String>,
    pub bug: Option<String>,
    pub faults: Option<String>,
    /// The name by which errors cite `faults`, if they do not come from `--faults`.
    pub faults_origin: Option<&'static str>,
    /// If set, faults without a time are left out unless they are of these kinds.
    pub only_kinds: Option<Vec<String>>,
    pub stages: Option<Vec<String>>,
    /// For a campaign: the only stages that the run may have, if they suit the system.
    pub only_stages: Option<Vec<String>>,
    pub upgrade: Option<Upgrade>,
    pub roll_back: bool,
    pub clock_monotonic: bool,
    pub disk: Option<DiskModel>,
    pub nodes: Option<u8>,
    pub join: Option<u8>,
    pub regions: Option<String>,
    pub duration: Option<Duration>,
    pub warmup: Option<Duration>,
    /// The inner `None` is the maximum.
    pub rate: Option<Option<f64>>,
    pub concurrency: Option<Concurrency>,
    pub keys: Option<u64>,
    pub op_timeout: Option<Duration>,
    pub ready_timeout: Option<Duration>,
    pub max_outage: Option<Duration>,
    pub availability: Option<String>,
    pub latency: Option<String>,
    pub topology: Option<String>,
    pub consistency_models: Option<String>,
    pub seed: Option<u64>,
    pub binary: Option<PathBuf>,
    pub read_mode: Option<String>,
    pub options: Vec<String>,
    pub promise: Vec<String>,
    pub check: Vec<String>,
    pub speed: Option<u32>,
}

impl RunRequest {
    /// Whether it names files of requests, or has drafts.
    pub fn has_requests(&self) -> bool {
        !self.requests.is_empty() || self.drafted.is_some()
    }

    /// Makes the service at this URL the target, if there is one.
    pub fn use_running_service(&mut self, url: Option<&str>) {
        if let Some(url) = url {
            self.target = Some(URL_TARGET.to_owned());
            self.options.push(format!("{URL_TARGET}={url}"));
        }
    }
}

/// A number of clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Concurrency {
    /// This many in all.
    Total(u16),
    /// This many for each node that serves clients.
    PerNode(u16),
}

impl Concurrency {
    pub(crate) fn for_nodes(self, nodes: usize) -> usize {
        match self {
            Concurrency::Total(clients) => clients.into(),
            Concurrency::PerNode(clients) => usize::from(clients) * nodes,
        }
    }
}

/// An upgrade from one version of a system to another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Upgrade {
    pub(crate) from: String,
    pub(crate) to: String,
}

impl Upgrade {
    /// Versions are names from the manifest, or programs.
    pub fn new(from: &str, to: &str) -> Self {
        Upgrade { from: from.to_owned(), to: to.to_owned() }
    }
}
