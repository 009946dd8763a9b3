//! Tests of the link faults in a real network, with a switch that applies their rules, and of their probes when it
//! doesn't.

use std::sync::Arc;

use crate::cluster::{IDLE, TestCluster, build_in, heal, inject_for, sandboxed, say, untouched};
use ordeal_core::{Cluster, Nemesis, Probe};
use ordeal_nemesis::Fault;
use serde_json::{Value, json};

async fn inject(fault: &Fault, cluster: &TestCluster, args: Value) -> Result<(Value, Probe), String> {
    inject_for(fault, cluster, args, 2_000).await
}

/// Every kind, with different links, and with weak and strong effects.
fn cases() -> Vec<(&'static str, Value)> {
    vec![
        ("delay", json!({"links": "all", "delay_ms": 1})),
        ("delay", json!({"links": {"nodes": [0], "direction": "from"}, "delay_ms": 50, "jitter_ms": 20})),
        ("delay", json!({"links": {"primary": "both"}, "delay_ms": 300, "jitter_ms": 300})),
        ("loss", json!({"links": "all", "share": 0.01})),
        ("loss", json!({"links": {"clients": [1], "direction": "to"}, "share": 0.3})),
        ("duplicate", json!({"links": {"pairs": [[0, 2]]}, "share": 0.01})),
        ("duplicate", json!({"links": "clients", "share": 0.5})),
        ("reorder", json!({"links": {"nodes": [1]}, "share": 0.05, "reorder_ms": 5})),
        ("reorder", json!({"links": "all", "share": 0.5, "reorder_ms": 50})),
        ("corrupt", json!({"links": {"nodes": [2]}, "share": 0.01})),
        ("corrupt", json!({"links": "clients", "share": 0.2})),
        ("corrupt-undetected", json!({"links": "all", "share": 0.05})),
        ("rate", json!({"links": {"nodes": [0]}, "kbit": 64})),
        ("rate", json!({"links": {"nodes": [0]}, "kbit": 8_000})),
        ("rate", json!({"links": "all", "kbit": 256, "ramp_ms": 2_000})),
        ("flap", json!({"links": {"nodes": [1]}, "period_ms": 100})),
        ("flap", json!({"links": "all", "period_ms": 500})),
        ("reset", json!({"links": {"nodes": [0]}, "share": 0.01})),
        ("reset", json!({"links": "clients", "share": 0.1})),
    ]
}

/// Repeats a probe, up to ten times, until the fault is proved: a busy machine can lose and delay packets itself.
async fn looked_at(first: Probe, look: impl AsyncFn() -> Probe) -> Probe {
    let mut probe = first;
    for _ in 0..10 {
        if probe.proved {
            break;
        }
        probe = look().await;
    }
    probe
}

#[test]
#[ignore = "long"]
fn each_kind_is_proved_only_while_its_rule_is_set() {
    sandboxed(async {
        let mut cluster = TestCluster::switched(3, IDLE);
        cluster.primaries = Some(vec![2]);
        let context = Arc::default();
        for (kind, args) in cases() {
            let fault = build_in(kind, &context);
            untouched(&fault, &cluster).await;
            let (installed, probe) = inject(&fault, &cluster, args.clone()).await.unwrap();
            let probe = looked_at(probe, async || fault.probe(&cluster).await).await;
            assert!(probe.proved, "{kind} {args}: {}", probe.seen);
            if args["links"]["primary"].is_string() {
                assert_eq!(installed["primaries"], json!([2]));
            }

            // Removes the rule from the switch without the fault's knowledge. The probe detects that.
            cluster.fabric().clear(fault.name()).unwrap();
            let probe = fault.probe(&cluster).await;
            say(&format!("    forgotten: {}", probe.seen));
            assert!(!probe.proved, "{kind} {args}: {}", probe.seen);
            for _ in 0..2 {
                assert!(heal(&fault, &cluster).await.proved, "{kind} {args}");
            }
            assert!(!fault.probe(&cluster).await.proved, "{kind}: nothing is set any more");
        }
    });
}

#[test]
#[ignore = "long"]
fn effects_of_other_faults_are_neither_claimed_nor_held_against_a_fault() {
    sandboxed(async {
        let cluster = TestCluster::switched(3, IDLE);
        let context = Arc::default();
        let [loss, delay, partition, corrupt, reorder] =
            ["loss", "delay", "partition", "corrupt", "reorder"].map(|kind| build_in(kind, &context));
        let one = json!({"shape": "one", "node": 0});
        let on_one = |mut args: Value| {
            args["links"] = json!({"nodes": [0]});
            args
        };

        // A partition drops all packets, so no other effect can be observed.
        assert!(inject(&partition, &cluster, one.clone()).await.unwrap().1.proved);
        let (_, probe) = inject(&loss, &cluster, on_one(json!({"share": 0.2}))).await.unwrap();
        assert!(!probe.proved && probe.seen["masked_by_others"].is_array(), "{}", probe.seen);
        let hidden = heal(&loss, &cluster).await;
        assert!(!hidden.proved && hidden.seen["masked_by_others"].is_array(), "{}", hidden.seen);
        assert!(heal(&partition, &cluster).await.proved);
        let late = heal(&loss, &cluster).await;
        assert!(late.proved && late.seen["links_untouched"] == json!(4), "healed late: {}", late.seen);

        // Several faults on the same links are each proved, and so is the healing of each while the others stay.
        let all = [
            (&delay, on_one(json!({"delay_ms": 30, "jitter_ms": 10}))),
            (&loss, on_one(json!({"share": 0.2}))),
            (&corrupt, on_one(json!({"share": 0.1}))),
        ];
        // A delay is proved even though reordered datagrams arrive sooner than it allows.
        let reordering = on_one(json!({"share": 0.2, "reorder_ms": 5}));
        assert!(inject(&reorder, &cluster, reordering).await.unwrap().1.proved);
        assert!(inject(&delay, &cluster, all[0].1.clone()).await.unwrap().1.proved);
        assert!(!reorder.probe(&cluster).await.proved, "jitter reorders datagrams too");
        assert!(heal(&delay, &cluster).await.proved && heal(&reorder, &cluster).await.proved);
        for (fault, args) in &all {
            let (_, probe) = inject(fault, &cluster, args.clone()).await.unwrap();
            assert!(probe.proved, "{}", probe.seen);
        }
        assert!(inject(&partition, &cluster, one).await.unwrap().1.proved);
        for (fault, _) in &all {
            assert!(fault.probe(&cluster).await.seen["masked_by_others"].is_array());
        }
        assert!(heal(&partition, &cluster).await.proved, "some datagrams arrive despite the other faults");
        for (fault, _) in &all {
            let probe = heal(fault, &cluster).await;
            // The effects of two faults with similar shares can't be distinguished.
            assert!(probe.proved || probe.seen["links"].is_null(), "{}", probe.seen);
        }
        for (fault, _) in &all {
            assert!(heal(fault, &cluster).await.proved, "without other faults, healing is proved");
        }
    });
}

#[test]
fn invalid_links_are_refused_with_the_reason() {
    sandboxed(async {
        let cluster = TestCluster::started(2, IDLE);
        for (args, why) in [
            (json!({"share": 0.1}), "expected {\"links\""),
            (json!({"links": "some", "share": 0.1}), "\"some\""),
            (json!({"links": {"nodes": [2]}, "share": 0.1}), "there is no node n3"),
            (json!({"links": "all", "share": 7}), "`share` is 7"),
            (json!({"links": "all", "share": 0.1, "percent": 1}), "unknown field"),
            (json!({"links": {"primary": "both"}, "share": 0.1}), "cannot say which node is primary"),
            (json!({"links": "all", "share": 0.1}), "no switch"),
        ] {
            let fault = build_in("loss", &Arc::default());
            let error = inject(&fault, &cluster, args.clone()).await.unwrap_err();
            assert!(error.contains(why), "{args}: {error}");
            // On a busy machine, all datagrams of one attempt may arrive too late.
            let look = async || heal(&fault, &cluster).await;
            assert!(looked_at(look().await, look).await.proved, "healing after an error");
        }
    });
}
