//! iptables rules in the nodes' network namespaces: one `iptables-restore` and one `ip6tables-restore` per node,
//! all at the same time.
//!
//! The rules are in chains of our own, which are replaced as a whole, so each node changes from one partition to the
//! next atomically. Neighbour discovery is not dropped: without it, connecting would fail with "no route to host" after
//! three seconds instead of timing out.
//!
//! Packets between nodes are dropped at the receiver. Packets to clients are dropped at the sender, because clients
//! share the harness's own namespace, in which no rules are set.
//!
//! Rejected TCP packets are answered by a reset, all others by "port unreachable". These answers return over links that
//! may also be cut, so they are always accepted.

use std::fmt::Write;
use std::fs::File;
use std::net::IpAddr;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use nix::sys::memfd::{MFdFlags, memfd_create};
use ordeal_core::speed::in_real_time;
use ordeal_core::{Cluster, End};
use tokio::process::{Child, Command};
use tokio::runtime::Handle;

use crate::fault::link_ends::Links;
use crate::kernel::netns;
use crate::network::sockets::Sockets;

/// The chain for incoming packets; that for outgoing ones ends in `-OUT`. Partitions that overlap have their own.
pub(crate) const CHAIN: &str = "ORDEAL";
/// The longest wait for the rules of all nodes.
const TIMEOUT: Duration = Duration::from_secs(20);

/// A version of IP. Each has its own program and rules.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Family {
    V4,
    V6,
}

/// Which packets of a link are stopped, and how.
#[derive(Clone, Copy, Default)]
pub(crate) struct PacketFilter {
    pub(crate) reject: bool,
    /// The port of the system, and that of the probe.
    pub(crate) ports: Option<[u16; 2]>,
}

/// The chains of one partition in one family.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) enum Chains {
    #[default]
    Missing,
    Installed,
    /// Why they could not be installed; perhaps the kernel lacks a module.
    Unusable(String),
}

/// The rules that the chains with this name should have.
pub(crate) struct Rules<'a> {
    /// The path of `iptables-restore`.
    pub(crate) program: &'a Path,
    pub(crate) chain: &'a str,
    /// The links to cut, and the sockets that know their addresses; `None` for no cuts.
    pub(crate) cuts: Option<(&'a Links, &'a Sockets)>,
    pub(crate) filter: PacketFilter,
}

impl Chains {
    /// Replaces the rules. If the first attempt fails, that is no error, but makes the chains unusable.
    pub(crate) async fn replace(
        &mut self,
        family: Family,
        rules: &Rules<'_>,
        cluster: &dyn Cluster,
    ) -> Result<(), String> {
        match self {
            Chains::Installed => rules.load(family, cluster, false).await?,
            // Only IPv4 is tried in advance: it decides on the mechanism.
            Chains::Missing if family == Family::V4 || rules.cuts.is_some() => {
                *self = rules
                    .load(family, cluster, true)
                    .await
                    .map_or_else(Chains::Unusable, |()| Chains::Installed);
                if *self != Chains::Installed {
                    // Some nodes may have applied their rules.
                    _ = Rules { cuts: None, ..*rules }.load(family, cluster, false).await;
                }
            }
            Chains::Missing | Chains::Unusable(_) => {}
        }
        Ok(())
    }

    pub(crate) fn unusable(&self) -> Option<&str> {
        if let Chains::Unusable(why) = self { Some(why) } else { None }
    }
}

impl Rules<'_> {
    async fn load(&self, family: Family, cluster: &dyn Cluster, hook: bool) -> Result<(), String> {
        let nodes = (0..cluster.spec().nodes.len()).map(End::Node);
        let scripts =
            nodes.map(|node| script(self.chain, family, &self.stops(family, node), self.filter, hook));
        let program = match family {
            Family::V4 => self.program.to_owned(),
            Family::V6 => {
                let name = self.program.file_name().unwrap_or_default().to_string_lossy();
                self.program.with_file_name(name.replace("iptables", "ip6tables"))
            }
        };
        restore(&program, cluster, scripts.collect()).await
    }

    fn stops(&self, family: Family, node: End) -> Vec<Stop> {
        let Some((cuts, sockets)) = self.cuts else { return Vec::new() };
        let ip = |end| match family {
            Family::V4 => IpAddr::V4(sockets.interface(end).ipv4),
            Family::V6 => IpAddr::V6(sockets.interface(end).ipv6),
        };
        let stop = |&(from, to): &(End, End)| match to {
            End::Clients => (from == node).then(|| Stop::To(ip(to))),
            End::Node(_) => (to == node).then(|| Stop::From(ip(from))),
        };
        cuts.iter().filter_map(stop).collect()
    }
}

/// Packets to stop at a node.
enum Stop {
    From(IpAddr),
    To(IpAddr),
}

/// The packets that pass a cut: neighbour discovery, and the answers to rejected packets.
fn exempt(family: Family, reject: bool) -> Vec<String> {
    let (icmp, discovery) = match family {
        Family::V4 => ("icmp", &[][..]),
        Family::V6 => ("icmpv6", &["neighbour-solicitation", "neighbour-advertisement"][..]),
    };
    let kinds = discovery.iter().copied().chain(reject.then_some("destination-unreachable"));
    let resets = reject.then(|| "-p tcp --tcp-flags RST RST".to_owned());
    kinds.map(|kind| format!("-p {icmp} --{icmp}-type {kind}")).chain(resets).collect()
}

/// The input of `iptables-restore`. Declaring an existing chain empties it. `hook`: the chains must be installed.
fn script(
    chain: &str,
    family: Family,
    stopped: &[Stop],
    PacketFilter { reject, ports }: PacketFilter,
    hook: bool,
) -> String {
    let outgoing = format!("{chain}-OUT");
    let chains = [(chain, "INPUT"), (&outgoing, "OUTPUT")];
    let mut script = "*filter\n".to_owned();
    for (chain, _) in chains {
        _ = writeln!(script, ":{chain} - [0:0]");
    }
    for (chain, hooked) in chains.iter().filter(|_| hook) {
        _ = writeln!(script, "-A {hooked} -j {chain}");
    }
    for (chain, _) in chains.iter().filter(|_| !stopped.is_empty()) {
        for packets in exempt(family, reject) {
            _ = writeln!(script, "-A {chain} {packets} -j RETURN");
        }
    }
    // By default, a rejected packet is answered by "port unreachable".
    let [tcp, others] = if reject { ["REJECT --reject-with tcp-reset", "REJECT"] } else { ["DROP"; 2] };
    for stop in stopped {
        let packets = match stop {
            Stop::From(ip) => format!("{chain} -s {ip}"),
            Stop::To(ip) => format!("{outgoing} -d {ip}"),
        };
        if let Some([port, probe]) = ports {
            for (protocol, target) in [("tcp", tcp), ("udp", others)] {
                // One rule for all four would need another module of the kernel.
                for (end, port) in [("sport", port), ("dport", port), ("sport", probe), ("dport", probe)] {
                    _ = writeln!(script, "-A {packets} -p {protocol} --{end} {port} -j {target}");
                }
            }
            continue;
        }
        if reject {
            _ = writeln!(script, "-A {packets} -p tcp -j {tcp}");
        }
        _ = writeln!(script, "-A {packets} -j {others}");
    }
    script.push_str("COMMIT\n");
    script
}

async fn restore(program: &Path, cluster: &dyn Cluster, scripts: Vec<String>) -> Result<(), String> {
    let runtime = Handle::current();
    let children = netns::in_each(cluster, |node| {
        let _in_runtime = runtime.enter();
        spawn(program, &scripts[node]).map_err(|e| format!("cannot start {}: {e}", program.display()))
    })?;
    let all = async {
        let mut errors = Vec::new();
        for (child, node) in children.into_iter().zip(&cluster.spec().nodes) {
            let output = child.wait_with_output().await.map_err(|e| e.to_string())?;
            if !output.status.success() {
                let stderr = String::from_utf8_lossy(&output.stderr);
                errors.push(format!("{}: {} ({})", node.id, stderr.trim(), output.status));
            }
        }
        if errors.is_empty() { Ok(()) } else { Err(errors.join("; ")) }
    };
    tokio::time::timeout(in_real_time(TIMEOUT), all)
        .await
        .unwrap_or_else(|_| Err(format!("not finished after {TIMEOUT:?}")))
        .map_err(|why| format!("{}: {why}", program.display()))
}

/// Starts the program in the calling thread's namespace.
fn spawn(program: &Path, script: &str) -> std::io::Result<Child> {
    // With its input in a file, it need not wait until all the others are started.
    let input = File::from(memfd_create("rules", MFdFlags::MFD_CLOEXEC)?);
    input.write_all_at(script.as_bytes(), 0)?;
    Command::new(program)
        .args(["--noflush", "-w"])
        // The default lock file is shared by the whole machine, and only root may open it. The lock protects the rules
        // of this namespace, so the namespace itself is the right file to lock.
        .env("XTABLES_LOCKFILE", "/proc/self/ns/net")
        .stdin(input)
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_chains_are_emptied_hooked_once_and_filled() {
        let stopped = [Stop::From([10, 78, 0, 1].into()), Stop::To([10, 78, 0, 254].into())];
        assert_eq!(
            script(CHAIN, Family::V4, &stopped, PacketFilter::default(), true),
            "*filter\n:ORDEAL - [0:0]\n:ORDEAL-OUT - [0:0]\n-A INPUT -j ORDEAL\n-A OUTPUT -j ORDEAL-OUT\n\
             -A ORDEAL -s 10.78.0.1 -j DROP\n-A ORDEAL-OUT -d 10.78.0.254 -j DROP\nCOMMIT\n"
        );
        let empty = "*filter\n:ORDEAL - [0:0]\n:ORDEAL-OUT - [0:0]\nCOMMIT\n";
        assert_eq!(script(CHAIN, Family::V6, &[], PacketFilter::default(), false), empty);
    }

    #[test]
    fn answers_pass_before_anything_is_rejected() {
        let filter = PacketFilter { reject: true, ports: None };
        let script = script(CHAIN, Family::V4, &[Stop::From([10, 78, 0, 1].into())], filter, false);
        let at = |text: &str| script.find(text).unwrap_or_else(|| panic!("{text} is missing in {script}"));
        let tcp = at("-A ORDEAL -s 10.78.0.1 -p tcp -j REJECT --reject-with tcp-reset\n");
        assert!(at("-A ORDEAL -p tcp --tcp-flags RST RST -j RETURN\n") < tcp);
        assert!(at("-A ORDEAL-OUT -p icmp --icmp-type destination-unreachable -j RETURN\n") < tcp);
        assert!(tcp < at("-A ORDEAL -s 10.78.0.1 -j REJECT\n"));
    }
}
