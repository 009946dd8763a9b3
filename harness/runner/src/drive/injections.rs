//! Injects faults, heals them by id, and records both in the history. It has no schedule of its own.
//!
//! An instance of a fault serves one injection at a time. Instances are reused, and more are made when injections of one
//! kind overlap.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use ordeal_core::{
    Aimed, Arming, Effect, Effects, FaultReport, FaultStep, HarnessEvent, InjectionId, Nemesis, Probe,
    fault_in_words, names,
};
use ordeal_os::mutex::lock;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::locks::Ticket;
use crate::cluster::Handle;
use crate::{Journal, Progress, RecorderError};

/// Permission for one injection: its target, with the locks granted.
pub(crate) struct Permit {
    pub(super) aim: Aimed,
    pub(super) ticket: Ticket,
    /// The cluster as the fault sees it.
    pub(super) cluster: Handle,
}

/// An injection that was begun, whether or not it took effect.
pub(crate) struct Attempt {
    pub(crate) id: InjectionId,
    pub(crate) report: FaultReport,
    pub(crate) effects: Effects,
    /// When the injection was complete; `None` if it failed.
    pub(super) in_force_since: Option<Instant>,
    pub(crate) inject_time: Duration,
    pub(crate) probe_time: Duration,
    /// If it was not proved, another injection that took one of its nodes away meanwhile.
    pub(super) spoilt_by: Option<InjectionId>,
}

/// All injections of a run.
pub(crate) struct Injections {
    journal: Journal,
    cluster: Handle,
    progress: Arc<Progress>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// Each instance of a fault, with its last injection.
    instances: Vec<(Arc<dyn Nemesis>, InjectionId)>,
    injections: BTreeMap<InjectionId, Entry>,
    /// The kinds of which an injection has taken effect.
    proved_kinds: BTreeSet<&'static str>,
    /// How many ids belong to faults that a driver has injected itself.
    lent_ids: u64,
}

struct Entry {
    fault: Arc<dyn Nemesis>,
    effects: Effects,
    /// Its locks, while it is active.
    ticket: Option<Ticket>,
    healing_proved: bool,
    /// When it was first healed, in the times of the history.
    healed_ns: Option<u64>,
}

impl State {
    fn next_id(&self) -> InjectionId {
        InjectionId::new(self.injections.len() as u64 + self.lent_ids + 1)
    }

    /// Assigns an idle instance of this kind to the injection.
    fn assign(&mut self, kind: &Arc<dyn Nemesis>, id: InjectionId) -> Option<Arc<dyn Nemesis>> {
        let mut in_use = false;
        for (fault, last) in
            self.instances.iter_mut().filter(|(fault, _)| fault.profile().name == kind.profile().name)
        {
            if self.injections[last].ticket.is_none() {
                *last = id;
                return Some(Arc::clone(fault));
            }
            in_use = true;
        }
        let fault = if in_use { kind.another()? } else { Arc::clone(kind) };
        self.instances.push((Arc::clone(&fault), id));
        Some(fault)
    }

    /// The kind of a fault that began after this operator's action, and stopped, suspended or cut off one of its nodes.
    fn interrupter(&self, id: InjectionId) -> Option<&'static str> {
        let interrupts = |later: &&Entry| {
            self.injections[&id].effects.nodes(Effect::Operated).any(|node| {
                let effects = [Effect::Stopped, Effect::Suspended, Effect::LinkCut];
                effects.into_iter().any(|effect| later.effects.may_affect(effect, node))
            })
        };
        let mut later = self.injections.range(id..).skip(1).map(|(_, later)| later);
        later.find(interrupts).map(|later| later.fault.profile().name)
    }

    /// Another injection that has stopped or suspended one of these nodes at any time since then, with its kind and
    /// that node.
    fn spoiler(
        &self,
        id: InjectionId,
        nodes: &[usize],
        since_ns: u64,
    ) -> Option<(InjectionId, &'static str, String)> {
        let overlapping =
            self.injections.iter().filter(|(_, other)| other.healed_ns.is_none_or(|ns| ns >= since_ns));
        overlapping.filter(|(other, _)| **other != id).find_map(|(other, Entry { fault, effects, .. })| {
            let is_hit = |node: &String| {
                effects.may_affect(Effect::Stopped, node) || effects.may_affect(Effect::Suspended, node)
            };
            Some((*other, fault.profile().name, nodes.iter().copied().map(names::node).find(is_hit)?))
        })
    }
}

impl Injections {
    pub(super) fn new(journal: Journal, cluster: Handle, progress: Arc<Progress>) -> Self {
        Injections { journal, cluster, progress, state: Mutex::default() }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }

    /// An id for a fault that a driver injects and records itself.
    pub(crate) fn lend_id(&self) -> InjectionId {
        let mut state = self.state();
        let id = state.next_id();
        state.lent_ids += 1;
        id
    }

    /// Whether there has been an injection.
    pub(crate) fn have_begun(&self) -> bool {
        !self.state().injections.is_empty()
    }

    /// When the last fault ended, in the times of the history.
    pub(crate) fn last_healed_ns(&self) -> Option<u64> {
        self.state().injections.values().filter_map(|entry| entry.healed_ns).max()
    }

    /// Whether a fault may have damaged the files of this node.
    pub(crate) fn have_damaged(&self, node: usize) -> bool {
        let name = names::node(node);
        self.state().injections.values().any(|entry| entry.effects.may_affect(Effect::DataDamaged, &name))
    }

    /// Whether this node is paused.
    pub(super) fn suspend(&self, node: usize) -> bool {
        let name = names::node(node);
        let suspends =
            |entry: &Entry| entry.ticket.is_some() && entry.effects.may_affect(Effect::Suspended, &name);
        self.state().injections.values().any(suspends)
    }

    /// Whether this injection has not been healed yet.
    pub(super) fn is_active(&self, id: InjectionId) -> bool {
        self.state().injections[&id].ticket.is_some()
    }

    /// Whether an operator's action that began after this injection is still running.
    pub(super) fn has_action_after(&self, id: InjectionId) -> bool {
        let is_running = |entry: &Entry| entry.ticket.is_some() && entry.effects.has(Effect::Operated);
        self.state().injections.range(id..).skip(1).any(|(_, later)| is_running(later))
    }

    /// Whether this injection is waiting for more of the system's traffic.
    pub(super) async fn awaits_traffic(&self, id: InjectionId) -> bool {
        let fault = Arc::clone(&self.state().injections[&id].fault);
        fault.awaits_traffic().await
    }

    /// Whether no injection of this kind has taken effect so far.
    pub(super) fn lacks_proof(&self, kind: &str) -> bool {
        !self.state().proved_kinds.contains(kind)
    }

    /// Injects the step and probes it. The injection must be healed even if it failed. `None`: it was skipped.
    ///
    /// Must not be cancelled: healing must find a complete fault or none.
    pub(crate) async fn inject(
        &self,
        kind: &Arc<dyn Nemesis>,
        step: &FaultStep,
        Permit { aim, ticket, cluster }: Permit,
        arming: Option<Arc<Arming>>,
    ) -> Result<Option<Attempt>, RecorderError> {
        let name = kind.profile().name;
        let intended = Effects::new(&aim.effects, &json!({ "nodes": aim.nodes() }));
        if aim.effects.contains(&Effect::Starved) {
            aim.nodes().into_iter().for_each(|node| self.cluster.0.note_starved(node));
        }
        let Some((id, fault)) = self.begin(kind, intended, ticket) else {
            return self.skip(step, "another one of its kind was active".to_owned()).await.map(|()| None);
        };
        self.progress.enter_stage(step.marks.stage.as_deref());
        self.record(id, &HarnessEvent::Inject { fault: step.fault.clone(), args: step.marked_args() })
            .await?;
        let mut report = FaultReport { fault: step.fault.clone(), ..FaultReport::default() };
        let begun_ns = self.journal.now();
        let begun = Instant::now();
        let injected = fault.inject(&cluster, &aim.step, arming).await;
        let inject_time = begun.elapsed();
        let in_force_since = injected.is_ok().then(Instant::now);
        match injected {
            Ok(installed) => {
                self.update(id, |entry| entry.effects = Effects::new(&aim.effects, &installed));
                self.progress.fault(name, id, Some(fault_in_words(name, &installed)));
                let Probe { proved, seen } = fault.probe(&self.cluster).await;
                report = FaultReport { installed, proved, seen, ..report };
            }
            Err(error) => report.error = Some(error.to_string()),
        }
        let probe_time = in_force_since.map_or(Duration::ZERO, |since| since.elapsed());
        // To interrupt an action is the purpose of such a schedule.
        if let Some(other) = self.state().interrupter(id).filter(|_| !report.proved) {
            let error = report.error.take().map_or_else(|| report.seen["error"].clone(), Value::from);
            let seen = json!({ "interrupted_by": other, "error": error });
            report = FaultReport { installed: aim.step.marked_args(), proved: true, seen, ..report };
        }
        let mut spoilt_by = None;
        if report.proved {
            self.state().proved_kinds.insert(name);
        } else if let Some((other, kind, node)) = self.state().spoiler(id, &aim.nodes(), begun_ns) {
            spoilt_by = Some(other);
            if report.error.is_none() {
                let why = format!("a {kind} of {node} spoilt its probe");
                report.seen = json!({ "error": why, "probe": report.seen });
            }
        }
        tracing::info!(?id, ?report, "inject");
        self.record(id, &HarnessEvent::Injected(report.clone())).await?;
        let effects = self.state().injections[&id].effects.clone();
        Ok(Some(Attempt { id, report, effects, in_force_since, inject_time, probe_time, spoilt_by }))
    }

    fn begin(
        &self,
        kind: &Arc<dyn Nemesis>,
        effects: Effects,
        ticket: Ticket,
    ) -> Option<(InjectionId, Arc<dyn Nemesis>)> {
        let mut state = self.state();
        let id = state.next_id();
        let fault = state.assign(kind, id)?;
        let entry = Entry {
            fault: Arc::clone(&fault),
            effects,
            ticket: Some(ticket),
            healing_proved: false,
            healed_ns: None,
        };
        state.injections.insert(id, entry);
        Some((id, fault))
    }

    /// Records why a step was not injected.
    pub(super) async fn skip(&self, step: &FaultStep, why: String) -> Result<(), RecorderError> {
        let report = FaultReport {
            fault: step.fault.clone(),
            args: step.marked_args(),
            error: Some(why),
            ..FaultReport::default()
        };
        self.journal.note(&HarnessEvent::Injected(report)).await
    }

    /// Heals an active injection, and releases its locks. Also returns the time that the fault took. Must not be
    /// cancelled.
    pub(crate) async fn heal(&self, id: InjectionId) -> Result<(FaultReport, Duration), RecorderError> {
        let fault = Arc::clone(&self.state().injections[&id].fault);
        let name = fault.profile().name.to_owned();
        self.record(id, &HarnessEvent::Heal { fault: name.clone() }).await?;
        let begun = Instant::now();
        let report = match fault.heal(&self.cluster).await {
            Ok(Probe { proved, seen }) => FaultReport { fault: name, proved, seen, ..FaultReport::default() },
            Err(error) => {
                FaultReport { fault: name, error: Some(error.to_string()), ..FaultReport::default() }
            }
        };
        let took = begun.elapsed();
        self.progress.fault(fault.profile().name, id, None);
        tracing::info!(?id, ?report, "heal");
        self.record(id, &HarnessEvent::Healed(report.clone())).await?;
        self.update(id, |entry| {
            entry.ticket = None;
            entry.healing_proved = report.proved;
            entry.healed_ns.get_or_insert(self.journal.now());
        });
        Ok((report, took))
    }

    /// Heals the last injection of each instance again, and all whose healing was not proved: other faults may have
    /// prevented it, or hidden a part of the result. Call it when no injection is active.
    pub(crate) async fn heal_again(&self) -> Result<(), RecorderError> {
        let ids: Vec<InjectionId> = {
            let state = self.state();
            let is_last = |id| state.instances.iter().any(|(_, last)| *last == id);
            let due = state.injections.iter().filter(|(id, entry)| !entry.healing_proved || is_last(**id));
            due.map(|(id, _)| *id).collect()
        };
        for id in ids {
            self.heal(id).await?;
        }
        Ok(())
    }

    fn update(&self, id: InjectionId, change: impl FnOnce(&mut Entry)) {
        self.state().injections.entry(id).and_modify(change);
    }

    async fn record(&self, id: InjectionId, event: &HarnessEvent) -> Result<(), RecorderError> {
        let event = event.of_injection(self.journal.now(), id, &self.state().injections[&id].effects);
        self.journal.record(event).await
    }
}
