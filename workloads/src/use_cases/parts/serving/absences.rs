//! Service without some nodes: while they are killed, paused or cut off from all others, and no other fault is active.
//!
//! Each other node must serve each kind of request, and each object must be served somewhere. Only what the system had
//! served before is required. An adjustment under a lease may also wait for that lease to expire.
//!
//! A lock that is refused, or whose request times out, may be held. So only other errors are a violation, and a time
//! without grants that has such requests is excused.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use ordeal_core::rules::{Cause, CheckerRules, Excuse, Ground, Rule};
use ordeal_core::text::count;
use ordeal_core::{
    AvailabilityRequirement, Checker, Effect, Event, Finding, History, Injection, Operation, Plan, Timeline,
    Topology, Verdict, Workload, judge_operations, names,
};

use super::{NS_PER_MS, Request, SERVING, Stream, may_be_contended, requests};
use crate::checking::report::{Report, ended_ns, name_of, node};

pub(crate) const WITHOUT_A_MINORITY: Rule = Rule {
    sentence: "Without a minority, the other nodes serve within `serve-ms`",
    anomalies: &["stopped-serving"],
    causes: &[Cause::Plain("a request waits for more nodes than a majority, or for a certain one")],
    evidence: "fault(s) on a minority",
};

pub(crate) const RULES: CheckerRules = CheckerRules::new(SERVING, &[]).with_optional(&[WITHOUT_A_MINORITY]);

/// An object has the rule only because the user has promised it.
const PROMISED: CheckerRules = RULES.with_main(&[WITHOUT_A_MINORITY]);

const MAYBE_HELD: Ground = Ground::Undecidable(
    "Some were refused or timed out, so the locks may have been held. If a lost client keeps its lock for that long, \
     raise `serve-ms`",
);
const NOT_ASKED: Ground =
    Ground::Undecidable("A node that no client has asked may have served them; raise `--concurrency`");

pub(crate) const LEASE_EXPIRES: Rule = Rule {
    sentence: "The lease is free within `serve-ms` after an adjusting node is lost",
    anomalies: &["lease-not-taken-over"],
    causes: &[Cause::Plain("a lease never expires, or only its holder can release it")],
    evidence: "node(s) lost during an adjustment",
};

/// The checker.
pub(crate) struct Absences<'a> {
    workload: &'a dyn Workload,
    requirement: AvailabilityRequirement,
    rule: Rule,
    plan: Plan,
    select: fn(&mut Vec<Operation<'_>>),
}

/// A time in which some nodes are away, and nothing else is wrong.
struct Absence {
    nodes: Vec<usize>,
    /// When the fault began.
    from_ns: u64,
    period: Range<u64>,
    /// A clock that was ahead may have left an expiry time in the future.
    follows_wrong_clock: bool,
}

impl Absence {
    fn includes(&self, node: &str) -> bool {
        names::index(node).is_some_and(|node| self.nodes.contains(&node))
    }

    fn in_words(&self) -> String {
        format!("without {}", names::list(&self.nodes))
    }
}

impl Checker for Absences<'_> {
    fn name(&self) -> String {
        SERVING.to_owned()
    }

    fn check(&self, history: &History) -> Finding {
        judge_operations(SERVING, history, |mut operations| {
            (self.select)(&mut operations);
            let judge = |is_served: &dyn Fn(&Event) -> Option<bool>| {
                self.judge(history, &requests(self.workload, &self.requirement, &operations, is_served))
            };
            if !self.workload.properties(&self.plan).may_refuse {
                return judge(&|end| self.requirement.is_served(end));
            }
            let [by_grants, by_answers] = [false, true].map(|is_served| {
                judge(&|end| {
                    if may_be_contended(end) { Some(is_served) } else { self.requirement.is_served(end) }
                })
            });
            if by_grants.verdict != Verdict::Invalid {
                return by_grants;
            }
            by_answers.excusing(&PROMISED, &self.rule, &Excuse::of(&by_grants.anomalies, MAYBE_HELD))
        })
    }
}

impl<'a> Absences<'a> {
    /// `None` if the plan requires nothing.
    pub(crate) fn of(workload: &'a dyn Workload, plan: &Plan, rule: Rule) -> Option<Self> {
        Some(Absences {
            workload,
            requirement: workload.properties(plan).availability?,
            rule,
            plan: plan.clone(),
            select: |_| {},
        })
    }

    /// Judges only the operations that this function keeps.
    pub(crate) fn selecting(self, select: fn(&mut Vec<Operation<'_>>)) -> Self {
        Absences { select, ..self }
    }

    pub(crate) fn boxed(self) -> Box<dyn Checker + 'a> {
        Box::new(self)
    }

    fn judge(&self, history: &History, requests: &[Request<'_>]) -> Finding {
        let timeline = Timeline::of(&history.events);
        let topology = Topology::of(&history.events);
        // The plan of a history file has no size.
        let serving = BTreeSet::from_iter(requests.iter().map(|it| node(&it.op))).len().max(self.plan.nodes);
        let away_max = self.requirement.during.away_max(serving);
        let mut report = Report::default();
        let mut not_asked = Excuse::new(NOT_ASKED);
        let mut decided = Vec::new();
        let mut undecided = Vec::new();
        let mut takeovers = 0;
        for fault in &timeline.injections {
            let Some(absence) = self.absence(fault, &timeline, &topology, requests) else { continue };
            if !self.requirement.during.covers(&absence.nodes, serving, &topology) {
                continue;
            }
            if !self.serves(&absence, timeline.injections[0].from_ns, requests, &mut report, &mut not_asked) {
                undecided.extend(absence.nodes);
                continue;
            }
            takeovers += usize::from(self.takes_over(&absence, requests, &mut report));
            decided.push(absence.nodes);
        }
        let chances = decided.iter().filter(|nodes| nodes.len() >= away_max).count();
        undecided.retain(|node| !decided.iter().any(|nodes| nodes.contains(node)));
        let mut finding =
            report.finding(SERVING, format!("served during {}", count(chances, "fault")), false);
        if away_max == 0 {
            let why = "`serve-ms` needs at least three nodes that serve clients; add nodes, or promise `serve-ms=none`";
            return if self.requirement.is_derived { finding.not_tested(&self.rule, why) } else { finding };
        }
        finding = match undecided.first() {
            Some(&node) => {
                let why = format!("each fault on {} ended before the others served", names::node(node));
                finding.not_tested(&self.rule, &format!("{why}; a longer one would decide it"))
            }
            None if chances == 0 => {
                let why = format!("no single fault stopped or cut off {}", count(away_max, "node"));
                finding.not_tested(&self.rule, &format!("{why}; run the stage `availability`"))
            }
            None => finding.tested(&self.rule, chances).independent(&self.rule, &[LEASE_EXPIRES]),
        };
        let rules = if self.requirement.is_derived { PROMISED } else { RULES };
        finding = finding.excusing(&rules, &self.rule, &not_asked);
        if self.requirement.lease.is_some() { finding.tested(&LEASE_EXPIRES, takeovers) } else { finding }
    }

    /// The part of a fault in which the other nodes have no excuse.
    fn absence(
        &self,
        fault: &Injection,
        timeline: &Timeline,
        topology: &Topology,
        requests: &[Request<'_>],
    ) -> Option<Absence> {
        let is_claimed = !self.plan.settings.unclaimed.iter().flatten().any(|kind| *kind == fault.fault);
        if !fault.proved || !is_claimed {
            return None;
        }
        let mut absence = Absence {
            nodes: away(fault, self.plan.nodes, topology)?,
            from_ns: fault.from_ns,
            period: fault.in_force_ns..fault.healing_ns,
            follows_wrong_clock: false,
        };
        for other in timeline.injections.iter().filter(|other| other.id != fault.id) {
            if other.from_ns > fault.from_ns {
                absence.period.end = absence.period.end.min(other.from_ns);
            } else if other.effects.has_any(&[Effect::DataDamaged, Effect::Joins, Effect::Leaves]) {
                return None;
            } else {
                absence.period.start = absence.period.start.max(other.to_ns);
                absence.follows_wrong_clock |= other.effects.has(Effect::ClockWrong);
            }
        }
        // A node that was down counts again once it has served. One that need not serve gets its time to start.
        for stop in timeline.outages().iter().filter(|stop| stop.down && stop.from_ns < absence.period.end) {
            let index = names::index(&stop.node)?;
            let back_ns = if absence.nodes.contains(&index) {
                0
            } else if !self.requirement.at_any_node && topology.role_of(index).is_none_or(|role| role.clients)
            {
                let later = &requests[requests.partition_point(|it| it.op.invoke.time < stop.to_ns)..];
                ended_ns(&later.iter().find(|it| it.is_served && node(&it.op) == stop.node)?.op)
            } else if stop.to_ns == u64::MAX && stop.from_ns < timeline.injections[0].from_ns {
                // A job that has run once.
                0
            } else {
                stop.to_ns.saturating_add(self.plan.ready_timeout_ms * NS_PER_MS)
            };
            absence.period.start = absence.period.start.max(back_ns);
        }
        (!absence.period.is_empty()).then_some(absence)
    }

    /// Whether the other nodes have served every kind of request. Reports the first gap that is too long.
    fn serves(
        &self,
        absence: &Absence,
        first_fault_ns: u64,
        requests: &[Request<'_>],
        report: &mut Report,
        not_asked: &mut Excuse,
    ) -> bool {
        let limit_ms = self.requirement.within_ms;
        let mut serves = true;
        for (position, (kind, _)) in self.requirement.kinds.iter().enumerate() {
            let of_kind = || requests.iter().filter(|it| it.kind == *kind);
            let earlier = of_kind().filter(|it| it.is_served && ended_ns(&it.op) < absence.period.start);
            let known_keys = BTreeSet::from_iter(earlier.map(|it| name_of(&it.op)));
            let so_far = of_kind().filter(|it| it.op.invoke.time < absence.period.end);
            let asked = BTreeSet::from_iter(so_far.map(|it| it.op.invoke.node.as_deref()));
            // A load may have no reads.
            if self.requirement.is_derived && position > 0 && asked.is_empty() {
                continue;
            }
            let healthy = of_kind().filter(|it| it.is_served && ended_ns(&it.op) < first_fault_ns);
            let have_all_served =
                asked == BTreeSet::from_iter(healthy.map(|it| it.op.invoke.node.as_deref()));
            // Without a contract, only the healthy system shows whether each node accepts these requests.
            let is_per_node =
                !self.requirement.at_any_node && (have_all_served || !self.requirement.is_derived);
            // If one node suffices, it may be the one that nobody has asked.
            let is_conclusive = is_per_node || asked.contains(&None) || asked.len() >= self.plan.nodes;
            let mut by_node = BTreeMap::<_, Vec<_>>::new();
            let mut by_key = BTreeMap::<_, Vec<_>>::new();
            for request in of_kind().filter(|it| self.is_sent_to_others(it, absence)) {
                let place = if is_per_node { format!(" at {}", node(&request.op)) } else { String::new() };
                by_node.entry(format!("{kind}{place}")).or_default().push(request);
                // All requests for a rare key may reach standbys, and its state may let all conditional ones fail.
                if let Some(key) = known_keys.get(&name_of(&request.op))
                    && is_per_node
                    && !self.requirement.conditional.contains(&request.op.f())
                {
                    by_key.entry(format!("{kind} for {key}")).or_default().push(request);
                }
            }
            let judged =
                |(what, requests): (String, Vec<_>)| (what, Stream::of(&requests, &absence.period, limit_ms));
            let at_nodes = Vec::from_iter(by_node.into_iter().map(judged));
            // If one node suffices, the others go on refusing until the end.
            let is_decided = !is_per_node || at_nodes.iter().all(|(_, it)| it.is_decided);
            serves &= is_decided && at_nodes.iter().any(|(_, it)| it.is_served);
            for (what, stream) in at_nodes.into_iter().chain(by_key.into_iter().map(judged)) {
                if let Some(gap) = stream.gaps.first()
                    && !known_keys.is_empty()
                {
                    let found = gap.anomaly(&self.rule, &what, &absence.in_words(), limit_ms);
                    if is_conclusive {
                        report.add(found);
                    } else {
                        not_asked.note(|| found.message.headline().to_owned());
                    }
                    return false;
                }
            }
        }
        serves
    }

    /// Whether the lost node may have held the lease, and another one has got it. Reports a lease that stays taken.
    fn takes_over(&self, absence: &Absence, requests: &[Request<'_>], report: &mut Report) -> bool {
        let Some((f, _)) = self.requirement.lease else { return false };
        let leased = || requests.iter().filter(|it| it.kind == f);
        if absence.follows_wrong_clock
            || !leased().any(|it| it.is_served && ended_ns(&it.op) < absence.period.start)
        {
            return false;
        }
        let limit_ms = self.requirement.longest_ms();
        let at_others = Vec::from_iter(leased().filter(|it| self.is_sent_to_others(it, absence)));
        let stream = Stream::of(&at_others, &absence.period, limit_ms);
        let what = format!("`{f}` requests");
        report.add_all(
            stream.gaps.first().map(|gap| gap.anomaly(&LEASE_EXPIRES, &what, &absence.in_words(), limit_ms)),
        );
        let was_interrupted = |it: &Request<'_>| {
            let is_finished = it.is_served && ended_ns(&it.op) < absence.period.end;
            absence.includes(node(&it.op))
                && (it.op.invoke.time..ended_ns(&it.op)).contains(&absence.from_ns)
                && !is_finished
        };
        stream.is_served && stream.is_decided && leased().any(was_interrupted)
    }

    fn is_sent_to_others(&self, request: &Request<'_>, absence: &Absence) -> bool {
        let node = request.op.invoke.node.as_deref();
        let is_reached = node.map_or(self.requirement.at_any_node, |node| !absence.includes(node));
        is_reached && absence.period.contains(&request.op.invoke.time)
    }
}

/// The nodes that a fault takes away; `None` if it does anything else, or also cuts links among the others.
fn away(fault: &Injection, serving: usize, topology: &Topology) -> Option<Vec<usize>> {
    let effects = &fault.effects;
    if effects.is_lasting() || effects.has_any(&[Effect::Restarted, Effect::Operated]) {
        return None;
    }
    let mut away =
        BTreeSet::from_iter(effects.nodes(Effect::Stopped).chain(effects.nodes(Effect::Suspended)));
    let cut = BTreeSet::from_iter(effects.links(Effect::LinkCut));
    if !cut.is_empty() {
        let nodes = BTreeSet::from_iter(cut.iter().map(|(from, _)| *from).filter(|end| *end != "clients"));
        let unreachable =
            |from: &&str| BTreeSet::from_iter(nodes.iter().copied().filter(|to| cut.contains(&(from, to))));
        away = nodes.iter().map(unreachable).min_by_key(BTreeSet::len)?;
        let all = serving.max(topology.roles().iter().map(|role| role.nodes.len()).sum());
        let is_whole = nodes.len() >= all && nodes.difference(&away).all(|node| unreachable(node) == away);
        if !is_whole || !cut.iter().all(|(from, to)| away.contains(from) || away.contains(to)) {
            return None;
        }
    }
    if away.is_empty() || !effects.all_nodes().is_subset(&away) {
        return None;
    }
    away.into_iter().map(names::index).collect()
}
