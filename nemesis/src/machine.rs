//! Detects which of the programs, devices and capabilities that faults need this machine has.

use std::ffi::OsStr;
use std::path::PathBuf;

use nix::errno::Errno;
use nix::sys::socket::{AddressFamily, SockFlag, SockType, socket};
use ordeal_core::Machine;
use ordeal_os::program::{is_executable, search};

/// Directories of administration programs, which are often missing in an ordinary user's `PATH`.
const SYSTEM_DIRECTORIES: [&str; 2] = ["/usr/sbin", "/sbin"];

/// Detects what faults can use on this machine. Called outside the sandbox; starts no program and changes nothing.
pub fn machine() -> Machine {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let powers = Powers::inside(&status, nix::unistd::geteuid().is_root());
    let scope = std::fs::read_to_string("/proc/sys/kernel/yama/ptrace_scope").unwrap_or_default();
    // Without a protocol, the socket receives no packets.
    let packets = socket(AddressFamily::Packet, SockType::Raw, SockFlag::SOCK_CLOEXEC, None);
    Machine {
        iptables_restore: find("iptables-restore", &path),
        no_fuse: no_fuse(),
        no_skew: crate::clock::supported().err().or_else(|| no_trace(scope.trim(), powers)),
        no_switch: packets.err().and_then(|refused| no_switch(refused, powers)),
    }
}

/// The harness's capabilities inside the sandbox.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Powers {
    /// All of them: the sandbox has its own user namespace.
    All,
    /// The same as outside: root needs no user namespace.
    AsNow {
        /// Whether they include `CAP_SYS_PTRACE`.
        trace: bool,
    },
}

impl Powers {
    /// Determines the capabilities from `/proc/self/status`. Like the sandbox, assumes that root needs no user
    /// namespace if it may change mounts and networks. Source of the numbers: `linux/capability.h`.
    fn inside(status: &str, root: bool) -> Self {
        const NET_ADMIN: u32 = 12;
        const SYS_PTRACE: u32 = 19;
        const SYS_ADMIN: u32 = 21;
        let set = status.lines().find_map(|line| line.strip_prefix("CapEff:"));
        let set = set.and_then(|set| u64::from_str_radix(set.trim(), 16).ok()).unwrap_or(u64::MAX);
        let has = |power: u32| set >> power & 1 == 1;
        match root && has(NET_ADMIN) && has(SYS_ADMIN) {
            true => Powers::AsNow { trace: has(SYS_PTRACE) },
            false => Powers::All,
        }
    }
}

/// Why the switch between nodes can't work, after a packet socket was refused outside the sandbox; `None` if it can.
fn no_switch(refused: Errno, powers: Powers) -> Option<String> {
    match (refused, powers) {
        (Errno::EPERM | Errno::EACCES, Powers::All) => None,
        (Errno::EPERM | Errno::EACCES, Powers::AsNow { .. }) => Some(
            "packet sockets, which link faults need, are not permitted here: a container needs \
             `--cap-add NET_RAW`"
                .to_owned(),
        ),
        _ => Some(format!(
            "this kernel lacks packet sockets ({refused}), which link faults need: try \
             `sudo modprobe af_packet`"
        )),
    }
}

fn no_fuse() -> Option<String> {
    let opened = std::fs::OpenOptions::new().read(true).write(true).open("/dev/fuse");
    let error = opened.err()?;
    let remedy = match error.kind() {
        std::io::ErrorKind::PermissionDenied => "run as root, or `sudo chmod 666 /dev/fuse`",
        _ => "load the kernel module with `sudo modprobe fuse`; a container needs `--device /dev/fuse`",
    };
    Some(format!("cannot open /dev/fuse ({error}): {remedy}"))
}

/// Why the harness can't trace nodes because of Yama's `ptrace_scope`; `None` if it can. 0 and 1 permit tracing
/// descendants, which the nodes are; 2 requires `CAP_SYS_PTRACE` in the node's user namespace; 3 forbids all tracing.
/// Without Yama, the setting does not exist.
fn no_trace(scope: &str, powers: Powers) -> Option<String> {
    match (scope, powers) {
        ("2", Powers::AsNow { trace: false }) => Some(
            "tracing processes requires CAP_SYS_PTRACE here: a container needs `--cap-add SYS_PTRACE`, or \
             `sudo sysctl -w kernel.yama.ptrace_scope=1`"
                .to_owned(),
        ),
        ("3", _) => Some(
            "tracing processes is disabled until the next boot (kernel.yama.ptrace_scope is 3)".to_owned(),
        ),
        _ => None,
    }
}

fn find(program: &str, path: &OsStr) -> Option<PathBuf> {
    // A relative entry would refer to another file in a child process that changes its directory.
    search(program, path, &SYSTEM_DIRECTORIES)
        .into_iter()
        .find(|file| file.is_absolute() && is_executable(file))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn programs_are_found_in_the_path_and_only_if_executable() {
        assert_eq!(find("sh", OsStr::new("/nowhere:/bin")), Some(PathBuf::from("/bin/sh")));
        assert_eq!(find("sh", OsStr::new("bin:")), None);
        assert_eq!(find("passwd", OsStr::new("/etc")), None);
        assert_eq!(find("no-such-program", OsStr::new("/bin")), None);
    }

    /// An excerpt of `/proc/self/status` with all capabilities except these.
    fn without(powers: &[u32]) -> String {
        let set = powers.iter().fold((1_u64 << 41) - 1, |set, power| set & !(1 << power));
        format!("Name:\tordeal\nCapPrm:\t0\nCapEff:\t{set:016x}\n")
    }

    #[test]
    fn the_sandbox_has_all_capabilities_unless_root_needs_no_user_namespace() {
        let (net_admin, sys_ptrace, sys_admin) = (12, 19, 21);
        for (missing, root, powers) in [
            (&[][..], true, Powers::AsNow { trace: true }),
            (&[sys_ptrace], true, Powers::AsNow { trace: false }),
            (&[net_admin], true, Powers::All),
            (&[sys_admin, sys_ptrace], true, Powers::All),
            (&[], false, Powers::All),
        ] {
            assert_eq!(Powers::inside(&without(missing), root), powers, "{missing:?} {root}");
        }
    }

    #[test]
    fn ptrace_scope_2_requires_a_capability_or_a_user_namespace() {
        let root = |trace| Powers::AsNow { trace };
        for (scope, powers) in [("", root(false)), ("1", root(false)), ("2", root(true)), ("2", Powers::All)]
        {
            assert_eq!(no_trace(scope, powers), None, "{scope} {powers:?}");
        }
        assert!(no_trace("2", root(false)).unwrap().contains("SYS_PTRACE"));
        assert!(no_trace("3", Powers::All).unwrap().contains("ptrace_scope is 3"));
    }

    #[test]
    fn a_refused_packet_socket_matters_only_without_a_user_namespace() {
        assert_eq!(no_switch(Errno::EPERM, Powers::All), None);
        assert!(no_switch(Errno::EPERM, Powers::AsNow { trace: true }).unwrap().contains("NET_RAW"));
        assert!(no_switch(Errno::EAFNOSUPPORT, Powers::All).unwrap().contains("af_packet"));
    }
}
