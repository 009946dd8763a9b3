//! The stages of real runs, and what their verdicts say about them. The planner's tests cover the plans.

use crate::common::{Folder, need_sandbox};

fn example(name: &str) -> Folder {
    need_sandbox();
    let dir = Folder::new();
    dir.call(&format!("new target mine --from {name}")).exits(0);
    dir
}

#[test]
#[ignore = "long"]
fn a_budget_keeps_the_long_partition_and_the_violation_names_it() {
    let dir = example("replicas");
    dir.call("run --target ./mine -o flaw=drops-tombstones --for 60s --seed 1 --out run")
        .exits(1)
        .logs("stage long-partition: ");
    let brief = dir.command("show run").env_remove("ORDEAL_VERBOSE").output().unwrap();
    let words = Vec::from_iter(std::str::from_utf8(&brief.stdout).unwrap().split_whitespace()).join(" ");
    for part in ["stages random, ", "(stage long-partition)"] {
        assert!(words.contains(part), "{part}: {words}");
    }
    assert!(dir.read("run/report.html").contains(r#"["long-partition","#));
}

#[test]
#[ignore = "long"]
fn a_node_stays_away_until_a_slow_action_has_ended() {
    let dir = example("replicas");
    let slow = r#"["sh", "-c", "sleep 3.5; {dir}/client.py {ip} compact"]"#;
    dir.replace("mine/target.toml", r#"["./client.py", "{ip}", "compact"]"#, slow);
    dir.call("run --target ./mine -o flaw=drops-tombstones --stages long-partition --seed 1")
        .exits(1)
        .says("deleted-value");
}

#[test]
#[ignore = "long"]
fn only_the_selected_stages_run_and_the_others_are_not_tested() {
    need_sandbox();
    Folder::new()
        .call("run iot --nodes 3 --rate 50 --stages failover --out run")
        .exits(0)
        .says("stages: failover\n")
        .says("the stages burst, availability, random, power-loss, stale-leader, double-failover,")
        .says("broken-connections (leave out `--stages`)");
}

/// The reference of `iot` behind a manifest, so that nobody says who leads.
fn raft_without_primary(arguments: &str) -> Folder {
    need_sandbox();
    let program = env!("CARGO_BIN_EXE_ordeal");
    let manifest = format!(
        r#"name = "mine"
        workload = "iot"
        program = "{program}"
        args = ["node", "state-machine-replication", "--id", "{{id}}", "--listen", "{{ip}}:8080", "--peers", "{{peers}}",
                "--data-dir", "{{data_dir}}", "--request-timeout-ms", "800", {arguments}]
        peer = "{{id}}={{ip}}:8080"
        port = 8080
        promise.probes = "none"
        "#
    );
    Folder::with(&[("target.toml", &manifest)])
}

#[test]
#[ignore = "long"]
fn a_leader_that_nobody_names_is_found_and_cut_off() {
    raft_without_primary(r#""--bug", "read-without-read-index""#)
        .call("run --target . --stages failover,split --stop-at-violation=stale-answer")
        .exits(1)
        .says("stale-answer");
    raft_without_primary("")
        .call("run --target . --stages failover,double-failover,standbys")
        .exits(0)
        .says("stages: failover, double-failover\n")
        .says(r#"`"leads": true`"#);
}

#[test]
#[ignore = "long"]
fn a_deposed_leader_gets_many_writes_and_its_successor_fails_before_the_healing() {
    need_sandbox();
    let dir = Folder::new();
    dir.call("run iot --promise probes=none --stages double-failover --out run").exits(0);
    let history = dir.json_lines("run/history.jsonl");
    let place = |f: &str, fault: &str| {
        history.iter().position(|it| it["f"] == f && it["value"]["fault"] == fault).unwrap()
    };
    let while_cut_off = &history[place("inject", "partition")..place("heal", "partition")];
    let deposed = &while_cut_off.iter().find(|it| it["f"] == "burst").unwrap()["value"]["node"];
    let requests = while_cut_off.iter().filter(|it| it["type"] == "invoke" && it["node"] == *deposed);
    assert!(requests.count() >= 32);
    let killed = &history[place("inject", "kill")]["value"]["effects"]["stopped"];
    assert!(matches!(&killed.as_array().unwrap()[..], [successor] if successor != deposed), "{killed}");
    assert!(place("inject", "kill") < place("heal", "partition"));
}

#[test]
#[ignore = "long"]
fn a_paused_leader_wakes_to_a_burst_while_it_is_cut_off() {
    let dir = raft_without_primary("");
    dir.call("run --target . --promise probes=none --stages stale-leader --out run").exits(0);
    let history = dir.json_lines("run/history.jsonl");
    let end = history.iter().position(|it| it["f"] == "phase" && it["value"] == "heal").unwrap();
    let last = |f: &str, fault: &str| {
        history[..end].iter().rposition(|it| it["f"] == f && it["value"]["fault"] == fault).unwrap()
    };
    let paused = &history[last("inject", "pause")]["value"]["effects"]["suspended"][0];
    let cut = history[last("inject", "partition")]["value"]["installed"]["cut"].as_array().unwrap();
    assert!(cut.len() == 4 && cut.iter().all(|link| link[0] == *paused || link[1] == *paused), "{cut:?}");
    let burst = history.iter().rposition(|it| it["f"] == "burst" && it["value"]["node"] == *paused).unwrap();
    assert!(last("inject", "partition") < burst && burst < last("heal", "partition"));
    assert!(last("heal", "pause") < last("heal", "partition"));
}

#[test]
#[ignore = "long"]
fn the_split_cuts_off_the_leader_with_a_follower() {
    need_sandbox();
    let dir = Folder::new();
    dir.call("run iot --nodes 5 --rate 50 --promise probes=none --stages split --out run").exits(0);
    let history = dir.json_lines("run/history.jsonl");
    let injected = history.iter().position(|it| it["f"] == "inject" && it["type"] == "info").unwrap();
    let primaries = history[..injected].iter().rfind(|it| it["f"] == "primaries").unwrap();
    let cut = history[injected]["value"]["installed"]["cut"].as_array().unwrap();
    let of_leader = cut.iter().filter(|link| link[0] == primaries["value"]["nodes"][0]);
    assert_eq!((cut.len(), of_leader.count()), (12, 3));
}

#[test]
fn a_named_group_without_a_possible_fault_is_undecided() {
    let dir = example("replicas");
    let run =
        |faults: &str| dir.call(&format!("run set --target ./mine --for 2s --warmup 0s --faults {faults}"));
    run("pause,membership").exits(3).says("the faults of the group `membership` were requested");
    run("pause,membership,-membership").exits(0);
}

#[test]
#[ignore = "long"]
fn the_power_loss_finds_a_missing_sync_but_forgives_the_first_start() {
    let dir = example("replicas");
    dir.replace("mine/target.toml", "nodes = 3\n", "nodes = 3\nsurvives = 'kill, power-loss'\n");
    let set_up = r#"if not os.path.exists(LOG):
    open(f"{LOG}.id", "w").write(IP)
assert open(f"{LOG}.id").read() == IP
replica, lock = "#;
    // A sync of the folder would store the name of that file, but not its contents.
    dir.replace("mine/server.py", "replica, lock = ", set_up);
    let run = |out: &str| dir.call(&format!("run set --target ./mine --stages power-loss --out {out}"));
    run("synced").exits(0).says("stages: power-loss\n");
    dir.replace("mine/server.py", "                os.fsync(log.fileno())\n        except", "        except");
    run("unsynced").exits(1).says("lost-element");
    let brief = dir.command("show unsynced").env_remove("ORDEAL_VERBOSE").output().unwrap();
    assert!(String::from_utf8(brief.stdout).unwrap().contains(r#"`survives = "all, -power-loss"`"#));
}

#[test]
#[ignore = "long"]
fn the_run_waits_for_a_late_reconnection_and_only_a_promise_makes_that_a_violation() {
    let dir = example("replicas");
    // A link resumes 8 s after its last break. One that slept meanwhile would miss breaks, and resume at any time.
    dir.replace("mine/server.py", "    position = 0\n", "    position = resumes = 0\n");
    dir.replace(
        "mine/server.py",
        "time.sleep(0.2)",
        "resumes = position and time.time() + 8; time.sleep(0.2)",
    );
    dir.replace(
        "mine/server.py",
        "readline())]",
        "readline())]; changes = changes if time.time() > resumes else []",
    );
    let run = |more: &str| dir.call(&format!("run set --target ./mine --stages broken-connections {more}"));
    run("--out run").exits(0).says("stages: broken-connections\n").says("a change did not spread for");
    let is_wait =
        |event: &serde_json::Value| event["f"] == "waited" && event["value"]["condition"] == "ready";
    assert!(dir.json_lines("run/history.jsonl").iter().any(is_wait));
    run("--promise agree-ms=1000 --out promised").exits(1).says("late-agreement");
}

#[test]
#[ignore = "long"]
fn a_link_that_stalls_and_then_breaks_is_an_ordinary_schedule() {
    let dir = example("replicas");
    let faults = "partition(n1) at 1s for 1500ms; end-connections(n1>n2) at 1900ms for 100ms";
    dir.replace("mine/server.py", "(peer, PORT), 2)", "(peer, PORT), 60)");
    dir.call(&format!("run set --target ./mine --for 4s --warmup 2s --faults '{faults}'")).exits(0);
}

/// One register for all nodes. Its first write times out, and takes effect after the third read that follows the load.
const LATE_WRITE: &str = r#"#!/usr/bin/env python3
import fcntl, json, os, time, ordeal
def perform(f, key, value):
    with open(os.environ["STATE"], "r+") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        state = json.load(file)
        if f == "write":
            state["value" if "late" in state else "late"] = value
            state["reads"] = None
        elif time.time() - state["used"] > 3:
            state["reads"] = 1
        elif state["reads"]:
            state["reads"] += 1
        if state["reads"] == 4:
            state["value"] = state["late"]
        state["used"] = time.time()
        file.seek(0)
        file.truncate()
        json.dump(state, file)
    if f == "write" and value == state["late"]:
        raise TimeoutError()
    return state["value"] if f == "read" else None
ordeal.serve_client(perform)
"#;

#[test]
#[ignore = "long"]
fn final_reads_are_repeated_if_a_late_write_comes_between_them() {
    let dir = example("replicas");
    dir.write("state", r#"{"value": null, "reads": null, "used": 1e99}"#);
    dir.write(
        "mine/client.py",
        LATE_WRITE.replace(r#"os.environ["STATE"]"#, &format!("{:?}", dir.path("state"))),
    );
    dir.write(
        "mine/target.toml",
        "name = 'late'\nworkload = 'register'\nnodes = 2\nprogram = './server.py'\nport = 7000\nsettle-ms = 4000\n\
         args = ['{ip}', '{ip}', '{data_dir}/log', 'none']\nclient = ['./client.py']\n[promise]\nomit = 'cas'\n",
    );
    dir.call("run --target ./mine --faults none --keys 1 --for 1s --out run").exits(0);
    let history = dir.json_lines("run/history.jsonl");
    let last = history.iter().skip_while(|event| event["value"] != "final-reads");
    assert_eq!(last.filter(|event| event["f"] == "read" && event["type"] == "ok").count(), 4);
}

#[test]
fn a_stored_plan_keeps_the_faults_of_the_chosen_stage_and_loses_the_time_of_the_others() {
    need_sandbox();
    let folder = Folder::new();
    let whole = folder.call("run claims --seed 1 --dry-run").exits(0).stdout;
    folder.write("plan.json", &whole);
    let part = folder.call("run --plan plan.json --stages split --dry-run").exits(0).stdout;
    let [whole, part] = [whole, part].map(|plan| ordeal_core::stored::plan(&plan).unwrap());
    let untimed = |step: &ordeal_core::FaultStep| ordeal_core::FaultStep { at_ms: 0, ..step.clone() };
    let of_split = whole.faults.iter().filter(|step| step.marks.stage.as_deref() == Some("split"));
    assert_eq!(Vec::from_iter(part.faults.iter().map(untimed)), Vec::from_iter(of_split.map(untimed)));
    assert!(
        part.faults.last().unwrap().end_ms() <= part.duration_ms && part.duration_ms < whole.duration_ms / 4
    );
    folder.call("run --plan plan.json --stages splat").exits(2).says("the plan has no stage `splat`");
}
