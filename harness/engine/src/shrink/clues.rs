//! Reads from a run what its violation says about the cause: its faults, its time, its node and its key.

use std::path::Path;

use ordeal_campaign::Clues;
use ordeal_core::{Effect, Injection, Plan};
use ordeal_runner::RunDir;

use crate::files::outcome::RunOutcome;
use crate::suspects::Course;

/// The clues of the earliest anomaly of this name; `None` if it cites no events.
pub(super) fn read(run: &Path, outcome: &RunOutcome, name: &str, plan: &Plan) -> Option<Clues> {
    let named = outcome.violations().filter(|anomaly| anomaly.name == name && !anomaly.events.is_empty());
    let anomaly = named.min_by_key(|anomaly| anomaly.events.iter().max())?;
    let course = Course::read(&RunDir::open(run), plan, &outcome.judgement)?;
    let last = course.history.event(*anomaly.events.iter().max()?)?;
    let node = anomaly.node.as_deref().or(last.node.as_deref());
    let on_its_node = course.injections.iter().filter(|(_, it)| node.is_some_and(|node| hits(it, node)));
    Some(Clues {
        since_ms: Some(course.starts.until(*course.times_ns(anomaly).first()?).load.ms),
        on_its_node: on_its_node.map(|(place, _)| *place).collect(),
        steps: course.steps(anomaly),
        has_key: anomaly.key.is_some(),
        ..Clues::default()
    })
}

fn hits(Injection { effects, .. }: &Injection, node: &str) -> bool {
    effects.all_nodes().contains(node)
        || [Effect::LinkCut, Effect::LinkDegraded].into_iter().any(|effect| effects.may_affect(effect, node))
}
