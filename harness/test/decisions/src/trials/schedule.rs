//! Shares the time between the faults at calls and those of whole services and links.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::internal::Step;
use ordeal_core::internal::suite::{Purpose, SuiteEvent};
use ordeal_core::{FaultStep, Plan};

use super::{Course, Stack, steps};
use crate::baseline::Baseline;
use crate::baseline::trace::Trace;
use crate::evidence::difference::unanswered;
use crate::evidence::reconnect::{Rounds, sees_answers};
use crate::evidence::repetition::{Outcome, is_evidence};
use crate::observation::Ran;
use crate::observation::request::Request;
use crate::trials::call_queue::CallQueue;
use crate::trials::faults::{Candidate, Impact, LOSE_RESPONSE};
use crate::trials::request_queues::{Explorer, Feedback};
use crate::trials::script::{PlacedFault, Script};

/// The most repetitions with faults in a row after which the suite has not passed again.
const UNCHECKED_MAX: usize = 4;
/// The most repetitions that are added when the time is over and none speaks for the stack.
const OVERTIME_MAX: u32 = 4;
/// Calls get this many times as long as the other faults.
const CALLS_WEIGHT: u64 = 3;
/// However long other failures take to examine, calls get one of so many parts of the time.
/// The first restarts may take half as long before them.
const RESERVED_PARTS: u64 = 2;

/// What chooses the faults of whole services and links.
enum Strategy {
    Requests(Explorer),
    Turns(Rounds),
}

impl Strategy {
    fn next(&mut self, may_repeat: bool) -> Option<Script> {
        match self {
            Strategy::Requests(it) => it.next(may_repeat),
            Strategy::Turns(it) => it.next(may_repeat),
        }
    }

    fn next_owed(&mut self) -> Option<Script> {
        match self {
            Strategy::Requests(it) => it.next_owed(),
            Strategy::Turns(it) => it.next_owed(),
        }
    }

    fn explored(&self) -> SuiteEvent {
        match self {
            Strategy::Requests(it) => {
                let (tried, of) = it.progress();
                SuiteEvent::Explored { tried, of, untried: it.untried() }
            }
            Strategy::Turns(it) => SuiteEvent::Explored { tried: 0, of: 0, untried: it.untried() },
        }
    }
}

struct Schedule {
    calls: CallQueue,
    others: Strategy,
    duration_ms: u64,
    /// The time that the calls have had.
    calls_ms: u64,
    overtime: u32,
}

impl Schedule {
    /// Once something `is_found`, nothing is tried twice.
    fn next(&mut self, now_ms: u64, is_found: bool) -> Option<Script> {
        let reserved_ms = self.duration_ms / RESERVED_PARTS;
        let left_ms = self.duration_ms.saturating_sub(now_ms);
        let others_ms = now_ms - self.calls_ms;
        let has_time = left_ms > 0 || self.calls_ms <= reserved_ms;
        let owes_restart = others_ms < reserved_ms / 2
            && matches!(&self.others, Strategy::Requests(it) if it.owes_restart());
        if left_ms > 0
            && (owes_restart || self.calls_ms > CALLS_WEIGHT * others_ms)
            && let Some(script) = self.others.next(false)
        {
            return Some(script);
        }
        if has_time && let Some(strike) = self.calls.next(left_ms) {
            return Some(Script::new(Purpose::Faults, &[strike]));
        }
        if left_ms > 0 {
            return self.others.next(!is_found);
        } else if is_found {
            return None;
        }
        self.others.next_owed().or_else(|| {
            self.overtime = self.overtime.checked_sub(1)?;
            self.others.next(true)
        })
    }
}

/// The placed steps of a plan by repetition, and the other steps.
fn planned(plan: &Plan) -> (Vec<Script>, Vec<FaultStep>) {
    let mut placed = Vec::new();
    let mut open = Vec::new();
    for mut step in plan.faults.iter().map(Step::of) {
        match step.marks.placement.take() {
            Some(placement) => placed.push(PlacedFault { step: step.stored(), placement }),
            None => open.push(step.stored()),
        }
    }
    let repetitions = placed.chunk_by(|a, b| {
        a.step.at_ms == b.step.at_ms && a.placement.at_call().or(b.placement.at_call()).is_none()
    });
    (repetitions.map(|strikes| Script::new(Purpose::Faults, strikes)).collect(), open)
}

impl<S: Stack> Course<'_, S> {
    pub(super) async fn with_faults(&mut self, baselines: [Ran; 2]) -> Result<Vec<FaultStep>, S::Error> {
        let (scripts, open) = planned(self.plan);
        let mut scripts = scripts.into_iter();
        let mut schedule = self.schedule(open, &baselines).await?;
        let mut tried = Vec::<FaultStep>::new();
        loop {
            let began_ms = self.stack.elapsed_ms();
            let is_planned = scripts.len() > 0;
            let known = self.found.len();
            let Some(script) = scripts.next().or_else(|| schedule.next(began_ms, known > 0)) else { break };
            let is_at_call = script.at_call().is_some();
            if is_at_call || self.unchecked.is_empty() {
                self.restore().await?;
            }
            let outcome =
                if is_at_call { self.try_call(script).await? } else { self.try_faults(script).await? };
            let cost_ms = self.stack.elapsed_ms() - began_ms;
            tried.extend(steps(
                &outcome.ran.struck,
                began_ms.max(tried.last().map_or(0, |step| step.at_ms + 1)),
            ));
            if is_evidence(&outcome.record, self.sees_answers) || self.is_undecided {
                schedule.overtime = 0;
            }
            schedule.calls_ms += if is_at_call { cost_ms } else { 0 };
            if let Some(subject) = self.subject(&outcome).filter(|_| outcome.is_unprovable()) {
                schedule.calls.postpone(&subject);
            }
            let Strategy::Requests(explorer) = &mut schedule.others else { continue };
            if !is_planned && !is_at_call {
                explorer.ended(&self.feedback(&outcome, cost_ms));
            }
            for found in &self.found[known..] {
                match &found.subject {
                    Some(subject) => schedule.calls.postpone(subject),
                    None => explorer.retire(&found.strikes[0].step),
                }
            }
        }
        if !self.unchecked.is_empty() {
            self.examine(None).await?;
        }
        for failed in std::mem::take(&mut self.deferred) {
            self.prove(&failed, false).await?;
        }
        self.stack.record(schedule.others.explored()).await?;
        let guilty = self.found.iter().zip(0..).flat_map(|(found, at_ms)| steps(&found.strikes, at_ms));
        Ok(if self.found.is_empty() { tried } else { guilty.collect() })
    }

    /// Runs the suite with faults at its requests, and examines a failure that they do not explain.
    async fn try_faults(&mut self, script: Script) -> Result<Outcome, S::Error> {
        let outcome = self.repeat(script).await?;
        let is_expected = self.usual.as_ref().is_some_and(|usual| outcome.is_expected(usual));
        if outcome.record.has_passed()
            || (is_expected && !self.is_fragile && self.unchecked.len() < UNCHECKED_MAX)
        {
            self.check_later(&outcome);
        } else {
            self.examine(Some(&outcome)).await?;
        }
        Ok(outcome)
    }

    /// `open`: the faults that the plan names without a place. Its other kinds are tried on all services and calls.
    async fn schedule(&mut self, open: Vec<FaultStep>, baselines: &[Ran; 2]) -> Result<Schedule, S::Error> {
        let usual = self.learn(baselines).await?;
        let mut kinds = self.plan.fault_kinds.clone();
        kinds.retain(|kind| self.plan.faults.iter().all(|step| step.fault != *kind));
        let mut calls = CallQueue::default();
        if self.sees_answers && !kinds.is_empty() {
            let mut parsed = BTreeMap::new();
            let (queue, listed) =
                CallQueue::new(&usual, &self.traces, self.share, self.plan.seed, |point, fault| {
                    let texts = self.services.at_call(&kinds, point, fault).into_iter();
                    texts
                        .filter_map(|text| {
                            parsed.entry(text).or_insert_with_key(|text| self.stack.fault(text)).clone()
                        })
                        .collect()
                });
            calls = queue;
            kinds.retain(|kind| kind != LOSE_RESPONSE || self.traces[1].calls.is_empty());
            self.stack.record(listed).await?;
        }
        let ports: BTreeSet<u16> = usual.sites.iter().map(|site| site.request.port).collect();
        let found = self.services.faults(&kinds, &ports).into_iter();
        let found = found.filter_map(|fault| Some((self.stack.fault(&fault.text)?, fault)));
        let named = |(number, step): (usize, FaultStep)| {
            let text = format!("{} (named fault {number})", step.fault);
            (step, Candidate::new(text, Impact::Named))
        };
        let faults = (1..).zip(open).map(named).chain(found).collect();
        let others = if self.sees_answers {
            let mut explorer =
                Explorer::new(faults, usual.sites.clone(), baselines[1].took_ms, self.plan.seed);
            explorer.keep_part((self.share.part, self.share.parts));
            Strategy::Requests(explorer)
        } else {
            Strategy::Turns(Rounds::new(faults, &usual, &self.services, self.plan.seed))
        };
        self.usual = Some(usual);
        Ok(Schedule {
            calls,
            others,
            duration_ms: self.plan.duration_ms,
            calls_ms: 0,
            overtime: OVERTIME_MAX,
        })
    }

    /// Finds out what the suite and the stack do without faults.
    async fn learn(&mut self, baselines: &[Ran; 2]) -> Result<Baseline, S::Error> {
        self.services = self.stack.begin_faults().await?;
        let mut usual = Baseline::of(&baselines[0], &baselines[1]);
        usual.learn_calls(baselines, &self.services.idle_calls);
        self.traces = baselines.each_ref().map(|ran| Trace::of(&usual, ran));
        self.stack.save_calls(self.traces[1].calls.iter().map(|call| &call.point).collect())?;
        self.note_uses(&mut usual);
        self.sees_answers = sees_answers(&usual, &self.services);
        let opaque_ports = Vec::from_iter(BTreeSet::from_iter(usual.turns.keys().map(|(port, _)| *port)));
        self.stack.record(SuiteEvent::Traffic { sees_answers: self.sees_answers, opaque_ports }).await?;
        // The suite may also reach a service by its name.
        for (node, ports) in &mut self.services.nodes {
            let requests = usual.sites.iter().map(|site| &site.request);
            ports.extend(BTreeSet::from_iter(requests.filter(|it| it.node == *node).map(|it| it.port)));
        }
        Ok(usual)
    }

    /// Notes the services that each route uses. Any write may begin a job.
    fn note_uses(&self, usual: &mut Baseline) {
        let mut routes = BTreeMap::<&str, BTreeSet<Option<&str>>>::new();
        for trace in &self.traces {
            for call in &trace.calls {
                let route = (!call.is_in_job()).then(|| &*trace.requests[call.cause].route);
                for service in [&call.point.caller, &call.point.callee] {
                    routes.entry(service).or_default().insert(route);
                }
            }
        }
        let names = &self.services.names;
        for site in &mut usual.sites {
            for (node, name) in names.iter().enumerate() {
                let Some(routes) = routes.get(&**name) else { continue };
                let is_used = names.get(site.request.node) == Some(name)
                    || routes.contains(&Some(&site.call.route))
                    || (routes.contains(&None) && !site.request.is_read());
                site.uses.insert(node, is_used);
            }
        }
    }

    fn feedback<'o>(&self, Outcome { record, ran, .. }: &'o Outcome, cost_ms: u64) -> Feedback<'o> {
        let unanswered = self.usual.iter().flat_map(|usual| unanswered(usual, &ran.requests));
        let given_up = ran.requests.iter().filter(|request| request.is_abandoned);
        Feedback {
            struck: &ran.struck,
            has_passed: record.has_passed(),
            unanswered: unanswered.map(|(call, _)| call.route).collect(),
            timeout_ms: given_up.map(Request::took_ms).max().filter(|_| !record.has_passed()),
            held_ms: ran.held_ms,
            cost_ms,
        }
    }
}
