//! The checkers that compare replicas: of logs, and of registers.

use super::*;

/// A replicated log: nodes follow at their own pace.
fn log(rng: &mut Rng) -> Vec<DrawnOperation> {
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
#[ignore = "long"]
fn logs() {
    let checker = LogPrefix::default();
    let long = |steps: &[DrawnOperation], least: usize| {
        let length = |i: &usize| steps[*i].output.as_array().map_or(0, Vec::len);
        let reads = (0..steps.len()).filter(|&i| steps[i].is("read"));
        reads.filter(|i| length(i) >= least).collect::<Vec<_>>()
    };
    trial(&checker, log, "log-fork", |steps| {
        let reads = Some(long(steps, 2)).filter(|reads| reads.len() > 1)?;
        steps[reads[0]].output.as_array_mut().unwrap().swap(0, 1);
        Some(())
    });
    trial(&checker, log, "log-shrunk", |steps| {
        let reads = long(steps, 1);
        let mut pairs = reads.iter().flat_map(|&a| reads.iter().map(move |&b| (a, b)));
        let (_, b) = pairs.find(|&(a, b)| steps[a].node == steps[b].node && steps[a].end < steps[b].begin)?;
        steps[b].output = json!([]);
        Some(())
    });
    trial(&checker, log, "entry-moved", |steps| {
        let read = *long(steps, 2).first()?;
        let append_of = |entry: &Value| steps.iter().position(|s| s.is("append") && s.input == *entry);
        let a = append_of(&steps[read].output[0])?;
        let b = append_of(&steps[read].output[1])?;
        let position = std::mem::take(&mut steps[a].output);
        steps[a].output = std::mem::replace(&mut steps[b].output, position);
        Some(())
    });
}

#[test]
#[ignore = "long"]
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
            let read = DrawnOperation::new(process, "read", now + 1, now + 2);
            steps.push(DrawnOperation { node: Some(node), output: json!(longest), ..read });
        }
        let checked = checker.check(&history(&steps, Some(now)));
        assert_ne!(checked.verdict, Verdict::Invalid, "seed {seed}: {checked:#?}\n{steps:#?}");
        valid += u64::from(checked.verdict == Verdict::Valid);
        let Some(entry) = longest.last() else {
            continue;
        };
        // Now the final log of n3 lacks the last entry. If n3 had shown it before, that would be another violation.
        let last = steps.len() - 1;
        steps[last].output.as_array_mut().unwrap().pop();
        let shown = |s: &DrawnOperation| {
            s.node == Some("n3") && s.output.as_array().is_some_and(|o| o.contains(entry))
        };
        if steps.iter().any(shown) {
            continue;
        }
        let open = steps.iter().any(|s| s.f == "append" && s.input == *entry && s.kind == EventKind::Info);
        let checked = checker.check(&history(&steps, Some(now)));
        let expected = if open { Verdict::Unknown } else { Verdict::Invalid };
        assert_eq!(checked.verdict, expected, "seed {seed}: {checked:#?}\n{steps:#?}");
        unknown += u64::from(open);
        invalid += u64::from(!open);
    }
    assert!(valid > 1000 && unknown > 100 && invalid > 1000, "{valid} {unknown} {invalid}");
}

/// A register whose reads return a value that was current `lag` earlier, or `behind` versions ago.
fn register(rng: &mut Rng, behind: u64, lag: u64) -> Vec<DrawnOperation> {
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
#[ignore = "long"]
fn registers() {
    let strict = Staleness::default().max_versions(Some(0)).max_ms(Some(0));
    let fresh = |rng: &mut Rng| register(rng, 0, 0);
    trial(&strict, fresh, "unwritten-value", |steps| {
        steps.iter_mut().find(|s| s.is("read"))?.output = json!("never");
        Some(())
    });
    trial(&strict, fresh, "too-stale", |steps| {
        let writes: Vec<DrawnOperation> = steps.iter().filter(|s| s.is("write")).cloned().collect();
        let apart = writes.windows(2).find(|pair| pair[0].end < pair[1].begin)?;
        let read = steps.iter_mut().find(|s| s.is("read") && s.begin > apart[1].end)?;
        read.output = apart[0].input.clone();
        Some(())
    });
}

#[test]
#[ignore = "long"]
fn a_register_within_its_bounds_causes_no_false_positive() {
    let (mut stale, mut late) = (0, 0);
    for seed in 0..HISTORIES {
        let mut rng = Rng::fork(seed, "staleness");
        let behind = rng.below(4);
        let steps = register(&mut rng, behind, 0);
        let finding = Staleness::default().max_versions(Some(behind)).check(&history(&steps, None));
        assert_ne!(finding.verdict, Verdict::Invalid, "seed {seed}: {finding:#?}\n{steps:#?}");
        assert!(finding.measurements["k_atomic_at_least"].as_u64().unwrap() <= behind + 1);
        stale += u64::from(finding.measurements["k_atomic_at_least"].as_u64().unwrap() > 2);
        // Times are in microseconds here, so the bound is converted to milliseconds.
        let mut steps = register(&mut rng, 0, 30);
        for step in &mut steps {
            (step.begin, step.end) = (step.begin * 1000, step.end * 1000);
        }
        let finding = Staleness::default().max_ms(Some(30)).check(&history(&steps, None));
        assert!(finding.verdict <= Verdict::Vacuous, "seed {seed}: {finding:#?}\n{steps:#?}");
        late += u64::from(finding.measurements["delta_atomic_ms"].as_f64().is_some_and(|ms| ms > 0.0));
    }
    assert!(stale > 1000 && late > 1000, "{stale} {late}");
}

#[test]
fn a_replica_that_differs_is_named_with_the_difference() {
    let step = |at: usize, output| DrawnOperation {
        node: Some(NODES[at]),
        output,
        ..DrawnOperation::new(at as u64, "read", 10, 11)
    };
    let many: Vec<u64> = (0..100).collect();
    let mut accounts: serde_json::Map<String, Value> =
        many.iter().map(|i| (format!("a{i}"), json!(i))).collect();
    let first = Value::Object(accounts.clone());
    accounts["a7"] = json!(0);
    accounts.remove("a8");
    let steps = [step(0, first.clone()), step(1, Value::Object(accounts)), step(2, first)];
    let finding = Convergence::new(["read"]).check(&history(&steps, Some(5)));
    let message = &finding.anomalies[0].message;
    assert!(message.ends_with("n2 lacks a8 and has a7 = 0 instead of 7."), "{message}");
}

/// A write of unknown outcome may take effect between two final reads: then it is not known whether nodes differ.
#[test]
fn a_write_that_may_take_effect_late_is_no_false_positive() {
    let step = |node, f, begin| DrawnOperation {
        node: Some(node),
        ..DrawnOperation::new(begin, f, begin, begin + 1)
    };
    let late = json!([2, 1, "g2"]);
    let stream = |last: &Value| json!([[1, [1, 1, "g1"], "g1"], [2, last, last[2]]]);
    let before = json!([[1, [1, 1, "g1"], "g1"]]);
    let verdict = |longer: Value, written: &Value| {
        let steps = [
            DrawnOperation { kind: EventKind::Info, input: written.clone(), ..step("n1", "goal", 1) },
            DrawnOperation { output: before.clone(), ..step("n1", "events", 10) },
            DrawnOperation { output: longer, ..step("n2", "events", 12) },
        ];
        Convergence::new(["events"]).check(&history(&steps, Some(5))).verdict
    };
    assert_eq!(verdict(before.clone(), &late), Verdict::Valid);
    assert_eq!(verdict(stream(&late), &late), Verdict::Unknown);
    assert_eq!(
        verdict(stream(&json!([2, 1, "g9"])), &late),
        Verdict::Invalid,
        "the write of unknown outcome does not explain this value"
    );
}
