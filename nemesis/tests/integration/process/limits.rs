//! Faults that limit processor time, memory and file descriptors.

use super::*;
use ordeal_core::Nemesis;

#[test]
#[ignore = "long"]
fn a_slow_process_gets_at_most_three_times_its_share() {
    sandboxed(async {
        let cluster = TestCluster::started(2, BUSY);
        let fault = make("slow-process");
        untouched(&fault, &cluster).await;
        until("both run", || (0..2).all(|node| cluster.usage(node).len() == 2)).await;
        let used = |node: usize| cluster.usage(node).values().sum::<u64>();
        for (share, period_ms) in [(0.1, 50), (0.25, 20), (0.05, 200)] {
            let args = json!({"nodes": [0], "share": share, "period_ms": period_ms});
            prove(&fault, &cluster, args).await;
            assert_eq!(slow_threads(), 1);
            let (slow, free, begun) = (used(0), used(1), Instant::now());
            tokio::time::sleep(Duration::from_secs(1)).await;
            let (slow, free, elapsed) = (used(0) - slow, used(1) - free, begun.elapsed());
            say(&format!("  share {share} of {period_ms} ms: {slow} ticks, the other node {free}"));
            // Two processes, with a hundred ticks per second each. Three times the share is tolerated, since the
            // threads may be late.
            let most = 3.0 * share * 200.0 * elapsed.as_secs_f64();
            assert!(slow as f64 <= most, "{slow} ticks, at most {most}");
            for _ in 0..2 {
                assert!(heal(&fault, &cluster).await.proved);
                assert_eq!(slow_threads(), 0);
                assert!(!cluster.any_stopped(0));
            }
            assert!(!fault.probe(&cluster).await.proved, "the fault is healed");
        }
        let before = used(0);
        until("it computes again", || used(0) > before + 10).await;
    });
}

#[test]
fn restarted_nodes_are_not_slowed() {
    sandboxed(async {
        let cluster = TestCluster::started(2, BUSY);
        let (slow, kill, pause) = (make("slow-process"), make("kill"), make("pause"));
        let args = json!({"nodes": "all", "share": 0.1, "period_ms": 50});
        prove(&slow, &cluster, args.clone()).await;
        prove(&kill, &cluster, json!({"nodes": [0], "restart": "at-once"})).await;
        until("its thread has ended", || slow_threads() == 1).await;
        assert!(slow.probe(&cluster).await.proved, "the other is still slow");
        inject(&kill, &cluster, json!({"nodes": [1], "restart": "at-once"})).await.unwrap();
        assert!(!slow.probe(&cluster).await.proved, "no node is slow any more");
        assert!(heal(&slow, &cluster).await.proved);

        // Dropping the fault ends its thread, even while another fault has paused the node.
        inject(&slow, &cluster, json!({"nodes": [1], "share": 0.9, "period_ms": 1000})).await.unwrap();
        inject(&pause, &cluster, json!({"nodes": [1]})).await.unwrap();
        drop(slow);
        until("the thread has ended", || slow_threads() == 0).await;
        assert!(heal(&pause, &cluster).await.proved);
        assert!(!cluster.any_stopped(0) && !cluster.any_stopped(1));
        assert!(heal(&kill, &cluster).await.proved);
    });
}

#[test]
fn a_memory_limit_makes_allocations_fail() {
    sandboxed(async {
        let cluster = TestCluster::started(2, HUNGRY);
        let fault = make("memory-limit");
        untouched(&fault, &cluster).await;
        until("both can allocate memory", || (0..2).all(|node| last(&cluster, node) == "fed")).await;
        for headroom_mb in [1, 100] {
            let args = json!({"nodes": [0], "headroom_mb": headroom_mb});
            prove(&fault, &cluster, args).await;
            assert_eq!(answer(&cluster, 0).await, if headroom_mb == 100 { "fed" } else { "hungry" });
            assert_eq!(answer(&cluster, 1).await, "fed");
            for _ in 0..2 {
                assert!(heal(&fault, &cluster).await.proved);
                let all_back = |pid: &i32| soft_limits(&pid.to_string()) == soft_limits("self");
                assert!(cluster.pids(0).iter().all(all_back));
            }
            assert_eq!(answer(&cluster, 0).await, "fed");
            assert!(!fault.probe(&cluster).await.proved, "the fault is healed");
        }
    });
}

#[test]
fn a_node_that_exits_because_of_its_memory_limit_is_restarted() {
    sandboxed(async {
        let cluster = TestCluster::started(1, GREEDY);
        let fault = make("memory-limit");
        until("it runs", || last(&cluster, 0) == "born").await;
        prove(&fault, &cluster, json!({"nodes": [0], "headroom_mb": 2})).await;
        assert_eq!(*cluster.deaths_expected.lock().unwrap(), [0]);
        until("it exits because of the limit", || cluster.init_pid(0).is_none()).await;
        let probe = fault.probe(&cluster).await;
        assert!(probe.proved && probe.seen[0]["ended"] == true, "{}", probe.seen);
        let healed = heal(&fault, &cluster).await;
        assert!(healed.proved && healed.seen[0]["started"] == true, "{}", healed.seen);
        until("it runs again", || printed(&cluster, 0).len() == 2).await;
    });
}

#[test]
fn an_fd_limit_leaves_the_requested_number_of_descriptors() {
    sandboxed(async {
        let cluster = TestCluster::started(2, OPENER);
        let (fault, kill) = (make("fd-limit"), make("kill"));
        untouched(&fault, &cluster).await;
        until("both can open all files", || (0..2).all(|node| last(&cluster, node) == "50")).await;
        prove(&fault, &cluster, json!({"nodes": [0], "spare": 3})).await;
        assert_eq!(answer(&cluster, 0).await, "3");
        for _ in 0..2 {
            assert!(heal(&fault, &cluster).await.proved);
            let all_back = |pid: &i32| soft_limits(&pid.to_string()) == soft_limits("self");
            assert!(cluster.pids(0).iter().all(all_back));
        }
        assert_eq!(answer(&cluster, 0).await, "50");
        assert!(!fault.probe(&cluster).await.proved, "the fault is healed");

        // A node may exit because of the limit; healing restarts it.
        prove(&fault, &cluster, json!({"nodes": [1], "spare": 0})).await;
        ask(&cluster, 1);
        until("it exits because of the limit", || cluster.init_pid(1).is_none()).await;
        assert_eq!(*cluster.deaths_expected.lock().unwrap(), [0, 1]);
        let healed = heal(&fault, &cluster).await;
        assert!(healed.proved && healed.seen[0]["started"] == true, "{}", healed.seen);
        until("it can open all files again", || last(&cluster, 1) == "50").await;

        // A node that another fault restarts has no limit.
        inject(&fault, &cluster, json!({"nodes": [1], "spare": 9})).await.unwrap();
        let lines = printed(&cluster, 1).len();
        inject(&kill, &cluster, json!({"nodes": [1], "restart": "at-once"})).await.unwrap();
        assert!(heal(&fault, &cluster).await.proved);
        assert!(heal(&kill, &cluster).await.proved);
        assert!(inits(&cluster).iter().all(Option::is_some));
        until("it runs again", || printed(&cluster, 1).len() > lines).await;
        assert_eq!(last(&cluster, 1), "50");
    });
}

#[test]
fn a_limit_that_was_changed_meanwhile_is_not_proved() {
    sandboxed(async {
        let cluster = TestCluster::started(1, IDLE);
        until("it sleeps", || cluster.sleepers(0).len() == 1).await;
        for (kind, flag, args) in [
            ("fd-limit", "--nofile=200:", json!({"nodes": [0], "spare": 1})),
            ("memory-limit", "--as=unlimited:", json!({"nodes": [0], "headroom_mb": 1})),
        ] {
            let fault = make(kind);
            prove(&fault, &cluster, args).await;
            let pid = cluster.sleepers(0)[0].to_string();
            let raised = std::process::Command::new("prlimit").args(["--pid", &pid, flag]).status();
            assert!(raised.is_ok_and(|status| status.success()));
            let mine = soft_limits(&pid);
            let probe = fault.probe(&cluster).await;
            assert!(!probe.proved, "{kind}: {}", probe.seen);
            assert!(heal(&fault, &cluster).await.proved);
            assert_eq!(soft_limits(&pid), mine, "healing keeps limits that it has not set");
        }
    });
}
