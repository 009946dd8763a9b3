//! Lends the terminal to the shell or command of a session.
//!
//! The sandbox has its own process group and cannot name the one outside. So the inside takes the terminal and passes it
//! on, and the outside takes it back when the inside has ended.

use std::io::stdin;

use nix::sys::signal::{SigSet, SigmaskHow, Signal};
use rustix::process::{Pid, getpgrp};
use rustix::termios::{tcgetpgrp, tcsetpgrp};

/// The terminal on standard input.
#[derive(Clone, Copy, Debug)]
pub struct Terminal(());

impl Terminal {
    /// The terminal, if this process is in its foreground. Must be called outside the sandbox.
    pub fn find() -> Option<Terminal> {
        tcgetpgrp(stdin()).is_ok_and(|group| group == getpgrp()).then_some(Terminal(()))
    }

    /// Puts the group of this process into the foreground.
    pub fn take(self) {
        self.give(getpgrp());
    }

    /// Puts this group into the foreground. It fails only if the group or the terminal is gone, which needs no action.
    pub(crate) fn give(self, group: Pid) {
        // Otherwise, the kernel would stop a process that does this from the background.
        let before = SigSet::from(Signal::SIGTTOU).thread_swap_mask(SigmaskHow::SIG_BLOCK);
        let _ = tcsetpgrp(stdin(), group);
        let _ = before.and_then(|before| before.thread_set_mask());
    }
}
