//! Builds scripts for the tests of several modules, and what their repetitions show.

use ordeal_core::suite::{CallFault, Placement, Point, Purpose};

use crate::observation::{Aftermath, Injection, Observation, ProbeResult};
use crate::testing::{first, kill_during, ran, requests};
use crate::trials::script::{PlacedFault, Script, Wait};

/// A fault at the call `CALLER>CALLEE LABEL` in the first request of this route, or else in a job.
pub(super) fn fault_at(route: Option<&str>, call: &str, fault: CallFault) -> PlacedFault {
    let (caller, rest) = call.split_once('>').unwrap();
    let (callee, label) = rest.split_once(' ').unwrap();
    let [caller, callee, label] = [caller, callee, label].map(str::to_owned);
    let point = Box::new(Point { request: route.map(first), caller, callee, label, nth: 1 });
    PlacedFault { placement: Placement::AtCall { point, fault }, ..kill_during("") }
}

/// A trial in which the call `api>db SET b` of a payment fails.
pub(super) fn failing_payment() -> Script {
    Script::new(Purpose::Faults, &[fault_at(Some("POST /pay"), "api>db SET b", CallFault::Fail)])
}

/// A repetition of this script, whose faults stop node 1. Further flags may stand anywhere in the text of [`ran`]:
///
/// | flag | meaning |
/// |---|---|
/// | `missed`, `crash` | No fault was injected. A service has crashed. |
/// | `hangs`, `leaves` | The suite has waited for all of a long hold. The caller has closed the held call. |
/// | `forever`, `unprobed` | The probe was in vain. Its request did not have to be sent again. |
/// | `refused`, `partial` | The payment got an error. It had not made all its writes by then. |
/// | `error:STATUS,WORD…` | That error, if it is not 500. |
/// | `simulated` | Ordeal has answered a later request. |
/// | `prompt`, `quiet` | The suite did not have to wait. Nothing was written during the wait. |
/// | `overdue`, `unchanged` | All the time of the wait has passed. The same, unless the wait is at reads. |
/// | `settled`, `same` | The sum became right during the wait. The unsettled answer is still the first one. |
pub(super) fn observe(script: &Script, exit_code: i32, text: &str) -> Observation {
    let has = |flag| text.split([' ', ';']).any(|word| word == flag);
    let observed = ran(text);
    let stands_still = script.wait.is_some_and(|(wait, _)| wait != Wait::AtReads);
    let error = text
        .split([' ', ';'])
        .find_map(|word| word.strip_prefix("error:"))
        .unwrap_or("500")
        .replace(',', " ");
    let aftermath = Aftermath {
        errors: if has("refused") { vec![first("POST /pay")] } else { Vec::new() },
        first_error: if has("refused") { requests(&format!("POST /pay {error}")).pop() } else { None },
        lacks_writes: has("partial"),
        has_simulated_answers: has("simulated"),
        has_caller_left: has("leaves"),
        waited_ms: if has("prompt") { None } else { script.wait.map(|(_, ms)| ms) },
        is_waited_out: has("overdue") || (stands_still && has("unchanged")),
        was_quiet: has("quiet"),
        settled: has("settled").then(|| first("GET /sum")),
        is_unchanged: has("same"),
        ..observed.aftermath
    };
    let injection = |placed: &PlacedFault| Injection {
        words: placed.step.fault.clone(),
        stops: true,
        nodes: [1].into(),
        ..Injection::default()
    };
    let probed = if has("forever") { ProbeResult::Outlasted } else { ProbeResult::Answered };
    Observation {
        aftermath,
        exit_code: Some(exit_code),
        held_ms: if has("hangs") { 35_000 } else { 0 },
        has_crash: has("crash"),
        output: format!("{}AssertionError", observed.output),
        injections: script.faults.iter().map(injection).collect(),
        probed: (script.probe.is_some() && !has("unprobed")).then_some(probed),
        injected: if has("missed") { Vec::new() } else { script.faults.clone() },
        ..observed
    }
}
