//! Tests of the process faults with real processes, each test in new namespaces.

mod limits;

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use crate::cluster::{
    IDLE, Milestone, TestCluster, heal, inject, inject_for, make, prove, refuse, sandboxed, say, threads,
    until, untouched,
};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use ordeal_core::{Cluster, FaultStep, LaunchChange, Nemesis, Rng, Words};
use ordeal_nemesis::Fault;
use serde_json::json;

/// Exits on `SIGTERM` or `SIGINT`, after printing a line.
const POLITE: &str = "trap 'echo bye; exit 0' TERM INT; while :; do sleep 0.01; done";
/// Ignores `SIGTERM`.
const STUBBORN: &str = "trap '' TERM; while :; do sleep 0.01; done";
/// Two processes that use all processor time they get.
const BUSY: &str = "setsid sh -c 'while :; do :; done' & while :; do :; done";
/// Allocates 64 MB when it starts, and on every `SIGUSR1`, and prints whether that worked. Blocks of this size are
/// returned to the kernel when they are freed, so they don't count when a limit is set between two requests.
const HUNGRY: &str = r#"exec python3 -c '
import signal
signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGUSR1})
while True:
    try:
        bytearray(64 << 20)
        print("fed", flush=True)
    except MemoryError:
        print("hungry", flush=True)
    signal.sigwait({signal.SIGUSR1})'"#;
/// Allocates more and more memory, a megabyte at a time, and exits when that fails.
const GREEDY: &str = r#"exec python3 -c '
import time
print("born", flush=True)
taken = []
while len(taken) < 10000:
    taken.append(bytearray(1 << 20))
    time.sleep(0.005)'"#;
/// Opens up to 50 files when it starts, and on every `SIGUSR1`, closes them, and prints how many there were. Exits if
/// there were fewer than two.
const OPENER: &str = r#"exec python3 -c '
import errno, os, signal
signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGUSR1})
while True:
    fds = []
    try:
        while len(fds) < 50:
            fds.append(os.open("/dev/null", os.O_RDONLY))
    except OSError as e:
        assert e.errno == errno.EMFILE
    for fd in fds:
        os.close(fd)
    print(len(fds), flush=True)
    if len(fds) < 2:
        os._exit(1)
    signal.sigwait({signal.SIGUSR1})'"#;

/// The lines that the node has printed so far.
fn printed(cluster: &TestCluster, node: usize) -> Vec<String> {
    cluster.stdout(node).lines().map(str::to_owned).collect()
}

/// The last line that the node has printed.
fn last(cluster: &TestCluster, node: usize) -> String {
    printed(cluster, node).pop().unwrap_or_default()
}

/// Sends `SIGUSR1` to the node's program.
fn ask(cluster: &TestCluster, node: usize) {
    let asked = cluster.pids(node).into_iter().max().expect("the program, which its init started");
    kill(Pid::from_raw(asked), Signal::SIGUSR1).expect("it waits for that");
}

/// What the node prints after [`ask`].
async fn answer(cluster: &TestCluster, node: usize) -> String {
    let printed_before = printed(cluster, node).len();
    ask(cluster, node);
    until("it answers", || printed(cluster, node).len() > printed_before).await;
    last(cluster, node)
}

/// The soft limits on address space and open files.
fn soft_limits(pid: &str) -> Vec<String> {
    let limits = std::fs::read_to_string(format!("/proc/{pid}/limits")).unwrap_or_default();
    let soft = |line: &str| line.split_whitespace().nth(3).expect("a soft limit").to_owned();
    let of_interest =
        |line: &&str| line.starts_with("Max address space") || line.starts_with("Max open files");
    limits.lines().filter(of_interest).map(soft).collect()
}

/// The number of threads that slow nodes down.
fn slow_threads() -> usize {
    threads("ordeal-slow")
}

fn inits(cluster: &TestCluster) -> Vec<Option<i32>> {
    (0..cluster.spec().nodes.len()).map(|node| cluster.init_pid(node)).collect()
}

#[test]
fn a_kill_can_restart_at_once() {
    sandboxed(async {
        let cluster = TestCluster::started(3, STUBBORN);
        let kill = make("kill");
        let before = inits(&cluster);
        let args = json!({"nodes": [0, 2], "restart": "at-once"});
        let (installed, _) = prove(&kill, &cluster, args.clone()).await;
        assert_eq!(installed["restart"], "at-once");
        let after = inits(&cluster);
        assert!(after.iter().all(Option::is_some));
        assert!(before[0] != after[0] && before[1] == after[1] && before[2] != after[2]);

        // The probe detects that one of the nodes is down again.
        let other = make("kill");
        inject(&other, &cluster, json!({"nodes": [2]})).await.unwrap();
        let probe = kill.probe(&cluster).await;
        assert!(!probe.proved, "{}", probe.seen);
        for _ in 0..2 {
            assert!(heal(&kill, &cluster).await.proved);
            assert!(inits(&cluster).iter().all(Option::is_some));
        }
        assert!(!kill.probe(&cluster).await.proved, "the fault is healed");
        assert!(heal(&other, &cluster).await.proved);
    });
}

#[test]
fn nodes_can_exit_by_themselves_after_sigterm() {
    sandboxed(async {
        let cluster = TestCluster::started(2, POLITE);
        let kill = make("kill");
        // The signal must not arrive before the trap is set. The first `sleep` starts after that.
        until("the traps are set", || (0..2).all(|node| !cluster.sleepers(node).is_empty())).await;
        let args = json!({"nodes": "all", "signal": "SIGTERM"});
        let (installed, _) = prove(&kill, &cluster, args).await;
        assert_eq!((&installed["ended_by_itself"], &installed["killed"]), (&json!([0, 1]), &json!([])));
        assert_eq!(*cluster.deaths_expected.lock().unwrap(), [0, 1]);
        assert_eq!(last(&cluster, 0), "bye");
        assert!(heal(&kill, &cluster).await.proved);
    });
}

#[test]
fn nodes_that_ignore_sigterm_are_killed() {
    sandboxed(async {
        let cluster = TestCluster::started(1, STUBBORN);
        let kill = make("kill");
        until("the trap is set", || !cluster.sleepers(0).is_empty()).await;
        let args = json!({"nodes": [0], "signal": "SIGTERM", "restart": "at-once"});
        let (installed, probe) = inject_for(&kill, &cluster, args, 400).await.unwrap();
        assert!(probe.proved, "{}", probe.seen);
        assert_eq!((&installed["ended_by_itself"], &installed["killed"]), (&json!([]), &json!([0])));
        assert!(heal(&kill, &cluster).await.proved);
    });
}

#[test]
fn a_rolling_restart_restarts_one_node_after_another() {
    sandboxed(async {
        let cluster = TestCluster::started(3, POLITE);
        let fault = make("rolling-restart");
        untouched(&fault, &cluster).await;
        for signal in ["SIGKILL", "SIGTERM"] {
            until("the traps are set", || (0..3).all(|node| !cluster.sleepers(node).is_empty())).await;
            let before = inits(&cluster);
            cluster.deaths_expected.lock().unwrap().clear();
            let args = json!({"order": [2, 0, 1], "signal": signal});
            let (installed, _) = prove(&fault, &cluster, args).await;
            let turns = installed["turns"].as_array().unwrap();
            assert!(turns.iter().all(|turn| turn["ready_ms"].is_u64()), "{installed}");
            assert_eq!(*cluster.deaths_expected.lock().unwrap(), [2, 0, 1], "in this order");
            let after = inits(&cluster);
            assert!(before.iter().zip(&after).all(|(b, a)| a.is_some() && a != b), "{before:?} {after:?}");
            assert!(heal(&fault, &cluster).await.proved);
            assert_eq!(inits(&cluster), after, "healing has nothing left to do");
            assert!(!fault.probe(&cluster).await.proved, "the fault is healed");
        }
        // A node that another fault has killed is not restarted, so the rolling restart is not proved.
        let kill = make("kill");
        inject(&kill, &cluster, json!({"nodes": [0]})).await.unwrap();
        until("the trap is set", || !cluster.sleepers(1).is_empty()).await;
        let (installed, probe) = inject(&fault, &cluster, json!({"order": [0, 1]})).await.unwrap();
        assert!(!probe.proved && installed["turns"][0]["already_down"] == true, "{installed}");
        assert!(cluster.init_pid(0).is_none());
        for fault in [&kill, &fault, &fault] {
            assert!(heal(fault, &cluster).await.proved);
        }
    });
}

#[test]
fn a_crash_loop_kills_repeatedly() {
    sandboxed(async {
        let cluster = TestCluster::started(2, "echo born; exec sleep 1000");
        let fault = make("crash-loop");
        untouched(&fault, &cluster).await;
        until("it has started", || !printed(&cluster, 1).is_empty()).await;
        cluster.await_at_start(Milestone::Printed("born"));
        let args = json!({"nodes": [1], "times": 5, "up_ms": 50});
        let (installed, probe) = inject(&fault, &cluster, args.clone()).await.unwrap();
        assert!(probe.proved && installed["times"] == 5, "{installed}: {}", probe.seen);
        assert_eq!(probe.seen[0]["deaths"], 5);
        assert_eq!(*cluster.deaths_expected.lock().unwrap(), [1; 5]);
        assert_eq!(printed(&cluster, 1), ["born"; 5]);
        // If the fault's duration is short, the node dies less often, but at least twice.
        cluster.start(1).await.unwrap();
        assert!(!fault.probe(&cluster).await.proved, "it was started meanwhile");
        for _ in 0..2 {
            assert!(heal(&fault, &cluster).await.proved);
            assert!(cluster.init_pid(1).is_some());
        }
        let (installed, probe) = inject_for(&fault, &cluster, args, 1).await.unwrap();
        assert!(probe.proved && installed["times"] == 2, "{installed}: {}", probe.seen);
        assert!(heal(&fault, &cluster).await.proved);
    });
}

#[test]
fn nodes_are_restarted_with_other_arguments_and_programs() {
    sandboxed(async {
        let cluster = TestCluster::started(2, "echo \"$0 $1 $COLOUR\"; while :; do sleep 0.01; done");
        until("both run", || (0..2).all(|node| !printed(&cluster, node).is_empty())).await;
        let fault = make("restart-with");
        untouched(&fault, &cluster).await;
        let args = json!({"nodes": [0], "args": ["new", "--flag"], "env": {"COLOUR": "red"}});
        prove(&fault, &cluster, args).await;
        until("it prints its new arguments", || last(&cluster, 0) == "new --flag red").await;
        assert_eq!(printed(&cluster, 1).len(), 1, "the other node was not restarted");

        // The change also applies if another fault restarts the node. The probe detects a node that runs with other
        // arguments than it should.
        let kill = make("kill");
        let at_once = json!({"nodes": [0], "restart": "at-once"});
        inject(&kill, &cluster, at_once.clone()).await.unwrap();
        until("it prints them again", || printed(&cluster, 0).len() == 3).await;
        assert_eq!(last(&cluster, 0), "new --flag red");
        cluster.change_launch(0, "someone", LaunchChange { args: vec!["x".into()], ..Default::default() });
        assert!(!fault.probe(&cluster).await.proved, "the node runs without the new argument `x`");
        cluster.change_launch(0, "someone", LaunchChange::default());

        for _ in 0..2 {
            assert!(heal(&fault, &cluster).await.proved);
            until("it prints its original arguments", || printed(&cluster, 0).len() == 4).await;
            assert_eq!(last(&cluster, 0), printed(&cluster, 1)[0]);
        }
        assert!(!fault.probe(&cluster).await.proved, "the fault is healed");
        assert!(heal(&kill, &cluster).await.proved);

        // All nodes run another program, a script; one of them is down when healing begins.
        let script = cluster.home.path().join("other.sh");
        std::fs::write(&script, "#!/bin/sh\necho other\nwhile :; do sleep 0.01; done\n").unwrap();
        std::fs::set_permissions(&script, std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
        let args = json!({"nodes": "all", "program": script, "signal": "SIGKILL"});
        prove(&fault, &cluster, args).await;
        until("both run the script", || (0..2).all(|node| last(&cluster, node) == "other")).await;
        inject(&kill, &cluster, json!({"nodes": [1]})).await.unwrap();
        assert!(!fault.probe(&cluster).await.proved, "one is down");
        assert!(heal(&fault, &cluster).await.proved);
        until("both are as before", || (0..2).all(|node| last(&cluster, node) != "other")).await;
        assert!(heal(&kill, &cluster).await.proved);
    });
}

#[test]
fn invalid_plans_are_refused_with_the_expected_arguments() {
    sandboxed(async {
        let cluster = TestCluster::started(2, IDLE);
        let before = inits(&cluster);
        for (kind, args) in [
            ("kill", json!({"nodes": [0], "restart": "never"})),
            ("kill", json!({"nodes": [0], "signal": "SIGSTOP"})),
            ("kill", json!({"nodes": [0], "whom": 1})),
            ("rolling-restart", json!({"order": []})),
            ("rolling-restart", json!({"order": [0, 2]})),
            ("rolling-restart", json!({"order": [1, 1]})),
            ("rolling-restart", json!({"nodes": [1]})),
            ("crash-loop", json!({"nodes": [0]})),
            ("crash-loop", json!({"nodes": [0], "times": 1, "up_ms": 5})),
            ("crash-loop", json!({"nodes": [0], "times": 2, "up_ms": 1e9})),
            ("restart-with", json!({"nodes": [0]})),
            ("restart-with", json!({"nodes": [0], "program": "no/absolute/path"})),
            ("restart-with", json!({"nodes": [0], "args": "--flag"})),
            ("slow-process", json!({"nodes": [0], "share": 1.5, "period_ms": 50})),
            ("slow-process", json!({"nodes": [0], "share": 0.5, "period_ms": 0})),
            ("memory-limit", json!({"nodes": [0], "headroom_mb": -1})),
            ("memory-limit", json!({"nodes": [0], "headroom_mb": 100_000_000})),
            ("memory-limit", json!({"nodes": [5], "headroom_mb": 1})),
            ("fd-limit", json!({"nodes": [0], "spare": "few"})),
            ("fd-limit", json!({"nodes": [0], "spare": 5000})),
            ("fd-limit", json!({"nodes": [0]})),
        ] {
            let fault = make(kind);
            refuse(&fault, &cluster, args).await;
            assert!(heal(&fault, &cluster).await.proved);
        }
        let missing = json!({"nodes": [0], "program": "/no/such/program"});
        let error = inject(&make("restart-with"), &cluster, missing).await.unwrap_err();
        assert_eq!(error, "there is no program /no/such/program");
        assert_eq!(inits(&cluster), before, "no node was restarted");
    });
}

#[test]
fn words_override_drawn_arguments() {
    let read = |kind: &str, text: &str| make(kind).read(Words::parse(text), &mut Rng::new(7), 5, false);
    for (kind, text, expected) in [
        ("kill", "majority, at-once", json!({"restart": "at-once"})),
        ("kill", "n1, SIGTERM, on-heal", json!({"nodes": [0], "signal": "SIGTERM", "restart": "on-heal"})),
        ("rolling-restart", "n3, n1, SIGINT", json!({"order": [2, 0], "signal": "SIGINT"})),
        ("crash-loop", "n2, times=9, up=20ms", json!({"nodes": [1], "times": 9, "up_ms": 20})),
        (
            "restart-with",
            "n1, program=/opt/db, arg=--flag=1, arg=-v, env=K=V=W, SIGKILL",
            json!({"nodes": [0], "program": "/opt/db", "args": ["--flag=1", "-v"], "env": {"K": "V=W"}, "signal": "SIGKILL"}),
        ),
        ("slow-process", "all, 25%, period=100ms", json!({"nodes": "all", "share": 0.25, "period_ms": 100})),
        ("memory-limit", "n5, headroom=32mb", json!({"nodes": [4], "headroom_mb": 32})),
        ("fd-limit", "n1, n2, spare=0", json!({"nodes": [0, 1], "spare": 0})),
    ] {
        let args = read(kind, text).unwrap();
        for (key, value) in expected.as_object().unwrap() {
            assert_eq!(&args[key], value, "{kind}({text}): {args}");
        }
    }
    assert_eq!(read("kill", "majority, at-once").unwrap()["nodes"].as_array().unwrap().len(), 3);
    assert_eq!(read("rolling-restart", "2").unwrap()["order"].as_array().unwrap().len(), 2);
    assert_eq!(read("rolling-restart", "all").unwrap()["order"].as_array().unwrap().len(), 5);
    for (kind, text) in [
        ("kill", "sometimes"),
        ("kill", "SIGSTOP"),
        ("rolling-restart", "n1, n1"),
        ("rolling-restart", "primary"),
        ("crash-loop", "times=1"),
        ("crash-loop", "up=2m"),
        ("restart-with", "n1"),
        ("restart-with", "program=etcd"),
        ("slow-process", "1%"),
        ("slow-process", "period=1us"),
        ("memory-limit", "headroom=16"),
        ("fd-limit", "spare=-1"),
    ] {
        let error = read(kind, text).unwrap_err();
        assert!(error.contains("expected") || error.contains("twice"), "{kind}({text}): {error}");
    }
    let error = read("restart-with", "n1, --upgraded").unwrap_err();
    assert!(error.contains("`--upgraded` is not understood"), "{error}");
}

/// Checks that no effect of a fault is left: all nodes run, and none is stopped, slow, limited, or started differently.
async fn whole(cluster: &TestCluster, context: &str) {
    let intact = || {
        (0..cluster.spec().nodes.len()).all(|node| {
            let pids = cluster.pids(node);
            let limits = |pid: &i32| {
                let limits = soft_limits(&pid.to_string());
                // Empty if the process has just exited.
                limits.is_empty() || limits == soft_limits("self")
            };
            pids.len() > 1 && !cluster.any_stopped(node) && pids.iter().all(limits)
        })
    };
    until(&format!("the cluster is whole after {context}"), intact).await;
    assert_eq!(slow_threads(), 0, "{context}");
    for node in 0..cluster.spec().nodes.len() {
        assert_eq!(cluster.launch(node).expect("a launch").args.len(), 2, "{context}");
    }
}

#[test]
#[ignore = "long"]
fn a_hundred_random_injections_leave_nothing_behind() {
    sandboxed(async {
        let script = "trap 'exit 0' TERM; (setsid sleep 1000 &); while sleep 0.02; do :; done";
        let cluster = TestCluster::started(3, script);
        let kinds = [
            "kill",
            "pause",
            "rolling-restart",
            "crash-loop",
            "restart-with",
            "slow-process",
            "memory-limit",
            "fd-limit",
        ];
        let faults: Vec<Fault> = kinds.iter().map(|kind| make(kind)).collect();
        let meanwhile = make("kill");
        let rng = &mut Rng::new(20);
        let mut injected = BTreeSet::new();
        for round in 0..100 {
            let fault = &faults[rng.below(faults.len() as u64) as usize];
            let mut args = fault.draw(rng, 3, false);
            if fault.name() == "restart-with" {
                args["args"] = json!(["new"]);
            }
            let step = FaultStep::new(fault.name(), args, 0, 100);
            let installed = fault.inject(&cluster, &step, None).await;
            let context = format!("round {round}: {} {}: {installed:?}", fault.name(), step.args);
            if installed.is_ok() {
                injected.insert(fault.name());
            }
            let killed = rng.chance(0.3);
            if killed {
                let args = json!({"nodes": [rng.below(3)], "restart": *rng.pick(&["at-once", "on-heal"])});
                let step = FaultStep::new("kill", args, 0, 100);
                // This fails if the node is already down.
                _ = meanwhile.inject(&cluster, &step, None).await;
            }
            for _ in 0..2 {
                let healed = fault.heal(&cluster).await.unwrap_or_else(|why| panic!("{context}: {why}"));
                assert!(healed.proved, "{context}: {}", healed.seen);
            }
            if killed {
                assert!(meanwhile.heal(&cluster).await.is_ok_and(|healed| healed.proved), "{context}");
            }
            // A node whose allocation failed just before healing may exit after it. In a run, the runner restarts it.
            tokio::time::sleep(Duration::from_millis(30)).await;
            for node in 0..3 {
                cluster.start(node).await.unwrap();
            }
            whole(&cluster, &context).await;
        }
        assert_eq!(injected.len(), kinds.len(), "{injected:?}");
    });
}
