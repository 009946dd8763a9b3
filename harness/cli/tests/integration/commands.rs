//! Tests the commands as a user types them: exit codes, output on the right stream, and files.
//!
//! Most tests use the in-memory target, some need real nodes. None depends on the speed of the machine: a slow one may
//! make a run vacuous, but never invalid.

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
fn malformed_histories_are_errors_with_their_line_never_a_verdict() {
    let dir = tempfile::tempdir().unwrap();
    let good = r#"{"index":0,"time":1,"process":0,"type":"invoke","f":"read","value":null,"key":1}"#;
    let cases: &[(&str, Vec<u8>, &str)] = &[
        ("garbage", b"nonsense\n".to_vec(), "line 1"),
        ("second", format!("{good}\n{{\"index\":1}}\n").into_bytes(), "line 2"),
        ("binary", [good.as_bytes(), b"\n\xff\xfe\n"].concat(), "line 2: not UTF-8"),
        ("middle", [good.as_bytes(), b"\n\xff\n", good.as_bytes()].concat(), "line 2: not UTF-8"),
        ("deep", format!("{good}\n{}\n", "[".repeat(100_000)).into_bytes(), "line 2"),
    ];
    for (name, bytes, expected) in cases {
        let path = dir.path().join(name);
        std::fs::write(&path, bytes).unwrap();
        let printed = output(&["check", path.to_str().unwrap(), "--model", "versioned-register"]);
        assert_eq!(code(&printed), 2, "{name}: {}", stderr(&printed));
        assert!(stderr(&printed).contains(expected), "{name}: {}", stderr(&printed));
    }
    // Truncated in the middle of a character.
    let cut = dir.path().join("cut");
    std::fs::write(&cut, [good.as_bytes(), b"\n{\"index\":1,\"error\":\"\xe2\x82"].concat()).unwrap();
    let printed = output(&["check", cut.to_str().unwrap(), "--model", "register"]);
    assert_eq!(code(&printed), 3, "{}{}", stdout(&printed), stderr(&printed));
    // `--order` never overwrites a file.
    let whole = dir.path().join("whole");
    std::fs::write(&whole, good.to_owned() + "\n").unwrap();
    let (path, before) = (whole.to_str().unwrap(), std::fs::read(&whole).unwrap());
    let printed = output(&["check", path, "--model", "register", "--order", path]);
    assert_eq!(code(&printed), 2, "{}", stderr(&printed));
    assert_eq!(std::fs::read(&whole).unwrap(), before);
    // Nor does it leave one if the history is malformed.
    let (malformed, order) = (dir.path().join("malformed"), dir.path().join("order"));
    std::fs::write(&malformed, format!("{good}\nnot JSON\n{good}\n")).unwrap();
    let [from, to] = [&malformed, &order].map(|path| path.to_str().unwrap());
    let printed = output(&["check", from, "--model", "register", "--order", to]);
    assert_eq!((code(&printed), order.exists()), (2, false), "{}", stderr(&printed));
    let full = std::fs::OpenOptions::new().write(true).open("/dev/full").unwrap();
    let untold = ordeal(&["check", path, "--model", "register"]).stdout(full).output().unwrap();
    assert_eq!(code(&untold), 4, "{}", stderr(&untold));
    let empty = dir.path().join("empty");
    std::fs::write(&empty, "").unwrap();
    let printed = output(&["check", empty.to_str().unwrap(), "--model", "register"]);
    assert_eq!(code(&printed), 3, "nothing was judged: {}", stdout(&printed));
    let unmatched = dir.path().join("unmatched");
    std::fs::write(&unmatched, good.replace("invoke", "ok") + "\n").unwrap();
    let printed = output(&["check", unmatched.to_str().unwrap(), "--model", "register"]);
    assert_eq!(code(&printed), 2, "no history at all: {}", stdout(&printed));
    assert!(stderr(&printed).contains("line 1: process 0 completed an operation it never invoked"));
}

/// Runs `check` with a text on standard input.
fn check_input(text: &str, more: &[&str]) -> Output {
    let mut args = vec!["check", "-"];
    args.extend(more);
    let mut child =
        ordeal(&args).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    // A command that rejects its arguments does not read its input.
    let _ = std::io::Write::write_all(&mut child.stdin.take().unwrap(), text.as_bytes());
    child.wait_with_output().unwrap()
}

const STALE_EDN: &str = "{:process 0, :type :invoke, :f :write, :value 1}
{:process 0, :type :ok, :f :write, :value 1}
{:process 1, :type :invoke, :f :write, :value 2}
{:process 1, :type :ok, :f :write, :value 2}
{:process 0, :type :invoke, :f :read, :value nil}
{:process 0, :type :ok, :f :read, :value 1}
";

#[test]
fn histories_of_other_tools_are_judged_and_their_operations_cited() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("history.edn");
    std::fs::write(&file, STALE_EDN).unwrap();
    let printed = output(&["check", file.to_str().unwrap(), "--model", "register", "--timing"]);
    assert_eq!(code(&printed), 1, "{}{}", stdout(&printed), stderr(&printed));
    let text = stdout(&printed);
    assert!(text.contains("3 operations: 3 ok, 0 failed, 0 unknown"), "{text}");
    assert!(text.contains("client 0  invoke read") && text.contains("parse_ms"), "{text}");
    // The same from standard input, which cannot be read twice.
    let printed = check_input(STALE_EDN, &["--model", "cas-register", "--json", "--timing"]);
    assert_eq!(code(&printed), 1, "{}{}", stdout(&printed), stderr(&printed));
    let judged: Value = serde_json::from_str(&stdout(&printed)).unwrap();
    assert_eq!(judged["verdict"], "invalid");
    assert!(judged["timing"]["judge_ms"].is_number(), "{judged}");
    let cut = &STALE_EDN[..STALE_EDN.len() - 60];
    let printed = check_input(cut, &["--model", "register"]);
    assert_eq!(code(&printed), 0, "{}{}", stdout(&printed), stderr(&printed));
    assert!(stdout(&printed).contains("last line was cut off"), "{}", stdout(&printed));
}

#[test]
fn a_model_is_only_required_if_the_file_does_not_imply_it() {
    let rows = "{\"p\":0,\"f\":\"w\",\"k\":0,\"a\":1,\"b\":0,\"call\":0,\"ret\":1,\"st\":\"ok\"}\n\
                {\"p\":0,\"f\":\"r\",\"k\":0,\"a\":0,\"b\":0,\"out\":1,\"call\":2,\"ret\":3,\"st\":\"ok\"}\n";
    let printed = check_input(rows, &[]);
    assert_eq!(code(&printed), 0, "{}{}", stdout(&printed), stderr(&printed));
    assert!(stdout(&printed).contains("linearizable(register)"), "{}", stdout(&printed));
    for (text, more, expected) in [
        (STALE_EDN, &[][..], "needs --model"),
        (STALE_EDN, &["--model", "nonsense"], "there are: register"),
        (STALE_EDN, &["--model", "register", "--format", "nonsense"], "jepsen-edn"),
        (STALE_EDN, &["--model", "register", "--format", "fastlin"], "line 1"),
        (STALE_EDN, &["--model", "register", "--initial", "{"], "expected JSON"),
        (STALE_EDN, &["--model", "register", "--memory-limit", "2"], "2GB"),
        (STALE_EDN, &["--model", "register", "--level", "serializable"], "for list-append, rw-register"),
        (STALE_EDN, &["--model", "rw-register", "--level", "nonsense"], "strict-serializable"),
        (STALE_EDN, &["--model", "counter", "--initial", "[1]"], "a counter starts with a whole number"),
        (STALE_EDN, &["--workload", "register", "--strict"], "the checkers of `register`"),
        (STALE_EDN, &["--model", "register", "--independent"], "line 1: expected a value [key value]"),
        ("x\ny", &["--model", "register"], "line 1: unknown format"),
    ] {
        let printed = check_input(text, more);
        assert_eq!(code(&printed), 2, "{more:?}: {}{}", stdout(&printed), stderr(&printed));
        assert!(stderr(&printed).contains(expected), "{more:?}: {}", stderr(&printed));
    }
}

#[test]
fn a_check_that_reaches_a_limit_is_undecided() {
    let invoke = |n: u64| format!("{{:process {n} :type :invoke :f :write :value {}}}\n", n % 7);
    let text: String = (0..40).map(invoke).chain([STALE_EDN.replace(":process ", ":process 9")]).collect();
    let printed =
        check_input(&text, &["--model", "register", "--memory-limit", "1KB", "--time-limit", "10s"]);
    assert_eq!(code(&printed), 3, "{}{}", stdout(&printed), stderr(&printed));
}

#[test]
fn a_history_cut_at_any_byte_can_still_be_judged() {
    let dir = tempfile::tempdir().unwrap();
    let (run, _) = memory_run(dir.path(), &[]);
    let whole = std::fs::read(run.join("history.jsonl")).unwrap();
    for cut in [1, 17, whole.len() / 3, whole.len() / 2, whole.len() - 5] {
        std::fs::write(run.join("history.jsonl"), &whole[..cut]).unwrap();
        let printed = output(&["check", run.to_str().unwrap()]);
        assert_eq!(code(&printed), 3, "cut short is undecided: {}{}", stdout(&printed), stderr(&printed));
        assert!(stdout(&printed).contains("cut"), "{}", stdout(&printed));
    }
}

#[test]
fn lists_and_help_go_to_standard_output() {
    for (args, expected) in [
        (vec!["list"], "quorum-reads-writes --bug w-1"),
        (vec!["list", "bugs"], "    --faults partition,kill,pause"),
        (vec!["list", "faults"], "partition"),
        (vec!["list", "violations"], "--violation token-regression"),
        (vec!["--help"], "Exit codes"),
        (vec!["--version"], "ordeal"),
        (vec!["run", "--help"], "--faults"),
    ] {
        let printed = output(&args);
        assert_eq!(code(&printed), 0, "{args:?}");
        assert!(stdout(&printed).contains(expected), "{args:?}: {}", stdout(&printed));
    }
}

#[test]
fn a_history_of_another_tool_gets_a_report_and_can_be_exported() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("history.edn");
    let name = file.to_str().unwrap();
    let made = output(&[
        "generate",
        "register",
        "-n",
        "300",
        "--violation",
        "stale-read",
        "--format",
        "edn",
        "-o",
        name,
    ]);
    assert_eq!(code(&made), 0, "{}", stderr(&made));
    let reported = output(&["report", name, "--model", "register", "--initial", "0"]);
    assert_eq!(code(&reported), 1, "{}", stderr(&reported));
    let page = std::fs::read_to_string(dir.path().join("history.edn.html")).unwrap();
    assert!(page.contains("INVALID") && page.contains("class=\"box impossible\""), "{page}");
    // The export can be read, and gives the same history.
    let exported = dir.path().join("again.edn");
    std::fs::write(&exported, output(&["export", name, "--format", "edn"]).stdout).unwrap();
    let [first, again] =
        [name, exported.to_str().unwrap()].map(|file| output(&["export", file, "--format", "csv"]));
    assert_eq!(stdout(&first), stdout(&again));
    assert_eq!(stdout(&first).lines().next(), Some("index,time_ns,process,node,type,f,key,value,error"));
    assert!(stdout(&first).lines().count() > 500);
}

#[test]
fn lists_can_be_read_by_programs() {
    let all: Value = serde_json::from_str(&stdout(&output(&["list", "--json"]))).unwrap();
    for what in ["targets", "workloads", "faults", "checkers", "bugs", "violations"] {
        let text = stdout(&output(&["list", what]));
        let one: Value = serde_json::from_str(&stdout(&output(&["list", what, "--json"]))).unwrap();
        assert_eq!(one[what], all[what]);
        let entries = one[what].as_array().unwrap();
        assert!(entries.len() > 9, "{what}: {entries:?}");
        for entry in entries {
            for field in ["name", "about"] {
                assert!(text.contains(entry[field].as_str().unwrap()), "{what}: {entry}");
            }
        }
    }
}

#[test]
fn simulated_histories_get_the_expected_verdict() {
    let dir = tempfile::tempdir().unwrap();
    let file = |name: &str| dir.path().join(name).to_str().unwrap().to_owned();
    let generate = |more: &[&str]| {
        let mut args = vec!["generate", "register", "-n", "300", "--clients", "4", "--seed", "5"];
        args.extend(more);
        output(&args)
    };
    let (valid, invalid) = (file("valid.jsonl"), file("invalid.jsonl"));
    let printed = generate(&["-o", &valid]);
    assert_eq!((code(&printed), stdout(&printed), stderr(&printed)), (0, String::new(), String::new()));
    assert_eq!(stdout(&generate(&[])), std::fs::read_to_string(&valid).unwrap(), "the same seed");
    assert_eq!(code(&output(&["check", &valid, "--model", "register"])), 0);
    let printed = generate(&["--violation", "stale-read", "-o", &invalid]);
    assert!(stderr(&printed).contains("planted stale-read: operation"), "{}", stderr(&printed));
    let judged = stdout(&output(&["check", &invalid, "--model", "register", "--json"]));
    let judged: Value = serde_json::from_str(&judged).unwrap();
    // The finding cites the invocation of the changed operation.
    let planted = stderr(&printed).rsplit_once("events ").unwrap().1.to_owned();
    let changed = planted.split(',').next().unwrap();
    let cited = judged["findings"][0]["anomalies"][0]["events"].to_string();
    let cited: Vec<&str> = cited.trim_matches(['[', ']']).split(',').collect();
    assert!(cited.contains(&changed), "{changed}: {cited:?}");
    // Nothing is ever overwritten.
    let before = std::fs::read(&valid).unwrap();
    assert_eq!(code(&generate(&["--violation", "stale-read", "-o", &valid])), 2);
    assert_eq!(std::fs::read(&valid).unwrap(), before);
}

#[test]
fn histories_are_written_in_formats_of_other_tools() {
    let dir = tempfile::tempdir().unwrap();
    let printed = |args: &[&str]| {
        let printed = output(&[&["generate"], args].concat());
        assert_eq!(code(&printed), 0, "{args:?}: {}", stderr(&printed));
        stdout(&printed)
    };
    let intervals = printed(&["--suite", "R-1k-c10", "--format", "intervals"]);
    assert_eq!(
        intervals.lines().next().unwrap(),
        r#"{"p":6,"f":"r","k":0,"a":0,"b":0,"out":2,"call":0,"ret":19,"st":"ok"}"#
    );
    assert_eq!(intervals.lines().count(), 1_000);
    let edn = printed(&["list-append", "-n", "50", "--format", "edn"]);
    assert!(edn.starts_with("{:index 0, :time "), "{edn}");
    assert!(edn.contains(":type :invoke, :process ") && edn.contains("[:append 0 1]"), "{edn}");
    let keyed = printed(&["register", "-n", "50", "--keys", "3", "--format", "edn"]);
    assert!(keyed.contains(":f :read, :value [2 nil]}"), "{keyed}");
    let packed = dir.path().join("history.jsonl.gz");
    printed(&["stack", "-n", "50", "-o", packed.to_str().unwrap()]);
    let unpacked = flate2::read::GzDecoder::new(std::fs::File::open(packed).unwrap());
    assert_eq!(std::io::read_to_string(unpacked).unwrap(), printed(&["stack", "-n", "50"]));
}

#[test]
fn checkers_are_measured_row_by_row() {
    let rows = ["bench", "checkers", "--rows", "C-1k-c10-i0*,Q-1k*"];
    let printed = output(&rows);
    let table = stdout(&printed);
    let lines: Vec<&str> = table.lines().collect();
    assert!(lines[0].starts_with("row ") && lines[1].starts_with("C-1k-c10-i0 "), "{table}");
    assert_eq!(lines.len(), 5, "{table}");
    assert!(lines[4].contains("0 wrong"), "{table}");
    let json = stdout(&output(&[&rows[..], &["--json"]].concat()));
    let measured: Value = serde_json::from_str(&json).unwrap();
    assert_eq!(
        (measured[0]["verdict"].as_str(), measured[0]["operations"].as_u64()),
        (Some("valid"), Some(1_000))
    );
    assert!(measured[0]["peak_bytes"].as_u64().unwrap() > 1 << 20, "{json}");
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
