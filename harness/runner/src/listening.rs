//! The addresses on which a node's processes listen and to which they are connected, read from the kernel's socket tables.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use ordeal_os::tcp;
use ordeal_os::threads;

const KEPT_FOR: Duration = Duration::from_millis(500);

/// The sorted addresses on which any process in this process's network namespace listens.
pub(crate) fn listening(pid: i32) -> Vec<SocketAddr> {
    let sockets = tcp::sockets(pid).unwrap_or_default();
    let found: BTreeSet<SocketAddr> =
        sockets.iter().filter(|it| it.is_listening()).map(|it| it.local).collect();
    found.into_iter().collect()
}

/// The ports at which others can reach a process. To list sockets takes the kernel many milliseconds, so the list is kept
/// for a moment, while their number stays the same.
#[derive(Default)]
pub(crate) struct OpenPorts {
    ports: BTreeSet<u16>,
    /// The process, its numbers of sockets, and when they were listed.
    listed: Option<(i32, [Option<u32>; 2], Instant)>,
}

impl OpenPorts {
    pub(crate) async fn of(&mut self, pid: i32) -> BTreeSet<u16> {
        let counts = ["sockstat", "sockstat6"].map(|name| {
            let table = std::fs::read_to_string(format!("/proc/{pid}/net/{name}")).ok()?;
            table.lines().find(|line| line.starts_with("TCP"))?.split(' ').nth(2)?.parse().ok()
        });
        if self.listed.is_none_or(|(of, with, at)| (of, with) != (pid, counts) || at.elapsed() > KEPT_FOR) {
            let addresses = threads::blocking(move || listening(pid)).await.unwrap_or_default();
            self.ports = addresses.iter().filter(|it| !it.ip().is_loopback()).map(SocketAddr::port).collect();
            self.listed = Some((pid, counts, Instant::now()));
        }
        self.ports.clone()
    }
}

/// The local and the remote address of each socket in that namespace. A closed connection stays listed for a minute at
/// one of its ends.
pub(crate) fn peers(pid: i32) -> Vec<(SocketAddr, SocketAddr)> {
    tcp::sockets(pid).into_iter().flatten().map(|it| (it.local, it.remote)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_socket_of_this_process_is_found() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        assert!(listening(std::process::id() as i32).contains(&listener.local_addr().unwrap()));
    }
}
