//! Follows a connection whose protocol is not parsed, and lets faults strike at its turns.

use std::sync::Arc;
use std::time::Duration;

use ordeal_core::BoxFuture;
use ordeal_core::internal::suite::Call;
use ordeal_os::mutex::lock;
use ordeal_proxy::relay::{Caller, Route, Side, Tap};
use ordeal_test_decisions::{Connection, Moment, PlacedFault, turns_at};

use super::shared::{KEPT_MAX, Shared};

pub(super) struct Turns {
    shared: Arc<Shared>,
    place: usize,
    port: u16,
}

impl Turns {
    pub(super) fn of(shared: Arc<Shared>, route: &Route, caller: Caller) -> Self {
        let route_name = turns_at(route.port);
        let is_target = shared
            .script
            .strikes
            .iter()
            .any(|it| it.placement.call().is_some_and(|call| call.route == route_name));
        let pid = is_target.then(|| shared.sensors.owner(caller)).flatten();
        let mut seen = lock(&shared.seen);
        let place = seen.connections.len();
        if place < KEPT_MAX {
            let now = Moment::after(seen.requests.len(), shared.now_ms());
            seen.connections.push(Connection::new(
                route.port,
                route.node,
                pid,
                now,
                caller.waited.as_millis() as u64,
            ));
        } else {
            seen.left_out += 1;
        }
        drop(seen);
        Turns { shared, place, port: route.port }
    }

    fn update<T>(&self, change: impl FnOnce(&mut Connection, Moment) -> T) -> Option<T> {
        let mut seen = lock(&self.shared.seen);
        let now = Moment::after(seen.requests.len(), self.shared.now_ms());
        seen.connections.get_mut(self.place).map(|connection| change(connection, now))
    }

    /// Counts a turn, and returns the strike that is meant for it.
    fn count(&self) -> Option<&PlacedFault> {
        let nth = *lock(&self.shared.seen).turns.entry(self.port).and_modify(|it| *it += 1).or_insert(1);
        self.shared.strike_at(&Call { route: turns_at(self.port), nth })
    }

    async fn strike(&self, strike: &PlacedFault) {
        // A node that is stopped comes back before the suite goes on, or all its tests would fail meanwhile.
        let Some(id) = self.shared.striker.begin_or_restart(strike).await else { return };
        self.update(|connection, _| connection.is_struck = true);
        let shared = Arc::clone(&self.shared);
        let lasts = Duration::from_millis(strike.step.for_ms);
        tokio::spawn(async move {
            tokio::time::sleep(lasts).await;
            shared.striker.end(Some(id)).await;
        });
    }
}

impl Tap for Turns {
    fn sent<'a>(&'a mut self, side: Side, bytes: &'a [u8]) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            drop(self.shared.waiting.lock().await);
            if side == Side::Node {
                self.update(Connection::node_sent);
            } else if self.update(|connection, now| connection.client_sent(now, bytes.len())) == Some(true)
                && let Some(strike) = self.count()
            {
                self.strike(strike).await;
            }
        })
    }

    fn ended(&mut self, side: Side) {
        self.update(if side == Side::Node { Connection::node_ended } else { Connection::client_ended });
    }
}
