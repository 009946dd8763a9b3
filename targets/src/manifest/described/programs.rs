//! How the programs of a manifest are started: those of a node, and those that the harness runs for it.

use std::collections::BTreeMap;
use std::time::Duration;

use ordeal_core::speed::in_real_time;
use ordeal_core::{ClusterSpec, Launch, NodeSpec, TargetError, names};
use ordeal_images::Image;
use ordeal_os::snapshot::SetupWrites;
use ordeal_os::{assertions, threads};

use super::ManifestTarget;
use crate::manifest::client::{PROTOCOL, Program};
use crate::manifest::commands::Values;
use crate::manifest::contained::Contained;

impl ManifestTarget {
    pub(super) fn image(&self, node: &NodeSpec) -> Option<&Image> {
        self.images[self.layout.position(node.index)].as_deref()
    }

    pub(super) fn contained<'a>(&'a self, node: &'a NodeSpec, values: &'a Values) -> Option<Contained<'a>> {
        self.image(node).map(|image| Contained { role: self.of(node), image, node, values })
    }

    /// A command that a node runs; `None`: its main program.
    pub(super) fn node_command(
        &self,
        node: &NodeSpec,
        command: Option<&[String]>,
        own: &BTreeMap<String, String>,
        values: &Values,
    ) -> Result<Launch, TargetError> {
        let (role, contained) = (self.of(node), self.contained(node, values));
        let wrong = |why: String| self.refuse_for(node, &why);
        let command = match (command, &contained) {
            (Some(command), _) => values.fill_all(command),
            (None, Some(contained)) => contained.main_command(),
            (None, None) => values.fill_all(&role.processes()[0].command),
        };
        let (command, mut env) = (command.map_err(wrong)?, BTreeMap::new());
        for (name, value) in role.env.iter().chain(own) {
            env.insert(name.clone(), values.fill(value).map_err(wrong)?);
        }
        if let Some(contained) = contained {
            return contained.launch(&command, env).map_err(wrong);
        }
        let Some((program, args)) = command.split_first() else {
            return Err(self.manifest.refuse("a command needs at least one word"));
        };
        if let Ok(path) = std::env::var("PATH") {
            env.entry("PATH".to_owned()).or_insert(path);
        }
        Ok(Launch {
            program: self.manifest.find(program)?,
            args: args.to_vec(),
            env: env.into_iter().collect(),
        })
    }

    /// An error about a node, which names its role if it has an image.
    pub(super) fn refuse_for(&self, node: &NodeSpec, why: &str) -> TargetError {
        match self.layout.topology.role_of(node.index).filter(|_| self.image(node).is_some()) {
            Some(role) => self.manifest.refuse(&format!("[roles.{}]: {why}", role.name)),
            None => self.manifest.refuse(why),
        }
    }

    /// Runs `node-setup` for the initial nodes among these, one after another.
    pub(super) async fn set_up_nodes(
        &self,
        nodes: impl Iterator<Item = usize>,
        cluster: &ClusterSpec,
        limit: Duration,
    ) -> Result<(), String> {
        for node in nodes.filter(|&node| node < cluster.founders) {
            let setup = self.layout.of(node).node_setup.as_deref();
            self.run_setup("node-setup", setup, &names::node(node), node, cluster, limit).await?;
        }
        Ok(())
    }

    /// Runs the command of this key for a node. `owner`: the system, role or node that it belongs to.
    pub(super) async fn run_setup(
        &self,
        key: &str,
        setup: Option<&[String]>,
        owner: &str,
        node: usize,
        cluster: &ClusterSpec,
        limit: Duration,
    ) -> Result<(), String> {
        let (Some(setup), Some(node)) = (setup, cluster.nodes.get(node)) else { return Ok(()) };
        let program = self.harness_command(setup, node, cluster).map_err(|e| e.to_string())?;
        let folders = Vec::from_iter(cluster.nodes.iter().map(|node| node.data_dir.clone()));
        let begin = move || Vec::from_iter(folders.iter().filter_map(|folder| SetupWrites::begin(folder)));
        let written = threads::blocking(begin).await.map_err(|e| e.to_string())?;
        program.run(in_real_time(limit)).await.map_err(|why| format!("`{key}` of {owner}: {why}"))?;
        threads::blocking(move || written.into_iter().for_each(SetupWrites::sync))
            .await
            .map_err(|e| e.to_string())
    }

    /// A command that the harness runs for a node.
    pub(in crate::manifest) fn harness_command(
        &self,
        command: &[String],
        node: &NodeSpec,
        cluster: &ClusterSpec,
    ) -> Result<Program, TargetError> {
        let command =
            self.values(node, cluster)?.fill_all(command).map_err(|why| self.manifest.refuse(&why))?;
        let mut command = self.manifest.locate(command)?;
        let nodes: Vec<String> = cluster.nodes.iter().map(|node| node.ip.to_string()).collect();
        let env = [
            ("ORDEAL_PROTOCOL", PROTOCOL.to_string()),
            ("ORDEAL_NODE", node.ip.to_string()),
            ("ORDEAL_NODES", nodes.join(",")),
        ];
        let assertions = assertions::environment(crate::manifest::ready::home(node), assertions::COMMAND);
        Ok(Program {
            path: command.remove(0).into(),
            args: command,
            env: env.into_iter().map(|(name, value)| (name.to_owned(), value)).chain(assertions).collect(),
            folder: self.manifest.folder.clone(),
            complaints: None,
        })
    }
}
