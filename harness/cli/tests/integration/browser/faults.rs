//! The faults of a run, as its page and its history tell them.

use ordeal_core::{History, Timeline};
use serde_json::json;

use super::{AXIS_IS_THERE, Browser};
use crate::common::Folder;

#[test]
#[ignore = "long"]
fn each_fault_has_one_span_and_its_operations_however_long_the_run_is() {
    ordeal_testing::need_namespaces();
    let dir = Folder::new();
    let faults = "partition at 2s for 1s; kill at 5s for 1s; pause at 9s for 1s";
    let printed =
        dir.call(&format!("run patients --faults '{faults}' --for 12s --rate 1500 --out run")).exits(0);
    let history = History::parse(&dir.read("run/history.jsonl")).unwrap();
    let windows = Timeline::of(&history.events).lasting();
    assert_eq!(windows.len(), 3);
    let (longest_ns, kind) = windows.iter().map(|it| (it.to_ns - it.from_ns, &it.fault)).max().unwrap();
    printed.says(&format!("longest: {kind}, {:.1} s", longest_ns as f64 / 1e9));

    let browser = Browser::start(1280, false);
    browser.open(&dir.path("run/report.html"));
    browser.wait_for(AXIS_IS_THERE);
    let bars = browser.ask("return JSON.parse(document.querySelector('#run').textContent).faults");
    let rows = browser.ask("return document.querySelector('.effect').innerText");
    for (at, window) in windows.iter().enumerate() {
        assert_eq!(json!([bars[at]["from"], bars[at]["to"]]), json!([window.from_ns, window.to_ns]));
        let [from, to] = [window.from_ns, window.to_ns].map(|ns| ns as f64 / 1e9);
        assert!(rows.as_str().unwrap().contains(&format!("{from:.1} to {to:.1} s")), "{window:?}: {rows}");
        assert!(to - from >= 0.9, "it has lasted for its second: {window:?}");

        let view = json!([window.from_ns, window.to_ns]);
        browser.ask(&format!(
            "history.replaceState({{view: {view}, end: JSON.parse(document.querySelector('#run').textContent).end}}, '')"
        ));
        browser.post("/refresh", &json!({}));
        browser.wait_for(AXIS_IS_THERE);
        assert_eq!(browser.view().0, window.from_ns as f64);
        browser.wait_for("document.querySelector('#rows tbody tr')");
    }
    browser.is_in_order();
}
