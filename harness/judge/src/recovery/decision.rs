//! Decides whether a symptom is a violation, or why it is in doubt. `words` says the result.

use ordeal_core::{
    Damage, Effect, ErrorKind, Event, ExitReason, HarnessEvent, Plan, RunEvent, Timeline, Topology, names,
};
use ordeal_runner::{LogTimes, RunDir};

use super::symptoms::{Seen, Symptom};
use crate::node_logs::Life;
use crate::{exceptions, stalls};

pub(super) enum Violation {
    /// It has ended a thread of this node.
    Exception {
        node: String,
        line: String,
        was_mostly_stalled: bool,
    },
    Late {
        promised_ms: u64,
    },
    StuckAgain,
}

impl Violation {
    pub(super) fn is_time_bound(&self) -> bool {
        !matches!(self, Violation::Exception { was_mostly_stalled: false, .. })
    }
}

/// Why a symptom is no violation, in the order in which they apply. The README has the same list.
#[derive(Debug)]
pub(super) enum Reason {
    Unhealed { fault: String },
    Unclaimed { fault: String },
    DamagedMajority,
    Exited { node: String },
    Damaged { node: String },
    LastingError,
    RepeatedRequest,
    RepeatedWrite,
    Progress { node: String, sign: String },
    Stuck,
    NoPromise,
}

impl Reason {
    /// Whether the system had to recover, and neither a fault nor an exit explains why it has not.
    pub(super) fn leaves_system_suspect(&self) -> bool {
        use Reason::{Damaged, DamagedMajority, Exited, Unclaimed, Unhealed};
        !matches!(self, Unhealed { .. } | Unclaimed { .. } | DamagedMajority | Exited { .. } | Damaged { .. })
    }
}

/// A run after its healing.
pub(super) struct Healed<'a> {
    pub(super) dir: &'a RunDir,
    pub(super) plan: &'a Plan,
    pub(super) topology: &'a Topology,
    pub(super) events: &'a [Event],
    pub(super) timeline: Timeline,
    pub(super) times: LogTimes,
    pub(super) healed_ns: u64,
    /// Those of nodes come first, because they may explain the system's state.
    pub(super) symptoms: &'a [Symptom],
}

impl Healed<'_> {
    /// The symptoms that are violations or, without any, the reason to doubt the first.
    pub(super) fn decide(&self) -> Result<Vec<(&Symptom, Violation)>, Reason> {
        self.check_faults()?;
        let mut violations: Vec<(&Symptom, Violation)> = Vec::new();
        let mut first_reason = None;
        for symptom in self.symptoms {
            if symptom.node.is_none() && violations.iter().any(|(_, it)| !it.is_time_bound()) {
                continue;
            }
            match self.judge(symptom) {
                Ok(violation) => violations.push((symptom, violation)),
                Err(reason) => first_reason = first_reason.or(Some(reason)),
            }
        }
        match first_reason {
            Some(reason) if violations.is_empty() => Err(reason),
            _ => Ok(violations),
        }
    }

    fn judge(&self, symptom: &Symptom) -> Result<Violation, Reason> {
        self.check_exits(symptom)?;
        let mut nodes = match &symptom.node {
            Some(node) if self.is_damaged(node) => return Err(Reason::Damaged { node: node.clone() }),
            Some(node) => vec![node.clone()],
            // A node that is not ready explains the system's state better than an exception elsewhere.
            None if self.unready().next().is_some() => self.unready().collect(),
            None => (0..self.plan.all_nodes()).map(names::node).collect(),
        };
        nodes.retain(|node| !self.is_damaged(node));
        let mut suspects = nodes.iter().filter(|node| symptom.stays && self.progress(node).is_none());
        if let Some((node, line)) = suspects.find_map(|it| Some((it.clone(), self.exception(it, symptom)?))) {
            let was_mostly_stalled = self.was_mostly_stalled(symptom);
            return Ok(Violation::Exception { node, line, was_mostly_stalled });
        }
        if let Some(promised_ms) = symptom.overdue_ms {
            return Ok(Violation::Late { promised_ms });
        }
        let progress = nodes.into_iter().find_map(|node| Some((self.progress(&node)?, node)));
        match (&symptom.seen, progress) {
            (Seen::NoService { error, .. } | Seen::NoWrite { error }, _)
                if error.as_deref().is_some_and(|error| ErrorKind::of(error).is_lasting()) =>
            {
                Err(Reason::LastingError)
            }
            (Seen::RefusedWrite { is_use_case: true, .. }, _) => Err(Reason::RepeatedRequest),
            (Seen::RefusedWrite { .. }, _) => Err(Reason::RepeatedWrite),
            (_, Some((sign, node))) => Err(Reason::Progress { node, sign }),
            _ if !self.is_stuck(symptom) => Err(Reason::NoPromise),
            _ if self.plan.settings.stuck_before == Some(true) => Ok(Violation::StuckAgain),
            _ => Err(Reason::Stuck),
        }
    }

    /// Whether a member is stuck after faults that the system claims to survive.
    pub(super) fn has_stuck_member(&self) -> bool {
        self.check_faults().is_ok() && self.symptoms.iter().any(|symptom| self.is_stuck(symptom))
    }

    /// Whether a member runs, but stays useless and makes no progress while a majority serves and accepts a write.
    fn is_stuck(&self, symptom: &Symptom) -> bool {
        let Some(node) = symptom.node.as_ref().filter(|node| !self.is_damaged(node)) else { return false };
        let events = || self.events.iter().filter_map(RunEvent::of);
        symptom.stays
            && self.symptoms.iter().all(|symptom| symptom.node.is_some())
            && 2 * self.symptoms.len() < self.plan.all_nodes()
            && events().any(|it| matches!(it, RunEvent::FinalWrite { error: None, .. }))
            && events().any(|it| matches!(it, RunEvent::NoGrowth { nodes, .. } if nodes.contains(node)))
            && Life::last(self.events, node, symptom.index).is_some_and(|life| life.ended.is_none())
            && self.progress(node).is_none()
    }

    /// What showed that the node was making progress when the run stopped waiting.
    pub(super) fn progress(&self, node: &str) -> Option<String> {
        self.events.iter().rev().find_map(|event| match RunEvent::of(event)? {
            RunEvent::StillProgressing { node: progressing, sign } if progressing == node => Some(sign),
            _ => None,
        })
    }

    fn is_damaged(&self, node: &str) -> bool {
        is_damaged(&self.timeline, node)
    }

    fn check_faults(&self) -> Result<(), Reason> {
        check_faults(self.plan, self.topology, self.events, &self.timeline)
    }

    /// Checks that no node has exited for good, which is for `crashes` to judge, or was killed from outside.
    fn check_exits(&self, symptom: &Symptom) -> Result<(), Reason> {
        for event in self.events.iter().filter(|it| it.time >= self.healed_ns && it.index <= symptom.index) {
            let Some(HarnessEvent::NodeExited(exit)) = HarnessEvent::of(event) else { continue };
            let role = names::index(&exit.node).and_then(|node| self.topology.role_of(node));
            let is_restarted = role.is_some_and(|role| role.restart.covers(exit.code()));
            if exit.status == Some(ExitReason::KILLED) || !is_restarted {
                return Err(Reason::Exited { node: exit.node });
            }
        }
        Ok(())
    }

    /// The exception that has ended a thread of the node in its current life, or its process each time that it was
    /// started after the healing.
    fn exception(&self, node: &str, symptom: &Symptom) -> Option<String> {
        // A request may fail, or a program exit to be restarted, until another one that it needs is back.
        if self.unready().any(|other| self.role(&other) != self.role(node)) {
            return None;
        }
        let lives = Life::all(self.events, node, symptom.index);
        let printed = |life: &Life<'_>| life.printed(self.dir, &self.times);
        exceptions::ended_thread(&printed(lives.first()?)).or_else(|| {
            let ended = lives.iter().take(2).find(|life| life.ended.is_some())?;
            let began_after_healing = symptom.node.is_some() && ended.started.time >= self.healed_ns;
            if began_after_healing { exceptions::ended_process(&printed(ended)) } else { None }
        })
    }

    /// The nodes that were not ready in time.
    fn unready(&self) -> impl Iterator<Item = String> {
        self.events.iter().filter_map(|event| match HarnessEvent::of(event)? {
            HarnessEvent::NodeNotReady { node, .. } => Some(node),
            _ => None,
        })
    }

    fn role(&self, node: &str) -> Option<&str> {
        Some(&self.topology.role_of(names::index(node)?)?.name)
    }

    /// Whether the harness stalled for half of the time in which the node could have shown that it works.
    fn was_mostly_stalled(&self, symptom: &Symptom) -> bool {
        let mut stalls = stalls::all(self.events);
        stalls.retain(|stall| (self.healed_ns..=symptom.time_ns).contains(&stall.end));
        let stalled_ns = stalls.iter().map(|stall| stall.end - stall.start).fold(0, u64::saturating_add);
        stalled_ns > symptom.time_ns.saturating_sub(self.healed_ns) / 2
    }
}

fn is_damaged(timeline: &Timeline, node: &str) -> bool {
    timeline.injections.iter().any(|fault| fault.effects.may_affect(Effect::DataDamaged, node))
}

/// Checks that all faults were healed, and that the system claims to survive them.
pub(super) fn check_faults(
    plan: &Plan,
    topology: &Topology,
    events: &[Event],
    timeline: &Timeline,
) -> Result<(), Reason> {
    for event in events {
        if let Some(HarnessEvent::Healed(report)) = HarnessEvent::of(event)
            && report.error.is_some()
        {
            return Err(Reason::Unhealed { fault: report.fault });
        }
    }
    let unclaimed = plan.settings.unclaimed.as_deref().unwrap_or_default();
    let is_handled = plan.settings.damage == Some(Damage::Handled);
    for fault in &timeline.injections {
        if unclaimed.contains(&fault.fault) || fault.effects.has(Effect::DataDamaged) && !is_handled {
            return Err(Reason::Unclaimed { fault: fault.fault.clone() });
        }
    }
    let all = Vec::from_iter(0..plan.all_nodes());
    let roles = topology.roles();
    for nodes in roles.iter().map(|role| &role.nodes).chain(roles.is_empty().then_some(&all)) {
        let damaged = nodes.iter().filter(|&&node| is_damaged(timeline, &names::node(node))).count();
        if damaged > 0 && 2 * damaged >= nodes.len() {
            return Err(Reason::DamagedMajority);
        }
    }
    Ok(())
}
