//! The target that a manifest describes.

mod members;
mod programs;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use ordeal_core::{
    Actions, BoxFuture, Client, ClusterSpec, Container, Home, Launch, Membership, Mount, NodeSpec, Plan,
    Primary, Role, Target, TargetError, Topology, Versions, Workload, assertions,
};
use ordeal_images::Image;
use ordeal_os::mutex::lock;
use ordeal_workloads::forward::Contract;
use ordeal_workloads::http::HttpClient;
use ordeal_workloads::{Entry, Pattern, Service, find_pattern, objects, requests};

use super::client::{CommandClient, Survivors};
use super::commands::Values;
use super::conduct::Conduct;
use super::images::names_image;
use super::ready::{self, Condition, Ready};
use super::roles::Layout;
use super::run::NO_TIMEOUT;
use super::volumes::{Places, Volume};
use super::{Manifest, text};
use crate::Config;
use crate::maelstrom::client::MaelstromClient;
use crate::maelstrom::network::Network;
use crate::maelstrom::{self, relay, services, traffic};
use crate::membership::Requests;
use crate::primaries::PrimaryPoll;

/// A system as its manifest describes it.
pub(super) struct ManifestTarget {
    pub(super) manifest: Manifest,
    pub(super) config: Config,
    layout: Layout,
    /// The options and the settings of the version, by name.
    pub(super) options: BTreeMap<String, String>,
    pub(super) served: Vec<&'static Entry>,
    names: Vec<&'static str>,
    /// For each manifest of the layout, the templates of the node's files, by file name.
    templates: Vec<BTreeMap<String, String>>,
    /// For each of them, the image of its nodes.
    images: Vec<Option<Arc<Image>>>,
    /// The cluster, once one of its nodes was started. Clients need it.
    cluster: Mutex<Option<ClusterSpec>>,
    /// The lengths of each node's logs when it was last started.
    logs: Mutex<BTreeMap<usize, [u64; 2]>>,
    /// The request ids of membership changes.
    requests: Requests,
    /// Maelstrom's services, once a node was started.
    services: Mutex<Option<services::Running>>,
    /// The network of Maelstrom's nodes.
    network: Network,
    conduct: Conduct,
    /// By node, the client processes that have answered `info`.
    survivors: Mutex<BTreeMap<usize, Survivors>>,
    primaries: PrimaryPoll,
    /// The number of initial nodes.
    pub(super) nodes: usize,
    /// The manifest's `survives`, without the actions that these nodes cannot do.
    survives: Option<String>,
}

impl ManifestTarget {
    pub(super) fn new(
        manifest: Manifest,
        config: &Config,
        options: BTreeMap<String, String>,
        served: Vec<&'static Entry>,
    ) -> Result<Self, TargetError> {
        let read = |(name, template): (&String, &String)| {
            let path = manifest.folder.join(template);
            let text = text::read(&path);
            let text =
                text.map_err(|e| manifest.refuse(&format!("[files] {name}: {}: {e}", path.display())))?;
            Ok((name.clone(), text))
        };
        // The default configuration has no size.
        let nodes = if config.nodes == 0 { manifest.nodes } else { config.nodes };
        let layout = manifest.layout(&options, nodes, config.joining)?;
        let templates = layout.manifests.iter().map(|role| role.files.iter().map(read).collect());
        let templates = templates.collect::<Result<_, TargetError>>()?;
        let network = Network::of(|name| options.get(name).filter(|_| manifest.is_network_option(name)));
        let network = network.map_err(|why| manifest.refuse(&why))?;
        let images =
            layout.manifests.iter().map(|role| role.node_image(&options)).collect::<Result<_, _>>()?;
        let described = ManifestTarget {
            nodes,
            survives: manifest.survived_with(nodes),
            names: served.iter().map(|entry| entry.name).collect(),
            manifest,
            config: config.clone(),
            layout,
            options,
            served,
            templates,
            images,
            cluster: Mutex::default(),
            logs: Mutex::default(),
            requests: Requests::default(),
            services: Mutex::default(),
            network,
            conduct: Conduct::default(),
            survivors: Mutex::default(),
            primaries: PrimaryPoll::new(),
        };
        described.check_programs()?;
        Ok(described)
    }

    /// Checks that all programs exist. Those with placeholders in their names are checked when these are known.
    fn check_programs(&self) -> Result<(), TargetError> {
        self.layout.manifests.iter().try_for_each(|role| {
            let Manifest {
                client,
                node_setup,
                setup,
                finalise,
                primary,
                join,
                leave,
                before,
                ready,
                formed,
                ..
            } = role;
            let processes = role.processes();
            let of_node = processes.iter().map(|process| &process.command).chain(before);
            let of_node = of_node.filter(|_| role.image().is_none());
            let own =
                [client, node_setup, setup, &self.manifest.setup, finalise, primary, join, leave, formed];
            let probe = ready.as_ref().and_then(Ready::command).filter(|probe| names_image(probe));
            let mut commands = of_node.chain(own.into_iter().flatten()).chain(probe);
            commands.try_for_each(|command| role.check_program(command, &self.options))
        })
    }

    /// The patterns of the use cases that it serves.
    fn patterns(&self) -> impl Iterator<Item = &'static Pattern> {
        self.names.iter().filter_map(|name| find_pattern(name))
    }

    /// The manifest of this node's role.
    fn of(&self, node: &NodeSpec) -> &Manifest {
        self.layout.of(node.index)
    }

    fn address(&self, node: &NodeSpec) -> SocketAddr {
        SocketAddr::from((node.ip, self.of(node).port.unwrap_or_default()))
    }

    fn values(&self, node: &NodeSpec, cluster: &ClusterSpec) -> Result<Values, TargetError> {
        Values::of(&self.layout, &self.options, node, cluster)
    }

    /// The running cluster; without one, a cluster of this node alone.
    fn cluster(&self, node: &NodeSpec) -> ClusterSpec {
        let known = lock(&self.cluster).clone();
        known.unwrap_or_else(|| ClusterSpec { nodes: vec![node.clone()], founders: 1, clients: node.ip })
    }

    /// The name of a node in Maelstrom's messages.
    fn maelstrom_name(&self, node: &NodeSpec) -> String {
        self.manifest.first_node.map_or_else(|| node.id.clone(), |first| format!("n{}", first + node.index))
    }

    /// Wraps the command of a Maelstrom node in its relay.
    fn relayed(&self, node: &NodeSpec, cluster: &ClusterSpec, launch: Launch) -> Launch {
        let settings = relay::Settings {
            id: self.maelstrom_name(node),
            nodes: cluster.nodes.iter().map(|node| (self.maelstrom_name(node), node.ip.into())).collect(),
            services: SocketAddr::from((cluster.services(), maelstrom::SERVICES_PORT)),
            topology: self.manifest.maelstrom.iter().any(|w| w.name == "broadcast"),
            network: self.network,
        };
        // Plain data can always be serialised.
        let settings = serde_json::to_string(&settings).unwrap_or_default();
        let own = [relay::COMMAND.to_owned(), settings, launch.program.to_string_lossy().into_owned()];
        Launch {
            program: self.config.ordeal.clone(),
            args: own.into_iter().chain(launch.args).collect(),
            env: launch.env,
        }
    }

    /// A client of a node. `http`: the client of the use case's contract, if it is not the usual one.
    fn connect(
        &self,
        workload: &str,
        http: Option<Box<dyn Client>>,
        node: &NodeSpec,
    ) -> Result<Box<dyn Client>, TargetError> {
        let Some(entry) = self.served.iter().find(|entry| entry.name == workload) else {
            return Err(crate::names::not_served(&self.manifest.name, workload, self.workloads()));
        };
        if let Some(maelstrom) = self.manifest.maelstrom.iter().find(|w| w.object == workload) {
            let node = NodeSpec { id: self.maelstrom_name(node), ..node.clone() };
            return Ok(Box::new(MaelstromClient::new(maelstrom, entry.calls, &node)));
        }
        let address = self.address(node);
        let http = || match (http, entry.client) {
            (Some(http), _) => http,
            (None, Some(client)) => client(address),
            (None, None) => objects::client(address, entry.calls),
        };
        let Some(command) = &self.of(node).client else { return Ok(self.service(node)?.around(http())) };
        let (mut program, home) =
            (self.harness_command(command, node, &self.cluster(node))?, ready::home(node));
        program.env.push(("ORDEAL_WORKLOAD".to_owned(), workload.to_owned()));
        program.env.extend(ordeal_os::assertions::environment(home, assertions::CLIENT));
        program.complaints = Some(home.join("clients.log"));
        let contract = Contract::of(workload);
        let client = CommandClient::new(Arc::new(program), contract.map_or(entry.calls, Contract::calls));
        let client = client.in_run(self.conduct.at(home.to_owned())).routing(self.manifest.client_routes);
        let client = Box::new(client.sharing(self.survivors(node)));
        Ok(match contract {
            Some(contract) => contract.forward(http(), address, client),
            None => client,
        })
    }

    /// The headers and the redirects of the built-in clients of a node.
    fn service(&self, node: &NodeSpec) -> Result<Service, TargetError> {
        let mut hosts = BTreeMap::new();
        for node in self.cluster(node).nodes {
            let names = self.layout.topology.host_names(node.index, true);
            for name in names.into_iter().chain([node.id, node.ip.to_string()]) {
                hosts.entry(name).or_insert(node.ip.into());
            }
        }
        Service::new(&self.manifest.headers, hosts).map_err(|why| self.manifest.refuse(&why.to_string()))
    }

    /// Where the clients of a node leave processes for their successors; `None` if each needs its own.
    fn survivors(&self, node: &NodeSpec) -> Option<Survivors> {
        self.manifest
            .client_survives_info
            .then(|| lock(&self.survivors).entry(node.index).or_default().clone())
    }

    async fn is_ready(&self, node: &NodeSpec) -> Result<(), String> {
        let address = self.address(node);
        if !self.manifest.maelstrom.is_empty() {
            return ready::port(SocketAddr::from((node.ip, maelstrom::CLIENTS_PORT))).await;
        }
        let role = self.of(node);
        match &role.ready {
            // The runner looks into the container.
            None if role.once || role.is_readiness_guessed() => Ok(()),
            Some(Ready::Condition(Condition::Ports(ports))) => ready::any_port(node, ports).await,
            None => ready::port(address).await,
            Some(Ready::Path(path)) => {
                // A server of Ordeal's own protocol may be unfinished. To other systems, 501 can mean "not initialised".
                let serves = self.layout.topology.role_of(node.index).is_none_or(|role| role.clients);
                let has_contract = self.manifest.workload != Plan::COMMAND && role.client.is_none();
                let service = Arc::new(self.service(node).map_err(|why| why.to_string())?);
                let mut http = HttpClient::new(address);
                if serves && self.manifest.workload == requests::NAME {
                    // It may refuse another `Host` than that of its requests.
                    http = http.like_an_editor();
                }
                service.during(ready::path(http, address, path, serves && has_contract)).await
            }
            Some(Ready::Condition(Condition::Port(port))) => ready::any_port(node, &[*port]).await,
            Some(Ready::Condition(Condition::Log(text))) => {
                let logs = lock(&self.logs);
                ready::log(node, text, logs.get(&node.index).copied().unwrap_or_default())
            }
            Some(Ready::Condition(Condition::Command(command))) => {
                let program = self.harness_command(command, node, &self.cluster(node));
                program.map_err(|e| e.to_string())?.run(NO_TIMEOUT).await
            }
        }
    }
}

impl Target for ManifestTarget {
    fn name(&self) -> &str {
        &self.manifest.name
    }

    fn workloads(&self) -> &[&'static str] {
        &self.names
    }

    fn topology(&self) -> Topology {
        self.layout.topology.clone()
    }

    fn launch(&self, node: &NodeSpec, cluster: &ClusterSpec) -> Result<Option<Launch>, TargetError> {
        *lock(&self.cluster) = Some(cluster.clone());
        let own = self.of(node).process.first().map(|main| main.env.clone()).unwrap_or_default();
        let launch = self.node_command(node, None, &own, &self.values(node, cluster)?)?;
        Ok(Some(if self.manifest.maelstrom.is_empty() {
            launch
        } else {
            self.relayed(node, cluster, launch)
        }))
    }

    fn home(&self, node: &NodeSpec, cluster: &ClusterSpec) -> Result<Home, TargetError> {
        let values = self.values(node, cluster)?;
        let file = |(name, template): (&String, &String)| {
            let text = values
                .fill(template)
                .map_err(|why| self.manifest.refuse(&format!("[files] {name}: {why}")))?;
            Ok((node.data_dir.join(name), text))
        };
        let (role, none) = (self.of(node), BTreeMap::new());
        let before = role.before.iter().map(|command| self.node_command(node, Some(command), &none, &values));
        let beside = role
            .process
            .iter()
            .skip(1)
            .map(|other| self.node_command(node, Some(&other.command), &other.env, &values));
        Ok(Home {
            files: self.templates[self.layout.position(node.index)]
                .iter()
                .map(file)
                .collect::<Result<_, TargetError>>()?,
            before: before.collect::<Result<_, _>>()?,
            beside: beside.collect::<Result<_, _>>()?,
            user: role.user.clone().filter(|_| self.image(node).is_none()),
        })
    }

    fn container(&self, node: &NodeSpec, cluster: &ClusterSpec) -> Result<Option<Container>, TargetError> {
        let values = self.values(node, cluster)?;
        let Some(contained) = self.contained(node, &values) else { return Ok(None) };
        let templates = self.templates[self.layout.position(node.index)].values();
        contained.container(templates).map(Some).map_err(|why| self.refuse_for(node, &why))
    }

    fn volumes(&self, node: &NodeSpec, cluster: &ClusterSpec) -> Result<Vec<Mount>, TargetError> {
        if self.image(node).is_some() {
            return Ok(Vec::new());
        }
        let role = self.of(node);
        let volumes = Volume::all_of(role, &self.values(node, cluster)?);
        let mounts = volumes.and_then(|volumes| Places::of(node, role, None).mounts(&volumes));
        mounts.map_err(|why| self.manifest.refuse(&why))
    }

    fn images(&self) -> BTreeMap<String, String> {
        let images = lock(&self.manifest.images);
        images.iter().map(|(reference, image)| (reference.clone(), image.digest())).collect()
    }

    fn starting(&self, node: &NodeSpec) {
        let mut logs = lock(&self.logs);
        logs.insert(node.index, ready::log_lengths(node));
        if !self.manifest.maelstrom.is_empty() {
            if let Err(error) = traffic::prepare(ready::home(node), self.manifest.user.is_some()) {
                tracing::error!(%error, "cannot record the node's messages");
            }
            let mut running = lock(&self.services);
            if running.is_none() {
                *running = services::start()
                    .inspect_err(|error| tracing::error!(%error, "cannot start Maelstrom's services"))
                    .ok();
            }
        }
    }

    fn set_up_role<'a>(
        &'a self,
        role: &'a Role,
        cluster: &'a ClusterSpec,
        limit: Duration,
    ) -> BoxFuture<'a, Result<(), String>> {
        let first = role.nodes.first().copied().unwrap_or_default();
        Box::pin(async move {
            self.set_up_nodes(role.nodes.iter().copied(), cluster, limit).await?;
            self.run_setup("setup", self.layout.of(first).setup.as_deref(), &role.name, first, cluster, limit)
                .await
        })
    }

    fn set_up<'a>(&'a self, cluster: &'a ClusterSpec, limit: Duration) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            if self.layout.topology.roles().is_empty() {
                self.set_up_nodes(0..cluster.founders, cluster, limit).await?;
            }
            self.run_setup("setup", self.manifest.setup.as_deref(), &self.manifest.name, 0, cluster, limit)
                .await
        })
    }

    fn ready<'a>(&'a self, node: &'a NodeSpec) -> BoxFuture<'a, bool> {
        Box::pin(async move { self.is_ready(node).await.is_ok() })
    }

    fn formed<'a>(&'a self, node: &'a NodeSpec) -> Option<BoxFuture<'a, Result<(), String>>> {
        let command = self.of(node).formed.as_ref()?;
        Some(Box::pin(async move {
            let program =
                self.harness_command(command, node, &self.cluster(node)).map_err(|e| e.to_string())?;
            program.run(NO_TIMEOUT).await.map_err(|why| format!("`formed`: {why}"))
        }))
    }

    fn why_unready<'a>(&'a self, node: &'a NodeSpec) -> BoxFuture<'a, Option<String>> {
        Box::pin(async move { self.is_ready(node).await.err() })
    }

    fn client(&self, workload: &str, node: &NodeSpec) -> Result<Box<dyn Client>, TargetError> {
        self.connect(workload, None, node)
    }

    fn client_for(&self, workload: &dyn Workload, node: &NodeSpec) -> Result<Box<dyn Client>, TargetError> {
        self.connect(workload.name(), workload.http_client(self.address(node)), node)
    }

    fn has_client_programs(&self) -> bool {
        self.layout.manifests.iter().any(|role| role.client.is_some())
    }

    fn http_port(&self, node: &NodeSpec) -> Option<u16> {
        let role = self.of(node);
        if role.client.is_none() && self.manifest.maelstrom.is_empty() { role.port } else { None }
    }

    fn primary(&self) -> Option<&dyn Primary> {
        self.layout.manifests.iter().any(|role| role.primary.is_some()).then_some(self as &dyn Primary)
    }

    fn leaders(&self) -> Option<&dyn Primary> {
        let has_health = !self.has_client_programs() && self.patterns().any(|it| it.has_leader);
        self.primary().or(has_health.then_some(self as &dyn Primary))
    }

    fn membership(&self) -> Option<&dyn Membership> {
        self.manifest.joining.is_some().then_some(self as &dyn Membership)
    }

    fn actions(&self) -> Option<&dyn Actions> {
        (!self.manifest.actions.is_empty()).then_some(self as &dyn Actions)
    }

    fn versions(&self) -> Option<&dyn Versions> {
        self.manifest.version_option().map(|_| self as &dyn Versions)
    }

    fn objects_max(&self, workload: &str) -> Option<u64> {
        self.manifest.maelstrom.iter().any(|w| w.object == workload && w.single).then_some(1)
    }

    fn survives(&self) -> Option<&str> {
        self.survives.as_deref().or(self.manifest.usual_faults())
    }

    fn failover_ms(&self) -> Option<u64> {
        self.manifest.failover_ms()
    }

    fn free_options(&self) -> BTreeMap<String, Vec<String>> {
        let free = self.manifest.options.iter().filter(|(_, option)| !option.vary.is_empty());
        free.map(|(name, option)| (name.clone(), option.vary.clone())).collect()
    }

    fn smallest_thresholds(&self) -> BTreeMap<String, String> {
        let options = self.manifest.options.iter();
        options
            .filter_map(|(name, it)| Some((name.clone(), super::thresholds::smallest(it)?.clone())))
            .collect()
    }

    fn option_affects(&self, option: &str, workload: &str) -> bool {
        let only = self.manifest.options.get(option).map_or(&[][..], |option| &option.workloads);
        only.is_empty() || only.iter().any(|name| name == workload)
    }

    fn settle_ms(&self) -> u64 {
        let spread = self.manifest.maelstrom.iter().any(|w| w.single || w.name == "kafka");
        self.manifest.settle_ms.unwrap_or(if spread { maelstrom::SETTLE_MS } else { 0 })
    }

    fn writable(&self, node: &NodeSpec) -> Option<Vec<PathBuf>> {
        self.of(node).read_only.then(|| {
            // Wrong placeholders are refused before a node starts.
            let values = self.values(node, &self.cluster(node)).ok();
            let paths = values.and_then(|values| values.fill_all(&self.of(node).writable).ok());
            paths.iter().flatten().map(|path| self.manifest.folder.join(path)).collect()
        })
    }

    fn stop_signal_of(&self, node: &NodeSpec) -> Option<&str> {
        self.of(node).stop_signal.as_deref().or_else(|| self.image(node)?.stop_signal())
    }

    fn logs(&self, node: &NodeSpec) -> Vec<PathBuf> {
        self.of(node).logs.iter().map(|log| node.data_dir.join(log)).collect()
    }
}
