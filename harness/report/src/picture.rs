//! Draws an anomaly: the operations that it cites, one row per client, with the faults in the background.
//!
//! Conflicting operations may be far apart in time, so time is not to scale: invocations and completions are evenly
//! spaced.

use std::collections::BTreeSet;

use maud::{Markup, html};
use ordeal_core::{Anomaly, EventKind, FaultWindow, History, NodeNames, Operation, Timeline};
use serde_json::Value;

use crate::example::{DRAWN_MAX, noted_exchange};
use crate::format::seconds;
use crate::layout::wrap;
use crate::pairs::{cited, cut, in_words, is_stamped, known, with_key};
use crate::{Judged, format};

/// The measures of a picture. A page has both, and shows the one that fits its window.
#[derive(Clone, Copy, PartialEq)]
struct Frame {
    class: &'static str,
    width: f64,
    /// Room for the names of clients.
    left: f64,
    /// Room for the words of the last operation.
    last: f64,
    /// The length of a line of a caption.
    line_chars: usize,
}

const BROAD: Frame = Frame { class: "broad", width: 960.0, left: 140.0, last: 200.0, line_chars: 110 };
const NARROW: Frame = Frame { class: "narrow", width: 360.0, left: 0.0, last: 20.0, line_chars: 52 };

/// Faults drawn at most.
const FAULTS: usize = 6;
const ROW: f64 = 36.0;
/// The height of an operation. Its label stands above it, because it is often longer.
const BAR: f64 = 12.0;
const FAULT_ROW: f64 = 16.0;
/// Room for times below the rows, each as wide as this at least.
const TIMES: f64 = 20.0;
const TIME_WIDTH: f64 = 64.0;
/// About the width of a letter.
const LETTER: f64 = 6.5;
/// The height of a line of a caption.
const LINE: f64 = 14.0;

/// Places times, which are sorted, at equal distances.
struct Axis {
    times: Vec<u64>,
    frame: Frame,
}

impl Axis {
    fn step(&self) -> f64 {
        (self.frame.width - self.frame.left - self.frame.last) / self.times.len().max(2) as f64
    }

    fn x(&self, time: u64) -> f64 {
        let after = self.times.partition_point(|known| *known <= time);
        let place = match (after.checked_sub(1).map(|at| self.times[at]), self.times.get(after)) {
            (None, _) => -0.5,
            (Some(_), None) => after as f64 - if self.times.last() == Some(&time) { 1.0 } else { 0.5 },
            (Some(before), Some(next)) => {
                (after - 1) as f64 + (time - before) as f64 / (next - before) as f64
            }
        };
        // Times outside the picture are drawn at its edge.
        let Frame { left, width, .. } = self.frame;
        (left + 20.0 + place * self.step()).clamp(left, width - 4.0)
    }
}

/// What all pictures of a report share.
pub(crate) struct Scene<'h> {
    history: &'h History,
    operations: Vec<Operation<'h>>,
    faults: Vec<FaultWindow>,
    pub(crate) names: NodeNames,
    /// Whether the history has times.
    stamped: bool,
    /// Whether the completions of all operations are known, so that one without a completion was never answered.
    is_whole: bool,
}

impl<'h> Scene<'h> {
    /// The operations of a history, and its faults.
    pub(crate) fn of(judged: &Judged<'h>) -> Self {
        let kept = format::totals(&Judged { totals: None, ..*judged });
        let all = format::totals(judged);
        Scene {
            history: judged.history,
            operations: known(judged.history, judged.judgement),
            faults: Timeline::of(&judged.history.events).lasting(),
            names: format::names(judged.history),
            stamped: is_stamped(judged.history),
            is_whole: (kept.ok, kept.fail) == (all.ok, all.fail),
        }
    }
}

/// The picture, if the anomaly cites operations.
pub(crate) fn drawn(scene: &Scene<'_>, anomaly: &Anomaly) -> Markup {
    let mut operations = cited(&scene.operations, anomaly, scene.history);
    operations.retain(|op| anomaly.is_shown_by(op.index()));
    if operations.is_empty() {
        return html! {};
    }
    let all = operations.len();
    let impossible = anomaly.blamed;
    // Keep the latest operations, and the impossible one.
    let mut earlier = all.saturating_sub(DRAWN_MAX);
    operations.retain(|op| {
        let drop = earlier > 0 && impossible != Some(op.index());
        earlier -= usize::from(drop);
        !drop
    });
    let Scene { stamped, is_whole, .. } = *scene;
    let mut times: Vec<u64> = operations.iter().flat_map(|op| [op.call, op.ret]).collect();
    times.retain(|time| *time != Operation::OPEN);
    times.sort_unstable();
    times.dedup();
    html! {
        div.wide {
            @for frame in [BROAD, NARROW] { (svg(scene, anomaly, &operations, &Axis { times: times.clone(), frame })) }
        }
        p.note {
            @if operations.len() < all { (operations.len()) " of " (all) " operations. " }
            @if !is_whole && operations.iter().any(|op| op.complete.is_none()) {
                "Of operations drawn as a dashed line, this report knows only the start. "
            }
            @if stamped { "Time is not to scale." } @else { "The history has no times, only an order." }
        }
    }
}

fn svg(scene: &Scene<'_>, anomaly: &Anomaly, operations: &[Operation<'_>], axis: &Axis) -> Markup {
    let frame = axis.frame;
    let faults = during(&scene.faults, operations);
    let has_requests = operations.iter().any(|op| anomaly.wording(op.invoke.index).is_some());
    let missed = missed(anomaly, operations, has_requests);
    // All reads that lack a lost element are wrong.
    let is_lost = !anomaly.elements.is_empty() && operations.iter().any(|op| without(op, &missed).is_some());
    let impossible = if is_lost { None } else { anomaly.blamed };
    let lines = |op: &Operation<'_>| {
        let mut caption = caption(op, anomaly, without(op, &missed).as_deref());
        if frame == NARROW {
            caption = format!("{}: {caption}", who(scene, row(op)));
        }
        wrap(&caption, frame.line_chars)
    };
    let captions = Vec::from_iter(operations.iter().map(lines));
    // Where captions are long or room is short, each operation gets a row of its own.
    let has_own_rows = has_requests || frame == NARROW || captions.iter().any(|lines| lines.len() > 1);
    let share_row =
        |one: usize, other: usize| !has_own_rows && row(&operations[one]) == row(&operations[other]);
    let mut bottom = 6.0 + faults.len() as f64 * FAULT_ROW;
    let mut ys: Vec<f64> = Vec::new();
    let mut rows = Vec::new();
    for (nth, lines) in captions.iter().enumerate() {
        let earlier = (0..nth).find(|other| share_row(nth, *other));
        ys.push(earlier.map_or(bottom + (lines.len() - 1) as f64 * LINE, |other| ys[other]));
        if earlier.is_none() {
            rows.push((row(&operations[nth]), ys[nth]));
            bottom = ys[nth] + ROW;
        }
    }
    // The text of an operation ends where the client's next one begins.
    let room = |nth: usize| {
        let next = (nth + 1..operations.len()).find(|other| share_row(nth, *other));
        next.map_or(frame.width, |next| axis.x(operations[next].call))
    };
    html! {
        svg class=(frame.class) viewBox=(format!("0 0 {} {}", frame.width, bottom + TIMES)) xmlns="http://www.w3.org/2000/svg" {
            @for (nth, fault) in faults.iter().enumerate() {
                (fault_bar(axis, fault, &scene.names, nth as f64 * FAULT_ROW, bottom))
            }
            @if frame == BROAD {
                @for (row, y) in rows { text x="4" y=(y + 29.0) { (who(scene, row)) } }
            }
            @for (nth, op) in operations.iter().enumerate() {
                @let lacks = without(op, &missed);
                @let is_wrong = impossible.map_or(lacks.is_some(), |index| index == op.index());
                @let class = if is_wrong { "impossible" } else { format::kind(op.kind()) };
                @let last = op.complete.unwrap_or(op.invoke);
                @let from = if has_own_rows { axis.x(op.call).min(latest_start(frame, &captions[nth])) } else { axis.x(op.call) };
                g {
                    title { (format::event_line(last, true, &format::action(last, anomaly.wording(last.index), None))) }
                    (interval(axis, op, ys[nth] + 19.0, class, scene.is_whole))
                    (label(from, room(nth), ys[nth], &captions[nth]))
                }
            }
            @if scene.stamped { (times_below(axis, bottom + 14.0)) }
        }
    }
}

fn who(scene: &Scene<'_>, (client, node): (u64, &str)) -> String {
    if node.is_empty() {
        format!("client {client}")
    } else {
        format!("client {client} on {}", scene.names.get(node))
    }
}

fn row<'h>(op: &Operation<'h>) -> (u64, &'h str) {
    (op.process(), op.node().unwrap_or_default())
}

/// The text above an operation. `lacks`: the values that it should have read.
fn caption(op: &Operation<'_>, anomaly: &Anomaly, lacks: Option<&str>) -> String {
    let sent = anomaly.wording(op.invoke.index).map(|sent| sent.request.clone());
    if let Some(lacks) = lacks {
        return format!("{} without {lacks}", sent.as_deref().unwrap_or(op.f()));
    }
    if let Some(exchange) = noted_exchange(anomaly, op) {
        return exchange.uncut(BROAD.line_chars);
    }
    // The key of the anomaly is in its title.
    let in_history = || if op.key() == anomaly.key.as_ref() { in_words(op) } else { with_key(op) };
    cut(&sent.unwrap_or_else(in_history), BROAD.line_chars)
}

/// Where a caption must begin to fit into the picture.
fn latest_start(frame: Frame, lines: &[String]) -> f64 {
    let chars = lines.iter().map(|line| line.chars().count()).max().unwrap_or(0);
    (frame.width - (chars + 2) as f64 * LETTER).max(frame.left)
}

/// Values that reads should have returned, each from some time on: the elements that the anomaly names, and the values
/// written by cited operations.
fn missed(anomaly: &Anomaly, operations: &[Operation<'_>], has_requests: bool) -> Vec<(u64, String)> {
    let named = anomaly.elements.iter().map(|it| (0, it.element.clone()));
    // In a use case, numbers are positions or tokens, and no elements.
    let is_single =
        |value: &Value| value.is_string() || (!has_requests && (value.is_number() || value.is_boolean()));
    let written = operations.iter().filter(|op| op.kind() == EventKind::Ok && is_single(op.input()));
    named.chain(written.map(|op| (op.ret, op.input().to_string()))).collect()
}

/// The faults in force from the first of these operations to the last; of many, only those at a start or end of an
/// operation.
fn during<'f>(faults: &'f [FaultWindow], operations: &[Operation<'_>]) -> Vec<&'f FaultWindow> {
    let from_ns = operations.iter().map(|op| op.invoke.time).min().unwrap_or(0);
    let to_ns = operations.iter().map(|op| op.complete.map_or(op.invoke.time, |e| e.time)).max().unwrap_or(0);
    let mut faults: Vec<&FaultWindow> =
        faults.iter().filter(|fault| format::is_in_force(fault, from_ns, to_ns)).collect();
    if faults.len() > FAULTS {
        let ends = || operations.iter().flat_map(|op| [Some(op.invoke), op.complete]).flatten();
        faults.retain(|fault| ends().any(|event| fault.covers(event.time)));
        faults.truncate(FAULTS);
    }
    faults
}

fn fault_bar(axis: &Axis, fault: &FaultWindow, names: &NodeNames, y: f64, bottom: f64) -> Markup {
    let (from, to) = (axis.x(fault.from_ns), axis.x(fault.to_ns));
    let mut words = names.fault(&fault.fault, &fault.installed);
    if axis.times.first().is_some_and(|first| fault.healing_ns < *first) {
        words.insert_str(0, "healing of ");
    }
    html! {
        @for (class, height) in [("fault", bottom - y), ("faultbar", 3.0)] {
            rect class=(class) x=(px(from)) y=(px(y)) width=(px((to - from).max(2.0))) height=(px(height)) {
                title { (words) }
            }
        }
        text.faultname x=(px(from + 3.0)) y=(px(y + 13.0)) { (fitted(&words, axis.frame.width - from)) }
    }
}

/// An operation from its start to its end; only its start if the end may have been left out.
fn interval(axis: &Axis, op: &Operation<'_>, y: f64, class: &str, is_whole: bool) -> Markup {
    let from = axis.x(op.call);
    let to = if op.complete.is_some() { axis.x(op.ret) } else { axis.frame.width - 4.0 };
    html! {
        @if op.complete.is_some() || is_whole {
            rect class=(format!("box {class}")) x=(px(from)) y=(px(y)) width=(px((to - from).max(4.0))) height=(BAR) rx="3" {}
        } @else {
            path.impossible[class == "impossible"] d=(format!("M{from:.1} {y:.1}v{BAR}")) stroke="currentColor" stroke-dasharray="3" {}
        }
    }
}

fn label(from: f64, room: f64, y: f64, lines: &[String]) -> Markup {
    html! {
        @for (below, line) in (0..lines.len()).rev().zip(lines) {
            text x=(px(from)) y=(px(y + 14.0 - below as f64 * LINE)) { (fitted(line, room - from)) }
        }
    }
}

/// Shortens a text to this width.
fn fitted(text: &str, width: f64) -> String {
    cut(text, ((width - 8.0) / LETTER) as usize)
}

/// The values that a read list lacks.
fn without(op: &Operation<'_>, missed: &[(u64, String)]) -> Option<String> {
    let answer = op.output()?.as_array()?;
    // Elements are named as text or as JSON.
    let forms = answer.iter().flat_map(|value| [Some(value.to_string()), value.as_str().map(str::to_owned)]);
    let shown: BTreeSet<String> = forms.flatten().collect();
    let lacking = missed.iter().filter(|(from_ns, wanted)| *from_ns < op.call && !shown.contains(wanted));
    let lacking: BTreeSet<&str> = lacking.map(|(_, wanted)| &**wanted).collect();
    let lacking: Vec<&str> = lacking.into_iter().collect();
    (!lacking.is_empty()).then(|| lacking.join(", "))
}

fn times_below(axis: &Axis, y: f64) -> Markup {
    let mut free_from = 0.0;
    let has_room = |time: &&u64| {
        let x = axis.x(**time);
        let has_room = x >= free_from;
        free_from = if has_room { x + TIME_WIDTH } else { free_from };
        has_room
    };
    let shown: Vec<&u64> = axis.times.iter().filter(has_room).collect();
    html! {
        @for time in shown {
            text.time x=(px(axis.x(*time))) y=(px(y)) { (seconds(*time)) " s" }
        }
    }
}

/// A length in a drawing.
fn px(length: f64) -> String {
    format!("{length:.1}")
}

#[cfg(test)]
mod tests {
    use ordeal_core::{Judgement, Totals};

    use super::*;
    use crate::testing::{anomaly, history, invalid};

    fn picture(history: &History, totals: Option<Totals>, anomaly: Anomaly) -> String {
        let judgement = Judgement::of(vec![invalid("x", "", anomaly)]);
        let judged = Judged { totals, ..Judged::of_file(history, &judgement) };
        let both = drawn(&Scene::of(&judged), &judgement.findings[0].anomalies[0]).into_string();
        let (broad, narrow) = both.split_once("<svg class=\"narrow\"").unwrap();
        assert_eq!(broad.matches("<rect").count(), narrow.matches("<rect").count());
        broad.to_owned() + narrow.split_once("</svg>").unwrap().1
    }

    const ADD_AND_READ: [(u64, u64, &str, &str); 4] = [
        (1_000_000, 1, "invoke", "add"),
        (2_000_000, 1, "ok", "add"),
        (3_000_000, 1, "invoke", "read"),
        (4_000_000, 1, "ok", "read"),
    ];
    const MESSAGE: &str = "n1 answered `read` at 0.004 s with 103, but the counter was at most 1 by then.";

    #[test]
    fn an_operation_is_drawn_to_its_end_even_if_only_its_start_is_cited() {
        let page =
            picture(&history(&ADD_AND_READ), None, anomaly(MESSAGE, &[0, 2, 3], Value::Null).blaming(2));
        assert!(page.contains("box ok") && !page.contains("box info"), "{page}");
        assert_eq!(page.matches("box impossible").count(), 1, "{page}");
    }

    #[test]
    fn the_read_that_lacks_an_element_is_marked_and_not_its_addition() {
        let mut history = history(&ADD_AND_READ);
        history.events[3].value = serde_json::json!([7]);
        let elements = serde_json::json!({ "elements": [{ "element": "100" }] });
        let message =
            "n1 acknowledged `add 100` at 0.002 s, but the final `read` on n1 at 0.004 s misses it.";
        let page = picture(&history, None, anomaly(message, &[0, 1, 2, 3], elements));
        let (add, read) = page.split_once("read without 100").unwrap();
        assert!(
            add.contains("box ok") && add.contains("box impossible") && !read.contains("<rect"),
            "{page}"
        );
    }

    #[test]
    fn an_operation_whose_end_was_left_out_is_drawn_dashed() {
        // Events 1 to 90 were not kept. So the `ok` after the gap belongs to a later `add`, not to the first one.
        let mut history = history(&ADD_AND_READ);
        (1..).zip(&mut history.events[1..]).for_each(|(nth, event)| event.index = 90 + nth);
        let totals = Some(Totals { ok: 50, ..Totals::default() });
        let page = picture(&history, totals, anomaly(MESSAGE, &[0, 92, 93], Value::Null).blaming(92));
        assert!(!page.contains("box ok") && !page.contains("box info"), "{page}");
        assert!(page.contains("stroke-dasharray") && page.contains("knows only the start"), "{page}");
    }

    #[test]
    fn without_times_operations_are_in_order() {
        let untimed = history(&ADD_AND_READ.map(|event| (0, event.1, event.2, event.3)));
        let page = picture(&untimed, None, anomaly("", &[0, 1, 2, 3], Value::Null).blaming(2));
        let places: BTreeSet<&str> = page
            .split("<rect")
            .skip(1)
            .filter_map(|rect| rect.split("x=").nth(1)?.split(' ').next())
            .collect();
        assert_eq!((places.len(), page.contains(" s</text>")), (2, false), "{page}");
    }
}
