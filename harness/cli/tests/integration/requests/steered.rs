//! Races that are steered at the calls to a store.

use std::process::Command;

use ordeal_core::Schedule;

use super::anomalies;
use crate::common::{Folder, Printed, need_sandbox, path_with_ordeal};

const FILE: &str =
    "### open\n# @setup\nPUT /{{key}}\n\n### spend\nPOST /{{key}}/{{n}}\n\n### get\nGET /{{key}}\n";
const MANIFEST: &str = r#"name = "wallet"
requests = "wallet.http"
options.trait = { about = "see wallet.py", default = "locked" }

[roles.api]
count = 2
clients = true
after = ["redis"]
port = 8000
program = "./wallet.py"
args = ["{trait}", "{ip}", "{redis.ip}", "6379"]

[roles.redis]
port = 6379
program = "redis-server"
args = ["--bind", "{ip}", "--protected-mode", "no", "--save", ""]
"#;

fn folder() -> Folder {
    need_sandbox();
    ordeal_testing::need_program("redis-server", "redis-server");
    Folder::with(&[
        ("wallet.py", include_str!("wallet.py")),
        ("wallet.http", FILE),
        ("target.toml", MANIFEST),
    ])
}

fn assert_statements(folder: &Folder, run: &str) {
    assert_eq!(anomalies(folder, run), ["wrong-state `spend` with `spend`"]);
    let message = Printed::of(folder.command(&format!("show {run}")).env_remove("ORDEAL_VERBOSE")).stdout;
    let mut rest = &message[..];
    for line in [
        "A is `spend`",
        "A: GET coins:*  ← outdated",
        "B: GET coins:*",
        "B: DECRBY coins:*",
        "A: DECRBY coins:*  ← held",
    ] {
        rest = rest.split_once(line).unwrap_or_else(|| panic!("{line}: {message}")).1;
    }
    assert!(!message.contains("INCR") && !message.contains("Usual cause"), "{message}");
}

#[test]
#[ignore = "long"]
fn a_held_request_shows_its_statements_and_a_lock_passes_every_schedule() {
    let folder = folder();
    folder.call("run --target . --faults none --for 2s -o trait=bug-unlocked --out broken").exits(1);
    assert_statements(&folder, "broken");
    folder.write("twice.http", FILE.replace("### get", "### pay\nPOST /{{key}}/{{n}}\n\n### get"));
    let twice =
        "run --target . --requests twice.http --faults none --for 1s -o trait=bug-unlocked --out twice";
    let printed = Printed::of(folder.command(twice).env_remove("ORDEAL_VERBOSE")).exits(1).stdout;
    let count = |text| printed.matches(text).count();
    assert_eq!(
        ["B: DECRBY coins:*", "The same statements raced in `", "--known 'wrong-state: "].map(count),
        [1, 1, 3],
        "{printed}"
    );
    let mut again = folder.command("run --again broken --out still");
    Printed::of(again.env_remove("ORDEAL_VERBOSE")).exits(1).prints("--again still");
    folder.call("run --again broken -o trait=locked --out fixed").exits(0).says("with a held request");
    folder.call("run --again fixed").exits(2).says("--plan");
    folder.call("check broken").exits(1).prints("B: DECRBY coins:*");
    folder.call("run --target . --faults none --for 2s --out locked").exits(0).says("schedules");
    assert!(folder.read("locked/history.jsonl").contains("SET lock:*"));
}

#[test]
#[ignore = "long"]
fn a_lost_answer_to_a_commit_shows_a_retry_that_has_a_second_effect() {
    let folder = folder();
    let run = |name| {
        folder.call(&format!(
            "run --target . --stages interrupted-writes --ready-timeout 10s -o trait={name} --out {name}"
        ))
    };
    run("bug-retry").exits(1).prints("`spend` lost the store's answer to its commit no. 1, `DECRBY coins:*`");
    run("atomic").exits(0).prints("writes met 6 of 6 faults at their commits");
    run("batch").exits(3).prints("may report that a part has failed");
}

#[test]
#[ignore = "long"]
fn a_lock_that_stays_a_used_id_and_half_a_setup_leave_the_run_undecided() {
    let folder = folder();
    let with_id = FILE.replace("{{n}}\n", "{{n}}\nId: {{request_id}}\n");
    for (name, file, damage) in [
        ("locked", FILE, "A lock may have been left"),
        ("bug-claim", &with_id, "its id was still refused"),
        ("bug-two-steps", &format!("# @known open with open\n{FILE}"), "neither the whole setup nor none"),
    ] {
        folder.write("wallet.http", file);
        let command = format!(
            "run --target . --stages interrupted-writes --op-timeout 1s -o trait={name} --out {name}"
        );
        folder.call(&command).exits(3).prints(damage);
    }
}

#[test]
#[ignore = "long"]
fn a_use_case_is_steered_too() {
    let folder = folder();
    crate::applications::need_postgresql_and("psycopg2");
    let run =
        folder.call("run accounts --target postgresql-app --faults none --for 10s -o flaw=no-lock --out run");
    run.exits(1);
    let races = folder.json_lines("run/history.jsonl").into_iter().filter(|event| event["f"] == "steered");
    let mut schedules =
        races.map(|event| serde_json::from_value::<Schedule>(event["value"].clone()).unwrap());
    assert!(schedules.any(|it| it.held_ms.is_some() && it.has_outdated_read()));
    let correct = folder.call("run accounts --target postgresql-app --faults none --for 3s --out locked");
    correct.exits(0).prints("requests were held");
}

#[test]
#[ignore = "long"]
fn a_running_service_is_steered_through_a_port_and_may_start_later() {
    let folder = folder();
    ordeal_testing::need_program("ip", "iproute2");
    let script = "ip link set lo up; redis-server --bind 127.0.0.1 --save '' >redis.log & store=$!
        run='ordeal run --requests wallet.http --url http://127.0.0.1:8000 --keys 60 --store 6380:localhost:6379'
        $run --out steered >steered.log 2>&1 & ordeal=$!
        until redis-cli -p 6380 ping 2>&1 | grep -q PONG; do kill -0 $ordeal || break; sleep 0.1; done
        ./wallet.py bug-unlocked 127.0.0.1 127.0.0.1 6380 >server.log 2>&1 & server=$!
        wait $ordeal; kill $server; wait $server; cat steered.log
        ./wallet.py locked 127.0.0.1 127.0.0.1 6379 >server.log 2>&1 & trap \"kill $! $store\" EXIT
        $run --out past";
    let mut shell = Command::new("unshare");
    shell.args(["-rn", "sh", "-c", script]).env("PATH", path_with_ordeal()).env("ORDEAL_ENGINE", "none");
    Printed::of(shell.current_dir(folder.root())).exits(0).says("no call of a request has arrived");
    assert_statements(&folder, "steered");
}

#[test]
fn a_store_must_be_on_this_machine() {
    let folder = Folder::with(&[("wallet.http", FILE)]);
    for (store, why) in [
        ("6380:192.0.2.1:6379", "is not on this machine"),
        ("6380:example.invalid:6379", "as in 6543:localhost:5432"),
        ("6379", "as in 6543:localhost:5432"),
        ("6379:localhost:6379", "must differ"),
    ] {
        let command =
            format!("run --requests wallet.http --url http://127.0.0.1:8000 --store {store} --dry-run");
        folder.call(&command).exits(2).says(why);
    }
}
