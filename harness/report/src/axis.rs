//! The timeline of a report: prepares the data for the script that draws it.

use std::collections::BTreeSet;

use maud::{Markup, PreEscaped, html};
use ordeal_core::sorting::sort_by_key;
use ordeal_core::suite::SuiteEvent;
use ordeal_core::{Effect, Effects, HarnessEvent, NodeNames, Operation, Timeline};
use serde_json::{Value, json};

use crate::execution_table::anchor;
use crate::executions::Execution;
use crate::pairs::{cut, is_stamped, known, with_key};
use crate::{Judged, Operations, clocks, driver, format, sentence, table};

/// The scripts that fill the table and draw the timeline; they load nothing.
const SCRIPT: &str = concat!(include_str!("table.js"), include_str!("axis.js"));

/// Operations this close to a cited event, by index, are described in words of this length at most.
const AROUND: u64 = 40;
const CHARS: usize = 80;
/// The most operations described in words, in a page without a table.
const DESCRIBED_MAX: usize = 4_000;

/// The axis with its controls, the table of the history, and their data.
pub(crate) fn axis(
    judged: &Judged<'_>,
    timeline: &Timeline,
    operations: &Operations,
    executions: &[Execution],
) -> Markup {
    let known = known(judged.history, judged.judgement);
    let cited: BTreeSet<u64> =
        anomalies(judged).flat_map(|(.., anomaly)| anomaly.events.iter().copied()).collect();
    let of_anomalies: Vec<Operation<'_>> =
        known.iter().filter(|op| cited.contains(&op.index())).copied().collect();
    let packed = operations.packed(&of_anomalies);
    let near = |op: &&Operation<'_>| {
        let (from, to) = (op.index().saturating_sub(AROUND), op.index().saturating_add(AROUND));
        cited.range(from..=to).next().is_some()
    };
    let described: serde_json::Map<String, Value> = known
        .iter()
        .filter(near)
        .take(if operations.rows.is_empty() { DESCRIBED_MAX } else { 0 })
        .map(|op| (op.index().to_string(), cut(&with_key(op), CHARS).into()))
        .collect();
    let stamped = packed.stamped || (packed.count == 0 && is_stamped(judged.history));
    let has_clients = !driver::is_without_clients(judged);
    let names = format::names(judged.history);
    // Histories of other tools may start at any time.
    let times = judged.history.events.iter().map(|event| event.time).filter(|_| stamped);
    let (first, last) = (times.clone().min(), times.max());
    let origin_ns = if judged.plan.is_some() { 0 } else { first.unwrap_or(u64::MAX).min(packed.origin_ns) };
    let last_ns = last.unwrap_or(0).max(packed.end_ns).saturating_sub(origin_ns);
    let time = |ns: u64| ns.saturating_sub(origin_ns).min(last_ns);
    let nodes = nodes(judged, &packed.nodes);
    let is_fresh_stack =
        |event: &&ordeal_core::Event| SuiteEvent::of(event) == Some(SuiteEvent::FreshStack {});
    let stages = ordeal_core::StageSpan::all(&judged.history.events);
    let data = json!({
        "end": last_ns,
        "first": time(packed.origin_ns),
        "unit": packed.unit_ns,
        "stamped": stamped,
        "count": packed.count,
        "every": packed.every,
        "functions": packed.functions,
        "labels": Vec::from_iter(nodes.iter().map(|id| names.get(id))),
        "nodes": nodes,
        "phases": phases(timeline, &time),
        "stages": Vec::from_iter(stages.iter().map(|it| json!([it.name, time(it.from_ns), time(it.to_ns)]))),
        "faults": faults(timeline, &names, &time),
        "fresh": Vec::from_iter(judged.history.events.iter().filter(is_fresh_stack).map(|event| time(event.time))),
        "executions": of_tests(executions, &time),
        "outages": outages(timeline, &time),
        "anomalies": of_time(judged, &time),
        "clocks": clocks::offsets(judged.history, &time),
        "exits": exits(judged, &names, &time),
        "logs": judged.logs.iter().map(|line| json!([line.node, time(line.time_ns), line.text])).collect::<Vec<_>>(),
        "told": described,
        "rows": operations.packed_rows(),
    });
    html! {
        h2 id="time" { "Timeline" }
        div.axis {
            p.tools {
                button data-do="in" title="zoom in (+)" { "+" }
                button data-do="out" title="zoom out (−)" { "−" }
                button data-do="left" title="earlier (←)" { "←" }
                button data-do="right" title="later (→)" { "→" }
                button data-do="all" title="the whole run (0)" { "all" }
                span.legend {
                    @if has_clients {
                        span.ok { "ok" } " " span.fail { "failed" } " " span.info { "unknown" } " "
                        span.impossible { "violation" } " · line: median latency, dashed: 99 %"
                    } @else {
                        span.passed { "passed" } " " span.failed { "failed" } " " span.inconclusive { "not counted" }
                        " · shaded: down, or hit by a fault · ticks: lines of logs"
                    }
                }
                span.note { "Drag over a part to zoom in; double-click to see all." }
            }
            canvas id="axis" tabindex="0" role="img" aria-label="faults, nodes, and operations or tests over time" {}
            div id="pick" {}
            div id="tip" {}
        }
        @if timeline.faults.iter().any(|fault| fault.cut().next().is_some()) {
            p.note {
                code { "a | b" } " means that a and b cannot reach each other, and " code { "a → b" }
                " that a fault hits what a sends to b. A fault is healed when Ordeal has undone it."
            }
        }
        (table::section(judged, operations))
        script type="application/json" id="run" { (embedded(&data)) }
        script type="text/plain" id="operations" { (PreEscaped(packed.text)) }
        script { (PreEscaped(SCRIPT)) }
    }
}

/// Each anomaly with its anchor in the page.
pub(crate) fn anomalies<'j>(judged: &Judged<'j>) -> impl Iterator<Item = (String, &'j ordeal_core::Anomaly)> {
    let all = sentence::anomalies(judged.judgement).into_iter();
    all.enumerate().map(|(nth, anomaly)| (format!("a{}", nth + 1), anomaly))
}

/// The times of the first and the last event that an anomaly cites, in nanoseconds.
pub(crate) fn lasted(judged: &Judged<'_>, anomaly: &ordeal_core::Anomaly) -> Option<(u64, u64)> {
    let events = anomaly.events.iter().filter_map(|index| judged.history.event(*index));
    let times = events.flat_map(|event| match SuiteEvent::of(event) {
        Some(SuiteEvent::Repetition(it)) => [it.began_ns, event.time],
        _ => [event.time; 2],
    });
    Some((times.clone().min()?, times.max()?))
}

/// JSON for a script element, escaped so that it cannot end the element.
fn embedded(data: &Value) -> PreEscaped<String> {
    let is_safe = |c: char| c != '<' && !c.is_control();
    let text = data.to_string();
    let shown = |c: char| match is_safe(c) {
        true => c.to_string(),
        false => format!("\\u{:04x}", u32::from(c)),
    };
    PreEscaped(if text.chars().all(is_safe) { text } else { text.chars().map(shown).collect() })
}

/// All nodes: first those of operations, in the order of their numbers, then the others that were started.
fn nodes(judged: &Judged<'_>, of_operations: &[String]) -> Vec<String> {
    let mut nodes = of_operations.to_vec();
    for event in &judged.history.events {
        if let Some(HarnessEvent::NodeStarted { node, .. }) = HarnessEvent::of(event)
            && !nodes.contains(&node)
        {
            nodes.push(node);
        }
    }
    sort_by_key(&mut nodes[of_operations.len()..], |node| ordeal_core::names::index(node));
    nodes
}

fn of_tests(executions: &[Execution], time: &dyn Fn(u64) -> u64) -> Vec<Value> {
    let described = executions.iter().enumerate().map(|(nth, it)| {
        let first = format!("{}: {}\nfaults: {}", it.name, it.result(), it.faults);
        let lines = [Some(&*first), it.failure.as_deref(), it.remark.as_deref()];
        json!({
            "id": anchor(nth),
            "track": it.track,
            "name": it.name,
            "outcome": it.outcome.as_str(),
            "words": Vec::from_iter(lines.into_iter().flatten()).join("\n"),
            "from": time(it.span.0),
            "to": time(it.span.1),
            "failures": Vec::from_iter(it.failures.iter().map(|(at_ns, faults)| json!([time(*at_ns), faults]))),
        })
    });
    described.collect()
}

fn phases(timeline: &Timeline, time: &dyn Fn(u64) -> u64) -> Vec<Value> {
    timeline.phases.lasted().map(|(phase, began_ns, _)| json!([phase.as_str(), time(began_ns)])).collect()
}

fn faults(timeline: &Timeline, names: &NodeNames, time: &dyn Fn(u64) -> u64) -> Vec<Value> {
    let proved = timeline.lasting().into_iter().zip(&timeline.injections).filter(|(fault, _)| fault.proved);
    let described = proved.map(|(fault, injection)| {
        let words = names.fault(&fault.fault, &fault.installed);
        json!({
            "kind": fault.fault,
            "words": words,
            "nodes": affected(&injection.effects),
            "from": time(fault.from_ns),
            "to": time(fault.to_ns),
        })
    });
    described.collect()
}

/// The nodes that a fault hit, or cut off from others.
fn affected(effects: &Effects) -> BTreeSet<&str> {
    effects.links(Effect::LinkCut).flat_map(|(from, to)| [from, to]).chain(effects.all_nodes()).collect()
}

fn outages(timeline: &Timeline, time: &dyn Fn(u64) -> u64) -> Vec<Value> {
    let described = timeline.outages().into_iter().map(|outage| {
        let state = if outage.down { "down" } else { "cut off from clients" };
        json!({ "node": outage.node, "state": state, "from": time(outage.from_ns), "to": time(outage.to_ns) })
    });
    described.collect()
}

fn of_time(judged: &Judged<'_>, time: &dyn Fn(u64) -> u64) -> Vec<Value> {
    let names = format::names(judged.history);
    let described = anomalies(judged).filter_map(|(id, anomaly)| {
        let (from_ns, to_ns) = lasted(judged, anomaly)?;
        let (from, to) = (time(from_ns), time(to_ns));
        Some(json!({
            "id": id,
            "title": sentence::title(&anomaly.name),
            "key": anomaly.key.as_ref().map(ToString::to_string),
            "words": sentence::of(anomaly),
            "from": from,
            "to": to,
            "events": anomaly.events,
            "blamed": anomaly.blamed,
            "notes": crate::selection::notes(anomaly, &names),
        }))
    });
    described.collect()
}

/// Nodes that exited unexpectedly, with their last log lines.
fn exits(judged: &Judged<'_>, names: &NodeNames, time: &dyn Fn(u64) -> u64) -> Vec<Value> {
    let exits = judged.history.events.iter().filter_map(|event| match HarnessEvent::of(event)? {
        HarnessEvent::NodeExited(exit) => Some(json!({
            "node": exit.node,
            "at": time(event.time),
            "words": format!("{} exited unexpectedly: {}", names.get(&exit.node), exit.log.join("\n")),
        })),
        _ => None,
    });
    exits.collect()
}
