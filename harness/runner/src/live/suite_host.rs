//! Where a test suite runs, on the host or in a node, and the sockets at which its connections to the nodes arrive.

use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener, UdpSocket};
use std::os::fd::AsRawFd;
use std::path::Path;
use std::process::Command;
use std::sync::{Arc, Mutex};

use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sched::{CloneFlags, setns, unshare};
use ordeal_core::suite::{IDLE, STACKS, STACKS_FILE, SUITE_FOLDER};
use ordeal_core::{Cluster, Container};
use ordeal_os::mutex::lock;
use ordeal_os::tcp;
use tokio::net::TcpSocket;
use tokio::task::JoinSet;

use super::LiveCluster;
use crate::RunError;
use crate::cluster::Handle;
use crate::command::in_node;
use crate::listening::listening;
use crate::sandbox::mirror::{Mirror, open_in};
use crate::sandbox::variables::{LIST_ENTRIES, ListEntry};
use crate::sandbox::{AS_ROOT, HOSTS, KEEP_NETWORK, OWN_FILES, dns, node_ip};

/// The file in [`SUITE_FOLDER`] that a suite on the host sees as `/etc/hosts`.
const HOSTS_FILE: &str = "hosts";
/// The most ports that are mirrored, because each needs open files.
const PORTS_MAX: usize = 400;

/// A socket that the suite takes for a node's.
pub enum Entrance {
    /// The node, and where it listens. A loopback address is one of [`SuiteHost::socket_at_home`].
    Tcp(TcpListener, usize, SocketAddr),
    /// Where the node listens.
    Udp(UdpSocket, SocketAddr),
}

/// The surroundings of a suite.
pub struct SuiteHost {
    cluster: Arc<LiveCluster>,
    nodes: Handle,
    mirror: Mirror,
    home: Option<usize>,
    /// What goes before the suite's command, if the node has no program of its own.
    entrypoint: Option<Vec<String>>,
    /// The addresses that have an entrance, and whether that is for TCP.
    opened: Mutex<BTreeSet<(SocketAddr, bool)>>,
    _name_server: JoinSet<()>,
}

impl SuiteHost {
    /// For a suite in this node, or else on the host. The cluster must have started.
    ///
    /// # Errors
    /// What the kernel refused.
    pub fn new(cluster: &Arc<LiveCluster>, home: Option<usize>) -> Result<Self, RunError> {
        let failed = |e| RunError::Harness(format!("cannot build the network of the suite: {e}"));
        let nodes = cluster.driver()?.cluster.clone();
        let launch = home.map(|node| nodes.launch(node)).transpose().map_err(RunError::Start)?;
        let entrypoint = launch.and_then(|launch| {
            let mut words = [vec![launch.program.display().to_string()], launch.args].concat();
            (words.pop()? == IDLE).then_some(words)
        });
        let own = home.filter(|_| entrypoint.is_some());
        let mirror = Mirror::build(cluster.spec().nodes.len(), home.is_none(), own).map_err(failed)?;
        let mut name_server = JoinSet::new();
        if home.is_some() {
            let named = Arc::clone(&nodes.0);
            let socket = dns::bind(Some(mirror.suite())).map_err(failed)?;
            name_server.spawn(dns::serve(socket, move |name| named.addresses(name)));
        } else {
            write_hosts(cluster, &mirror).map_err(failed)?;
        }
        let cluster = Arc::clone(cluster);
        Ok(SuiteHost {
            cluster,
            nodes,
            mirror,
            home,
            entrypoint,
            opened: Mutex::default(),
            _name_server: name_server,
        })
    }

    /// The node in which the suite runs.
    pub fn home(&self) -> Option<usize> {
        self.home
    }

    /// The init process of that node, if it runs.
    pub fn home_pid(&self) -> Option<i32> {
        self.nodes.init_pid(self.home?)
    }

    /// Opens an entrance for each port of a node that has none yet. Takes the kernel many milliseconds.
    pub fn new_entrances(&self) -> Vec<Entrance> {
        let mut opened = lock(&self.opened);
        let mut is_new = |at, is_tcp| opened.len() < PORTS_MAX && opened.insert((at, is_tcp));
        let mut entrances = Vec::new();
        for node in 0..self.cluster.spec().nodes.len() {
            let Some(pid) = self.nodes.init_pid(node) else { continue };
            let ends = |port| {
                [self.mirror.address(node_ip(node)), node_ip(node)].map(|ip| SocketAddr::from((ip, port)))
            };
            for bound in listening(pid) {
                let [at, to] = ends(bound.port());
                if !bound.ip().is_loopback() && is_new(at, true) {
                    let listener = open_in(self.mirror.stand_ins(), || TcpListener::bind(at));
                    entrances.push(listener.map(|it| Entrance::Tcp(it, node, to)));
                }
                for at in on_localhost(bound).filter(|at| self.home == Some(node) && is_new(*at, true)) {
                    let listener = open_in(self.mirror.suite(), || TcpListener::bind(at));
                    entrances.push(listener.map(|it| Entrance::Tcp(it, node, at)));
                }
            }
            for bound in tcp::bound_for_udp(pid).into_iter().filter(|it| !it.ip().is_loopback()) {
                let [at, to] = ends(bound.port());
                if is_new(at, false) {
                    entrances.push(
                        open_in(self.mirror.stand_ins(), || UdpSocket::bind(at))
                            .map(|it| Entrance::Udp(it, to)),
                    );
                }
            }
        }
        let logged = |error: &io::Error| tracing::warn!(%error, "the suite cannot reach a port");
        entrances.into_iter().filter_map(|it| it.inspect_err(logged).ok()).collect()
    }

    /// A socket for this destination in the network of the suite's node.
    ///
    /// # Errors
    /// The kernel's.
    pub fn socket_at_home(&self, to: SocketAddr) -> io::Result<TcpSocket> {
        let network = self.home.map_or(self.mirror.suite(), |node| self.nodes.network(node));
        open_in(network, || if to.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() })
    }

    /// The process of the suite that has this connection.
    pub fn owner(&self, from: SocketAddr, to: SocketAddr) -> Option<u32> {
        self.mirror.owner(from, to)
    }

    /// How many segments with data each node has sent.
    pub fn segments_sent(&self) -> Vec<u64> {
        let nodes = 0..self.cluster.spec().nodes.len();
        nodes.map(|node| self.nodes.init_pid(node).and_then(tcp::segments_sent).unwrap_or(0)).collect()
    }

    /// The command that runs these words in the suite's node; `None` if that is down.
    pub fn command_at_home(&self, words: &[String]) -> Option<Command> {
        let mut words = self.entrypoint.iter().flatten().chain(words);
        let data_dir = &self.cluster.spec().nodes[self.home?].data_dir;
        let mut command = in_node(&self.cluster.config.harness, self.home_pid()?, data_dir, words.next()?);
        command.args(words).env(KEEP_NETWORK, "1");
        // `docker compose exec` bypasses the entrypoint, which is what gives up root.
        let gives_up_root = self.nodes.container(self.home?).is_some_and(|it| it.details.gives_up_root);
        command.envs((gives_up_root && self.entrypoint.is_none()).then_some((AS_ROOT, "1")));
        Some(command)
    }

    /// Lets a command leave no files behind if it runs in a node that only holds tests.
    pub fn discard_changes(&self, suite: &mut Command) {
        if self.entrypoint.is_some() {
            suite.env(OWN_FILES, "1");
        }
    }

    /// Appends to lists in the environment of the suite's command. In a node, they have that node's values.
    pub fn append_to_lists(&self, suite: &mut Command, entries: &[ListEntry]) {
        if self.home.is_some() {
            suite.env(LIST_ENTRIES, ListEntry::encode(entries));
        } else {
            for entry in entries {
                entry.append(suite, std::env::var_os(&entry.variable));
            }
        }
    }

    /// Moves the calling thread to where it can start the suite. The thread is of no other use afterwards.
    ///
    /// # Errors
    /// The kernel's.
    pub fn enter(&self) -> io::Result<()> {
        if self.home.is_some() {
            return Ok(setns(self.mirror.suite(), CloneFlags::CLONE_NEWNET)?);
        }
        let dir = &self.cluster.config.dir;
        unshare(CloneFlags::CLONE_NEWNS)?;
        // Nothing can be mounted on the sandbox's own file, which has no name any more.
        let _ = umount2(HOSTS, MntFlags::MNT_DETACH);
        if let Err(error) = mount(
            Some(&dir.path().join(SUITE_FOLDER).join(HOSTS_FILE)),
            HOSTS,
            None::<&str>,
            MsFlags::MS_BIND,
            None::<&str>,
        ) {
            tracing::warn!(%error, "connections to the names of services are not seen");
        }
        // Test runners search the project, which may contain the run. They would trip over copies of their tests, and over
        // links that only work in a node.
        let hidden = [dir.path().join("nodes"), dir.path().join(Container::SHARED), dir.checks()];
        for folder in hidden.iter().filter(|folder| folder.is_dir()) {
            mount(Some("tmpfs"), folder, Some("tmpfs"), MsFlags::MS_RDONLY, None::<&str>)?;
        }
        let stacks = dir.path().parent().filter(|it| it.ends_with(STACKS) && it.join(STACKS_FILE).is_file());
        match stacks {
            // The suite loads its plugins from there.
            Some(stacks) => hide_except(stacks, &dir.path().join(SUITE_FOLDER)),
            None => Ok(()),
        }
    }
}

/// Hides what is in a folder from this mount namespace, except for one folder below it.
fn hide_except(folder: &Path, visible: &Path) -> io::Result<()> {
    let opened = File::open(visible)?;
    mount(Some("tmpfs"), folder, Some("tmpfs"), MsFlags::empty(), None::<&str>)?;
    std::fs::create_dir_all(visible)?;
    mount(None::<&str>, folder, None::<&str>, MsFlags::MS_REMOUNT | MsFlags::MS_RDONLY, None::<&str>)?;
    let source = format!("/proc/self/fd/{}", opened.as_raw_fd());
    Ok(mount(Some(source.as_str()), visible, None::<&str>, MsFlags::MS_BIND, None::<&str>)?)
}

fn write_hosts(cluster: &LiveCluster, mirror: &Mirror) -> io::Result<()> {
    let mut hosts = std::fs::read_to_string(HOSTS).unwrap_or_default();
    for node in &cluster.spec().nodes {
        hosts = hosts.replace(&format!("\n{} ", node.ip), &format!("\n{} ", mirror.address(node.ip)));
    }
    let root = cluster.config.dir.path();
    let file = root.join(SUITE_FOLDER).join(HOSTS_FILE);
    ordeal_os::beneath::create_dir_all(root, file.parent().unwrap_or(root))?;
    ordeal_os::beneath::replace(root, &file, hosts.as_bytes())
}

/// The loopback addresses at which a listener is reached.
fn on_localhost(bound: SocketAddr) -> impl Iterator<Item = SocketAddr> {
    let is_served = move |ip: &IpAddr| {
        *ip == bound.ip() || (bound.ip().is_unspecified() && (ip.is_ipv4() || bound.is_ipv6()))
    };
    let ips = [IpAddr::from(Ipv4Addr::LOCALHOST), Ipv6Addr::LOCALHOST.into()];
    ips.into_iter().filter(is_served).map(move |ip| SocketAddr::new(ip, bound.port()))
}
