//! The runtime of a request, and the signals that ask it to stop: INT (Ctrl-C), TERM, HUP.

use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;

use crate::error::{Context, Result};

/// A runtime that uses only the thread that blocks on it.
pub fn runtime() -> Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_current_thread().enable_all().build().context("cannot start threads")
}

/// Becomes true at the first signal. `on_signal` is called for each, with whether there was one before.
///
/// # Errors
/// If signals cannot be watched.
pub fn interrupted(on_signal: impl Fn(bool) + Send + 'static) -> Result<watch::Receiver<bool>> {
    let (interrupt, interrupted) = watch::channel(false);
    let watch = |kind| signal(kind).context("cannot watch for signals");
    let mut int = watch(SignalKind::interrupt())?;
    let mut term = watch(SignalKind::terminate())?;
    let mut hup = watch(SignalKind::hangup())?;
    tokio::spawn(async move {
        loop {
            tokio::select! { _ = int.recv() => {}, _ = term.recv() => {}, _ = hup.recv() => {} }
            on_signal(interrupt.send_replace(true));
        }
    });
    Ok(interrupted)
}
