//! Judges a promised failover: while one node is away, writes stop for no longer than the promised time.
//!
//! Silence proves nothing. Clients must have tried for all that time, and have failed after it at every node that is
//! left. If all nodes accept writes in the healthy system, the failover must also reach the clients of each one.
//! Only errors count against a lock, because dead sessions may hold all locks for long.

mod absences;
#[cfg(test)]
pub(crate) mod tests;

use ordeal_checkers::at_time;
use ordeal_core::rules::{Cause, CheckerRules, Excuse, Ground, Rule};
use ordeal_core::sorting::sort_by_number;
use ordeal_core::{
    Anomaly, Checker, Event, EventKind, Finding, HarnessEvent, Intake, Marks, Message, Operation, Plan,
    Timeline, Topology, Verdict, Workload, names,
};
use ordeal_workloads::may_be_contended;

use self::absences::Absence;
use crate::checking::streaming;
use crate::untried::primaries;
use crate::words::seconds;

const NAME: &str = "failover";
pub(crate) const LATE: &str = "late-failover";
/// So many writes must fail after the promised time. A single one may only have met a stale connection.
const LATE_WRITES_MIN: usize = 3;
const MS: u64 = 1_000_000;

const FAILS_OVER: Rule = Rule {
    sentence: "Without one node, writes succeed again within `failover`",
    anomalies: &[LATE],
    causes: &[Cause::Plain("no node takes over, or a client or proxy keeps waiting for the lost node")],
    evidence: "lost node(s)",
};
pub(crate) const RULES: CheckerRules = CheckerRules::new(NAME, &[]).with_optional(&[FAILS_OVER]);

const MAYBE_HELD: Ground =
    Ground::Undecidable("Some were refused or timed out, so the locks may have been held");
const TOO_FEW: Ground =
    Ground::Undecidable("Too few writes failed after the promised time to prove that; try a longer fault");

/// What must have happened after the promised time.
#[derive(Clone, Copy)]
enum Evidence {
    /// Several writes have failed, at every node that is left.
    Proof,
    /// One write has not succeeded.
    Suspicion,
}

/// `None` if the plan promises no failover, or has no faults.
pub(crate) fn checker<'a>(plan: &Plan, workload: &'a dyn Workload) -> Option<Box<dyn Checker + 'a>> {
    let promised_ms = plan.settings.failover_ms?;
    if plan.faults.is_empty() {
        return None;
    }
    let may_refuse = workload.properties(plan).may_refuse;
    let nodes = plan.nodes;
    let only_primary_answers = plan.only_primary_answers();
    Some(streaming(NAME, move || Observed {
        workload,
        promised_ms,
        may_refuse,
        nodes,
        only_primary_answers,
        events: Vec::new(),
        primaries: Vec::new(),
        writes: Vec::new(),
    }))
}

struct Observed<'a> {
    workload: &'a dyn Workload,
    promised_ms: u64,
    /// Whether a working system may refuse all writes for long, as while dead sessions hold all locks.
    may_refuse: bool,
    /// The number of initial members.
    nodes: usize,
    only_primary_answers: bool,
    /// Those of the harness.
    events: Vec<Event>,
    /// Each change of the primaries, with its time.
    primaries: Vec<(u64, Vec<String>)>,
    writes: Vec<Write>,
}

struct Write {
    from_ns: u64,
    to_ns: u64,
    index: u64,
    /// The node that was asked; `None` if the client chooses it.
    node: Option<u16>,
    is_ok: bool,
    /// Whether it succeeded, or may have met a lock that was held.
    is_answered: bool,
}

impl Write {
    fn is_at(&self, node: &str) -> bool {
        self.node.map(usize::from) == names::index(node)
    }
}

/// Whose writes are judged together.
#[derive(Clone, Copy)]
enum Clients<'a> {
    All,
    Of(&'a str),
}

impl Clients<'_> {
    fn have_sent(self, write: &Write) -> bool {
        match self {
            Clients::All => true,
            Clients::Of(node) => write.is_at(node),
        }
    }
}

impl Intake for Observed<'_> {
    fn take(&mut self, op: &Operation<'_>) {
        let Some(end) = op.complete else { return };
        if self.workload.is_write(op.f(), op.input()) && !end.error_kind().is_of_client() {
            let node = op.invoke.node.as_deref().and_then(names::index).map(|node| node as u16);
            let is_ok = end.kind == EventKind::Ok;
            self.writes.push(Write {
                from_ns: op.invoke.time,
                to_ns: end.time,
                index: op.invoke.index,
                node,
                is_ok,
                is_answered: is_ok || self.may_refuse && may_be_contended(end),
            });
        }
    }

    fn mark(&mut self, event: &Event) {
        self.primaries.extend(primaries(std::slice::from_ref(event)));
        self.events.push(event.clone());
    }

    fn finish(mut self: Box<Self>) -> Finding {
        sort_by_number(&mut self.writes, |write| write.to_ns);
        let timeline = Timeline::of(&self.events);
        let mut absences = absences::all(&timeline, &self.events);
        absences.retain(|absence| self.was_whole(absence));
        let writers = self.writers(&timeline);
        let mut anomalies = Vec::new();
        let mut unproved = Vec::new();
        let mut passed = 0;
        for absence in &absences {
            let others = writers.iter().filter(|node| *node != absence.node).map(|node| Clients::Of(node));
            let mut groups = vec![Clients::All];
            groups.extend(others.filter(|clients| self.were_served(*clients, absence.calm_ns, absence)));
            let late = |evidence| groups.iter().find_map(|clients| self.late(absence, *clients, evidence));
            match late(Evidence::Proof) {
                Some(anomaly) => anomalies.push(anomaly),
                None => unproved.extend(late(Evidence::Suspicion)),
            }
            passed += usize::from(groups.iter().all(|clients| self.has_failed_over(absence, *clients)));
        }
        let summary = format!("{passed} in time, {} late", anomalies.len());
        let verdict = if anomalies.is_empty() { Verdict::Valid } else { Verdict::Invalid };
        let finding = Finding { anomalies, ..Finding::new(NAME, verdict, summary) };
        let finding = match passed {
            0 => finding.not_tested(&FAILS_OVER, "no fault took just one node from a working system, and lasted until a failover had or must have ended"),
            _ => finding.tested(&FAILS_OVER, passed),
        };
        let ground = if self.may_refuse { MAYBE_HELD } else { TOO_FEW };
        finding.excusing(&RULES, &FAILS_OVER, &Excuse::of(&unproved, ground))
    }
}

impl Observed<'_> {
    /// The writes that ended in this period.
    fn between(&self, from_ns: u64, to_ns: u64) -> &[Write] {
        let position = |ns| self.writes.partition_point(|write| write.to_ns < ns);
        &self.writes[position(from_ns)..position(to_ns.max(from_ns))]
    }

    /// The nodes that clients are bound to.
    fn asked(&self) -> Vec<String> {
        let topology = Topology::of(&self.events);
        let serving = if topology.client_routes() { Vec::new() } else { topology.serving(self.nodes) };
        serving.into_iter().map(names::node).collect()
    }

    /// The same if each has acknowledged a write before the first fault; otherwise none.
    fn writers(&self, timeline: &Timeline) -> Vec<String> {
        let healthy = self.between(0, timeline.injections.first().map_or(0, |fault| fault.from_ns));
        let has_written = |node: &String| healthy.iter().any(|write| write.is_ok && write.is_at(node));
        let asked = self.asked();
        if !self.only_primary_answers && asked.iter().all(has_written) { asked } else { Vec::new() }
    }

    /// Whether a write of these clients was acknowledged between this time and the absence.
    fn were_served(&self, clients: Clients<'_>, since_ns: u64, absence: &Absence<'_>) -> bool {
        self.between(since_ns, absence.fault.from_ns).iter().any(|it| it.is_ok && clients.have_sent(it))
    }

    /// Whether the system had got over the faults before, as far as the history tells.
    fn was_whole(&self, absence: &Absence<'_>) -> bool {
        let is_back =
            |(node, since_ns): &(String, u64)| self.were_served(Clients::Of(node), *since_ns, absence);
        // A former primary that has not resigned yet cannot take over.
        let mut counts =
            self.primaries.iter().filter(|it| it.0 <= absence.fault.in_force_ns).map(|it| it.1.len());
        let has_former_primary = counts.next().is_some_and(|usual| counts.next_back() > Some(usual));
        self.were_served(Clients::All, absence.calm_ns, absence)
            && absence.restarted.iter().all(is_back)
            && !has_former_primary
    }

    /// The nodes that became primary in the absence, in place of the lost one.
    fn successors(&self, absence: &Absence<'_>) -> Vec<String> {
        let last_before =
            |ns: u64| self.primaries.iter().rfind(|(at_ns, _)| *at_ns <= ns).map_or(&[][..], |it| &it.1);
        let old = last_before(absence.fault.in_force_ns);
        let was_primary = old.iter().any(|node| node == absence.node);
        last_before(absence.to_ns).iter().filter(|node| was_primary && !old.contains(node)).cloned().collect()
    }

    /// Whether nobody says who leads, and the run has taken the lost node for the leader: it is the last that a step tried.
    fn has_lost_guessed_leader(&self, absence: &Absence<'_>) -> bool {
        let later = self.events.iter().filter(|event| event.time >= absence.fault.from_ns);
        let mut steps = later.filter_map(|event| {
            let HarnessEvent::Inject { fault, args } = HarnessEvent::of(event)? else { return None };
            let Marks { stage, leader_among, .. } = Marks::of(&args);
            Some((fault, stage, leader_among))
        });
        let own = steps.next().filter(|(.., candidates)| !candidates.is_empty());
        let next = steps.find(|(.., candidates)| !candidates.is_empty());
        self.primaries.iter().all(|(_, nodes)| nodes.is_empty()) && own.is_some() && own != next
    }

    /// Whether writes never stopped for longer than promised, although they could have.
    fn has_failed_over(&self, absence: &Absence<'_>, clients: Clients<'_>) -> bool {
        let from_ns = absence.fault.in_force_ns;
        let acknowledged = self
            .between(from_ns, absence.to_ns)
            .iter()
            .filter(|write| write.is_ok && clients.have_sent(write));
        let times_ns = Vec::from_iter([from_ns].into_iter().chain(acknowledged.clone().map(|it| it.to_ns)));
        let last_ns = times_ns[times_ns.len() - 1];
        let is_in_time = |from_ns: u64, to_ns: u64| to_ns - from_ns <= self.promised_ms * MS;
        let end_ns = absence.to_ns.min(self.writes.last().map_or(0, |write| write.to_ns)).max(last_ns);
        times_ns.windows(2).all(|pair| is_in_time(pair[0], pair[1]))
            && is_in_time(last_ns, end_ns)
            && acknowledged.into_iter().any(|write| write.from_ns > from_ns && !write.is_at(absence.node))
            && (!is_in_time(from_ns, end_ns)
                || !self.successors(absence).is_empty()
                || self.has_lost_guessed_leader(absence))
    }

    /// The first time in the absence in which writes have failed for longer than promised.
    fn late(&self, absence: &Absence<'_>, clients: Clients<'_>, evidence: Evidence) -> Option<Anomaly> {
        let is_served = |write: &Write| match evidence {
            Evidence::Proof => write.is_answered,
            Evidence::Suspicion => write.is_ok,
        };
        let from_ns = absence.fault.in_force_ns;
        let mut left = match clients {
            Clients::All => self.asked(),
            Clients::Of(node) => vec![node.to_owned()],
        };
        left.retain(|node| node != absence.node);
        let writes =
            Vec::from_iter(self.between(from_ns, absence.to_ns).iter().filter(|it| clients.have_sent(it)));
        let mut acknowledged_ns = from_ns;
        writes.split_inclusive(|write| is_served(write)).find_map(|writes| {
            let since_ns = std::mem::replace(&mut acknowledged_ns, writes.last()?.to_ns);
            let failed = || {
                writes
                    .iter()
                    .copied()
                    .filter(|it| !is_served(it) && it.from_ns >= since_ns && !it.is_at(absence.node))
            };
            let first = failed().min_by_key(|write| write.from_ns)?;
            let (start_ns, writes_min, nodes) = match evidence {
                Evidence::Proof => (first.from_ns, LATE_WRITES_MIN, &left[..]),
                Evidence::Suspicion => (since_ns, 1, &[][..]),
            };
            let late = Vec::from_iter(failed().filter(|it| it.from_ns > start_ns + self.promised_ms * MS));
            let is_everywhere = nodes.iter().all(|node| late.iter().any(|write| write.is_at(node)));
            (late.len() >= writes_min && is_everywhere).then(|| self.anomaly(absence, clients, first, &late))
        })
    }

    fn anomaly(
        &self,
        absence: &Absence<'_>,
        clients: Clients<'_>,
        first: &Write,
        late: &[&Write],
    ) -> Anomaly {
        let last = late[late.len() - 1];
        let lasted = seconds((last.to_ns - first.from_ns) / MS);
        let place = match clients {
            Clients::All => String::new(),
            Clients::Of(node) => format!(" at {node}"),
        };
        let mut message = Message::new(format!(
            "No write succeeded{place} for {lasted} after `{}` took {} away{}, although `failover` promises {} s.",
            absence.fault.fault,
            absence.node,
            at_time(absence.fault.in_force_ns),
            self.promised_ms as f64 / 1e3
        ));
        if let Some(successor) = self.successors(absence).first() {
            message.push(format!("{successor} had taken over, but that did not reach the clients."));
        }
        let late = Anomaly::new(LATE, message, vec![first.index, last.index]);
        let mut anomaly = Anomaly { node: Some(absence.node.to_owned()), ..late }
            .lasting(first.from_ns / MS, last.to_ns / MS)
            .blaming(last.index)
            .marking(format!("no write for {lasted}; the limit is {}", seconds(self.promised_ms)))
            .time_bound();
        anomaly.alternatives.push(
            "If writes only take longer while a node is away, raise `--op-timeout`. If their errors are right answers, \
             such as \"sold out\", let the client report them as `ok`."
                .to_owned(),
        );
        anomaly
    }
}
