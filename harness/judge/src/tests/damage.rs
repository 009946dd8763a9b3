//! Damages stored runs that have a violation. What is left is never valid.

use std::fs;
use std::path::{Path, PathBuf};

use ordeal_core::assertions::Demand;
use ordeal_core::{Anomaly, Check, CheckTime, Finding, HarnessEvent, Obligation, Phase, Rng, Verdict};
use ordeal_runner::RunDir;
use serde_json::{Value, json};

use super::{Run, S, assertion, exit};

const CHECK: &str = "audit";
const SEEDS: u64 = 250;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Violation {
    StaleRead,
    Crash,
    Assertion,
    NotReady,
    NoWrite,
    Panic,
    Check,
}

/// A run that is valid apart from this violation.
fn stored(violation: Option<Violation>, folder: &Path) -> (Run, RunDir) {
    let has = |it| violation == Some(it);
    let started = HarnessEvent::NodeStarted { node: "n1".to_owned(), version: None };
    let mut run = Run::new().with(Obligation::event(0)).with(started.at(0)).fault(3).write(4, "ok");
    run = run.with(assertion(Demand::Always, Some(!has(Violation::Assertion))));
    run = run.with(HarnessEvent::Phase(Phase::FinalReads).at(6 * S));
    run = run.op(7, "read", json!(if has(Violation::StaleRead) { 1 } else { 4 }), "ok", None);
    run = run.end(5, 20, has(Violation::NoWrite).then_some("no leader"));
    run.plan.set_promise("recovery", if has(Violation::NoWrite) { "5s" } else { "25s" }).unwrap();
    run.plan.ready_timeout_ms = 20_000;
    run.plan.checks.push(Check { name: CHECK.to_owned(), command: Vec::new(), when: CheckTime::Healed });
    let mut check = Finding::new(CHECK, Verdict::Valid, "");
    match violation {
        Some(Violation::Crash) => run.events.push(exit(8, false)),
        Some(Violation::NotReady) => {
            let unready = HarnessEvent::NodeNotReady { node: "n1".to_owned(), after_ms: Some(30_000) };
            run.events.push(unready.at(24 * S));
        }
        Some(Violation::Panic) => run.log = Some("thread 'main' panicked at src/main.rs:1:1:\n"),
        Some(Violation::Check) => {
            check.verdict = Verdict::Invalid;
            check.anomalies.push(Anomaly::new("orphan", "row 7".to_owned(), Vec::new()));
        }
        _ => {}
    }
    let dir = run.save(folder);
    fs::create_dir_all(dir.checks()).unwrap();
    fs::write(check_file(&dir), json!(check).to_string()).unwrap();
    (run, dir)
}

fn check_file(dir: &RunDir) -> PathBuf {
    dir.checks().join(format!("{CHECK}.json"))
}

/// Removes or garbles a field, at any depth.
fn damage_field(value: &mut Value, rng: &mut Rng) {
    let fields = value.as_object_mut().unwrap();
    let name = rng.pick(&Vec::from_iter(fields.keys().cloned())).clone();
    if fields[&name].as_object().is_some_and(|inner| !inner.is_empty()) && rng.chance(0.8) {
        return damage_field(&mut fields[&name], rng);
    }
    // With another name, an event is one of a user's own fault.
    let word = if name == "f" { "" } else { *rng.pick(&["x", "ok", "valid"]) };
    match rng.pick(&[Value::Null, Value::Null, json!(word), json!(-7.5), json!(["x"]), json!({ "x": 1 })]) {
        Value::Null => _ = fields.remove(&name),
        garbled => fields[&name] = garbled.clone(),
    }
}

/// Returns what it has done.
fn damage(dir: &RunDir, violation: Violation, rng: &mut Rng) -> String {
    if violation == Violation::Panic && rng.chance(0.1) {
        fs::remove_file(dir.node("n1").join("stderr.log")).unwrap();
        return "the log is removed".to_owned();
    }
    let path = if violation == Violation::Check && rng.chance(0.7) { check_file(dir) } else { dir.history() };
    let text = fs::read_to_string(&path).unwrap();
    let mut lines = Vec::from_iter(text.lines().map(str::to_owned));
    let any = rng.below(lines.len() as u64) as usize;
    match rng.below(10) {
        0 => _ = lines.remove(any),
        1 => lines.truncate(any),
        2 => {
            let length = rng.below(lines[any].len() as u64) as usize;
            lines[any].truncate(length);
            lines.truncate(if rng.chance(0.5) { any + 1 } else { usize::MAX });
        }
        _ => {
            let mut parsed =
                Vec::from_iter(lines.iter().map(|line| line.parse::<Value>().unwrap()).enumerate());
            parsed.retain(|(_, line)| !line["process"].is_number());
            let evidence = ["node-exited", "assertion", "node-not-ready", "final-write"];
            if parsed.len() > 1 && rng.chance(0.7) {
                parsed.retain(|(_, line)| evidence.iter().any(|f| line["f"] == *f));
            }
            let (at, mut line) = rng.pick(&parsed).clone();
            damage_field(&mut line, rng);
            lines[at] = line.to_string();
        }
    }
    let damaged = lines.join("\n");
    fs::write(&path, &damaged).unwrap();
    damaged
}

#[test]
fn a_damaged_violation_is_never_valid() {
    use Violation::{Assertion, Check, Crash, NoWrite, NotReady, Panic, StaleRead};
    let verdict = |run: &Run, dir: &RunDir| run.judge(dir).ok().map(|judged| judged.judgement.verdict);
    let folder = tempfile::tempdir().unwrap();
    let (run, dir) = stored(None, folder.path());
    let healthy = run.judge(&dir).unwrap().judgement;
    assert_eq!(healthy.verdict, Verdict::Valid, "{healthy:#?}");
    for violation in [StaleRead, Crash, Assertion, NotReady, NoWrite, Panic, Check] {
        for seed in 0..SEEDS {
            let folder = tempfile::tempdir().unwrap();
            let (run, dir) = stored(Some(violation), folder.path());
            if seed == 0 {
                assert_eq!(verdict(&run, &dir), Some(Verdict::Invalid), "{violation:?}");
            }
            let damaged = damage(&dir, violation, &mut Rng::new(seed));
            assert_ne!(verdict(&run, &dir), Some(Verdict::Valid), "{violation:?}, seed {seed}:\n{damaged}");
        }
    }
}

#[test]
fn a_history_that_ends_within_a_line_is_not_valid() {
    let folder = tempfile::tempdir().unwrap();
    let (run, dir) = stored(None, folder.path());
    fs::write(dir.history(), fs::read_to_string(dir.history()).unwrap() + r#"{"index":99,"f":"node-ex"#)
        .unwrap();
    assert_eq!(run.judge(&dir).unwrap().judgement.verdict, Verdict::Unknown);
}
