//! A target in the registry: what it takes, and how it is built.

use std::ffi::OsString;
use std::ops::RangeInclusive;

use clap::Command;
use ordeal_core::{Bug, Target, TargetError, memory};

use crate::config::{BINARY, Config, VERSION};
use crate::names::known;
#[cfg(feature = "reference-systems")]
use crate::patterns::reference::{self, Reference, ReferenceTarget};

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

impl Kind {
    /// The defaults, for so many nodes, of the options that state a promise.
    pub(crate) fn stated(&self) -> fn(usize) -> Vec<(&'static str, u64)> {
        match self {
            Kind::Own(_) => |_| Vec::new(),
            #[cfg(feature = "reference-systems")]
            Kind::Reference(reference) => reference.stated,
        }
    }

    /// Its promise `serve-ms`, if that is not the default.
    pub(crate) fn serve_ms(&self) -> Option<u64> {
        match self {
            Kind::Own(_) => None,
            #[cfg(feature = "reference-systems")]
            Kind::Reference(reference) => reference.serve_ms,
        }
    }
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
            Kind::Reference(reference) => {
                (reference.flags)(config)?;
                Ok(Box::new(ReferenceTarget {
                    name,
                    workload: [self.default_workload],
                    supports_joining: self.joining.is_some(),
                    has_versions: self.version_option() == Some(VERSION),
                    requests: Default::default(),
                    reference,
                    config: config.clone(),
                }))
            }
        }
    }

    /// The option for the initial version of the nodes; `None` if there is only one version.
    pub fn version_option(&self) -> Option<&'static str> {
        let options = [VERSION, BINARY];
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
