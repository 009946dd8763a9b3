//! The checkers that compare replicas: of logs, and of registers.

use super::*;

/// A replicated log: nodes follow at their own pace.
fn log(rng: &mut Rng) -> Vec<Step> {
    let n = rng.between(4, 24) as usize;
    let mut steps = steps(rng, n, 0.1);
    let mut entries: Vec<Value> = Vec::new();
    let mut applied = [0; 3];
    for (i, step) in (0..).zip(&mut steps) {
        let node = rng.below(3) as usize;
        step.node = Some(NODES[node]);
        if rng.chance(0.5) {
            (step.f, step.input) = ("append", json!(i));
            if step.kind == EventKind::Ok || rng.chance(0.5) {
                step.output = json!(entries.len() * 2);
                entries.push(json!(i));
            }
        } else {
            step.f = "read";
            applied[node] = rng.between(applied[node] as u64, entries.len() as u64) as usize;
            step.output = json!(entries[..applied[node]]);
        }
    }
    steps
}

#[test]
fn logs() {
    let checker = LogPrefix::default();
    let long = |steps: &[Step], least: usize| {
        let length = |i: &usize| steps[*i].output.as_array().map_or(0, Vec::len);
        let reads = (0..steps.len()).filter(|&i| steps[i].is("read"));
        reads.filter(|i| length(i) >= least).collect::<Vec<_>>()
    };
    trial(&checker, log, "log-fork", |_, steps| {
        let reads = long(steps, 2);
        if reads.len() < 2 {
            return false;
        }
        steps[reads[0]].output.as_array_mut().unwrap().swap(0, 1);
        true
    });
    trial(&checker, log, "log-shrunk", |_, steps| {
        let reads = long(steps, 1);
        let pair = reads
            .iter()
            .flat_map(|&a| reads.iter().map(move |&b| (a, b)))
            .find(|&(a, b)| steps[a].node == steps[b].node && steps[a].end < steps[b].begin);
        pair.is_some_and(|(_, b)| {
            steps[b].output = json!([]);
            true
        })
    });
    trial(&checker, log, "entry-moved", |_, steps| {
        let Some(&read) = long(steps, 2).first() else {
            return false;
        };
        let first_two = [&steps[read].output[0], &steps[read].output[1]]
            .map(|entry| steps.iter().position(|s| s.is("append") && s.input == *entry));
        let [Some(a), Some(b)] = first_two else {
            return false;
        };
        let position = std::mem::take(&mut steps[a].output);
        steps[a].output = std::mem::replace(&mut steps[b].output, position);
        true
    });
}

#[test]
fn final_reads_of_logs() {
    let checker = LogPrefix::default();
    let (mut valid, mut unknown, mut invalid) = (0, 0, 0);
    for seed in 0..HISTORIES {
        let mut rng = Rng::fork(seed, "ends");
        let mut steps = log(&mut rng);
        let longest = (steps.iter().filter(|s| s.f == "append" && !s.output.is_null()))
            .map(|s| s.input.clone())
            .collect::<Vec<_>>();
        let now = after(&steps);
        for (node, process) in NODES.iter().zip(5000..) {
            let (begin, effect, end, kind) = (now + 1, now + 1, now + 2, EventKind::Ok);
            let (f, input, output) = ("read", Value::Null, json!(longest));
            steps.push(Step { process, node: Some(node), f, input, begin, effect, end, kind, output });
        }
        let checked = checker.check(&history(&steps, &[(now, "final-reads")]));
        assert_ne!(checked.verdict, Verdict::Invalid, "seed {seed}: {checked:#?}\n{steps:#?}");
        valid += u64::from(checked.verdict == Verdict::Valid);
        let Some(entry) = longest.last() else {
            continue;
        };
        // Now the final log of n3 lacks the last entry. If n3 had shown it before, that would be another violation.
        let last = steps.len() - 1;
        steps[last].output.as_array_mut().unwrap().pop();
        let shown = |s: &Step| s.node == Some("n3") && s.output.as_array().is_some_and(|o| o.contains(entry));
        if steps.iter().any(shown) {
            continue;
        }
        let open = steps.iter().any(|s| s.f == "append" && s.input == *entry && s.kind == EventKind::Info);
        let checked = checker.check(&history(&steps, &[(now, "final-reads")]));
        let expected = if open { Verdict::Unknown } else { Verdict::Invalid };
        assert_eq!(checked.verdict, expected, "seed {seed}: {checked:#?}\n{steps:#?}");
        unknown += u64::from(open);
        invalid += u64::from(!open);
    }
    assert!(valid > 1000 && unknown > 100 && invalid > 1000, "{valid} {unknown} {invalid}");
}

/// A register whose reads return a value that was current `lag` earlier, or `behind` versions ago.
fn register(rng: &mut Rng, behind: u64, lag: u64) -> Vec<Step> {
    let n = rng.between(4, 20) as usize;
    let mut steps = steps(rng, n, 0.1);
    let mut values: Vec<(u64, Value)> = vec![(0, Value::Null)];
    for (i, step) in (1..).zip(&mut steps) {
        if rng.chance(0.4) {
            (step.f, step.input) = ("write", json!(i));
            if step.kind == EventKind::Ok || rng.chance(0.5) {
                values.push((step.effect, json!(i)));
            }
        } else {
            step.f = "read";
            let then = step.effect.saturating_sub(rng.between(0, lag));
            let newest = values.iter().rposition(|(at, _)| *at <= then).unwrap_or(0) as u64;
            step.output = values[newest.saturating_sub(rng.between(0, behind)) as usize].1.clone();
        }
    }
    steps
}

#[test]
fn registers() {
    let strict = Staleness::default().max_versions(Some(0)).max_ms(Some(0));
    trial(
        &strict,
        |rng| register(rng, 0, 0),
        "unwritten-value",
        |_, steps| {
            let read = steps.iter_mut().find(|s| s.is("read"));
            read.is_some_and(|s| {
                s.output = json!("never");
                true
            })
        },
    );
    trial(
        &strict,
        |rng| register(rng, 0, 0),
        "too-stale",
        |_, steps| {
            let writes: Vec<Step> = steps.iter().filter(|s| s.is("write")).cloned().collect();
            let apart = writes.windows(2).find(|pair| pair[0].end < pair[1].begin);
            let Some((old, new)) = apart.map(|pair| (&pair[0], &pair[1])) else {
                return false;
            };
            let read = steps.iter_mut().find(|s| s.is("read") && s.begin > new.end);
            read.is_some_and(|s| {
                s.output = old.input.clone();
                true
            })
        },
    );
}

#[test]
fn a_register_within_its_bounds_causes_no_false_positive() {
    let (mut stale, mut late) = (0, 0);
    for seed in 0..HISTORIES {
        let mut rng = Rng::fork(seed, "staleness");
        let behind = rng.below(4);
        let steps = register(&mut rng, behind, 0);
        let finding = Staleness::default().max_versions(Some(behind)).check(&history(&steps, &[]));
        assert_ne!(finding.verdict, Verdict::Invalid, "seed {seed}: {finding:#?}\n{steps:#?}");
        assert!(finding.measurements["k_atomic_at_least"].as_u64().unwrap() <= behind + 1);
        stale += u64::from(finding.measurements["k_atomic_at_least"].as_u64().unwrap() > 2);
        // Times are in microseconds here, so the bound is converted to milliseconds.
        let mut steps = register(&mut rng, 0, 30);
        for step in &mut steps {
            (step.begin, step.end) = (step.begin * 1000, step.end * 1000);
        }
        let finding = Staleness::default().max_ms(Some(30)).check(&history(&steps, &[]));
        assert!(finding.verdict <= Verdict::Vacuous, "seed {seed}: {finding:#?}\n{steps:#?}");
        late += u64::from(finding.measurements["delta_atomic_ms"].as_f64().is_some_and(|ms| ms > 0.0));
    }
    assert!(stale > 1000 && late > 1000, "{stale} {late}");
}

#[test]
fn a_replica_that_differs_is_named_with_the_difference() {
    let step = |node, output: Value| Step {
        process: NODES.iter().position(|n| *n == node).unwrap() as u64,
        node: Some(node),
        f: "read",
        input: Value::Null,
        begin: 10,
        effect: 10,
        end: 11,
        kind: EventKind::Ok,
        output,
    };
    let many: Vec<u64> = (0..100).collect();
    let mut accounts: serde_json::Map<String, Value> =
        many.iter().map(|i| (format!("a{i}"), json!(i))).collect();
    let first = Value::Object(accounts.clone());
    accounts["a7"] = json!(0);
    accounts.remove("a8");
    let steps = [step("n1", first.clone()), step("n2", Value::Object(accounts)), step("n3", first)];
    let finding = Convergence::new(["read"]).check(&history(&steps, &[(5, "final-reads")]));
    let message = &finding.anomalies[0].message;
    assert!(message.ends_with("n2 lacks a8 and has a7 = 0 instead of 7."), "{message}");
}

/// A write of unknown outcome may take effect between two final reads: then it is not known whether nodes differ.
#[test]
fn a_write_that_may_take_effect_late_is_no_false_positive() {
    let step = |node: &'static str, f: &'static str, begin: u64, kind, input: Value, output: Value| Step {
        process: begin,
        node: Some(node),
        f,
        input,
        begin,
        effect: begin,
        end: begin + 1,
        kind,
        output,
    };
    let late = json!([2, 1, "g2"]);
    let stream = |last: &Value| json!([[1, [1, 1, "g1"], "g1"], [2, last, last[2]]]);
    let before = json!([[1, [1, 1, "g1"], "g1"]]);
    let verdict = |longer: Value, written: &Value| {
        let steps = [
            step("n1", "goal", 1, EventKind::Info, written.clone(), Value::Null),
            step("n1", "events", 10, EventKind::Ok, Value::Null, before.clone()),
            step("n2", "events", 12, EventKind::Ok, Value::Null, longer),
        ];
        Convergence::new(["events"]).check(&history(&steps, &[(5, "final-reads")])).verdict
    };
    assert_eq!(verdict(before.clone(), &late), Verdict::Valid);
    assert_eq!(verdict(stream(&late), &late), Verdict::Unknown);
    assert_eq!(
        verdict(stream(&json!([2, 1, "g9"])), &late),
        Verdict::Invalid,
        "the write of unknown outcome does not explain this value"
    );
}
