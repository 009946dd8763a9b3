//! The process ids of a restarted node. Source: pid_namespaces(7).

/// The environment variable that tells a node's init process how often the node was started before.
pub const EARLIER_STARTS: &str = "ORDEAL_NODE_STARTS";

/// Gives a restarted node new process ids, as a machine does; in a container they repeat. Otherwise, the id in a stale
/// lock file would seem to be in use. `None` if the kernel cannot do that.
pub fn skip_used_pids() -> Option<()> {
    const PIDS_PER_START: u64 = 4_099;
    let starts: u64 = std::env::var(EARLIER_STARTS).ok()?.parse().ok().filter(|starts| *starts > 0)?;
    let pid_max: u64 = std::fs::read_to_string("/proc/sys/kernel/pid_max").ok()?.trim().parse().ok()?;
    // The setting belongs to the PID namespace of the writer.
    std::fs::write("/proc/sys/kernel/ns_last_pid", (starts * PIDS_PER_START % pid_max).to_string()).ok()
}
