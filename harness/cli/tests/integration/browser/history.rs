//! The table of the history, and its filters.

use serde_json::{Value, json};

use super::{AXIS_IS_THERE, Browser};
use crate::common::Folder;

const MARKUP: &str = "</script><img src=x><b>busy</b>";
/// Columns of the table.
const EVENT: usize = 0;
const KEY: usize = 5;
const RESPONSE: usize = 9;

/// Opens the report of writes by four clients to five keys on two nodes. Every tenth fails, and the operation `stale`
/// reads an overwritten value instead.
fn open(browser: &Browser, dir: &Folder, operations: u64, stale: u64) {
    let mut history = String::new();
    for n in 0..operations {
        let (f, value) = if n == stale { ("read", n - 10) } else { ("write", n) };
        for (index, kind) in [(2 * n, "invoke"), (2 * n + 1, if n % 10 == 9 { "fail" } else { "ok" })] {
            let event = json!({
                "index": index, "time": index * 1_000_000, "process": n % 4, "type": kind, "f": f, "value": value,
                "key": n % 5, "node": format!("n{}", n % 2 + 1), "error": (kind == "fail").then_some(MARKUP),
            });
            history += &format!("{event}\n");
        }
    }
    dir.write("run/history.jsonl", history);
    dir.write("run/plan.json", ordeal_core::Plan::nothing("register", "memory").to_json());
    let early = format!("elected {MARKUP}\n");
    dir.write("run/nodes/n1/stdout.log", format!("{early}much later\n"));
    let written =
        |time: u64, bytes| json!({ "time": time, "node": "n1", "log": "stdout.log", "bytes": bytes });
    let times = [written(1_000_000, early.len()), written(399_000_000, early.len() + 11)];
    dir.write("run/log-times.jsonl", format!("{}\n{}\n", times[0], times[1]));
    dir.call("check run").exits(1);
    browser.open(&dir.path("run/report.html"));
    browser.wait_for(AXIS_IS_THERE);
}

fn column(browser: &Browser, rows: &str, nth: usize) -> Value {
    browser.ask(&format!(
        "return [...document.querySelectorAll('#rows tbody {rows}')].map(row => row.cells[{nth}].innerText)"
    ))
}

fn text(browser: &Browser, selector: &str) -> String {
    let text = browser.ask(&format!("return document.querySelector('{selector}')?.innerText"));
    text.as_str().unwrap_or_default().to_owned()
}

#[test]
#[ignore = "long"]
fn the_history_is_filtered_with_the_timeline_and_linked_from_violations() {
    let dir = Folder::new();
    let browser = Browser::start(1280, false);
    let click = |selector: &str| browser.ask(&format!("document.querySelector('{selector}').click()"));
    open(&browser, &dir, 200, 151);
    assert_eq!(text(&browser, "#partial"), "");
    click("#rows tbody tr");
    assert_eq!(text(&browser, "#logs pre"), format!("0.001 s  n1  elected {MARKUP}"));
    click("#later");
    assert_eq!(text(&browser, "#listed"), "101 to 200 of 200");
    for (filters, count) in [
        (json!({ "key": "3" }), 40),
        (json!({ "client": "0" }), 50),
        (json!({ "node": "n2" }), 100),
        (json!({ "key": "3", "client": "0" }), 10),
        (json!({ "outcome": "failed" }), 20),
    ] {
        click("#clear");
        let drawn = browser.ask(&format!(
            "for (const [name, value] of Object.entries({filters})) \
               Object.assign(document.forms.filters[name], {{value}}).dispatchEvent(new Event('input', {{bubbles: true}})); \
             return Number(document.querySelector('#axis').dataset.drawn)"
        ));
        assert_eq!(drawn, count, "{filters}");
        assert_eq!(text(&browser, "#listed"), format!("1 to {count} of {count}"), "{filters}");
    }
    assert_eq!(column(&browser, "tr", RESPONSE), json!(vec![MARKUP; 20]));

    click("#a1 [data-rows]");
    assert_eq!(column(&browser, "tr", EVENT), json!(["#282 #283", "#292 #293", "#302 #303"]));
    click("#a1 [data-key]");
    assert_eq!(column(&browser, "tr", KEY), json!(vec!["1"; 40]));
    click("[data-do=in]");
    assert_eq!(text(&browser, "#listed"), "1 to 20 of 20");
    browser.is_in_order();

    open(&browser, &dir, 25_000, 19_001);
    let note = text(&browser, "#partial");
    assert!(note.contains("of 25,000 operations") && note.ends_with("ordeal show run --history"), "{note}");
    click("[data-key]");
    assert_eq!(column(&browser, ".blamed", EVENT), json!(["#38002 #38003"]));
    browser.is_in_order();
}

#[test]
#[ignore = "long"]
fn the_history_follows_the_keyboard_and_the_mouse() {
    let dir = Folder::new();
    let browser = Browser::start(1280, false);
    open(&browser, &dir, 200, 151);
    let selected = || column(&browser, "[aria-selected=true]", EVENT);
    browser.ask("document.querySelector('#rows tbody tr').focus()");
    // WebDriver's codes for Tab and Enter.
    browser.press("\u{e004}\u{e007}");
    assert_eq!(selected(), json!(["#2 #3"]));

    browser.ask("document.forms.filters.client.focus()");
    browser.press("2");
    browser.drag("#rows tbody tr", &[(20, 5)], true);
    assert_eq!(selected(), json!(["#4 #5"]));

    browser.ask("document.querySelector('[data-anomaly]').click()");
    assert_eq!(browser.ask("return document.forms.filters.client.value"), "");
    let near = browser.view();
    browser.wait_for("history.state?.view[0] > 0");
    browser.post("/refresh", &json!({}));
    browser.wait_for(AXIS_IS_THERE);
    assert_eq!(browser.view(), near);

    browser.drag("#axis", &[(600, 42)], false);
    let click = ["pointerDown", "pointerUp"].map(|kind| json!({ "type": kind, "button": 0 }));
    let twice = [click.clone(), click].concat();
    browser.post("/actions", &json!({ "actions": [{ "type": "pointer", "id": "mouse", "actions": twice }] }));
    assert_eq!(browser.view().0, 0.0);
    browser.is_in_order();
}
