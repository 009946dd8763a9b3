//! Routing rules that keep the calling thread's network namespace from sending TCP and ICMP to others.
//!
//! That is all that a kernel sends for dead processes. Rules need no other program, and are independent of bridge, switch
//! and firewall. Datagrams and connections at [`PROBE_PORTS`] pass, so other faults can still be proved.
//!
//! Source: ip-rule(8), `linux/fib_rules.h`.

use std::io;
use std::sync::LazyLock;

use nix::errno::Errno;
use nix::libc::{
    AF_INET, AF_INET6, IPPROTO_ICMP, IPPROTO_ICMPV6, IPPROTO_TCP, RT_TABLE_MAIN, RTM_DELRULE, RTM_GETRULE,
    RTM_NEWRULE,
};
use nix::sys::socket::SockProtocol;
use ordeal_core::PROBE_PORTS;
use ordeal_os::netlink::{Message, NLM_F_CREATE, NLM_F_DUMP, NLM_F_EXCL, Socket};

const FRA_PRIORITY: u16 = 6;
const FRA_IP_PROTO: u16 = 22;
const FRA_SPORT_RANGE: u16 = 23;
const FRA_DPORT_RANGE: u16 = 24;
const FR_ACT_TO_TBL: u8 = 1;
const FR_ACT_UNREACHABLE: u8 = 7;

/// Why nodes cannot be silenced on this machine, and the remedy; `None` if they can. Changes nothing.
pub(crate) fn no_silence() -> Option<&'static str> {
    static IS_MISSING: LazyLock<bool> = LazyLock::new(|| {
        let list = Message::new(RTM_GETRULE, NLM_F_DUMP).bytes(&header(AF_INET, 0));
        Socket::open(SockProtocol::NetlinkRoute).is_ok_and(|it| it.get(list).is_err_and(is_unsupported))
    });
    IS_MISSING.then_some(
        "this kernel has no routing rules, without which a lost machine would not be silent: use one with \
         CONFIG_IP_MULTIPLE_TABLES",
    )
}

fn is_unsupported(error: Errno) -> bool {
    matches!(error, Errno::EAFNOSUPPORT | Errno::EOPNOTSUPP)
}

/// Adds the rules. Idempotent.
pub(super) fn block() -> io::Result<()> {
    send(rules(RTM_NEWRULE, NLM_F_CREATE | NLM_F_EXCL), Errno::EEXIST)
}

/// Removes them, the exceptions last. Idempotent.
pub(super) fn unblock() -> io::Result<()> {
    send(rules(RTM_DELRULE, 0).rev(), Errno::ENOENT)
}

/// `done`: the error if a request has been carried out before.
fn send(requests: impl Iterator<Item = (i32, Message)>, done: Errno) -> io::Result<()> {
    let socket = Socket::open(SockProtocol::NetlinkRoute)?;
    for (family, request) in requests {
        match socket.ask(request) {
            Err(error) if error == done || (family == AF_INET6 && is_unsupported(error)) => {}
            result => result?,
        }
    }
    Ok(())
}

/// A request for each rule, with its address family. The kernel's rule for local addresses has the priority 0.
fn rules(kind: u16, flags: u16) -> impl DoubleEndedIterator<Item = (i32, Message)> {
    let ports = [PROBE_PORTS.start, PROBE_PORTS.end - 1].map(u16::to_ne_bytes);
    [(AF_INET, IPPROTO_ICMP), (AF_INET6, IPPROTO_ICMPV6)].into_iter().flat_map(move |(family, icmp)| {
        let rule = |priority: u32, protocol: i32, action| {
            Message::new(kind, flags)
                .bytes(&header(family, action))
                .attribute(FRA_PRIORITY, &priority.to_ne_bytes())
                .attribute(FRA_IP_PROTO, &[protocol as u8])
        };
        let rules = [
            rule(1, IPPROTO_TCP, FR_ACT_TO_TBL).attribute(FRA_SPORT_RANGE, ports.as_flattened()),
            rule(2, IPPROTO_TCP, FR_ACT_TO_TBL).attribute(FRA_DPORT_RANGE, ports.as_flattened()),
            rule(3, IPPROTO_TCP, FR_ACT_UNREACHABLE),
            rule(4, icmp, FR_ACT_UNREACHABLE),
        ];
        rules.map(|rule| (family, rule))
    })
}

/// `struct fib_rule_hdr`
fn header(family: i32, action: u8) -> [u8; 12] {
    let table = if action == FR_ACT_TO_TBL { RT_TABLE_MAIN } else { 0 };
    [family as u8, 0, 0, 0, table, 0, 0, action, 0, 0, 0, 0]
}
