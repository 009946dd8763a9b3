//! Systems described in a TOML file. Whatever serves the HTTP contract of a workload, or has a client program in any
//! language, can be audited without a line of Rust.
//!
//! ```toml
//! name = "redis"
//! workload = "set"
//! client = ["./client.py", "{ip}"]
//! ready = { port = 6379 }
//! [[process]]
//! command = ["redis-server", "{data_dir}/redis.conf"]
//! [files]
//! "redis.conf" = "redis.conf.template"
//! ```
//!
//! `README.md` here lists every key. Commands that the harness runs for a manifest (clients, `setup`, readiness
//! checks) start in the manifest's folder, those that a node runs in the node's.

mod actions;
mod checks;
pub mod client;
mod commands;
mod conduct;
mod contained;
mod custom;
mod defaults;
mod described;
mod images;
mod promises;
mod ready;
mod roles;
mod run;
#[cfg(test)]
mod tests;
pub(crate) mod text;
mod valid;
mod versions;
mod volumes;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use ordeal_core::{Plan, Restart, Target, TargetError};
use ordeal_workloads::Entry;
use ordeal_workloads::custom::{Custom, Operations};
use serde::Deserialize;
use serde_json::Value;

use self::actions::ActionConfig;
use self::checks::CheckConfig;
pub(crate) use self::commands::literal;
pub use self::defaults::Defaults;
use self::defaults::{Millis, Rate};
use self::described::Described;
pub use self::images::IMAGE;
use self::images::Images;
use self::promises::Answers;
use self::ready::Ready;
use self::roles::RoleConfigs;
pub(crate) use self::roles::is_role_name;
pub use self::valid::plain_name;
use self::versions::VersionConfig;
pub use self::versions::{BINARY, VERSION};
use crate::maelstrom::{MaelstromWorkload, network};
use crate::programs::{self, is_executable};
use crate::{Config, compose};

/// The default number of nodes.
const NODES: usize = 3;
/// The name of the manifest in a folder.
const FILE: &str = "target.toml";

/// A system described in a file.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Manifest {
    /// Its name in reports and run directories.
    pub name: String,
    /// How its nodes communicate, if not over the network.
    protocol: Option<Protocol>,
    /// The number in the first node's name in Maelstrom's messages.
    first_node: Option<usize>,
    /// The default workload.
    #[serde(default)]
    pub workload: String,
    /// Other workloads that it serves.
    #[serde(default)]
    workloads: Vec<String>,
    /// The user's own operations, the programs that check and choose them, and how long they use a key.
    operations: Option<Operations>,
    model: Option<Vec<String>>,
    generator: Option<Vec<String>>,
    operations_per_key: Option<u64>,
    /// The default number of nodes.
    #[serde(default = "usual_nodes")]
    pub nodes: usize,
    /// How many nodes join at runtime by default; `None` if none can.
    pub joining: Option<usize>,
    /// Groups of nodes that differ from the rest of the manifest.
    #[serde(default)]
    roles: RoleConfigs,
    /// What happens when a node exits by itself.
    #[serde(default)]
    restart: Restart,
    /// The container image in which nodes run, and the command that builds it.
    image: Option<String>,
    build: Option<String>,
    /// What replaces or adds to the settings of the image.
    workdir: Option<String>,
    hostname: Option<String>,
    #[serde(default)]
    volumes: Vec<String>,
    health: Option<Vec<String>>,
    /// Files in the image, by path, and their contents.
    #[serde(default)]
    texts: BTreeMap<String, String>,
    /// Whether the program is a job. Only a role can say so.
    #[serde(skip)]
    once: bool,
    program: Option<String>,
    args: Option<Vec<String>>,
    /// Instead of `program` and `args`: all processes of a node, the main program first.
    #[serde(default)]
    process: Vec<Process>,
    /// Commands that a node runs to their end before each start.
    #[serde(default)]
    before: Vec<Vec<String>>,
    #[serde(default)]
    env: BTreeMap<String, String>,
    /// Files in the node's data directory, by name, and their templates in the manifest's folder.
    #[serde(default)]
    files: BTreeMap<String, String>,
    user: Option<String>,
    /// Whether nodes can write only to their own folders, and to `writable`.
    #[serde(default)]
    read_only: bool,
    #[serde(default)]
    writable: Vec<String>,
    #[serde(default)]
    peer: String,
    port: Option<u16>,
    ready: Option<Ready>,
    /// Runs once, when all nodes are ready.
    setup: Option<Vec<String>>,
    client: Option<Vec<String>>,
    /// Whether the client chooses the node for each request itself.
    #[serde(default)]
    client_routes: bool,
    /// Succeeds for a node that considers itself the primary.
    primary: Option<Vec<String>>,
    /// Tells the system that a node joins.
    join: Option<Vec<String>>,
    /// Tells the system that a node leaves.
    leave: Option<Vec<String>>,
    /// Tells the system that every node was upgraded.
    finalise: Option<Vec<String>>,
    /// What operators do with the system at runtime.
    #[serde(default)]
    actions: BTreeMap<String, ActionConfig>,
    /// The versions between which nodes can be upgraded.
    #[serde(default)]
    versions: BTreeMap<String, VersionConfig>,
    /// Log files in the node's data directory that are kept with the run.
    #[serde(default)]
    logs: Vec<String>,
    stop_signal: Option<String>,
    /// How long nodes may take to converge after faults.
    settle_ms: Option<u64>,
    #[serde(default)]
    options: BTreeMap<String, OptionConfig>,
    /// What the system promises, where its workloads have a choice.
    #[serde(default)]
    promise: BTreeMap<String, Value>,
    /// The operations that the system lacks.
    #[serde(default)]
    without: Vec<String>,
    #[serde(default)]
    answers: Answers,
    /// The user's own checks.
    #[serde(default)]
    check: Vec<CheckConfig>,
    faults: Option<String>,
    /// The faults that the system is meant to survive, from which a search draws.
    survives: Option<String>,
    /// The time within which the others serve clients again when a node is lost.
    failover: Option<Millis>,
    duration: Option<Millis>,
    warmup: Option<Millis>,
    rate: Option<Rate>,
    concurrency: Option<usize>,
    keys: Option<u64>,
    op_timeout: Option<Millis>,
    ready_timeout: Option<Millis>,
    /// The folder to which its paths are relative; by default its own.
    #[serde(default)]
    folder: PathBuf,
    #[serde(skip)]
    images: Images,
    #[serde(skip)]
    notes: Vec<String>,
    /// The digest of its text, if that was imported from a Compose file.
    #[serde(skip)]
    imported: Option<String>,
    /// For nodes that speak Maelstrom's protocol: their workloads.
    #[serde(skip)]
    maelstrom: Vec<&'static MaelstromWorkload>,
}

/// The protocol of the nodes.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "kebab-case")]
enum Protocol {
    /// Maelstrom's, over standard input and output.
    Maelstrom,
}

/// A process of a node.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Process {
    command: Vec<String>,
    #[serde(default)]
    env: BTreeMap<String, String>,
}

/// A setting that users can choose. `{its-name}` stands for it in commands and files.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct OptionConfig {
    /// What it sets.
    #[serde(default)]
    about: String,
    default: String,
    /// The possible values. Empty: any.
    #[serde(default)]
    values: Vec<String>,
    /// Other values under which the system keeps its promises; a search tries them.
    #[serde(default)]
    vary: Vec<String>,
}

fn usual_nodes() -> usize {
    NODES
}

impl Manifest {
    /// Reads a manifest from its file, from a Compose file, or from the folder that has one of them.
    ///
    /// # Errors
    /// If it cannot be read, or is invalid.
    pub fn read(path: &Path) -> Result<Manifest, TargetError> {
        let own = if path.is_dir() { path.join(FILE) } else { path.to_path_buf() };
        let compose = compose::file_at(path).filter(|_| !path.is_dir() || !own.exists());
        let path = compose.as_ref().unwrap_or(&own);
        let wrong =
            |why: String| TargetError::Unsupported(format!("{}: {}", path.display(), text::shortened(&why)));
        let (text, notes) = match compose {
            Some(_) => compose::import(path, None).map(|imported| (imported.manifest, imported.notes))?,
            None => (text::read_regular(path).map_err(|e| wrong(e.to_string()))?, Vec::new()),
        };
        let absolute = std::path::absolute(path).map_err(|e| wrong(e.to_string()))?;
        let manifest = Manifest::parse(&text, absolute.parent().unwrap_or(&absolute)).map_err(wrong)?;
        if !manifest.folder.is_dir() {
            return Err(wrong(format!("`folder`: there is no folder {}", manifest.folder.display())));
        }
        let imported = compose.as_ref().map(|_| ordeal_images::digest_of(text.as_bytes()));
        Ok(Manifest { notes, imported, ..manifest })
    }

    /// Reads the text of a manifest that is in this folder.
    pub(crate) fn parse(text: &str, folder: &Path) -> Result<Manifest, String> {
        let mut manifest: Manifest = toml::from_str(text).map_err(|e| e.to_string())?;
        let other = folder.join(&manifest.folder);
        manifest.folder = match manifest.folder.as_os_str().is_empty() {
            true => folder.to_path_buf(),
            false => other.canonicalize().unwrap_or(other),
        };
        manifest
            .check(|| toml::from_str::<toml::Table>(text).is_ok_and(|table| table.contains_key("nodes")))?;
        Ok(manifest)
    }

    /// The digest of the Compose file that it was read from, with the values that its variables have.
    pub fn imported(&self) -> Option<&str> {
        self.imported.as_deref()
    }

    /// What the user should know about the Compose file that it was read from.
    pub fn notes(&self) -> &[String] {
        &self.notes
    }

    /// Translates Maelstrom's name of a workload, if it is one, to that of the standard object.
    pub fn workload_named(&self, name: &str) -> String {
        let maelstrom = self.maelstrom.iter().find(|w| w.name == name);
        maelstrom.map_or(name, |w| w.object).to_owned()
    }

    /// The default faults for its protocol; `None`: those of the workload. [`Manifest::defaults`] has its own.
    pub fn usual_faults(&self) -> Option<&'static str> {
        // Maelstrom never kills nodes, and few nodes written for it store anything on disk.
        self.speaks_maelstrom().then_some("partition, pause")
    }

    /// Whether its nodes speak Maelstrom's protocol.
    pub fn speaks_maelstrom(&self) -> bool {
        self.protocol == Some(Protocol::Maelstrom)
    }

    /// Whether this option configures Maelstrom's network. The manifest's own options take precedence.
    fn is_network_option(&self, name: &str) -> bool {
        self.speaks_maelstrom() && network::OPTIONS.contains(&name) && !self.options.contains_key(name)
    }

    /// The processes of a node, the main program first.
    fn processes(&self) -> Vec<Process> {
        let Some(program) = &self.program else { return self.process.clone() };
        let command = std::iter::once(program).chain(self.args.iter().flatten()).cloned().collect();
        vec![Process { command, env: BTreeMap::new() }]
    }

    /// An error about this system.
    fn refuse(&self, why: &str) -> TargetError {
        TargetError::Unsupported(text::shortened(&format!("{}: {why}", self.name)))
    }

    /// The workloads that it serves, the default first.
    fn served(&self) -> Result<Vec<&'static Entry>, TargetError> {
        let mut names = vec![&self.workload];
        names.extend(self.workloads.iter().filter(|name| **name != self.workload));
        // Such a system is only tested by the user's own command.
        names.retain(|name| *name != Plan::COMMAND);
        let own = self.operations.as_ref().map(|operations| Custom::new(operations).entry());
        let found = names.into_iter().map(|name| {
            ordeal_workloads::find(name).or(own.filter(|own| own.name == name)).ok_or_else(|| {
                let all = ordeal_workloads::WORKLOADS.iter().map(|entry| entry.name);
                let meant = ordeal_core::names::meant(name, all.clone());
                self.refuse(&format!(
                    "`{name}` is not a workload{meant}; there are: {}. For others, declare [operations]",
                    crate::listed(all)
                ))
            })
        });
        found.collect()
    }

    /// Builds the target.
    ///
    /// # Errors
    /// If a workload cannot be served like this, a program or template is missing, or the configuration has a bug or an
    /// option that the manifest does not have.
    pub fn target(self, config: &Config) -> Result<Box<dyn Target>, TargetError> {
        if config.bug.is_some() {
            return Err(self.refuse("it has no planted bugs: only reference targets and `memory` have some"));
        }
        if config.joining > 0 && self.joining.is_none() {
            return Err(
                self.refuse("its manifest does not let nodes join at runtime; set `joining` if they can")
            );
        }
        let options = self.chosen(config)?;
        let served = self.served()?;
        self.check_promise(&served)?;
        Ok(Box::new(Described::new(self, config, options, served)?))
    }

    /// A command that belongs to no node, with `{dir}` filled in and the absolute path of its program.
    fn in_folder(&self, command: &[String]) -> Result<Vec<String>, TargetError> {
        let dir = self.folder.to_string_lossy();
        self.locate(command.iter().map(|word| word.replace("{dir}", &dir)).collect())
    }

    /// All options with their values, and the settings of the version.
    fn chosen(&self, config: &Config) -> Result<BTreeMap<String, String>, TargetError> {
        let version = (!self.versions.is_empty()).then_some(VERSION);
        let is_known = |name: &str| {
            self.options.contains_key(name) || version == Some(name) || self.is_network_option(name)
        };
        if let Some(name) = config.options.keys().find(|name| !is_known(name)) {
            let known = crate::known(name, self.options.keys().map(String::as_str).chain(version));
            return Err(self.refuse(&format!("its manifest has no option `{name}`{known}")));
        }
        let chosen = self.options.iter().map(|(name, option)| {
            let value = config.options.get(name).unwrap_or(&option.default);
            if !option.values.is_empty() && !option.values.contains(value) {
                let values = option.values.join(", ");
                let about =
                    if option.about.is_empty() { String::new() } else { format!(" ({})", option.about) };
                return Err(
                    self.refuse(&format!("option `{name}`{about} must be one of {values}, not `{value}`"))
                );
            }
            Ok((name.clone(), value.clone()))
        });
        let chosen: BTreeMap<String, String> = chosen.collect::<Result<_, _>>()?;
        let of_version = self.version_values(config.option(VERSION))?;
        let of_network = config.options.clone().into_iter().filter(|(name, _)| self.is_network_option(name));
        Ok(chosen.into_iter().chain(of_version).chain(of_network).collect())
    }

    /// The absolute path of a program.
    fn find(&self, name: &str) -> Result<PathBuf, TargetError> {
        let found = programs::find(name, &self.folder);
        if let Some(path) = found.as_ref().filter(|path| !is_executable(path)) {
            return Err(self.refuse(&format!("{0} is not executable: run `chmod +x {0}`", path.display())));
        }
        found.ok_or_else(|| TargetError::Missing {
            program: name.to_owned(),
            remedy: format!(
                "build or install it, or correct its name: one with a slash is relative to the folder of {}'s manifest, any \
                 other is looked up there and in PATH",
                self.name
            ),
        })
    }
}
