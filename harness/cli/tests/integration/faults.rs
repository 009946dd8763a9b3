//! Faults from the command line: the textual schedule, plans edited by hand, and `ordeal fault test`.

use std::path::Path;

use crate::common::{need_sandbox, output, stderr, stdout};
use ordeal_core::{Effect, History, Injection, Timeline};
use serde_json::{Value, json};

/// The plan of a dry run.
fn plan(faults: &str, more: &[&str]) -> Value {
    let args = [&["run", "patients", "--seed", "1", "--dry-run", "--faults", faults], more].concat();
    let output = output(&args);
    assert!(output.status.success(), "{faults}: {}", stderr(&output));
    serde_json::from_slice(&output.stdout).unwrap()
}

#[test]
fn a_short_load_drops_default_faults_that_do_not_fit() {
    let short = ["run", "stocks", "--dry-run", "--for", "1s"];
    let usual = output(&short);
    assert_eq!(usual.status.code(), Some(0), "{}", stderr(&usual));
    let asked = output(&[&short[..], &["--faults", "kill every 5s from 2s"]].concat());
    assert_eq!(asked.status.code(), Some(2), "{}", stdout(&asked));
}

#[test]
fn a_schedule_in_words_becomes_exact_steps() {
    let plan = plan("kill(n2, n4) every 5s for 2s; partition at 12s until end", &["--for", "20s"]);
    let steps = plan["faults"].as_array().unwrap();
    let when = |name: &str| -> Vec<(u64, u64)> {
        let of_it = steps.iter().filter(|s| s["fault"] == name);
        of_it.map(|s| (s["at_ms"].as_u64().unwrap(), s["for_ms"].as_u64().unwrap())).collect()
    };
    assert_eq!(when("kill"), [(2_500, 2_000), (7_500, 2_000), (12_500, 2_000), (17_500, 2_000)]);
    assert_eq!(when("partition"), [(12_000, 8_000)]);
    assert!(steps.iter().filter(|s| s["fault"] == "kill").all(|s| s["args"]["nodes"] == json!(["n2", "n4"])));
}

#[test]
fn triggered_faults_are_injected_at_once_or_reported_as_skipped() {
    need_sandbox();
    let dir = tempfile::tempdir().unwrap();
    let run = |name: &str, faults: &str, more: &[&str]| {
        let out = dir.path().join(name);
        let run = ["run", "patients", "--seed", "1", "--for", "5s", "--warmup", "500ms", "--faults", faults];
        let ran = output(&[&run[..], &["--out", out.to_str().unwrap()], more].concat());
        let history = std::fs::read_to_string(out.join("history.jsonl")).unwrap();
        let events: Vec<Value> = history.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        (ran, events)
    };
    let (ran, events) = run("kill", "kill(that-node) after 9 append-entry for 500ms", &[]);
    assert_eq!(ran.status.code(), Some(0), "{}{}", stdout(&ran), stderr(&ran));
    let place = |f: &str| events.iter().position(|e| e["f"] == f && e["type"] == "info").unwrap();
    let (triggered, injected) = (&events[place("triggered")]["value"], &events[place("inject")]["value"]);
    assert_eq!(triggered["event"], "9 `append-entry` operations were acknowledged");
    assert_eq!(injected["installed"]["nodes"], json!([triggered["node"]]), "{injected}");
    let load = events.iter().position(|e| e["f"] == "phase" && e["value"] == "load").unwrap();
    let acknowledged = |e: &&Value| e["f"] == "append-entry" && e["type"] == "ok";
    assert!(events[load..place("triggered")].iter().filter(acknowledged).count() >= 9);

    let (ran, _) = run("never", "kill after 1000000 writes", &["--rate", "20"]);
    assert_eq!(ran.status.code(), Some(3), "{}", stdout(&ran));
    let never = "kill was not injected: the load ended before 1000000 writes were acknowledged (";
    assert!(stdout(&ran).contains(never), "{}", stdout(&ran));
}

#[test]
fn a_saved_plan_can_be_edited_and_run() {
    need_sandbox();
    let dir = tempfile::tempdir().unwrap();
    let mut plan = plan("kill(n1) at 1s for 500ms", &["--for", "3s", "--warmup", "500ms"]);
    plan["faults"][0]["args"]["nodes"] = json!([2]);
    plan["faults"]
        .as_array_mut()
        .unwrap()
        .push(json!({"at_ms": 2_000, "for_ms": 500, "fault": "pause", "args": {"nodes": "all"}}));
    let file = dir.path().join("edited.json");
    std::fs::write(&file, plan.to_string()).unwrap();
    let out = dir.path().join("run");
    let ran = output(&["run", "--plan", file.to_str().unwrap(), "--out", out.to_str().unwrap()]);
    assert_eq!(ran.status.code(), Some(0), "{}{}", stdout(&ran), stderr(&ran));
    let history = std::fs::read_to_string(out.join("history.jsonl")).unwrap();
    let injected: Vec<Value> = history
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).unwrap())
        .filter(|event| event["f"] == "inject" && event["type"] == "info")
        .collect();
    assert_eq!(injected.len(), 2, "{injected:?}");
    assert_eq!(
        injected[0]["value"]["installed"]["nodes"],
        json!(["n3"]),
        "an existing plan may count from 0"
    );
    assert_eq!(injected[1]["value"]["fault"], "pause");
}

#[test]
fn mistakes_in_a_schedule_are_refused_with_the_reason() {
    for (faults, why) in [
        ("explode", "there is no fault `explode`"),
        ("kill(n9)", "there is no node n9; the nodes are n1 to n5"),
        ("kill(slowly)", "`slowly` is not understood"),
        ("kill at 30s", "not before the end"),
        ("kill(n1) at 3s for 9s; kill(n1) at 5s", "lasts until 12000 ms"),
        ("kill every 1s for 2s", "before the last one has ended"),
        ("kill(n1", "bracket"),
        ("kill after 5s", "say `at 5s`"),
        ("kill after 5 append", "did you mean `append-entry`"),
        ("kill during write by n7", "there is no node n7"),
        ("partition when primary", "cannot say which node is primary"),
        ("partition(primary)", "name a node instead"),
        ("kill(that-node)", "`that-node` is the node of a trigger"),
    ] {
        let output = output(&["run", "patients", "--faults", faults, "--dry-run"]);
        assert_eq!(output.status.code(), Some(2), "{faults}");
        assert!(stderr(&output).contains(why), "{faults}: {}", stderr(&output));
        assert!(output.stdout.is_empty());
    }
}

#[test]
fn unavailable_faults_are_skipped_and_listed_in_the_plan() {
    let plan = plan("all", &["--nodes", "1", "--option", "read-quorum=1", "--option", "write-quorum=1"]);
    assert!(plan["faults_skipped"]["partition"].as_str().unwrap().contains("--nodes"), "{plan}");
    assert!(
        plan["faults_skipped"]["join"].as_str().unwrap().contains("does not support adding nodes"),
        "{plan}"
    );
    assert!(plan["faults"].as_array().unwrap().iter().all(|step| step["fault"] != "partition"));
    let named = output(&["run", "patients", "--nodes", "1", "--faults", "partition", "--dry-run"]);
    assert_eq!(named.status.code(), Some(2), "a fault requested by name must be available");
}

#[test]
fn every_available_fault_takes_effect_and_heals() {
    need_sandbox();
    let dir = tempfile::tempdir().unwrap();
    let out = dir.path().join("test");
    let output = output(&["fault", "test", "--out", out.to_str().unwrap()]);
    let (table, errors) = (stdout(&output), stderr(&output));
    assert!(output.status.success(), "{table}{errors}");
    for line in table.lines().skip(1) {
        assert!(line.contains(" works ") || line.contains(" skipped "), "{table}");
    }
    assert!(table.lines().count() > 3 && out.join("history.jsonl").exists());
    assert!(!Path::new(&out).join("nodes/n1/disk").exists(), "the files are back in `data`");
}

#[test]
fn nodes_join_if_the_target_supports_it() {
    let dry = |args: &[&str]| output(&[&["run", "accounts", "--seed", "1", "--dry-run"], args].concat());
    let joins = |args: &[&str]| {
        let planned = dry(args);
        assert!(planned.status.success(), "{}", stderr(&planned));
        let plan: Value = serde_json::from_slice(&planned.stdout).unwrap();
        let joins = plan["faults"].as_array().unwrap().iter().filter(|step| step["fault"] == "join");
        let joins: Vec<u64> = joins.map(|step| step["at_ms"].as_u64().unwrap()).collect();
        (plan["nodes"].as_u64().unwrap(), plan["joining"].as_u64().unwrap(), joins)
    };
    let (nodes, joining, usual) = joins(&[]);
    assert_eq!((nodes, joining, usual.len()), (3, 2, 2));
    assert_eq!(joins(&["--join", "1"]).2.len(), 1);
    assert_eq!(joins(&["--faults", "join at 3s, 5s, 7s"]), (3, 3, vec![3_000, 5_000, 7_000]));
    assert_eq!(joins(&["--faults", "kill"]), (3, 0, Vec::new()));
    for (args, reason) in [
        (&["--faults", "kill", "--join", "1"][..], "no effect without the `join` fault"),
        (&["--faults", "join; join at 3s"], "leave out the others"),
        (&["--faults", "join at 3s, 5s", "--join", "1"], "say --join 2"),
        (&["--faults", "join(n4)"], "in their order"),
        (&["--nodes", "9"], "3 to 9 nodes, not 11"),
    ] {
        let refused = dry(args);
        assert_eq!(refused.status.code(), Some(2), "{args:?}: {}", stdout(&refused));
        assert!(stderr(&refused).contains(reason), "{args:?}: {}", stderr(&refused));
    }
    let elsewhere = output(&["run", "patients", "--faults", "join", "--dry-run"]);
    assert_eq!(elsewhere.status.code(), Some(2));
    assert!(stderr(&elsewhere).contains("does not support adding nodes"), "{}", stderr(&elsewhere));
}

/// Runs faults on three idle nodes, until the load command sees this many healings or the time is up. Returns the exit
/// code, the output and the injections.
fn on_idle_nodes(
    manifest: &str,
    faults: &str,
    healings: usize,
    time: &str,
) -> (Option<i32>, String, Vec<Injection>) {
    need_sandbox();
    let dir = tempfile::tempdir().unwrap();
    let (target, out) = (dir.path().join("target.toml"), dir.path().join("run"));
    let idle = "name = 'idle'\nworkload = 'command'\nnodes = 3\nprogram = 'sleep'\nargs = ['1000']\n";
    std::fs::write(&target, format!("{idle}{manifest}")).unwrap();
    let history = out.join("history.jsonl");
    let load = format!(
        r#"until [ "$(grep -c '"info","f":"heal"' {})" -ge {healings} ]; do sleep 0.1 || exit 0; done"#,
        history.display()
    );
    let paths = ["run", "--target", target.to_str().unwrap(), "--out", out.to_str().unwrap()];
    let run = ["--seed", "1", "--for", time, "--faults", faults, "--load", &load];
    let ran = output(&[&paths[..], &run].concat());
    let printed = stdout(&ran) + &stderr(&ran);
    let history = History::parse(&std::fs::read_to_string(history).expect(&printed)).unwrap();
    (ran.status.code(), printed, Timeline::of(&history.events).injections)
}

const READY: &str = "ready = { command = ['true'] }\n";

/// The second fault, which has this effect on n2, comes and goes while the first one is active.
fn assert_overlap(first: &str, second: &str, effect: Effect) {
    let faults = format!("{first} at 0s until end; {second} at 500ms for 300ms");
    let refusal = stderr(&output(&["run", "patients", "--dry-run", "--faults", &faults]));
    if refusal.contains("cannot be used here") {
        ordeal_testing::skip(&refusal);
    }
    let (code, printed, injections) = on_idle_nodes(READY, &faults, 1, "60s");
    assert_eq!(code, Some(0), "{faults}: {printed}");
    let [outer, inner] = &injections[..] else { panic!("{injections:?}") };
    assert!(outer.proved && inner.proved && inner.to_ns < outer.healing_ns, "{injections:?}");
    assert!(outer.id != inner.id && inner.effects.may_affect(effect, "n2"), "{injections:?}");
}

#[test]
fn process_faults_overlap_on_different_nodes() {
    assert_overlap("kill(n1, on-heal)", "kill(n2, on-heal)", Effect::Stopped);
    assert_overlap("kill(n1, on-heal)", "pause(n2)", Effect::Suspended);
}

#[test]
fn partitions_overlap() {
    assert_overlap("partition(n1)", "partition(n2)", Effect::LinkCut);
}

#[test]
fn link_faults_overlap_on_a_shared_link() {
    assert_overlap("loss(100%, n1)", "loss(100%, n2)", Effect::LinkCut);
}

#[test]
fn clock_faults_overlap_on_different_nodes() {
    assert_overlap("clock-step(+60s, n1)", "clock-step(-60s, n2)", Effect::ClockWrong);
}

#[test]
fn slow_probes_find_the_primary_and_do_not_shorten_its_fault() {
    let slow = "ready = { command = ['sleep', '1.1'] }\nprimary = ['sh', '-c', 'sleep 1.1; [ {id} = n3 ]']\n";
    let (code, printed, injections) = on_idle_nodes(slow, "pause(primary) at 0s for 600ms", 1, "60s");
    assert_eq!(code, Some(0), "{printed}");
    assert_eq!(Vec::from_iter(injections[0].effects.nodes(Effect::Suspended)), ["n3"]);
    assert!(injections[0].healing_ns - injections[0].from_ns >= 300_000_000, "{injections:?}");
}

#[test]
fn a_fault_for_a_missing_primary_hits_no_other_node() {
    let manifest = format!("{READY}primary = ['false']\n");
    let (code, printed, injections) = on_idle_nodes(&manifest, "kill(primary) at 0s for 500ms", 1, "2s");
    assert_eq!((code, injections), (Some(3), Vec::new()), "{printed}");
    assert!(printed.contains("kill was not injected"), "{printed}");
}

#[test]
fn an_action_that_a_fault_interrupts_counts() {
    let run = r#"until grep -q node-stopped {data_dir}/../../../history.jsonl; do sleep 0.1; done; exit 1"#;
    let manifest = format!("{READY}[actions.defrag]\nrun = ['sh', '-c', '{run}']\n");
    for (node, expected, words) in [("n1", 0, "defrag interrupted by kill"), ("n2", 3, "never verified")] {
        let faults = format!("defrag(n1) at 0s for 1s; kill({node}) at 500ms for 200ms");
        let (code, printed, _) = on_idle_nodes(&manifest, &faults, 2, "60s");
        assert!(code == Some(expected) && printed.contains(words), "{printed}");
    }
}
