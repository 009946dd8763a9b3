//! Commands that make many runs: `repeat`, `shrink`, `search`, `merge`, `audit`, `compare`. Against the in-memory target,
//! whose planted bugs show in every run.

mod library;

use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use crate::common::{ordeal, output, stderr, stdout};

fn code(output: &Output) -> i32 {
    output.status.code().unwrap_or(-1)
}

fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

fn json(path: &Path) -> Value {
    serde_json::from_str(&std::fs::read_to_string(path).unwrap()).unwrap()
}

/// A run of a register with a planted bug, or of an unmodified one.
fn run(dir: &Path, name: &str, bug: &str) -> PathBuf {
    let out = dir.join(name);
    let mut args = vec!["run", "register", "--target", "memory", "--for", "1s", "--warmup", "200ms"];
    args.extend(["--rate", "2000", "--seed", "7", "--bug", bug, "--out", text(&out)]);
    let ran = output(&args);
    assert_eq!(code(&ran), i32::from(bug != "none"), "{}{}", stdout(&ran), stderr(&ran));
    out
}

#[test]
fn options_override_a_plan() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("plan.json");
    let plan = |args: &[&str]| {
        let printed = output(&[&["run", "--dry-run"], args].concat());
        assert_eq!(code(&printed), 0, "{}", stderr(&printed));
        (serde_json::from_str::<Value>(&stdout(&printed)).unwrap(), stdout(&printed), stderr(&printed))
    };
    let asked = [
        "patients",
        "--seed",
        "3",
        "--for",
        "20s",
        "--faults",
        "kill(n1) at 1s for 2s; pause(n5) at 9s for 1s",
    ];
    let (before, text_before, _) = plan(&asked);
    std::fs::write(&file, text_before).unwrap();
    let changed = |more: &[&str]| plan(&[&["--plan", text(&file)], more].concat());
    assert_eq!(changed(&[]).0, before);
    let (after, _, printed) =
        changed(&["--for", "2s", "--rate", "50", "--keys", "2", "--seed", "9", "--warmup", "0s"]);
    assert_eq!(after["faults"].as_array().unwrap().len(), 1, "{after}");
    assert_eq!(
        (after["faults"][0]["for_ms"].as_u64(), after["fault_kinds"][0].as_str()),
        (Some(1_000), Some("kill"))
    );
    assert!(printed.contains("1 of the plan's 2 faults start after the load"), "{printed}");
    for (name, value) in
        [("rate", 50.0), ("keys", 2.0), ("seed", 9.0), ("warmup_ms", 0.0), ("concurrency", 20.0)]
    {
        assert_eq!(after[name].as_f64(), Some(value), "{name}");
    }
    let (other, _, _) = changed(&["--faults", "partition", "--bug", "hint-counted", "--concurrency", "3"]);
    assert_eq!(
        (other["fault_kinds"][0].as_str(), other["bug"].as_str()),
        (Some("partition"), Some("hint-counted"))
    );
    assert_eq!(changed(&["--faults", "none"]).0["faults"].as_array().unwrap().len(), 0);
    let refused = output(&["run", "--dry-run", "--plan", text(&file), "--nodes", "3"]);
    assert_eq!(code(&refused), 2);
    assert!(
        stderr(&refused).contains("there is no node n5") && stderr(&refused).contains("--faults"),
        "{}",
        stderr(&refused)
    );
}

#[test]
fn repeat_reports_how_often_a_plan_fails() {
    let dir = tempfile::tempdir().unwrap();
    let failing = run(dir.path(), "run", "stale-read");
    let out = dir.path().join("again");
    let printed = output(&["repeat", text(&failing), "--runs", "4", "--jobs", "2", "--out", text(&out)]);
    assert_eq!(code(&printed), 1, "{}{}", stdout(&printed), stderr(&printed));
    assert!(
        stdout(&printed).starts_with("4 of 4 runs fail with `nonlinearizable`; above 47 %"),
        "{}",
        stdout(&printed)
    );
    assert!((1..=4).all(|n| out.join(n.to_string()).join("verdict.json").exists()));
    let fixed = output(&[
        "repeat",
        text(&failing),
        "--runs",
        "2",
        "--out",
        text(&dir.path().join("fixed")),
        "--",
        "--bug",
        "none",
    ]);
    assert_eq!(code(&fixed), 0, "{}{}", stdout(&fixed), stderr(&fixed));
    assert!(stdout(&fixed).starts_with("0 of 2 runs fail with `nonlinearizable`"), "{}", stdout(&fixed));
}

#[test]
fn a_failing_run_shrinks_to_a_smaller_plan_that_fails() {
    let dir = tempfile::tempdir().unwrap();
    let failing = run(dir.path(), "run", "stale-read");
    let out = dir.path().join("small plan");
    let shrink = || output(&["shrink", text(&failing), "--budget", "5m", "--jobs", "2", "--out", text(&out)]);
    let printed = shrink();
    assert_eq!(code(&printed), 0, "{}{}", stdout(&printed), stderr(&printed));
    assert!(
        stdout(&printed).starts_with("Without any fault: ")
            && stdout(&printed).contains("runs fail with `nonlinearizable`"),
        "{}",
        stdout(&printed)
    );
    assert!(stdout(&printed).contains(&format!("--plan '{}/plan.json'", text(&out))), "{}", stdout(&printed));
    let (before, after) = (json(&failing.join("plan.json")), json(&out.join("plan.json")));
    let is_smaller = |plan: &Value| {
        ["concurrency", "keys", "duration_ms"].iter().all(|name| plan[name].as_f64() < before[name].as_f64())
    };
    assert!(is_smaller(&after), "{after}");
    assert!(stdout(&output(&["show", text(&out)])).starts_with("INVALID"));
    assert!(std::fs::read_to_string(out.join("README.md")).unwrap().contains("ordeal run --plan plan.json"));
    assert!(out.join("report.html").exists());
    // The search continues from its journal. Failure rates are measured again, so the result may differ.
    let again = shrink();
    assert_eq!(code(&again), 0, "{}{}", stdout(&again), stderr(&again));
    let after = json(&out.join("plan.json"));
    assert!(is_smaller(&after), "{after}");
}

#[test]
fn an_interrupted_search_keeps_the_smallest_plan_so_far() {
    let dir = tempfile::tempdir().unwrap();
    let failing = run(dir.path(), "run", "stale-read");
    let out = dir.path().join("small");
    let mut search = ordeal(&["shrink", text(&failing), "--jobs", "1", "--out", text(&out)]);
    let mut search = search.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut printed = BufReader::new(search.stderr.take().unwrap()).lines().map(Result::unwrap);
    assert!(
        printed.by_ref().any(|line| line.contains("smaller: ") && !line.contains("final reads")),
        "a smaller plan is found"
    );
    assert!(Command::new("kill").args(["-INT", &search.id().to_string()]).status().unwrap().success());
    assert!(
        printed.any(|line| line.contains("interrupted; `ordeal shrink") && line.ends_with("` continues"))
    );
    let ended = search.wait_with_output().unwrap();
    assert_eq!(code(&ended), 3);
    assert!(stdout(&ended).contains("runs fail with `nonlinearizable`"), "{}", stdout(&ended));
    assert!(stdout(&output(&["show", text(&out)])).starts_with("INVALID"));
    assert_ne!(json(&out.join("plan.json")), json(&failing.join("plan.json")));
}

#[test]
fn unusable_input_is_refused_with_the_reason() {
    let dir = tempfile::tempdir().unwrap();
    let valid = run(dir.path(), "valid", "none");
    let failing = run(dir.path(), "failing", "stale-read");
    let moved = dir.path().join("moved");
    std::fs::create_dir(&moved).unwrap();
    for file in ["verdict.json", "history.jsonl"] {
        std::fs::copy(failing.join(file), moved.join(file)).unwrap();
    }
    let plan = std::fs::read_to_string(failing.join("plan.json")).unwrap();
    std::fs::write(moved.join("plan.json"), plan.replace("\"memory\"", "\"/nonexistent/target.toml\""))
        .unwrap();
    for (args, why) in [
        (vec!["shrink", text(&valid)], "has no violation to reproduce"),
        (vec!["shrink", text(dir.path())], "has no plan.json; name the directory of a run"),
        (vec!["shrink", text(&failing), "--anomaly", "lost"], "has no `lost`; it has: nonlinearizable"),
        (vec!["shrink", text(&failing), "--out", text(&valid)], "exists, and holds no search"),
        (vec!["shrink", text(&moved)], "/nonexistent/target.toml"),
        (vec!["repeat", "/nonexistent"], "/nonexistent"),
        (vec!["repeat", text(&failing), "--", "--out", "x"], "leave out --out"),
        (vec!["search", "register", "--target", "memory", "--", "--seed", "1"], "leave out"),
        (vec!["merge", text(&valid)], "neither a search nor an audit"),
    ] {
        let printed = output(&args);
        assert_eq!(code(&printed), 2, "{args:?}: {}", stderr(&printed));
        assert!(stderr(&printed).contains(why), "{args:?}: {}", stderr(&printed));
    }
}

#[test]
fn parts_of_a_search_are_merged() {
    let dir = tempfile::tempdir().unwrap();
    let search = |name: &str, shard: &str| {
        let out = dir.path().join(name);
        let mut args = vec![
            "search", "register", "--target", "memory", "--budget", "3s", "--jobs", "1", "--shard", shard,
        ];
        args.extend(["--out", text(&out), "--", "--bug", "stale-read"]);
        let printed = output(&args);
        assert_eq!(code(&printed), 1, "{}{}", stdout(&printed), stderr(&printed));
        assert!(stdout(&printed).contains("`nonlinearizable` in "), "{}", stdout(&printed));
        (json(&out.join("search.json"))["found"]["runs"].as_u64().unwrap(), out)
    };
    let (first, second) = (search("a", "1/3"), search("b", "2/3"));
    let printed = output(&["merge", text(&first.1), text(&second.1), text(&first.1)]);
    assert_eq!(code(&printed), 1, "{}{}", stdout(&printed), stderr(&printed));
    assert!(stdout(&printed).contains(&format!("in {} runs", first.0 + second.0)), "{}", stdout(&printed));
    assert!(stderr(&printed).contains("duplicate part 1/3"), "{}", stderr(&printed));
    assert!(stderr(&printed).contains("missing parts: 3/3"), "{}", stderr(&printed));
    // A search without `--shard` is its own only part.
    let (whole, mut contents) = (dir.path().join("whole"), json(&first.1.join("search.json")));
    contents["shard"] = Value::Null;
    std::fs::create_dir(&whole).unwrap();
    std::fs::write(whole.join("search.json"), contents.to_string()).unwrap();
    let twice = output(&["merge", text(&whole), text(&whole)]);
    assert!(stdout(&twice).contains(&format!("in {} runs;", first.0)), "{}", stdout(&twice));
    let mixed = output(&["merge", text(&whole), text(&second.1)]);
    assert_eq!(code(&mixed), 2, "{}", stdout(&mixed));
    assert!(stderr(&mixed).contains("may share runs"), "{}", stderr(&mixed));
}

#[test]
fn a_search_ends_by_shrinking_and_confirming_what_it_found() {
    let dir = tempfile::tempdir().unwrap();
    let (out, file) = (dir.path().join("search"), dir.path().join("search/search.json"));
    let search = |budget: &str| {
        let args = ["search", "register", "--target", "memory", "--jobs", "2", "--budget", budget];
        let printed = output(&[&args[..], &["--out", text(&out), "--", "--bug", "stale-read"]].concat());
        assert_eq!(code(&printed), 1, "{}{}", stdout(&printed), stderr(&printed));
        stdout(&printed)
    };
    assert!(search("1s").contains("ordeal shrink"));
    // Continues as if only the time for shrinking were left.
    let mut saved = json(&file);
    saved["seconds"] = json!(3_000);
    std::fs::write(&file, saved.to_string()).unwrap();
    let printed = search("1h");
    let shrunk = &json(&file)["explored"]["shrunk"]["nonlinearizable"];
    assert!(
        shrunk["is_confirmed"] == true && printed.contains("runs fail with `nonlinearizable`"),
        "{printed}"
    );
    let plan = json(&out.join(shrunk["run"].as_str().unwrap()).join("plan.json"));
    assert!(plan["duration_ms"].as_u64().unwrap() < 10_000, "{plan}");
}

#[test]
fn a_blind_benchmark_counts_the_runs_to_a_planted_bug() {
    let printed =
        output(&["bench", "search", "--blind", "--only-search", "--bug", "lost-write", "--runs", "3"]);
    assert!(stdout(&printed).contains("| `memory` | `lost-write` | – | – | 1 |"), "{}", stdout(&printed));
}

#[test]
fn an_audit_says_how_often_a_bug_is_caught() {
    let dir = tempfile::tempdir().unwrap();
    let audit = |shard: &str| {
        let out = dir.path().join(shard.replace('/', "-"));
        let mut args =
            vec!["audit", "memory", "--bug", "stale-read", "--all-runs", "--seed", "5", "--runs", "3"];
        args.extend(["--for", "1s", "--jobs", "2", "--shard", shard, "--out", text(&out)]);
        let printed = output(&args);
        assert_eq!(code(&printed), 0, "{}{}", stdout(&printed), stderr(&printed));
        out
    };
    let parts = ["1/2", "2/2"].map(audit);
    let printed = output(&["merge", text(&parts[0]), text(&parts[1])]);
    assert_eq!(code(&printed), 0, "{}{}", stdout(&printed), stderr(&printed));
    assert!(stdout(&printed).contains("caught in 3 of 3 runs, above 36 %"), "{}", stdout(&printed));
    assert!(stderr(&printed).is_empty(), "{}", stderr(&printed));
}

#[test]
fn a_merge_passes_only_if_it_is_complete_and_mostly_decided() {
    let dir = tempfile::tempdir().unwrap();
    for (shard, undecided, exit, words) in [
        ("1/1", 1, 0, "0 of 9 runs fail"),
        ("1/1", 400, 3, "400 more runs were undecided"),
        ("1/20", 0, 3, "missing parts: 2/20"),
        ("1/4000000000", 0, 3, "and 3999999979 more"),
    ] {
        let found = json!({"runs": 9, "failed": 0, "undecided": undecided, "violations": []});
        let part = json!({"what": "register", "shard": shard, "seconds": 1, "found": found});
        std::fs::write(dir.path().join("search.json"), part.to_string()).unwrap();
        let printed = output(&["merge", text(dir.path())]);
        let all = stdout(&printed) + &stderr(&printed);
        assert!(code(&printed) == exit && all.contains(words), "{shard}: {}: {all}", code(&printed));
    }
}

#[test]
fn a_comparison_claims_only_what_its_runs_support() {
    let dir = tempfile::tempdir().unwrap();
    let model = run(dir.path(), "model", "none");
    // Five runs: the first letters of their verdicts, their throughput in per cent, and changes of their plans.
    let build = |name: &str, verdicts: &str, percent: u64, changes: &Value| {
        for (seed, (letter, ok)) in verdicts.chars().zip([2_200, 1_500, 1_900, 1_700, 2_050]).enumerate() {
            let run = dir.path().join(name).join(seed.to_string());
            std::fs::create_dir_all(&run).unwrap();
            let [mut plan, mut verdict] = ["plan.json", "verdict.json"].map(|file| json(&model.join(file)));
            plan["seed"] = json!(seed);
            plan.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
            verdict["verdict"] =
                json!(["valid", "invalid", "unknown"].iter().find(|word| word.starts_with(letter)));
            let stats =
                verdict["findings"].as_array_mut().unwrap().iter_mut().find(|f| f["checker"] == "stats");
            stats.unwrap()["measurements"]["by_phase"]["load"]["ok"] = json!(ok * percent / 100);
            std::fs::write(run.join("plan.json"), plan.to_string()).unwrap();
            std::fs::write(run.join("verdict.json"), verdict.to_string()).unwrap();
        }
        dir.path().join(name)
    };
    let same = json!({});
    let kill = json!([{"at_ms": 1, "for_ms": 1, "fault": "kill", "args": {}}]);
    for (a, b, percent, changes, exit, words) in [
        ("iivvv", "iiivv", 100, &same, 0, "not clearly worse"),
        ("vvvvv", "iiiiv", 100, &same, 1, "worse in: decided runs with a violation."),
        ("vvvvv", "ivvvv", 100, &same, 3, "only B has violations"),
        ("vvvvv", "uuuuu", 100, &same, 3, "most runs of B"),
        ("vvvvv", "vvvvv", 75, &same, 1, "worse in: successful operations per second."),
        ("vvvvv", "vvvvv", 100, &json!({"op_timeout_ms": 50}), 2, "`op_timeout_ms` is"),
        ("vvvvv", "vvvvv", 100, &json!({"faults": kill}), 2, "different faults"),
        ("vvvvv", "vvvvv", 100, &json!({"faults": kill, "seed": 9}), 2, "different schedules"),
    ] {
        let printed =
            output(&["compare", text(&build("a", a, 100, &same)), text(&build("b", b, percent, changes))]);
        let all = stdout(&printed) + &stderr(&printed);
        assert!(code(&printed) == exit && all.contains(words), "{words}: {}: {all}", code(&printed));
    }
    // A load that was planned for 1000 s, but ended after about one.
    let stopped = build("stopped", "v", 100, &json!({"duration_ms": 1_000_000})).join("0");
    let is_planned_rate = || {
        let table = stdout(&output(&["compare", text(&stopped), text(&stopped)]));
        table.lines().find(|line| line.starts_with("successful")).unwrap().contains(" 2.2 ")
    };
    assert!(is_planned_rate());
    std::fs::copy(model.join("history.jsonl"), stopped.join("history.jsonl")).unwrap();
    assert!(!is_planned_rate());
}

#[test]
fn the_anomaly_that_ended_the_load_counts_as_one_of_the_run() {
    let dir = tempfile::tempdir().unwrap();
    let out = dir.path().join("run");
    let args = ["run", "register", "--target", "memory", "--bug", "stale-read", "--for", "60s"];
    assert_eq!(
        code(&output(&[&args[..], &["--stop-at-violation=nonlinearizable", "--out", text(&out)]].concat())),
        1
    );
    let verdict = out.join("verdict.json");
    std::fs::write(&verdict, json(&verdict).to_string().replace("nonlinearizable", "later")).unwrap();
    let printed = stderr(&output(&["shrink", text(&out), "--anomaly", "lost"]));
    assert!(printed.contains("later") && printed.ends_with(", nonlinearizable\n"), "{printed}");
}

#[test]
fn runs_end_when_their_campaign_is_killed() {
    let until = |what: &str, condition: &dyn Fn() -> bool| {
        let start = Instant::now();
        while !condition() {
            assert!(start.elapsed() < Duration::from_secs(60), "{what}");
            std::thread::sleep(Duration::from_millis(20));
        }
    };
    let dir = tempfile::tempdir().unwrap();
    let (plan, out) = (dir.path().join("plan.json"), dir.path().join("out"));
    std::fs::write(
        &plan,
        output(&["run", "register", "--target", "memory", "--for", "3m", "--dry-run"]).stdout,
    )
    .unwrap();
    let mut campaign = ordeal(&["repeat", text(&plan), "--runs", "1", "--out", text(&out)]);
    let mut campaign = campaign.stderr(Stdio::null()).spawn().unwrap();
    let run = out.join("1");
    let is_running = || {
        let processes = std::fs::read_dir("/proc").unwrap().flatten();
        let mut commands =
            processes.filter_map(|entry| std::fs::read_to_string(entry.path().join("cmdline")).ok());
        commands.any(|command| command.contains(text(&run)))
    };
    until("the run starts", &is_running);
    campaign.kill().unwrap();
    campaign.wait().unwrap();
    until("the run ends", &|| !is_running());
}

#[test]
fn summaries_for_ci_agree_with_the_exit_code() {
    let dir = tempfile::tempdir().unwrap();
    let [junit, page] = ["junit.xml", "page.md"].map(|name| dir.path().join(name));
    for (bug, exit, counts) in [
        ("stale-read", 0, r#"failures="0" errors="0""#),
        ("none", 1, r#"failures="1" errors="0""#),
        ("\u{1b}]0;title\u{7}", 2, r#"failures="0" errors="1""#),
    ] {
        let out = dir.path().join(exit.to_string());
        let mut args = vec!["run", "register", "--target", "memory", "--for", "1s", "--warmup", "200ms"];
        args.extend(["--rate", "2000", "--bug", bug, "--expect", "invalid", "--out", text(&out)]);
        let printed = output(&[&args[..], &["--junit", text(&junit), "--markdown", text(&page)]].concat());
        let xml = std::fs::read_to_string(&junit).unwrap();
        assert!(code(&printed) == exit && xml.contains(counts), "{}: {xml}", code(&printed));
        assert!(!stderr(&printed).contains(['\u{1b}', '\u{7}']), "{:?}", stderr(&printed));
    }
    assert!(std::fs::read_to_string(page).unwrap().contains("## No verdict"));
}
