//! Notifies faults whose trigger is an operation.
//!
//! Clients report every operation when it is sent and when it is acknowledged. While no fault waits, this costs one
//! atomic load.

use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

use ordeal_os::mutex::lock;
use tokio::sync::{oneshot, watch};

/// Which operations count for a trigger.
#[derive(Clone, Debug, Default)]
pub(crate) struct Awaited {
    /// Count them when they are acknowledged, otherwise when they are sent.
    pub(crate) acknowledged: bool,
    /// The function; `None`: all that can change the system's state.
    pub(crate) f: Option<String>,
    /// The node that they are sent to; `None`: any.
    pub(crate) node: Option<usize>,
    /// The nodes at which they do not count.
    pub(crate) except: Vec<usize>,
}

/// An operation that was just sent or acknowledged.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ObservedOperation<'a> {
    pub(crate) acknowledged: bool,
    pub(crate) f: &'a str,
    /// Whether it can change the system's state.
    pub(crate) mutates: bool,
    pub(crate) node: usize,
}

impl Awaited {
    fn counts(&self, seen: ObservedOperation<'_>) -> bool {
        self.acknowledged == seen.acknowledged
            && self.node.is_none_or(|node| node == seen.node)
            && !self.except.contains(&seen.node)
            && self.f.as_ref().map_or(seen.mutates, |f| f == seen.f)
    }
}

/// A fault that waits.
struct WaitingFault {
    awaited: Awaited,
    /// The number of operations still to wait for.
    left: u64,
    /// Receives the node of the last operation.
    tell: oneshot::Sender<usize>,
    number: u64,
}

/// The faults that wait for operations.
#[derive(Default)]
pub(crate) struct Operations {
    /// The length of `list`, readable without its lock.
    waiting: AtomicUsize,
    /// The last number that was given out, and the waiting faults.
    list: Mutex<(u64, Vec<WaitingFault>)>,
}

impl Operations {
    /// Whether any fault waits for an operation.
    pub(crate) fn are_awaited(&self) -> bool {
        self.waiting.load(Ordering::Relaxed) > 0
    }

    /// Reports an operation, and wakes the faults that waited for it.
    pub(crate) fn tell(&self, seen: ObservedOperation<'_>) {
        let list = &mut *lock(&self.list);
        for waiting in list.1.iter_mut().filter(|waiting| waiting.awaited.counts(seen)) {
            waiting.left = waiting.left.saturating_sub(1);
        }
        for waiting in list.1.extract_if(.., |waiting| waiting.left == 0) {
            // Fails if the fault has stopped waiting.
            _ = waiting.tell.send(seen.node);
        }
        self.waiting.store(list.1.len(), Ordering::Relaxed);
    }

    /// Waits for `count` operations, at least one. Returns the node of the last one, or, if `stop` turns true before,
    /// the number of operations so far.
    pub(crate) async fn wait(
        &self,
        awaited: Awaited,
        count: u64,
        stop: &mut watch::Receiver<bool>,
    ) -> Result<usize, u64> {
        let (tell, mut told) = oneshot::channel();
        let number = {
            let list = &mut *lock(&self.list);
            list.0 += 1;
            list.1.push(WaitingFault { awaited, left: count.max(1), tell, number: list.0 });
            self.waiting.store(list.1.len(), Ordering::Relaxed);
            list.0
        };
        tokio::select! {
            biased;
            Ok(node) = &mut told => return Ok(node),
            Ok(_) = stop.wait_for(|stopped| *stopped) => {}
        }
        let list = &mut *lock(&self.list);
        let place = list.1.iter().position(|waiting| waiting.number == number);
        let left = place.map(|place| list.1.swap_remove(place).left);
        self.waiting.store(list.1.len(), Ordering::Relaxed);
        match (left, told.try_recv()) {
            // It completed just before the lock was taken.
            (None, Ok(node)) => Ok(node),
            (left, _) => Err(count.saturating_sub(left.unwrap_or(0))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn seen(acknowledged: bool, f: &str, node: usize) -> ObservedOperation<'_> {
        ObservedOperation { acknowledged, f, mutates: f != "read", node }
    }

    #[tokio::test]
    async fn waiting_ends_with_the_last_operation_that_counts() {
        let operations = Operations::default();
        let (_stop, stopped) = watch::channel(false);
        assert!(!operations.are_awaited());
        let writes = Awaited { acknowledged: true, ..Awaited::default() };
        let reads = Awaited { f: Some("read".to_owned()), node: Some(2), ..Awaited::default() };
        let (mut for_writes, mut for_read) = (stopped.clone(), stopped);
        let tell = async {
            // `join!` polls in order, so both others wait by now.
            assert!(operations.are_awaited());
            for (acknowledged, f, node) in [
                (true, "write", 0),
                (false, "write", 1),
                (true, "read", 2),
                (false, "read", 1),
                (false, "read", 2),
            ] {
                operations.tell(seen(acknowledged, f, node));
            }
            operations.tell(seen(true, "cas", 4));
            assert!(!operations.are_awaited(), "nothing waits any more");
        };
        let told = tokio::join!(
            operations.wait(writes, 2, &mut for_writes),
            operations.wait(reads, 1, &mut for_read),
            tell
        );
        assert_eq!((told.0, told.1), (Ok(4), Ok(2)));
    }

    #[tokio::test]
    async fn a_stop_ends_the_waiting_and_returns_the_count() {
        let operations = Operations::default();
        let (stop, mut stopped) = watch::channel(false);
        let writes = Awaited { acknowledged: true, ..Awaited::default() };
        let tell = async {
            operations.tell(seen(true, "write", 0));
            stop.send_replace(true);
        };
        let (waited, ()) = tokio::join!(operations.wait(writes, 100, &mut stopped), tell);
        assert_eq!((waited, operations.are_awaited()), (Err(1), false));
    }
}
