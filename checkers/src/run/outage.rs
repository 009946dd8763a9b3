//! Outages: how long clients could not use the system, in total and per fault.
//!
//! An operation counts as bad if it failed, got no answer, or took much longer than usual. A node is unavailable while
//! more than half of the operations that clients have in progress there are bad; the system is unavailable while more
//! than half of its nodes are. So a single dead node is no outage, and neither are the many quick errors it returns; a
//! leader election is. Apart from that, any time in which clients try and nothing succeeds is an outage, and so is any
//! time in which no read, or no write, succeeds.
//!
//! Time in which the harness itself keeps half of the nodes from working together does not count towards the limit.
//! Neither do operations that succeed slowly because of the latency that it adds to half of the nodes.
//!
//! The baseline is the load before the first fault, or else the time while no fault is active. If a function often
//! fails there (a compare-and-set), quick failures with the same errors do not count as bad.

use std::collections::BTreeSet;

use ordeal_core::rules::{Cause, CheckerRules, Excuse, Ground, Rule};
use ordeal_core::{
    Anomaly, Checker, Event, EventKind, FaultWindow, Finding, HarnessEvent, Intake, Operation, Phase,
    Timeline, Verdict, finding_names, sorting,
};
use serde_json::json;

use crate::finding::about::About;
use crate::finding::format::{ms, seconds};
use causes::by_fault;
use figures::{Baseline, error_class, figures};
use forced::forced;
use gaps::gaps;
use slices::Slices;
use spans::{Span, length, longest, merged, overlap, without};
use thinning::Thinning;
use timing::{OpTiming, Scope};

mod causes;
mod figures;
mod forced;
mod gaps;
mod sentence;
mod slices;
mod spans;
mod startup;
#[cfg(test)]
mod tests;
mod thinning;
mod timing;

/// Registry entry.
pub(crate) const ABOUT: About = About {
    name: finding_names::OUTAGE,
    about: "how long clients could not use the system, by fault; invalid beyond --max-outage",
};

const SHORT: Rule = Rule {
    sentence: "No outage lasts longer than --max-outage",
    anomalies: &["outage-too-long"],
    causes: &[Cause::Plain("a failure is detected late, or the election takes long")],
    evidence: "operation(s)",
};
pub(crate) const RULES: CheckerRules = CheckerRules::new(ABOUT.name, &[]).with_optional(&[SHORT]);

const FORCED: Ground =
    Ground::Allowed("Faults left no working majority, or slowed the operations, which `--max-outage` allows");

/// The number of bad operations cited for an outage.
const CITED_MAX: usize = 3;

/// Measures outages, and checks them against a limit if there is one.
#[derive(Clone, Copy, Debug, Default)]
pub struct Outage {
    limit_ms: Option<u64>,
    op_timeout_ms: Option<u64>,
    ignores_latency: bool,
}

impl Outage {
    /// Without a limit it only measures; with one, a longer outage is a violation.
    pub fn new(limit_ms: Option<u64>) -> Self {
        Outage { limit_ms, ..Outage::default() }
    }

    /// Excuses the time in which injected latency makes operations exceed this timeout. 0 means none.
    #[must_use]
    pub fn with_op_timeout_ms(self, timeout_ms: u64) -> Self {
        Outage { op_timeout_ms: (timeout_ms > 0).then_some(timeout_ms), ..self }
    }

    /// Whether an operation that succeeds is good, however long it takes.
    #[must_use]
    pub fn ignoring_latency(self, ignores_latency: bool) -> Self {
        Outage { ignores_latency, ..self }
    }

    /// Also measures the operations that are reads, and all others separately.
    pub fn with_reads_where(self, is_read: impl Fn(&Operation<'_>) -> bool + Send + Sync) -> impl Checker {
        ReadsAndWrites { outage: self, is_read }
    }
}

struct ReadsAndWrites<F> {
    outage: Outage,
    is_read: F,
}

impl<F: Fn(&Operation<'_>) -> bool + Send + Sync> Checker for ReadsAndWrites<F> {
    fn name(&self) -> String {
        ABOUT.name.to_owned()
    }

    fn intake(&self) -> Option<Box<dyn Intake + '_>> {
        Some(Box::new(AvailabilityLog::new(self.outage, &self.is_read)))
    }
}

impl Checker for Outage {
    fn name(&self) -> String {
        ABOUT.name.to_owned()
    }

    fn intake(&self) -> Option<Box<dyn Intake + '_>> {
        Some(Box::new(AvailabilityLog::new(*self, &|_| false)))
    }
}

/// The outages of one scope.
struct Measured {
    scope: Scope,
    outages: Vec<Span>,
    /// For each outage, the parts that no fault forced.
    counted: Vec<Vec<Span>>,
}

struct AvailabilityLog<'c> {
    limit_ms: Option<u64>,
    op_timeout_ns: u64,
    ignores_latency: bool,
    events: Vec<Event>,
    operations: Vec<OpTiming>,
    thinning: Thinning,
    is_read: &'c dyn Fn(&Operation<'_>) -> bool,
    functions: Vec<String>,
    nodes: Vec<String>,
}

/// The index of a name in a short list; adds it if it is missing.
fn place(names: &mut Vec<String>, name: &str) -> u16 {
    let known = names.iter().position(|known| known == name);
    known.unwrap_or_else(|| {
        names.push(name.to_owned());
        names.len() - 1
    }) as u16
}

impl Intake for AvailabilityLog<'_> {
    fn take(&mut self, op: &Operation<'_>) {
        let timing = OpTiming {
            from_ns: op.invoke.time,
            to_ns: op.complete.map_or(u64::MAX, |end| end.time),
            process: op.process() as u32,
            starts_client: false,
            counts_from_ns: op.invoke.time,
            index: op.invoke.index,
            f: place(&mut self.functions, op.f()),
            node: place(&mut self.nodes, op.invoke.node.as_deref().unwrap_or_default()),
            kind: op.kind(),
            error: op.complete.and_then(|end| end.error.as_deref()).map_or(0, error_class),
            is_read: (self.is_read)(op),
            weight: 1,
        };
        // A verdict rests on all operations.
        match self.limit_ms {
            Some(_) => self.operations.push(timing),
            None => self.thinning.add(&mut self.operations, timing),
        }
    }

    fn mark(&mut self, event: &Event) {
        self.events.push(event.clone());
    }

    fn finish(self: Box<Self>) -> Finding {
        self.conclude()
    }
}

impl<'c> AvailabilityLog<'c> {
    fn new(outage: Outage, is_read: &'c dyn Fn(&Operation<'_>) -> bool) -> Self {
        AvailabilityLog {
            limit_ms: outage.limit_ms,
            op_timeout_ns: outage.op_timeout_ms.map_or(u64::MAX, |ms| ms.saturating_mul(1_000_000)),
            ignores_latency: outage.ignores_latency,
            events: Vec::new(),
            operations: Vec::new(),
            thinning: Thinning::default(),
            is_read,
            functions: Vec::new(),
            nodes: Vec::new(),
        }
    }

    fn conclude(mut self) -> Finding {
        let timeline = Timeline::of(&self.events);
        let load = self.load(&timeline);
        self.operations.retain(|seen| seen.from_ns >= load.0 && seen.from_ns < load.1);
        self.operations.iter_mut().for_each(|seen| seen.to_ns = seen.to_ns.min(load.1));
        sorting::sort_by_numbers(&mut self.operations, |seen| (seen.from_ns, seen.index));
        let faults: Vec<&FaultWindow> = timeline.faults.iter().filter(|fault| !fault.failed).collect();
        let disturbed = merged(faults.iter().map(|fault| (fault.from_ns, fault.to_ns)).collect());
        let first_ns = disturbed.first().map_or(u64::MAX, |span| span.0);
        startup::deduct(&mut self.operations, first_ns);
        let is_calm = |seen: &&OpTiming| {
            let after = disturbed.partition_point(|span| span.1 <= seen.from_ns);
            disturbed.get(after).is_none_or(|span| span.0 > seen.to_ns)
        };
        let before: Vec<&OpTiming> = self.operations.iter().filter(|seen| seen.to_ns < first_ns).collect();
        let calm: Vec<&OpTiming> = self.operations.iter().filter(is_calm).collect();
        let baseline = Baseline::of(&before, &calm, self.functions.len());
        if self.operations.is_empty() {
            return Finding::new(ABOUT.name, Verdict::Vacuous, "there was no load");
        }
        let Some(baseline) = baseline else {
            let verdict = if self.limit_ms.is_some() { Verdict::Unknown } else { Verdict::Valid };
            let why = "no operation succeeded outside faults, so there is no baseline";
            return Finding::new(ABOUT.name, verdict, why);
        };
        let is_good = |seen: &OpTiming| self.ignores_latency && seen.kind == EventKind::Ok;
        let slices = self.slices(load, |seen| baseline.is_bad(seen) && !is_good(seen));
        let measure = |scope: Scope| {
            // Writes may usually take much longer than reads.
            let [before, calm] = [&before, &calm]
                .map(|all| Vec::from_iter(all.iter().copied().filter(|seen| scope.includes(seen))));
            let own = Baseline::of(&before, &calm, self.functions.len());
            let operations = Vec::from_iter(self.operations.iter().filter(|seen| scope.includes(seen)));
            let mut outages = gaps(&operations, own.as_ref().unwrap_or(&baseline), load, first_ns);
            let mut excused = self.forced(scope, &timeline, self.op_timeout_ns);
            if scope == Scope::All {
                excused
                    .extend(self.slowed_by_injected_latency(&slices, &outages, &baseline, load, &timeline));
                outages.extend(slices.outages());
            }
            let (outages, excused) = (merged(outages), merged(excused));
            Measured {
                scope,
                counted: outages.iter().map(|span| without(*span, &excused)).collect(),
                outages,
            }
        };
        let has_reads = self.operations.iter().any(|seen| seen.is_read);
        let scopes: &[Scope] =
            if !has_reads { &[Scope::All] } else { &[Scope::All, Scope::Reads, Scope::Writes] };
        let measured: Vec<Measured> = scopes.iter().copied().map(measure).collect();
        let outages = merged(measured.iter().flat_map(|of| of.outages.clone()).collect());
        let finding = self.judge(&measured, &outages, slices.width_ns(), &faults, &baseline);
        let finding = match self.limit_ms {
            None => finding,
            Some(limit_ms) if length(load) <= limit_ms.saturating_mul(1_000_000) => {
                finding.not_tested(&SHORT, "the load was shorter than the limit; a longer run tests it")
            }
            Some(_) => finding.tested(&SHORT, self.operations.len()),
        };
        finding
            .with("slow_ms", json!(ms(baseline.slow_ns)))
            .with("outside_faults", json!(figures(calm.into_iter(), &baseline)))
            .with(
                "inside_faults",
                json!(figures(self.operations.iter().filter(|seen| !is_calm(seen)), &baseline)),
            )
            .with("by_fault", json!(by_fault(&self.operations, &outages, &timeline, &baseline, load.1)))
    }

    fn slices(&self, load: Span, is_bad: impl Fn(&OpTiming) -> bool) -> Slices {
        let mut slices = Slices::new(load, self.nodes.len());
        for seen in &self.operations {
            let bad = is_bad(seen);
            let span = if bad { seen.span() } else { (seen.from_ns, seen.to_ns) };
            slices.add(usize::from(seen.node), span, bad, seen.weight);
        }
        slices
    }

    /// The parts of the outages in `slices` that consist only of successes which injected latency made slow.
    fn slowed_by_injected_latency(
        &self,
        slices: &Slices,
        gaps: &[Span],
        baseline: &Baseline,
        load: Span,
        timeline: &Timeline,
    ) -> Vec<Span> {
        if timeline.injections.iter().all(|fault| fault.effects.latency_us() == 0) {
            return Vec::new();
        }
        let [slow, stopped] =
            [baseline.slow_ns, u64::MAX].map(|limit_ns| self.forced(Scope::All, timeline, limit_ns));
        let slowed = Vec::from_iter(slow.into_iter().flat_map(|span| without(span, &stopped)));
        let is_slowed = |seen: &OpTiming| {
            seen.kind == EventKind::Ok && slowed.iter().any(|span| overlap(*span, seen.span()) > 0)
        };
        let others = self.slices(load, |seen| baseline.is_bad(seen) && !is_slowed(seen)).outages();
        let others = merged([&others, gaps].concat());
        slices.outages().into_iter().flat_map(|span| without(span, &others)).collect()
    }

    /// The times in which faults keep the operations of this scope from succeeding within `limit_ns`.
    fn forced(&self, scope: Scope, timeline: &Timeline, limit_ns: u64) -> Vec<Span> {
        let serving: BTreeSet<u16> =
            self.operations.iter().filter(|seen| scope.includes(seen)).map(|seen| seen.node).collect();
        let serving = serving.into_iter().map(|node| &*self.nodes[usize::from(node)]).collect();
        forced(&timeline.injections, &self.events, &serving, limit_ns)
    }

    /// Compares the outages with the limit. `outages`: those of all scopes together.
    fn judge(
        &self,
        measured: &[Measured],
        outages: &[Span],
        width_ns: u64,
        faults: &[&FaultWindow],
        baseline: &Baseline,
    ) -> Finding {
        let blamed = |of: &Measured| longest(&of.counted.concat());
        let anomaly =
            measured.iter().find_map(|of| self.too_long(of.scope, blamed(of)?, width_ns, faults, baseline));
        let part_ns = measured.iter().filter_map(blamed).map(length).max().unwrap_or(0);
        // Repeated faults may have interrupted one outage, so the parts that count are added up.
        let sums =
            measured.iter().flat_map(|of| &of.counted).map(|parts| parts.iter().copied().map(length).sum());
        let most_ns: u64 = sums.max().unwrap_or(0);
        let longest_ms = |spans: &[Span]| ms(longest(spans).map_or(0, length));
        let mut summary = sentence::summary(outages, longest(outages), faults);
        let separately = match measured {
            [_, reads, writes] => Some((longest_ms(&reads.outages), longest_ms(&writes.outages))),
            _ => None,
        };
        summary.extend(separately.map(sentence::reads_and_writes));
        let verdict = match self.limit_ms.filter(|limit_ms| most_ns > limit_ms.saturating_mul(1_000_000)) {
            _ if anomaly.is_some() => Verdict::Invalid,
            Some(limit_ms) => {
                summary += &sentence::undecided(limit_ms, part_ns, most_ns, 2 * width_ns);
                Verdict::Unknown
            }
            None => Verdict::Valid,
        };
        let mut finding = Finding::new(ABOUT.name, verdict, summary)
            .with("longest_ms", json!(longest_ms(outages)))
            .with("longest_not_forced_ms", json!(ms(part_ns)))
            .with(
                "outages_ms",
                json!(outages.iter().map(|span| [ms(span.0), ms(span.1)]).collect::<Vec<_>>()),
            );
        if let Some((reads_ms, writes_ms)) = separately {
            finding = finding
                .with("longest_without_reads_ms", json!(reads_ms))
                .with("longest_without_writes_ms", json!(writes_ms));
        }
        if let (Verdict::Valid, Some(limit_ms)) = (verdict, self.limit_ms) {
            let all = measured.iter().flat_map(|of| of.outages.iter().copied());
            let mut forced = Excuse::new(FORCED);
            for span in
                merged(all.filter(|span| length(*span) > limit_ms.saturating_mul(1_000_000)).collect())
            {
                forced.note(|| format!("an outage lasted from {} to {}", seconds(span.0), seconds(span.1)));
            }
            finding = finding.excusing(&RULES, &SHORT, &forced);
        }
        finding.anomalies.extend(anomaly);
        finding
    }

    /// The time under load, from the first success on; the whole history if it has no phases.
    fn load(&self, timeline: &Timeline) -> Span {
        let began = |phase| timeline.phases.began(phase).map(|(time_ns, _)| time_ns);
        let succeeded = self.operations.iter().filter(|seen| seen.kind == EventKind::Ok);
        let first_ns = succeeded.map(|seen| seen.from_ns).min().unwrap_or(0);
        let ends =
            self.operations.iter().map(|seen| if seen.to_ns == u64::MAX { seen.from_ns } else { seen.to_ns });
        let end = ends.max().unwrap_or(0).saturating_add(1);
        let begin = began(Phase::WarmUp).or(began(Phase::Load)).unwrap_or(0).max(first_ns);
        // Clients pause between the end of the load and the healing.
        let over = began(Phase::Heal).unwrap_or(end);
        let last =
            self.operations.iter().filter(|seen| seen.from_ns < over).map(|seen| seen.to_ns.min(over)).max();
        (begin, last.map_or(over, |last| over.min(last.saturating_add(1))))
    }

    fn too_long(
        &self,
        scope: Scope,
        span: Span,
        width_ns: u64,
        faults: &[&FaultWindow],
        baseline: &Baseline,
    ) -> Option<Anomaly> {
        let limit_ms = self.limit_ms?;
        // An outage is measured in whole slices, so it may be up to two slices too long.
        if span.1 - span.0 <= limit_ms.saturating_mul(1_000_000).saturating_add(2 * width_ns) {
            return None;
        }
        let around = |event: &&Event| {
            let of_fault = matches!(
                HarnessEvent::of(event),
                Some(HarnessEvent::Inject { .. } | HarnessEvent::Heal { .. })
            );
            of_fault && event.time.saturating_add(slices::WIDTH_NS) >= span.0 && event.time <= span.1
        };
        let is_evidence =
            |seen: &OpTiming| scope.includes(seen) && (seen.kind != EventKind::Ok || baseline.is_bad(seen));
        let within = |seen: &&OpTiming| is_evidence(seen) && overlap(span, (seen.from_ns, seen.to_ns)) > 0;
        let bad = self.operations.iter().filter(within).take(CITED_MAX).map(|seen| seen.index);
        let mut events: Vec<u64> =
            self.events.iter().filter(around).map(|event| event.index).chain(bad).collect();
        events.sort_unstable();
        let message = sentence::too_long(scope, span, limit_ms, faults);
        Some(Anomaly::new("outage-too-long", message, events).lasting(ms(span.0), ms(span.1)).time_bound())
    }
}
