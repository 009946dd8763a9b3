//! Targets: the systems that can be audited.
//!
//! [`TARGETS`] lists those in Rust; help, parsing, `ordeal list` and the tests read it. A target says how its nodes are
//! started, when they are ready, and how clients reach them. Operations and checkers belong to the workload.
//!
//! - [`patterns`]: the reference nodes, which the harness's own binary runs as `ordeal node NAME …`;
//! - [`systems`]: third-party systems with an adapter in Rust, run from their own binaries;
//! - [`manifest`]: systems described in a TOML file;
//! - [`compose`]: Compose files as such manifests;
//! - [`shipped`]: third-party systems described like that, whose files are part of the binary;
//! - `memory`: no processes at all, to test the harness itself.

pub mod compose;
pub mod maelstrom;
pub mod manifest;
mod membership;
#[cfg(feature = "reference-systems")]
pub mod patterns;
mod primaries;
mod probe;
mod programs;
pub mod shipped;
pub mod systems;

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::ops::RangeInclusive;
use std::path::PathBuf;

use clap::Command;
use ordeal_core::memory::{self, MemoryTarget};
use ordeal_core::{Bug, Target, TargetError, names};
#[cfg(feature = "reference-systems")]
use patterns::reference::{self, Reference};

pub use self::programs::{program_or_name, stored_version};

/// The longest answer of a client program, and the longest message of a Maelstrom node, in bytes.
const LINE_BYTES_MAX: u64 = 64 << 20;

/// The configuration of a target for a run.
#[derive(Clone, Debug, Default)]
pub struct Config {
    /// The planted bug, if any.
    pub bug: Option<String>,
    /// Options by name; the others have their defaults.
    pub options: BTreeMap<String, String>,
    /// The number of initial nodes.
    pub nodes: usize,
    /// How many nodes join at runtime.
    pub joining: usize,
    /// The `ordeal` binary, which runs the reference nodes.
    pub ordeal: PathBuf,
}

impl Config {
    /// The value of an option, if it was given.
    fn option(&self, name: &str) -> Option<&str> {
        self.options.get(name).map(String::as_str)
    }

    /// A numeric option within `range`.
    fn number(&self, name: &str, range: &RangeInclusive<usize>) -> Result<Option<usize>, TargetError> {
        let Some(text) = self.option(name) else {
            return Ok(None);
        };
        match text.parse() {
            Ok(n) if range.contains(&n) => Ok(Some(n)),
            _ => Err(TargetError::Unsupported(format!(
                "option `{name}` takes a number from {} to {}, not `{text}`",
                range.start(),
                range.end()
            ))),
        }
    }
}

/// An option of a target.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OptionSpec {
    /// Its name.
    pub name: &'static str,
    /// What it sets.
    pub about: &'static str,
    /// Its default, in words.
    pub default: &'static str,
}

/// How a target is built.
pub(crate) enum Kind {
    /// By a function of its own.
    Own(fn(&Config) -> Result<Box<dyn Target>, TargetError>),
    /// Like all reference targets.
    #[cfg(feature = "reference-systems")]
    Reference(Reference),
}

/// A target in the registry.
pub struct Entry {
    /// Its name on the command line.
    pub name: &'static str,
    /// What it is, in one line.
    pub about: &'static str,
    /// The workload that it is audited with by default.
    pub default_workload: &'static str,
    /// The default number of nodes.
    pub default_nodes: usize,
    /// How many nodes join at runtime by default; `None` if none can.
    pub joining: Option<usize>,
    /// The possible numbers of nodes.
    pub nodes: RangeInclusive<usize>,
    /// The planted bugs that it can be started with.
    pub bugs: &'static [Bug],
    /// The options that it takes.
    pub options: &'static [OptionSpec],
    /// How it is built. Use [`Entry::configure`].
    pub(crate) kind: Kind,
}

/// All targets in Rust. The default target of a workload is the first one that has it as its default workload.
pub const TARGETS: &[Entry] = &[
    #[cfg(feature = "reference-systems")]
    patterns::consistent_core::ENTRY,
    #[cfg(feature = "reference-systems")]
    patterns::quorum_reads_writes::ENTRY,
    #[cfg(feature = "reference-systems")]
    patterns::state_machine_replication::ENTRY,
    #[cfg(feature = "reference-systems")]
    patterns::lease_coordination::ENTRY,
    #[cfg(feature = "reference-systems")]
    patterns::version_vectors::ENTRY,
    #[cfg(feature = "reference-systems")]
    patterns::write_through_cache::ENTRY,
    #[cfg(feature = "reference-systems")]
    patterns::request_waiting_list::ENTRY,
    #[cfg(feature = "reference-systems")]
    patterns::fixed_partitions::ENTRY,
    #[cfg(feature = "reference-systems")]
    patterns::temporal_decoupling::ENTRY,
    #[cfg(feature = "reference-systems")]
    patterns::shard_rebalancing::ENTRY,
    systems::etcd::ENTRY,
    Entry {
        name: memory::NAME,
        about: "all standard objects in the harness's own memory, without processes: to try out the harness itself",
        default_workload: "register",
        default_nodes: 3,
        joining: None,
        nodes: 1..=64,
        bugs: memory::BUGS,
        options: &[],
        kind: Kind::Own(|config| Ok(Box::new(MemoryTarget::new(config.bug.as_deref())?))),
    },
];

/// The end of an error message about a missing target, if this build lacks the reference systems; otherwise empty.
pub const BUILD_HINT: &str = match cfg!(feature = "reference-systems") {
    true => "",
    false => ". This build has no reference systems; for them, build Ordeal without `--no-default-features`",
};

/// The target with this name.
pub fn find(name: &str) -> Option<&'static Entry> {
    TARGETS.iter().find(|t| t.name == name)
}

/// The default target of a workload.
pub fn default_target(workload: &str) -> Option<&'static Entry> {
    TARGETS.iter().find(|t| t.default_workload == workload)
}

impl Entry {
    /// Builds the target with this configuration.
    ///
    /// # Errors
    /// [`TargetError::Unsupported`] for a bug, an option, a value or a number of nodes that it does not support; the
    /// message names what it does. A missing program is reported when a node is launched.
    pub fn configure(&self, config: &Config) -> Result<Box<dyn Target>, TargetError> {
        let name = self.name;
        if let Some(bug) = &config.bug
            && !self.bugs.iter().any(|b| b.name == bug)
        {
            let known = known(bug, self.bugs.iter().map(|b| b.name));
            return Err(TargetError::Unsupported(format!("{name} has no bug `{bug}`{known}")));
        }
        for option in config.options.keys() {
            if !self.options.iter().any(|o| o.name == option) {
                let known = known(option, self.options.iter().map(|o| o.name));
                return Err(TargetError::Unsupported(format!("{name} has no option `{option}`{known}")));
            }
        }
        let all = config.nodes + config.joining;
        if let Some(refused) = [config.nodes, all].iter().find(|nodes| !self.nodes.contains(nodes)) {
            let (least, most) = (self.nodes.start(), self.nodes.end());
            return Err(TargetError::Unsupported(format!(
                "{name} has {least} to {most} nodes, not {refused}"
            )));
        }
        if config.joining > 0 && self.joining.is_none() {
            return Err(TargetError::Unsupported(format!("{name} does not support adding nodes at runtime")));
        }
        match self.kind {
            Kind::Own(build) => build(config),
            #[cfg(feature = "reference-systems")]
            Kind::Reference(reference) => reference::target(self, reference, config),
        }
    }

    /// The option for the initial version of the nodes; `None` if there is only one version.
    pub fn version_option(&self) -> Option<&'static str> {
        let options = [manifest::VERSION, manifest::BINARY];
        options.into_iter().find(|name| self.options.iter().any(|option| option.name == *name))
    }

    /// The workload in which this bug shows; without a bug, the default workload.
    pub fn workload_for(&self, bug: Option<&str>) -> &'static str {
        match bug {
            Some(bug) if self.name == memory::NAME => memory::workload_of(bug),
            _ => self.default_workload,
        }
    }

    /// Checks that the bug, if there is one, can show in a run of this workload.
    ///
    /// # Errors
    /// If it shows in another workload, which the message names.
    pub fn bug_shows_in(&self, bug: Option<&str>, workload: &str) -> Result<(), TargetError> {
        let shows_in = self.workload_for(bug);
        match bug.filter(|bug| shows_in != workload && self.bugs.iter().any(|known| known.name == *bug)) {
            None => Ok(()),
            Some(bug) => Err(TargetError::Unsupported(format!(
                "the bug `{bug}` of {} shows in the workload `{shows_in}`, not in `{workload}`",
                self.name
            ))),
        }
    }

    /// The command line of its nodes, if it is a reference target.
    pub fn node_command(&self) -> Option<Command> {
        match &self.kind {
            Kind::Own(_) => None,
            #[cfg(feature = "reference-systems")]
            Kind::Reference(reference) => Some(reference::command(self.name, reference)),
        }
    }

    /// Runs one of its nodes with these arguments until it ends; `None` if it is not a reference target.
    ///
    /// # Errors
    /// The node's error. A [`clap::Error`] inside means that the arguments were wrong, or that help was requested.
    #[cfg_attr(not(feature = "reference-systems"), allow(unused_variables, clippy::needless_pass_by_value))]
    pub fn run_node(&self, args: Vec<OsString>) -> Option<anyhow::Result<()>> {
        match &self.kind {
            Kind::Own(_) => None,
            #[cfg(feature = "reference-systems")]
            Kind::Reference(reference) => Some(reference::run(self.name, reference, args)),
        }
    }
}

/// The error for a workload that a target does not serve.
fn not_served(target: &str, workload: &str, served: &[&str]) -> TargetError {
    TargetError::Unsupported(format!(
        "{target} does not serve the workload `{workload}`; it serves {}",
        served.join(", ")
    ))
}

/// The end of the error message for an unknown name: a similar name, and all known names.
fn known<'a>(unknown: &str, names: impl Iterator<Item = &'a str> + Clone) -> String {
    format!("{}; it has {}", names::meant(unknown, names.clone()), listed(names))
}

/// Names separated by commas, or `none`.
fn listed<'a>(names: impl Iterator<Item = &'a str>) -> String {
    let names: Vec<_> = names.collect();
    if names.is_empty() { "none".to_owned() } else { names.join(", ") }
}

#[cfg(test)]
mod tests;
