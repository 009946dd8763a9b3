//! Runs with faster time, and checks that follow a run.

use crate::clocks::compile;
use crate::custom::System;

/// A folder for runs, on a machine that can make time faster.
fn folder(files: &[(&str, &str)]) -> System {
    let system = System::of(files);
    let doctor = system.expect("doctor", 0, &[]);
    if let Some(why) = doctor.lines().find(|line| line.split_whitespace().take(2).eq(["no", "speed"])) {
        ordeal_testing::skip(why);
    }
    system
}

#[test]
#[ignore = "long"]
fn every_kind_of_wait_is_shorter_and_none_ends_early() {
    let system = folder(&[("waits.c", include_str!("waits.c"))]);
    for linking in ["-pie", "-static"] {
        compile(&system.dir, &format!("gcc {linking} -fexceptions -pthread waits.c -o waits"));
        let run = format!(
            "run register --target memory --speed 20 --warmup 0s --for 4s --check ./waits --out run{linking}"
        );
        // On a busy machine, so short a run may be vacuous.
        system.dir.call(&run);
        let check = system.dir.json(&format!("run{linking}/checks/waits.json"));
        assert_eq!(
            check["verdict"],
            "valid",
            "{}",
            system.dir.read(&format!("run{linking}/checks/waits.log"))
        );
    }
}

#[test]
#[ignore = "long"]
fn paused_nodes_and_wrong_clocks_are_proved_through_the_tracer() {
    let printed =
        folder(&[]).expect("fault test --speed 2 --nodes 2 --faults pause,clock-step,clock-drift", 0, &[]);
    assert_eq!(printed.matches(" works ").count(), 3, "{printed}");
}

/// Stops the harness again and again, as long as the run is faster.
const STALL: &str = "#!/bin/sh
trap 'kill -CONT $1; exit 0' TERM
while grep -q speed plan.json; do kill -STOP $1; sleep 0.3; kill -CONT $1; sleep 0.02; done";

#[test]
#[ignore = "long"]
fn a_run_starts_again_with_a_lower_speed_if_the_machine_does_not_keep_up() {
    let system = folder(&[("stall.sh", STALL)]);
    let check = format!("load: exec {}/stall.sh $PPID", system.dir.root().display());
    let run =
        format!("run register --target memory --speed 2 --warmup 0s --for 14s --out run --check '{check}'");
    system.expect(&run, 0, &["does not keep up with --speed 2; starting again with --speed 1"]);
    assert!(
        !system.dir.read("run/plan.json").contains("speed")
            && !system.dir.read("run/verdict.json").contains("speed")
    );
}

#[test]
#[ignore = "long"]
fn a_faster_run_says_so_and_gives_no_verdict_about_time() {
    let system = folder(&[]);
    let run = "run lock --target memory --bug shared-lock --warmup 0s --for 4s --speed 2 --out fast";
    system.expect(run, 3, &["--speed 2", "time ran 2 times as fast", "run the plan again with --speed 1"]);
    assert!(system.dir.read("fast/plan.json").contains(r#""speed": 2"#));
    system.expect("check fast", 3, &["no verdict about time"]);
    system.expect(
        "run --plan fast/plan.json --speed 1 --stop-at-violation --out normal",
        1,
        &["two-holders"],
    );
    system.expect("compare fast fast", 2, &["runs with --speed cannot be compared"]);
    system.expect("run register --target memory --speed 2 --max-outage 1s", 2, &["--max-outage asks for"]);
    system.expect("run register --target memory --speed 2.5", 2, &["a whole number from 1 to 50"]);
}

#[test]
#[ignore = "long"]
fn search_and_shrink_repeat_their_results_at_normal_speed() {
    let system = folder(&[]);
    let search =
        "search register --target memory --speed 3 --budget 1s --jobs 1 --out found -- --bug stale-read";
    system.expect(search, 1, &["nonlinearizable"]);
    let found = system.dir.json("found/search.json");
    let is_confirmed = found["explored"]["at_normal_speed"]["nonlinearizable"]["run"].is_string();
    // On a very busy machine, the run itself may have come down to normal speed.
    assert!(is_confirmed == system.dir.read("found/1/plan.json").contains("speed"), "{found:#}");
    let run = "run register --target memory --bug stale-read --warmup 0s --for 2s --keys 2 --out failed";
    system.expect(run, 1, &[]);
    system.expect("shrink failed --speed 3 --out small", 0, &["at --speed 3; at normal speed,"]);
    assert!(!system.dir.read("small/plan.json").contains("speed"));
}

#[test]
#[ignore = "long"]
fn a_followed_run_has_the_verdict_of_a_later_check() {
    let system = System::of(&[]);
    for workload in ["register", "set"] {
        let run = format!("run {workload} --target memory --for 2s --rate 2000 --keys 2 --out {workload}");
        system.expect(&run, 0, &[]);
        let summaries = || {
            let verdict = system.dir.json(&format!("{workload}/verdict.json"));
            let findings = verdict["findings"].as_array().unwrap().iter();
            findings
                .map(|finding| finding["summary"].clone())
                .chain([verdict["totals"].clone()])
                .collect::<Vec<_>>()
        };
        let followed = summaries();
        system.expect(&format!("check {workload}"), 0, &[]);
        assert_eq!(followed, summaries());
    }
}
