//! Faults that stop a node: damage to its files, rollbacks and crash points.

use ordeal_core::{Arming, FaultStep, Nemesis};

use super::*;

#[test]
fn a_node_detects_damaged_files_when_it_starts() {
    with_writers(2, async |bench| {
        let rot = bench.fault("bit-rot");
        assert!(heal(rot, &bench.cluster).await.proved, "healing works without an injection");
        let args = json!({"nodes": [0], "path": "wal", "seed": 3});
        let (installed, _) = prove(rot, &bench.cluster, args).await;
        until("it notices", || bench.lines_with(0, "damaged") >= 1).await;
        let at = installed["damaged"][0]["damaged"]["at"].as_u64().unwrap();
        assert_eq!(bench.last(0, "damaged after"), at / 16);
        until("it has exited because of that", || bench.cluster.init_pid(0).is_none()).await;
        assert!(heal(rot, &bench.cluster).await.proved, "healing only restarts the node");
        until("it notices again", || bench.lines_with(0, "damaged") >= 2).await;
        until("it has exited again", || bench.cluster.init_pid(0).is_none()).await;
        fs::write(bench.home(0).join("repair"), "").unwrap();
        bench.cluster.start(0).await.unwrap();
        bench.all_write_on().await;

        let truncate = bench.fault("truncate");
        let args = json!({"nodes": [1], "path": "w*", "bytes": 33});
        let (installed, _) = prove(truncate, &bench.cluster, args).await;
        let cut = &installed["damaged"][0]["damaged"];
        assert_eq!(cut["before"].as_u64().unwrap() - cut["after"].as_u64().unwrap(), 33);
        until("it notices", || bench.lines_with(1, "damaged") >= 1).await;
        assert!(heal(truncate, &bench.cluster).await.proved);
        assert!(heal(truncate, &bench.cluster).await.proved, "healing again works");
    });
}

#[test]
fn a_node_that_refuses_to_start_with_damaged_data_is_reported() {
    with_bench(1, STRICT, async |bench| {
        until("it has written", || bench.length(0, "file") == 6).await;
        let truncate = bench.fault("truncate");
        let args = json!({"nodes": [0], "path": "file", "bytes": 3});
        prove(truncate, &bench.cluster, args).await;
        until("it has exited because of that", || bench.cluster.init_pid(0).is_none()).await;
        bench.cluster.await_at_start(Milestone::Exited);
        let probe = heal(truncate, &bench.cluster).await;
        assert!(probe.proved && probe.seen[0]["refuses_to_start"] == json!(true), "{}", probe.seen);
    });
}

#[test]
fn a_rollback_reverts_recently_synced_data() {
    with_writers(2, async |bench| {
        let fault = bench.fault("rollback");
        assert!(heal(fault, &bench.cluster).await.proved, "healing works without an injection");
        // The node must write something that is then rolled back.
        bench.cluster.await_at_start(Milestone::Printed("acked"));
        let args = json!({"nodes": [0]});
        let (installed, probe) = inject_for(fault, &bench.cluster, args, 1_000).await.unwrap();
        assert!(probe.proved, "{}", probe.seen);
        assert_eq!(probe.seen[0]["rolled_back"]["changed"], json!(2), "log and junk: {installed}");
        until("it has started with the old files", || bench.lines_with(0, "recovered") == 3).await;
        let went_back = || {
            let acked: Vec<u64> = bench
                .cluster
                .stdout(0)
                .lines()
                .filter_map(|line| line.strip_prefix("acked ")?.parse().ok())
                .collect();
            acked.windows(2).filter(|pair| pair[1] <= pair[0]).count()
        };
        until("it acknowledges the same numbers again", || went_back() == 1).await;
        assert_eq!(bench.lines_with(0, "damaged"), 0);
        assert!(heal(fault, &bench.cluster).await.proved);
        assert!(!bench.home(0).join("rollback-copy").exists());
        bench.all_write_on().await;
    });
}

#[test]
#[ignore = "long"]
fn a_crash_point_kills_at_exactly_the_nth_call() {
    with_disks(async {
        // At the third sync, two records are acknowledged. The third one is written, but a power loss reverts that.
        for (call, nth, power, records) in [
            ("fsync", 3, false, 3),
            ("fsync", 3, true, 2),
            ("write", 6, false, 5),
            ("fsync", 1, true, 0),
            ("fsync", 20, true, 19),
        ] {
            let bench = Bench::new(2, WAL, false).await;
            let fault = bench.fault("crash-point");
            let args = json!({"nodes": "all", "call": call, "path": "wal", "nth": nth, "power": power, "torn": 0.0, "seed": 1});
            let step = FaultStep::new(fault.name(), args, 0, 1);
            let arming = Arc::new(Arming::default());
            let go = async {
                // The trap must be set before the node makes its first call.
                until("the trap is set", || arming.armed.is_set()).await;
                bench.go(1);
                until("it has fired", || arming.fired.is_set()).await;
            };
            let injection = fault.inject(&bench.cluster, &step, Some(Arc::clone(&arming)));
            let installed = tokio::join!(injection, go).0.unwrap();
            let probe = fault.probe(&bench.cluster).await;
            assert!(probe.proved && installed["killed"] == json!([1]), "{installed} {}", probe.seen);
            assert_eq!(bench.acked(1), nth - 1, "{installed}");
            assert_eq!(bench.length(1, "wal"), 16 * records, "{installed}");
            assert_eq!(*bench.cluster.deaths_expected.lock().unwrap(), [1], "only the killed node");
            assert_eq!(bench.lines_with(1, "failed"), 0, "the node never gets the result of the call");
            assert!(heal(fault, &bench.cluster).await.proved);
            bench.go(0);
            bench.all_write_on().await;
            assert_eq!(bench.last(1, "recovered"), records);
            bench.end().await;
            // The next cluster needs the names of these interfaces.
            for name in ["br0", "v0", "v1"] {
                _ = std::process::Command::new("ip").args(["link", "del", name]).output();
            }
        }
    });
}

#[test]
fn a_crash_point_that_is_never_reached_is_an_error() {
    with_writers(1, async |bench| {
        let fault = bench.fault("crash-point");
        let args = json!({"nodes": [0], "call": "rename", "path": null, "nth": 1, "power": false, "torn": 0.0, "seed": 1});
        let error = inject_for(fault, &bench.cluster, args, 1_000).await.unwrap_err();
        assert!(error.contains("500 ms"), "{error}");
        assert!(!fault.probe(&bench.cluster).await.proved);
        assert!(heal(fault, &bench.cluster).await.proved);
        let data = &bench.cluster.spec().nodes[0].data_dir;
        fs::rename(data.join("junk"), data.join("renamed")).unwrap();
        bench.all_write_on().await;
        assert!(bench.cluster.deaths_expected.lock().unwrap().is_empty());
    });
}

#[test]
fn a_matching_line_kills_the_node_at_once() {
    sandboxed(async {
        let cluster = TestCluster::started(2, STEPS);
        let fault = make("crash-at-line");
        assert!(heal(&fault, &cluster).await.proved, "healing works without an injection");
        let rng = &mut Rng::new(1);
        let error = fault.read(Words::parse("n1"), rng, 2, false).unwrap_err();
        assert!(error.contains("line=text"), "{error}");
        let error = inject(&fault, &cluster, fault.draw(rng, 2, false)).await.unwrap_err();
        assert!(error.contains("crash-at-line(line=text)"), "{error}");

        let mut line_to_kill_us = Vec::new();
        for words in ["n1, line=00 of many, stdout", "n2, line=warn", "line=7 of many, all, within=100s"] {
            let args = fault.read(Words::parse(words), rng, 2, false).unwrap();
            let (installed, _) = prove(&fault, &cluster, args).await;
            line_to_kill_us.push(installed["line_to_kill_us"].as_u64().unwrap());
            let node = installed["node"].as_u64().unwrap() as usize;
            assert_eq!(*cluster.deaths_expected.lock().unwrap(), [node], "only the killed node");
            cluster.deaths_expected.lock().unwrap().clear();
            let other = cluster.init_pid(1 - node);
            assert!(heal(&fault, &cluster).await.proved);
            assert!(cluster.init_pid(node).is_some() && cluster.init_pid(1 - node) == other);
        }
        // A busy machine may delay some kills, but not all.
        assert!(line_to_kill_us.iter().any(|us| *us < 500_000), "{line_to_kill_us:?}");

        let args = fault.read(Words::parse("all, line=no such line, within=50ms"), rng, 2, false).unwrap();
        let start = Instant::now();
        let error = inject(&fault, &cluster, args).await.unwrap_err();
        assert!(error.contains("`no such line`") && error.contains("within 50 ms"), "{error}");
        assert!(
            start.elapsed() < ordeal_testing::BOUND / 2,
            "`within` must shorten the wait, which is half the fault's duration without it"
        );
        assert!(cluster.deaths_expected.lock().unwrap().is_empty());
        assert!(heal(&fault, &cluster).await.proved);
    });
}
