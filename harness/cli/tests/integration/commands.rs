//! Tests the commands as a user types them: exit codes, output on the right stream, and files.
//!
//! Most tests use the in-memory target, some need real nodes. None depends on the speed of the machine: a slow one may
//! make a run vacuous, but never invalid.

mod histories;

use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::sync::mpsc::RecvTimeoutError;
use std::time::{Duration, Instant};

use serde_json::Value;

use crate::common::{need_sandbox, ordeal, output, stderr, stdout};

fn code(output: &Output) -> i32 {
    output.status.code().unwrap_or(-1)
}

/// Briefly runs the memory target with further arguments. Returns the run directory and the output.
fn memory_run(dir: &Path, more: &[&str]) -> (PathBuf, Output) {
    let out = dir.join("run");
    let mut args = vec!["run", "register", "--target", "memory", "--for", "500ms", "--warmup", "200ms"];
    args.extend(["--rate", "2000", "--seed", "7", "--out", out.to_str().unwrap()]);
    args.extend(more);
    let output = output(&args);
    (out, output)
}

fn wait_for(what: &str, condition: impl Fn() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(60);
    while !condition() {
        assert!(Instant::now() < deadline, "timed out waiting for {what}");
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// The processes whose command line mentions the directory.
fn survivors(dir: &Path) -> usize {
    let named = |pid: &Path| {
        let line = std::fs::read(pid.join("cmdline")).unwrap_or_default();
        String::from_utf8_lossy(&line).contains(dir.to_str().unwrap())
    };
    std::fs::read_dir("/proc").unwrap().flatten().filter(|e| named(&e.path())).count()
}

#[test]
fn a_correct_system_is_valid_and_can_be_checked_again() {
    let dir = tempfile::tempdir().unwrap();
    let (run, ran) = memory_run(dir.path(), &[]);
    assert_eq!(code(&ran), 0, "{}{}", stdout(&ran), stderr(&ran));
    assert!(stdout(&ran).starts_with("VALID"), "{}", stdout(&ran));
    for file in ["plan.json", "history.jsonl", "verdict.json", "ordeal.log", "report.html"] {
        assert!(run.join(file).exists(), "{file}");
    }
    let verdict = std::fs::read_to_string(run.join("verdict.json")).unwrap();
    assert_eq!(code(&output(&["check", run.to_str().unwrap()])), 0);
    assert_eq!(std::fs::read_to_string(run.join("verdict.json")).unwrap(), verdict, "the same verdict");
    assert!(stdout(&output(&["show", run.to_str().unwrap()])).starts_with("VALID"));
    let history = stdout(&output(&["show", run.to_str().unwrap(), "--history", "--key", "3"]));
    let some = stdout(&output(&["show", run.to_str().unwrap(), "--key", "3", "--type", "ok"]));
    assert!(!some.is_empty() && some.lines().count() < history.lines().count());
    assert!(history.contains(" 3 ") && !history.contains(" read 4 "), "{history}");
    let none = output(&["show", run.to_str().unwrap(), "--history", "--key", "nokey"]);
    assert!(stderr(&none).contains("no operation matches"), "{}", stderr(&none));
    assert!(!dir.path().join("latest").exists(), "`latest` is only created in the default directory");
}

#[test]
fn a_verdict_is_written_as_text_json_junit_and_markdown() {
    let dir = tempfile::tempdir().unwrap();
    let file = |name: &str| dir.path().join(name).to_str().unwrap().to_owned();
    let (junit, page) = (file("junit.xml"), file("page.md"));
    let more = ["--bug", "stale-read", "--json", "--junit", &junit, "--markdown", &page];
    let (run, ran) = memory_run(dir.path(), &more);
    assert_eq!(code(&ran), 1, "{}{}", stdout(&ran), stderr(&ran));
    let verdict: Value = serde_json::from_slice(&ran.stdout).unwrap();
    assert_eq!(verdict["verdict"], "invalid");
    let junit_of_run = std::fs::read_to_string(&junit).unwrap();
    assert!(junit_of_run.contains("<failure type=\"invalid\""), "{junit_of_run}");
    let again = output(&["check", run.to_str().unwrap(), "--markdown", &page]);
    let printed = stdout(&again);
    // The verdict comes last, and before it the violation in a sentence.
    let end: Vec<&str> = printed.lines().rev().take(6).collect();
    assert!(end[0].starts_with("INVALID  register on memory"), "{printed}");
    let why: String = verdict["headline"].as_str().unwrap().chars().take(20).collect();
    assert!(end.iter().any(|line| line.starts_with(&format!("  {why}"))), "{printed}");
    let page = std::fs::read_to_string(&page).unwrap();
    assert_eq!(page.matches("## INVALID: ` register on memory --bug stale-read").count(), 2, "{page}");
    let shown = output(&["show", run.to_str().unwrap(), "--json"]);
    assert_eq!(serde_json::from_slice::<Value>(&shown.stdout).unwrap()["verdict"], "invalid");
}

#[test]
fn an_audit_finds_planted_bugs_and_can_be_continued() {
    let dir = tempfile::tempdir().unwrap();
    let (audit, file) = (dir.path().join("audit"), dir.path().join("record.md"));
    let junit = dir.path().join("junit.xml");
    std::fs::write(&file, "above\n<!-- audit: begin -->\n<!-- audit: end -->\nbelow\n").unwrap();
    let args = |duration| {
        let (audit, file) = (audit.to_str().unwrap(), file.to_str().unwrap());
        let args = ["audit", "memory", "--for", duration, "--runs", "2", "--jobs", "2", "--out", audit];
        output(&[&args[..], &["--table", file, "--junit", junit.to_str().unwrap()]].concat())
    };
    let first = args("1s");
    assert_eq!(code(&first), 0, "{}{}", stdout(&first), stderr(&first));
    assert!(stderr(&first).contains("memory with stale-read, seed 1: caught after"), "{}", stderr(&first));
    let tests = std::fs::read_to_string(&junit).unwrap();
    assert!(
        tests.contains("<testcase classname=\"ordeal audit\" name=\"memory with stale-read\"/>"),
        "{tests}"
    );
    let record = std::fs::read_to_string(&file).unwrap();
    assert!(record.starts_with("above\n") && record.ends_with("\nbelow\n"), "{record}");
    assert!(record.contains("| `memory` | `stale-read` | `none` | caught | `nonlinearizable`"), "{record}");
    let runs = || std::fs::read_dir(&audit).unwrap().count();
    let before = runs();
    let again = args("1s");
    assert_eq!((code(&again), stdout(&again), runs()), (code(&first), stdout(&first), before));
    let other = args("600ms");
    assert_eq!(code(&other), 2);
    assert!(stderr(&other).contains("runs of other settings"), "{}", stderr(&other));
    let out = ["audit", "memory", "--for", "500ms", "--faults", "none", "--out", audit.to_str().unwrap()];
    assert_eq!(code(&output(&out)), 2, "the faults are part of the audit's settings");
    let settings = std::fs::read_to_string(audit.join("audit.json")).unwrap();
    std::fs::write(audit.join("audit.json"), settings.replace("\"build\":\"", "\"build\":\"other")).unwrap();
    let other = args("1s");
    assert_eq!(code(&other), 2);
    assert!(stderr(&other).contains("runs of another build"), "{}", stderr(&other));
    for (wrong, reason) in [
        (&["audit", "nobody"][..], "there is no target `nobody`"),
        (&["audit", "memory", "--bug", "none"], "has a bug `none`"),
        (&["audit", "memory", "--table", "/dev/null"], "has no lines"),
    ] {
        let refused = output(wrong);
        assert_eq!(code(&refused), 2, "{wrong:?}");
        assert!(stderr(&refused).contains(reason), "{}", stderr(&refused));
    }
}

#[test]
fn a_node_that_is_short_of_memory_ends_without_a_panic() {
    let dir = tempfile::tempdir().unwrap();
    let mut ended_early = 0;
    for mb in (16..).step_by(2) {
        let node = "ulimit -v $1; shift; exec \"$@\"";
        let mut command = Command::new("sh");
        command.args(["-c", node, "sh", &(mb * 1024).to_string(), env!("CARGO_BIN_EXE_ordeal"), "node"]);
        command.args(["quorum-reads-writes", "--id", "n1", "--listen", "127.0.0.1:0", "--peers"]);
        command.args(["n1=127.0.0.1:1", "--data-dir", dir.path().to_str().unwrap()]);
        let mut child = command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
        let (say, printed) = std::sync::mpsc::channel();
        let stderr = BufReader::new(child.stderr.take().unwrap());
        std::thread::spawn(move || stderr.lines().map_while(Result::ok).try_for_each(|line| say.send(line)));
        let mut serves = false;
        while !serves {
            match printed.recv_timeout(Duration::from_secs(60)) {
                Ok(line) => {
                    assert!(!line.contains("panicked"), "with {mb} MB: {line}");
                    serves = line.contains("serving");
                }
                Err(RecvTimeoutError::Disconnected) => break,
                Err(RecvTimeoutError::Timeout) => panic!("with {mb} MB it neither serves nor ends"),
            }
        }
        child.kill().unwrap();
        child.wait().unwrap();
        if serves {
            break;
        }
        ended_early += 1;
    }
    assert!(ended_early > 0, "even the lowest limit was enough");
}

#[test]
fn runs_without_a_named_directory_are_found_under_results() {
    let dir = tempfile::tempdir().unwrap();
    let args = ["run", "register", "--target", "memory", "--for", "1s", "--warmup", "100ms", "--seed", "7"];
    for _ in 0..2 {
        let ran = ordeal(&args).current_dir(dir.path()).output().unwrap();
        assert_eq!(code(&ran), 0, "{}", stderr(&ran));
    }
    let runs = dir.path().join("results/memory-register");
    assert_eq!(std::fs::read_dir(&runs).unwrap().count(), 3, "two runs and `latest`");
    assert!(runs.join("latest").join("verdict.json").exists());
}

#[test]
fn a_broken_system_is_a_violation_that_names_its_operations() {
    for bug in ["stale-read", "lost-write"] {
        let dir = tempfile::tempdir().unwrap();
        let (run, ran) = memory_run(dir.path(), &["--bug", bug]);
        assert_eq!(code(&ran), 1, "{bug}: {}", stdout(&ran));
        assert!(stdout(&ran).contains("nonlinearizable"), "{}", stdout(&ran));
        assert_eq!(code(&output(&["check", run.to_str().unwrap(), "--expect", "invalid"])), 0);
        let json = stdout(&output(&["check", run.to_str().unwrap(), "--json"]));
        let judged: Value = serde_json::from_str(&json).unwrap();
        assert_eq!(judged["verdict"], "invalid");
        let anomalies =
            judged["findings"].as_array().unwrap().iter().filter_map(|f| f["anomalies"].as_array());
        let cited = anomalies.flatten().any(|a| a["events"].as_array().is_some_and(|e| !e.is_empty()));
        assert!(cited, "{json}");
    }
}

#[test]
fn expecting_a_violation_that_is_not_there_fails() {
    let dir = tempfile::tempdir().unwrap();
    assert_eq!(code(&memory_run(dir.path(), &["--expect", "invalid"]).1), 1);
}

#[test]
fn a_plan_repeats_a_run_and_a_dry_run_does_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let (run, _) = memory_run(dir.path(), &[]);
    let plan = run.join("plan.json");
    let again = dir.path().join("again");
    let args = ["run", "--plan", plan.to_str().unwrap(), "--out", again.to_str().unwrap()];
    assert_eq!(code(&output(&args)), 0);
    let read = |path: PathBuf| std::fs::read_to_string(path).unwrap();
    assert_eq!(read(plan), read(again.join("plan.json")));
    let dry = output(&["run", "patients", "--seed", "3", "--dry-run"]);
    assert_eq!(code(&dry), 0);
    let plan: Value = serde_json::from_str(&stdout(&dry)).unwrap();
    assert_eq!((plan["nodes"].as_u64(), plan["target"].as_str()), (Some(5), Some("quorum-reads-writes")));
    assert!(!plan["faults"].as_array().unwrap().is_empty());
}

#[test]
fn usage_errors_exit_with_2_and_say_what_is_expected() {
    let cases: &[(&[&str], &str)] = &[
        (&["run"], "required"),
        (&["run", "nonsense"], "patients"),
        (&["run", "patients", "--target", "nonsense"], "etcd"),
        (&["run", "patients", "--target", "etcd"], "register"),
        (&["run", "patients", "--bug", "nonsense"], "w-1"),
        (&["run", "patients", "--faults", "nonsense"], "partition"),
        (&["run", "patients", "--for", "20x"], "duration"),
        (&["run", "patient"], "did you mean `patients`?"),
        (&["run", "patients", "--nemesis", "partitions"], "did you mean `partition`?"),
        (&["run", "--target", "quorum-reads-writes", "--load", " "], "the command is empty"),
        (&["run", "patients", "--rate", "0"], "max"),
        (&["run", "patients", "--nodes", "0"], "1..=100"),
        (&["run", "patients", "-o", "nonsense=1"], "read-quorum"),
        (&["run", "patients", "-o", "read-quorum"], "NAME=VALUE"),
        (&["run", "register", "--target", "memory", "--faults", "kill"], "no processes"),
        (&["run", "register", "--target", "memory", "--pcap", "x.pcap"], "no network"),
        (&["run", "patients", "--pcap", "/proc/version"], "exists already"),
        (&["run", "register", "--target", "etcd", "--binary", "/nonexistent/etcd"], "etcd"),
        (&["run", "--plan", "/nonexistent/plan.json"], "plan.json"),
        (&["check", "/nonexistent"], "/nonexistent"),
        (&["check", "/", "--model", "register"], "--model"),
        (&["show", "/nonexistent"], "/nonexistent"),
        (&["node", "nonsense"], "quorum-reads-writes"),
        (&["generate"], "required"),
        (&["generate", "nonsense"], "rw-register"),
        (&["generate", "lock", "--violation", "nonsense"], "double-grant"),
        (&["generate", "lock", "--violation", "reorder"], "double-grant"),
        (&["generate", "queue", "-n", "2", "--violation", "reorder"], "fits nowhere"),
        (&["generate", "queue", "--open", "2"], "0% to 100%"),
        (&["generate", "queue", "--clients", "0"], "from 1 to"),
        (&["generate", "kv", "--format", "intervals"], "no words"),
        (&["generate", "--suite", "R-1"], "no row `R-1`"),
        (&["generate", "queue", "-o", "/proc/version"], "/proc/version"),
        (&["bench", "checkers", "--rows", "nonsense"], "no row"),
        (&["nonsense"], "there are: run"),
        (&["rnu", "patients"], "did you mean `run`?"),
        (&["run", "patients", "--bug", "w1"], "did you mean `w-1`?"),
        (&["run", "patients", "-o", "read-quorm=3"], "did you mean `read-quorum`?"),
    ];
    for (args, expected) in cases {
        let printed = output(args);
        assert_eq!(code(&printed), 2, "{args:?}: {}", stderr(&printed));
        assert!(stderr(&printed).contains(expected), "{args:?}: {}", stderr(&printed));
        assert_eq!(stdout(&printed), "", "{args:?}: errors go to standard error");
    }
}

#[test]
fn an_existing_run_directory_is_never_touched() {
    let dir = tempfile::tempdir().unwrap();
    let (run, _) = memory_run(dir.path(), &[]);
    let before = std::fs::read(run.join("history.jsonl")).unwrap();
    let (_, again) = memory_run(dir.path(), &[]);
    assert_eq!(code(&again), 2);
    assert_eq!(std::fs::read(run.join("history.jsonl")).unwrap(), before);
}

#[test]
fn faults_affect_real_nodes_and_no_process_is_left() {
    need_sandbox();
    let dir = tempfile::tempdir().unwrap();
    let out = dir.path().join("run");
    let args = ["run", "patients", "--for", "6s", "--seed", "5", "--out", out.to_str().unwrap()];
    let ran = output(&args);
    assert_eq!(code(&ran), 0, "{}{}", stdout(&ran), stderr(&ran));
    assert_eq!(survivors(&out), 0);
    let history = std::fs::read_to_string(out.join("history.jsonl")).unwrap();
    for fault in ["kill", "pause", "partition"] {
        let injected = history.lines().any(|line| {
            line.contains("\"inject\"")
                && line.contains(&format!("\"fault\":\"{fault}\""))
                && line.contains("\"proved\":true")
        });
        assert!(injected, "{fault} takes effect");
    }
}

#[test]
fn a_system_described_by_a_manifest_can_be_tested() {
    need_sandbox();
    let dir = tempfile::tempdir().unwrap();
    let manifest = dir.path().join("clinic.toml");
    let program = env!("CARGO_BIN_EXE_ordeal");
    let text = format!(
        r#"
        name = "clinic"
        workload = "patients"
        program = "{program}"
        args = ["node", "quorum-reads-writes", "--id", "{{id}}", "--listen", "{{ip}}:8080",
                "--peers", "{{peers}}", "--data-dir", "{{data_dir}}"]
        peer = "{{id}}={{ip}}:8080"
        port = 8080
        ready = "/health"
        "#
    );
    std::fs::write(&manifest, text).unwrap();
    let out = dir.path().join("run");
    let (manifest, out) = (manifest.to_str().unwrap(), out.to_str().unwrap());
    let args = [
        "run",
        "patients",
        "--target",
        manifest,
        "--faults",
        "kill(n2) at 1s for 1s",
        "--for",
        "4s",
        "--out",
        out,
    ];
    let ran = output(&args);
    assert_eq!(code(&ran), 0, "{}{}", stdout(&ran), stderr(&ran));
    assert!(stdout(&ran).contains("3 nodes"), "{}", stdout(&ran));
    let broken = output(&["run", "patients", "--target", "/nonexistent/clinic.toml"]);
    assert_eq!(code(&broken), 2, "{}", stderr(&broken));
}

/// Starts a long run with real nodes, and waits until the load has begun.
fn long_run(out: &Path) -> Child {
    let args = ["run", "patients", "--for", "10m", "--seed", "5", "--out", out.to_str().unwrap()];
    let run = ordeal(&args).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    wait_for("the load", || {
        std::fs::read_to_string(out.join("history.jsonl")).is_ok_and(|h| h.contains("\"value\":\"load\""))
    });
    run
}

#[test]
fn a_killed_harness_leaves_no_process_and_a_usable_history() {
    need_sandbox();
    let dir = tempfile::tempdir().unwrap();
    let out = dir.path().join("run");
    let mut run = long_run(&out);
    run.kill().unwrap();
    run.wait().unwrap();
    wait_for("every process to be gone", || survivors(&out) == 0);
    let printed = output(&["check", out.to_str().unwrap()]);
    assert_eq!(code(&printed), 3, "{}{}", stdout(&printed), stderr(&printed));
    assert!(stdout(&printed).contains("cut short"), "{}", stdout(&printed));
}

#[test]
fn a_signal_ends_a_run_gracefully() {
    need_sandbox();
    for signal in ["-INT", "-TERM"] {
        let dir = tempfile::tempdir().unwrap();
        let out = dir.path().join("run");
        let run = long_run(&out);
        let sent = Command::new("kill").args([signal, &run.id().to_string()]).status().unwrap();
        assert!(sent.success());
        let printed = run.wait_with_output().unwrap();
        assert_eq!(code(&printed), 3, "{}{}", stdout(&printed), stderr(&printed));
        assert!(stdout(&printed).contains("interrupted"), "{}", stdout(&printed));
        assert_eq!(survivors(&out), 0);
    }
}
