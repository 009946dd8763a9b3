//! The CPUs and the memory that this job may use. Slurm may allot them without a cgroup that enforces it.

mod cgroup;

use std::fs;

pub use self::cgroup::Memory;
use self::cgroup::number;

/// The number of cores that this process may use.
pub fn cores() -> usize {
    // It knows the affinity, and the quotas of all cgroups above, in both versions.
    let allowed = std::thread::available_parallelism().map_or(1, usize::from);
    slurm_cores(variable).map_or(allowed, |allotted| allowed.min(allotted as usize))
}

/// The limit of this job under which the least memory is left. `used_bytes`: by this process and its descendants.
pub(crate) fn job_memory(used_bytes: u64) -> Option<Memory> {
    let of_slurm = slurm_bytes(variable).map(|limit_bytes| Memory { limit_bytes, used_bytes });
    let of_cgroups = cgroup::memory(&read("/proc/self/cgroup"), &read("/proc/self/mountinfo"));
    let total_bytes = machine_bytes("MemTotal:")?;
    let limits = of_cgroups.into_iter().chain(of_slurm).filter(|memory| memory.limit_bytes < total_bytes);
    limits.min_by_key(Memory::left_bytes)
}

/// The memory that both the machine and this job have left.
pub fn available_bytes(used_bytes: u64) -> Option<u64> {
    let of_job = job_memory(used_bytes).map_or(u64::MAX, |memory| memory.left_bytes());
    Some(machine_bytes("MemAvailable:")?.min(of_job))
}

/// The limits in words.
pub fn text() -> String {
    let cores = cores();
    let memory = job_memory(0).map_or("all free".to_owned(), |it| format!("{} MiB of", it.limit_bytes >> 20));
    format!("{cores} processor{} and {memory} memory", if cores == 1 { "" } else { "s" })
}

fn read(file: &str) -> String {
    String::from_utf8_lossy(&fs::read(file).unwrap_or_default()).into_owned()
}

fn machine_bytes(name: &str) -> Option<u64> {
    Some(number(&read("/proc/meminfo"), name)? * 1_024)
}

/// For Slurm, 0 means no limit.
fn variable(name: &str) -> Option<u64> {
    std::env::var(name).ok()?.parse().ok().filter(|number| *number > 0)
}

fn slurm_cores(variable: impl Fn(&str) -> Option<u64>) -> Option<u64> {
    variable("SLURM_CPUS_PER_TASK").or_else(|| variable("SLURM_CPUS_ON_NODE"))
}

fn slurm_bytes(variable: impl Fn(&str) -> Option<u64>) -> Option<u64> {
    let by_cores = || variable("SLURM_MEM_PER_CPU")?.checked_mul(slurm_cores(&variable)?);
    variable("SLURM_MEM_PER_NODE").or_else(by_cores)?.checked_mul(1 << 20)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slurm_allots_memory_by_node_or_by_processor() {
        let allotted = |set: &[(&str, u64)]| {
            let variable = |name: &str| Some(set.iter().find(|it| name == format!("SLURM_{}", it.0))?.1);
            (slurm_cores(variable), slurm_bytes(variable))
        };
        assert_eq!(allotted(&[]), (None, None));
        assert_eq!(allotted(&[("CPUS_ON_NODE", 4), ("MEM_PER_NODE", 100)]), (Some(4), Some(100 << 20)));
        let of_task = [("CPUS_ON_NODE", 4), ("CPUS_PER_TASK", 2), ("MEM_PER_CPU", 100)];
        assert_eq!(allotted(&of_task), (Some(2), Some(200 << 20)));
    }
}
