//! `rollback`: an operator restores an old backup, so a node loses everything it synced since then.
//!
//! Mechanism: the node is killed, its files are copied, and it continues for half the fault's duration. Then it is
//! killed again, and restarted with the copy.
//! Proof: the replaced files differ from the copy. If the node wrote nothing in between, nothing was rolled back.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use ordeal_core::{Cluster, Effect, Fault, FaultStep, Probe, Rng, names};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::Mutex;

use super::damage::{WATCH, start_those_down, started_json};
use super::{NodeChoice, disks_of};
use crate::args::parse;
use crate::disk::Disk;
use crate::lifecycle::{KilledNodes, Termination};
use crate::node_fault::{NodeFault, Setup, on_nodes};
use crate::processes::{blocking, runs};
use crate::{FaultContext, selection};

pub(crate) const NAME: &str = "rollback";
pub(crate) const ABOUT: &str = "restore a node's files from a snapshot that is some seconds old";
/// How long the node continues at least, so that it writes something to roll back.
const RUN_ON_MIN: Duration = Duration::from_millis(500);
/// The copy's name, next to the node's data directory.
const COPY: &str = "rollback-copy";

pub(crate) fn build(context: &Arc<FaultContext>) -> Box<dyn Fault> {
    let fault = Rollback {
        context: Arc::clone(context),
        killed_nodes: KilledNodes::default(),
        done: Mutex::default(),
        copied: Mutex::default(),
    };
    on_nodes((NAME, ABOUT), Setup::Disks(Arc::clone(context)), fault)
}

struct Rollback {
    context: Arc<FaultContext>,
    killed_nodes: KilledNodes,
    done: Mutex<Vec<Done>>,
    /// The nodes of which this injection may have made a copy.
    copied: Mutex<Vec<usize>>,
}

/// A node that was rolled back.
struct Done {
    node: usize,
    changes: Changes,
}

/// How many files were changed, created and deleted between two points in time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Changes {
    changed: u64,
    came: u64,
    went: u64,
}

impl Changes {
    fn any(self) -> bool {
        self != Changes::default()
    }

    fn json(self) -> Value {
        json!({ "changed": self.changed, "came": self.came, "went": self.went })
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Args {
    #[serde(rename = "nodes")]
    _nodes: Value,
}

impl NodeFault for Rollback {
    fn draw(&self, rng: &mut Rng, nodes: usize, has_primary: bool) -> Value {
        NodeChoice::SameFew.add_to(json!({}), rng, nodes, has_primary)
    }

    fn words(&self) -> String {
        "nothing".to_owned()
    }

    fn check(&self, args: &Value) -> Result<(), String> {
        parse::<Args>(args, r#"{"nodes": …}"#).map(drop)
    }

    fn effects(&self, _: &Value) -> Vec<Effect> {
        vec![Effect::Stopped, Effect::Restarted, Effect::DataDamaged, Effect::MayExit]
    }

    async fn inject(&self, cluster: &dyn Cluster, step: &FaultStep) -> Result<Value, String> {
        let start = Instant::now();
        self.check(&step.args)?;
        let nodes = selection::resolve(&step.args, cluster).await?;
        let mut done = self.done.lock().await;
        done.clear();
        let killed = self.killed_nodes.kill(cluster, &nodes, Termination::KILL).await?;
        self.copied.lock().await.extend(&killed.nodes);
        let disks = disks_of(&self.context.disks, &killed.nodes)?;
        for (node, disk) in &disks {
            let copy = copy_of(cluster, *node)?;
            offline(*node, disk, move |root| save(root, &copy)).await?;
        }
        let revived = self.killed_nodes.revive(cluster).await?;
        if !revived.proved {
            return Err(format!("a node did not start again on its own data: {}", revived.seen));
        }
        let run_on = Duration::from_millis(step.for_ms / 2).saturating_sub(start.elapsed()).max(RUN_ON_MIN);
        tokio::time::sleep(run_on).await;

        for &node in &killed.nodes {
            // A node that has exited on its own is also restarted with the copy.
            cluster.expect_death(node);
        }
        self.killed_nodes.take_down(cluster, &killed.nodes).await?;
        for (node, disk) in &disks {
            let copy = copy_of(cluster, *node)?;
            let changes = offline(*node, disk, move |root| restore(root, &copy)).await?;
            done.push(Done { node: *node, changes });
        }
        let started = self.killed_nodes.try_revive(cluster, WATCH).await?;
        Ok(json!({
            "nodes": killed.nodes, "already_down": killed.already_down,
            "ran_on_ms": run_on.as_millis() as u64, "started": started_json(&started),
        }))
    }

    async fn probe(&self, cluster: &dyn Cluster) -> Probe {
        let done = self.done.lock().await;
        if !done.iter().any(|done| done.changes.any()) {
            return Probe::failed("the nodes had changed no file since the copy was made");
        }
        let seen = done.iter().map(|Done { node, changes }| {
            let runs = cluster.init_pid(*node).is_some_and(runs);
            json!({ "node": node, "rolled_back": changes.json(), "runs": runs })
        });
        Probe { proved: true, seen: seen.collect() }
    }

    async fn heal(&self, cluster: &dyn Cluster) -> Result<Probe, String> {
        let mut done = self.done.lock().await;
        let nodes: Vec<usize> = done.iter().map(|done| done.node).collect();
        let probe = start_those_down(&self.killed_nodes, cluster, &nodes).await?;
        let mut copied = self.copied.lock().await;
        for &node in &*copied {
            let copy = copy_of(cluster, node)?;
            let removed = blocking(move || remove(&copy).map_err(|e| (copy, e))).await?;
            removed.map_err(|(copy, e)| format!("cannot remove {}: {e}", copy.display()))?;
        }
        copied.clear();
        done.clear();
        Ok(probe)
    }
}

/// Calls `act` with the directory that has the files of a node that is down.
async fn offline<T: Send + 'static>(
    node: usize,
    disk: &Arc<Disk>,
    act: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
) -> Result<T, String> {
    let disk = Arc::clone(disk);
    let done = blocking(move || disk.offline(|root| act(root).map_err(|e| e.to_string()))).await?;
    done.map_err(|e| format!("{}: {e}", names::node(node)))
}

/// Where the copy of the node's files is kept.
fn copy_of(cluster: &dyn Cluster, node: usize) -> Result<PathBuf, String> {
    let data = &cluster.spec().nodes[node].data_dir;
    let home = data.parent().ok_or_else(|| format!("{} has no parent", data.display()))?;
    Ok(home.join(COPY))
}

fn remove(copy: &Path) -> io::Result<()> {
    match fs::remove_dir_all(copy) {
        Err(e) if e.kind() != io::ErrorKind::NotFound => Err(e),
        _ => Ok(()),
    }
}

/// Creates the copy.
fn save(root: &Path, copy: &Path) -> io::Result<()> {
    remove(copy)?;
    fs::create_dir(copy)?;
    copy_tree(root, copy)
}

/// Replaces the files by the copy. Keeps the root directory itself, which the disk serves.
fn restore(root: &Path, copy: &Path) -> io::Result<Changes> {
    let changes = compare(copy, root)?;
    for entry in fs::read_dir(root)? {
        let path = entry?.path();
        match fs::symlink_metadata(&path)?.is_dir() {
            true => fs::remove_dir_all(&path)?,
            false => fs::remove_file(&path)?,
        }
    }
    copy_tree(copy, root)?;
    match compare(copy, root)? {
        left if left.any() => Err(io::Error::other(format!("files still differ: {left:?}"))),
        _ => Ok(changes),
    }
}

/// Copies a directory's contents into another, except sockets and pipes, which hold no data.
fn copy_tree(from: &Path, to: &Path) -> io::Result<()> {
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (source, target) = (entry.path(), to.join(entry.file_name()));
        let about = fs::symlink_metadata(&source)?;
        if about.is_dir() {
            fs::create_dir(&target)?;
            copy_tree(&source, &target)?;
            fs::set_permissions(&target, about.permissions())?;
        } else if about.is_symlink() {
            std::os::unix::fs::symlink(fs::read_link(&source)?, &target)?;
        } else if about.is_file() {
            fs::copy(&source, &target)?;
        }
    }
    Ok(())
}

/// How `new` differs from `old`.
fn compare(old: &Path, new: &Path) -> io::Result<Changes> {
    let (before, after) = (files(old)?, files(new)?);
    let mut changes = Changes::default();
    for name in before.union(&after) {
        match (before.contains(name), after.contains(name)) {
            (true, false) => changes.went += 1,
            (false, true) => changes.came += 1,
            _ if fs::read(old.join(name))? != fs::read(new.join(name))? => changes.changed += 1,
            _ => {}
        }
    }
    Ok(changes)
}

/// The paths of all files below a directory.
fn files(root: &Path) -> io::Result<BTreeSet<PathBuf>> {
    let mut found = BTreeSet::new();
    let mut folders = vec![root.to_owned()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(&folder)? {
            let path = entry?.path();
            let about = fs::symlink_metadata(&path)?;
            if about.is_dir() {
                folders.push(path);
            } else if about.is_file() {
                found.insert(path.strip_prefix(root).map_err(io::Error::other)?.to_owned());
            }
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn restoring_the_copy_reverts_all_later_changes() {
        let home = tempfile::tempdir().unwrap();
        let (root, copy) = (home.path().join("disk"), home.path().join("copy"));
        fs::create_dir_all(root.join("a/b")).unwrap();
        fs::write(root.join("a/b/kept"), "1").unwrap();
        fs::write(root.join("a/gone"), "1").unwrap();
        std::os::unix::fs::symlink("b/kept", root.join("a/link")).unwrap();
        save(&root, &copy).unwrap();
        assert!(!compare(&copy, &root).unwrap().any());

        fs::write(root.join("a/b/kept"), "2").unwrap();
        fs::remove_file(root.join("a/gone")).unwrap();
        fs::create_dir(root.join("c")).unwrap();
        fs::write(root.join("c/new"), "1").unwrap();
        let changes = restore(&root, &copy).unwrap();
        assert_eq!(changes, Changes { changed: 1, came: 1, went: 1 });
        assert_eq!(fs::read(root.join("a/link")).unwrap(), b"1");
        assert!(root.join("a/gone").exists() && !root.join("c").exists());
        assert!(!restore(&root, &copy).unwrap().any(), "nothing was written since");
    }
}
