//! Chooses the faults of whole services and links for the next repetition, and places them at the suite's requests.
//!
//! Each fault has a queue of requests for each of its timings. Queues share the time by their weights, so a cheap fault
//! gets through all requests while an expensive one tries a few, on as many routes as possible. When all queues are
//! empty, they are filled again. A queue has only the requests that use its service, and each store is restarted first.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::sorting::sort_by_key;
use ordeal_core::{FaultStep, Rng};

use crate::baseline::Site;
use crate::observation::request::is_diagnostic;
use crate::trials::faults::{Candidate, Impact, Timing};
use crate::trials::script::{PlacedFault, Script};
use ordeal_core::internal::suite::{Placement, Purpose};

/// How long a request waits under a fault, in turns: beyond the short timeouts between services, and beyond the long
/// ones.
const HOLD_MS: [u64; 2] = [2_500, 6_000];
const HOLD_MS_MIN: u64 = 200;
/// The faults of one repetition may take this long, or as long as the suite itself.
const BUDGET_MS_MIN: u64 = 3_000;
/// The first guess of what a restart costs.
const RESTART_MS: u64 = 1_000;
/// Shorter work is over before a fault takes effect.
const INSIDE_MS_MIN: u64 = 10;

struct Queue {
    step: FaultStep,
    fault: Candidate,
    timing: Timing,
    weight: u64,
    /// Indices of sites.
    pending: Vec<usize>,
    tried: BTreeSet<usize>,
    spent_ms: u64,
    turns: usize,
    /// In how many of them the suite has passed.
    passes: usize,
    /// How many sites its next repetition gets.
    batch: usize,
}

impl Queue {
    fn is_first(&self) -> bool {
        self.fault.restarts_store && self.timing == Timing::After && self.turns == 0
    }
}

/// What a repetition with faults has shown.
#[derive(Debug, Default)]
pub(crate) struct Feedback<'a> {
    pub(crate) struck: &'a [PlacedFault],
    pub(crate) has_passed: bool,
    /// The routes on which the suite got no answer.
    pub(crate) unanswered: BTreeSet<String>,
    /// The time after which the suite has stopped waiting for an answer.
    pub(crate) timeout_ms: Option<u64>,
    /// For how long faults have held it up, and all the time that it has cost.
    pub(crate) held_ms: u64,
    pub(crate) cost_ms: u64,
}

pub(crate) struct Explorer {
    sites: Vec<Site>,
    queues: Vec<Queue>,
    rng: Rng,
    budget_ms: u64,
    hold_ms_max: u64,
    /// The queue and the sites of the last script.
    current: (usize, Vec<usize>),
}

impl Explorer {
    pub(crate) fn new(
        faults: Vec<(FaultStep, Candidate)>,
        sites: Vec<Site>,
        suite_ms: u64,
        seed: u64,
    ) -> Self {
        let mut rng = Rng::fork(seed, "suite");
        let budget_ms = BUDGET_MS_MIN.max(suite_ms);
        let mut queues = Vec::new();
        for (step, fault) in faults {
            for &(timing, weight) in fault.shares {
                let pending = suitable(&sites, timing, &fault);
                let batch = match lasts(timing) {
                    // With all requests, the first test would use up the budget.
                    true if fault.impact.hangs() => {
                        BTreeSet::from_iter(pending.iter().map(|site| &sites[*site].call.route)).len()
                    }
                    true => usize::MAX,
                    false => (budget_ms / RESTART_MS) as usize,
                };
                queues.push(Queue {
                    step: step.clone(),
                    fault: fault.clone(),
                    timing,
                    weight,
                    pending,
                    tried: BTreeSet::new(),
                    spent_ms: 0,
                    turns: 0,
                    passes: 0,
                    batch,
                });
            }
        }
        queues.retain(|queue| !queue.pending.is_empty());
        rng.shuffle(&mut queues);
        Explorer { sites, queues, rng, budget_ms, hold_ms_max: u64::MAX, current: (0, Vec::new()) }
    }

    /// `None` if no fault can strike anywhere. `may_repeat`: whether to begin again once all has been tried.
    pub(crate) fn next(&mut self, may_repeat: bool) -> Option<Script> {
        if may_repeat && self.queues.iter().all(|queue| queue.pending.is_empty()) {
            let usable = self.queues.iter_mut().filter(|queue| !queue.tried.is_empty());
            usable.for_each(|queue| queue.pending = suitable(&self.sites, queue.timing, &queue.fault));
        }
        self.next_among(|_| true)
    }

    /// When the time is over: a kind of fault, or a fault that the user has named, that has had no turn.
    pub(crate) fn next_owed(&mut self) -> Option<Script> {
        let requested = |queue: &Queue| {
            if queue.fault.impact == Impact::Named {
                queue.fault.text.clone()
            } else {
                queue.step.fault.clone()
            }
        };
        let served = BTreeSet::from_iter(self.queues.iter().filter(|queue| queue.turns > 0).map(requested));
        self.next_among(|queue| !served.contains(&requested(queue)))
    }

    fn next_among(&mut self, is_due: impl Fn(&Queue) -> bool) -> Option<Script> {
        let due = self
            .queues
            .iter_mut()
            .enumerate()
            .filter(|(_, queue)| !queue.pending.is_empty() && is_due(queue));
        let (place, queue) = due.min_by_key(|(_, queue)| {
            (!queue.is_first(), (queue.spent_ms + self.budget_ms) * queue.fault.alike / queue.weight)
        })?;
        let mut counts = BTreeMap::<&str, usize>::new();
        let mut rank =
            |site: &usize| *counts.entry(&self.sites[*site].call.route).and_modify(|n| *n += 1).or_default();
        queue.tried.iter().for_each(|site| _ = rank(site));
        self.rng.shuffle(&mut queue.pending);
        // Of each route, first the requests that have an effect, at which a test then looks.
        sort_by_key(&mut queue.pending, |site| {
            (
                self.sites[*site].request.status >= Some(400),
                !self.sites.get(site + 1).is_some_and(|next| next.request.is_read()),
            )
        });
        queue.pending.sort_by_cached_key(rank);
        let is_contention = queue.timing == Timing::Contention;
        let batch = if is_contention { usize::MAX } else { queue.batch };
        let mut chosen = queue.pending[..batch.min(queue.pending.len())].to_vec();
        chosen.sort_unstable();
        let hold_ms = HOLD_MS[if is_contention { 1 } else { queue.passes % 2 }];
        queue.turns += 1;
        let spans = chosen.chunk_by(|a, b| lasts(queue.timing) && a + 1 == *b && !self.sites[*b].is_awaited);
        // Where the suite may get no answer, the fault ends, and can begin again at the next request.
        let spans = spans.flat_map(|span| {
            let begins = |place: &usize| {
                *place == 0 || (!is_contention && !self.sites[span[place - 1]].request.is_safe_to_repeat())
            };
            Vec::from_iter((0..span.len()).filter(begins).map(|place| &span[place..]))
        });
        let strike = |span: &[usize]| {
            let Site { call, request, work_ms, .. } = self.sites[span[0]].clone();
            let for_ms = hold_ms.min(self.hold_ms_max);
            let mut within = |ms: u64| self.rng.between(ms / 5, ms * 4 / 5);
            let placement = match queue.timing {
                Timing::Writes | Timing::Reads | Timing::Contention => {
                    Placement::During { call, requests: span.len() as u32 }
                }
                Timing::Inside => Placement::Inside { call, after_ms: within(request.took_ms()) },
                Timing::InWork => Placement::Inside { call, after_ms: within(work_ms) },
                Timing::After => Placement::After { call },
                Timing::Retry => Placement::BeforeRetry { call },
            };
            PlacedFault { step: FaultStep { for_ms, ..queue.step.clone() }, placement }
        };
        let strikes: Vec<PlacedFault> = spans.map(strike).collect();
        self.current = (place, chosen);
        Some(Script {
            budget_ms: self.budget_ms,
            spares_unanswered: true,
            ..Script::new(Purpose::Faults, &strikes)
        })
    }

    /// Takes in what came of the last script.
    pub(crate) fn ended(&mut self, feedback: &Feedback<'_>) {
        let (place, chosen) = std::mem::take(&mut self.current);
        let queue = &mut self.queues[place];
        let covered = |strike: &PlacedFault| {
            let first = self.sites.iter().position(|site| Some(&site.call) == strike.placement.call())?;
            let count = if let Placement::During { requests, .. } = strike.placement { requests } else { 1 };
            Some(first..first + count as usize)
        };
        let struck: Vec<usize> = feedback
            .struck
            .iter()
            .filter_map(covered)
            .flatten()
            .filter(|site| chosen.contains(site))
            .collect();
        // Its first turn may only have shown where the suite gets no answer.
        if queue.turns > 1 || feedback.unanswered.is_empty() {
            queue.spent_ms += feedback.cost_ms;
        }
        queue.tried.extend(&struck);
        if let Some(timeout_ms) = feedback.timeout_ms {
            self.hold_ms_max = self.hold_ms_max.min(timeout_ms / 2).max(HOLD_MS_MIN);
        }
        queue.passes += usize::from(feedback.has_passed);
        let pending = queue.pending.len();
        queue.pending.retain(|site| !feedback.unanswered.contains(&self.sites[*site].call.route));
        let affordable = (self.budget_ms * struck.len() as u64 / feedback.held_ms.max(1)).max(1) as usize;
        if struck.is_empty() {
            queue.pending.retain(|site| !chosen.contains(site));
        } else if feedback.has_passed || struck.len() == 1 || queue.timing == Timing::Contention {
            queue.pending.retain(|site| !struck.contains(site));
            queue.batch = affordable;
        } else {
            // What has made it inconclusive may hide a wrong answer to another request.
            queue.batch = if queue.pending.len() < pending { affordable } else { struck.len() / 2 };
        }
    }

    /// Tries no more a fault that causes a violation.
    pub(crate) fn retire(&mut self, step: &FaultStep) {
        let same =
            self.queues.iter_mut().filter(|it| it.step.fault == step.fault && it.step.args == step.args);
        same.for_each(|queue| queue.pending.clear());
    }

    /// Keeps only the faults of this part, unless they are too few for all parts.
    pub(crate) fn keep_part(&mut self, (part, parts): (u64, u64)) {
        let all = BTreeSet::from_iter(self.queues.iter().map(|queue| queue.fault.text.clone()));
        let own = Vec::from_iter(all.iter().skip(part as usize - 1).step_by(parts as usize));
        self.queues.retain(|queue| own.is_empty() || own.contains(&&queue.fault.text));
    }

    /// Whether a store has not been restarted yet.
    pub(crate) fn owes_restart(&self) -> bool {
        self.queues.iter().any(Queue::is_first)
    }

    /// The faults that have never struck.
    pub(crate) fn untried(&self) -> Vec<String> {
        let texts = |is_tried: bool| {
            let queues = self.queues.iter().filter(|queue| queue.tried.is_empty() != is_tried);
            BTreeSet::from_iter(queues.map(|queue| queue.fault.text.clone()))
        };
        Vec::from_iter(&texts(false) - &texts(true))
    }

    /// How many pairs of a fault and a request were tried, and how many there are.
    pub(crate) fn progress(&self) -> (u64, u64) {
        let tried = self.queues.iter().map(|queue| queue.tried.len() as u64);
        let all =
            self.queues.iter().map(|queue| suitable(&self.sites, queue.timing, &queue.fault).len() as u64);
        (tried.sum(), all.sum())
    }
}

/// Whether the fault is active while requests are served, instead of coming and going.
fn lasts(timing: Timing) -> bool {
    matches!(timing, Timing::Writes | Timing::Reads | Timing::Contention)
}

/// The indices of the sites for a fault with this timing.
fn suitable(sites: &[Site], timing: Timing, fault: &Candidate) -> Vec<usize> {
    let suits = |Site { call, request, is_awaited, work_ms, is_contended, .. }: &Site| {
        let has_written =
            !request.is_read() && request.status.is_some_and(|status| (200..400).contains(&status));
        match timing {
            Timing::Writes => !request.is_read(),
            Timing::Reads => request.is_read() && !is_awaited && !is_diagnostic(&call.route),
            Timing::Contention => *is_contended,
            Timing::Inside => {
                has_written && request.is_safe_to_repeat() && request.took_ms() >= INSIDE_MS_MIN
            }
            Timing::InWork => has_written && *work_ms >= INSIDE_MS_MIN,
            Timing::After => has_written,
            Timing::Retry => has_written && request.has_key,
        }
    };
    // Work in the background may come during any later request.
    let is_anywhere = fault.impact == Impact::InBackground || fault.alike > 1;
    let uses = |site: &Site| {
        let is_used =
            |node: &usize| site.uses.get(node).copied().unwrap_or(is_anywhere || site.may_use(*node));
        let is_client_idle = |node: &usize| site.uses.get(node) == Some(&false);
        (fault.nodes.is_empty() || fault.nodes.iter().any(is_used))
            && !fault.clients.iter().any(is_client_idle)
    };
    (0..sites.len()).filter(|site| suits(&sites[*site]) && uses(&sites[*site])).collect()
}

#[cfg(test)]
mod tests;
