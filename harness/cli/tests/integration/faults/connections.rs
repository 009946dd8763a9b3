//! Faults on connections and ports: the bugs that they find, and what the verdict says if they hit nothing.

use serde_json::{Value, json};

use crate::common::{Folder, Printed, call, need_sandbox};

/// Runs a copy of the example, and returns its folder too.
fn run(faults: &str, more: &str) -> (Printed, Folder) {
    need_sandbox();
    ordeal_testing::need_program("python3", "python3");
    let dir = Folder::new();
    dir.call("new target it --from connections").exits(0);
    // A timeout would make an addition unknown, and that could explain one that was counted twice.
    let line = format!(
        "run --target ./it --out run --seed 1 --warmup 500ms --op-timeout 20s --faults '{faults}' {more}"
    );
    (dir.call(&line), dir)
}

/// The run waits for the counters to become right for as long as its `--ready-timeout`.
fn finds(flaw: &str, fault: &str) -> Folder {
    let (printed, dir) = run(fault, &format!("--for 3s -o flaw={flaw} --ready-timeout 8s"));
    printed.exits(1).says("(1 proved)").says("invalid  eventual-counter");
    dir
}

#[test]
#[ignore = "long"]
fn ended_connections_find_a_subscriber_that_starts_over() {
    finds("replay", "end-connections(api>db) after 5 writes");
}

#[test]
#[ignore = "long"]
fn silent_connections_find_a_subscriber_without_a_timeout() {
    finds("no-timeout", "silence-connections(api>db) after 5 writes for 200ms");
}

#[test]
#[ignore = "long"]
fn a_lost_response_finds_a_retry_that_counts_twice() {
    let dir = finds("no-ids", "lose-response(api>db, port=7000, request=add, times=1) at 0s until end");
    assert!(dir.read("run/report.html").contains("(port 7000)"));
}

#[test]
#[ignore = "long"]
fn a_held_connection_finds_a_duplicate_that_is_forgotten() {
    let dir = finds(
        "last-id",
        "hold-connection(api>db, request=add, release=after 4 writes by n1) at 0s until end",
    );
    let is_released = |event: &Value| event["value"]["seen"]["released_after_ms"].as_u64() >= Some(500);
    assert!(dir.json_lines("run/history.jsonl").iter().any(is_released), "after the timeout of the API");
    assert_eq!(
        dir.call("run --plan run/plan.json --dry-run").exits(0).json()["faults"],
        dir.json("run/plan.json")["faults"]
    );
}

#[test]
#[ignore = "long"]
fn the_mended_example_survives_all_four() {
    let faults = "end-connections(api>db) at 0s; silence-connections(everywhere) at 1s for 500ms; \
                  lose-response(api>db, times=1) at 2s until end; hold-connection(api>db, request=add) at 2s; \
                  end-connections(clients, bytes=500) at 4s";
    let printed = run(faults, "--for 5s").0.exits(0).says("5 of 5 injections verified");
    assert!(!printed.both().contains("Left out"), "{}", printed.both());
}

#[test]
#[ignore = "long"]
fn a_fault_that_hits_nothing_has_tested_nothing() {
    let faults = "delay(5ms, port=7000) at 0s; delay(5ms, port=7001) at 0s; partition(db, port=700) at 0s; end-connections(db>api) at 0s";
    let (printed, dir) = run(faults, "--for 1s");
    printed
        .exits(3)
        .says("delay 2 (1 proved)")
        .says("the system sent nothing on port 7001 over")
        .says("the system sent nothing on port 700 over api↔db; the nodes listen on 7000, 8080")
        .says("end-connections tested nothing (no connection over db→api was open; `a>b` selects");
    // As if the faults had come from a group. A port never does.
    let mut plan = dir.json("run/plan.json");
    plan["settings"].as_object_mut().unwrap().remove("named_steps").unwrap();
    dir.write("run/plan.json", plan.to_string());
    dir.call("check run")
        .exits(3)
        .says("delay tested nothing")
        .says("Left out: end-connections (it hit no connection; raise `--rate`, or let it last longer).");
}

#[test]
fn links_without_traffic_are_named_beside_a_valid_verdict() {
    let (printed, _) = run("loss(50%, clients, db) at 0s; delay(5ms, api-db) at 0s", "--for 1s");
    let printed = printed.exits(0).says("Left out: loss (the system sent nothing over its links).");
    assert!(!printed.both().contains("Left out: delay"));
}

#[test]
fn arguments_are_read_and_mistakes_are_explained() {
    let plan = |fault: &str| call(&format!("run patients --dry-run --faults '{fault} at 1s for 1s'"));
    let release = json!({"event": "logged", "text": "went by", "node": "n2"});
    for (fault, args) in [
        ("lose-response", json!({"links": "everywhere"})),
        ("lose-response(20%, silent, clients)", json!({"links": "clients", "share": 0.2, "silent": true})),
        ("hold-connection(all, release=on \"went by\" by n2)", json!({"links": "all", "release": release})),
        ("loss(10%, port=80)", json!({"links": "everywhere", "port": 80, "share": 0.1})),
        ("partition(n1, port=80)", json!({"shape": "one", "node": "n1", "port": 80})),
    ] {
        assert_eq!(plan(fault).exits(0).json()["faults"][0]["args"], args);
    }
    for (fault, why) in [
        ("delay(1ms, port=0)", "from 1 to 65535"),
        ("partition(n1, port=80, port=81)", "one fault for each port"),
        ("silence-connections(bytes=5)", "`bytes=5` is not understood"),
        ("lose-response(0%)", "above 0"),
        ("lose-response(request=)", "1 to 200 bytes"),
        ("hold-connection(times=0)", "at least 1"),
        ("hold-connection(release=2s)", "`for 2s`"),
        ("hold-connection(release=after 3 append-entri)", "did you mean `append-entry`?"),
    ] {
        plan(fault).exits(2).says(why);
    }
}
