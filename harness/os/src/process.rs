//! What `/proc` says about a process or a thread. Source: proc_pid_stat(5) and proc_pid_status(5).

use std::fmt::Display;
use std::fs;
use std::path::Path;
use std::str::FromStr;

use procfs_core::FromRead;
pub use procfs_core::process::Stat;

/// Reads the file `stat` in the folder of a process or a thread; `None` if that is gone.
pub fn stat(folder: impl AsRef<Path>) -> Option<Stat> {
    Stat::from_read(fs::read(folder.as_ref().join("stat")).ok()?.as_slice()).ok()
}

/// The CPU time of a process and of the children that it has waited for, in clock ticks.
pub fn ticks_with_children(stat: &Stat) -> u64 {
    (stat.utime + stat.stime).saturating_add_signed(stat.cutime + stat.cstime)
}

/// The file `status`. Unlike that of `procfs`, it accepts a name that is not UTF-8, and parses only the fields that are
/// asked for, because the file system reads it during a node's calls.
pub struct Status(String);

impl Status {
    /// That of a process, of a thread, or of `self`; `None` if it is gone.
    pub fn of(process: impl Display) -> Option<Status> {
        let bytes = fs::read(format!("/proc/{process}/status")).ok()?;
        Some(Status(String::from_utf8_lossy(&bytes).into_owned()))
    }

    /// The value of a field such as `NSpid`.
    pub fn field(&self, name: &str) -> Option<&str> {
        self.0.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':')).map(str::trim)
    }

    /// The first number in a field.
    pub fn number<T: FromStr>(&self, name: &str) -> Option<T> {
        self.field(name)?.split_whitespace().next()?.parse().ok()
    }

    /// A set of signals or capabilities, with one bit for each.
    pub fn mask(&self, name: &str) -> Option<u64> {
        u64::from_str_radix(self.field(name)?, 16).ok()
    }
}

#[cfg(test)]
mod tests {
    use nix::unistd::gettid;

    use super::*;

    #[test]
    fn a_thread_is_read_even_if_its_name_imitates_fields_and_is_not_utf_8() {
        let thread = std::thread::spawn(|| {
            fs::write("/proc/thread-self/comm", b"a) T 1 (\xff").unwrap();
            (stat("/proc/thread-self").unwrap(), Status::of(gettid()).unwrap())
        });
        let (stat, status) = thread.join().unwrap();
        assert_eq!((stat.state, Some(stat.ppid)), ('R', status.number("PPid")));
        assert_eq!(status.number("Tgid"), Some(std::process::id()));
        assert_eq!(status.mask("ShdPnd"), Some(0));
        assert!(Status::of(i32::MAX).is_none());
    }
}
