//! The effect of faults on clients: a table, and a sentence about an outage that no fault forced.

use maud::{Markup, html};
use ordeal_core::{FaultWindow, NodeNames, finding_names};
use serde_json::Value;

use crate::{Judged, format};

/// A column: its title, and the field and unit of what it shows.
type Column = (&'static str, &'static str, &'static str);

const COLUMNS: &[Column] = &[
    ("operations", "operations", ""),
    ("failed or slow", "bad_share", " %"),
    ("p50", "latency_ms_p50", " ms"),
    ("p99", "latency_ms_p99", " ms"),
    ("slowest", "latency_ms_max", " ms"),
    ("outage", "outage_ms", " ms"),
    ("outage after healing", "recovery_ms", " ms"),
];

/// A shorter outage is an ordinary failover, which only the full verdict shows.
const OUTAGE_MS_MIN: f64 = 1_000.0;

/// The longest outage while most nodes were healthy, if no limit judges it.
pub(crate) fn unexcused(judged: &Judged<'_>) -> Option<String> {
    let plan = judged.plan.filter(|plan| plan.max_outage_ms.is_none())?;
    let finding = |name: &str| judged.judgement.findings.iter().find(|finding| finding.checker == name);
    if finding(finding_names::SERVING).is_some() {
        return None;
    }
    let outage = finding(finding_names::OUTAGE)?;
    let longest_ms =
        outage.measurements.get("longest_not_forced_ms")?.as_f64().filter(|ms| *ms >= OUTAGE_MS_MIN)?;
    Some(format!(
        "requests failed or were slow for {:.1} s while {} healthy; to forbid that, set --max-outage{}",
        longest_ms / 1e3,
        if plan.all_nodes() == 1 { "the node was" } else { "most nodes were" },
        if plan.speed() > 1 { " and --speed 1" } else { "" }
    ))
}

/// The table from the finding `outage`, if there is one.
pub(crate) fn table(judged: &Judged<'_>, faults: &[FaultWindow]) -> Markup {
    let mut findings = judged.judgement.findings.iter();
    let Some(outage) = findings.find(|finding| finding.measurements.contains_key("by_fault")) else {
        return html! {};
    };
    let figures = |field: &str| outage.measurements.get(field).unwrap_or(&Value::Null);
    let names = format::names(judged.history);
    html! {
        h2 { "Effect of faults on clients" }
        p { (outage.summary) }
        div.wide {
            table.effect {
                tr { th { "fault" } @for (title, ..) in COLUMNS { th { (title) } } }
                (row("without faults", figures("outside_faults")))
                (row("during any fault", figures("inside_faults")))
                @for fault in figures("by_fault").as_array().into_iter().flatten() { (row(&name(fault, faults, &names), fault)) }
            }
        }
    }
}

fn name(fault: &Value, faults: &[FaultWindow], names: &NodeNames) -> String {
    let kind = fault["fault"].as_str().unwrap_or_default();
    let ms = |field: &str| fault[field].as_f64().unwrap_or_default();
    let is_it = |window: &&FaultWindow| {
        window.fault == kind && (window.from_ns as f64 / 1e6 - ms("from_ms")).abs() < 0.001
    };
    // The finding lists nodes, but not the links of a partition.
    let installed = faults.iter().find(is_it).map_or(fault, |window| &window.installed);
    let words = names.fault(kind, installed);
    format!("{words}, {:.1} to {:.1} s", ms("from_ms") / 1e3, ms("healed_ms") / 1e3)
}

fn row(name: &str, figures: &Value) -> Markup {
    let cell = |(_, field, unit): &Column| match figures[field].as_f64() {
        None => String::new(),
        Some(value) if *unit == " %" => format!("{:.1}{unit}", value * 100.0),
        Some(value) => format!("{value:.0}{unit}"),
    };
    html! { tr { td { (name) } @for column in COLUMNS { td { (cell(column)) } } } }
}

#[cfg(test)]
mod tests {
    use ordeal_core::{Finding, History, Judgement, Timeline, Verdict};
    use serde_json::json;

    use super::*;

    #[test]
    fn a_partition_is_named_by_its_sides() {
        let lines = [
            r#"{"index":0,"time":2600000000,"process":"nemesis","type":"invoke","f":"inject","value":{"fault":"partition","args":{}}}"#,
            r#"{"index":1,"time":2700000000,"process":"nemesis","type":"info","f":"inject","value":{"fault":"partition","proved":true,"installed":{"cut":[["n1","n2"],["n2","n1"]]}}}"#,
        ];
        let history = History::parse(&(lines.join("\n") + "\n")).unwrap();
        let mut outage = Finding::new("outage", Verdict::Valid, "");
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
