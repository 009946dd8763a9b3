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
//! `targets/README.md` lists every key. Commands that the harness runs for a manifest (clients, `setup`, readiness
//! checks) start in the manifest's folder, those that a node runs in the node's.

mod actions;
pub mod client;
mod commands;
mod conduct;
mod described;
mod promises;
mod ready;
mod run;
mod text;
mod valid;
mod versions;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use ordeal_core::{Check, CheckTime, Plan, Target, TargetError};
use ordeal_workloads::Entry;
use serde::Deserialize;
use serde_json::Value;

use self::actions::ActionConfig;
use self::described::Described;
use self::promises::Answers;
use self::ready::Ready;
pub use self::valid::plain_name;
use self::versions::VersionConfig;
pub use self::versions::{BINARY, VERSION};
use crate::Config;
use crate::maelstrom::{MaelstromWorkload, network};
use crate::programs::{self, is_executable};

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
    /// The default number of nodes.
    #[serde(default = "usual_nodes")]
    pub nodes: usize,
    /// How many nodes join at runtime by default; `None` if none can.
    pub joining: Option<usize>,
    program: Option<String>,
    #[serde(default)]
    args: Vec<String>,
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
    /// The folder of the manifest.
    #[serde(skip)]
    folder: PathBuf,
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

/// A check of the user's own.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct CheckConfig {
    name: String,
    command: Vec<String>,
    #[serde(default)]
    when: CheckTime,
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
}

fn usual_nodes() -> usize {
    NODES
}

impl Manifest {
    /// Reads a manifest from its file, or from the folder that has it.
    ///
    /// # Errors
    /// If it cannot be read, or is invalid.
    pub fn read(path: &Path) -> Result<Manifest, TargetError> {
        let path = if path.is_dir() { path.join(FILE) } else { path.to_path_buf() };
        let wrong =
            |why: String| TargetError::Unsupported(format!("{}: {}", path.display(), text::shortened(&why)));
        if path.metadata().is_ok_and(|metadata| !metadata.is_file()) {
            return Err(wrong("it must be a regular file, because it is read again for each run".to_owned()));
        }
        let text = text::read(&path).map_err(|e| wrong(e.to_string()))?;
        let mut manifest: Manifest = toml::from_str(&text).map_err(|e| wrong(e.to_string()))?;
        let absolute = std::path::absolute(&path).map_err(|e| wrong(e.to_string()))?;
        manifest.folder = absolute.parent().unwrap_or(&absolute).to_path_buf();
        manifest.check().map_err(wrong)?;
        Ok(manifest)
    }

    /// Translates Maelstrom's name of a workload, if it is one, to that of the standard object.
    pub fn workload_named(&self, name: &str) -> String {
        let maelstrom = self.maelstrom.iter().find(|w| w.name == name);
        maelstrom.map_or(name, |w| w.object).to_owned()
    }

    /// The default faults for its nodes; `None`: those of the workload.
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
        let serves = |entry: &Entry| match self.client {
            Some(_) => !entry.calls.is_empty(),
            None => entry.client.is_some(),
        };
        let found = names.into_iter().map(|name| {
            ordeal_workloads::find(name).filter(|entry| serves(entry)).ok_or_else(|| {
                let all =
                    ordeal_workloads::WORKLOADS.iter().filter(|entry| serves(entry)).map(|entry| entry.name);
                let how = if self.client.is_some() { "client programs" } else { "built-in HTTP clients" };
                let all = all.collect::<Vec<_>>().join(", ");
                self.refuse(&format!("`{name}` is not a workload for {how}; there are: {all}"))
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
        Ok(Box::new(Described::new(self, config.ordeal.clone(), options, served)?))
    }

    /// The user's own checks, for the plan.
    ///
    /// # Errors
    /// If a program is missing.
    pub fn checks(&self) -> Result<Vec<Check>, TargetError> {
        let check = |check: &CheckConfig| {
            let dir = self.folder.to_string_lossy();
            let mut command: Vec<String> =
                check.command.iter().map(|word| word.replace("{dir}", &dir)).collect();
            let Some(program) = command.first_mut() else {
                return Err(
                    self.refuse(&format!("the check `{}` needs a command of at least one word", check.name))
                );
            };
            *program = self.find(program)?.to_string_lossy().into_owned();
            Ok(Check { name: check.name.clone(), command, when: check.when })
        };
        self.check.iter().map(check).collect()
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

#[cfg(test)]
mod tests {
    use ordeal_core::{ClusterSpec, NodeSpec};

    use super::*;

    fn read(text: &str) -> Result<Manifest, TargetError> {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("system.toml");
        std::fs::write(&path, text).unwrap();
        Manifest::read(&path)
    }

    fn target(text: &str) -> Result<Box<dyn Target>, TargetError> {
        read(text)?.target(&Config::default())
    }

    const GOOD: &str = r#"
        name = "clinic"
        workload = "patients"
        program = "/bin/sh"
        args = ["--id", "{id}", "--peers", "{peers}", "--config", "{\"dir\": \"{data_dir}\"}"]
        peer = "{id}={ip}:{index}"
        port = 8080
        [env]
        HOME = "{data_dir}"
    "#;

    fn cluster() -> ClusterSpec {
        let node = |index: usize| NodeSpec {
            index,
            id: format!("n{}", index + 1),
            ip: std::net::Ipv4Addr::new(10, 78, 0, index as u8 + 1),
            data_dir: PathBuf::from(format!("/run/n{}", index + 1)),
        };
        ClusterSpec {
            nodes: (0..2).map(node).collect(),
            founders: 2,
            clients: std::net::Ipv4Addr::new(10, 78, 0, 254),
        }
    }

    #[test]
    fn nodes_join_only_if_the_manifest_lets_them() {
        let two = Config { nodes: 2, joining: 1, ..Config::default() };
        let refused = read(GOOD).unwrap().target(&two).err().unwrap().to_string();
        assert!(refused.contains("set `joining` if they can"), "{refused}");
        let joined = GOOD.replace("program =", "joining = 1\n        program =");
        assert!(read(&joined).unwrap().target(&two).unwrap().membership().is_some());
        assert!(target(GOOD).unwrap().membership().is_none());
    }

    #[test]
    fn every_node_gets_its_own_command_line() {
        let target = target(GOOD).unwrap();
        let cluster = cluster();
        let launch = target.launch(&cluster.nodes[1], &cluster).unwrap().unwrap();
        let expected =
            ["--id", "n2", "--peers", "n1=10.78.0.1:0,n2=10.78.0.2:1", "--config", "{\"dir\": \"/run/n2\"}"];
        assert_eq!(launch.args, expected);
        assert!(launch.env.contains(&("HOME".to_owned(), "/run/n2".to_owned())), "{:?}", launch.env);
        assert!(target.client("patients", &cluster.nodes[0]).is_ok());
    }

    /// A system with a client program.
    const OWN: &str = r#"
        name = "mine"
        workload = "set"
        ready = { port = 7000 }
        client = ["sh", "-c", "cat"]
        [[process]]
        command = ["sh", "{data_dir}"]
        [promise]
        reads = "linearizable"
        [options.mode]
        default = "a"
        values = ["a", "b"]
    "#;

    #[test]
    fn writable_paths_are_those_of_each_node() {
        let node = &cluster().nodes[1];
        assert_eq!(target(OWN).unwrap().writable(node), None);
        let manifest =
            read(&format!("read-only = true\nwritable = [\"/srv/{{id}}\", \"cache\"]{OWN}")).unwrap();
        let expected = vec!["/srv/n2".into(), manifest.folder.join("cache")];
        assert_eq!(manifest.target(&Config::default()).unwrap().writable(node), Some(expected));
    }

    #[test]
    fn huge_input_gives_a_short_error() {
        let refused = read(&format!("name = {}", "x".repeat(400_000))).unwrap_err().to_string();
        assert!(refused.len() < 3_000 && refused.contains("line 1"), "{refused}");
        let endless = target(&format!("{OWN}[files]\na = \"/dev/zero\"")).err().unwrap().to_string();
        assert!(endless.contains("larger than 16 MiB"), "{endless}");
    }

    #[test]
    fn the_manual_explains_every_key() {
        let manual = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/README.md")).unwrap();
        let refused = toml::from_str::<Manifest>("no-such-key = 1").unwrap_err().to_string();
        let known = refused.split("expected one of").nth(1).unwrap();
        let keys: Vec<&str> = known.split('`').skip(1).step_by(2).collect();
        assert!(keys.len() > 20, "{keys:?}");
        for key in keys {
            let row =
                [format!("`{key}`"), format!("`[{key}]`"), format!("`[[{key}]]`"), format!("`[{key}.NAME]`")];
            assert!(
                manual.lines().any(|line| line.starts_with('|') && row.iter().any(|r| line.contains(r))),
                "{key}"
            );
        }
    }

    #[test]
    fn errors_in_a_manifest_name_their_remedy() {
        assert!(target(OWN).is_ok(), "{:?}", target(OWN).err());
        for (from, to, expected) in [
            ("workload = \"set\"", "", "`workload` is missing"),
            ("\"set\"", "\"sets\"", "there are: register, set, counter"),
            ("\"set\"", "\"patients\"", "not a workload for client programs"),
            ("ready = { port = 7000 }", "", "when is a node ready"),
            ("{ port = 7000 }", "{ prot = 7000 }", "expected a path like"),
            ("[[process]]\n        command = [\"sh\", \"{data_dir}\"]", "", "`program` is missing"),
            ("[\"sh\", \"-c\", \"cat\"]", "[]", "`client` needs at least one word"),
            ("[\"sh\", \"-c\", \"cat\"]", "[\"./client\"]", "./client is not installed; build or install it"),
            ("reads = \"linearizable\"", "reads = \"fresh\"", "expected linearizable or stale, not `fresh`"),
            ("reads =", "level =", "have no promise `level`; they have reads"),
            ("ready =", "stop-signal = \"TERM\"\n        ready =", "one of SIGTERM, SIGINT"),
            ("ready =", "without = [\"cas\"]\nready =", "has no operation `cas`; it has add, read"),
            ("ready =", "answers = \"leader\"\nready =", "expected `all` or `primary`"),
            ("ready =", "writable = [\"/srv\"]\nready =", "needs `read-only = true`"),
            ("ready =", "read-only = true\nwritable = [\"{di}\"]\nready =", "unknown placeholder {di}"),
            ("ready =", "first-node = 0\nready =", "needs `protocol = \"maelstrom\"`"),
            ("options.mode", "options.ip", "an option cannot be called `ip`"),
            (
                "[options.mode]",
                "[files]\n        a = \"no-such\"\n        [options.mode]",
                "no-such: No such file",
            ),
        ] {
            let changed = OWN.replace(from, to);
            assert_ne!(changed, OWN, "{from}");
            let refused = target(&changed).err().map(|e| e.to_string()).unwrap_or_default();
            assert!(refused.contains(expected), "{expected} is not in: {refused}");
        }
        let option = |value: &str| {
            let options = [("mode".to_owned(), value.to_owned())].into();
            read(OWN).unwrap().target(&Config { options, ..Config::default() }).err().map(|e| e.to_string())
        };
        assert_eq!(option("b"), None);
        assert!(option("c").unwrap().contains("one of a, b, not `c`"));
    }

    #[test]
    fn errors_in_a_manifest_name_their_cause() {
        let refusal = |from: &str, to: &str| match target(&GOOD.replace(from, to)) {
            Ok(target) => {
                let cluster = cluster();
                target.launch(&cluster.nodes[0], &cluster).unwrap_err().to_string()
            }
            Err(e) => e.to_string(),
        };
        assert!(refusal("workload", "work_load").contains("work_load"));
        assert!(refusal("\"patients\"", "\"doctors\"").contains("patients"));
        assert!(refusal("/bin/sh", "/nonexistent").contains("/nonexistent"));
        assert!(refusal("{peers}", "{pears}").contains("{pears}"));
        assert!(refusal("\"clinic\"", "\"../clinic\"").contains("name"));
        assert!(
            Manifest::read(Path::new("/nonexistent.toml")).unwrap_err().to_string().contains("nonexistent")
        );
    }
}
