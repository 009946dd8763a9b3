//! Detects which of the programs, devices and capabilities that faults need this machine has.

use std::ffi::OsStr;
use std::path::PathBuf;

use nix::errno::Errno;
use nix::sys::socket::{AddressFamily, SockFlag, SockType, socket};
use ordeal_core::{Effect, Machine};
use ordeal_os::process::Status;
use ordeal_os::program::{is_executable, search};

use crate::fault::kinds::Spec;

/// Directories of administration programs, which are often missing in an ordinary user's `PATH`.
const SYSTEM_DIRECTORIES: [&str; 2] = ["/usr/sbin", "/sbin"];

// From `linux/capability.h`.
const DAC_OVERRIDE: u32 = 1;
const KILL: u32 = 5;
const NET_ADMIN: u32 = 12;
const SYS_PTRACE: u32 = 19;
const SYS_ADMIN: u32 = 21;

/// Detects what faults can use on this machine. Called outside the sandbox; starts no program and changes nothing.
pub fn machine() -> Machine {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let powers = Powers::now();
    let scope = std::fs::read_to_string("/proc/sys/kernel/yama/ptrace_scope").unwrap_or_default();
    // Without a protocol, the socket receives no packets.
    let packets = socket(AddressFamily::Packet, SockType::Raw, SockFlag::SOCK_CLOEXEC, None);
    Machine {
        iptables_restore: find("iptables-restore", &path),
        no_fuse: no_fuse(),
        no_skew: crate::clock::supported()
            .err()
            .or_else(|| no_trace(scope.trim(), powers))
            .or_else(no_ptrace_call),
        no_switch: packets.err().and_then(|refused| no_switch(refused, powers)),
    }
}

/// Why some faults would miss the processes of other users, and the remedy; `None` if all reach them.
pub fn no_other_users() -> Option<String> {
    let powers = Powers::now();
    let needed = [(SYS_PTRACE, "SYS_PTRACE"), (KILL, "KILL"), (DAC_OVERRIDE, "DAC_OVERRIDE")];
    let missing =
        Vec::from_iter(needed.iter().filter(|(power, _)| powers.lacks(*power)).map(|(_, name)| *name));
    (!missing.is_empty()).then(|| {
        format!(
            "root lacks CAP_{} here, and so cannot reach a node that has a `user`: a container needs `--cap-add {}`, or \
             run Ordeal as an ordinary user",
            missing.join(" and CAP_"),
            missing.join(" --cap-add ")
        )
    })
}

/// The same for one kind of fault. To kill a node takes no capability, but to send it another signal does.
pub fn misses_other_users(spec: &Spec) -> Option<String> {
    let is_affected = spec.examines_processes() || (spec.has(Effect::Stopped) && Powers::now().lacks(KILL));
    is_affected.then(no_other_users).flatten()
}

/// The harness's capabilities inside the sandbox.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Powers {
    /// All of them: the sandbox has its own user namespace.
    All,
    /// The same as outside: root needs no user namespace.
    AsNow(u64),
}

impl Powers {
    fn now() -> Self {
        let effective = Status::of("self").and_then(|status| status.mask("CapEff"));
        Powers::inside(effective.unwrap_or(u64::MAX), nix::unistd::geteuid().is_root())
    }

    fn lacks(self, power: u32) -> bool {
        matches!(self, Powers::AsNow(set) if set >> power & 1 == 0)
    }

    /// Determines the capabilities from the effective set. Like the sandbox, assumes that root needs no user
    /// namespace if it may change mounts and networks.
    fn inside(set: u64, root: bool) -> Self {
        let has = |power: u32| set >> power & 1 == 1;
        if root && has(NET_ADMIN) && has(SYS_ADMIN) { Powers::AsNow(set) } else { Powers::All }
    }
}

/// Why the switch between nodes can't work, after a packet socket was refused outside the sandbox; `None` if it can.
fn no_switch(refused: Errno, powers: Powers) -> Option<String> {
    match (refused, powers) {
        (Errno::EPERM | Errno::EACCES, Powers::All) => None,
        (Errno::EPERM | Errno::EACCES, Powers::AsNow(_)) => Some(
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
    match scope {
        "2" if powers.lacks(SYS_PTRACE) => Some(
            "tracing processes requires CAP_SYS_PTRACE here: a container needs `--cap-add SYS_PTRACE`, or \
             `sudo sysctl -w kernel.yama.ptrace_scope=1`"
                .to_owned(),
        ),
        "3" => Some(
            "tracing processes is disabled until the next boot (kernel.yama.ptrace_scope is 3)".to_owned(),
        ),
        _ => None,
    }
}

/// The same if a seccomp filter refuses the call.
fn no_ptrace_call() -> Option<String> {
    // SAFETY: there is no process 0, and the request uses no memory.
    let result = unsafe { nix::libc::ptrace(nix::libc::PTRACE_CONT, 0, 0_usize, 0_usize) };
    Errno::result(result).err().filter(|error| *error != Errno::ESRCH).map(|error| {
        format!("tracing processes is refused here ({error}): a container needs `--security-opt seccomp=unconfined`")
    })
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
    fn without(powers: &[u32]) -> u64 {
        powers.iter().fold((1_u64 << 41) - 1, |set, power| set & !(1 << power))
    }

    #[test]
    fn the_sandbox_has_all_capabilities_unless_root_needs_no_user_namespace() {
        for (missing, root, lacks) in [
            (&[][..], true, false),
            (&[SYS_PTRACE], true, true),
            (&[NET_ADMIN, SYS_PTRACE], true, false),
            (&[SYS_ADMIN, SYS_PTRACE], true, false),
            (&[SYS_PTRACE], false, false),
        ] {
            assert_eq!(Powers::inside(without(missing), root).lacks(SYS_PTRACE), lacks, "{missing:?} {root}");
        }
    }

    #[test]
    fn ptrace_scope_2_requires_a_capability_or_a_user_namespace() {
        let root = |trace: bool| Powers::AsNow(u64::from(trace) << SYS_PTRACE);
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
        assert!(no_switch(Errno::EPERM, Powers::AsNow(0)).unwrap().contains("NET_RAW"));
        assert!(no_switch(Errno::EAFNOSUPPORT, Powers::All).unwrap().contains("af_packet"));
    }
}
