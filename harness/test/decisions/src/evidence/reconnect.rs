//! Judges a suite whose answers Ordeal cannot see, mostly because the application runs in the tests' process.
//!
//! A fault is injected at a turn of the suite's connections, and only what that process does after the healing counts. Its
//! connections say whether it has reconnected, and the plugin in its runner says which tests have failed, and when they
//! began. The output of the suite is not read.

use ordeal_core::Settings;
use ordeal_core::suite::{InconclusiveReason, Reconnection};

use crate::baseline::Baseline;
use crate::observation::Observation;
use crate::observation::connection::Connection;

/// Whether the user has promised that this does not happen. Tests that fail at once are over before any time for a
/// recovery, so a promised time only rules out a hang.
pub(crate) fn breaks_promise(settings: &Settings, reconnection: Option<Reconnection>) -> bool {
    let has_hung = reconnection == Some(Reconnection::Hung);
    settings.suite_reconnects == Some(true) || (settings.recovery_ms.is_some() && has_hung)
}

/// Whether the fault was at a node to which the suite had a connection.
pub(super) fn has_met_connection(observed: &Observation) -> bool {
    let mut hit = observed.connections.iter().filter(|connection| connection.is_hit);
    hit.any(|connection| observed.injections.iter().any(|fault| fault.nodes.contains(&connection.node)))
}

/// What the process did whose connection was hit. `Ok(None)` means that the suite has passed without showing a
/// reconnection, or has failed without one and without a report of its tests.
pub(super) fn judge(
    baseline: &Baseline,
    observed: &Observation,
    hit: &Connection,
) -> Result<Option<Reconnection>, InconclusiveReason> {
    let Some(exit_code) = observed.exit_code else { return Ok(Some(Reconnection::Hung)) };
    let has_passed = exit_code == 0;
    let shows_nothing = |reason| if has_passed { Ok(None) } else { Err(reason) };
    let has_stopped_node = observed.injections.iter().any(|injection| injection.stops);
    let must_reconnect = has_met_connection(observed) && has_stopped_node;
    if !must_reconnect || hit.pid.is_none() {
        return shows_nothing(InconclusiveReason::Connection { port: hit.port });
    }

    let fault_ms = observed.first_fault_ms;
    let to_node = observed.connections.iter().filter(|connection| connection.node == hit.node);
    let (later, earlier): (Vec<&Connection>, Vec<_>) =
        to_node.partition(|connection| connection.began_ms > fault_ms);
    let answered = later.iter().filter(|connection| connection.pid == hit.pid && connection.answers > 0);
    let reconnected_ms = answered.map(|connection| connection.began_ms).min();
    let has_reconnected = reconnected_ms.is_some();
    if !has_passed && !has_reconnected && observed.tests.is_empty() {
        return Ok(None);
    }

    // Each connection that broke, or that the starting node turned away, may fail the one test that uses it.
    let broken =
        earlier.iter().filter(|connection| connection.ended_ms.is_none_or(|ms| ms >= fault_ms)).count();
    let turned_away = later.iter().filter(|connection| connection.has_failed(&baseline.connections)).count();
    let recovered_ms = reconnected_ms.unwrap_or(fault_ms + observed.held_ms);
    if !has_passed && failures(observed, recovered_ms) > broken + turned_away {
        return Ok(Some(if has_reconnected { Reconnection::KeptFailing } else { Reconnection::Never }));
    }

    // A teardown alone also opens a connection, so a failed suite must have made half of its remaining turns.
    let expected_turns = baseline.turns.get(&(hit.port, hit.node)).copied().unwrap_or(0);
    let remaining_turns = expected_turns.saturating_sub(turns(&earlier));
    let has_gone_on = has_passed || 2 * turns(&later) >= remaining_turns;
    if has_reconnected && has_gone_on {
        Ok(Some(Reconnection::Reconnected))
    } else {
        shows_nothing(InconclusiveReason::EndedEarly)
    }
}

/// How many tests have failed. All that began before this time count as one, because they may have waited for the restart.
fn failures(observed: &Observation, recovered_ms: u64) -> usize {
    let failed = observed.tests.iter().filter(|test| test.has_failed);
    let (later, earlier): (Vec<_>, Vec<_>) = failed.partition(|test| test.began_ms > recovered_ms);
    later.len() + earlier.len().min(1)
}

fn turns(connections: &[&Connection]) -> u32 {
    connections.iter().map(|connection| connection.turns).sum()
}

#[cfg(test)]
mod tests;
