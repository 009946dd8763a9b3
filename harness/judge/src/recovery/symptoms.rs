//! What shows that a node, or the system, was unusable after the healing.

use std::collections::BTreeMap;

use ordeal_core::sorting::sort_by_key;
use ordeal_core::text::cut;
use ordeal_core::{ErrorKind, Event, EventKind, HarnessEvent, Operation, Plan, RunEvent};
use ordeal_workloads::find_pattern;

use crate::node_logs::Life;

const MS: u64 = 1_000_000;
/// So many requests must fail to show that a node does not serve.
const FAILURES_MIN: usize = 5;
const ERROR_CHARS: usize = 200;

/// A node or the system was unusable.
pub(super) struct Symptom {
    /// `None`: the system.
    pub(super) node: Option<String>,
    pub(super) seen: Seen,
    pub(super) for_ms: u64,
    /// The event that shows it last.
    pub(super) index: u64,
    pub(super) time_ns: u64,
    /// Whether it was still so when the run had waited for all its time.
    pub(super) stays: bool,
    /// The promised time for recovery, if it lasted longer.
    pub(super) overdue_ms: Option<u64>,
}

pub(super) enum Seen {
    ExitedAtStart,
    Exited,
    NotReady,
    NoService { function: String, error: Option<String> },
    NoWrite { error: Option<String> },
    UnansweredWrite { operation: String },
    RefusedWrite { operation: String, error: String, is_use_case: bool },
}

/// The operations of a run, as far as they tell who serves.
#[derive(Default)]
pub(super) struct Service {
    /// When all faults were healed.
    pub(super) healed_ns: Option<u64>,
    /// By node, or under the empty name if clients cannot choose one.
    nodes: BTreeMap<String, NodeService>,
    /// The functions that have succeeded anywhere. Others may fail because the client lacks them.
    working: Vec<String>,
    has_written: bool,
}

#[derive(Default)]
struct NodeService {
    has_served: bool,
    /// While it has not: how often each function has failed, and its last error.
    errors: BTreeMap<String, (usize, String)>,
    /// The operations that failed after the healing, before any succeeded: when the first began, and how the last ended.
    failing: Option<(u64, Event)>,
    /// Whether the first success after the healing was a repetition of the last of them.
    came_back: Option<bool>,
    /// When the last of them began, by the node that was asked.
    asked_ns: BTreeMap<String, u64>,
    /// That time for the node with the first success. Others may have refused because they are not the primary.
    refused_ns: Option<u64>,
}

impl Service {
    /// Takes an operation that this node has answered.
    pub(super) fn take(&mut self, op: &Operation<'_>, node: &str, is_write: impl FnOnce() -> bool) {
        let Some(end) = op.complete else { return };
        let is_healed = self.healed_ns.is_some_and(|healed_ns| op.invoke.time >= healed_ns);
        let asked = op.node().unwrap_or_default();
        let node = match self.nodes.get_mut(node) {
            Some(known) => known,
            None => self.nodes.entry(node.to_owned()).or_default(),
        };
        if let Some(error) = &end.error
            && !node.has_served
            && !end.error_kind().is_of_client()
        {
            let known = node.errors.entry(op.f().to_owned()).or_default();
            *known = (known.0 + 1, error.clone());
        }
        if end.kind == EventKind::Ok {
            if !self.working.iter().any(|f| f == op.f()) {
                self.working.push(op.f().to_owned());
            }
            self.has_written = self.has_written || is_write();
            node.has_served = true;
            if is_healed && node.came_back.is_none() {
                node.came_back = Some(node.failing.as_ref().is_some_and(|(_, last)| last.key == end.key));
                node.refused_ns = node.asked_ns.get(asked).copied();
            }
        } else if is_healed && node.came_back.is_none() && !end.error_kind().is_of_client() {
            let since_ns = node.failing.as_ref().map_or(op.invoke.time, |(since_ns, _)| *since_ns);
            node.failing = Some((since_ns, end.clone()));
            node.asked_ns.insert(asked.to_owned(), op.invoke.time);
        }
    }

    /// A sentence about each node that has served no request, although it was often sent some that others have served.
    /// The `conditional` functions may fail rightly.
    pub(super) fn never_served(&self, conditional: &[&str]) -> Vec<String> {
        let in_words = |(name, node): (&String, &NodeService)| {
            let errors =
                node.errors.iter().filter(|(f, _)| self.working.contains(f) && !conditional.contains(&&***f));
            let failed: usize = errors.clone().map(|(_, (times, _))| times).sum();
            let (f, (_, error)) = errors.max_by_key(|(_, (times, _))| *times)?;
            (failed >= FAILURES_MIN).then(|| {
                format!("{name} has served none of {failed} requests (`{f}`: {})", cut(error, ERROR_CHARS))
            })
        };
        self.nodes
            .iter()
            .filter(|(name, node)| !name.is_empty() && !node.has_served)
            .filter_map(in_words)
            .collect()
    }

    /// Whether all nodes but one have refused their requests since the healing, as standbys may.
    pub(super) fn has_one_server(&self) -> bool {
        let is_refusal =
            |last: &Event| last.kind == EventKind::Fail && last.error_kind() != ErrorKind::NotSent;
        let refuses = |node: &&NodeService| {
            node.came_back.is_none() && node.failing.as_ref().is_some_and(|(_, last)| is_refusal(last))
        };
        self.nodes.len() > 1 && self.nodes.values().filter(refuses).count() == self.nodes.len() - 1
    }

    /// The symptoms, at most one for each node and then one for the system. `events`: those of the harness.
    pub(super) fn symptoms(&self, plan: &Plan, events: &[Event]) -> Vec<Symptom> {
        let Some(healed_ns) = self.healed_ns else { return Vec::new() };
        let waits = Waits {
            healed_ns,
            timeout_ms: plan.ready_timeout().as_millis() as u64,
            promised_ms: plan.settings.recovery_ms,
        };
        let refused = events.iter().filter(|_| self.has_written);
        let refused = refused.filter_map(|event| waits.no_write(event, plan.op_timeout_ms));
        let is_use_case = find_pattern(&plan.workload).is_some();
        let stuck = events.iter().filter_map(|event| waits.stuck_write(event, is_use_case));
        let silent = self.nodes.iter().filter_map(|(name, node)| waits.no_service(name, node, &self.working));
        let unready = events.iter().filter_map(|event| waits.not_ready(event, events));
        let mut symptoms: BTreeMap<Option<String>, Symptom> = BTreeMap::new();
        for symptom in refused.chain(stuck).chain(silent).chain(unready) {
            if symptom.stays || !symptoms.get(&symptom.node).is_some_and(|known| known.stays) {
                symptoms.insert(symptom.node.clone(), symptom);
            }
        }
        let mut symptoms = Vec::from_iter(symptoms.into_values());
        sort_by_key(&mut symptoms, |symptom| symptom.node.is_none());
        symptoms
    }
}

/// How long the run waited, and how long the system may take.
struct Waits {
    healed_ns: u64,
    timeout_ms: u64,
    promised_ms: Option<u64>,
}

impl Waits {
    fn symptom(&self, node: Option<String>, seen: Seen, event: &Event, stays: bool, for_ms: u64) -> Symptom {
        // A correct system may refuse a duplicate, so that breaks no promise.
        let is_allowed = matches!(seen, Seen::RefusedWrite { is_use_case: false, .. });
        let overdue_ms = self.promised_ms.filter(|ms| !is_allowed && (stays || for_ms >= *ms));
        Symptom { node, seen, for_ms, index: event.index, time_ns: event.time, stays, overdue_ms }
    }

    fn not_ready(&self, event: &Event, events: &[Event]) -> Option<Symptom> {
        let HarnessEvent::NodeNotReady { node, after_ms } = HarnessEvent::of(event)? else { return None };
        let after_ms = after_ms.unwrap_or(0);
        // After some faults a node may exit. Only one that does so again when it is started has failed to recover.
        let stopped = Life::last(events, &node, event.index).filter(|life| {
            matches!(life.ended.and_then(HarnessEvent::of), Some(HarnessEvent::NodeStopped { .. }))
        });
        let (seen, stays, for_ms) = match stopped {
            Some(life) if life.started.time >= self.healed_ns => (Seen::ExitedAtStart, true, after_ms),
            Some(_) => (Seen::Exited, false, 0),
            None => (Seen::NotReady, after_ms >= self.timeout_ms, after_ms),
        };
        Some(self.symptom(Some(node), seen, event, stays, for_ms))
    }

    fn no_service(&self, name: &str, node: &NodeService, working: &[String]) -> Option<Symptom> {
        let (since_ns, last) = node.failing.as_ref()?;
        let function = working.iter().find(|f| node.has_served && **f == *last.f)?.clone();
        let after_ms = |time_ns: u64| time_ns.saturating_sub(self.healed_ns) / MS;
        // If the run's own waits have used up the promised time, only the time since the first attempt counts.
        let was_asked_in_time = self.promised_ms.is_some_and(|promised_ms| after_ms(*since_ns) < promised_ms);
        let refused_ms = node.refused_ns.filter(|_| was_asked_in_time).map_or(0, after_ms);
        let for_ms = refused_ms.max(last.time.saturating_sub(*since_ns) / MS);
        let stays = node.came_back.is_none() && after_ms(last.time) >= self.timeout_ms;
        let name = (!name.is_empty()).then(|| name.to_owned());
        let seen = Seen::NoService { function, error: last.error.clone() };
        let symptom = self.symptom(name, seen, last, stays, for_ms);
        (stays || symptom.overdue_ms.is_some() && node.came_back == Some(true)).then_some(symptom)
    }

    fn stuck_write(&self, event: &Event, is_use_case: bool) -> Option<Symptom> {
        let RunEvent::WriteStuck { operation, after_ms, error } = RunEvent::of(event)? else { return None };
        let seen = if ErrorKind::of(&error) == ErrorKind::Timeout {
            Seen::UnansweredWrite { operation }
        } else {
            Seen::RefusedWrite { operation, error, is_use_case }
        };
        Some(self.symptom(None, seen, event, true, after_ms))
    }

    fn no_write(&self, event: &Event, op_timeout_ms: u64) -> Option<Symptom> {
        let RunEvent::FinalWrite { after_ms, error, .. } = RunEvent::of(event)? else { return None };
        if error.as_deref().is_some_and(|error| ErrorKind::of(error).is_of_client()) {
            return None;
        }
        let stays = error.is_some() && after_ms >= self.timeout_ms;
        // The last attempt may have taken this long to succeed.
        let for_ms = if stays { after_ms } else { after_ms.saturating_sub(op_timeout_ms) };
        let symptom = self.symptom(None, Seen::NoWrite { error }, event, stays, for_ms);
        (stays || symptom.overdue_ms.is_some()).then_some(symptom)
    }
}
