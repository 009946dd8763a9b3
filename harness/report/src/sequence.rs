//! A sequence diagram of the request in which a fault has struck: its calls across the services, from top to bottom.

use maud::{Markup, html};
use ordeal_core::suite::{Arrow, CallFault, Difference, Sequence};
use ordeal_core::{Anomaly, SuiteTrial};

use crate::pairs::cut;

const TESTS: &str = "your tests";
/// The distance between two services and between two rows, and the room around them.
const COLUMN: usize = 140;
const ROW: usize = 32;
const LEFT: usize = 70;
const TOP: usize = 60;
const CHAR_WIDTH: usize = 7;
const WIDTH_MIN: usize = 800;
const NAME_CHARS_MAX: usize = 20;
const TEXT_CHARS_MAX: usize = 120;

struct Row<'a> {
    from: &'a str,
    to: &'a str,
    text: String,
    class: &'static str,
    arrives: bool,
}

fn row<'a>(from: &'a str, to: &'a str, text: &str, class: &'static str) -> Row<'a> {
    Row { from, to, text: cut(text, TEXT_CHARS_MAX), class, arrives: true }
}

/// Nothing, unless the anomaly has a sequence.
pub(crate) fn drawn(anomaly: &Anomaly) -> Markup {
    let Some(SuiteTrial { sequence: Some(sequence), difference, .. }) = &anomaly.trial else {
        return html! {};
    };
    let rows = rows(sequence, difference.as_deref());
    let mut services = Vec::new();
    for name in rows.iter().flat_map(|row| [row.from, row.to]) {
        if !services.contains(&name) {
            services.push(name);
        }
    }
    let x = |name: &str| LEFT + COLUMN * services.iter().position(|it| *it == name).unwrap_or(0);
    let ends =
        rows.iter().map(|row| x(row.from).min(x(row.to)) + CHAR_WIDTH * (row.text.chars().count() + 3));
    let width = ends.fold(WIDTH_MIN.max(COLUMN * services.len()), usize::max);
    let height = TOP + ROW * rows.len();
    html! {
        div.wide {
            svg.sequence viewBox={ "0 0 " (width) " " (height) } style={ "max-width:" (width) "px" } role="img"
                aria-label="the calls between services, in order" {
                @for name in &services {
                    path.line d={ "M" (x(name)) " 28V" (height) } {}
                    text x=(x(name)) y="18" text-anchor="middle" font-weight="600" { (cut(name, NAME_CHARS_MAX)) }
                }
                @for (nth, row) in rows.iter().enumerate() { (arrow(row, x(row.from), x(row.to), TOP + ROW * nth)) }
            }
        }
    }
}

fn rows<'a>(sequence: &'a Sequence, difference: Option<&Difference>) -> Vec<Row<'a>> {
    let Sequence { route, service, status, calls, job } = sequence;
    let mut rows = vec![row(TESTS, service, route, "")];
    rows.extend(rows_of_calls(calls));
    let status = status.map_or("no answer".to_owned(), |status| status.to_string());
    let next = if job.is_empty() { "" } else { "; then, in the background:" };
    rows.push(row(service, TESTS, &format!("{status}{next}"), "answer"));
    rows.extend(rows_of_calls(job));
    rows.extend(difference.map(|it| row(service, TESTS, &it.to_string().replace('`', ""), "answer invalid")));
    rows
}

/// What strikes an answer comes after the calls that the callee has made for it.
fn rows_of_calls(calls: &[Arrow]) -> Vec<Row<'_>> {
    let mut rows = Vec::new();
    let mut answer = None::<Row<'_>>;
    let mut working = Vec::new();
    for call in calls {
        rows.extend(answer.take_if(|_| call.times == 0 || !working.contains(&&call.caller)));
        let (own, struck) = rows_of_call(call);
        rows.push(own);
        working.retain(|_| answer.is_some());
        working.push(&call.callee);
        answer = answer.or(struck);
    }
    rows.extend(answer);
    rows
}

/// That of the call, and that of its answer if the fault strikes there.
fn rows_of_call(call: &Arrow) -> (Row<'_>, Option<Row<'_>>) {
    let Arrow { caller, callee, label, times, .. } = call;
    let label = if *times > 1 { format!("{label} × {times}") } else { label.clone() };
    let committed = if call.is_committed { " ✓ committed" } else { "" };
    let lost = |from, to, text: &str| Row { arrives: false, ..row(from, to, text, "invalid") };
    let first = match call.fault {
        _ if *times == 0 => row(caller, callee, &format!("{label}: usual, but not made"), "unmade"),
        _ if call.is_delivery => row(callee, caller, &label, "answer"),
        Some(CallFault::Fail) => lost(caller, callee, &format!("{label} fails")),
        Some(CallFault::Hold | CallFault::Silence) => row(
            caller,
            callee,
            &format!("{label} is delayed while the calls below go on{committed}"),
            "invalid",
        ),
        _ => {
            row(caller, callee, &format!("{label}{committed}"), if call.is_committed { "valid" } else { "" })
        }
    };
    let answer = match call.fault {
        Some(CallFault::LoseResponse) => Some(lost(callee, caller, "the response is lost")),
        Some(CallFault::KillCaller) => {
            Some(lost(callee, caller, &format!("{caller} is killed, and restarts")))
        }
        _ => None,
    };
    (first, answer)
}

fn arrow(row: &Row<'_>, from: usize, to: usize, y: usize) -> Markup {
    let back = if from < to { -7 } else { 7 };
    let end = if row.arrives { to } else { (from + 3 * to) / 4 };
    let tip = if row.arrives {
        format!("l{back} -4M{end} {y}l{back} 4")
    } else {
        "m-5 -5l10 10m0 -10l-10 10".to_owned()
    };
    html! {
        g class=(row.class) {
            path.shaft d={ "M" (from) " " (y) "H" (end) } {}
            path d={ "M" (end) " " (y) (tip) } {}
            text x=(from.min(to) + 10) y=(y - 8) { (row.text) }
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::testing::anomaly;

    #[test]
    fn what_was_committed_comes_before_the_fault_and_labels_stay_text() {
        let call = |label, times, fault: Option<CallFault>| {
            json!({ "caller": "api", "callee": "<db>", "label": label, "times": times, "fault": fault,
                    "is_committed": times > 0, "is_delivery": false })
        };
        let calls = [
            call("SET <a>", 2, None),
            call("SET b", 1, Some(CallFault::LoseResponse)),
            call("SET c", 0, None),
        ];
        let sequence =
            json!({ "route": "POST /", "service": "api", "status": 503, "job": [], "calls": calls });
        let details = json!({ "repetition": 1, "output": "", "sequence": sequence });
        let picture = drawn(&anomaly("", &[], details)).into_string();
        let parts = [
            "&lt;db&gt;",
            "POST /",
            "&lt;a&gt; × 2 ✓ committed",
            "is lost",
            "c: usual, but not made",
            ">503",
        ];
        assert!(parts.map(|part| picture.find(part).expect(part)).is_sorted(), "{picture}");
    }
}
