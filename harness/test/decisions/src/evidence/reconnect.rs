//! Judges a suite whose answers Ordeal cannot see, mostly because the application runs in the tests' process.
//!
//! A fault is injected at a turn of the suite's connections, and only what that process does after the healing counts.

use ordeal_core::internal::Settings;
use ordeal_core::internal::suite::{InconclusiveReason, Reconnection};

use crate::baseline::Baseline;
use crate::observation::Observation;
use crate::observation::connection::Connection;
use crate::observation::output::has_timeout;
use crate::observation::totals::failed_tests;

/// The shortest default of common test runners, Mocha's.
const TEST_TIMEOUT_MS_MIN: u64 = 2_000;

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
/// reconnection, or has failed without saying how many of its tests have.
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
    let has_reconnected = later.iter().any(|connection| connection.pid == hit.pid && connection.answers > 0);

    // Each connection that broke, or that the starting node turned away, may fail the one test that uses it. Further tests
    // may have timed out while they waited for the restart.
    let broken =
        earlier.iter().filter(|connection| connection.ended_ms.is_none_or(|ms| ms >= fault_ms)).count();
    let turned_away = later.iter().filter(|connection| connection.has_failed(&baseline.connections)).count();
    let timed_out =
        if has_timeout(&observed.output) { (observed.held_ms / TEST_TIMEOUT_MS_MIN) as usize } else { 0 };
    if !has_passed {
        let Some(failed) = failed_tests(&observed.output) else { return Ok(None) };
        if failed > broken + turned_away + timed_out {
            return Ok(Some(if has_reconnected { Reconnection::KeptFailing } else { Reconnection::Never }));
        }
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

fn turns(connections: &[&Connection]) -> u32 {
    connections.iter().map(|connection| connection.turns).sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Injection;
    use crate::testing::ran;

    #[test]
    fn only_the_same_process_shows_a_recovery_and_only_one_that_goes_on_is_stuck() {
        let suite = ran("TCP; TCP; TCP; TCP; TCP");
        let baseline = Baseline::of(&suite, &suite);
        for (later, exit_code, failed, expected) in [
            ("TCP; TCP; TCP", Some(1), 1, Ok(Some(Reconnection::Reconnected))),
            ("TCP", Some(0), 0, Ok(Some(Reconnection::Reconnected))),
            ("TCP forked; TCP forked", Some(0), 0, Ok(None)),
            ("TCP forked; TCP forked", Some(1), 1, Err(InconclusiveReason::EndedEarly)),
            ("TCP", Some(1), 1, Err(InconclusiveReason::EndedEarly)),
            ("", Some(1), 1, Err(InconclusiveReason::EndedEarly)),
            ("", Some(1), 3, Ok(Some(Reconnection::Never))),
            ("TCP; TCP; TCP", Some(1), 3, Ok(Some(Reconnection::KeptFailing))),
            ("TCP; TCP; TCP", Some(1), 0, Ok(None)),
            ("", Some(1), 0, Ok(None)),
            ("", None, 0, Ok(Some(Reconnection::Hung))),
        ] {
            let mut trial = ran(&format!("TCP hit cut; {later}"));
            trial.exit_code = exit_code;
            trial.output = format!("FAILED [ 20%]\nFAILED t.py::a\n{failed} failed in 0.1s");
            trial.injections = vec![Injection { stops: true, nodes: [1].into(), ..Injection::default() }];
            assert_eq!(judge(&baseline, &trial, &trial.connections[0]), expected, "{later} {failed}");
        }
    }
}
