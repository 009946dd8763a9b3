//! Traps: kill a node at exactly its n-th call of a kind, before the call takes effect.
//!
//! The call is held back until `SIGKILL` is pending for its caller. So the caller never sees the result, although a
//! thread that waits for a file system only handles signals after the reply.

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::time::{Duration, Instant};

use super::pattern::{Call, is_about};
use ordeal_os::mutex::lock;

/// The longest wait for the caller to be killed.
const DOOM_TIMEOUT: Duration = Duration::from_secs(1);
const DOOM_POLL: Duration = Duration::from_micros(100);
/// `SIGKILL` in the signal masks of `/proc/P/status`.
const SIGKILL_BIT: u64 = 1 << (nix::libc::SIGKILL - 1);

/// Kills a node at its n-th call of a kind.
pub(crate) struct Trap {
    pub(crate) call: Call,
    /// As in [`super::rules::Rule`].
    pub(crate) path: Option<String>,
    /// Counted from 1, starting when the trap is armed.
    pub(crate) nth: u64,
    /// Kills the node; the call is held back until it returns.
    pub(crate) kill: Box<dyn Fn() + Send + Sync>,
}

/// Where a trap has killed its node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct TrapHit {
    pub(crate) call: Call,
    pub(crate) path: String,
    /// The call's number.
    pub(crate) count: u64,
}

/// The traps of one disk.
#[derive(Debug, Default)]
pub(super) struct Traps {
    any: AtomicBool,
    armed: Mutex<Vec<Arc<Spring>>>,
}

pub(super) struct Spring {
    trap: Trap,
    state: Mutex<State>,
    hit: Condvar,
}

#[derive(Debug, Default)]
struct State {
    count: u64,
    hit: Option<TrapHit>,
}

impl Spring {
    /// Counts a matching call. Returns whether it is the n-th.
    fn counts(&self, call: Call, names: &[PathBuf]) -> bool {
        if call != self.trap.call || !is_about(self.trap.path.as_deref(), names) {
            return false;
        }
        let mut state = lock(&self.state);
        state.count += 1;
        state.count == self.trap.nth
    }

    fn spring(&self, call: Call, names: &[PathBuf]) {
        (self.trap.kill)();
        let path = names.first().map(|name| name.display().to_string()).unwrap_or_default();
        let mut state = lock(&self.state);
        state.hit = Some(TrapHit { call, path, count: state.count });
        self.hit.notify_all();
    }

    /// Waits until it has killed the node.
    pub(super) fn wait(&self, timeout: Duration) -> Option<TrapHit> {
        let state = lock(&self.state);
        let waited = self.hit.wait_timeout_while(state, timeout, |state| state.hit.is_none());
        waited.unwrap_or_else(PoisonError::into_inner).0.hit.clone()
    }
}

impl std::fmt::Debug for Spring {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Spring").field("call", &self.trap.call).field("nth", &self.trap.nth).finish()
    }
}

impl Traps {
    pub(super) fn arm(&self, trap: Trap) -> Arc<Spring> {
        let spring = Arc::new(Spring { trap, state: Mutex::default(), hit: Condvar::new() });
        let mut armed = lock(&self.armed);
        armed.push(Arc::clone(&spring));
        self.any.store(true, Ordering::Release);
        spring
    }

    pub(super) fn disarm(&self, spring: &Arc<Spring>) {
        let mut armed = lock(&self.armed);
        armed.retain(|other| !Arc::ptr_eq(other, spring));
        self.any.store(!armed.is_empty(), Ordering::Release);
    }

    /// Whether any is set for this kind of call.
    pub(super) fn watch(&self, call: Call) -> bool {
        !self.none() && lock(&self.armed).iter().any(|spring| spring.trap.call == call)
    }

    /// Whether there are none.
    fn none(&self) -> bool {
        !self.any.load(Ordering::Acquire)
    }

    /// Counts a call, and kills the node if a trap is set for it. Returns whether it was; then the call must fail.
    pub(super) fn step_on(&self, call: Call, names: &[PathBuf], pid: u32) -> bool {
        if self.none() {
            return false;
        }
        let mut springs = lock(&self.armed).clone();
        springs.retain(|spring| spring.counts(call, names));
        for spring in &springs {
            spring.spring(call, names);
        }
        if !springs.is_empty() {
            await_doom(pid, DOOM_TIMEOUT);
        }
        !springs.is_empty()
    }
}

pub(super) fn await_doom(pid: u32, timeout: Duration) {
    let deadline = Instant::now() + timeout;
    while !is_doomed(pid) && Instant::now() < deadline {
        std::thread::sleep(DOOM_POLL);
    }
}

/// Whether the process or thread has exited or has a pending `SIGKILL`. `pid` 0 is the kernel itself.
pub(super) fn is_doomed(pid: u32) -> bool {
    if pid == 0 {
        return false;
    }
    // This fails after it has exited.
    let Ok(status) = std::fs::read(format!("/proc/{pid}/status")) else { return true };
    let status = String::from_utf8_lossy(&status);
    status.lines().any(|line| {
        let mask = line.strip_prefix("SigPnd:").or_else(|| line.strip_prefix("ShdPnd:"));
        let mask = mask.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok());
        mask.is_some_and(|mask| mask & SIGKILL_BIT != 0)
    })
}
