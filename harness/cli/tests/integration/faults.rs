//! Faults from the command line: the textual schedule, plans edited by hand, and `ordeal fault test`.

mod connections;

use ordeal_core::{Effect, History, Injection, Timeline};
use serde_json::{Value, json};

use crate::common::{Folder, Printed, call, need_sandbox};

/// The plan of a dry run.
fn plan(faults: &str, more: &str) -> Value {
    call(&format!("run patients --seed 1 --dry-run --faults '{faults}' {more}")).exits(0).json()
}

#[test]
fn a_short_load_is_only_refused_if_named_faults_do_not_fit() {
    call("run stocks --dry-run --for 1s").exits(0);
    call("run stocks --dry-run --for 1s --faults 'kill every 5s from 2s'").exits(2);
}

#[test]
fn a_schedule_in_words_becomes_exact_steps() {
    let plan = plan("kill(n2, n4) every 5s for 2s; partition at 12s until end", "--for 20s");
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
#[ignore = "long"]
fn a_triggered_fault_hits_the_node_of_its_event_or_is_reported_as_skipped() {
    need_sandbox();
    let dir = Folder::new();
    let run = |more: &str| dir.call(&format!("run patients --seed 1 --for 5s --warmup 500ms {more}"));
    run("--out kill --faults 'kill(that-node) after 9 append-entry for 500ms'").exits(0);
    let events = dir.json_lines("kill/history.jsonl");
    let place = |f: &str| events.iter().position(|e| e["f"] == f && e["type"] == "info").unwrap();
    let (triggered, injected) = (&events[place("triggered")]["value"], &events[place("inject")]["value"]);
    assert_eq!(triggered["event"], "9 `append-entry` operations were acknowledged");
    assert_eq!(injected["installed"]["nodes"], json!([triggered["node"]]), "{injected}");
    let load = events.iter().position(|e| e["f"] == "phase" && e["value"] == "load").unwrap();
    let acknowledged = |e: &&Value| e["f"] == "append-entry" && e["type"] == "ok";
    assert!(events[load..place("triggered")].iter().filter(acknowledged).count() >= 9);

    let never = "kill was not injected: the load ended before 1000000 writes were acknowledged (";
    run("--out never --faults 'kill after 1000000 writes' --rate 20").exits(3).prints(never);
}

#[test]
#[ignore = "long"]
fn a_saved_plan_can_be_edited_and_run() {
    need_sandbox();
    let mut plan = plan("kill(n1) at 1s for 500ms", "--for 3s --warmup 500ms");
    plan["faults"][0]["args"]["nodes"] = json!([2]);
    let pause = json!({"at_ms": 2_000, "for_ms": 500, "fault": "pause", "args": {"nodes": "all"}});
    plan["faults"].as_array_mut().unwrap().push(pause);
    let dir = Folder::with(&[("edited.json", &plan.to_string())]);
    dir.call("run --plan edited.json --out run").exits(0);
    let mut injected = dir.json_lines("run/history.jsonl");
    injected.retain(|event| event["f"] == "inject" && event["type"] == "info");
    assert_eq!(injected.len(), 2, "{injected:?}");
    assert_eq!(injected[0]["value"]["installed"]["nodes"], json!(["n3"]), "a plan may count from 0");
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
        let refused = call(&format!("run patients --faults '{faults}' --dry-run")).exits(2).logs(why);
        assert_eq!(refused.stdout, "");
    }
}

#[test]
fn unavailable_faults_are_skipped_and_listed_in_the_plan() {
    let plan = plan("all", "--nodes 1 --option read-quorum=1 --option write-quorum=1");
    assert!(plan["faults_skipped"]["partition"].as_str().unwrap().contains("--nodes"), "{plan}");
    assert!(
        plan["faults_skipped"]["join"].as_str().unwrap().contains("does not support adding nodes"),
        "{plan}"
    );
    assert!(plan["faults"].as_array().unwrap().iter().all(|step| step["fault"] != "partition"));
    // A fault requested by name must be available.
    call("run patients --nodes 1 --faults partition --dry-run").exits(2);
}

#[test]
#[ignore = "long"]
fn every_available_fault_takes_effect_and_heals() {
    need_sandbox();
    let dir = Folder::new();
    dir.call("fault test --rounds 1 --nodes 2 --faults restart-with").exits(0).prints("works");
    let table = dir.call("fault test --out test").exits(0).stdout;
    for line in table.lines().skip(1) {
        assert!(line.contains(" works ") || line.contains(" skipped "), "{table}");
    }
    assert!(table.lines().count() > 3 && dir.path("test/history.jsonl").exists());
    assert!(!dir.path("test/nodes/n1/disk").exists(), "the files are back in `data`");
}

#[test]
fn nodes_join_if_the_target_supports_it() {
    let dry = |more: &str| call(&format!("run accounts --seed 1 --dry-run {more}"));
    let joins = |more: &str| {
        let plan = dry(more).exits(0).json();
        let joins = plan["faults"].as_array().unwrap().iter().filter(|step| step["fault"] == "join");
        let joins: Vec<u64> = joins.map(|step| step["at_ms"].as_u64().unwrap()).collect();
        (plan["nodes"].as_u64().unwrap(), plan["joining"].as_u64().unwrap(), joins)
    };
    let (nodes, joining, usual) = joins("");
    assert_eq!((nodes, joining, usual.len()), (3, 2, 2));
    assert_eq!(joins("--join 1").2.len(), 1);
    assert_eq!(joins("--faults 'join at 3s, 5s, 7s'"), (3, 3, vec![3_000, 5_000, 7_000]));
    assert_eq!(joins("--faults kill"), (3, 0, Vec::new()));
    dry("--faults kill --join 1").exits(2).logs("no effect without the `join` fault");
    dry("--faults 'join; join at 3s'").exits(2).logs("leave out the others");
    dry("--faults 'join at 3s, 5s' --join 1").exits(2).logs("say --join 2");
    dry("--faults join(n4)").exits(2).logs("in their order");
    dry("--nodes 9").exits(2).logs("3 to 9 nodes, not 11");
    call("run patients --faults join --dry-run").exits(2).logs("does not support adding nodes");
}

/// Runs faults on three idle nodes, until the load command sees this many healings or the time is up.
fn on_idle_nodes(manifest: &str, faults: &str, healings: usize, time: &str) -> (Printed, Vec<Injection>) {
    need_sandbox();
    let idle = "name = 'idle'\nworkload = 'command'\nnodes = 3\nprogram = 'sleep'\nargs = ['1000']\n";
    let dir = Folder::with(&[("target.toml", &format!("{idle}{manifest}"))]);
    let history = dir.path("run/history.jsonl");
    let load = format!(
        r#"until [ "$(grep -c '"info","f":"heal"' {})" -ge {healings} ]; do sleep 0.1 || exit 0; done"#,
        history.display()
    );
    let run = format!("run --target ./target.toml --out run --seed 1 --for {time} --faults '{faults}'");
    let printed = Printed::of(dir.command(&run).args(["--load", &load]));
    let history = History::parse(&std::fs::read_to_string(history).expect(&printed.stderr)).unwrap();
    (printed, Timeline::of(&history.events).injections)
}

const READY: &str = "ready = { command = ['true'] }\n";

/// The second fault, which has this effect on n2, comes and goes while the first one is active.
fn assert_overlap(first: &str, second: &str, effect: Effect) {
    let faults = format!("{first} at 0s until end; {second} at 500ms for 300ms");
    let refusal = call(&format!("run patients --dry-run --faults '{faults}'")).stderr;
    if refusal.contains("cannot be used here") {
        ordeal_testing::skip(&refusal);
    }
    let (printed, injections) = on_idle_nodes(READY, &faults, 1, "60s");
    printed.exits(0);
    let [outer, inner] = &injections[..] else { panic!("{injections:?}") };
    assert!(outer.proved && inner.proved && inner.to_ns < outer.healing_ns, "{injections:?}");
    assert!(outer.id != inner.id && inner.effects.may_affect(effect, "n2"), "{injections:?}");
}

#[test]
#[ignore = "long"]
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
#[ignore = "long"]
fn slow_probes_find_the_primary_and_do_not_shorten_its_fault() {
    let slow = "ready = { command = ['sleep', '1.1'] }\nprimary = ['sh', '-c', 'sleep 1.1; [ {id} = n3 ]']\n";
    let (printed, injections) = on_idle_nodes(slow, "pause(primary) at 0s for 600ms", 1, "60s");
    printed.exits(0);
    assert_eq!(Vec::from_iter(injections[0].effects.nodes(Effect::Suspended)), ["n3"]);
    assert!(injections[0].healing_ns - injections[0].from_ns >= 300_000_000, "{injections:?}");
}

#[test]
#[ignore = "long"]
fn a_fault_for_a_missing_primary_hits_no_other_node() {
    let manifest = format!("{READY}primary = ['false']\n");
    let (printed, injections) = on_idle_nodes(&manifest, "kill(primary) at 0s for 500ms", 1, "2s");
    printed.exits(3).says("kill was not injected");
    assert_eq!(injections, []);
}

#[test]
fn an_action_that_a_fault_interrupts_counts() {
    let run = r#"until grep -q node-stopped {data_dir}/../../../history.jsonl; do sleep 0.1; done; exit 1"#;
    let manifest = format!("{READY}[actions.defrag]\nrun = ['sh', '-c', '{run}']\n");
    for (node, expected, words) in [("n1", 0, "defrag interrupted by kill"), ("n2", 3, "never verified")] {
        let faults = format!("defrag(n1) at 0s for 1s; kill({node}) at 500ms for 200ms");
        let (printed, _) = on_idle_nodes(&manifest, &faults, 2, "60s");
        printed.exits(expected).says(words);
    }
}
