//! Lists the faults to try: those that the plan names, those at each call, and those of each service and link.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_campaign::FaultShare;
use ordeal_core::suite::{CallFault, Point, Purpose, SuiteEvent};
use ordeal_core::{FaultStep, Plan};

use super::stack::Stack;
use super::state::Tester;
use crate::baseline::recording::Visibility;
use crate::trials::call_queue::CallQueue;
use crate::trials::candidates::{Candidate, Impact};
use crate::trials::connection_rounds::ConnectionRounds;
use crate::trials::fault_spec::UnavailableFault;
use crate::trials::faults::{LOSE_RESPONSE, faults_at_call, service_faults};
use crate::trials::request_queues::RequestQueues;
use crate::trials::restarts::{RestartTime, StoreRestarts};
use crate::trials::schedule::{Schedule, ServiceFaultPicker};
use crate::trials::script::{PlacedFault, Script};

impl<S: Stack> Tester<'_, S> {
    /// Lists this worker's share of the faults, and records what the stack cannot have as left out.
    pub(super) async fn list_faults(&mut self, share: &FaultShare) -> Result<Schedule, S::Error> {
        let (planned, unplaced) = split_placed_steps(self.plan);
        // A kind of which the plan has no step is tried on all services and calls.
        let mut kinds = self.plan.fault_kinds.clone();
        kinds.retain(|kind| self.plan.faults.iter().all(|step| step.fault != *kind));
        let mut unavailable = BTreeSet::new();

        let mut calls = CallQueue::default();
        if self.recording.visibility == Visibility::Answers && !kinds.is_empty() {
            let (queue, listed) = self.list_calls(&kinds, share, &mut unavailable);
            calls = queue;
            self.stack.record(listed).await?;
            if let Some(classes) = calls.classes() {
                self.stack.record(SuiteEvent::CallClasses(classes)).await?;
            }
            // Responses are lost on whole links only if there is no call to aim at.
            if !self.recording.traces[1].calls.is_empty() {
                kinds.retain(|kind| kind != LOSE_RESPONSE);
            }
        }
        let candidates = self.list_service_faults(unplaced, &kinds, &mut unavailable);
        for fault in unavailable {
            self.stack.record(fault.into_event()).await?;
        }
        let stores = Vec::from_iter(candidates.iter().filter(|(_, fault)| fault.restarts_store).cloned());
        let mut picker = self.picker_for(candidates);
        let restarts = share_out(&mut picker, stores, share);
        Ok(Schedule::new(planned, calls, picker, restarts, self.plan.duration_ms))
    }

    /// Returns the faults at calls, and the event that counts them.
    fn list_calls(
        &self,
        kinds: &[String],
        share: &FaultShare,
        unavailable: &mut BTreeSet<UnavailableFault>,
    ) -> (CallQueue, SuiteEvent) {
        // Building a step may draw from the seed, so all calls on a link share one.
        let mut built = BTreeMap::new();
        let steps_at = |point: &Point, fault: CallFault| {
            let mut steps = Vec::new();
            for spec in faults_at_call(&self.recording.services, kinds, point, fault) {
                match built.entry(spec).or_insert_with_key(|spec| self.stack.build_step(spec)).clone() {
                    Ok(step) => steps.push(step),
                    Err(fault) => {
                        unavailable.insert(fault);
                    }
                }
            }
            steps
        };
        CallQueue::new(&self.recording.baseline, &self.recording.traces, share, self.plan.seed, steps_at)
    }

    /// Returns the steps that the user has named without a place, and then the faults of these kinds.
    fn list_service_faults(
        &self,
        unplaced: Vec<FaultStep>,
        kinds: &[String],
        unavailable: &mut BTreeSet<UnavailableFault>,
    ) -> Vec<(FaultStep, Candidate)> {
        let mut candidates = Vec::new();
        for (number, step) in (1..).zip(unplaced) {
            let name = format!("{} (named fault {number})", step.fault);
            let restarts_store = self.recording.services.stopping_kinds.contains(&step.fault);
            candidates.push((step, Candidate { restarts_store, ..Candidate::new(name, Impact::Named) }));
        }
        for (spec, candidate) in service_faults(&self.recording.services, kinds, &self.recording.baseline) {
            match self.stack.build_step(&spec) {
                Ok(step) => candidates.push((step, candidate)),
                Err(fault) => {
                    unavailable.insert(fault);
                }
            }
        }
        candidates
    }

    fn picker_for(&self, candidates: Vec<(FaultStep, Candidate)>) -> ServiceFaultPicker {
        let recording = &self.recording;
        let seed = self.plan.seed;
        match recording.visibility {
            Visibility::Answers => {
                let sites = recording.baseline.sites.clone();
                ServiceFaultPicker::AtRequests(RequestQueues::new(
                    candidates,
                    sites,
                    recording.suite_ms,
                    seed,
                ))
            }
            Visibility::ConnectionsOnly => {
                let rounds =
                    ConnectionRounds::new(candidates, &recording.baseline, &recording.services, seed);
                ServiceFaultPicker::AtConnections(rounds)
            }
        }
    }
}

/// Leaves the picker this worker's share of the faults, and returns the restarts of stores that belong to that share.
fn share_out(
    picker: &mut ServiceFaultPicker,
    stores: Vec<(FaultStep, Candidate)>,
    share: &FaultShare,
) -> StoreRestarts {
    let placed = picker.fault_names();
    if let ServiceFaultPicker::AtRequests(queues) = picker {
        queues.keep_share(share);
    }
    let own = picker.fault_names();
    let mut restarts = StoreRestarts::default();
    for (number, (step, store)) in (0..).zip(stores) {
        if own.contains(&store.name) {
            restarts.add(step, store.name, RestartTime::Last);
        } else if !placed.contains(&store.name) && number % share.parts == share.part - 1 {
            restarts.add(step, store.name, RestartTime::First);
        }
    }
    restarts
}

/// Returns a script for each repetition whose faults the plan has placed, and the steps without a place.
fn split_placed_steps(plan: &Plan) -> (Vec<Script>, Vec<FaultStep>) {
    let mut placed = Vec::new();
    let mut unplaced = Vec::new();
    for mut step in plan.faults.iter().cloned() {
        match step.marks.placement.take() {
            Some(placement) => placed.push(PlacedFault { step, placement }),
            None => unplaced.push(step),
        }
    }
    // A fault at a call is the only one of its repetition.
    let repetitions =
        placed.chunk_by(|a, b| a.step.at_ms == b.step.at_ms && !a.is_at_call() && !b.is_at_call());
    (repetitions.map(|faults| Script::new(Purpose::Faults, faults)).collect(), unplaced)
}
