//! Tests the faults at calls between services, and `ordeal test` on several stacks.

use serde_json::{Value, json};

use super::stack;
use crate::common::Folder;

/// Writes a plan with these faults at the second write of a payment.
fn plan_at_receipt(dir: &Folder, faults: &[(&str, &str)], suite: &str) {
    let kinds = Vec::from_iter(faults.iter().map(|(kind, _)| *kind)).join("; ");
    let mut plan =
        dir.call(&format!("test --dry-run --faults '{kinds}' python3 -S tests/run.py {suite}")).json();
    let request = json!({ "route": "POST /pay/*", "nth": 1 });
    let point = json!({ "request": request, "caller": "api", "callee": "store", "label": "PUT /receipt/*", "nth": 1 });
    for (step, (_, fault)) in plan["faults"].as_array_mut().unwrap().iter_mut().zip(faults) {
        step["args"]["placement"] = json!({ "when": "at-call", "point": point, "fault": fault });
        step["for_ms"] = 1_000.into();
    }
    dir.write("plan.json", plan.to_string());
}

const FAILURE: (&str, &str) = ("end-connections(api>store)", "fail");

#[test]
#[ignore = "long"]
fn a_late_compensation_a_kill_and_a_delay_accuse_nobody() {
    let dir = stack();
    plan_at_receipt(
        &dir,
        &[FAILURE, ("kill(api)", "kill-caller"), ("hold-connection(api>store)", "silence")],
        "pays",
    );
    let run = dir.call("run --plan plan.json --out run").exits(0);
    run.prints("`api → store: PUT /receipt/*` has no timeout").logs("hid the error from the tests: passed");
    let tried = dir.json_lines("run/history.jsonl").into_iter().filter(|event| event["f"] == "call-tried");
    let results = Vec::from_iter(tried.map(|event| event["value"]["result"]["is"].clone()));
    assert_eq!(results, ["passed", "passed", "no-timeout"]);
}

#[test]
#[ignore = "long"]
fn a_fresh_id_that_the_test_uses_changes_no_verdict() {
    let dir = stack();
    plan_at_receipt(&dir, &[FAILURE], "pays_with_id");
    dir.call("run --plan plan.json").exits(0);
    dir.call("run --plan plan.json -o flaw=drops-work --promise suite-completes-within=300ms")
        .exits(1)
        .prints("`POST /pay/*` is half-applied");
}

#[test]
#[ignore = "long"]
fn a_redirect_to_another_page_is_a_refusal() {
    let dir = stack();
    plan_at_receipt(&dir, &[FAILURE], "pays_by_form");
    dir.call("run --plan plan.json").exits(0).logs("Ordeal sent the request again");
}

#[test]
#[ignore = "long"]
fn a_lost_effect_breaks_the_promise_and_a_late_one_does_not() {
    let dir = stack();
    plan_at_receipt(&dir, &[FAILURE], "pays_eventually");
    dir.call("run --plan plan.json").exits(0);
    dir.call("run --plan plan.json -o flaw=gives-up-late --promise suite-completes-within=300ms")
        .exits(1)
        .prints("`POST /pay/*` is answered but never completed if `api → store: PUT /receipt/*` fails");
}

#[test]
#[ignore = "long"]
fn a_crash_on_a_fresh_stack_counts_and_hides_no_other_violation() {
    let dir = stack();
    plan_at_receipt(&dir, &[FAILURE, ("kill(store)", "")], "pays_eventually");
    let mut plan: Value = serde_json::from_str(&dir.read("plan.json")).unwrap();
    let payment = json!({ "route": "POST /pay/*", "nth": 1 });
    plan["faults"][1]["args"]["placement"] = json!({ "when": "after", "call": payment });
    dir.write("plan.json", plan.to_string());
    dir.call("run --plan plan.json -o flaw=fragile --promise suite-completes-within=300ms")
        .exits(1)
        .prints("worker (n3) ended by itself")
        .prints("is answered but never completed");
}

#[test]
#[ignore = "long"]
fn parts_find_a_half_applied_write_which_is_drawn_repeated_and_accepted() {
    const SENTENCE: &str = "`POST /pay/*` is half-applied if `api → store: POST /debit/*` loses its response";
    let dir = stack();
    let test = |more: &str| {
        let options = "--faults lose-response --completes-within 300ms -o flaw=drops-work";
        dir.call(&format!("test {options} {more} python3 -S tests/run.py pays"))
    };
    test("--for 1ms --out run").exits(1).prints(SENTENCE).prints(" possible faults, in ");
    let findings = dir.json("run/verdict.json")["findings"].take();
    let suite = findings.as_array().unwrap().iter().find(|it| it["checker"] == "suite").unwrap();
    assert_eq!(suite["measurements"]["calls"]["tried"], 1);
    assert!(dir.read("run/report.html").contains("POST /debit/* ✓ committed"));
    assert_eq!(dir.read("run/suite/3.plan.json"), dir.read("run/plan.json"));
    test("--for 1ms --out run").exits(2).logs("a longer --for");

    test("--for 1m --jobs 2 --out run")
        .exits(1)
        .prints(" faults at 2 of 2 calls, on 3 stacks.")
        .prints(SENTENCE);
    dir.call("check run").exits(1).prints(SENTENCE);
    dir.call("merge run").exits(1).prints("ordeal run --plan run/suite/3.plan.json");
    test("--for 1m --known 'half-applied: `POST /other`' --out run").exits(1);
    test("--for 1m --known 'half-applied: `POST /pay/*`' --out run").exits(0).prints("(known)");
    test("--shard 1/2 --out run").exits(2).logs("was begun without --shard");
}
