//! The soft limits of other processes: set by prlimit(2), read from `/proc`.

use std::{fs, io};

use nix::libc;
use ordeal_os::process::Status;

use crate::kernel::processes::numbers;

/// What is limited.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Resource {
    /// The size of the address space, in bytes.
    AddressSpace,
    /// One more than the highest number a file descriptor may have.
    FileDescriptors,
}

impl Resource {
    /// How its line in `/proc/P/limits` begins.
    fn title(self) -> &'static str {
        match self {
            Resource::AddressSpace => "Max address space",
            Resource::FileDescriptors => "Max open files",
        }
    }

    fn number(self) -> libc::__rlimit_resource_t {
        match self {
            Resource::AddressSpace => libc::RLIMIT_AS,
            Resource::FileDescriptors => libc::RLIMIT_NOFILE,
        }
    }

    /// How much of it the process uses now.
    pub(crate) fn used(self, pid: i32) -> Option<u64> {
        match self {
            Resource::AddressSpace => address_space(pid),
            Resource::FileDescriptors => Some(descriptors(pid)?.len() as u64),
        }
    }
}

/// The size of the process's address space in bytes; `None` if it is gone.
pub(crate) fn address_space(pid: i32) -> Option<u64> {
    Status::of(pid)?.number("VmSize").map(|kb: u64| kb * 1024)
}

/// The numbers of the process's open file descriptors, in ascending order; `None` if it is gone.
pub(crate) fn descriptors(pid: i32) -> Option<Vec<u64>> {
    let mut open = numbers(&format!("/proc/{pid}/fd")).ok()?;
    open.sort_unstable();
    Some(open)
}

/// The soft limit of the process, as `/proc` shows it; `None` if it is gone.
pub(crate) fn soft(resource: Resource, pid: i32) -> Option<u64> {
    soft_in(&fs::read_to_string(format!("/proc/{pid}/limits")).ok()?, resource)
}

fn soft_in(limits: &str, resource: Resource) -> Option<u64> {
    let line = limits.lines().find_map(|line| line.strip_prefix(resource.title()))?;
    match line.split_ascii_whitespace().next()? {
        "unlimited" => Some(libc::RLIM_INFINITY),
        number => number.parse().ok(),
    }
}

/// Sets the soft limit, at most to the hard one. Returns false if the process has exited.
pub(crate) fn set_soft(resource: Resource, pid: i32, soft: u64) -> Result<bool, String> {
    let set = || prlimit(resource, pid, soft);
    match set().or_else(|e| if e.raw_os_error() == Some(libc::EPERM) { as_owner(pid, set) } else { Err(e) }) {
        Ok(()) => Ok(true),
        Err(e) if e.raw_os_error() == Some(libc::ESRCH) || e.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(e) => Err(format!("cannot limit process {pid}: {e}")),
    }
}

/// Calls `act` in a thread with the real user and group of the process. Without `CAP_SYS_RESOURCE`, as in most
/// containers, root can change the limits of a node that it started as another user only as that user.
fn as_owner(pid: i32, act: impl FnOnce() -> io::Result<()> + Send) -> io::Result<()> {
    const UNCHANGED: libc::c_long = -1;
    let switched = || {
        let status = Status::of(pid).ok_or(io::ErrorKind::NotFound)?;
        for (field, call) in [("Gid", libc::SYS_setresgid), ("Uid", libc::SYS_setresuid)] {
            let real: libc::c_long = status.number(field).ok_or(io::ErrorKind::NotFound)?;
            // SAFETY: the call takes three numbers. The C library's wrapper would change all threads.
            if unsafe { libc::syscall(call, real, UNCHANGED, UNCHANGED) } != 0 {
                return Err(io::Error::last_os_error());
            }
        }
        act()
    };
    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().spawn_scoped(scope, switched)?;
        thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

fn prlimit(resource: Resource, pid: i32, soft: u64) -> io::Result<()> {
    let mut now = libc::rlimit64 { rlim_cur: 0, rlim_max: 0 };
    // SAFETY: the kernel reads nothing and writes one struct, which is ours.
    if unsafe { libc::prlimit64(pid, resource.number(), std::ptr::null(), &raw mut now) } != 0 {
        return Err(io::Error::last_os_error());
    }
    let new = libc::rlimit64 { rlim_cur: soft.min(now.rlim_max), ..now };
    // SAFETY: the kernel reads one struct, which is ours, and writes nothing.
    if unsafe { libc::prlimit64(pid, resource.number(), &raw const new, std::ptr::null_mut()) } != 0 {
        return Err(io::Error::last_os_error());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_are_read_as_the_kernel_writes_them() {
        let text = "Limit                     Soft Limit           Hard Limit           Units     \n\
                    Max open files            1024                 1048576              files     \n\
                    Max address space         unlimited            unlimited            bytes     \n";
        assert_eq!(soft_in(text, Resource::FileDescriptors), Some(1024));
        assert_eq!(soft_in(text, Resource::AddressSpace), Some(libc::RLIM_INFINITY));
        assert_eq!(soft_in("", Resource::AddressSpace), None);
    }

    #[test]
    fn root_limits_the_processes_of_other_users() {
        use std::os::unix::process::CommandExt;

        let Ok(mut child) = std::process::Command::new("sleep").arg("60").uid(4_321).gid(4_322).spawn()
        else {
            ordeal_testing::skip("only root can start a process as another user");
        };
        let (pid, own) = (child.id() as i32, nix::unistd::getuid());
        let set = set_soft(Resource::FileDescriptors, pid, 17);
        let limit = soft(Resource::FileDescriptors, pid);
        child.kill().unwrap();
        child.wait().unwrap();
        assert_eq!((set, limit, nix::unistd::getuid()), (Ok(true), Some(17), own));
    }

    #[test]
    fn soft_limits_of_other_processes_are_set_up_to_the_hard_limit() {
        let mut child = std::process::Command::new("sleep").arg("60").spawn().unwrap();
        let pid = child.id() as i32;
        let before = soft(Resource::FileDescriptors, pid).unwrap();
        assert_eq!(set_soft(Resource::FileDescriptors, pid, 7), Ok(true));
        assert_eq!(soft(Resource::FileDescriptors, pid), Some(7));
        assert_eq!(set_soft(Resource::FileDescriptors, pid, u64::MAX), Ok(true));
        assert!(soft(Resource::FileDescriptors, pid).unwrap() >= before);
        assert!(address_space(pid).is_some_and(|bytes| bytes > 0));
        let open = descriptors(pid).unwrap();
        assert!(open.is_sorted() && open.contains(&2), "{open:?}");
        child.kill().unwrap();
        child.wait().unwrap();
        assert_eq!(set_soft(Resource::FileDescriptors, pid, 7), Ok(false));
    }
}
