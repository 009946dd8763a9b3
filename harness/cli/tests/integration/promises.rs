//! Tests the promises that make the load repeat elements and keep locks. Each flawed service has a sound twin.

use serde_json::json;

use crate::common::{Folder, Printed, need_sandbox};

const MANIFEST: &str = r#"
name = "promises"
workload = "set"
workloads = ["lock"]
nodes = 1
program = "/usr/bin/python3"
args = ["-S", "{dir}/promises.py", "{flaw}"]
port = 7000
rate = 50
options.flaw.default = "none"
"#;

const SET: &str = "set --for 4s --promise reads=eventual --promise deletes=true";
const RENEWING: &str = "lock --for 6s --promise lease-ms=1000 --promise renews=true";

fn run(arguments: &str) -> Printed {
    need_sandbox();
    let files = [("target.toml", MANIFEST), ("promises.py", include_str!("promises.py"))];
    Folder::with(&files).call(&format!("run --target . --seed 1 --faults none {arguments}"))
}

#[test]
#[ignore = "long"]
fn a_set_must_take_elements_again_only_if_it_promises_that() {
    let again = |flaw: &str| run(&format!("{SET} --promise adds-again=true -o flaw={flaw}"));
    again("none").exits(0);
    again("lists-twice").exits(1).says("duplicate-element");
    again("removes-for-ever").exits(1).says("after its last removal");
    run(&format!("{SET} -o flaw=removes-for-ever")).exits(0);
}

#[test]
#[ignore = "long"]
fn a_lock_must_be_renewed_if_it_promises_that() {
    run(RENEWING).exits(0).says("✓ Without faults, a lock is renewed until its holder releases it");
    run(&format!("{RENEWING} -o flaw=lapses")).exits(1).says("lapsed-lock");
    run("lock --for 4s --promise lease-ms=1000 -o flaw=lapses").exits(0);
}

#[test]
#[ignore = "long"]
fn a_lock_without_a_lease_must_last_for_seconds() {
    run("lock --for 6s").exits(0);
    run("lock --for 6s -o flaw=lapses").exits(1).says("two-holders");
}

#[test]
#[ignore = "long"]
fn a_paused_client_may_lose_its_lock_but_must_report_that() {
    holders_must_report_a_loss("pause-clients");
}

fn holders_must_report_a_loss(fault: &str) {
    need_sandbox();
    // The shell stays, so the program that renews is a descendant.
    let client = r#"client = ["sh", "-c", "python3 -S {dir}/renewing.py {ip} {client-flaw}; exit"]"#;
    // These faults may leave no time to test the renewals, which a flag would demand.
    let promises = "promise = { lease-ms = 1000, renews = true }";
    let manifest =
        format!("{client}\n{promises}\nconcurrency = 4\noptions.client-flaw.default = 'none'{MANIFEST}");
    let dir = Folder::with(&[
        ("target.toml", &manifest),
        ("promises.py", include_str!("promises.py")),
        ("renewing.py", include_str!("renewing.py")),
    ]);
    let run = format!(
        "run lock --target . --seed 1 -o flaw=lapses --promise reports-loss=true --promise may-be-lost=true \
         --faults '{fault} every 3s for 2s from 1s' --for 28s"
    );
    let reported = dir.call(&run).exits(0).says("✓ A client that has lost its lock cannot release it");
    reported.says("which `may-be-lost` allows");
    dir.call(&format!("{run} -o client-flaw=hides-loss")).exits(1).says("unreported-loss");
}

#[test]
#[ignore = "long"]
fn a_client_that_is_cut_off_alone_may_lose_its_lock_but_must_report_that() {
    holders_must_report_a_loss("cut-off-clients");
}

#[test]
fn only_client_programs_can_be_paused() {
    let dir = Folder::with(&[("target.toml", MANIFEST), ("promises.py", "")]);
    dir.call("run lock --target . --faults pause-clients --dry-run").exits(2).says("a `client` program");
}

#[test]
fn a_renewal_needs_a_lease() {
    Folder::new()
        .call("run lock --target memory --promise renews=true")
        .exits(2)
        .says("also promise `lease-ms`");
}

#[test]
fn a_run_must_test_the_promises_of_its_flags_and_unless_narrowed_those_of_the_users_manifest() {
    let manifest = r#"
        name = "mine"
        workload = "register"
        nodes = 3
        program = "sleep"
        args = ["1000"]
        ready = { command = ["true"] }
        client = ["cat"]
        failover = "5s"
        promise.serve-ms = 3000"#;
    let folder = Folder::with(&[("target.toml", manifest)]);
    for (args, expected) in [
        ("--target .", json!(["failover", "serve-ms"])),
        ("--target . --for 10m --promise serve-ms=none", json!(["failover"])),
        ("--target . --for 20s", json!(null)),
        ("--target . --nodes 1", json!(null)),
        ("--target . --stages random", json!(null)),
        ("--target . --faults kill --promise failover=9s --max-outage 1s", json!(["failover", "max-outage"])),
        ("patients", json!(null)),
        ("patients --promise serve-ms=5000", json!(["serve-ms"])),
    ] {
        let plan = folder.call(&format!("run {args} --dry-run")).exits(0).json();
        assert_eq!(plan["settings"]["must_test"], expected, "{args}");
    }
}

#[test]
fn a_promise_that_was_not_tested_is_no_pass() {
    let folder = Folder::with(&[]);
    let run = "run register --target memory --warmup 0s --for 1s --max-outage 1m --out run";
    folder.call(run).exits(3).says("you promise `max-outage`, but it was not tested");
    let mut plan: serde_json::Value = serde_json::from_str(&folder.read("run/plan.json")).unwrap();
    // Plans of earlier releases lack it.
    plan["settings"].as_object_mut().unwrap().remove("must_test");
    folder.write("run/plan.json", plan.to_string());
    folder.call("check run").exits(0);
}
