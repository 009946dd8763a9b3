//! iptables rules in the nodes' network namespaces: one `iptables-restore` per node, all at the same time.
//!
//! The rules are in chains of our own, which are replaced as a whole, so each node changes from one partition to the
//! next atomically. Only IP packets are dropped: without ARP, connecting would fail with "no route to host" after three
//! seconds instead of timing out.
//!
//! Packets between nodes are dropped at the receiver. Packets to clients are dropped at the sender, because clients
//! share the harness's own namespace, in which no rules are set.
//!
//! Rejected TCP packets are answered by a reset, all others by "port unreachable". These answers return over links that
//! may also be cut, so they are always accepted.

use std::fmt::Write;
use std::net::Ipv4Addr;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use ordeal_core::speed::in_real_time;
use ordeal_core::{Cluster, End};
use tokio::io::AsyncWriteExt;
use tokio::process::{Child, Command};
use tokio::runtime::Handle;

use crate::ends::Links;
use crate::netns;

/// The chain for incoming packets; that for outgoing ones ends in `-OUT`. Partitions that overlap have their own.
pub(crate) const CHAIN: &str = "ORDEAL";
/// The answers to rejected packets.
const ANSWERS: [&str; 2] = ["-p tcp --tcp-flags RST RST", "-p icmp --icmp-type destination-unreachable"];
/// The longest wait for the rules of all nodes.
const TIMEOUT: Duration = Duration::from_secs(20);

/// Cuts exactly these links. `hook`: the chains must be installed first.
pub(crate) async fn stop_packets(
    program: &Path,
    chain: &str,
    cluster: &dyn Cluster,
    cuts: &Links,
    reject: bool,
    hook: bool,
) -> Result<(), String> {
    let spec = cluster.spec();
    let scripts = (0..spec.nodes.len())
        .map(|node| {
            let stopped = cuts.iter().filter_map(|&(from, to)| match (from, to) {
                (End::Node(from), to) if to == End::Node(node) => Some(Stop::From(spec.nodes[from].ip)),
                (End::Clients, to) if to == End::Node(node) => Some(Stop::From(spec.clients)),
                (from, End::Clients) if from == End::Node(node) => Some(Stop::To(spec.clients)),
                _ => None,
            });
            script(chain, stopped, reject, hook)
        })
        .collect();
    restore(program, cluster, scripts).await
}

/// Removes all cuts; fine if there are none.
pub(crate) async fn flush(program: &Path, chain: &str, cluster: &dyn Cluster) -> Result<(), String> {
    let none = cluster.spec().nodes.iter().map(|_| script(chain, std::iter::empty(), false, false));
    restore(program, cluster, none.collect()).await
}

/// Packets to stop at a node.
enum Stop {
    From(Ipv4Addr),
    To(Ipv4Addr),
}

/// The input of `iptables-restore`. Declaring an existing chain empties it.
fn script(chain: &str, stopped: impl Iterator<Item = Stop>, reject: bool, hook: bool) -> String {
    let outgoing = format!("{chain}-OUT");
    let chains = [(chain, "INPUT"), (&outgoing, "OUTPUT")];
    let mut script = "*filter\n".to_owned();
    for (chain, _) in chains {
        _ = writeln!(script, ":{chain} - [0:0]");
    }
    for (chain, hooked) in chains.iter().filter(|_| hook) {
        _ = writeln!(script, "-A {hooked} -j {chain}");
    }
    for (chain, _) in chains.iter().filter(|_| reject) {
        for answer in ANSWERS {
            _ = writeln!(script, "-A {chain} {answer} -j RETURN");
        }
    }
    for stop in stopped {
        let packets = match stop {
            Stop::From(ip) => format!("{chain} -s {ip}"),
            Stop::To(ip) => format!("{outgoing} -d {ip}"),
        };
        if reject {
            _ = writeln!(script, "-A {packets} -p tcp -j REJECT --reject-with tcp-reset");
            _ = writeln!(script, "-A {packets} -j REJECT --reject-with icmp-port-unreachable");
        } else {
            _ = writeln!(script, "-A {packets} -j DROP");
        }
    }
    script.push_str("COMMIT\n");
    script
}

async fn restore(program: &Path, cluster: &dyn Cluster, scripts: Vec<String>) -> Result<(), String> {
    let runtime = Handle::current();
    let children = netns::in_each(cluster, |_| {
        let _in_runtime = runtime.enter();
        spawn(program)
    })?;
    let all = async {
        let mut children = children;
        for (child, script) in children.iter_mut().zip(&scripts) {
            if let Some(mut stdin) = child.stdin.take() {
                // This fails if the program has exited early; its error is read below.
                _ = stdin.write_all(script.as_bytes()).await;
            }
        }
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
fn spawn(program: &Path) -> Result<Child, String> {
    Command::new(program)
        .args(["--noflush", "-w"])
        // The default lock file is shared by the whole machine, and only root may open it. The lock protects the rules
        // of this namespace, so the namespace itself is the right file to lock.
        .env("XTABLES_LOCKFILE", "/proc/self/ns/net")
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .map_err(|e| format!("cannot start {}: {e}", program.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_chains_are_emptied_hooked_once_and_filled() {
        let ips = [Ipv4Addr::new(10, 78, 0, 1), Ipv4Addr::new(10, 78, 0, 254)];
        let stopped = || [Stop::From(ips[0]), Stop::To(ips[1])].into_iter();
        assert_eq!(
            script(CHAIN, stopped(), false, true),
            "*filter\n:ORDEAL - [0:0]\n:ORDEAL-OUT - [0:0]\n-A INPUT -j ORDEAL\n-A OUTPUT -j ORDEAL-OUT\n\
             -A ORDEAL -s 10.78.0.1 -j DROP\n-A ORDEAL-OUT -d 10.78.0.254 -j DROP\nCOMMIT\n"
        );
        let empty = "*filter\n:ORDEAL - [0:0]\n:ORDEAL-OUT - [0:0]\nCOMMIT\n";
        assert_eq!(script(CHAIN, std::iter::empty(), false, false), empty);
    }

    #[test]
    fn answers_pass_before_anything_is_rejected() {
        let script = script(CHAIN, [Stop::From(Ipv4Addr::new(10, 78, 0, 1))].into_iter(), true, false);
        let at = |text: &str| script.find(text).unwrap_or_else(|| panic!("{text} is missing in {script}"));
        let tcp = at("-A ORDEAL -s 10.78.0.1 -p tcp -j REJECT --reject-with tcp-reset\n");
        assert!(at("-A ORDEAL -p tcp --tcp-flags RST RST -j RETURN\n") < tcp);
        assert!(at("-A ORDEAL-OUT -p icmp --icmp-type destination-unreachable -j RETURN\n") < tcp);
        assert!(tcp < at("-A ORDEAL -s 10.78.0.1 -j REJECT --reject-with icmp-port-unreachable\n"));
    }
}
