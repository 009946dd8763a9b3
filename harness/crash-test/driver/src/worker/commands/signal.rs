//! Sends a signal to a command as a terminal does at Ctrl-C: to all processes of its group at once.

use std::{fs, io};

use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::{Pid, getpgid};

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

/// Sends a signal to the command with this init process.
pub(super) fn send(signal: Signal, init: Pid) -> io::Result<()> {
    // The sandbox's own process leads the group, and must not get the signal. So each member gets it by itself, while
    // none can react or start another.
    let group = getpgid(Some(init))?;
    killpg(group, Signal::SIGSTOP)?;
    let sent = fs::read_dir("/proc").map(|entries| {
        let processes = entries.filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok());
        for process in processes.map(Pid::from_raw) {
            if process != group && process != init && getpgid(Some(process)) == Ok(group) {
                // An error means that it has just ended.
                let _ = kill(process, signal);
            }
        }
    });
    killpg(group, Signal::SIGCONT)?;
    sent
}
