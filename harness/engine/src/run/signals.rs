//! The runtime of a request, and the signals that ask it to stop: INT (Ctrl-C), TERM, HUP, unless they are ignored.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use nix::sys::signal::Signal;
use ordeal_os::mutex::lock;
use ordeal_os::signals::is_ignored;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;

use crate::error::{Context, Result};

/// Slurm and systemd end a job with a signal to each of its processes, in any order. This is how long that may take.
pub const EVICTION_TIME: Duration = Duration::from_secs(2);

static IS_TERMINATED: AtomicBool = AtomicBool::new(false);

/// Whether [`interrupted`] has seen SIGTERM. Unlike the signals of a terminal, that may have reached the nodes too.
pub(crate) fn is_terminated() -> bool {
    IS_TERMINATED.load(Ordering::Relaxed)
}

/// Whether an exit code, as a shell reports it, is that of a signal with which jobs are ended.
pub fn may_be_eviction(code: i32) -> bool {
    [Signal::SIGTERM, Signal::SIGKILL].iter().any(|signal| code == 128 + *signal as i32)
}

/// A runtime that uses only the thread that blocks on it.
pub fn runtime() -> Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_current_thread().enable_all().build().context("cannot start threads")
}

/// Becomes true at the first signal. `on_signal` is called for each, with whether there was one before.
///
/// # Errors
/// If signals cannot be watched.
pub fn interrupted(on_signal: impl Fn(bool) + Send + 'static) -> Result<watch::Receiver<bool>> {
    watch_signals(Box::new(on_signal))
}

/// Awaits this work; `None` if a signal comes first. Without this, the first process of a sandbox ignores signals.
///
/// # Errors
/// If signals cannot be watched.
pub async fn unless_interrupted<T>(work: impl Future<Output = T>) -> Result<Option<T>> {
    let mut interrupt = interrupted(|_| ())?;
    tokio::select! {
        done = work => Ok(Some(done)),
        _ = interrupt.wait_for(|interrupted| *interrupted) => Ok(None),
    }
}

fn watch_signals(on_signal: Box<dyn Fn(bool) + Send>) -> Result<watch::Receiver<bool>> {
    let (interrupt, interrupted) = watch::channel(false);
    let on_signal = Arc::new(Mutex::new(on_signal));
    for heeded in [Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP].into_iter().filter(|it| !is_ignored(*it))
    {
        let mut arrivals = signal(SignalKind::from_raw(heeded as i32)).context("cannot watch for signals")?;
        let interrupt = interrupt.clone();
        let on_signal = Arc::clone(&on_signal);
        tokio::spawn(async move {
            while arrivals.recv().await.is_some() {
                IS_TERMINATED.fetch_or(heeded == Signal::SIGTERM, Ordering::Relaxed);
                lock(&on_signal)(interrupt.send_replace(true));
            }
        });
    }
    // Even if all signals are ignored, the channel must stay open.
    tokio::spawn(async move { interrupt.closed().await });
    Ok(interrupted)
}
