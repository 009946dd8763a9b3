//! Sends a signal to a command as a terminal does at Ctrl-C: to all processes of its group at once.
//!
//! A wrapper such as `timeout` puts its program into another group, so the group that has made the call gets it too.

use std::iter::successors;
use std::{fs, io};

use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::{Pid, getpgid};
use ordeal_os::process::Status;

/// Wraps a script so that, after a signal, it lasts until all its processes have ended. Otherwise the end of its shell
/// would kill the programs that are still cleaning up.
pub(super) fn outlasting_signals(script: &str) -> String {
    let script = script.replace('\'', r"'\''");
    format!(
        r#"trap 'has_signal=1' INT TERM
        /bin/sh -c '{script}'
        code=$?
        while set -- /proc/[0-9]*; [ "$has_signal" ] && [ $# -gt 2 ]; do sleep 0.01; done
        exit $code"#
    )
}

/// Sends a signal to the command with this init process. Fails unless the process of the thread `caller` has got it.
pub(super) fn send(signal: Signal, init: Pid, caller: u32) -> io::Result<()> {
    let caller = related(Pid::from_raw(caller as i32), "Tgid").ok_or(io::ErrorKind::NotFound)?;
    let mut ancestors = successors(related(caller, "PPid"), |process| related(*process, "PPid"));
    if !ancestors.any(|ancestor| ancestor == init) {
        return Err(io::ErrorKind::NotFound.into());
    }
    let own_group = getpgid(Some(init))?;
    let groups = [own_group, getpgid(Some(caller))?];
    // Each member gets the signal by itself, while none can react or start another.
    let stopped = groups.iter().try_for_each(|group| killpg(*group, Signal::SIGSTOP));
    let sent = fs::read_dir("/proc").and_then(|entries| {
        let processes = entries.filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok());
        for process in processes.map(Pid::from_raw) {
            // The sandbox's own process leads the command's group, and must not get the signal.
            let is_other = ![own_group, init, caller].contains(&process);
            if is_other && getpgid(Some(process)).is_ok_and(|group| groups.contains(&group)) {
                // An error means that it has just ended.
                let _ = kill(process, signal);
            }
        }
        Ok(kill(caller, signal)?)
    });
    for group in groups {
        // An error means that all its members have ended.
        let _ = killpg(group, Signal::SIGCONT);
    }
    stopped?;
    sent
}

/// The process that this field of a thread's status names.
fn related(thread: Pid, field: &str) -> Option<Pid> {
    Status::of(thread)?.number(field).map(Pid::from_raw)
}
