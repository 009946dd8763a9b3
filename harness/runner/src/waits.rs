//! What a run is waiting for, and for how long at most.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::time::{Duration, Instant};

use ordeal_os::mutex::lock;

/// Shorter waits are not shown.
const SHOWN_AFTER: Duration = Duration::from_secs(2);
/// Nor are shorter extensions.
const EXTENSION_MIN: Duration = Duration::from_secs(1);

/// The waits in progress, in the order of their beginning.
#[derive(Debug, Default)]
pub(crate) struct Waits(Mutex<Vec<Weak<Wait>>>);

/// A wait, which lasts until it is dropped.
#[derive(Debug)]
pub(crate) struct Wait {
    what: String,
    limit: Duration,
    /// Whether progress has added to that.
    is_extended: AtomicBool,
    since: Instant,
    obstacle: Mutex<Option<String>>,
}

impl Wait {
    /// Changes its limit, after progress.
    pub(crate) fn extend(&self, limit: Duration) {
        self.is_extended.store(limit >= self.limit + EXTENSION_MIN, Ordering::Relaxed);
    }

    /// Says why it is not over yet.
    pub(crate) fn explain(&self, obstacle: String) {
        *lock(&self.obstacle) = Some(obstacle);
    }
}

impl Waits {
    #[must_use]
    pub(crate) fn begin(&self, what: impl Into<String>, limit: Duration) -> Arc<Wait> {
        let wait = Arc::new(Wait {
            what: what.into(),
            limit,
            is_extended: AtomicBool::new(false),
            since: Instant::now(),
            obstacle: Mutex::default(),
        });
        let mut waits = lock(&self.0);
        waits.retain(|wait| wait.strong_count() > 0);
        waits.push(Arc::downgrade(&wait));
        wait
    }

    /// Describes the innermost wait that has lasted for some time.
    pub(crate) fn describe(&self, now: Instant) -> Option<String> {
        let wait =
            lock(&self.0).iter().filter_map(Weak::upgrade).rfind(|wait| now >= wait.since + SHOWN_AFTER)?;
        let obstacle = lock(&wait.obstacle).as_ref().map(|why| format!(": {why}")).unwrap_or_default();
        let extension =
            if wait.is_extended.load(Ordering::Relaxed) { " (longer, because of progress)" } else { "" };
        let limit = wait.limit.as_secs_f64().ceil();
        Some(format!("waiting up to {limit} s for {}{extension}{obstacle}", wait.what))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_end_of_one_wait_shows_the_other() {
        let waits = Waits::default();
        let later = || waits.describe(Instant::now() + SHOWN_AFTER);
        let outer = waits.begin("replicas", Duration::from_secs(30));
        assert_eq!(waits.describe(outer.since), None);
        let inner = waits.begin("a read", Duration::from_millis(4_990));
        inner.explain("refused".to_owned());
        assert_eq!(later().unwrap(), "waiting up to 5 s for a read: refused");
        drop(inner);
        assert_eq!(later().unwrap(), "waiting up to 30 s for replicas");
        outer.extend(Duration::from_secs(40));
        assert_eq!(later().unwrap(), "waiting up to 30 s for replicas (longer, because of progress)");
        drop(outer);
        assert_eq!(later(), None);
    }
}
