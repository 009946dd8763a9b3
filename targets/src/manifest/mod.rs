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
//! `harness/manual/reference/manifest.md` lists every key.
//! Commands that the harness runs for a manifest (clients, `setup`, readiness
//! checks) start in the manifest's folder, those that a node runs in the node's.

mod actions;
mod checks;
pub mod client;
pub(crate) mod commands;
mod conduct;
mod configure;
mod contained;
pub(crate) mod custom;
pub(crate) mod defaults;
mod described;
mod entrypoint;
mod find;
pub(crate) mod images;
pub(crate) mod inputs;
pub(crate) mod promises;
pub(crate) mod publish;
mod read;
mod ready;
pub(crate) mod requests;
mod roles;
mod run;
mod secrets;
pub(crate) mod tables;
#[cfg(test)]
mod tests;
pub(crate) mod text;
mod thresholds;
mod valid;
mod versions;
mod volumes;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use ordeal_core::{ComposeService, DiskModel, Restart, TargetError};
use ordeal_images::Image;
use ordeal_os::program::is_executable;
use ordeal_workloads::custom::Operations;
use serde::Deserialize;
use serde_json::Value;
use toml::Spanned;

pub(crate) use self::commands::literal;
pub use self::defaults::Defaults;
use self::ready::Ready;
pub(crate) use self::roles::is_role_name;
use self::tables::{
    ActionConfig, Answers, CheckConfig, Count, Millis, OptionConfig, Process, Protocol, Publish, Rate,
    VersionConfig,
};
pub use crate::config::{BINARY, IMAGE, VERSION};
use crate::maelstrom::{MaelstromWorkload, network};
pub use crate::names::plain_name;
use crate::programs;

/// Adds the keys that describe a node to the manifest and to a role, and merges them. `#[serde(flatten)]` would lose
/// the lines of errors, and the refusal of unknown keys.
macro_rules! with_shared_keys {
    (
        $(#[$of_manifest:meta])* pub struct Manifest { $($manifest_keys:tt)* }
        $(#[$of_role:meta])* struct RoleConfig { $($role_keys:tt)* }
        replaced { $($(#[$of_key:meta])* $key:ident: $value:ty,)* }
        extended { $($(#[$of_table:meta])* $table:ident: $entries:ty,)* }
    ) => {
        $(#[$of_manifest])*
        pub struct Manifest {
            $($manifest_keys)*
            $($(#[$of_key])* #[serde(default)] $key: $value,)*
            $($(#[$of_table])* #[serde(default)] $table: $entries,)*
        }

        $(#[$of_role])*
        struct RoleConfig {
            $($role_keys)*
            $($key: Option<$value>,)*
            $($table: $entries,)*
        }

        impl RoleConfig {
            /// Writes the shared keys that the role has into a manifest.
            fn merge_into(&self, manifest: &mut Manifest) {
                $(if let Some(value) = &self.$key { manifest.$key.clone_from(value); })*
                $(manifest.$table.extend(self.$table.clone());)*
            }
        }
    };
}

with_shared_keys! {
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
        /// A `.http` file with the requests of a service.
        requests: Option<PathBuf>,
        /// The violations that do not fail a run, as `--known` names them.
        pub known: Option<Vec<ordeal_core::KnownCause>>,
        /// The default number of nodes.
        #[serde(default = "usual_nodes")]
        pub nodes: usize,
        /// How many nodes join at runtime by default; `None` if none can.
        pub joining: Option<usize>,
        /// Groups of nodes that differ from the rest of the manifest. The position of each name gives their order.
        #[serde(default)]
        roles: BTreeMap<Spanned<String>, RoleConfig>,
        /// Whether the program is a job. Only a role can say so.
        #[serde(skip)]
        once: bool,
        /// The headers of each request of the built-in HTTP clients.
        #[serde(default)]
        headers: BTreeMap<String, String>,
        /// Whether the client chooses the node for each request itself.
        #[serde(default)]
        client_routes: bool,
        /// Whether a client process goes on after it has answered `info`.
        #[serde(default)]
        client_survives_info: bool,
        /// Tells the system that every node was upgraded.
        finalise: Option<Vec<String>>,
        /// What operators do with the system at runtime.
        #[serde(default)]
        actions: BTreeMap<String, ActionConfig>,
        /// The versions between which nodes can be upgraded.
        #[serde(default)]
        versions: BTreeMap<String, VersionConfig>,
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
        /// The disk on which it is meant to survive a power loss.
        disk: Option<DiskModel>,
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
        /// The images that were needed so far, by reference. All copies of a manifest share them, because a sandbox has no
        /// network to get them again.
        #[serde(skip)]
        images: Arc<Mutex<BTreeMap<String, Arc<Image>>>>,
        #[serde(skip)]
        notes: Vec<String>,
        /// Its text; for a Compose file, that of the import.
        #[serde(skip)]
        text: Arc<str>,
        /// The digest of its text, if that was imported from a Compose file.
        #[serde(skip)]
        imported: Option<String>,
        /// For nodes that speak Maelstrom's protocol: their workloads.
        #[serde(skip)]
        maelstrom: Vec<&'static MaelstromWorkload>,
    }

    /// A role. What it leaves out comes from the top of the manifest.
    #[derive(Clone, Debug, Default, Deserialize)]
    #[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
    struct RoleConfig {
        count: Option<Count>,
        clients: bool,
        after: Vec<String>,
        quorum: bool,
        joining: Option<usize>,
        aliases: Vec<String>,
        once: bool,
    }

    // The keys of both that a role replaces.
    replaced {
        /// What happens when a node exits by itself.
        restart: Restart,
        /// The container image in which nodes run, and the command that builds it.
        image: Option<String>,
        build: Option<String>,
        /// What replaces or adds to the settings of the image.
        workdir: Option<String>,
        hostname: Option<String>,
        volumes: Vec<String>,
        health: Option<Vec<String>>,
        /// The service of a Compose file that the nodes run.
        service: Option<ComposeService>,
        program: Option<String>,
        args: Option<Vec<String>>,
        /// Instead of `program` and `args`: all processes of a node, the main program first.
        process: Vec<Process>,
        /// Commands that a node runs to their end before each start.
        before: Vec<Vec<String>>,
        user: Option<String>,
        /// Whether nodes can write only to their own folders, and to `writable`.
        read_only: bool,
        writable: Vec<String>,
        peer: String,
        port: Option<u16>,
        /// Ports that commands reach on `localhost`.
        publish: Vec<Publish>,
        ready: Option<Ready>,
        /// Succeeds for a node that has joined the others. After the setup, a node is only ready if it does.
        formed: Option<Vec<String>>,
        /// Runs once for each initial node, when all nodes of its role are ready.
        node_setup: Option<Vec<String>>,
        /// Runs once, when all nodes are ready.
        setup: Option<Vec<String>>,
        client: Option<Vec<String>>,
        /// Succeeds for a node that considers itself the primary.
        primary: Option<Vec<String>>,
        /// Tells the system that a node joins.
        join: Option<Vec<String>>,
        /// Tells the system that a node leaves.
        leave: Option<Vec<String>>,
        /// Log files in the node's data directory that are kept with the run.
        logs: Vec<String>,
        stop_signal: Option<String>,
    }

    // The tables of both that a role adds to.
    extended {
        env: BTreeMap<String, String>,
        /// Files in the node's data directory, by name, and their templates in the manifest's folder.
        files: BTreeMap<String, String>,
        /// Files in the image, by path, and their contents.
        texts: BTreeMap<String, String>,
    }
}

fn usual_nodes() -> usize {
    3
}

impl Manifest {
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

    /// A command that belongs to no node, with `{dir}` filled in and the absolute path of its program.
    fn in_folder(&self, command: &[String]) -> Result<Vec<String>, TargetError> {
        let dir = self.folder.to_string_lossy();
        self.locate(command.iter().map(|word| word.replace("{dir}", &dir)).collect())
    }

    /// The absolute path of a program.
    fn find(&self, name: &str) -> Result<PathBuf, TargetError> {
        let found = programs::find(name, &self.folder);
        if let Some(path) = found.as_ref().filter(|path| !is_executable(path)) {
            return Err(self.refuse(&format!("{0} is not executable: run `chmod +x {0}`", path.display())));
        }
        found.ok_or_else(|| {
            let remedy = match self.options.iter().find(|(_, option)| option.default == name) {
                Some((option, config)) if !config.about.is_empty() => {
                    format!("install it, or name it with `-o {option}=PATH` ({})", config.about)
                }
                _ => format!(
                    "build or install it, or correct its name: one with a slash is relative to the folder of {}'s manifest, \
                     any other is looked up there and in PATH",
                    self.name
                ),
            };
            TargetError::Missing { program: name.to_owned(), remedy }
        })
    }
}
