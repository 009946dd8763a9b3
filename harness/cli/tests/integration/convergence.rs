//! Systems that only promise to converge, on the example `replicas`.

use serde_json::Value;

use crate::common::{Folder, Printed, call, need_sandbox};

/// The third node is cut off while the others delete and compact.
const FAULTS: &str =
    "--faults 'partition(n3) after 40 writes for 3s; compact(n1, n2) after 80 writes for 1s'";

fn example() -> Folder {
    let dir = Folder::new();
    dir.call("new target mine --from replicas").exits(0);
    dir
}

fn run(dir: &Folder, more: &str) -> Printed {
    need_sandbox();
    dir.call(&format!("run {more} --target ./mine --for 5s --warmup 0s --concurrency 6"))
}

fn steps(plan: &Value, fault: &str) -> Vec<(u64, u64)> {
    let steps = plan["faults"].as_array().unwrap().iter().filter(|step| step["fault"] == fault);
    steps.map(|step| (step["at_ms"].as_u64().unwrap(), step["for_ms"].as_u64().unwrap())).collect()
}

#[test]
fn a_default_run_has_a_long_partition_during_which_the_others_run_their_actions() {
    let dir = example();
    let plan = |more: &str| dir.call(&format!("run --dry-run --target ./mine {more}")).exits(0).json();
    let long = |plan: &Value| steps(plan, "partition").into_iter().rfind(|(_, for_ms)| *for_ms >= 15_000);
    let usual = plan("");
    let (from_ms, for_ms) = long(&usual).unwrap();
    assert!(from_ms + for_ms <= usual["duration_ms"].as_u64().unwrap());
    assert!(steps(&usual, "action").iter().any(|(at_ms, _)| (from_ms..from_ms + for_ms).contains(at_ms)));
    assert_eq!(long(&plan("--for 10s")), None);
    assert!(steps(&plan("--faults partition"), "action").is_empty());
}

#[test]
fn promises_of_convergence_are_not_ignored() {
    call("run register --target memory --promise deletes=true")
        .exits(2)
        .says("also promise `reads=eventual`");
}

#[test]
fn a_manifest_keeps_the_reads_of_a_set_from_its_register() {
    let dir = example();
    let manifest = "name = 'a'\nworkload = 'set'\nworkloads = ['register']\nprogram = 'true'\nport = 1\n\
                    [promise]\nreads = 'after-write'";
    dir.write("mine/target.toml", manifest);
    let reads = |workload| {
        dir.call(&format!("run {workload} --dry-run --target ./mine")).exits(0).json()["promise"]["reads"]
            .clone()
    };
    assert_eq!([reads("set"), reads("register")], ["after-write".into(), Value::Null]);
}

#[test]
#[ignore = "long"]
fn replicas_that_converge_are_valid() {
    run(&example(), FAULTS)
        .exits(0)
        .says("✓ A value that was deleted does not return")
        .says("longest: partition")
        .says("the nodes agreed");
}

#[test]
#[ignore = "long"]
fn a_repair_that_skips_deletions_is_shown_with_the_writes_in_dispute() {
    let dir = example();
    let printed = run(&dir, "set -o flaw=skips-deletions --faults none --ready-timeout 10s --out run");
    printed.exits(1).says("✗ An element that was removed does not return");
    assert!(dir.read("run/verdict.json").contains("They disagree about `add "));
}

#[test]
#[ignore = "long"]
fn own_operations_converge_without_a_model() {
    let dir = example();
    dir.replace(
        "mine/target.toml",
        "# [[check]]\n# name = \"nothing-lost\"\n# ",
        "[[check]]\nname = \"nothing-lost\"\n",
    );
    run(&dir, "custom --faults none")
        .exits(0)
        .says("✓ After healing, all nodes give the same answers")
        .says("✓ The check `nothing-lost` passes");
}
