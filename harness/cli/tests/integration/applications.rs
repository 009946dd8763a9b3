//! Tests the business cores of use cases, client programs for them, and the examples of `ordeal new target`.

use ordeal_testing::{need_program, skip};

use crate::custom::System;

const SHORT: &str = "--faults none --for 2s";

pub(crate) fn need_postgresql_and(modules: &str) {
    ordeal_testing::need_postgresql();
    let imported =
        std::process::Command::new("/usr/bin/python3").args(["-c", &format!("import {modules}")]).output();
    if !imported.is_ok_and(|imported| imported.status.success()) {
        skip(format!("Debian's Python lacks one of {modules}; the packages are python3-NAME"));
    }
}

/// A copy of a system that comes with Ordeal, in the folder `mine`.
fn copy(name: &str) -> System {
    let system = System::of(&[]);
    system.expect(&format!("new target mine --from {name}"), 0, &[]);
    system
}

#[test]
#[ignore = "long"]
fn the_reference_targets_keep_their_business_cores() {
    let system = System::of(&[]);
    for workload in ordeal_workloads::PATTERNS.iter().map(|pattern| pattern.workload) {
        let args = format!("run {workload} --promise pattern=false --out {workload} {SHORT}");
        system.expect(&args, 0, &["only the business rules were checked"]);
        system.expect(&format!("check {workload}"), 0, &["only the business rules were checked"]);
    }
}

/// Forwards the operations of `inventory`, with one function of the Python package.
const CLIENT: &str = r#"#!/usr/bin/env python3
import json, sys, urllib.request, ordeal
ROUTES = {"stock": ("GET", ""), "move": ("POST", "/movements"), "count": ("PUT", "/count")}

def perform(f, key, value):
    method, path = ROUTES[f]
    url = f"http://{sys.argv[1]}:8080/stock/{value.pop('sku')}{path}"
    return json.load(urllib.request.urlopen(urllib.request.Request(url, json.dumps(value).encode(), method=method)))

ordeal.serve_client(perform)
"#;

#[test]
#[ignore = "long"]
fn a_use_case_accepts_a_client_program() {
    need_postgresql_and("psycopg2");
    let package = include_str!("../../../python/src/ordeal/_programs.py");
    let system = System::of(&[("client.py", CLIENT), ("ordeal.py", package)]);
    system.expect("new target mine --from postgresql-app", 0, &[]);
    system.expect("target check ./mine", 0, &["ok adjust", "ok ledger", "ok count"]);
    system.dir.replace(
        "mine/target.toml",
        "port = 8080",
        "port = 8080\nclient = [\"../client.py\", \"{ip}\"]",
    );
    // On a busy machine, a dozen interpreters are still starting when the load ends.
    let run = |more| format!("run inventory --target ./mine --keys 2 --concurrency 3 {SHORT} {more}");
    system.expect(&run("--out correct"), 0, &["totals"]);
    system.expect(&run("--out flawed -o flaw=retry"), 1, &["contradictory-responses"]);
    system.expect(&run("--out whole --promise pattern=true"), 4, &["missing field"]);
}

#[test]
#[ignore = "long"]
fn the_shop_ships_every_paid_order_unless_it_has_no_outbox() {
    need_postgresql_and("psycopg2, redis");
    need_program("redis-server", "redis-server");
    let system = copy("shop");
    let run =
        |more| format!("run --target ./mine --faults 'kill(queue, on-heal) at 1s for 2s' --for 4s {more}");
    system.expect(&run("--out correct"), 0, &["linearizable(model)", "invariants"]);
    system.expect(&run("--out flawed -o flaw=no-outbox"), 1, &["Paid but not shipped (key"]);
}

#[test]
#[ignore = "long"]
fn sqlite_without_syncs_loses_only_its_latest_commits() {
    if let Some(why) = ordeal_nemesis::machine().no_fuse {
        skip(why);
    }
    let system = copy("sqlite");
    // A run in which no element survives is vacuous, so the node has time to return and acknowledge more.
    let faults = "--faults 'power-loss at 1s for 200ms' --for 8s -o synchronous=NORMAL";
    let run = |more| format!("run --target ./mine {faults} {more}");
    system.expect(&run("--out strict"), 1, &["Lost element"]);
    system.expect(&run("--out weak --promise loss=latest"), 0, &["only-latest-lost"]);
}
