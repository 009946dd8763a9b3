//! The cluster as faults see it.

use std::os::fd::BorrowedFd;
use std::path::PathBuf;
use std::sync::Arc;

use ordeal_core::{
    ActionPart, BoxFuture, Cluster, ClusterSpec, Fabric, Launch, LaunchChange, NodeSpec, Primary, RunEvent,
    Trigger, names,
};
use ordeal_os::files::delete_contents;
use ordeal_os::mutex::lock;
use ordeal_os::threads;
use tokio::task::JoinSet;

use super::LocalCluster;
use crate::operations::Operations;
use crate::sandbox::OWN_TMP;
use crate::trigger::{self, Watched};

/// The cluster as faults see it. It owns the cluster jointly, which starting a node requires.
#[derive(Clone)]
pub(crate) struct Handle(pub(crate) Arc<LocalCluster>, Option<(Trigger, usize)>);

impl Handle {
    pub(crate) fn new(cluster: Arc<LocalCluster>) -> Self {
        Handle(cluster, None)
    }

    /// The cluster for a triggered fault: `last_acknowledged` and `primaries` return the node where the trigger
    /// occurred, not a later one.
    pub(crate) fn after(&self, trigger: &Trigger, node: usize) -> Self {
        Handle(Arc::clone(&self.0), Some((trigger.clone(), node)))
    }

    /// Asks for the primaries, without waiting for these nodes. `None` if the target cannot tell.
    pub(crate) async fn primaries_without(&self, silent: &[usize]) -> Option<Vec<usize>> {
        let primaries = self.0.primaries(self.0.target.leaders()?, silent).await;
        if primaries.is_empty() && self.0.target.primary().is_none() && !self.0.shared.has_had_primary() {
            return None;
        }
        if self.0.shared.set_primaries(&primaries) {
            let nodes = primaries.iter().copied().map(names::node).collect();
            // A failure of the journal ends the run elsewhere.
            let _ = self.0.journal.note_run(RunEvent::Primaries { nodes }).await;
        }
        Some(primaries)
    }
}

impl LocalCluster {
    fn note(&self, f: &'static str, value: serde_json::Value) {
        // A failure of the journal ends the run elsewhere.
        let journal = self.journal.clone();
        let event = journal.event(f, value);
        self.runtime.spawn(async move { journal.record(event).await });
    }

    /// Asks the nodes that run. Starts again if one of them ends, because a lost machine never answers.
    async fn primaries(self: &Arc<Self>, primary: &dyn Primary, silent: &[usize]) -> Vec<usize> {
        let has_ended = |&node: &usize| self.init_pid(node).is_none() && self.state(node).starts > 0;
        let mut down = Vec::from_iter((0..self.nodes.len()).filter(has_ended));
        down.extend(silent);
        let mut ends = JoinSet::new();
        for node in (0..self.nodes.len()).filter(|&node| self.init_pid(node).is_some()) {
            let cluster = Arc::clone(self);
            ends.spawn(async move {
                cluster.gone(node).await;
                node
            });
        }
        loop {
            tokio::select! {
                primaries = primary.primaries(&self.spec, &down) => return primaries,
                Some(Ok(node)) = ends.join_next() => down.push(node),
            }
        }
    }

    /// Tells the user, and the history.
    pub(super) fn warn(&self, text: &str) {
        tracing::warn!("{text}");
        lock(&self.warnings).push(text.to_owned());
        self.progress.warn(text);
        self.note("warning", text.into());
    }

    /// The same, unless it was said before.
    pub(super) fn warn_once(&self, text: &str) {
        if !self.warnings().iter().any(|said| said == text) {
            self.warn(text);
        }
    }
}

impl Watched for Handle {
    fn operations(&self) -> &Operations {
        self.0.operations()
    }

    fn logs(&self, node: usize) -> Vec<PathBuf> {
        self.0.logs(node)
    }
}

impl Cluster for Handle {
    fn spec(&self) -> &ClusterSpec {
        self.0.spec()
    }

    fn init_pid(&self, node: usize) -> Option<i32> {
        self.0.init_pid(node)
    }

    fn network(&self, node: usize) -> BorrowedFd<'_> {
        self.0.network.node(node)
    }

    fn fabric(&self) -> &dyn Fabric {
        &self.0.network
    }

    fn occurs(&self, trigger: Trigger) -> BoxFuture<'static, bool> {
        Box::pin(trigger::occurs(trigger, Handle::new(Arc::clone(&self.0))))
    }

    fn launch(&self, node: usize) -> Result<Launch, String> {
        self.0.launch(node)
    }

    fn stop_signal_of(&self, node: usize) -> Option<&str> {
        // Versions may differ in it, and they do not live as long as the cluster.
        let target = self.0.versions.target(node);
        let signal = target.stop_signal_of(&self.0.spec.nodes[node])?.parse::<nix::sys::signal::Signal>();
        signal.map_or_else(|_| self.0.target.stop_signal_of(&self.0.spec.nodes[node]), |it| Some(it.as_str()))
    }

    fn container(&self, node: usize) -> Option<ordeal_core::Container> {
        // The target would read the image's files again.
        let started = self.0.state(node).container.clone();
        match started.filter(|started| started.version == self.version(node)) {
            Some(started) => Some(started.container.clone()),
            None => self.0.versions.target(node).container(&self.0.spec.nodes[node], &self.0.spec).ok()?,
        }
    }

    fn given_files(&self, node: usize) -> Vec<PathBuf> {
        let home = self.0.versions.target(node).home(&self.0.spec.nodes[node], &self.0.spec);
        let files = home.into_iter().flat_map(|home| home.files).map(|(path, _)| path);
        // What a volume starts with is mostly code and configuration.
        let seeded =
            self.container(node).into_iter().flat_map(|container| container.mounts).flat_map(|mount| {
                let entries =
                    mount.seed.and_then(|seed| seed.read_dir().ok()).into_iter().flatten().flatten();
                entries.map(move |entry| mount.source.join(entry.file_name()))
            });
        files.chain(seeded).collect()
    }

    fn change_launch(&self, node: usize, owner: &'static str, change: LaunchChange) {
        lock(&self.0.changes).insert((node, owner), change);
    }

    fn log_file(&self, node: usize, stream: &str) -> PathBuf {
        self.0.log_file(node, stream)
    }

    fn note(&self, f: &'static str, value: serde_json::Value) {
        self.0.note(f, value);
    }

    fn warn(&self, text: &str) {
        self.0.warn(text);
    }

    fn trigger_node(&self) -> Option<usize> {
        self.1.as_ref().map(|(_, node)| *node)
    }

    fn hold_clients(&self) -> BoxFuture<'_, Vec<i32>> {
        Box::pin(self.0.shared.gate.close())
    }

    fn release_clients(&self) {
        self.0.shared.gate.open();
    }

    fn last_acknowledged(&self) -> Option<usize> {
        if let Some((Trigger::Acknowledged { f: None, .. }, node)) = self.1 {
            return Some(node);
        }
        self.0.shared.last_acknowledged()
    }

    fn expect_death(&self, node: usize) {
        self.0.expect_death(node);
    }

    fn tolerate_exit(&self, node: usize) {
        self.0.tolerate_exit(node);
    }

    fn expect_deaths(&self, node: usize) {
        self.0.state(node).exits_expected = true;
        self.0.expect_death(node);
    }

    fn gone(&self, node: usize) -> BoxFuture<'_, ()> {
        Box::pin(self.0.gone(node))
    }

    fn start(&self, node: usize) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async move {
            match node < self.joined() {
                true => self.0.spawn(node).await,
                false => Err(format!("{} has not joined yet", self.0.spec.nodes[node].id)),
            }
        })
    }

    fn primaries(&self) -> BoxFuture<'_, Option<Vec<usize>>> {
        Box::pin(async {
            if let Some((Trigger::Primary { .. }, node)) = self.1 {
                return Some(vec![node]);
            }
            self.primaries_without(&[]).await
        })
    }

    fn ready(&self, node: usize) -> BoxFuture<'_, bool> {
        Box::pin(self.0.ready(node))
    }

    fn can_leave(&self, node: usize) -> bool {
        let spec = &self.0.spec;
        let membership = self.0.target.membership();
        node < self.joined() && membership.is_some_and(|of| of.can_leave(&spec.nodes[node], spec))
    }

    fn dismiss(&self, node: usize) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async move {
            let membership = self.0.target.membership();
            let membership = membership.ok_or("the target does not support removing nodes at runtime")?;
            membership.leave(&self.0.spec.nodes[node], &self.0.spec).await
        })
    }

    fn discard(&self, node: usize, stays_away: bool) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async move {
            let NodeSpec { id, data_dir, .. } = self.0.spec.nodes[node].clone();
            if self.init_pid(node).is_some() {
                return Err(format!("{id} is running"));
            }
            if stays_away {
                self.0.shared.leave(node);
            }
            let home = self.0.dir.node(&id);
            let folders = [data_dir, home.join(OWN_TMP), home.join(ordeal_core::Container::LAYER)];
            let is_folder = |path: &&PathBuf| path.symlink_metadata().is_ok_and(|it| it.is_dir());
            let empty =
                move || folders.iter().filter(is_folder).try_for_each(|folder| delete_contents(folder));
            let emptied = threads::blocking(empty).await;
            emptied.map_err(|e| e.to_string())?.map_err(|e| format!("{id}: cannot empty its disk: {e}"))
        })
    }

    fn act<'a>(
        &'a self,
        action: &'a str,
        part: ActionPart,
        node: usize,
    ) -> BoxFuture<'a, Result<bool, String>> {
        Box::pin(async move {
            let target = self.0.versions.target(node);
            let actions = target.actions().ok_or("the target has no actions")?;
            actions.act(action, part, &self.0.spec.nodes[node], &self.0.spec).await
        })
    }

    fn version(&self, node: usize) -> Option<String> {
        self.0.versions.name(node)
    }

    fn set_version(&self, node: usize, version: &str) -> Result<(), String> {
        self.0.versions.set(node, version)
    }

    fn finalise<'a>(&'a self, version: &'a str) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            let target = self.0.versions.find(version).ok_or("no node was upgraded to this version")?;
            match target.versions() {
                Some(versions) => versions.finalise(&self.0.spec).await,
                None => Ok(()),
            }
        })
    }

    fn joined(&self) -> usize {
        self.0.shared.started()
    }

    fn start_next(&self) -> BoxFuture<'_, Result<usize, String>> {
        Box::pin(self.0.start_next())
    }

    fn announce(&self, node: usize) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async move {
            let membership = self.0.target.membership();
            let membership = membership.ok_or("the target does not support adding nodes at runtime")?;
            membership.join(&self.0.spec.nodes[node], &self.0.spec).await?;
            self.0.shared.join(node);
            Ok(())
        })
    }
}
