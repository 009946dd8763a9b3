//! `wipe`: a node is killed, and returns with an empty disk, under its old name. Unlike with `replace`, the system is not
//! told.
//!
//! The node forgets its votes and acknowledgements, so even correct Raft can lose data.
//! Mechanism: [`Cluster::discard`]. It needs no disk with faults, which is why its group is `process`.
//! Proof: no process of the node is left, and it had files but has none now.

use std::collections::BTreeMap;
use std::path::PathBuf;

use ordeal_core::{Cluster, Effect, Probe, Words};
use ordeal_os::files::delete_contents;
use serde_json::{Value, json};

use crate::disk::faults::damage::start_those_down;
use crate::disk::faults::rollback::offline;
use crate::fault::args::{ArgsError, parse};
use crate::fault::kinds::{Feature, Group, Severity, Spec};
use crate::fault::selection::OnlyNodes;
use crate::fault::typed::{Draw, FaultError, Injection, Installed, Request, Site, TypedFault};
use crate::kernel::listing::Listing;
use crate::kernel::processes::blocking;
use crate::process::lifecycle::KilledNodes;

pub(crate) struct Wipe;

#[derive(Default)]
pub(crate) struct Wiped {
    killed_nodes: KilledNodes,
    /// How many files each node had.
    files: BTreeMap<usize, usize>,
}

impl TypedFault for Wipe {
    type Args = OnlyNodes;
    type Injection = Wiped;

    fn spec(&self) -> Spec {
        let about = "kill nodes; healing restarts them with an empty disk";
        let effects = &[Effect::Stopped, Effect::DataDamaged, Effect::MayExit];
        let features = &[Feature::EmptiesDisk];
        Spec { severity: Severity::Damaging, features, ..Spec::new("wipe", about, Group::Process, effects) }
    }

    fn draw(&self, draw: &mut Draw<'_>) -> OnlyNodes {
        OnlyNodes { nodes: draw.selection() }
    }

    fn read(&self, words: Words, draw: &mut Draw<'_>) -> Result<OnlyNodes, ArgsError> {
        let mut args = self.draw(draw);
        draw.finish(words, &mut args.nodes, "").map(|()| args)
    }

    fn parse(&self, json: &Value) -> Result<OnlyNodes, ArgsError> {
        parse(json, r#"{"nodes": …}"#)
    }

    async fn apply(&self, site: &Site<'_>, request: Request<OnlyNodes>, wiped: &mut Wiped) -> Installed {
        let cluster = site.cluster;
        // A node that is down must not be restarted by its policy meanwhile.
        request.nodes.iter().for_each(|&node| cluster.expect_death(node));
        wiped.killed_nodes.take_down(cluster, &request.nodes).await?;
        for &node in &request.nodes {
            wiped.files.insert(node, count_files(site, node).await?);
            empty_disk(site, node, false).await?;
        }
        Ok(json!({ "nodes": request.nodes }))
    }
}

/// Deletes the files of a node that is down, so that no power loss brings them back.
pub(crate) async fn empty_disk(site: &Site<'_>, node: usize, stays_away: bool) -> Result<(), String> {
    if let Ok(disk) = site.context.disks.of(node) {
        offline(node, &disk, delete_contents).await?;
    }
    site.cluster.discard(node, stays_away).await
}

/// The folders in which a node keeps files.
fn folders(cluster: &dyn Cluster, node: usize) -> Vec<PathBuf> {
    let layer = cluster.container(node).and_then(|container| container.layer);
    layer.into_iter().chain([cluster.spec().nodes[node].data_dir.clone()]).collect()
}

async fn count_files(site: &Site<'_>, node: usize) -> Result<usize, String> {
    let folders = folders(site.cluster, node);
    let count = move || folders.iter().map(|folder| Ok(Listing::of(folder)?.files())).sum();
    blocking(count).await?
}

impl Injection for Wiped {
    async fn probe(&mut self, site: &Site<'_>) -> Probe {
        if self.files.values().all(|files| *files == 0) {
            return Probe::failed("the nodes had no files in their data directories");
        }
        let Probe { mut proved, seen } = self.killed_nodes.probe(site).await;
        let mut disks = Vec::new();
        for (&node, before) in &self.files {
            let left = match count_files(site, node).await {
                Ok(left) => left,
                Err(why) => return Probe::failed(&why),
            };
            proved &= left == 0;
            disks.push(json!({ "node": node, "files_before": before, "files_left": left }));
        }
        Probe { proved, seen: json!({ "processes": seen, "disks": disks }) }
    }

    async fn heal(&mut self, site: &Site<'_>) -> Result<Probe, FaultError> {
        let probe = start_those_down(&mut self.killed_nodes, site.cluster, &[]).await?;
        self.files.clear();
        Ok(probe)
    }
}
