//! Starts several nodes. Those with commands to run before their start run them side by side.

use std::collections::BTreeMap;
use std::sync::Arc;

use tokio::task::JoinSet;

use super::{LocalCluster, REPORT_TIMEOUT};

impl LocalCluster {
    /// Starts those of these nodes that are down. If a fault left one down (e.g. with damaged files), its exit remains
    /// expected.
    pub(crate) async fn start_nodes(self: &Arc<Self>, nodes: &[usize]) -> Result<(), String> {
        let mut preparing = JoinSet::new();
        for &index in nodes {
            let start = Arc::clone(self).start_node(index);
            if self.has_preparations(index) {
                preparing.spawn(async move { (index, start.await) });
            } else {
                start.await?;
            }
        }
        if preparing.is_empty() {
            return Ok(());
        }
        let all = preparing.len();
        let wait = self.progress.waits.begin("the nodes' `before` commands", REPORT_TIMEOUT);
        let mut failed = BTreeMap::new();
        // A start that is cancelled could leave a process that nothing waits for.
        while let Some(ended) = preparing.join_next().await {
            if let (index, Err(why)) = ended.map_err(|error| error.to_string())? {
                failed.insert(index, why);
            }
            wait.explain(format!("{} of {all} nodes are done", all - preparing.len()));
        }
        for (index, why) in failed {
            if nodes.first() == Some(&index) {
                return Err(why);
            }
            // It may need what an earlier node has prepared.
            Arc::clone(self).start_node(index).await?;
        }
        Ok(())
    }

    async fn start_node(self: Arc<Self>, index: usize) -> Result<(), String> {
        let exits_expected = self.init_pid(index).is_none() && self.state(index).death_expected;
        self.spawn(index).await?;
        if exits_expected {
            self.tolerate_exit(index);
        }
        Ok(())
    }

    /// Whether a node runs commands before its start that can run beside those of others. Containers may fill the same
    /// volume.
    fn has_preparations(&self, index: usize) -> bool {
        let node = &self.spec.nodes[index];
        let target = self.versions.target(index);
        target.home(node, &self.spec).is_ok_and(|home| !home.before.is_empty())
            && matches!(target.container(node, &self.spec), Ok(None))
    }
}
