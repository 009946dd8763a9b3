//! Formats events, faults and counts for all reports.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::fs::File;
use std::io::Read;
use std::path::Path;

use maud::{Markup, html};
use ordeal_core::sorting::sort_by_key;
use ordeal_core::text::{cut, thousands};
use ordeal_core::{
    Anomaly, DiskModel, ErrorCount, Event, EventKind, FaultFields, FaultWindow, HarnessEvent, History,
    NodeNames, Plan, Process, Role, Timeline, Topology, URL_TARGET, Wording,
};
use serde_json::Value;

pub(crate) use crate::escape::plain;
use crate::keys::{mentions, shows};
use crate::pairs::is_stamped;
use crate::request::{body_text, wording_text};
use crate::{Judged, Totals};

/// Nanoseconds as seconds, rounded to milliseconds as in the checkers' sentences.
pub(crate) fn seconds(ns: u64) -> String {
    format!("{:.3}", ns as f64 / 1e6 / 1e3)
}

/// A clause as the beginning of a sentence.
pub(crate) fn capitalised(clause: &str) -> String {
    let mut letters = clause.chars();
    letters.next().into_iter().flat_map(char::to_uppercase).chain(letters).collect()
}

/// A message as HTML, with its quotations in backticks as code.
pub(crate) fn with_code(message: &str) -> Markup {
    let backticks = message.matches('`').count();
    // A last backtick without a partner stays.
    let parts = message.splitn(backticks / 2 * 2 + 1, '`');
    html! { @for (nth, part) in parts.enumerate() { @if nth % 2 == 1 { code { (part) } } @else { (part) } } }
}

/// What the nodes of a history are called.
pub(crate) fn names(history: &History) -> NodeNames {
    // The topology directly follows the start.
    NodeNames::of(&Topology::of(history.events.iter().take(2)))
}

/// Whether a fault was verified to be in force at any time in this interval.
pub(crate) fn is_in_force(fault: &FaultWindow, from_ns: u64, to_ns: u64) -> bool {
    fault.proved && fault.in_force_ns <= to_ns && from_ns <= fault.to_ns
}

/// A number with its noun: `1 node`, `2,000 nodes`.
pub fn count(n: u64, noun: &str) -> String {
    let plural = if n == 1 { "" } else { "s" };
    format!("{} {noun}{plural}", thousands(n))
}

/// The number of nodes of a run, with their names and regions.
pub(crate) fn nodes(plan: &Plan, history: &History) -> String {
    let mut text = match plan.joining {
        0 => count(plan.nodes as u64, "node"),
        more => format!("{} and {more} that join", count(plan.nodes as u64, "node")),
    };
    let names = names(history);
    let topology = Topology::of(&history.events);
    let of_role = |role: &Role| {
        Vec::from_iter(role.nodes.iter().map(|&node| names.get(&ordeal_core::names::node(node)).to_owned()))
            .join(" ")
    };
    if topology.roles().len() > 1 {
        let _ = write!(text, " ({})", Vec::from_iter(topology.roles().iter().map(of_role)).join("; "));
    }
    if let Some(regions) = &plan.regions {
        let _ = write!(
            text,
            " ({})",
            String::from_iter(regions.split_inclusive(';').map(|it| names.in_message(it)))
        );
    }
    text
}

/// The word for the kind of an event.
pub fn kind(kind: EventKind) -> &'static str {
    match kind {
        EventKind::Invoke => "invoke",
        EventKind::Ok => "ok",
        EventKind::Fail => "fail",
        EventKind::Info => "info",
    }
}

/// What an event does: as its contract says, or else as recorded. A long value is cut around `focus`.
pub(crate) fn action(event: &Event, wording: Option<&Wording>, focus: Option<&str>) -> String {
    if let Some(wording) = wording {
        return wording_text(wording, event.kind);
    }
    let mut text = event.f.to_string();
    if let Some(key) = &event.key {
        let _ = write!(text, " {key}");
    }
    if event.value.is_null() && event.kind != EventKind::Ok {
        return text;
    }
    let usual = format!("{text} {}", shorten(&event.value));
    if focus.is_some_and(|key| !shows(&usual, key) && mentions(&event.value, key)) {
        return format!("{text} {}", body_text(&event.value, focus));
    }
    usual
}

/// An event in one line: when, who, what.
pub(crate) fn event_line(event: &Event, has_times: bool, action: &str) -> String {
    let who = match &event.process {
        Process::Client(n) => format!("client {n}"),
        Process::Named(name) => name.to_string(),
    };
    let time = if has_times { format!(" {:>9} s", seconds(event.time)) } else { String::new() };
    let mut line = format!("#{}{time}  {who}", event.index);
    if let Some(node) = &event.node {
        let _ = write!(line, " on {node}");
    }
    let _ = write!(line, "  {:<6} {action}", kind(event.kind));
    if let Some(error) = &event.error {
        let _ = write!(line, "  ({error})");
    }
    line
}

/// The events that an anomaly cites, each in a line with the name of its node.
pub(crate) fn cited(judged: &Judged<'_>, anomaly: &Anomaly) -> impl Iterator<Item = String> {
    let names = names(judged.history);
    let key = anomaly.key.as_ref().map(ToString::to_string);
    let has_times = is_stamped(judged.history);
    anomaly.events.iter().filter_map(|index| judged.history.event(*index)).map(move |cited| {
        let is_ours = judged.plan.is_some() && cited.process == Process::nemesis();
        let process = if is_ours { Process::Named("ordeal".into()) } else { cited.process.clone() };
        let node = cited.node.as_deref().map(|id| names.get(id).to_owned().into());
        let action = action(cited, anomaly.wording(cited.index), key.as_deref());
        event_line(&Event { process, node, ..cited.clone() }, has_times, &action)
    })
}

/// A value as JSON, cut where it would fill the screen.
pub(crate) fn shorten(value: &Value) -> String {
    const CHARS: usize = 120;
    cut(&value.to_string(), CHARS).into_owned()
}

/// The run in the words of the command line.
pub(crate) fn command(plan: &Plan) -> String {
    match url(plan) {
        Some(url) => format!("{} on {url}", plan.workload),
        None => format!("{} on {}{}", plan.workload, plan.target, options(plan)),
    }
}

fn url(plan: &Plan) -> Option<&String> {
    if plan.target == URL_TARGET { plan.options.get(URL_TARGET) } else { None }
}

/// What follows the target on a command line, each with a space before it.
pub(crate) fn options(plan: &Plan) -> String {
    let mut text = String::new();
    if url(plan).is_some() {
        return text;
    }
    if let Some(bug) = &plan.bug {
        let _ = write!(text, " --bug {bug}");
    }
    for (name, value) in &plan.options {
        let _ = write!(text, " -o {name}={value}");
    }
    if plan.settings.disk == Some(DiskModel::Strict) {
        text += " --disk strict";
    }
    if plan.speed() > 1 {
        let _ = write!(text, " --speed {}", plan.speed());
    }
    text
}

/// A text without its quotation marks, or another value as it is.
pub(crate) fn unquoted(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

/// What was checked: the run in the words of the command line, or a history with the name of its file.
pub(crate) fn subject(judged: &Judged<'_>) -> String {
    let file = || judged.file.and_then(Path::file_name).map(|name| format!(" {}", name.to_string_lossy()));
    judged.plan.map_or_else(|| format!("history{}", file().unwrap_or_default()), command)
}

/// When a run began, in UTC: the time of the first line of its log.
pub(crate) fn began(dir: &Path) -> Option<String> {
    const FORM: &[u8; 19] = b"0000-00-00T00:00:00";
    let mut stamp = [0; FORM.len()];
    File::open(dir.join("ordeal.log")).ok()?.read_exact(&mut stamp).ok()?;
    let is_stamp = stamp.iter().zip(FORM).all(|(byte, form)| match form {
        b'0' => byte.is_ascii_digit(),
        _ => byte == form,
    });
    is_stamp.then(|| String::from_utf8_lossy(&stamp).replace('T', " "))
}

/// How often each fault was injected, and how often it was verified to have taken effect: from the finding of the
/// checker `faults`, else from the history.
pub(crate) fn faults(judged: &Judged<'_>) -> BTreeMap<String, (u64, u64)> {
    if let Some(counted) = judged.judgement.findings.iter().find_map(|it| it.run.faults.as_ref()) {
        return counted.iter().map(|(kind, counts)| (kind.clone(), (counts.tried, counts.proved))).collect();
    }
    let mut counts: BTreeMap<String, (u64, u64)> = BTreeMap::new();
    for event in &judged.history.events {
        if let Some(HarnessEvent::Injected(report)) = HarnessEvent::of(event) {
            let count = counts.entry(report.fault).or_default();
            count.0 += 1;
            count.1 += u64::from(report.proved);
        }
    }
    counts
}

/// The faults that took effect, the most frequent first: `8 partitions (iptables), 4 kills; longest: kill, 4.2 s`.
pub(crate) fn faults_in_words(judged: &Judged<'_>) -> Option<String> {
    let mut counts = Vec::from_iter(faults(judged).into_iter().filter(|(_, (_, proved))| *proved > 0));
    sort_by_key(&mut counts, |(_, (_, proved))| std::cmp::Reverse(*proved));
    let mut mechanisms = BTreeMap::new();
    for fault in Timeline::of(&judged.history.events).faults {
        if let Some(mechanism) = FaultFields(&fault.installed).mechanism() {
            mechanisms.insert(fault.fault.clone(), mechanism.to_owned());
        }
    }
    let mut phrases = Vec::new();
    for (kind, (tried, proved)) in counts {
        let mut notes = Vec::from_iter(mechanisms.remove(&kind));
        if tried > proved {
            notes.push(format!("of {tried} tried"));
        }
        let counted = count(proved, &fault_noun(&kind));
        phrases.push(if notes.is_empty() { counted } else { format!("{counted} ({})", notes.join("; ")) });
    }
    if phrases.is_empty() {
        None
    } else {
        Some(phrases.join(", ") + &longest_fault(judged).unwrap_or_default())
    }
}

/// `; longest: partition, 16.0 s`. A verdict says nothing about timeouts that are longer.
pub(crate) fn longest_fault(judged: &Judged<'_>) -> Option<String> {
    let mut faults = Timeline::of(&judged.history.events).lasting();
    faults.retain(|fault| fault.proved && fault.to_ns != u64::MAX);
    let (lasted_ns, kind) = faults.iter().map(|it| (it.to_ns.saturating_sub(it.from_ns), &it.fault)).max()?;
    Some(format!("; longest: {kind}, {:.1} s", lasted_ns as f64 / 1e9))
}

/// What one injection is called: `kill`, `clock jump`, `power-loss fault`.
fn fault_noun(kind: &str) -> String {
    const COUNTABLE: [&str; 14] = [
        "partition",
        "kill",
        "pause",
        "delay",
        "reset",
        "restart",
        "upgrade",
        "join",
        "wipe",
        "rollback",
        "jump",
        "drift",
        "error",
        "write",
    ];
    if COUNTABLE.contains(&kind.rsplit('-').next().unwrap_or_default()) {
        kind.replace('-', " ")
    } else {
        format!("{kind} fault")
    }
}

/// The versions that each node ran, with their start times; `None` if no version changed.
pub(crate) fn versions(judged: &Judged<'_>) -> Option<String> {
    let nodes = judged.judgement.findings.iter().map(|it| &it.run.versions).find(|it| !it.is_empty())?;
    Some(
        Vec::from_iter(nodes.iter().map(|(node, ran)| format!("{node} {}", versions_of_node(ran))))
            .join("; "),
    )
}

fn versions_of_node(ran: &[(String, u64)]) -> String {
    let first = ran.first().map(|(name, _)| name.clone());
    let later = ran.iter().skip(1).map(|(name, from_ns)| format!("{name} from {} s", seconds(*from_ns)));
    Vec::from_iter(first.into_iter().chain(later)).join(", ")
}

/// The most frequent error of each function, from the finding of the checker `stats`: the function, the error and its
/// count, the highest count first.
pub(crate) fn commonest_errors(judged: &Judged<'_>) -> Vec<(String, String, u64)> {
    const CHARS: usize = 120;
    let counted = judged.judgement.findings.iter().find_map(|it| it.run.errors.as_ref());
    let mut errors: Vec<(String, String, u64)> =
        Vec::from_iter(counted.into_iter().flatten().filter_map(|(f, errors)| {
            let ErrorCount { error, count } = errors.first()?;
            Some((f.clone(), error.lines().next()?.chars().take(CHARS).collect(), *count))
        }));
    sort_by_key(&mut errors, |error| std::cmp::Reverse(error.2));
    errors
}

/// Completed operations, and the time of the last event.
pub(crate) fn totals(judged: &Judged<'_>) -> Totals {
    if let Some(totals) = judged.totals {
        return totals;
    }
    let events = &judged.history.events;
    let mut totals = Totals { time_ns_max: events.last().map_or(0, |e| e.time), ..Totals::default() };
    for event in events.iter().filter(|e| e.process.client().is_some()) {
        match event.kind {
            EventKind::Ok => totals.ok += 1,
            EventKind::Fail => totals.fail += 1,
            EventKind::Info => totals.info += 1,
            EventKind::Invoke => {}
        }
    }
    totals
}
