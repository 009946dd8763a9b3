//! Follows a connection of the suite whose protocol is not parsed, and injects faults at its turns.
//!
//! A turn begins when the client sends something after the node has.

use std::sync::Arc;
use std::time::Duration;

use ordeal_core::BoxFuture;
use ordeal_core::suite::Call;
use ordeal_proxy::relay::{Caller, Route, Side, Tap};
use ordeal_test_decisions::{Connection, Moment, PlacedFault, turns_at};

use super::state::{KEPT_MAX, RepetitionState};

pub(super) struct OpaqueConnection {
    state: Arc<RepetitionState>,
    /// Its index among the connections of the repetition.
    index: usize,
    port: u16,
}

impl OpaqueConnection {
    /// Records a new connection.
    pub(super) fn record(state: Arc<RepetitionState>, route: &Route, caller: Caller) -> Self {
        // Finding the process is slow, and only matters where a fault is placed.
        let route_name = turns_at(route.port);
        let mut fault_places = state.script.faults.iter().filter_map(|fault| fault.placement.call());
        let has_fault = fault_places.any(|place| place.route == route_name);
        let pid = if has_fault { state.sensors.owner(caller) } else { None };

        let mut observations = state.observations();
        let index = observations.connections.len();
        if index < KEPT_MAX {
            let now = Moment::after(observations.requests.len(), state.now_ms());
            let waited_ms = caller.waited.as_millis() as u64;
            observations.connections.push(Connection::new(route.port, route.node, pid, now, waited_ms));
        } else {
            observations.left_out += 1;
        }
        drop(observations);
        OpaqueConnection { state, index, port: route.port }
    }

    /// Changes its record. Returns `None` if that was left out.
    fn update<T>(&self, change: impl FnOnce(&mut Connection, Moment) -> T) -> Option<T> {
        let mut observations = self.state.observations();
        let now = Moment::after(observations.requests.len(), self.state.now_ms());
        let connection = observations.connections.get_mut(self.index)?;
        Some(change(connection, now))
    }

    async fn client_sent(&self, length: usize) {
        let begins_turn = self.update(|connection, now| connection.client_sent(now, length)).unwrap_or(false);
        if !begins_turn {
            return;
        }
        let turn = self.count_turn();
        if let Some(fault) = self.state.fault_at(&turn) {
            self.inject(fault).await;
        }
    }

    /// Counts a turn at its port, and returns the name of that turn.
    fn count_turn(&self) -> Call {
        let mut observations = self.state.observations();
        let turns = observations.turns_by_port.entry(self.port).or_default();
        *turns += 1;
        Call { route: turns_at(self.port), nth: *turns }
    }

    async fn inject(&self, fault: &PlacedFault) {
        // A node that is stopped comes back before the suite goes on, or all its tests would fail meanwhile.
        let Some(id) = self.state.faults.inject_or_restart(fault).await else { return };
        self.update(|connection, _| connection.is_hit = true);
        let state = Arc::clone(&self.state);
        let duration = Duration::from_millis(fault.step.for_ms);
        tokio::spawn(async move {
            tokio::time::sleep(duration).await;
            state.faults.heal(id).await;
        });
    }
}

impl Tap for OpaqueConnection {
    fn sent<'a>(&'a mut self, side: Side, bytes: &'a [u8]) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            self.state.pass_gate().await;
            if side == Side::Node {
                self.update(Connection::node_sent);
            } else {
                self.client_sent(bytes.len()).await;
            }
        })
    }

    fn ended(&mut self, side: Side) {
        if side == Side::Node {
            self.update(Connection::node_ended);
        } else {
            self.update(Connection::client_ended);
        }
    }
}
