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

use ordeal_core::{Cluster, Probe, Words, names};
use ordeal_os::files::{copy_contents, delete_contents};
use serde::Serialize;
use serde_json::{Value, json};

use super::damage::{WATCH, spec, start_those_down, started_json};
use super::disks_of;
use crate::disk::file_system::{Disk, copy_marks};
use crate::fault::args::{ArgsError, parse};
use crate::fault::kinds::Spec;
use crate::fault::selection::OnlyNodes;
use crate::fault::typed::{Draw, FaultError, Injection, Installed, Request, Site, TypedFault};
use crate::kernel::processes::{blocking, runs};
use crate::process::lifecycle::{KilledNodes, Termination};

/// How long the node continues at least, so that it writes something to roll back.
const RUN_ON_MIN: Duration = Duration::from_millis(500);
/// The copy's name, next to the node's data directory.
const COPY: &str = "rollback-copy";

pub(crate) struct Rollback;

#[derive(Default)]
pub(crate) struct RolledBack {
    killed_nodes: KilledNodes,
    /// What was reverted on each node.
    changes: Vec<(usize, Changes)>,
    /// The nodes of which a copy may have been made.
    copied: Vec<usize>,
}

/// How many files were changed, created and deleted between two points in time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
struct Changes {
    changed: u64,
    came: u64,
    went: u64,
}

impl Changes {
    fn any(self) -> bool {
        self != Changes::default()
    }
}

impl TypedFault for Rollback {
    type Args = OnlyNodes;
    type Injection = RolledBack;

    fn spec(&self) -> Spec {
        spec("rollback", "restore a node's files from a snapshot taken earlier in the run")
    }

    fn draw(&self, draw: &mut Draw<'_>) -> OnlyNodes {
        OnlyNodes { nodes: draw.selection() }
    }

    fn read(&self, words: Words, draw: &mut Draw<'_>) -> Result<OnlyNodes, ArgsError> {
        let mut args = self.draw(draw);
        draw.finish(words, &mut args.nodes, "nothing").map(|()| args)
    }

    fn parse(&self, json: &Value) -> Result<OnlyNodes, ArgsError> {
        parse(json, r#"{"nodes": …}"#)
    }

    async fn apply(&self, site: &Site<'_>, request: Request<OnlyNodes>, done: &mut RolledBack) -> Installed {
        let start = Instant::now();
        let cluster = site.cluster;
        done.changes.clear();
        let killed = done.killed_nodes.kill(cluster, &request.nodes, Termination::KILL).await?;
        done.copied.extend(&killed.nodes);
        let disks = disks_of(&site.context.disks, &killed.nodes)?;
        for (node, disk) in &disks {
            let copy = copy_of(cluster, *node)?;
            offline(*node, disk, move |root| save(root, &copy)).await?;
        }
        let revived = done.killed_nodes.heal(site).await?;
        if !revived.proved {
            return Err(format!("a node did not start again on its own data: {}", revived.seen).into());
        }
        let run_on = request.half().saturating_sub(start.elapsed()).max(RUN_ON_MIN);
        tokio::time::sleep(run_on).await;

        for &node in &killed.nodes {
            // A node that has exited on its own is also restarted with the copy.
            cluster.expect_death(node);
        }
        done.killed_nodes.take_down(cluster, &killed.nodes).await?;
        for (node, disk) in &disks {
            let copy = copy_of(cluster, *node)?;
            let changes = offline(*node, disk, move |root| restore(root, &copy)).await?;
            done.changes.push((*node, changes));
        }
        let started = done.killed_nodes.try_revive(cluster, WATCH).await?;
        Ok(json!({
            "nodes": killed.nodes, "already_down": killed.already_down,
            "ran_on_ms": run_on.as_millis() as u64, "started": started_json(&started),
        }))
    }
}

impl Injection for RolledBack {
    async fn probe(&mut self, site: &Site<'_>) -> Probe {
        if !self.changes.iter().any(|(_, changes)| changes.any()) {
            return Probe::failed("the nodes had changed no file since the copy was made");
        }
        let seen = self.changes.iter().map(|(node, changes)| {
            let runs = site.cluster.init_pid(*node).is_some_and(runs);
            json!({ "node": node, "rolled_back": changes, "runs": runs })
        });
        Probe { proved: true, seen: seen.collect() }
    }

    async fn heal(&mut self, site: &Site<'_>) -> Result<Probe, FaultError> {
        let nodes: Vec<usize> = self.changes.iter().map(|(node, _)| *node).collect();
        let probe = start_those_down(&mut self.killed_nodes, site.cluster, &nodes).await?;
        for &node in &self.copied {
            let copy = copy_of(site.cluster, node)?;
            let removed = blocking(move || remove(&copy).map_err(|e| (copy, e))).await?;
            removed.map_err(|(copy, e)| format!("cannot remove {}: {e}", copy.display()))?;
        }
        self.copied.clear();
        self.changes.clear();
        Ok(probe)
    }
}

/// Calls `act` with the directory that has the files of a node that is down.
pub(crate) async fn offline<T: Send + 'static>(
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
    copy_contents(root, copy)?;
    copy_marks(root, copy)
}

/// Replaces the files by the copy. Keeps the root directory itself, which the disk serves.
fn restore(root: &Path, copy: &Path) -> io::Result<Changes> {
    // Refuses a copy that a node has replaced with a link.
    ordeal_os::beneath::list(copy.parent().unwrap_or(copy), copy)?;
    let changes = compare(copy, root)?;
    delete_contents(root)?;
    copy_contents(copy, root)?;
    copy_marks(copy, root)?;
    match compare(copy, root)? {
        left if left.any() => Err(io::Error::other(format!("files still differ: {left:?}"))),
        _ => Ok(changes),
    }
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
