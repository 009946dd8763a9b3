//! Makes the death of a node look like the loss of its machine: its peers hear nothing, and keep half-open connections.
//!
//! A node's network namespace outlives its processes, and would close their connections and refuse new ones.
//! Mechanism: just before the node is killed, [`routes`] keeps the namespace from sending. Then its [`connections`] are
//! deleted, so that after the restart it answers their segments with a reset, like a machine that has booted.
//! Proof: the kernel lists no connection, the namespace cannot begin one, and a client gets no answer from it.

mod connections;
mod routes;

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::os::fd::AsRawFd;
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::signal::Signal;
use nix::sys::socket::{AddressFamily, SockFlag, SockType, SockaddrIn, connect, socket};
use ordeal_core::speed::in_real_time;
use ordeal_core::{Cluster, End, PROBE_PORTS, names};
use serde::Serialize;
use tokio::net::TcpStream;

use self::connections::Forgotten;
pub(crate) use self::routes::no_silence;
use crate::kernel::incarnations::Incarnation;
use crate::kernel::netns::Namespaces;
use crate::kernel::processes::blocking;
use crate::process::suspension;

/// A port at which nothing listens.
const CLOSED_PORT: u16 = 1;
/// The longest wait for an answer, if other faults drop or delay packets.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(100);

/// The nodes that an injection has silenced.
#[derive(Default)]
pub(crate) struct Silence {
    /// The nodes that are silent now.
    nodes: Vec<usize>,
    /// What was observed of each while it was down.
    pub(crate) observed: BTreeMap<usize, Observed>,
}

/// A dead node, as the network sees it.
#[derive(Clone, Copy, Serialize)]
pub(crate) struct Observed {
    connections: Forgotten,
    can_send: bool,
    answers: bool,
}

impl Observed {
    pub(crate) fn is_silent(&self) -> bool {
        !self.can_send && !self.answers && self.connections.left == 0
    }
}

impl Silence {
    /// Silences nodes. The caller must kill them next, also after an error.
    pub(crate) async fn begin(
        &mut self,
        cluster: &dyn Cluster,
        doomed: &[Incarnation],
    ) -> Result<(), String> {
        for life in doomed {
            // The moment of the loss. A program that went on could notice that its routes are gone.
            _ = suspension::once(&life.namespace, Signal::SIGSTOP);
        }
        let nodes = Vec::from_iter(doomed.iter().map(|life| life.node));
        self.nodes.extend(&nodes);
        in_networks(cluster, &nodes, |_| routes::block()).await.map(drop)
    }

    /// Deletes the connections of the silenced nodes, which have died, and observes the result.
    pub(crate) async fn forget_connections(&mut self, cluster: &dyn Cluster) -> Result<(), String> {
        let spec = cluster.spec();
        let clients = spec.clients;
        let forget = move |_| Ok((connections::forget()?, can_send(clients)?));
        let forgotten = in_networks(cluster, &self.nodes, forget).await?;
        let asked = Vec::from_iter(self.nodes.iter().map(|&node| tokio::spawn(answers(spec.nodes[node].ip))));
        for ((&node, (connections, can_send)), asked) in self.nodes.iter().zip(forgotten).zip(asked) {
            let answers = asked.await.map_err(|e| e.to_string())?;
            self.observed.insert(node, Observed { connections, can_send, answers });
        }
        Ok(())
    }

    /// Lets all nodes send again, before they are restarted. Idempotent.
    pub(crate) async fn end(&mut self, cluster: &dyn Cluster) -> Result<(), String> {
        let clients = cluster.spec().clients;
        let observed = self.observed.clone();
        let end = move |node| {
            let is_expiring = observed.get(&node).is_some_and(|it| it.connections.expiring > 0);
            let left = if is_expiring { connections::await_expiry() } else { Ok(0) };
            routes::unblock()?;
            if can_send(clients)? { left } else { Err(std::io::Error::other("it still cannot send")) }
        };
        let left: usize = in_networks(cluster, &self.nodes, end).await?.into_iter().sum();
        if left > 0 {
            cluster.warn(&format!(
                "{left} connections have outlived the loss of {}, so their peers see them closed in good order: this \
                 kernel cannot delete sockets (CONFIG_INET_DIAG_DESTROY)",
                names::list(&self.nodes)
            ));
        }
        self.nodes.clear();
        Ok(())
    }
}

/// Calls `act`, which may block, in the network namespace of each of these nodes.
async fn in_networks<T: Send + 'static>(
    cluster: &dyn Cluster,
    nodes: &[usize],
    act: impl Fn(usize) -> std::io::Result<T> + Send + Sync + 'static,
) -> Result<Vec<T>, String> {
    if nodes.is_empty() {
        return Ok(Vec::new());
    }
    let namespaces = Namespaces::of(cluster).map_err(|e| format!("cannot open the nodes' networks: {e}"))?;
    let nodes = nodes.to_vec();
    let visit = move |node| {
        let act = || act(node).map_err(|e| format!("the network of {}: {e}", names::node(node)));
        namespaces.inside(End::Node(node), act)
    };
    blocking(move || nodes.into_iter().map(visit).collect()).await?
}

/// Whether the calling thread's namespace can begin a connection. Other faults do not change that.
fn can_send(to: Ipv4Addr) -> nix::Result<bool> {
    let flags = SockFlag::SOCK_NONBLOCK | SockFlag::SOCK_CLOEXEC;
    let socket = socket(AddressFamily::Inet, SockType::Stream, flags, None)?;
    let address = SockaddrIn::from(SocketAddrV4::new(to, CLOSED_PORT));
    Ok(connect(socket.as_raw_fd(), &address) != Err(Errno::ENETUNREACH))
}

/// Whether a client's attempt to connect is answered no later than a second one, to a port that is never silent.
async fn answers(ip: Ipv4Addr) -> bool {
    let second = TcpStream::connect((ip, PROBE_PORTS.end - 1));
    tokio::select! {
        biased;
        Err(error) = TcpStream::connect((ip, CLOSED_PORT)) => error.kind() == std::io::ErrorKind::ConnectionRefused,
        _ = tokio::time::timeout(in_real_time(ANSWER_TIMEOUT), second) => false,
    }
}
