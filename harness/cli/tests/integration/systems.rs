//! Tests systems described by manifests, with real processes.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use crate::common::{need_sandbox, ordeal, output, stderr, stdout};

/// A system without a program of its own: its nodes print their configuration and sleep, and its clients count.
const COUNTING: &str = r#"
name = "counting"
workload = "ids"
nodes = 2
peer = "{id}"
ready = { log = "configured: n1,n2 fast" }
before = [["sh", "-c", "echo again >>{data_dir}/starts"]]
client = ["./count.sh"]
setup = ["sh", "-c", "test {founders} = 2"]
primary = ["sh", "-c", "test {id} = n1"]
logs = ["own.log"]
[[process]]
command = ["sh", "-c", "cat {data_dir}/conf; exec sleep 1000"]
[[process]]
command = ["sh", "-c", "echo $WHO >{data_dir}/own.log; exec sleep 1000"]
env = { WHO = "{id} beside" }
[files]
conf = "conf.template"
[options.speed]
default = "slow"
values = ["slow", "fast"]
[[check]]
name = "logs-are-kept"
command = ["sh", "-c", "grep -q 'n2 beside' nodes/n2/own.log && test -s nodes/n1/data/starts"]
"#;

fn folder(files: &[(&str, &str)]) -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    for (name, text) in files {
        fs::write(dir.path().join(name), text).unwrap();
        let runs = std::os::unix::fs::PermissionsExt::from_mode(0o755);
        fs::set_permissions(dir.path().join(name), runs).unwrap();
    }
    dir
}

fn text(path: &Path) -> String {
    path.to_str().unwrap().to_owned()
}

/// The small service that `new target` writes, changed.
fn service(dir: &Path, changes: &[(&str, &str, &str)]) -> PathBuf {
    let target = dir.join("mine");
    let made = output(&["new", "target", &text(&target)]);
    assert_eq!(made.status.code(), Some(0), "{}", stderr(&made));
    for (file, from, to) in changes {
        let path = target.join(file);
        let before = fs::read_to_string(&path).unwrap();
        assert!(before.contains(from), "{file} has no {from}");
        fs::write(path, before.replace(from, to)).unwrap();
    }
    target
}

fn run(target: &Path, more: &[&str]) -> (Option<i32>, String) {
    let (target, out) = (text(target), text(&target.join("run")));
    let _ = fs::remove_dir_all(&out);
    let mut args =
        vec!["run", "register", "--target", &target, "--out", &out, "--seed", "2", "--warmup", "0s"];
    args.extend(more);
    let ran = output(&args);
    (ran.status.code(), stdout(&ran) + &stderr(&ran))
}

#[test]
fn a_new_target_is_valid_and_a_bug_added_to_it_is_found() {
    need_sandbox();
    let dir = tempfile::tempdir().unwrap();
    let target = service(dir.path(), &[]);
    let tried = output(&["target", "check", &text(&target)]);
    assert_eq!(tried.status.code(), Some(0), "{}{}", stdout(&tried), stderr(&tried));
    assert_eq!(stdout(&tried).matches("  ok  ").count(), 3, "{}", stdout(&tried));
    let (code, printed) = run(&target, &["--for", "4s", "--faults", "kill at 2s for 500ms"]);
    assert_eq!(code, Some(0), "{printed}");
    let again = output(&["new", "target", &text(&target)]);
    assert_eq!(again.status.code(), Some(2), "existing files are not overwritten");

    // Writes are acknowledged before they are synced.
    let lazy = tempfile::tempdir().unwrap();
    let target = service(
        lazy.path(),
        &[
            ("server.py", "os.fsync(log.fileno())", ""),
            ("server.py", "    log.write(", "    len(registers) % 2 or log.write("),
        ],
    );
    let (code, printed) =
        run(&target, &["--for", "4s", "--faults", "kill(all) at 1s for 1s", "--expect", "invalid"]);
    assert_eq!(code, Some(0), "{printed}");
    assert!(code == Some(3) || printed.contains("nonlinearizable"), "{printed}");
}

#[test]
fn a_test_suite_is_the_load_and_its_exit_code_the_verdict() {
    need_sandbox();
    let dir = tempfile::tempdir().unwrap();
    let target = service(dir.path(), &[]);
    for (command, code, expected) in [
        (
            "curl -sf -m 2 http://${ORDEAL_NODES%%,*}:7000/ || test $? = 22; sleep 1; echo 3 passed",
            0,
            "3 passed",
        ),
        ("sleep 1; echo 1 failed; exit 101", 1, "1 failed"),
    ] {
        let (target, out) = (text(&target), text(&dir.path().join(format!("run-{code}"))));
        let faults = ["--faults", "pause at 100ms for 300ms", "--for", "30s", "--out", &out];
        let ran = output(&[&["run", "--target", &target, "--load", command][..], &faults].concat());
        let printed = stdout(&ran) + &stderr(&ran);
        assert_eq!(ran.status.code(), Some(code), "{printed}");
        assert!(printed.contains(expected) && printed.contains("1 kind of fault took effect"), "{printed}");
    }
}

#[test]
fn upgrades_regions_and_actions_work_together() {
    need_sandbox();
    let dir = tempfile::tempdir().unwrap();
    let target = service(dir.path(), &[]);
    let manifest = target.join("target.toml");
    let more = r#"
[versions]
"1" = { mode = "old" }
"2" = { mode = "new", from = ["1"] }
"3" = { mode = "newer", from = ["2"] }
[actions.compact]
run = ["touch", "{data_dir}/compacted"]
verify = ["test", "-e", "{data_dir}/compacted"]
undo = ["rm", "{data_dir}/compacted"]
[actions.fail]
run = ["sh", "-c", "echo no quorum >&2; exit 1"]
"#;
    let finalise = "finalise = [\"sh\", \"-c\", \"echo {version} {mode} >>{dir}/finalised\"]\n";
    fs::write(&manifest, finalise.to_owned() + &fs::read_to_string(&manifest).unwrap() + more).unwrap();
    let regions = ["--regions", "eu: n1; us: clients; eu-us 20ms"];
    let faults = ["--faults", "compact, kill", "--upgrade", "1..2", "--roll-back", "--for", "8s"];
    let (code, printed) = run(&target, &[&faults[..], &regions].concat());
    assert_eq!(code, Some(0), "{printed}");
    assert!(printed.contains("versions: n1 1, 2 from") && printed.contains("eu-us 20ms"), "{printed}");
    assert_eq!(fs::read_to_string(target.join("finalised")).unwrap(), "2 new\n", "{printed}");

    for (more, code, expected) in [
        (&["--upgrade", "1..3"][..], 2, "no upgrade from 1 to 3; 3 can be reached from 2"),
        (&["--upgrade", "1..4"], 2, "there is no version `4`; its manifest lists 1, 2, 3"),
        (&["--faults", "compacted"], 2, "there is no fault `compacted`"),
        (&["--regions", "eu: clients"], 2, "n1 is in no region"),
        (&["--faults", "fail at 100ms for 1s", "--for", "2s"], 3, "no quorum"),
    ] {
        let (ended, printed) = run(&target, more);
        assert_eq!(ended, Some(code), "{printed}");
        assert!(printed.contains(expected), "{expected} is not in\n{printed}");
    }
}

#[test]
fn unusable_systems_are_reported_before_the_load() {
    need_sandbox();
    for (changes, expected) in [
        (
            &[("target.toml", "ready = { port = 7000 }", "ready = { port = 7001 }")][..],
            &["connecting to 10.78.0.1:7001", "n1 listens at 10.78.0.1:7000"][..],
        ),
        (
            &[("client.py", "{\"type\": \"ok\", \"value\"", "{\"type\": \"yes\", \"value\"")],
            &["client error", "`read`", "at n1"],
        ),
        (&[("client.py", "import json", "import jsn")], &["client error", "No module named 'jsn'"]),
        (&[("server.py", "#!/usr/bin/env python3", "#!/no/such/python")], &["but its interpreter does not"]),
    ] {
        let dir = tempfile::tempdir().unwrap();
        let target = service(dir.path(), changes);
        let (code, printed) = run(&target, &["--ready-timeout", "10s", "--for", "60s", "--faults", "none"]);
        assert_eq!(code, Some(4), "{printed}");
        for words in expected {
            assert!(printed.contains(words), "{words} is not in\n{printed}");
        }
    }
}

#[test]
fn a_manifest_describes_the_whole_life_of_a_node() {
    need_sandbox();
    let count = "#!/bin/sh\nn=0\nwhile read -r op; do n=$((n + 1)); \
                 echo \"{\\\"type\\\":\\\"ok\\\",\\\"value\\\":\\\"$ORDEAL_NODE-$$-$n\\\"}\"; done\n";
    let template = "configured: {peers} {speed} {{speed}}\n";
    let dir = folder(&[("target.toml", COUNTING), ("count.sh", count), ("conf.template", template)]);
    let (target, out) = (text(dir.path()), text(&dir.path().join("run")));
    let ran = output(&[
        "run",
        "ids",
        "--target",
        &target,
        "-o",
        "speed=fast",
        "--faults",
        "kill(primary) at 1s for 500ms",
        "--for",
        "3s",
        "--warmup",
        "0s",
        "--seed",
        "1",
        "--keep-data",
        "--out",
        &out,
        "--check",
        "healed: test -n \"$ORDEAL_NODES\"",
    ]);
    let printed = stdout(&ran) + &stderr(&ran);
    assert_eq!(ran.status.code(), Some(0), "{printed}");
    for finding in ["logs-are-kept", "unique-ids", "valid    test"] {
        assert!(printed.contains(finding), "{finding} is not in\n{printed}");
    }
    let conf = fs::read_to_string(dir.path().join("run/nodes/n2/data/conf")).unwrap();
    assert_eq!(conf, "configured: n1,n2 fast {speed}\n");
    let judged = output(&["check", &out]);
    assert!(stdout(&judged).contains("logs-are-kept"), "checking again includes the saved findings");
}

#[test]
fn a_client_can_be_checked_without_a_system() {
    let ids = r#"while read -r op; do n=$((n + 1)); echo "{\"type\":\"ok\",\"value\":\"id$n\"}"; done"#;
    let wrong = r#"while read -r op; do echo "{\"type\":\"ok\",\"value\":\"7\"}"; done"#;
    let absent = r#"while read -r op; do echo "{\"type\":\"fail\",\"error\":\"refused\"}"; done"#;
    for (args, code, expected) in [
        (&["ids", "sh", "-c", ids][..], 0, "all operations succeeded"),
        (&["sh", "-c", ids], 0, "ids:"),
        (&["register", "sh", "-c", wrong], 2, "must be a number or null"),
        (&["register", "sh", "-c", absent], 0, "Is the system running?"),
        (&["register", "./no-such-client"], 2, "there is no program ./no-such-client"),
    ] {
        let checked = output(&[&["client", "check"][..], args].concat());
        let printed = stdout(&checked) + &stderr(&checked);
        assert_eq!(checked.status.code(), Some(code), "{args:?}: {printed}");
        assert!(printed.contains(expected), "{expected} is not in {printed}");
    }
}

#[test]
fn a_surplus_answer_is_no_violation_of_the_system() {
    need_sandbox();
    let dir = tempfile::tempdir().unwrap();
    // The surplus answer comes after the request was read, so nothing tells it from the real one.
    let wrong = "    if answer.get('value'): print('{\"type\":\"ok\",\"value\":-1}', flush=True)\n    print(";
    let target = service(dir.path(), &[("client.py", "    print(", wrong)]);
    let (code, printed) =
        run(&target, &["--for", "2s", "--faults", "none", "--concurrency", "2", "--rate", "50"]);
    assert!(code == Some(3) && printed.contains("more answers than it got requests"), "{printed}");
}

/// A correct client of a store that has one namespace for all objects and no compare-and-set. Its sets lag.
const FILE_STORE: &str = r#"#!/usr/bin/env python3
import json, os, sys, time
kind = os.environ["ORDEAL_WORKLOAD"]
for line in sys.stdin:
    op = json.loads(line)
    f, value = op["f"], op.get("value")
    if sys.argv[1] != "n2" or f == "cas":
        print(json.dumps({"type": "fail", "error": "refused"}), flush=True)
        continue
    path = f"{os.path.dirname(__file__)}/key-{op['key']}"
    held = json.load(open(path)) if os.path.exists(path) else []
    if value is not None:
        held.append([value, time.time()])
    elif f == "dequeue":
        value = held.pop(0)[0] if held else None
    elif f == "drain":
        value, held = [element for element, _ in held], []
    elif kind == "set":
        value = [element for element, at in held if at < time.time() - 0.3]
    else:
        value = held[-1][0] if held else None
    with open(path, "w") as file:
        json.dump(held, file)
    print(json.dumps({**op, "type": "ok", "value": value}), flush=True)
"#;

#[test]
fn checks_accept_a_correct_client_and_slow_probes() {
    need_sandbox();
    let manifest = r#"
        name = "files"
        workloads = ["register", "set", "queue"]
        without = ["cas"]
        answers = "primary"
        nodes = 2
        program = "sleep"
        args = ["1000"]
        ready = { command = ["sleep", "0.7"] }
        primary = ["sh", "-c", "sleep 1.1; test {id} = n2"]
        client = ["./client.py", "{id}"]
    "#;
    let dir = folder(&[("target.toml", manifest), ("client.py", FILE_STORE)]);
    let tried = output(&["target", "check", &text(dir.path())]);
    let printed = stdout(&tried) + &stderr(&tried);
    assert!(tried.status.success() && printed.contains("primary: n2"), "{printed}");
    let client = text(&dir.path().join("client.py"));
    let again = output(&["client", "check", "--without", "cas", "register", &client, "n2"]);
    assert!(stdout(&again).contains("and all operations succeeded"), "{}", stdout(&again));
}

#[test]
fn a_plan_follows_its_target_to_another_place() {
    let dir = tempfile::tempdir().unwrap();
    let (ci, laptop, plan) =
        (dir.path().join("ci"), dir.path().join("laptop"), text(&dir.path().join("plan.json")));
    let check = "[[check]]\nname = 'own'\ncommand = ['./client.py', '--in={dir}']\n[[process]]";
    service(&ci, &[("target.toml", "[[process]]", check)]);
    fs::write(ci.join("orphans.sh"), "").unwrap();
    let args = ["run", "--dry-run", "--target", "./mine", "--faults", "none", "--check", "./orphans.sh -v"];
    let before = stdout(&ordeal(&args).current_dir(&ci).output().unwrap());
    fs::write(&plan, &before).unwrap();
    fs::rename(&ci, &laptop).unwrap();
    let refused = output(&["run", "--plan", &plan]);
    assert!(
        refused.status.code() == Some(2) && stderr(&refused).contains("--target"),
        "{}",
        stderr(&refused)
    );
    let moved = output(&["run", "--dry-run", "--plan", &plan, "--target", &text(&laptop.join("mine"))]);
    assert_eq!(stdout(&moved), before.replace(&text(&ci), &text(&laptop)), "{}", stderr(&moved));
    assert!(stderr(&output(&["run", "--plan", "/dev/zero"])).contains("smaller than 256 MiB"));
}

#[test]
fn sigkill_leaves_no_temporary_folder() {
    need_sandbox();
    let manifest = "name = 'idle'\nworkload = 'command'\nprogram = 'sleep'\nargs = ['1000']\n\
                    ready = { command = ['sh', '-c', 'touch asked; false'] }";
    let (dir, tmp) = (folder(&[("target.toml", manifest)]), tempfile::tempdir().unwrap());
    let eventually = |holds: &dyn Fn() -> bool| {
        let begun = Instant::now();
        while !holds() && begun.elapsed() < Duration::from_secs(60) {
            std::thread::sleep(Duration::from_millis(10));
        }
        holds()
    };
    let is_empty = || fs::read_dir(tmp.path()).unwrap().next().is_none();
    let mut check =
        ordeal(&["target", "check", &text(dir.path())]).env("TMPDIR", tmp.path()).spawn().unwrap();
    let was_used = eventually(&|| dir.path().join("asked").exists()) && !is_empty();
    check.kill().unwrap();
    check.wait().unwrap();
    assert!(was_used && eventually(&is_empty));
}

#[test]
fn nodes_of_a_new_target_write_only_where_they_may() {
    need_sandbox();
    let dir = tempfile::tempdir().unwrap();
    let keys = "writable = ['shared']\nbefore = [['sh', '-c', 'touch {dir}/escaped; touch {dir}/shared/{id}']]\nnodes = 1";
    let target = service(dir.path(), &[("target.toml", "nodes = 1", keys)]);
    fs::create_dir(target.join("shared")).unwrap();
    let tried = output(&["target", "check", &text(&target)]);
    assert!(tried.status.success(), "{}{}", stdout(&tried), stderr(&tried));
    assert!(target.join("shared/n1").exists() && !target.join("escaped").exists());
}
