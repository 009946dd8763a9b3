//! The locks of active and waiting injections. They are granted in the order of the requests, so that a fault on all
//! nodes is not starved by faults on single ones.

use std::collections::BTreeMap;

use ordeal_core::Lock;
use tokio::sync::watch;

#[derive(Default)]
pub(super) struct LockTable(watch::Sender<Requests>);

/// By their position in the queue.
type Requests = BTreeMap<u64, Request>;

#[derive(Default)]
struct Request {
    locks: Vec<Lock>,
    granted: bool,
}

/// A place in the queue. Dropping it releases its locks.
pub(super) struct Ticket {
    requests: watch::Sender<Requests>,
    position: u64,
}

impl LockTable {
    pub(super) fn ticket(&self) -> Ticket {
        let mut position = 0;
        self.0.send_modify(|requests| {
            position = requests.last_key_value().map_or(0, |(last, _)| last + 1);
            requests.insert(position, Request::default());
        });
        Ticket { requests: self.0.clone(), position }
    }
}

impl Ticket {
    /// Requests these locks instead of any earlier ones. Returns whether they are granted.
    pub(super) fn try_lock(&self, locks: &[Lock]) -> bool {
        let mut granted = false;
        self.requests.send_modify(|requests| {
            granted = self.are_free(requests, locks);
            requests.insert(self.position, Request { locks: locks.to_vec(), granted });
        });
        granted
    }

    /// Waits until these locks would be granted.
    pub(super) async fn wait_for(&self, locks: &[Lock]) {
        // The ticket has a sender, so waiting cannot fail.
        let _ = self.requests.subscribe().wait_for(|requests| self.are_free(requests, locks)).await;
    }

    fn are_free(&self, requests: &Requests, locks: &[Lock]) -> bool {
        let ahead = requests.iter().filter(|&(&position, request)| {
            position < self.position || (position > self.position && request.granted)
        });
        !ahead
            .flat_map(|(_, request)| &request.locks)
            .any(|held| locks.iter().any(|lock| lock.conflicts(held)))
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        self.requests.send_modify(|requests| _ = requests.remove(&self.position));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_requests_for_the_same_resource_wait_and_in_their_order() {
        let table = LockTable::default();
        let [first, second, all, last] = [(); 4].map(|()| table.ticket());
        let (node, cluster) = (|node| [Lock::node("lives", node)], [Lock::cluster("lives")]);
        assert!(second.try_lock(&node(1)));
        assert!(!first.try_lock(&node(1)) && first.try_lock(&node(0)));
        assert!(table.ticket().try_lock(&[Lock::node("clocks", 0)]));
        assert!(!all.try_lock(&cluster));
        assert!(!last.try_lock(&node(2)), "an earlier request waits for it");
        drop((first, second));
        assert!(all.try_lock(&cluster));
        drop(all);
        assert!(last.try_lock(&node(2)));
    }
}
