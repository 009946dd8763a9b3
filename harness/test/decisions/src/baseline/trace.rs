//! The calls of one repetition with their names, grouped by the request or job that makes them.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use ordeal_core::internal::suite::{Call, Point};

use crate::baseline::Baseline;
use crate::observation::Ran;
use crate::observation::service_call::{Access, ServiceCall};

/// What makes calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Task {
    /// With its place.
    Request(usize),
    /// With the place of its first call.
    Job(usize),
}

/// The job at which a service works. Without deliveries, each write of the suite begins a new one.
#[derive(Clone, Copy)]
struct CurrentJob {
    task: Task,
    cause: usize,
    is_delivered: bool,
}

/// A call that the suite has caused.
#[derive(Clone, Debug)]
pub(crate) struct Traced {
    pub(crate) point: Point,
    pub(crate) call: ServiceCall,
    pub(crate) task: Task,
    /// The place of its request. For a job, that of the last write before it.
    pub(crate) cause: usize,
    /// Whether its callee makes no calls for it.
    pub(crate) is_leaf: bool,
}

impl Traced {
    pub(crate) fn access(&self) -> Access {
        self.call.label.access
    }

    pub(crate) fn is_in_job(&self) -> bool {
        matches!(self.task, Task::Job(_))
    }

    /// Whether it is a write that has taken effect.
    pub(crate) fn has_written(&self) -> bool {
        self.access().may_commit() && self.call.has_succeeded()
    }

    /// What it has in common with the same call in other requests.
    pub(crate) fn kind(&self) -> [&str; 3] {
        [&self.point.caller, &self.point.callee, &self.point.label]
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Trace {
    pub(crate) calls: Vec<Traced>,
    /// The names of the requests, by place, and when they ended.
    pub(crate) requests: Vec<Call>,
    ends_ms: Vec<u64>,
}

impl Trace {
    pub(crate) fn of(usual: &Baseline, ran: &Ran) -> Self {
        let requests = Vec::from_iter(usual.named(&ran.requests).into_iter().map(|(call, _)| call));
        let mut points = usual.points();
        let mut calls = BTreeMap::<usize, Traced>::new();
        // By service.
        let mut jobs = BTreeMap::new();
        for (place, call) in ran.calls.iter().enumerate() {
            let (Some(point), Some(request)) = (points.next(call, &requests), call.request) else { continue };
            let is_delivery = points.is_delivery(call);
            let is_in_job = points.is_in_job(call);
            let parent = call.parent.and_then(|parent| calls.get_mut(&parent));
            let (task, cause) = match parent.filter(|parent| parent.is_in_job() == is_in_job) {
                Some(parent) => {
                    parent.is_leaf = false;
                    (parent.task, parent.cause)
                }
                None if is_in_job => {
                    let write =
                        ran.requests[..=request].iter().rposition(|it| !it.is_read()).unwrap_or(request);
                    let new = CurrentJob { task: Task::Job(place), cause: write, is_delivered: is_delivery };
                    let job = jobs.entry(&call.caller).or_insert(new);
                    if is_delivery || (job.cause != write && !job.is_delivered) {
                        *job = new;
                    }
                    (job.task, job.cause)
                }
                None => (Task::Request(request), request),
            };
            let mut call = call.clone();
            if is_delivery {
                call.label.access = Access::Delivery;
            }
            calls.insert(place, Traced { point, call, task, cause, is_leaf: true });
        }
        Trace {
            calls: calls.into_values().collect(),
            requests,
            ends_ms: ran.requests.iter().map(|it| it.end().ms).collect(),
        }
    }

    pub(crate) fn struck(&self) -> Option<&Traced> {
        self.calls.iter().find(|it| it.call.fault.is_some())
    }

    pub(crate) fn find(&self, point: &Point) -> Option<&Traced> {
        self.calls.iter().find(|it| it.point == *point)
    }

    /// What violations at this call have in common: the route of its request, or the service that does its job.
    pub(crate) fn subject(&self, call: &Traced) -> String {
        match self.calls.iter().find(|it| call.is_in_job() && it.task == call.task) {
            Some(first) => job_of(&first.point.caller),
            None => self.requests[call.cause].route.clone(),
        }
    }

    /// The calls until the end of this request; without one, all.
    fn until(&self, request: Option<&Call>) -> impl Iterator<Item = &Traced> {
        let last = self.requests.iter().rposition(|it| Some(it) == request);
        self.calls.iter().filter(move |it| last.is_none_or(|last| it.call.began_ms <= self.ends_ms[last]))
    }

    /// Compares the writes until the end of this request with those without faults; `None` if no call was struck.
    pub(crate) fn balance(&self, baselines: &[Trace; 2], request: Option<&Call>) -> Option<Balance> {
        let struck = self.struck()?;
        let [own, first, second] = [self, &baselines[0], &baselines[1]].map(|trace| {
            let mut counts = BTreeMap::<_, usize>::new();
            trace
                .until(request)
                .filter(|it| it.has_written())
                .for_each(|it| *counts.entry(it.kind()).or_default() += 1);
            counts
        });
        let is_ordered = |call: &Traced, order| {
            [&first, &second].iter().all(|usual| own.get(&call.kind()).cmp(&usual.get(&call.kind())) == order)
        };
        let usual = || baselines[1].until(request);
        Some(if usual().skip_while(|it| it.point != struck.point).any(|it| is_ordered(it, Ordering::Less)) {
            Balance::Missing
        } else if usual().any(|it| it.access() == Access::Write && is_ordered(it, Ordering::Greater)) {
            Balance::Repeated
        } else if struck.is_in_job() || struck.access() == Access::Unknown {
            Balance::Unclear
        } else {
            Balance::Even
        })
    }
}

/// The writes of a repetition with a fault. If none is missing, the stack has done its work, and nothing is merely late.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Balance {
    /// One that usually follows the struck call was not made.
    Missing,
    Repeated,
    Even,
    /// A job may have been late, or have an effect without a call, and a new connection adds turns.
    Unclear,
}

pub(crate) fn job_of(service: &str) -> String {
    format!("a job of {service}")
}
