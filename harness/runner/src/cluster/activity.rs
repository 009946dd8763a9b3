//! Whether the programs of a node are working or waiting. Source: proc_pid_stat(5).

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ordeal_os::process::{self, Stat};

/// The unit of processor time in `/proc`.
const TICK: Duration = Duration::from_millis(10);
/// A longer `sleep` keeps a container alive, and does not delay its start.
const DELAY_S_MAX: u64 = 30;
/// Parts of the names of the kernel's functions that wait for FUSE, and for a forwarded sync(2).
const DISK_WAITS: [&str; 3] = ["request_wait_answer", "fuse_", "seccomp"];
/// How often the state of a thread is read while it keeps changing.
const READINGS_MAX: usize = 4;

/// The programs of a node at one moment, without health checks.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Activity {
    /// The processor time that they have used.
    pub(super) used: Duration,
    /// Whether a thread needs a processor or a disk. On a busy machine, it may get little of them.
    pub(crate) is_runnable: bool,
    /// The time of a `sleep` that delays its start.
    pub(super) delay: Duration,
}

impl Activity {
    /// That of the node with this init process.
    pub(crate) fn of(init: i32) -> Self {
        let folders = numbered(Path::new(&format!("/proc/{init}/root/proc")));
        let mut activity = Activity::default();
        let mut family = Vec::new();
        let mut has_loop = false;
        // In a young namespace, parents come before their children.
        for (pid, folder) in folders {
            let is_own = |stat: &Stat| pid == 1 || family.contains(&stat.ppid.cast_unsigned());
            let Some(stat) = process::stat(&folder).filter(is_own) else { continue };
            family.push(pid);
            activity.used += TICK * u32::try_from(process::ticks_with_children(&stat)).unwrap_or(u32::MAX);
            let mut threads = numbered(&folder.join("task"));
            activity.is_runnable = activity.is_runnable || threads.any(|(_, thread)| is_working(&thread));
            let command = fs::read_to_string(folder.join("cmdline")).unwrap_or_default();
            activity.delay = activity.delay.max(delay(&command).unwrap_or_default());
            has_loop |= ["while true", "while :", "while sleep"].iter().any(|it| command.contains(it));
        }
        if has_loop { Activity { delay: Duration::ZERO, ..activity } } else { activity }
    }
}

/// Returns when the node with this init process has had nothing to do for a moment. The caller limits the time.
pub async fn until_quiet(init: i32) {
    const POLL: Duration = Duration::from_millis(20);
    const QUIET_POLLS: u32 = 5;
    let mut quiet = 0;
    while quiet < QUIET_POLLS {
        tokio::time::sleep(POLL).await;
        quiet = if Activity::of(init).is_runnable { 0 } else { quiet + 1 };
    }
}

/// A thread that waits for a disk with faults is asleep, like one without work. Only where it sleeps tells them apart.
fn is_working(thread: &Path) -> bool {
    for _ in 0..READINGS_MAX {
        if process::stat(thread).is_some_and(|stat| matches!(stat.state, 'R' | 'D')) {
            return true;
        }
        // 0: it has woken up meanwhile, or the kernel does not tell.
        let place = fs::read_to_string(thread.join("wchan")).unwrap_or_default();
        if place != "0" {
            return DISK_WAITS.iter().any(|part| place.contains(part));
        }
    }
    false
}

pub(super) fn numbered(folder: &Path) -> impl Iterator<Item = (u32, PathBuf)> + use<> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries.filter_map(|entry| Some((entry.file_name().to_str()?.parse().ok()?, entry.path())))
}

/// `command`: its words, each ending in a zero byte.
fn delay(command: &str) -> Option<Duration> {
    let time = command.rsplit('/').next()?.strip_prefix("sleep\0")?.trim_end_matches(['\0', 's']);
    time.parse().ok().filter(|seconds| *seconds <= DELAY_S_MAX).map(Duration::from_secs)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_thread_that_sleeps_in_a_call_to_its_disk_is_working() {
        let thread = tempfile::tempdir().unwrap();
        fs::write(thread.path().join("stat"), format!("7 (dd) S{}", " 1".repeat(49))).unwrap();
        for (place, expected) in [("request_wait_answer", true), ("ep_poll", false), ("0", false)] {
            fs::write(thread.path().join("wchan"), place).unwrap();
            assert_eq!(is_working(thread.path()), expected, "{place}");
        }
    }

    #[test]
    fn only_a_short_sleep_is_a_delay() {
        let seconds = |command: &str| delay(&command.replace(' ', "\0")).map(|time| time.as_secs());
        assert_eq!(["sleep 5 ", "/bin/sleep 30s "].map(seconds), [Some(5), Some(30)]);
        assert_eq!(["sleep 1000 ", "sleep infinity ", "sleep 6h ", "asleep 5 "].map(seconds), [None; 4]);
    }
}
