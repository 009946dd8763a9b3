//! A burst of clients in the warm-up. It is no fault, so it has no steps.

use ordeal_core::{BURST_STAGE, FaultStep, Plan, Settings};

use super::stage::{Facts, LeftOut, Stage, Steps, WITHOUT_LIMITS};

pub(super) const STAGE: Stage = Stage {
    name: BURST_STAGE,
    about: "In the warm-up, up to 32 more clients use one node for a moment, which exhausts most connection pools.",
    plan,
};

/// More than the connections of a usual pool, which has 5 to 20.
const CLIENTS: u16 = 32;
/// The search for a linearization grows exponentially with the concurrent operations on one key.
const CLIENTS_PER_KEY_MAX: u64 = 4;

fn plan(facts: &Facts<'_>) -> Result<Steps, LeftOut> {
    facts.burst_clients.clone().map(|_| Steps::default())
}

/// Whether the run has limits which an overloaded system need not meet.
pub(crate) fn is_excluded(plan: &Plan) -> bool {
    plan.max_outage_ms.is_some() || plan.settings.availability.is_some_and(|it| it.share() > 0.0)
}

/// The clients of a burst. `may_add_clients`: whether it has one without being asked.
pub(crate) fn clients(plan: &Plan, may_add_clients: bool) -> Result<u16, LeftOut> {
    let usual = u16::try_from(plan.keys.saturating_mul(CLIENTS_PER_KEY_MAX)).unwrap_or(CLIENTS).min(CLIENTS);
    let remedy = match plan.settings.burst_clients {
        _ if plan.load_command().is_some() => return Err(LeftOut::Unsuited),
        _ if is_excluded(plan) => WITHOUT_LIMITS.to_owned(),
        _ if plan.warmup_ms == 0 => "give `--warmup 2s`".to_owned(),
        Some(clients @ 1..) => return Ok(clients),
        None if may_add_clients => return Ok(usual),
        Some(0) | None => format!("give `--promise burst-clients={usual}`"),
    };
    Err(LeftOut::Setting(remedy))
}

/// Sets the clients of a run with these stages. A server that a step slows down or deposes gets them even without this stage.
pub(crate) fn record(settings: &mut Settings, clients: Option<u16>, stages: &[&str], steps: &[FaultStep]) {
    let Some(clients) = clients else { return };
    let mut marks = steps.iter().map(|step| &step.marks);
    let has_crowd = marks.any(|it| !it.crowded.is_empty() || it.deposes.or(it.outlasts_failover).is_some());
    if stages.contains(&BURST_STAGE) {
        settings.burst_clients = Some(clients);
    } else {
        settings.burst_clients = None;
        settings.spike_clients = has_crowd.then_some(clients);
    }
}
