//! Crash tests of targets.

use std::panic::AssertUnwindSafe;
use std::process::{Output, Stdio};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::common::{Folder, need_sandbox, stdout, wait_within};
use crate::user::{User, need_disks};

const STORE: &str = include_str!("store.py");
const MANIFEST: &str = r#"
name = "store"
workload = "set"
nodes = 1
keys = 2
port = 8080
program = "./store.py"
args = ["{data_dir}", "{flaw}"]
options.flaw.default = "none"
"#;
pub(super) const COMPACT: &str = r#"actions.compact.run = ["python3", "-c", '''
import json, urllib.request
urllib.request.urlopen("http://{ip}:8080/op", json.dumps(dict(f="compact")).encode()).read()''']
"#;
const STACK: &str = r#"
services:
  store:
    image: ../images:busybox-1
    entrypoint: [python3, -S, /store.py, /data, none]
    command: []
    environment: {TOKEN: $TOKEN}
    volumes: ["/usr:/usr:ro", "/lib:/lib:ro", "/lib64:/lib64:ro", "./store.py:/store.py:ro"]
    expose: [8080]
    healthcheck: {test: [CMD, "true"]}
x-ordeal: {workload: set, keys: 2}
"#;
const RECORDED: &str = "The recorded run has a violation";
/// Enough for several runs, one after another.
const CAMPAIGN_LIMIT: Duration = Duration::from_secs(300);
/// Little more than the operations with which every load begins.
const SHORT: &str = "--for 10ms --rate 1";

pub(super) fn store(more: &str) -> Folder {
    need_sandbox();
    need_disks();
    Folder::with(&[("store/store.py", STORE), ("store/target.toml", &format!("{MANIFEST}{more}"))])
}

/// Interrupts the command as soon as the condition holds.
pub(super) fn until_it_holds(dir: &Folder, line: &str, what: &str, holds: impl Fn() -> bool) -> Output {
    let child = dir.command(line).stdout(Stdio::piped()).spawn().unwrap();
    let waited = std::panic::catch_unwind(AssertUnwindSafe(|| wait_within(CAMPAIGN_LIMIT, what, holds)));
    kill(Pid::from_raw(child.id() as i32), Signal::SIGTERM).unwrap();
    let output = child.wait_with_output().unwrap();
    assert!(waited.is_ok(), "{}", stdout(&output));
    output
}

/// The same as soon as the file exists.
fn until(dir: &Folder, line: &str, file: &str) -> Output {
    until_it_holds(dir, line, file, || dir.path(file).exists())
}

/// The same for one that must report a violation.
fn until_found(dir: &Folder, line: &str, file: &str) -> String {
    let output = until(dir, line, file);
    assert_eq!(output.status.code(), Some(1), "{}", stdout(&output));
    stdout(&output)
}

fn first_cause(dir: &Folder, flags: &str, flaw: &str) -> String {
    let line = format!("crash-test --target ./store --out c {flags} -- {SHORT} -o flaw={flaw}");
    until_found(dir, &line, "c/failures/1")
}

#[test]
#[ignore = "long"]
fn a_correct_store_passes_although_its_preparation_could_not_be_repeated_and_a_start_fails_once() {
    let once = r#"
before = [
    ["sh", "-c", "cd {data_dir}; if mkdir db; then touch db/a; fi; test -e db/a"],
    ["sh", "-c", "test ! -e {data_dir}/log.new || ! mkdir {dir}/../failed"],
]
setup = ["mkdir", "{data_dir}/a", "{data_dir}/b"]
"#;
    let dir = store(once);
    dir.call(&format!("crash-test --target ./store --crash kill --single-crash --out c -- {SHORT}"))
        .exits(0)
        .prints("all distinct states")
        .prints("0 failed, 0 undecided");
    assert!(dir.path("failed").exists());
}

#[test]
fn the_recording_lowers_thresholds_and_raises_nothing() {
    let dir = store(
        r#"
options.log-size = { default = "64mb", vary = ["1gb", "1kb"] }
options.padding = { default = "0", vary = ["65536"] }
env = { LOG_SIZE = "{log-size}", PADDING = "{padding}" }
"#,
    );
    let plan = "c/recording/plan.json";
    let is_written = || std::fs::read_to_string(dir.path(plan)).is_ok_and(|text| text.ends_with("}\n"));
    until_it_holds(&dir, &format!("crash-test --target ./store --out c -- {SHORT}"), plan, is_written);
    let options = &dir.json(plan)["options"];
    assert!(options["log-size"] == "1kb" && options["padding"] != "65536", "{options}");
}

#[test]
#[ignore = "a long campaign"]
fn data_that_shows_a_while_after_the_start_is_not_lost() {
    let line = "crash-test --target ./store --crash kill --single-crash --jobs 4";
    store("").call(&format!("{line} -- {SHORT} -o flaw=late")).exits(0);
}

#[test]
#[ignore = "a long campaign"]
fn a_lost_write_is_saved_as_a_run_and_fails_again() {
    let dir = store("");
    let said = first_cause(&dir, "--single-crash", "no-sync");
    assert!(said.contains("acknowledged") && said.contains("sync"), "{said}");
    dir.call("crash-test --again c/failures/1").exits(1);
    dir.call("check c/failures/1/run").exits(1).prints("set-durability");
}

#[test]
#[ignore = "a long campaign"]
fn crashes_fall_within_actions() {
    let said = first_cause(&store(COMPACT), "--crash kill --single-crash", "compaction");
    assert!(said.contains("truncate(log"), "{said}");
}

#[test]
#[ignore = "a long campaign"]
fn an_interrupted_action_is_undone_until_a_node_exits() {
    // If the request fails, the command lasts longer than the test may.
    let undo = r#"
actions.compact.timeout-ms = 600000
actions.compact.undo = ["python3", "-c", '''
import json, time, urllib.request
try: urllib.request.urlopen("http://{ip}:8080/op", json.dumps(dict(f="resume")).encode()).read()
except OSError: time.sleep(600)''']
"#;
    let said = first_cause(&store(&format!("{COMPACT}{undo}")), "--crash kill --single-crash", "resume");
    assert!(said.contains("exit status: 7"), "{said}");
}

#[test]
#[ignore = "a long campaign"]
fn crashes_fall_within_recoveries_and_the_next_write() {
    for flaw in ["recovery", "write-after-recovery"] {
        let dir = store("");
        let said = first_cause(&dir, "--crash kill", flaw);
        assert_ne!(dir.json("c/crash-test.json")["failures"][0]["cause"]["crash"]["run"], 0, "{said}");
    }
}

#[test]
#[ignore = "a long campaign"]
fn a_start_that_empties_the_log_is_not_blamed_on_a_torn_write() {
    let dir = store("");
    let line =
        "crash-test --target ./store --single-crash --out c -- --for 300ms --rate 20 -o flaw=truncation";
    let is_found = || {
        dir.path("c/crash-test.json").exists()
            && dir.read("c/crash-test.json").contains("second_start_failure")
    };
    let said = stdout(&until_it_holds(&dir, line, "the second start", is_found));
    assert!(said.contains("Two restarts are enough") && !said.contains("takes a power loss"), "{said}");
    assert!(said.contains("lost-element after stopped"), "{said}");
}

#[test]
#[ignore = "a long campaign"]
fn a_write_behind_a_torn_record_must_survive_the_next_start() {
    let dir = store("");
    let line =
        "crash-test --target ./store --single-crash --out c -- --for 300ms --rate 20 -o flaw=torn-tail";
    let said = until_found(&dir, line, "c/failures/1");
    assert!(said.contains("2000000001") && said.contains("at the second start"), "{said}");
    dir.call("crash-test --again c/failures/1").exits(1);
}

#[test]
#[ignore = "a long campaign"]
fn a_node_may_exit_at_an_error_but_not_hide_it() {
    let dir = store("");
    let flags = "--io-errors --crash kill --single-crash --jobs 4";
    let said = first_cause(&dir, flags, "hidden-error");
    assert!(said.contains("(log)` on n1 failed with E") && said.contains("the node went on"), "{said}");
    dir.call(&format!("crash-test --target ./store {flags} --budget 20s -- {SHORT}"))
        .exits(0)
        .prints("failing calls");
}

#[test]
#[ignore = "a long campaign"]
fn a_short_recording_comes_first_and_its_states_stay_repeatable() {
    let dir = store("");
    let line = "crash-test --target ./store --crash kill --single-crash --out c --budget 1h -- -o flaw=exit";
    until_found(&dir, line, "c/failures/1");
    assert!(dir.path("c/short/calls.json").exists() && !dir.path("c/calls.json").exists());
    let mut found = dir.json("c/crash-test.json");
    found["seconds"] = 1_800.into();
    dir.write("c/crash-test.json", found.to_string());
    until_found(&dir, line, "c/calls.json");
    dir.call("crash-test --again c/failures/1").exits(1);
}

#[test]
#[ignore = "long"]
fn a_node_without_clients_must_start_again_too() {
    let dir = store(
        "roles.front.clients = true\nroles.front.args = ['{data_dir}', 'none']\nroles.front.program = './store.py'\nroles.back = {}",
    );
    dir.replace("store/target.toml", "nodes = 1", "");
    let said = first_cause(&dir, "--crash kill --single-crash", "exit");
    assert!(said.contains("log.new is in the way") && said.contains("first start"), "{said}");
}

#[test]
#[ignore = "long"]
fn a_node_that_only_fails_without_its_peers_is_not_accused() {
    let dir = store(
        r#"
roles.front.clients = true
roles.back.after = ["front"]
roles.back.before = [["python3", "-S", "-c", "import socket; socket.create_connection(('{front.ip}', 8080), 0.3)"]]
"#,
    );
    dir.replace("store/target.toml", "nodes = 1", "");
    let line = format!("crash-test --target ./store --crash kill --single-crash --out c -- {SHORT}");
    dir.call(&line).exits(0).prints("0 failed, 0 undecided").prints("say nothing about data");
    assert_ne!(dir.json("c/crash-test.json")["lone_starts"]["failed"], 0);
}

#[test]
#[ignore = "waits for several timeouts"]
fn a_start_that_hangs_is_a_violation() {
    store("")
        .call(&format!("crash-test --target ./store --crash kill --single-crash -- {SHORT} -o flaw=hang"))
        .exits(1)
        .prints("n1 not ready")
        .prints("unsafe from `create(log.new)` until `rename(log.new, log)`");
}

#[test]
#[ignore = "long"]
fn an_image_keeps_its_layer_and_its_volume() {
    need_disks();
    let manifest = MANIFEST.replace("./store.py", "sh").replace(
        r#"args = ["{data_dir}", "{flaw}"]"#,
        r#"args = ["-ec", "test -e /data/log || touch /configured; test -e /configured; exec python3 -S /store.py /data none"]
image = "../images:busybox-1"
volumes = ["/usr:/usr:ro", "/lib:/lib:ro", "/lib64:/lib64:ro", "./store.py:/store.py:ro"]
ready.port = 8080
health = ["true"]"#,
    );
    let user = User::with(&["busybox-1"], &[("store/store.py", STORE), ("store/target.toml", &manifest)]);
    let line = format!("ordeal crash-test --target ./store --crash kill --single-crash -- {SHORT}");
    user.expect(&line, 0, &["0 failed, 0 undecided", "crashes during the first start"]);
}

/// Begins a search, and moves it to a time at which the crash test has its turn. Returns the command that continues it.
fn nearly_searched(dir: &Folder, budget_s: u64, arguments: &str) -> String {
    let search = format!("search --target ./store --faults kill --budget {budget_s}s --out s -- {arguments}");
    until(dir, &search, "s/1/history.jsonl");
    let mut found = dir.json("s/search.json");
    found["seconds"] = (budget_s - (budget_s / 8).max(12)).into();
    found["found"]["runs"] = 1.into();
    dir.write("s/search.json", found.to_string());
    search
}

#[test]
#[ignore = "long"]
fn a_search_reports_the_violation_of_its_crash_test() {
    let dir = store("");
    let said = until_found(&dir, &nearly_searched(&dir, 3_600, "-o flaw=exit"), "s/crash-test/failures/1");
    let again = "--again s/crash-test/failures/1";
    assert!(
        said.contains("result      The crash test has found a violation.") && said.contains(again),
        "{said}"
    );
    dir.call("merge s").exits(1).prints(again);
}

#[test]
#[ignore = "long"]
fn the_next_turn_of_a_search_derives_states_from_the_phases() {
    let dir = store("");
    let search = nearly_searched(&dir, 3_600, "--rate 20");
    let until_passed = |folder: &str| {
        let file = format!("s/{folder}/crash-test.json");
        let has_passed = || {
            dir.path(&file).exists()
                && dir.json(&file)["is_vacuous"] == false
                && dir.json(&file)["passed"] != 0
        };
        until_it_holds(&dir, &search, &file, has_passed)
    };
    until_passed("crash-test");
    let mut found = dir.json("s/search.json");
    found["seconds"] = 3_480.into();
    found["explored"]["crash_turns"]["is_open"] = false.into();
    dir.write("s/search.json", found.to_string());
    until_passed("crash-test-2");

    assert!(dir.read("s/crash-test-2/recording/history.jsonl").matches("node-started").count() > 1);
    let passed = |folder: &str| dir.json(&format!("s/{folder}/crash-test.json"))["passed"].as_u64().unwrap();
    let all = &dir.json("s/search.json")["explored"]["crashes"];
    assert!(all["passed"] == passed("crash-test") + passed("crash-test-2") && all["failed"] == 0, "{all}");
}

#[test]
#[ignore = "a long campaign"]
fn the_end_of_a_search_cuts_off_a_trial() {
    let dir =
        store("before = [['sh', '-c', 'cd {dir}/..; test ! -e slow -o ! -e {data_dir}/log || sleep 3600']]");
    let search = nearly_searched(&dir, 3_600, "--ready-timeout 1h");
    // Only now, or the interrupted run could wait for a node that it has killed.
    dir.write("slow", "");
    until(&dir, &search, "s/crash-test/trials/1");
    // The open turn goes on with the recording that it has, and now has far less time than its first trial needs.
    let is_undecided = || dir.read("s/search.json").contains("the crash test (it is undecided");
    until_it_holds(&dir, &search.replace("3600s", "60s"), "the end of the turn", is_undecided);
}

#[test]
#[ignore = "long"]
fn a_violation_in_the_recorded_run_is_one() {
    let dir = store("");
    let line = "crash-test --target ./store --out c --crash kill --single-crash --junit junit.xml -- --for 500ms --rate 10 -o flaw=invention";
    dir.call(line).exits(1).concludes(RECORDED).prints("987654").prints("ordeal check c/recording");
    assert!(dir.read("junit.xml").contains("<failure") && dir.path("c/recording/report.html").exists());
    dir.call("check c/recording").exits(1);
    // Its crashes are tried all the same, and are not blamed for it.
    let found = dir.json("c/crash-test.json");
    assert!(found["passed"] != 0 && found["failed"] == 0, "{found}");
    dir.call(line).exits(1).prints("Nothing was run");
    dir.call("merge c").exits(1).concludes(RECORDED);

    let said = until_found(&dir, &nearly_searched(&dir, 3_600, "-o flaw=invention"), "s/crash-test/trials/1");
    assert!(
        said.contains("result      The crash test has found a violation.") && said.contains(RECORDED),
        "{said}"
    );
    assert!(said.contains("ordeal check s/crash-test/recording"), "{said}");
}

#[test]
#[ignore = "long"]
fn a_command_of_the_start_counts_if_it_fails_twice() {
    store("before = [['test', '!', '-e', '{data_dir}/log.new']]")
        .call(&format!("crash-test --target ./store --crash kill --single-crash -- {SHORT}"))
        .exits(1)
        .prints("the node was not started")
        .prints("create(log.new)");
}

#[test]
#[ignore = "long"]
fn a_search_leaves_out_the_crash_test_of_a_stack_with_secrets() {
    need_disks();
    let files =
        [("store/store.py", STORE), ("store/compose.yaml", STACK), ("store/.env", "TOKEN=hunter-2222")];
    let script = "ordeal search --target ./store --faults kill --budget 1m --jobs 1 --out s >out 2>&1 &
        until [ -e s/1/history.jsonl ]; do kill -0 $!; sleep 0.1; done
        kill $!; wait; cat out; ! grep -r hunter-2222 s";
    User::with(&["busybox-1"], &files).expect(
        script,
        0,
        &["the crash test (it would store secrets unmasked"],
    );
}

#[test]
fn what_cannot_be_recorded_is_refused() {
    let dir = store("");
    for (arguments, why) in [
        ("--target ./store -- --faults kill", "records no `kill`"),
        ("--target ./store -- --speed 5", "--speed"),
        ("register --target memory", "no processes"),
    ] {
        dir.call(&format!("crash-test {arguments}")).exits(2).logs(why);
    }
}
