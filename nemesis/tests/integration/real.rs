//! Tests of faults with real processes and networks, each test in new namespaces.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use crate::cluster::{
    IDLE, TestCluster, build, build_in, heal, inject, inject_for, make, prove, refuse, sandboxed, until,
    untouched,
};
use ordeal_core::{Cluster, Machine, Nemesis};
use ordeal_nemesis::FaultContext;
use serde_json::json;

/// Four `sleep` processes. Three are in other sessions and process groups, and two of these no longer descend from the
/// main program.
const DAEMONS: &str = "setsid sleep 1000 & (setsid sh -c 'sleep 1000 & sleep 1000' &); sleep 1000";
/// Three busy processes, one of which starts others all the time.
const BUSY: &str = "setsid sh -c 'while :; do :; done' & (setsid sh -c 'while :; do /bin/true; done' &)
    while :; do :; done";

#[test]
fn without_working_iptables_the_network_is_cut_and_the_reason_recorded() {
    sandboxed(async {
        let cluster = TestCluster::started(2, IDLE);
        let fault = build(
            "partition",
            &Machine { iptables_restore: Some("/bin/false".into()), ..Machine::default() },
        );
        let (installed, _) = prove(&fault, &cluster, json!({"shape": "one", "node": 0})).await;
        assert_eq!(installed["mechanism"], "built-in");
        assert!(installed["iptables"].as_str().unwrap().contains("/bin/false: n1: "), "{installed}");
        assert!(heal(&fault, &cluster).await.proved);
    });
}

#[test]
fn nodes_join_one_by_one_and_faults_spare_them_before() {
    sandboxed(async {
        let cluster = TestCluster::new(4, IDLE).joining(2);
        (0..2).for_each(|node| cluster.spawn(node));
        let context = FaultContext { joining: 2, ..FaultContext::default() };
        let join = build_in("join", &Arc::new(context));
        assert!(!join.probe(&cluster).await.proved, "no node has joined yet");

        // An initial member is killed instead of a node that has not joined yet.
        let kill = make("kill");
        let (installed, _) = inject(&kill, &cluster, json!({"nodes": [3]})).await.unwrap();
        assert_eq!(installed["nodes"], json!([1]));
        assert!(heal(&kill, &cluster).await.proved);
        until("both run", || (0..2).all(|node| !cluster.sleepers(node).is_empty())).await;
        let rolling = make("rolling-restart");
        let (installed, _) = prove(&rolling, &cluster, json!({"order": [3, 1, 2, 0]})).await;
        assert_eq!(installed["order"], json!([1, 0]));
        assert!(heal(&rolling, &cluster).await.proved);

        cluster.refusals.store(2, Ordering::Relaxed);
        let (installed, probe) = prove(&join, &cluster, json!({})).await;
        assert_eq!((&installed["node"], &probe.seen["nodes"]), (&json!(2), &json!(3)));
        assert!(cluster.init_pid(2).is_some() && cluster.init_pid(3).is_none());
        assert!(heal(&join, &cluster).await.proved);
        assert!(cluster.init_pid(2).is_some(), "it stays a member");

        // If the system refuses a node, healing asks it again.
        cluster.refusals.store(usize::MAX, Ordering::Relaxed);
        let refused = inject_for(&join, &cluster, json!({}), 100).await.unwrap_err();
        assert!(refused.contains("n4 has not joined yet: no majority"), "{refused}");
        assert!(!join.probe(&cluster).await.proved);
        cluster.refusals.store(1, Ordering::Relaxed);
        assert!(heal(&join, &cluster).await.proved);
        assert!(join.probe(&cluster).await.proved, "it has joined after all");
        assert!(inject(&join, &cluster, json!({})).await.unwrap_err().contains("all nodes have joined"));
        let (installed, _) = inject(&kill, &cluster, json!({"nodes": "all"})).await.unwrap();
        assert_eq!(installed["nodes"], json!([0, 1, 2, 3]));
    });
}

#[test]
fn a_kill_ends_all_processes_and_heals() {
    sandboxed(async {
        let mut cluster = TestCluster::started(3, DAEMONS);
        let up = |node: usize| cluster.sleepers(node).len() == 4;
        until("all daemons run", || (0..3).all(up)).await;
        let fault = make("kill");
        untouched(&fault, &cluster).await;

        let before: Vec<Vec<i32>> = (0..3).map(|node| cluster.sleepers(node)).collect();
        let (installed, probe) = prove(&fault, &cluster, json!({"nodes": [2, 0]})).await;
        assert_eq!(installed, json!({"nodes": [0, 2], "already_down": []}));
        let killed: Vec<i32> = serde_json::from_value(probe.seen[0]["killed_pids"].clone()).unwrap();
        assert!(before[0].iter().all(|pid| killed.contains(pid)), "{before:?}, {killed:?}");
        assert_eq!(*cluster.deaths_expected.lock().unwrap(), [0, 2]);
        let exists = |pid: &i32| std::path::Path::new(&format!("/proc/{pid}")).exists();
        assert!(!before[0].iter().chain(&before[2]).any(exists), "{before:?}");
        assert_eq!(cluster.sleepers(1), before[1], "the other node was not killed");

        let error = inject(&fault, &cluster, json!({"nodes": [0]})).await.unwrap_err();
        assert!(error.contains("already down"), "{error}");
        assert!(heal(&fault, &cluster).await.proved);
        assert!(heal(&fault, &cluster).await.proved, "healing again works");
        until("all daemons run again", || (0..3).all(up)).await;
        assert_eq!(cluster.sleepers(1), before[1]);

        cluster.primaries = Some(vec![1]);
        let (installed, probe) = inject(&fault, &cluster, json!({"nodes": "primary"})).await.unwrap();
        assert!(probe.proved && installed["nodes"] == json!([1]), "{installed}");
        cluster.start(1).await.unwrap();
        assert!(!fault.probe(&cluster).await.proved, "it was started meanwhile");
        let (installed, probe) = inject(&fault, &cluster, json!({"nodes": "all"})).await.unwrap();
        assert!(probe.proved && installed["nodes"] == json!([0, 1, 2]), "{installed}");
        assert!(heal(&fault, &cluster).await.proved);
    });
}

#[test]
#[ignore = "long"]
fn a_pause_stops_a_busy_tree_and_heals() {
    sandboxed(async {
        let cluster = TestCluster::started(2, BUSY);
        let fault = make("pause");
        untouched(&fault, &cluster).await;
        until("the whole tree runs", || (0..2).all(|node| cluster.pids(node).len() >= 3)).await;

        // Several times, since the pause may hit a process at any point of starting another.
        for _ in 0..10 {
            prove(&fault, &cluster, json!({"nodes": [0]})).await;
            let (paused, free) = (cluster.usage(0), cluster.usage(1));
            until("the other node still runs", || cluster.usage(1) != free).await;
            assert_eq!(cluster.usage(0), paused);
            assert!(heal(&fault, &cluster).await.proved);
            // Long-lived processes use processor time again; short-lived ones have exited, which also proves that they
            // continued.
            let goes_on = |pid: &i32| cluster.usage(0).get(pid).is_none_or(|ticks| *ticks > paused[pid]);
            until("every process has continued", || paused.keys().all(goes_on)).await;
            assert!(!fault.probe(&cluster).await.proved, "the fault is healed");
        }
    });
}

#[test]
fn nodes_can_be_killed_before_and_during_a_pause() {
    sandboxed(async {
        let cluster = TestCluster::started(2, DAEMONS);
        until("all daemons run", || (0..2).all(|node| cluster.sleepers(node).len() == 4)).await;
        let (kill, pause) = (make("kill"), make("pause"));
        inject(&kill, &cluster, json!({"nodes": [0]})).await.unwrap();
        let error = inject_for(&pause, &cluster, json!({"nodes": [0]}), 100).await.unwrap_err();
        assert!(error.contains("is down"), "{error}");
        let (installed, _) = prove(&pause, &cluster, json!({"nodes": "all"})).await;
        assert_eq!((&installed["nodes"], &installed["down"]), (&json!([1]), &json!([0])));

        // The paused node is killed and restarted. The new incarnation is not paused.
        assert!(heal(&kill, &cluster).await.proved);
        let (_, probe) = inject(&kill, &cluster, json!({"nodes": [1]})).await.unwrap();
        assert!(probe.proved, "a paused node can be killed: {}", probe.seen);
        assert!(!pause.probe(&cluster).await.proved, "no node is paused any more");
        assert!(heal(&kill, &cluster).await.proved);
        assert!(heal(&pause, &cluster).await.proved);
        until("all daemons run again", || (0..2).all(|node| cluster.sleepers(node).len() == 4)).await;
        assert!(!cluster.any_stopped(0) && !cluster.any_stopped(1));
    });
}

#[test]
fn invalid_plans_are_refused_with_the_expected_arguments() {
    sandboxed(async {
        let cluster = TestCluster::started(2, IDLE);
        for (kind, args) in [
            ("kill", json!({"node": 0})),
            ("kill", json!({"nodes": [2]})),
            ("pause", json!({"nodes": "every"})),
            ("partition", json!({"shape": "circle"})),
        ] {
            refuse(&make(kind), &cluster, args).await;
        }
        let fault = make("kill");
        let error = inject(&fault, &cluster, json!({"nodes": "primary"})).await.unwrap_err();
        assert!(error.contains("cannot say which node is primary"), "{error}");
        tokio::time::timeout(ordeal_testing::BOUND, cluster.ready(0)).await.unwrap();
    });
}
