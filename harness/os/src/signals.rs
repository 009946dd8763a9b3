//! The signals that ask a program to end. One that was ignored when Ordeal started, as under `nohup`, stays ignored.

use std::os::unix::process::CommandExt;
use std::process::Command;

use nix::sys::signal::{SigHandler, Signal, signal};

use crate::process::Status;

const ENDING: [Signal; 4] = [Signal::SIGTERM, Signal::SIGINT, Signal::SIGHUP, Signal::SIGQUIT];

/// Whether this process ignores a signal. The programs that it starts then do so, too.
pub fn is_ignored(signal: Signal) -> bool {
    let mask = Status::of("self").and_then(|status| status.mask("SigIgn"));
    mask.is_some_and(|mask| mask >> (signal as i32 - 1) & 1 == 1)
}

/// The signal with which to stop a child: the `usual` one, unless that is ignored.
pub fn to_stop(usual: Signal) -> Signal {
    [usual].into_iter().chain(ENDING).find(|signal| !is_ignored(*signal)).unwrap_or(Signal::SIGKILL)
}

/// Lets a program that faults or the runner send signals to start with their default actions. It must get a process
/// group of its own, which the terminal's signals do not reach.
pub fn restore_defaults(command: &mut Command) {
    if ENDING.into_iter().any(is_ignored) {
        let restore = || {
            // SAFETY: the default action runs no code of this program.
            Ok(ENDING.into_iter().try_for_each(|one| unsafe { signal(one, SigHandler::SigDfl) }.map(drop))?)
        };
        // SAFETY: between fork and exec the closure only makes system calls.
        unsafe { command.pre_exec(restore) };
    }
}
