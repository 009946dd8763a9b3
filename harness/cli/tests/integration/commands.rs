//! Tests the commands as a user types them: exit codes, output on the right stream, and files.
//!
//! Most tests use the in-memory target, some need real nodes. None depends on the speed of the machine: a slow one may
//! make a run vacuous, but never invalid.

mod evidence;
mod hints;
mod histories;
mod show;

use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::RecvTimeoutError;
use std::time::Duration;

use crate::common::{Folder, Printed, call, is_in_use, need_sandbox, wait_for};

/// Briefly runs the memory target into `run`, with further arguments.
fn memory_run(dir: &Folder, more: &str) -> Printed {
    dir.call(&format!(
        "run register --target memory --for 500ms --warmup 200ms --rate 2000 --seed 7 --out run {more}"
    ))
}

#[test]
fn a_correct_system_is_valid_and_can_be_checked_again() {
    let dir = Folder::new();
    memory_run(&dir, "").exits(0).begins("VALID");
    for file in ["plan.json", "history.jsonl", "verdict.json", "ordeal.log", "report.html"] {
        assert!(dir.path("run").join(file).exists(), "{file}");
    }
    let verdict = dir.read("run/verdict.json");
    dir.call("check run").exits(0);
    assert_eq!(dir.read("run/verdict.json"), verdict, "the same verdict");
    dir.call("show run").begins("VALID");
    let history = dir.call("show run --history --key 3").stdout;
    let some = dir.call("show run --key 3 --type ok").stdout;
    assert!(!some.is_empty() && some.lines().count() < history.lines().count());
    assert!(history.contains(" 3 ") && !history.contains(" read 4 "), "{history}");
    dir.call("show run --history --key nokey").logs("no operation matches");
    assert!(!dir.path("latest").exists(), "`latest` is only created in the default directory");
}

#[test]
fn a_verdict_is_written_as_text_json_junit_and_markdown() {
    let dir = Folder::new();
    let verdict =
        memory_run(&dir, "--bug stale-read --json --junit junit.xml --markdown page.md").exits(1).json();
    assert_eq!(verdict["verdict"], "invalid");
    let junit = dir.read("junit.xml");
    assert!(junit.contains("<failure type=\"invalid\""), "{junit}");
    let printed = dir.call("check run --markdown page.md").stdout;
    // The verdict comes last, and before it the violation in a sentence.
    let end: Vec<&str> = printed.lines().rev().take(6).collect();
    assert!(end[0].starts_with("INVALID  register on memory"), "{printed}");
    let why: String = verdict["headline"].as_str().unwrap().chars().take(20).collect();
    assert!(end.iter().any(|line| line.starts_with(&format!("  {why}"))), "{printed}");
    let page = dir.read("page.md");
    assert_eq!(page.matches("## INVALID: ` register on memory --bug stale-read").count(), 2, "{page}");
    assert_eq!(dir.call("show run --json").json()["verdict"], "invalid");
}

#[test]
#[ignore = "long"]
fn an_audit_finds_planted_bugs_and_can_be_continued() {
    let dir = Folder::with(&[("record.md", "above\n<!-- audit: begin -->\n<!-- audit: end -->\nbelow\n")]);
    let audit = |duration: &str| {
        let files = "--out audit --table record.md --junit junit.xml";
        dir.call(&format!("audit memory --for {duration} --runs 2 --jobs 2 {files}"))
    };
    let first = audit("1s").exits(0).logs("memory with stale-read, seed 1: caught after");
    let xml = dir.read("junit.xml");
    assert!(xml.contains("<testcase classname=\"ordeal audit\" name=\"memory with stale-read\"/>"), "{xml}");
    let record = dir.read("record.md");
    assert!(record.starts_with("above\n") && record.ends_with("\nbelow\n"), "{record}");
    assert!(record.contains("| `memory` | `stale-read` | `none` | caught | `nonlinearizable`"), "{record}");
    let runs = || dir.path("audit").read_dir().unwrap().count();
    let before = runs();
    let (table, _) = first.stdout.split_once("Report: ").unwrap();
    audit("1s").exits(0).begins(table).prints("Nothing was run");
    assert_eq!(runs(), before);
    audit("600ms").exits(2).logs("runs of other settings");
    // The faults are part of the audit's settings.
    dir.call("audit memory --for 500ms --faults none --out audit").exits(2);
    dir.replace("audit/tested.json", "ordeal\": \"", "ordeal\": \"other");
    audit("1s").exits(2).logs("what differs: the build of ordeal.");
    call("audit nobody").exits(2).logs("there is no target `nobody`");
    call("audit memory --bug none").exits(2).logs("has a bug `none`");
    call("audit memory --table /dev/null").exits(2).logs("has no lines");
}

#[test]
fn a_node_that_is_short_of_memory_ends_without_a_panic() {
    let dir = tempfile::tempdir().unwrap();
    for (ended_early, mb) in (16..1024).step_by(2).enumerate() {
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
            assert!(ended_early > 0, "even the lowest limit was enough");
            return;
        }
    }
    panic!("even the highest limit was too low");
}

#[test]
fn runs_without_a_named_directory_are_found_under_results() {
    let dir = Folder::new();
    for _ in 0..2 {
        dir.call("run register --target memory --for 1s --warmup 100ms --seed 7").exits(0);
    }
    let runs = dir.path("results/memory-register");
    assert_eq!(runs.read_dir().unwrap().count(), 3, "two runs and `latest`");
    assert!(runs.join("latest/verdict.json").exists());
}

#[test]
#[ignore = "long"]
fn a_broken_system_is_a_violation_that_names_its_operations() {
    for bug in ["stale-read", "lost-write"] {
        let dir = Folder::new();
        memory_run(&dir, &format!("--bug {bug}")).exits(1).prints("nonlinearizable");
        dir.call("check run --expect invalid").exits(0);
        let judged = dir.call("check run --json").json();
        assert_eq!(judged["verdict"], "invalid");
        let anomalies =
            judged["findings"].as_array().unwrap().iter().filter_map(|f| f["anomalies"].as_array());
        let cited = anomalies.flatten().any(|a| a["events"].as_array().is_some_and(|e| !e.is_empty()));
        assert!(cited, "{judged}");
    }
}

#[test]
fn expecting_a_violation_that_is_not_there_fails() {
    memory_run(&Folder::new(), "--expect invalid").exits(1);
}

#[test]
fn a_plan_repeats_a_run_and_a_dry_run_prints_one() {
    let dir = Folder::new();
    memory_run(&dir, "");
    dir.call("run --plan run/plan.json --out again").exits(0);
    assert_eq!(dir.read("run/plan.json"), dir.read("again/plan.json"));
    let plan = call("run patients --seed 3 --dry-run").exits(0).json();
    assert_eq!((plan["nodes"].as_u64(), plan["target"].as_str()), (Some(5), Some("quorum-reads-writes")));
    assert!(!plan["faults"].as_array().unwrap().is_empty());
}

#[test]
fn usage_errors_exit_with_2_and_say_what_is_expected() {
    for (line, expected) in [
        ("run", "required"),
        ("run nonsense", "patients"),
        ("run patients --target nonsense", "etcd"),
        ("run patients --target etcd", "register"),
        ("run patients --bug nonsense", "w-1"),
        ("run patients --faults nonsense", "partition"),
        ("run patients --for 20x", "duration"),
        ("run patient", "did you mean `patients`?"),
        ("run patients --nemesis partitions", "did you mean `partition`?"),
        ("run --target quorum-reads-writes --load ' '", "the command is empty"),
        ("run patients --rate 0", "max"),
        ("run patients --nodes 0", "1..=100"),
        ("run patients -o nonsense=1", "read-quorum"),
        ("run patients -o read-quorum", "NAME=VALUE"),
        ("run register --target memory --faults kill", "no processes"),
        ("run register --target memory --pcap x.pcap", "no network"),
        ("run patients --pcap /proc/version", "exists already"),
        ("run register --target etcd --binary /nonexistent/etcd", "etcd"),
        ("run --plan /nonexistent/plan.json", "plan.json"),
        ("check /nonexistent", "/nonexistent"),
        ("check / --model register", "--model"),
        ("show /nonexistent", "/nonexistent"),
        ("node nonsense", "quorum-reads-writes"),
        ("generate", "required"),
        ("generate nonsense", "rw-register"),
        ("generate lock --violation nonsense", "double-grant"),
        ("generate lock --violation reorder", "double-grant"),
        ("generate queue -n 2 --violation reorder", "fits nowhere"),
        ("generate queue --open 2", "0% to 100%"),
        ("generate queue --clients 0", "from 1 to"),
        ("generate kv --format intervals", "no words"),
        ("generate --suite R-1", "no row `R-1`"),
        ("generate queue -o /proc/version", "/proc/version"),
        ("bench checkers --rows nonsense", "no row"),
        ("nonsense", "there are: test, run"),
        ("rnu patients", "did you mean `run`?"),
        ("run patients --bug w1", "did you mean `w-1`?"),
        ("run patients -o read-quorm=3", "did you mean `read-quorum`?"),
    ] {
        let printed = call(line).exits(2).logs(expected);
        assert_eq!(printed.stdout, "", "{line}: errors go to standard error");
    }
}

#[test]
fn an_existing_run_directory_is_refused_and_keeps_its_history() {
    let dir = Folder::new();
    memory_run(&dir, "");
    let before = dir.read("run/history.jsonl");
    memory_run(&dir, "").exits(2);
    assert_eq!(dir.read("run/history.jsonl"), before);
}

#[test]
#[ignore = "long"]
fn faults_affect_real_nodes_and_no_process_is_left() {
    need_sandbox();
    let dir = Folder::new();
    Printed::of(dir.command("run patients --for 6s --seed 5 --out").arg(dir.path("run"))).exits(0);
    assert!(!is_in_use(dir.root()));
    let history = dir.read("run/history.jsonl");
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
#[ignore = "long"]
fn a_system_described_by_a_manifest_can_be_tested() {
    need_sandbox();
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
    let run = "run patients --target ./clinic.toml --faults 'kill(n2) at 1s for 1s' --for 4s --out run";
    Folder::with(&[("clinic.toml", &text)]).call(run).exits(0).prints("3 nodes");
    call("run patients --target /nonexistent/clinic.toml").exits(2);
}

/// Starts a long run with real nodes, and waits until the load has begun.
fn long_run(dir: &Folder) -> Child {
    let mut run = dir.command("run patients --for 10m --seed 5 --out");
    let run = run.arg(dir.path("run")).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    wait_for("the load", || {
        std::fs::read_to_string(dir.path("run/history.jsonl")).is_ok_and(|h| h.contains("\"value\":\"load\""))
    });
    run
}

#[test]
#[ignore = "long"]
fn a_killed_harness_leaves_no_process_and_a_usable_history() {
    need_sandbox();
    let dir = Folder::new();
    let mut run = long_run(&dir);
    run.kill().unwrap();
    run.wait().unwrap();
    wait_for("every process to be gone", || !is_in_use(dir.root()));
    dir.call("check run").exits(3).prints("cut short");
}

#[test]
#[ignore = "long"]
fn a_signal_ends_a_run_gracefully() {
    need_sandbox();
    for signal in ["-INT", "-TERM"] {
        let dir = Folder::new();
        let run = long_run(&dir);
        assert!(Command::new("kill").args([signal, &run.id().to_string()]).status().unwrap().success());
        Printed::from(run.wait_with_output().unwrap()).exits(3).prints("interrupted");
        dir.call("check run --quiet").exits(3).begins("UNKNOWN  complete: the run was interrupted");
        assert!(!is_in_use(dir.root()));
    }
}

#[test]
fn the_crate_the_python_package_and_the_manual_have_the_version_of_the_program() {
    let printed = call("--version").exits(0).stdout;
    let version = printed.trim().strip_prefix("ordeal ").unwrap();
    assert_eq!(version, env!("CARGO_PKG_VERSION"));
    for (file, text) in [
        ("harness/python/pyproject.toml", format!("version = \"{version}\"")),
        ("harness/manual/guides/installing.md", format!("ordeal_{version}_")),
        ("harness/UPGRADING.md", format!("This is version {version}")),
    ] {
        let content = std::fs::read_to_string(crate::common::repository().join(file)).unwrap();
        assert!(content.contains(&text), "{file} lacks {text}");
    }
}
