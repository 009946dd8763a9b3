//! Suites whose answers Ordeal cannot see, mostly because the application runs in the tests' process. A fault strikes at a
//! turn of their connections, and only what that process does after the healing is judged.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::internal::Settings;
use ordeal_core::internal::suite::{Call, InconclusiveReason, Placement, Purpose, Reconnection, TURNS};
use ordeal_core::sorting::sort_by_key;
use ordeal_core::{FaultStep, Rng};

use crate::baseline::Baseline;
use crate::observation::Ran;
use crate::observation::connection::Connection;
use crate::observation::output::{failed_tests, has_timeout};
use crate::trials::faults::{Candidate, Impact, Services};
use crate::trials::script::{PlacedFault, Script};

/// For how long a fault lasts that does not stop its node.
const SILENCE_MS: u64 = 2_500;
/// The shortest default of common test runners, Mocha's.
const TEST_TIMEOUT_MS_MIN: u64 = 2_000;
/// Faults strike in this part of the turns, in percent: after the fixtures, and while tests are left.
const FROM_PERCENT: u64 = 15;
const TO_PERCENT: u64 = 65;

/// The route of the turns at a port.
pub fn turns_at(port: u16) -> String {
    format!("{TURNS}{port}")
}

/// Whether the suite's requests of HTTP go to the application. They do not if it mostly talks to stores, and its requests
/// only reach services that call no others, such as a mail catcher.
pub(crate) fn sees_answers(usual: &Baseline, services: &Services) -> bool {
    let asked = BTreeSet::from_iter(usual.sites.iter().map(|site| site.request.node));
    let of_others = usual.turns.iter().filter(|((_, node), _)| !asked.contains(node));
    let turns: usize = of_others.map(|(_, turns)| *turns as usize).sum();
    let calls_others = services.links().iter().any(|(client, _)| asked.contains(client));
    calls_others || (!asked.is_empty() && turns <= 2 * usual.sites.len())
}

/// Tries the faults in turns, each time at another moment.
pub(crate) struct Rounds {
    faults: Vec<(FaultStep, Candidate)>,
    /// How many at the beginning get a turn even when the time is over.
    owed: usize,
    next: usize,
    turns: BTreeMap<(u16, usize), u32>,
    rng: Rng,
}

impl Rounds {
    pub(crate) fn new(
        mut faults: Vec<(FaultStep, Candidate)>,
        usual: &Baseline,
        services: &Services,
        seed: u64,
    ) -> Self {
        let mut seen = BTreeSet::new();
        faults.retain(|(_, fault)| seen.insert(fault.text.clone()));
        let is_direct = |fault: &Candidate| {
            fault.impact == Impact::Named
                || (fault.clients.is_empty() && usual.turns.keys().any(|(_, node)| fault.nodes == [*node]))
        };
        // Behind a server that speaks TLS or gRPC, there may be others.
        let links = services.links();
        let is_behind = |fault: &Candidate| {
            links.iter().any(|(client, server)| {
                fault.nodes.contains(server) && usual.turns.keys().any(|(_, it)| it == client)
            })
        };
        faults.retain(|(_, fault)| is_direct(fault) || is_behind(fault));
        let is_later = |(step, fault): &(FaultStep, Candidate)| {
            !is_direct(fault) || (fault.impact != Impact::Named && !services.stopping.contains(&step.fault))
        };
        sort_by_key(&mut faults, is_later);
        let owed = faults.iter().filter(|it| !is_later(it)).count();
        Rounds { faults, owed, next: 0, turns: usual.turns.clone(), rng: Rng::fork(seed, "turns") }
    }

    /// `may_repeat`: whether to begin another round.
    pub(crate) fn next(&mut self, may_repeat: bool) -> Option<Script> {
        let round = self.next.checked_div(self.faults.len()).filter(|round| may_repeat || *round == 0)?;
        let (step, fault) = self.faults[self.next % self.faults.len()].clone();
        self.next += 1;
        let mut ports = Vec::from_iter(&self.turns);
        if ports.iter().any(|((_, node), _)| fault.nodes == [*node]) {
            ports.retain(|((_, node), _)| fault.nodes == [*node]);
        }
        sort_by_key(&mut ports, |(_, turns)| std::cmp::Reverse(**turns));
        let (&(port, _), &turns) = ports[round.checked_rem(ports.len())?];
        let placement = draw(port, turns, &mut self.rng);
        Some(Script::new(
            Purpose::Faults,
            &[PlacedFault { step: FaultStep { for_ms: SILENCE_MS, ..step }, placement }],
        ))
    }

    pub(crate) fn next_owed(&mut self) -> Option<Script> {
        if self.next < self.owed { self.next(false) } else { None }
    }

    pub(crate) fn untried(&self) -> Vec<String> {
        self.faults.iter().skip(self.next).map(|(_, fault)| fault.text.clone()).collect()
    }
}

fn draw(port: u16, turns: u32, rng: &mut Rng) -> Placement {
    let nth = 1 + (u64::from(turns) * rng.between(FROM_PERCENT, TO_PERCENT) / 100) as u32;
    Placement::During { call: Call { route: turns_at(port), nth }, requests: 1 }
}

/// The fault of this repetition at another turn. One that hits a fixture fails all tests that share it, but only there.
pub(crate) fn elsewhere(usual: &Baseline, ran: &Ran, rng: &mut Rng) -> Option<PlacedFault> {
    let struck = ran.connections.iter().find(|it| it.is_struck)?;
    let placement = draw(struck.port, *usual.turns.get(&(struck.port, struck.node))?, rng);
    Some(PlacedFault { placement, ..ran.struck.first()?.clone() })
}

/// Whether the user has promised that this does not happen. Tests that fail at once are over before any time for a recovery.
pub(crate) fn breaks_promise(settings: &Settings, what: Option<Reconnection>) -> bool {
    settings.suite_reconnects == Some(true)
        || (settings.recovery_ms.is_some() && what == Some(Reconnection::Hung))
}

/// Whether the fault was at a node to which the suite had a connection.
pub(crate) fn has_met(ran: &Ran) -> bool {
    ran.connections
        .iter()
        .any(|it| it.is_struck && ran.injections.iter().any(|fault| fault.nodes.contains(&it.node)))
}

/// What the process did whose turn was struck; `Ok(None)` if the suite passed without a need to reconnect.
pub(crate) fn judge(usual: &Baseline, ran: &Ran) -> Result<Option<Reconnection>, InconclusiveReason> {
    let has_passed = ran.exit_code == Some(0);
    let unknown = |doubt| if has_passed { Ok(None) } else { Err(doubt) };
    let Some(struck) = ran.connections.iter().find(|it| it.is_struck) else {
        return unknown(InconclusiveReason::NoFault);
    };
    if ran.exit_code.is_none() {
        return Ok(Some(Reconnection::Hung));
    }
    if !has_met(ran) || !ran.injections.iter().any(|it| it.stops) || struck.pid.is_none() {
        return unknown(InconclusiveReason::Connection { port: struck.port });
    }
    let to_node = ran.connections.iter().filter(|it| it.node == struck.node);
    let (later, earlier): (Vec<&Connection>, Vec<_>) = to_node.partition(|it| it.began_ms > ran.struck_ms);
    // Each connection that broke, or that the starting node turned away, may fail the one test that uses it.
    let broken = earlier.iter().filter(|it| it.ended_ms.is_none_or(|ms| ms >= ran.struck_ms)).count()
        + later.iter().filter(|it| it.answers == 0 || it.is_dropped(&usual.habits)).count();
    let has_reconnected = later.iter().any(|it| it.pid == struck.pid && it.answers > 0);
    // Further tests may have timed out while they waited for the restart.
    let timed_out = if has_timeout(&ran.output) { (ran.held_ms / TEST_TIMEOUT_MS_MIN) as usize } else { 0 };
    if !has_passed && failed_tests(&ran.output) > broken + timed_out {
        return Ok(Some(if has_reconnected { Reconnection::KeptFailing } else { Reconnection::Never }));
    }
    // A teardown alone also opens a connection.
    let all = usual.turns.get(&(struck.port, struck.node)).copied().unwrap_or(0);
    let left = all.saturating_sub(earlier.iter().map(|it| it.turns).sum());
    let has_gone_on = has_passed || 2 * later.iter().map(|it| it.turns).sum::<u32>() >= left;
    if has_reconnected && has_gone_on {
        Ok(Some(Reconnection::Reconnected))
    } else {
        unknown(InconclusiveReason::EndedEarly)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Injection;
    use crate::testing::ran;

    #[test]
    fn only_the_same_process_shows_a_recovery_and_only_one_that_goes_on_is_stuck() {
        let suite = ran("TCP; TCP; TCP; TCP; TCP");
        let usual = Baseline::of(&suite, &suite);
        for (later, exit_code, failed, expected) in [
            ("TCP; TCP; TCP", Some(1), 1, Ok(Some(Reconnection::Reconnected))),
            ("TCP", Some(0), 0, Ok(Some(Reconnection::Reconnected))),
            ("TCP forked; TCP forked", Some(0), 0, Ok(None)),
            ("TCP forked; TCP forked", Some(1), 1, Err(InconclusiveReason::EndedEarly)),
            ("TCP", Some(1), 1, Err(InconclusiveReason::EndedEarly)),
            ("", Some(1), 1, Err(InconclusiveReason::EndedEarly)),
            ("", Some(1), 3, Ok(Some(Reconnection::Never))),
            ("TCP; TCP; TCP", Some(1), 3, Ok(Some(Reconnection::KeptFailing))),
            ("", None, 0, Ok(Some(Reconnection::Hung))),
        ] {
            let mut trial = ran(&format!("TCP struck cut; {later}"));
            trial.exit_code = exit_code;
            trial.output = Vec::from_iter((0..failed).map(|n| format!("FAILED t.py::test_{n}"))).join("\n");
            trial.injections = vec![Injection { stops: true, nodes: [1].into(), ..Injection::default() }];
            assert_eq!(judge(&usual, &trial), expected, "{later} {failed}");
        }
    }
}
