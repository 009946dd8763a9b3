//! Runs every command of `ordeal` once, on a small input.

use super::assert_tested;
use crate::common::{Folder, Printed, call, need_sandbox};
use crate::stack::Stack;
use crate::user::{User, need_disks};

const RUN: &str = "run register --target memory --for 500ms --warmup 200ms --rate 1000 --seed 7";
const SEARCH: &str = "search register --target memory --budget 1s --jobs 1 --out search -- --bug stale-read";

#[test]
fn each_has_a_test() {
    // Each command has a manual page, `ordeal-COMMAND.1`. That of a subcommand is `ordeal-COMMAND-SUBCOMMAND.1`.
    let dir = Folder::new();
    dir.call("man .").exits(0);
    let mut pages = Vec::new();
    for entry in dir.root().read_dir().unwrap() {
        let file = entry.unwrap().file_name().into_string().unwrap();
        if let Some(page) = file.strip_prefix("ordeal-") {
            pages.push(page.trim_end_matches(".1").to_owned());
        }
    }
    assert!(pages.iter().any(|page| page == "run"), "{pages:?}");
    let is_subcommand = |page: &str| pages.iter().any(|parent| page.starts_with(&format!("{parent}-")));
    assert_tested(module_path!(), pages.iter().filter(|page| !is_subcommand(page)));
}

/// A folder whose subfolder `run` holds a run with a violation.
fn with_failing_run() -> Folder {
    let dir = Folder::new();
    dir.call(&format!("{RUN} --bug stale-read --out run")).exits(1);
    dir
}

/// A folder with the working example of `ordeal new` in `mine`.
fn with_example() -> Folder {
    let dir = Folder::new();
    dir.call("new target mine").exits(0);
    dir
}

/// Runs a shell script inside a cluster. It ends at the first command that fails.
#[track_caller]
fn in_cluster(script: &str) -> Printed {
    // Beside other tests, a sync can take long. These scripts need no durable writes, and no timeouts.
    let without_syncs = ("server.py", "os.fsync(log.fileno())", "pass");
    let patient = ("proxy.py", "7000), 0.5)", "7000), 60)");
    let stack = Stack::new(&[without_syncs, patient]);
    stack.ordeal("up", &format!("--op-timeout 60s -- sh -ec '{script}'")).exits(0)
}

#[test]
fn run() {
    Folder::new().call(RUN).exits(0).prints("VALID");
}

#[test]
fn test() {
    let test = "test --for 1s --faults 'kill(store)' --seed 1 -- python3 tests/run.py notes";
    crate::suite::stack().call(test).exits(0).prints(" possible faults, in ");
}

#[test]
fn crash_test() {
    need_sandbox();
    need_disks();
    let line = "crash-test --setup 'echo old > file' --load 'echo new > file' --check 'test -s file'";
    Folder::new().call(line).exits(1).prints("with 1 cause");
}

#[test]
fn search() {
    Folder::new().call(SEARCH).exits(1).prints("nonlinearizable");
}

#[test]
fn merge() {
    let dir = Folder::new();
    dir.call(SEARCH).exits(1);
    dir.call("merge search").exits(1).prints("nonlinearizable");
}

#[test]
fn audit() {
    Folder::new().call("audit memory --bug stale-read --for 500ms --runs 1").exits(0).prints("caught");
}

#[test]
fn repeat() {
    with_failing_run().call("repeat run --runs 2").exits(1).prints("2 of 2");
}

#[test]
fn shrink() {
    // It reduces the load until the plan fails just often enough. Exit code 0 says that it does.
    with_failing_run().call("shrink run --jobs 2").exits(0).prints("of 10 runs fail with `nonlinearizable`");
}

#[test]
fn compare() {
    let dir = Folder::new();
    dir.call(&format!("{RUN} --out run")).exits(0);
    dir.call("compare run run").prints("Differences");
}

#[test]
fn check() {
    with_failing_run().call("check run").exits(1).prints("Not linearizable");
}

#[test]
fn show() {
    with_failing_run().call("show run").prints("Not linearizable");
}

#[test]
fn report() {
    let dir = Folder::new();
    dir.call("generate register -n 100 -o history.jsonl").exits(0);
    dir.call("report history.jsonl --model register -o report.html").exits(0);
    assert!(dir.read("report.html").contains("</html>"));
}

#[test]
fn export() {
    with_failing_run().call("export run --format edn").exits(0).prints(":type :invoke");
}

#[test]
fn generate() {
    call("generate register -n 100").exits(0).prints(r#""type":"invoke""#);
}

#[test]
fn bench() {
    call("bench checkers --rows Q-1k*").exits(0).prints("Q-1k");
}

#[test]
fn up() {
    in_cluster("echo inside").prints("inside");
}

#[test]
fn status() {
    in_cluster("ordeal status").prints("running, primary");
}

#[test]
fn inject() {
    in_cluster(r#"ordeal inject "pause(worker)""#).says("injected 1: pause worker");
}

#[test]
fn heal() {
    in_cluster(r#"ordeal inject "pause(worker)"; ordeal heal"#).says("healed 1");
}

#[test]
fn logs() {
    in_cluster("ordeal logs worker").prints("working");
}

#[test]
fn exec() {
    in_cluster("ordeal exec db -- hostname").begins("n3\n");
}

#[test]
fn invoke() {
    in_cluster("ordeal invoke api-1 write 4711 --key 1; ordeal invoke api-2 read --key 1").prints("4711");
}

#[test]
fn load() {
    let has_answer = "grep -q type.:.ok. $ORDEAL_RUN/history.jsonl";
    let wait = format!("for it in $(seq 1200); do {has_answer} && break; sleep 0.1; done");
    in_cluster(&format!("ordeal load start; {wait}; {has_answer} && ordeal load stop")).says(" ok");
}

#[test]
fn node() {
    need_sandbox();
    Folder::new().call("up --target quorum-reads-writes -- ordeal logs n1").exits(0).prints("serving");
}

#[test]
fn new() {
    assert!(with_example().path("mine/target.toml").is_file());
}

#[test]
fn target() {
    need_sandbox();
    with_example().call("target check ./mine").exits(0).prints("ok   restart n1");
}

#[test]
fn client() {
    need_sandbox();
    with_example().call("up --target ./mine -- ordeal client check register mine/client.py n1 7000").exits(0);
}

#[test]
fn image() {
    let script = "ordeal image add ./images --name web; ordeal image list; ordeal image clear";
    User::with(&["busybox-1"], &[]).expect(script, 0, &["1 image in"]);
}

#[test]
fn fault() {
    need_sandbox();
    Folder::new().call("fault test --rounds 1 --nodes 2 --faults kill").exits(0).prints("works");
}

#[test]
fn doctor() {
    need_sandbox();
    call("doctor").exits(0).prints("sandbox");
}

#[test]
fn list() {
    call("list").exits(0).prints("quorum-reads-writes");
}

#[test]
fn schema() {
    assert!(call("schema plan").exits(0).json()["properties"].is_object());
}

#[test]
fn completions() {
    call("completions bash").exits(0).prints("crash-test");
}

#[test]
fn man() {
    let dir = Folder::new();
    dir.call("man pages").exits(0);
    assert!(dir.read("pages/ordeal-run.1").contains("faults"));
}
