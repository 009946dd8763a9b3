//! Schedules for many requests, durations and seeds.

use std::collections::BTreeSet;
use std::sync::Arc;

use ordeal_core::{Condition, Role};

use super::drawing::deal;
use super::*;
use crate::fault::context::FaultContext;
use crate::fault::kinds::Excludes;
use crate::fault::selection::Selection;
use crate::registry::kind::Kind;

fn plan(text: &str, duration_ms: u64, seed: u64) -> Result<Vec<FaultStep>, String> {
    let clauses = parse(text)?;
    let context =
        Arc::new(FaultContext { joining: 2, version: Some("1".to_owned()), ..FaultContext::default() });
    let faults: Vec<_> = clauses.iter().map(|clause| clause.kind.build(&context)).collect();
    let asked: Vec<Asked<'_>> =
        clauses.iter().zip(&faults).map(|(clause, fault)| Asked { clause, fault }).collect();
    let setting = Setting { duration_ms, seed, nodes: 5, joining: 2, has_primary: true };
    schedule_at_pace(&asked, setting, &Topology::default(), Pace::Fixed)
}

fn with(text: &str, duration_ms: u64, seed: u64) -> Vec<FaultStep> {
    plan(text, duration_ms, seed).unwrap()
}

fn kinds(text: &str) -> Vec<&'static Kind> {
    parse(text).unwrap().iter().map(|clause| clause.kind).collect()
}

const THREE: &str = "kill, pause, partition";
const SETS: [&str; 5] = ["kill", "pause, kill", "partition", THREE, "all"];
const DURATIONS_MS: [u64; 8] = [500, 1_000, 3_000, 5_000, 9_999, 10_000, 30_000, 120_000];

#[test]
#[ignore = "long"]
fn schedules_hold_their_invariants() {
    for set in SETS {
        let kinds = kinds(set);
        for duration_ms in DURATIONS_MS {
            for seed in 0..if set == "all" { 20 } else { 200 } {
                let steps = with(set, duration_ms, seed);
                let context = format!("{set}, {duration_ms} ms, seed {seed}: {steps:?}");
                assert!(steps.is_sorted_by_key(|s| s.at_ms), "{context}");
                assert!(steps[0].at_ms <= 1_000, "{context}");
                assert!(steps.iter().all(|s| s.for_ms > 0 && s.at_ms + s.for_ms <= duration_ms), "{context}");
                for kind in &kinds {
                    let of_kind: Vec<_> = steps.iter().filter(|s| s.fault == kind.name).collect();
                    let often = ["kill", "partition"].contains(&kind.name) && duration_ms >= 10_000;
                    let turns = if duration_ms >= 30_000 { 2 } else { 1 } * (1 + usize::from(often));
                    if kind.name == crate::operator::join::NAME {
                        assert_eq!(of_kind.len(), 2, "every node that can join joins once: {context}");
                        continue;
                    }
                    assert!(of_kind.len() >= turns, "{}: {context}", kind.name);
                }
                if duration_ms < 10_000 {
                    continue;
                }
                for class in [Excludes::Lifecycle, Excludes::Clocks] {
                    let of_class: Vec<_> = steps
                        .iter()
                        .filter(|s| crate::registry::find(&s.fault).unwrap().excludes == class)
                        .collect();
                    let apart = |w: &[&FaultStep]| w[0].at_ms + w[0].for_ms <= w[1].at_ms;
                    assert!(of_class.windows(2).all(apart), "{class:?}: {context}");
                }
            }
        }
    }
}

#[test]
#[ignore = "long"]
fn every_kind_begins_at_least_once_while_all_nodes_run() {
    for set in ["partition, kill, clock-step, clock-drift", "kill, fd-limit, delay", THREE] {
        for duration_ms in [10_000, 15_000, 20_000, 60_000] {
            for seed in 0..500 {
                let steps = with(set, duration_ms, seed);
                let (lives, others): (Vec<_>, Vec<_>) = steps
                    .iter()
                    .partition(|s| crate::registry::find(&s.fault).unwrap().excludes == Excludes::Lifecycle);
                let down = |at_ms: u64| lives.iter().any(|l| (l.at_ms..l.at_ms + l.for_ms).contains(&at_ms));
                for kind in kinds(set).iter().filter(|kind| kind.excludes != Excludes::Lifecycle) {
                    let alive = others.iter().any(|s| s.fault == kind.name && !down(s.at_ms));
                    assert!(alive, "{}, {duration_ms} ms, seed {seed}: {steps:?}", kind.name);
                }
            }
        }
    }
}

#[test]
#[ignore = "long"]
fn drawn_faults_never_overlap_with_those_that_they_exclude() {
    let usual = "partition, kill, pause, clock-step, clock-drift; pause(last-acknowledged) every 9s for 3s from 2s; \
                 kill(primary) every 9s for 1s from 6s";
    for duration_ms in [10_000, 15_000, 20_000, 30_000, 60_000] {
        for seed in 0..500 {
            let planned = plan(usual, duration_ms, seed);
            let excluded = planned.err().filter(|why| why.contains("excludes"));
            assert_eq!(excluded, None, "{duration_ms} ms, seed {seed}");
        }
    }
}

#[test]
fn no_more_nodes_join_than_can() {
    let steps = with("join; kill at 3s for 2s", 20_000, 1);
    assert_eq!(steps.iter().filter(|step| step.fault == crate::operator::join::NAME).count(), 2, "{steps:?}");
    assert!(steps.iter().all(|step| step.at_ms + step.for_ms <= 10_000), "{steps:?}");
    assert_eq!(with("join at 3s; join at 7s", 20_000, 1).len(), 2);
    let refused = plan("join every 3s for 1s", 20_000, 1).unwrap_err();
    assert!(refused.contains("there are 2"), "{refused}");
    assert!(plan("join(n1)", 20_000, 1).unwrap_err().contains("in their order"));
}

#[test]
fn the_seed_determines_the_schedule() {
    assert_eq!(with("all", 30_000, 7), with("all", 30_000, 7));
    assert_ne!(with(THREE, 30_000, 7), with(THREE, 30_000, 8));
}

#[test]
fn in_long_loads_a_tenth_of_the_periods_has_no_fault() {
    let periods = deal(&mut Rng::new(3), &kinds(THREE), 600_000, 600_000);
    let empty = periods.iter().filter(|p| p.faults.is_empty()).count();
    assert!((empty as i64 - periods.len() as i64 / 10).abs() <= 1, "{empty} of {}", periods.len());
    let two = periods.iter().filter(|p| p.faults.len() == 2).count();
    assert!(two * 10 > periods.len() && two * 2 < periods.len(), "{two} of {}", periods.len());
    let lasting = with("pause", 120_000, 3);
    assert!(lasting.iter().all(|s| (900..=5_000).contains(&s.for_ms)), "{lasting:?}");
}

#[test]
fn faults_overlap_and_some_kills_are_short() {
    let mut overlaps = 0;
    let mut short_kills = 0;
    for seed in 0..100 {
        let steps = with(THREE, 60_000, seed);
        overlaps += steps.windows(2).filter(|w| w[1].at_ms < w[0].at_ms + w[0].for_ms).count();
        short_kills += steps.iter().filter(|s| s.fault == "kill" && s.for_ms <= 500).count();
    }
    assert!(overlaps > 100, "{overlaps}");
    assert!(short_kills > 20, "{short_kills}");
}

#[test]
fn short_loads_have_both_short_and_long_faults() {
    for seed in 0..200 {
        let steps = with("partition", 20_000, seed);
        assert!(steps.len() >= 5, "seed {seed}: {steps:?}");
        assert!(steps.iter().any(|step| step.for_ms <= 1_500), "seed {seed}: {steps:?}");
        assert!(steps.iter().any(|step| step.for_ms >= 2_250), "seed {seed}: {steps:?}");
    }
}

#[test]
fn stopping_most_nodes_hides_a_partition_only_briefly() {
    let longest_overlap_ms = |text: &str| {
        let (partitions, others): (Vec<_>, Vec<_>) =
            with(text, 600_000, 1).into_iter().partition(|step| step.fault == "partition");
        let overlap_ms = |a: &FaultStep, b: &FaultStep| {
            (a.at_ms + a.for_ms).min(b.at_ms + b.for_ms).saturating_sub(a.at_ms.max(b.at_ms))
        };
        partitions.iter().flat_map(|a| others.iter().map(|b| overlap_ms(a, b))).max().unwrap()
    };
    for most in ["kill(all)", "kill(majority)", "pause(all)", "power-loss(3)"] {
        assert!((1..=1_000).contains(&longest_overlap_ms(&format!("partition, {most}"))), "{most}");
    }
    assert!(longest_overlap_ms("partition, kill(minority)") > 2_000);
}

#[test]
fn no_fault_takes_the_primary_away_before_a_delay_has_found_it() {
    let mut aimed = 0;
    for seed in 0..100 {
        let steps = with("kill, pause, partition, delay", 20_000, seed);
        for delay in
            steps.iter().filter(|it| it.fault == "delay" && it.args["links"].get("primary").is_some())
        {
            aimed += 1;
            assert!(!steps.iter().any(|it| it.at_ms < delay.at_ms && delay.at_ms < it.end_ms()), "{steps:?}");
        }
    }
    assert!(aimed > 10);
}

#[test]
fn the_first_variants_are_all_different() {
    for seed in 0..50 {
        let steps = with(THREE, 30_000, seed);
        for name in ["kill", "partition"] {
            let first: Vec<_> = steps.iter().filter(|s| s.fault == name).take(4).collect();
            let variants: BTreeSet<String> =
                first.iter().map(|s| Registry::BUILT_IN.variant(&s.fault, &s.args)).collect();
            assert_eq!((first.len(), variants.len()), (4, 4), "seed {seed}: {first:?}");
        }
    }
}

#[test]
fn faults_with_fixed_times_keep_their_times_and_arguments() {
    let steps = with("kill(n2, n4) at 3s, 9s for 1s; partition", 20_000, 1);
    let kills: Vec<_> = steps.iter().filter(|s| s.fault == "kill").collect();
    assert_eq!(
        kills.iter().map(|s| (s.at_ms, s.for_ms)).collect::<Vec<_>>(),
        [(3_000, 1_000), (9_000, 1_000)]
    );
    assert!(kills.iter().all(|s| s.args["nodes"] == serde_json::json!([1, 3])));
    assert!(steps.iter().any(|s| s.fault == "partition"));
    let alone = with("kill(n2, n4) at 3s, 9s for 1s", 20_000, 1);
    assert_eq!(alone.len(), 2, "nothing else is drawn");
}

#[test]
fn overlapping_faults_that_exclude_each_other_are_refused() {
    for text in [
        "kill(n1, n2) at 1s for 5s; kill(n2) at 3s",
        "kill(all) at 1s for 5s; pause(n2) at 3s",
        "kill(n1) at 1s for 9s; kill(n2) at 2s; rolling-restart(n3, n1) at 5s",
        "clock-step(n1) at 1s for 5s; clock-drift(n1) at 3s",
        "kill(3) at 1s for 5s; kill after 9 writes; kill(3) at 3s",
    ] {
        let error = plan(text, 20_000, 1).unwrap_err();
        assert!(error.contains("lasts until"), "{text}: {error}");
    }
    let made_room = with("kill(n1) at 5s for 10s; pause, partition", 20_000, 1);
    let kill = made_room.iter().find(|s| s.fault == "kill").unwrap();
    assert!(made_room.iter().all(|s| s.fault != "pause" || !exclude(s, kill)), "{made_room:?}");
    assert!(made_room.iter().any(|s| s.fault == "partition" && s.at_ms > 5_000 && s.at_ms < 15_000));
    assert!(
        plan("kill(n1) at 0s until end; pause(n1)", 20_000, 1).unwrap_err().contains("no time for pause")
    );
    assert!(plan("kill(n9)", 20_000, 1).unwrap_err().contains("kill: "));
}

#[test]
fn faults_on_different_nodes_and_faults_on_links_may_overlap() {
    for text in [
        "kill(n1) at 1s for 4s; pause(n2) at 2s for 2s",
        "kill(n1) at 1s for 4s; kill(n2) at 2s for 4s",
        "disk-full(n1) at 1s for 5s; kill(n2) at 2s for 1s",
        "delay(100ms, n1) at 1s for 4s; delay(20ms, n2) at 2s for 2s",
        "partition(n1) at 1s for 4s; partition(n2) at 2s",
        "kill(one) at 1s for 4s; kill(one) at 2s; pause(n2) at 3s",
        "kill(n1) at 0s until end; pause(n2)",
    ] {
        for seed in 0..50 {
            let steps = with(text, 20_000, seed);
            assert!(steps[1].at_ms < steps[0].at_ms + steps[0].for_ms, "{text}: {steps:?}");
        }
    }
}

/// A paced schedule for two `api` and five `db` nodes, of which this many join.
fn with_roles(text: &str, joining: usize, seed: u64) -> Vec<FaultStep> {
    let clauses = parse(text).unwrap();
    let context = Arc::new(FaultContext { joining, ..FaultContext::default() });
    let faults: Vec<_> = clauses.iter().map(|clause| clause.kind.build(&context)).collect();
    let asked: Vec<Asked<'_>> =
        clauses.iter().zip(&faults).map(|(clause, fault)| Asked { clause, fault }).collect();
    let topology = Topology::new(vec![Role::new("api", 0..2), Role::new("db", 2..7)]);
    let setting = Setting { duration_ms: 30_000, seed, nodes: 7, joining, has_primary: true };
    let steps = schedule_at_pace(&asked, setting, &topology, Pace::AfterFailovers).unwrap();
    for step in &steps {
        let fault = faults.iter().find(|fault| fault.name() == step.fault).unwrap();
        assert_eq!(fault.check(step, 7), Ok(()), "{step:?}");
    }
    steps
}

#[test]
#[ignore = "long"]
fn faults_on_a_minority_never_add_up_to_a_majority() {
    let drawn = "kill(N), pause(N), partition(N), loss(N), clock-step(N), slow-disk(N), rolling-restart(N)";
    let timed = "kill(N) every 3s for 2s; pause(N) every 4s; partition(N) every 5s for 4s; delay(N, clients) every 2s";
    for (text, joining, most) in
        [(drawn, 0, 2), (timed, 0, 2), (drawn, 2, 1), ("bit-rot(N), partition(N)", 0, 2)]
    {
        for nodes in ["minority", "minority, db"] {
            let mut ever = BTreeSet::new();
            for steps in
                (0..20).map(|seed| with_roles(&text.replace("(N", &format!("({nodes}")), joining, seed))
            {
                for now_ms in steps.iter().map(|step| step.at_ms) {
                    let lasts = |step: &&FaultStep| step.fault == "bit-rot" || now_ms < step.end_ms();
                    let active = steps.iter().filter(|step| step.at_ms <= now_ms).filter(lasts);
                    let away: BTreeSet<usize> =
                        active.flat_map(|step| Registry::BUILT_IN.listed(step).unwrap()).collect();
                    assert!(away.range(..2).count() <= 1 && away.range(2..).count() <= most, "{steps:?}");
                    ever.extend(away);
                }
                assert!(
                    steps.iter().all(|step| step.marks.after.is_none_or(|after| after == Condition::Ready))
                );
            }
            assert!(ever.is_superset(&(2..7 - joining).collect()), "{text}: {ever:?}");
        }
    }
}

#[test]
fn a_search_cannot_widen_a_fault_on_a_minority() {
    let drawn = with_roles("kill(minority, db)", 0, 1).remove(0);
    for (nodes, is_accepted) in
        [(Selection::All, false), (Selection::These(vec![2, 3, 4]), false), (Selection::These(vec![6]), true)]
    {
        let mut step = drawn.clone();
        Registry::BUILT_IN.select(&mut step, &nodes);
        assert_eq!(step != drawn, is_accepted, "{step:?}");
    }
}

#[test]
fn all_primaries_are_only_hit_on_request() {
    let primaries = |step: &FaultStep| {
        let is_for_them = Registry::BUILT_IN.subject(step) == Some(Selection::Primary);
        is_for_them.then(|| crate::fault::marks::choose(&step.marks, vec![0, 2, 4]))
    };
    let hit = |text: &str| -> BTreeSet<_> {
        (0..20).flat_map(|seed| with_roles(text, 0, seed)).filter_map(|step| primaries(&step)).collect()
    };
    let each = BTreeSet::from([vec![0], vec![2], vec![4]]);
    assert_eq!(hit("partition, kill, pause, loss, clock-step"), each);
    for fault in ["kill", "pause", "partition", "delay", "clock-step", "power-loss"] {
        for nodes in ["one, primary", "primary, one"] {
            assert_eq!(hit(&format!("{fault}({nodes}) at 1s")), each, "{fault}({nodes})");
        }
        assert_eq!(hit(&format!("{fault}(db, one, primary) at 1s")), BTreeSet::from([vec![2], vec![4]]));
        assert_eq!(hit(&format!("{fault}(primary, db) at 1s")), BTreeSet::from([vec![2, 4]]));
        assert_eq!(hit(&format!("{fault}(primary) at 1s")), BTreeSet::from([vec![0, 2, 4]]));
    }
}

#[test]
fn a_fault_with_a_stated_duration_gets_no_arguments_that_shorten_it() {
    let drawn = |text: &str, field: &str| -> BTreeSet<String> {
        let steps = (0..60).flat_map(|seed| with(text, 30_000, seed));
        steps.filter_map(|step| Some(step.args[field].as_str()?.to_owned())).collect()
    };
    for time in ["at 1s for 20s", "at 1s until end", "every 9s for 5s", "after 5 writes for 3s"] {
        assert_eq!(Vec::from_iter(drawn(&format!("kill(n3) {time}"), "restart")), ["on-heal"]);
        assert_eq!(Vec::from_iter(drawn(&format!("kill {time}"), "signal")), ["SIGKILL"]);
        assert_eq!(Vec::from_iter(drawn(&format!("kill(at-once) {time}"), "restart")), ["at-once"]);
        assert!(drawn(&format!("partition {time}"), "style").is_empty());
    }
    assert_eq!(Vec::from_iter(drawn("kill(n3) at 1s", "restart")), ["at-once"], "it is still drawn");
}

#[test]
fn a_drawn_replacement_makes_room_for_a_kill_with_a_fixed_time() {
    for seed in 0..50 {
        let steps = with("replace; kill(n1) at 5s for 5s", 30_000, seed);
        assert!(steps.windows(2).all(|w| w[0].at_ms + w[0].for_ms <= w[1].at_ms), "{steps:?}");
    }
}

#[test]
fn steps_with_triggers_may_overlap_with_all_others() {
    let text = "kill(n1) after 9 writes until end; kill(that-node) on 'x'; pause at 3s for 5s; partition; kill(n2) every 9s \
                during write";
    let steps = with(text, 20_000, 1);
    let waiting: Vec<_> = steps.iter().filter(|step| step.trigger.is_some()).collect();
    let times: Vec<_> = waiting.iter().map(|step| (step.at_ms, step.for_ms)).collect();
    assert_eq!(times, [(0, 20_000), (0, 2_000), (4_500, 4_500), (13_500, 4_500)]);
    assert_eq!(waiting[1].args["nodes"], "that-node");
    assert!(steps.iter().any(|step| step.fault == "partition" && step.trigger.is_none()));
}

#[test]
fn without_faults_or_load_the_schedule_is_empty() {
    assert!(with("none", 10_000, 1).is_empty());
    assert!(with("kill", 0, 1).is_empty());
}
