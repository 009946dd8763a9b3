//! The effect of faults on clients: a table, and a sentence about an outage that no fault forced.

use maud::{Markup, html};
use ordeal_core::{
    Effect, FaultFigures, FaultWindow, LoadFigures, NodeNames, OutageFigures, Timeline, finding_names,
};
use serde_json::json;

use crate::{Judged, format};

const COLUMNS: [&str; 7] =
    ["operations", "failed or slow", "p50", "p99", "slowest", "outage", "outage after healing"];

/// A shorter outage is an ordinary failover, which only the full verdict shows.
const OUTAGE_MS_MIN: f64 = 1_000.0;

/// The longest outage that no fault has forced, if no limit judges it.
pub(crate) fn unexcused(judged: &Judged<'_>) -> Option<String> {
    let plan = judged.plan.filter(|plan| plan.max_outage_ms.is_none())?;
    let finding = |name: &str| judged.judgement.findings.iter().find(|finding| finding.checker == name);
    if finding(finding_names::SERVING).is_some() {
        return None;
    }
    let outage = finding(finding_names::OUTAGE)?;
    let figures = outage.measured::<OutageFigures>()?;
    let longest_ms = figures.longest_not_forced_ms.filter(|ms| *ms >= OUTAGE_MS_MIN)?;
    let injections = Timeline::of(&judged.history.events).injections;
    let is_restart = |fault: &FaultFigures| {
        let mut own = injections.iter().filter(|it| is_window_of(it, fault));
        fault.recovery_ms >= Some(longest_ms / 2.0)
            && own.any(|it| 2 * it.effects.nodes(Effect::Stopped).count() >= plan.all_nodes())
    };
    let state = match (figures.by_fault.iter().flatten().any(is_restart), plan.all_nodes()) {
        (true, 1) => "the node was down or still starting",
        (true, _) => "nodes were down or still starting",
        (false, 1) => "the node was healthy",
        (false, _) => "most nodes were healthy",
    };
    Some(format!(
        "requests failed or were slow for {:.1} s while {state}; to forbid that, set --max-outage{}",
        longest_ms / 1e3,
        if plan.speed() > 1 { " and --speed 1" } else { "" }
    ))
}

/// The table from the finding `outage`, if there is one.
pub(crate) fn table(judged: &Judged<'_>, faults: &[FaultWindow]) -> Markup {
    let outage = judged.judgement.findings.iter().find(|finding| finding.checker == finding_names::OUTAGE);
    let figures = outage.and_then(|outage| outage.measured::<OutageFigures>()).unwrap_or_default();
    let (Some(outage), Some(by_fault)) = (outage, &figures.by_fault) else { return html! {} };
    let names = format::names(judged.history);
    html! {
        h2 { "Effect of faults on clients" }
        p { (outage.summary) }
        p.note { "p50 and p99 are those of the operations that succeeded. The slowest may have failed." }
        div.wide {
            table.effect {
                tr { th { "fault" } @for title in COLUMNS { th { (title) } } }
                (row("without faults", &figures.outside_faults, [None; 2]))
                (row("during any fault", &figures.inside_faults, [None; 2]))
                @for it in by_fault { (row(&name(it, faults, &names), &it.load, [it.outage_ms, it.recovery_ms])) }
            }
        }
    }
}

fn is_window_of(window: &FaultWindow, figures: &FaultFigures) -> bool {
    window.fault == figures.fault && (window.from_ns as f64 / 1e6 - figures.from_ms).abs() < 0.001
}

fn name(figures: &FaultFigures, faults: &[FaultWindow], names: &NodeNames) -> String {
    let FaultFigures { fault, nodes, from_ms, healed_ms, .. } = figures;
    let window = faults.iter().find(|it| is_window_of(it, figures));
    // The finding lists nodes, but not the links of a partition.
    let words = names.fault(fault, window.map_or(&json!({ "nodes": nodes }), |it| &it.installed));
    format!("{words}, {:.1} to {:.1} s", from_ms / 1e3, healed_ms / 1e3)
}

fn row(name: &str, load: &LoadFigures, outages_ms: [Option<f64>; 2]) -> Markup {
    let latencies_ms = [load.latency_ms_p50, load.latency_ms_p99, load.latency_ms_max];
    html! {
        tr {
            td { (name) }
            td { @if let Some(operations) = load.operations { (operations) } }
            td { @if let Some(share) = load.bad_share { (format!("{:.1} %", share * 100.0)) } }
            @for ms in latencies_ms.into_iter().chain(outages_ms) {
                td { @if let Some(ms) = ms { (format!("{ms:.0} ms")) } }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use ordeal_core::{Finding, History, Judgement, Timeline, Verdict};

    use super::*;

    #[test]
    fn a_partition_is_named_by_its_sides() {
        let lines = [
            r#"{"index":0,"time":2600000000,"process":"nemesis","type":"invoke","f":"inject","value":{"fault":"partition","args":{}}}"#,
            r#"{"index":1,"time":2700000000,"process":"nemesis","type":"info","f":"inject","value":{"fault":"partition","proved":true,"installed":{"cut":[["n1","n2"],["n2","n1"]]}}}"#,
        ];
        let history = History::parse(&(lines.join("\n") + "\n")).unwrap();
        let mut outage = Finding::new(finding_names::OUTAGE, Verdict::Valid, "");
        let fault =
            |kind: &str| json!({ "fault": kind, "nodes": [], "from_ms": 2600.0, "healed_ms": 5800.0 });
        outage.measurements.insert("by_fault".to_owned(), json!([fault("partition"), fault("fd-limit")]));
        let judgement = Judgement::of(vec![outage]);
        let faults = Timeline::of(&history.events).faults;
        let page = table(&Judged::of_file(&history, &judgement), &faults).into_string();
        assert!(page.contains("<td>partition n1 | n2, 2.6 to 5.8 s</td>"), "{page}");
        assert!(page.contains("<td>fd-limit, 2.6 to 5.8 s</td>"), "{page}");
    }
}
