//! Damage to files at rest: what [`bit_rot`] and [`truncate`] share.
//!
//! Mechanism: the node is killed or shut down, one of its files is damaged, and the node is restarted; it may rightly
//! refuse to start. After a shutdown, many systems trust their files and skip the recovery that would notice the damage.
//! Nothing is repaired on heal: the system has to do that from its other nodes.
//! Proof: the damage is read back, and no process of the node's previous incarnation is left.

pub(crate) mod bit_rot;
pub(crate) mod truncate;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use ordeal_core::{Cluster, Effect, Fault, FaultStep, Probe, Rng, Words, names};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::Mutex;

use super::{NodeChoice, disks_of};
use crate::args::{FATAL_WORDS, Fatal};
use crate::disk::matches;
use crate::lifecycle::{KilledNodes, Termination};
use crate::node_fault::{NodeFault, Setup, on_nodes};
use crate::nodes::{Running, running};
use crate::processes::{blocking, runs};
use crate::{FaultContext, selection};

/// How long a node with damaged data is watched after its start.
pub(super) const WATCH: Duration = Duration::from_millis(500);
/// How long a node may take to shut down before it is killed.
const SHUTDOWN: Duration = Duration::from_secs(5);
/// The argument that all kinds share.
const SIGNAL: &str = "signal";
/// The maximum number of files considered.
const FILES_MAX: usize = 100_000;

/// A kind of damage.
pub(crate) struct DamageKind {
    pub(crate) name: &'static str,
    pub(crate) about: &'static str,
    /// The words that `read` accepts.
    words: &'static str,
    /// Draws all arguments except the nodes.
    draw: fn(&mut Rng) -> Value,
    read: fn(&mut Words, &mut Value) -> Result<(), String>,
    check: fn(&Value) -> Result<(), String>,
    /// Damages one of these files of the node, reads the damage back, and returns what it did.
    damage: fn(&Value, usize, Vec<DamageableFile>) -> Result<Value, String>,
}

struct Damaging {
    kind: &'static DamageKind,
    context: Arc<FaultContext>,
    killed_nodes: KilledNodes,
    done: Mutex<Vec<Done>>,
}

/// A node whose files were damaged.
struct Done {
    /// Its incarnation before that.
    life: Running,
    what: Value,
}

pub(crate) fn build(kind: &'static DamageKind, context: &Arc<FaultContext>) -> Box<dyn Fault> {
    let fault = Damaging {
        kind,
        context: Arc::clone(context),
        killed_nodes: KilledNodes::default(),
        done: Mutex::default(),
    };
    on_nodes((kind.name, kind.about), Setup::Disks(Arc::clone(context)), fault)
}

impl NodeFault for Damaging {
    fn draw(&self, rng: &mut Rng, nodes: usize, has_primary: bool) -> Value {
        let mut args = NodeChoice::SameFew.add_to((self.kind.draw)(rng), rng, nodes, has_primary);
        if rng.chance(0.5) {
            args[SIGNAL] = json!("SIGTERM");
        }
        args
    }

    fn words(&self) -> String {
        format!("{}, a signal ({FATAL_WORDS})", self.kind.words)
    }

    fn read(&self, words: &mut Words, args: &mut Value) -> Result<(), String> {
        if !words.is_empty() {
            *args = split(args)?.1;
        }
        (self.kind.read)(words, args)?;
        if let Some(signal) = Fatal::read(words) {
            args[SIGNAL] = json!(signal);
        }
        Ok(())
    }

    fn check(&self, args: &Value) -> Result<(), String> {
        (self.kind.check)(&split(args)?.1)
    }

    fn effects(&self, _: &Value) -> Vec<Effect> {
        vec![Effect::Stopped, Effect::Restarted, Effect::DataDamaged, Effect::MayExit]
    }

    async fn inject(&self, cluster: &dyn Cluster, step: &FaultStep) -> Result<Value, String> {
        self.check(&step.args)?;
        let nodes = selection::resolve(&step.args, cluster).await?;
        let disks = disks_of(&self.context.disks, &nodes)?;
        let (alive, _) = running(cluster, &nodes).await?;
        let (Fatal(signal), args) = split(&step.args)?;
        let killed =
            self.killed_nodes.kill(cluster, &nodes, Termination { signal, timeout: SHUTDOWN }).await?;
        let mut done = self.done.lock().await;
        done.clear();
        for life in alive {
            let Some((_, disk)) = disks.iter().find(|(node, _)| *node == life.node) else { continue };
            let (disk, damage, args, node) = (Arc::clone(disk), self.kind.damage, args.clone(), life.node);
            let (data_dir, given) = (&cluster.spec().nodes[node].data_dir, cluster.given_files(node));
            let given: Vec<PathBuf> =
                given.iter().filter_map(|file| Some(file.strip_prefix(data_dir).ok()?.into())).collect();
            let damage = move |root: &Path| {
                damage(&args, node, damageable_files(root, args["path"].as_str(), &given)?)
            };
            let what = blocking(move || disk.offline(damage)).await?;
            done.push(Done { what: what.map_err(|e| format!("{}: {e}", names::node(node)))?, life });
        }
        let started = self.killed_nodes.try_revive(cluster, WATCH).await?;
        let damaged: Vec<Value> =
            done.iter().map(|done| json!({ "node": done.life.node, "damaged": done.what })).collect();
        Ok(json!({
            "damaged": damaged, "already_down": killed.already_down, "started": started_json(&started),
        }))
    }

    async fn probe(&self, cluster: &dyn Cluster) -> Probe {
        let done = self.done.lock().await;
        let mut probe = Probe { proved: !done.is_empty(), seen: json!([]) };
        let mut seen = Vec::new();
        for Done { life, what } in done.iter() {
            let namespace = Arc::clone(&life.namespace);
            let left = match blocking(move || namespace.processes()).await {
                Ok(Ok(left)) => left.len(),
                Ok(Err(e)) => return Probe::failed(&format!("cannot read /proc: {e}")),
                Err(why) => return Probe::failed(&why),
            };
            probe.proved &= left == 0;
            let runs = cluster.init_pid(life.node).is_some_and(runs);
            seen.push(json!({ "node": life.node, "damaged": what, "left": left, "runs": runs }));
        }
        probe.seen = Value::Array(seen);
        probe
    }

    async fn heal(&self, cluster: &dyn Cluster) -> Result<Probe, String> {
        let mut done = self.done.lock().await;
        let nodes: Vec<usize> = done.iter().map(|done| done.life.node).collect();
        let probe = start_those_down(&self.killed_nodes, cluster, &nodes).await?;
        done.clear();
        Ok(probe)
    }
}

/// The signal that stops the nodes, and the arguments of the kind of damage.
fn split(args: &Value) -> Result<(Fatal, Value), String> {
    let mut rest = args.clone();
    let signal = rest.as_object_mut().and_then(|args| args.remove(SIGNAL));
    Ok((
        Option::deserialize(signal.unwrap_or_default()).map_err(|e| e.to_string())?.unwrap_or_default(),
        rest,
    ))
}

/// Starts those of the nodes that are down, and all that `killed_nodes` still has to start. They need not stay up: a
/// node may refuse to start with damaged data.
pub(super) async fn start_those_down(
    killed_nodes: &KilledNodes,
    cluster: &dyn Cluster,
    nodes: &[usize],
) -> Result<Probe, String> {
    let is_down = |node: &&usize| !cluster.init_pid(**node).is_some_and(runs);
    let down: Vec<usize> = nodes.iter().filter(is_down).copied().collect();
    killed_nodes.take_down(cluster, &down).await?;
    let mut started: BTreeMap<usize, bool> = nodes.iter().map(|&node| (node, false)).collect();
    started.extend(killed_nodes.try_revive(cluster, WATCH).await?);
    Ok(Probe { proved: true, seen: started_json(&started) })
}

/// Which nodes were started, and which of them exited again.
pub(super) fn started_json(started: &BTreeMap<usize, bool>) -> Value {
    let node = |(node, refuses): (&usize, &bool)| match refuses {
        true => json!({ "node": node, "refuses_to_start": true }),
        false => json!({ "node": node, "runs": true }),
    };
    started.iter().map(node).collect()
}

/// A file that can be damaged, because it isn't empty.
struct DamageableFile {
    path: PathBuf,
    /// Its path below the root.
    name: String,
    length: u64,
    modified: SystemTime,
}

/// The files below the root that match the pattern, sorted by name; at least one. Without a pattern, the `given` ones are
/// spared: a node with another configuration has other promises.
fn damageable_files(
    root: &Path,
    pattern: Option<&str>,
    given: &[PathBuf],
) -> Result<Vec<DamageableFile>, String> {
    let mut found = Vec::new();
    let mut folders = vec![root.to_owned()];
    while let Some(folder) = folders.pop() {
        let fail = |e: std::io::Error| format!("cannot list {}: {e}", folder.display());
        for entry in fs::read_dir(&folder).map_err(fail)? {
            let path = entry.map_err(fail)?.path();
            let about = fs::symlink_metadata(&path).map_err(fail)?;
            if about.is_dir() {
                folders.push(path);
            } else if about.is_file() && about.len() > 0 && found.len() < FILES_MAX {
                let name = path.strip_prefix(root).unwrap_or(&path).to_string_lossy().into_owned();
                let modified = about.modified().unwrap_or(SystemTime::UNIX_EPOCH);
                found.push(DamageableFile { path, name, length: about.len(), modified });
            }
        }
    }
    found.retain(|file| match pattern {
        Some(pattern) => matches(pattern.as_bytes(), file.name.as_bytes()),
        None => !given.iter().any(|given| Path::new(&file.name).starts_with(given)),
    });
    found.sort_by(|a, b| a.name.cmp(&b.name));
    match found.is_empty() {
        true => Err(format!("expected a file that is not empty and matches {pattern:?}, found none")),
        false => Ok(found),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_select_files_that_are_not_empty() {
        let home = tempfile::tempdir().unwrap();
        fs::create_dir(home.path().join("wal")).unwrap();
        for (name, text) in [("wal/1.log", "text"), ("wal/2.log", ""), ("a.db", "text"), ("log", "text")] {
            fs::write(home.path().join(name), text).unwrap();
        }
        let names = |pattern: Option<&str>| {
            let found = damageable_files(home.path(), pattern, &["log".into()])?;
            Ok::<_, String>(found.into_iter().map(|file| file.name).collect::<Vec<_>>())
        };
        assert_eq!(names(None), Ok(vec!["a.db".to_owned(), "wal/1.log".to_owned()]));
        assert_eq!(names(Some("*.log")), Ok(vec!["wal/1.log".to_owned()]));
        assert_eq!(names(Some("?.db")), Ok(vec!["a.db".to_owned()]));
        assert_eq!(names(Some("l*g*")), Ok(vec!["log".to_owned()]));
        assert!(names(Some("wal/2*")).unwrap_err().contains("wal/2*"));
    }
}
