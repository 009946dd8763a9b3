//! Tests assertions of the Antithesis SDK for Rust. The Python package's tests have those for Python.

use std::time::Duration;

use antithesis_sdk::prelude::*;
use serde_json::json;

use crate::custom::System;

/// If this is set, the test program is a node. It is the stock of that node.
pub(crate) const STOCK: &str = "ORDEAL_TEST_STOCK";

#[expect(clippy::print_stdout, reason = "it says that the node is ready")]
pub(crate) fn node(stock: i64) -> ! {
    antithesis_init();
    assert_always!(stock >= 0, "stock is never negative", &json!({ "stock": stock }));
    assert_sometimes!(stock == 1, "one is left");
    assert_sometimes!(stock > 100, "the store is full");
    if stock == 77 {
        assert_reachable!("the lucky number");
        assert_unreachable!("the impossible");
    }
    println!("ready");
    loop {
        std::thread::sleep(Duration::from_secs(1));
    }
}

fn system() -> System {
    let manifest = format!(
        r#"
        name = "asserting"
        workload = "echo"
        nodes = 2
        program = {:?}
        ready = {{ log = "ready" }}
        client = ["sed", "-u", "s/{{/{{\"type\":\"ok\",/"]
        faults = "none"
        duration = "1s"
        read-only = true
        env = {{ {STOCK} = "{{stock}}" }}
        options.stock.default = "1"
        "#,
        std::env::current_exe().unwrap()
    );
    System::of(&[("target.toml", &manifest)])
}

#[test]
fn a_failed_assertion_is_a_violation_on_the_timeline() {
    let system = system();
    system.run(
        "",
        0,
        &[
            "0 of 5 assertions failed",
            "never true: reachable `the lucky number`, sometimes `the store is full`",
        ],
    );
    system.run("-o stock=77", 1, &["Failed assertion the impossible: n"]);
    let headline =
        ["Failed assertion stock is never negative: n", "`always` in `assertions.rs:", r#"{"stock":-2}"#];
    system.run("-o stock=-2", 1, &headline);
    let verdict = system.dir.json("run/verdict.json");
    let finding =
        verdict["findings"].as_array().unwrap().iter().find(|it| it["checker"] == "assertions").unwrap();
    assert_eq!(finding["anomalies"].as_array().unwrap().len(), 2, "one for each node");
    assert!(system.dir.read("run/report.html").contains("Show this on the timeline"));
}

#[test]
fn a_search_lists_what_never_held() {
    let args = "search --target ./ --faults none --budget 1s --jobs 1 --out search";
    let listed = "made true: reachable `the lucky number` sometimes `the store is full`";
    assert!(!system().expect(args, 0, &[listed]).contains("one is left"));
}
