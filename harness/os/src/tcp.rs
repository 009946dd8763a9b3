//! The TCP sockets of a network namespace.
//!
//! Source: proc_pid_net(5), `/proc/PID/net/tcp` and `tcp6`.

use std::fmt::Display;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;
use std::{fs, io};

// From `net/tcp_states.h`.
const FIN_WAIT2: u8 = 5;
const TIME_WAIT: u8 = 6;
const LISTEN: u8 = 10;

/// A row of the kernel's table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Socket {
    /// Its own address.
    pub local: SocketAddr,
    /// Its peer's.
    pub remote: SocketAddr,
    state: u8,
    inode: Option<u64>,
}

impl Socket {
    /// Whether it accepts connections.
    pub fn is_listening(&self) -> bool {
        self.state == LISTEN
    }

    /// Whether the peer has acknowledged its end, so that it has nothing more to send.
    pub fn has_ended(&self) -> bool {
        matches!(self.state, FIN_WAIT2 | TIME_WAIT)
    }
}

/// The sockets in the network namespace of a process, or of `thread-self`. Takes the kernel many milliseconds.
///
/// # Errors
/// If the process is gone.
pub fn sockets(process: impl Display) -> io::Result<Vec<Socket>> {
    let table = |name| fs::read_to_string(format!("/proc/{process}/net/{name}"));
    // The kernel may lack IPv6.
    Ok(rows(&table("tcp")?).chain(rows(&table("tcp6").unwrap_or_default())).collect())
}

/// Whether one of these processes, which share a network namespace, has a socket with this local port.
pub fn uses_port(pids: &[i32], port: u16) -> bool {
    let all = pids.iter().find_map(|pid| sockets(pid).ok()).unwrap_or_default();
    let inodes = all.iter().filter(|socket| socket.local.port() == port).filter_map(|socket| socket.inode);
    let names = Vec::from_iter(inodes.map(|inode| PathBuf::from(format!("socket:[{inode}]"))));
    let folders = pids.iter().filter_map(|pid| fs::read_dir(format!("/proc/{pid}/fd")).ok());
    folders.flatten().flatten().any(|file| file.path().read_link().is_ok_and(|name| names.contains(&name)))
}

/// The addresses at which that namespace takes datagrams from anyone. Their tables have the same form.
pub fn bound_for_udp(pid: i32) -> Vec<SocketAddr> {
    let tables =
        ["udp", "udp6"].map(|name| fs::read_to_string(format!("/proc/{pid}/net/{name}")).unwrap_or_default());
    tables
        .iter()
        .flat_map(|table| rows(table))
        .filter(|it| it.remote.port() == 0)
        .map(|it| it.local)
        .collect()
}

/// How many segments with data that namespace has sent, without retransmissions and probes.
pub fn segments_sent(pid: i32) -> Option<u64> {
    let table = fs::read_to_string(format!("/proc/{pid}/net/netstat")).ok()?;
    let mut lines = table.lines().filter(|line| line.starts_with("TcpExt:"));
    let column = lines.next()?.split(' ').position(|name| name == "TCPOrigDataSent")?;
    lines.next()?.split(' ').nth(column)?.parse().ok()
}

fn rows(table: &str) -> impl Iterator<Item = Socket> {
    table.lines().skip(1).filter_map(|line| {
        let mut fields = line.split_ascii_whitespace().skip(1);
        Some(Socket {
            local: address(fields.next()?)?,
            remote: address(fields.next()?)?,
            state: u8::from_str_radix(fields.next()?, 16).ok()?,
            inode: fields.nth(5).and_then(|inode| inode.parse().ok()),
        })
    })
}

/// Parses an address such as `0100007F:1F90`: words in the machine's byte order, and the port.
fn address(text: &str) -> Option<SocketAddr> {
    let (ip, port) = text.split_once(':')?;
    let word = |at: usize| u32::from_str_radix(ip.get(at * 8..at * 8 + 8)?, 16).ok().map(u32::to_ne_bytes);
    let ip = match ip.len() {
        8 => IpAddr::V4(Ipv4Addr::from(word(0)?)),
        _ => {
            let bytes: Vec<u8> = [word(0)?, word(1)?, word(2)?, word(3)?].concat();
            let ip = Ipv6Addr::from(<[u8; 16]>::try_from(bytes).ok()?);
            ip.to_ipv4_mapped().map_or(IpAddr::V6(ip), IpAddr::V4)
        }
    };
    Some(SocketAddr::new(ip, u16::from_str_radix(port, 16).ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_is_only_used_by_the_process_that_has_its_socket() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        assert!(uses_port(&[std::process::id().cast_signed()], port));
        assert!(!uses_port(&[std::os::unix::process::parent_id().cast_signed()], port));
    }

    #[test]
    fn listening_sockets_are_told_from_connections() {
        let table = "  sl  local_address rem_address   st tx_queue\n   \
            0: 0100007F:1F90 00000000:0000 0A 00000000:00000000\n   \
            1: 01004E0A:0016 FE004E0A:D431 01 00000000:00000000\n   \
            2: 00000000000000000000000000000000:0035 00000000000000000000000000000000:0000 0A 0\n";
        if cfg!(target_endian = "little") {
            let expected = ["127.0.0.1:8080", "[::]:53"].map(|address| address.parse().unwrap());
            assert_eq!(Vec::from_iter(rows(table).filter(Socket::is_listening).map(|it| it.local)), expected);
        }
    }
}
