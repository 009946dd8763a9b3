//! Tests the HTML pages in headless Chromium, controlled by WebDriver.

mod faults;
mod history;
mod without_clients;

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use crate::common::{Folder, wait_for};
use serde_json::{Value, json};
use tokio::runtime::Runtime;

struct Browser {
    driver: Child,
    session: String,
    client: reqwest::Client,
    runtime: Runtime,
}

impl Browser {
    fn start(width: u32, dark: bool) -> Browser {
        ordeal_testing::need_program("chromedriver", "chromium-driver");
        let mut driver = Command::new("chromedriver").arg("--port=0").stdout(Stdio::piped()).spawn().unwrap();
        let lines = BufReader::new(driver.stdout.take().unwrap()).lines();
        let port = lines.map_while(Result::ok).find_map(|line| {
            let port = line.split("successfully on port ").nth(1)?;
            port.trim_end_matches('.').parse::<u16>().ok()
        });
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let client = reqwest::Client::builder().no_proxy().build().unwrap();
        let session = format!("http://127.0.0.1:{}/session", port.unwrap());
        let mut browser = Browser { driver, session, client, runtime };
        let size = format!("--window-size={width},1000");
        let mut options = vec![
            "--headless=new",
            "--disable-background-networking",
            "--disable-component-update",
            "--disable-quic",
            "--disable-gpu",
            "--disable-dev-shm-usage",
            &size,
        ];
        // As root, Chromium starts only without its sandbox.
        if nix::unistd::geteuid().is_root() {
            options.push("--no-sandbox");
        }
        if dark {
            options.push("--force-dark-mode");
        }
        let wanted = json!({
            "goog:chromeOptions": { "args": options },
            "goog:loggingPrefs": { "browser": "ALL" },
        });
        let session = browser.post("", &json!({ "capabilities": { "alwaysMatch": wanted } }));
        browser.session = format!("{}/{}", browser.session, session["sessionId"].as_str().unwrap());
        // A window is at least 500 pixels wide.
        let metrics = json!({ "width": width, "height": 844, "deviceScaleFactor": 1, "mobile": false });
        browser.post(
            "/goog/cdp/execute",
            &json!({ "cmd": "Emulation.setDeviceMetricsOverride", "params": metrics }),
        );
        browser
    }

    fn post(&self, command: &str, body: &Value) -> Value {
        let request = self.client.post(format!("{}{command}", self.session)).body(body.to_string());
        let answer = self.runtime.block_on(async { request.send().await.unwrap().text().await.unwrap() });
        let mut answer: Value = serde_json::from_str(&answer).unwrap();
        assert!(answer["value"]["error"].is_null(), "{command}: {answer}");
        answer["value"].take()
    }

    fn open(&self, page: &Path) {
        self.post("/url", &json!({ "url": format!("file://{}", page.display()) }));
    }

    /// The result of a script.
    fn ask(&self, script: &str) -> Value {
        self.post("/execute/sync", &json!({ "script": script, "args": [] }))
    }

    /// Waits until an expression is true.
    fn wait_for(&self, condition: &str) {
        wait_for(condition, || self.ask(&format!("return Boolean({condition})")) == true);
    }

    /// Moves the mouse to these positions, relative to the upper left corner of an element. `held`: with the button
    /// down.
    fn drag(&self, selector: &str, places: &[(i64, i64)], held: bool) {
        let scroll = "const one = document.querySelector(arguments[0]); one.scrollIntoView({block: 'center'}); \
                      const {left, top} = one.getBoundingClientRect(); return [left, top]";
        let corner = self.post("/execute/sync", &json!({ "script": scroll, "args": [selector] }));
        let at = |place: usize, offset: i64| corner[place].as_f64().unwrap() as i64 + offset;
        let move_to = |(x, y): (i64, i64)| json!({ "type": "pointerMove", "duration": 20, "x": at(0, x), "y": at(1, y) });
        let mut actions: Vec<Value> = places.iter().map(|place| move_to(*place)).collect();
        if held {
            actions.insert(1, json!({ "type": "pointerDown", "button": 0 }));
            actions.push(json!({ "type": "pointerUp", "button": 0 }));
        }
        self.post(
            "/actions",
            &json!({ "actions": [{ "type": "pointer", "id": "mouse", "actions": actions }] }),
        );
    }

    /// Presses and releases each of these keys.
    fn press(&self, keys: &str) {
        let stroke = |key: char| ["keyDown", "keyUp"].map(|kind| json!({ "type": kind, "value": key }));
        let actions = Vec::from_iter(keys.chars().flat_map(stroke));
        self.post("/actions", &json!({ "actions": [{ "type": "key", "id": "keys", "actions": actions }] }));
    }

    /// Checks that the page has no errors, loaded nothing, and fits its window.
    fn is_in_order(&self) {
        let log = self.post("/se/log", &json!({ "type": "browser" }));
        assert_eq!(log, json!([]), "messages of the console");
        assert_eq!(
            self.ask("return performance.getEntriesByType('resource').map(one => one.name)"),
            json!([])
        );
        assert_eq!(self.ask("return document.documentElement.scrollWidth <= innerWidth"), true);
    }

    /// The interval that the time axis shows.
    fn view(&self) -> (f64, f64) {
        let edge = |name: &str| {
            let text = self.ask(&format!("return document.querySelector('#axis').dataset.{name}"));
            text.as_str().unwrap().parse::<f64>().unwrap()
        };
        (edge("from"), edge("to"))
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        let close = self.client.delete(&self.session).send();
        let _ = self.runtime.block_on(close);
        let _ = self.driver.kill();
        let _ = self.driver.wait();
    }
}

/// A run of the in-memory target.
fn run(dir: &Folder, name: &str, more: &str, code: i32) -> std::path::PathBuf {
    dir.call(&format!("run register --target memory --seed 3 --out {name} {more}")).exits(code);
    dir.path(name).join("report.html")
}

const AXIS_IS_THERE: &str = "document.querySelector('#axis').dataset.ready";

#[test]
#[ignore = "long"]
fn a_violation_is_drawn_and_found_on_the_time_axis() {
    let dir = Folder::new();
    let browser = Browser::start(1280, false);
    let page = run(&dir, "bad", "--for 1s --rate 2000 --bug stale-read", 1);
    browser.open(&page);
    browser.wait_for(AXIS_IS_THERE);
    browser.is_in_order();
    assert_eq!(browser.ask("return document.querySelector('h1').innerText.startsWith('INVALID')"), true);
    // The impossible read is visible without scrolling.
    let top = "return document.querySelector('rect.impossible').getBoundingClientRect().top < innerHeight";
    assert_eq!(browser.ask(top), true);

    let whole = browser.view();
    browser.ask("document.querySelector('[data-anomaly]').click()");
    let near = browser.view();
    assert!(near.1 - near.0 < (whole.1 - whole.0) / 4.0, "{near:?} of {whole:?}");
    browser.ask("document.querySelector('[data-do=all]').click()");
    assert_eq!(browser.view(), whole);

    browser.drag("#axis", &[(300, 60), (500, 60), (600, 60)], true);
    let dragged = browser.view();
    assert!(dragged.0 > whole.0 && dragged.1 < whole.1, "{dragged:?} of {whole:?}");
    browser.ask("document.querySelector('#axis').focus()");
    let press = |key: &str| {
        browser.press(key);
        browser.view()
    };
    // WebDriver's code for the right arrow key.
    let moved = press("\u{e014}");
    assert!(moved.0 > dragged.0, "{moved:?} after {dragged:?}");
    let zoomed = press("+");
    assert!(zoomed.1 - zoomed.0 < moved.1 - moved.0, "{zoomed:?} after {moved:?}");

    // A line across the first node crosses at least one operation.
    press("0");
    let told = "return document.querySelector('#tip').hidden ? '' : document.querySelector('#tip').innerText";
    let hovered = (150..1_000).step_by(7).map(|x| {
        browser.drag("#axis", &[(x, 40)], false);
        browser.ask(told).as_str().unwrap().to_owned()
    });
    let hovered: Vec<String> = hovered.filter(|told| told.contains("client ")).take(40).collect();
    // Some compare-and-swaps fail.
    assert!(hovered.iter().any(|told| told.contains(" ok after ")), "{hovered:?}");
    browser.is_in_order();
}

#[test]
#[ignore = "long"]
fn long_runs_are_displayed_in_a_narrow_window() {
    let dir = Folder::new();
    let browser = Browser::start(390, true);
    let page = run(&dir, "long", "--for 3s --rate max", 0);
    let bytes = page.metadata().unwrap().len();
    assert!(bytes < 10_000_000, "{bytes} bytes");
    browser.open(&page);
    browser.wait_for(AXIS_IS_THERE);
    let drawn = browser.ask("return Number(document.querySelector('#axis').dataset.ready)").as_u64().unwrap();
    let verdict = dir.json("long/verdict.json");
    let all: u64 =
        ["ok", "fail", "info"].iter().map(|outcome| verdict["totals"][outcome].as_u64().unwrap()).sum();
    // Only a part of more than a million operations is drawn.
    assert!(drawn == all || drawn > 500_000, "{drawn} of {all}");
    browser.is_in_order();
    assert_eq!(browser.ask("return getComputedStyle(document.body).backgroundColor"), "rgb(13, 17, 23)");

    // The first screen has the broken rule, and all operations of its picture.
    let page = run(&dir, "bad", "--for 1s --rate 2000 --bug stale-read", 1);
    browser.open(&page);
    browser.wait_for(AXIS_IS_THERE);
    assert_eq!(browser.ask("return innerWidth"), 390);
    for parts in [".rules .broken", "#first mark", "#first svg.narrow .box"] {
        let seen = format!(
            "const boxes = [...document.querySelectorAll('{parts}')].map(one => one.getBoundingClientRect()); \
             return boxes.length > 0 && boxes.every(box => \
                 box.width > 0 && box.left >= 0 && box.right <= innerWidth && box.bottom <= innerHeight)"
        );
        assert_eq!(browser.ask(&seen), true, "{parts}");
    }
    // The timeline is redrawn when its width changes, even if nothing fits.
    browser.ask("document.querySelector('.axis').style.width = '40px'");
    browser.wait_for("document.querySelector('#axis').width <= 40 * devicePixelRatio");
    browser.is_in_order();
}

#[test]
#[ignore = "long"]
fn an_empty_history_and_the_list_of_runs_are_displayed() {
    let dir = Folder::new();
    let browser = Browser::start(1280, false);
    dir.write("empty.jsonl", "\n");
    let made = dir.call("report empty.jsonl --model register");
    let page = dir.path("empty.jsonl.html");
    assert!(page.exists(), "{made}");
    browser.open(&page);
    browser.wait_for(AXIS_IS_THERE);
    browser.is_in_order();

    dir.call("audit memory --runs 1 --for 200ms");
    browser.open(&dir.path("results/index.html"));
    let rows = "return [...document.querySelectorAll('tbody tr')].filter(row => !row.hidden).length";
    let all = browser.ask(rows).as_u64().unwrap();
    let choose = "const one = document.querySelector('[name=verdict]'); one.value = 'valid'; one.dispatchEvent(new Event('input'))";
    browser.ask(choose);
    let valid = browser.ask(rows).as_u64().unwrap();
    assert!(0 < valid && valid < all, "{valid} of {all}");
    browser.ask("document.querySelector('tbody tr:not([hidden]) a').click()");
    browser.wait_for("location.pathname.endsWith('report.html')");
    browser.post("/back", &json!({}));
    browser.wait_for(&format!("(() => {{ {rows} }})() === {valid}"));
    let broken =
        "return [...document.querySelectorAll('a')].filter(link => !link.getAttribute('href')).length";
    assert_eq!(browser.ask(broken), 0);
    browser.is_in_order();
}

#[test]
#[ignore = "long"]
fn an_undecided_run_a_campaign_and_the_list_of_runs_fit_a_phone() {
    let dir = Folder::new();
    let browser = Browser::start(375, false);
    browser.open(&run(&dir, "undecided", "--for 300ms --max-outage 5s", 3));
    browser.wait_for(AXIS_IS_THERE);
    browser.is_in_order();
    assert_eq!(browser.ask("return document.body.innerText.includes('--max-outage')"), true);

    run(&dir, "bad", "--for 1s --rate 2000 --bug stale-read", 1);
    dir.call("repeat bad --runs 2 --out again").exits(1);
    browser.open(&dir.path("again/report.html"));
    browser.is_in_order();

    // A target may be a long path.
    dir.call("run register --target memory --for 200ms").exits(0);
    browser.open(&dir.path("results/index.html"));
    browser.ask("document.querySelectorAll('option, td').forEach(one => one.append('a'.repeat(80)))");
    browser.is_in_order();
    assert_eq!(
        browser.ask("return document.querySelector('tbody tr').getBoundingClientRect().right <= innerWidth"),
        true
    );
}
