//! Tells a program that sleeps from one in a deadlock: only the former will wake up by itself.
//!
//! Source: proc_pid_syscall(5) and proc_pid_fdinfo(5).

use std::fs;
use std::path::Path;
use std::time::Duration;

use nix::libc;

use super::activity::numbered;

/// A loop of short sleeps is not asleep in every moment.
const SAMPLES: u32 = 10;
const SAMPLE_INTERVAL: Duration = Duration::from_millis(20);
/// How the names of the JVM's own threads begin, which have timers even in a deadlock.
const HOUSEKEEPING: [&str; 10] = [
    "VM ",
    "C1 ",
    "C2 ",
    "G1 ",
    "GC ",
    "Common-Cleaner",
    "Monitor Deflat",
    "Service Thread",
    "Sweeper",
    "process reaper",
];

/// The system calls that wait, each with the position of its timeout among the arguments.
const WAITS: &[(libc::c_long, Timeout)] = &[
    (libc::SYS_nanosleep, Timeout::Pointer(0)),
    (libc::SYS_clock_nanosleep, Timeout::Pointer(2)),
    (libc::SYS_futex, Timeout::Pointer(3)),
    (libc::SYS_pselect6, Timeout::Pointer(4)),
    (libc::SYS_ppoll, Timeout::Pointer(2)),
    (libc::SYS_rt_sigtimedwait, Timeout::Pointer(2)),
    (libc::SYS_epoll_pwait, Timeout::Milliseconds(3)),
    (libc::SYS_epoll_pwait2, Timeout::Pointer(3)),
    // It continues a wait with a timeout that a signal has interrupted.
    (libc::SYS_restart_syscall, Timeout::Always),
    #[cfg(target_arch = "x86_64")]
    (libc::SYS_select, Timeout::Pointer(4)),
    #[cfg(target_arch = "x86_64")]
    (libc::SYS_poll, Timeout::Milliseconds(2)),
    #[cfg(target_arch = "x86_64")]
    (libc::SYS_epoll_wait, Timeout::Milliseconds(3)),
];

#[derive(Clone, Copy)]
enum Timeout {
    /// Null means none.
    Pointer(usize),
    /// A negative number means none.
    Milliseconds(usize),
    Always,
}

/// Whether a thread below this init process waits for a time to pass.
pub async fn is_sleeping(init: i32) -> bool {
    let processes = format!("/proc/{init}/root/proc");
    for _ in 0..SAMPLES {
        let programs = numbered(Path::new(&processes)).filter(|(pid, _)| *pid != 1);
        if programs.flat_map(|(_, folder)| numbered(&folder.join("task"))).any(|(_, thread)| sleeps(&thread))
        {
            return true;
        }
        tokio::time::sleep(SAMPLE_INTERVAL).await;
    }
    false
}

fn sleeps(thread: &Path) -> bool {
    let read = |name: &str| fs::read_to_string(thread.join(name)).unwrap_or_default();
    let name = read("comm");
    if HOUSEKEEPING.iter().any(|start| name.starts_with(start)) {
        return false;
    }
    let call = read("syscall");
    if may_wait_for_timer(&call) && has_armed_timer(thread) {
        return true;
    }
    // Not every kernel and container lets one read the call.
    has_timeout(&call).unwrap_or_else(|| read("wchan").contains("nanosleep"))
}

/// Whether the call is one that a timerfd can end. A wait for a lock is not.
fn may_wait_for_timer(call: &str) -> bool {
    let Some(Ok(number)) = call.split(' ').next().map(str::parse::<libc::c_long>) else { return false };
    number == libc::SYS_read || (number != libc::SYS_futex && WAITS.iter().any(|(wait, _)| *wait == number))
}

/// Whether the thread has a timerfd that is yet to expire.
fn has_armed_timer(thread: &Path) -> bool {
    numbered(&thread.join("fdinfo")).any(|(_, file)| {
        let info = fs::read_to_string(file).unwrap_or_default();
        info.lines().filter_map(|line| line.strip_prefix("it_value:")).any(|left| left.trim() != "(0, 0)")
    })
}

/// `call`: its number and its arguments in hexadecimal.
fn has_timeout(call: &str) -> Option<bool> {
    let mut words = call.split_ascii_whitespace();
    let number: libc::c_long = words.next()?.parse().ok()?;
    let mut argument = |position| u64::from_str_radix(words.nth(position)?.strip_prefix("0x")?, 16).ok();
    Some(match WAITS.iter().find(|(wait, _)| *wait == number) {
        Some((_, Timeout::Pointer(position))) => argument(*position)? != 0,
        Some((_, Timeout::Milliseconds(position))) => argument(*position)? as i32 >= 0,
        Some((_, Timeout::Always)) => true,
        None => false,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_wait_with_a_timeout_is_a_sleep() {
        for (number, fourth, expected) in [
            (libc::SYS_futex, "0x7f00", true),
            (libc::SYS_futex, "0x0", false),
            (libc::SYS_epoll_pwait, "0xea60", true),
            (libc::SYS_epoll_pwait, "0xffffffff", false),
            (libc::SYS_flock, "0x1", false),
        ] {
            assert_eq!(has_timeout(&format!("{number} 0x3 0x1 0x1 {fourth} 0x0 0x0")), Some(expected));
        }
        assert_eq!(has_timeout("running"), None);
    }

    #[test]
    fn a_wait_for_an_armed_timer_is_a_sleep() {
        for (number, left, expected) in [
            (libc::SYS_epoll_pwait, "(44, 120)", true),
            (libc::SYS_read, "(0, 120)", true),
            (libc::SYS_epoll_pwait, "(0, 0)", false),
            (libc::SYS_flock, "(44, 120)", false),
        ] {
            let thread = tempfile::tempdir().unwrap();
            let write = |name: &str, text: String| fs::write(thread.path().join(name), text).unwrap();
            fs::create_dir(thread.path().join("fdinfo")).unwrap();
            write("syscall", format!("{number} 0x3 0x1 0x1 0xffffffff 0x0 0x0"));
            write("fdinfo/4", format!("ticks: 0\nit_value: {left}\nit_interval: (0, 0)\n"));
            assert_eq!(sleeps(thread.path()), expected, "{number} {left}");
        }
    }
}
