//! Tests the reports of runs that a suite, a command or a test has driven.

use ordeal_client::Cluster;
use serde_json::{Value, json};

use super::{AXIS_IS_THERE, Browser};
use crate::common::Folder;
use crate::stack::Stack;

/// Marks a failure during one fault, as pytest does, and names it after another.
const LOAD: &str = r#"
ordeal inject 'partition(api-db)' > /dev/null
printf 'test_sum.py .F'
until grep '"load.log"' "$ORDEAL_RUN/log-times.jsonl" | grep -q '"bytes":14[,}]'; do sleep 0.02; done
(ordeal heal && ordeal inject 'pause(worker)' && ordeal heal) > /dev/null
echo '. [100%]'
echo 'E   the reason'
echo 'FAILED test_sum.py::twice - assert n1 == <b>10</b>'
exit 1
"#;

impl Browser {
    /// Opens the report in `run`, and returns the data of its timeline too.
    fn of_run(dir: &Folder, width: u32) -> (Browser, Value) {
        let browser = Browser::start(width, false);
        browser.open(&dir.path("run/report.html"));
        browser.wait_for(AXIS_IS_THERE);
        browser.is_in_order();
        let text = browser.text("body");
        for jargon in ["0 operations", " clients,", "nemesis", "VACUOUS", "proved"] {
            assert!(!text.contains(jargon), "{jargon}: {text}");
        }
        let data = browser.ask("return JSON.parse(document.querySelector('#run').textContent)");
        (browser, data)
    }

    fn text(&self, selector: &str) -> String {
        self.ask(&format!("return document.querySelector('{selector}').innerText"))
            .as_str()
            .unwrap()
            .to_owned()
    }

    fn link(&self, selector: &str) -> String {
        let target = self.ask(&format!("return document.querySelector('{selector}').getAttribute('href')"));
        target.as_str().unwrap().to_owned()
    }

    /// All that the timeline says about what it has drawn.
    fn tips(&self) -> String {
        // To read a size or a position lays the page out anew, which is too slow for thousands of moves.
        let script = "const axis = document.querySelector('#axis'), tip = document.querySelector('#tip'), all = new Set(); \
                      const {clientWidth, clientHeight} = axis; \
                      Object.defineProperty(tip, 'offsetWidth', {value: 0}); \
                      Object.defineProperty(axis, 'offsetTop', {value: axis.offsetTop}); \
                      for (let offsetY = 0; offsetY < clientHeight; offsetY += 10) \
                      for (let offsetX = 0; offsetX < clientWidth; offsetX += 4) \
                      { axis.onpointermove({offsetX, offsetY}); all.add(tip.textContent) } \
                      return [...all].join('\\n')";
        self.ask(script).as_str().unwrap().to_owned()
    }
}

#[test]
#[ignore = "long"]
fn the_failure_of_a_command_is_shown_once_with_its_fault_and_its_log() {
    let stack = Stack::new(&[]);
    stack.dir.write("load.sh", LOAD);
    let run = stack.ordeal("run", "--load 'sh load.sh' --faults none --for 2m").exits(1);
    let failure = "FAILED test_sum.py::twice - assert n1 == <b>10</b>";
    let during = "during partition api-1 api-2 | db";
    for printed in [run, stack.dir.call("show run"), stack.dir.call("check run")] {
        let all = printed.prints(during).prints("run/checks/load.log").prints("the reason").both();
        assert_eq!(all.matches(failure).count(), 1, "{all}");
        assert!(!all.contains("0 ok") && !all.contains(" clients"), "{all}");
    }

    let (browser, data) = Browser::of_run(&stack.dir, 1280);
    assert!(browser.text("h1").starts_with("INVALID sh load.sh on "));
    assert_eq!(browser.text("body").matches(failure).count(), 1);
    assert_eq!(browser.link("#t1 td:last-child a"), "checks/load.log");
    assert_eq!(data["labels"], json!(["api-1", "api-2", "db", "worker"]));
    let times = ["/faults/0/from", "/executions/0/failures/0/0", "/faults/0/to", "/faults/1/from", "/end"];
    let times = times.map(|path| data.pointer(path).unwrap().as_u64().unwrap());
    assert!(times.is_sorted_by(|one, next| one < next), "{times:?}");
    browser.ask("document.querySelector('[data-zoom]').click()");
    let tips = browser.tips();
    assert!(tips.contains(during) && tips.contains("sh load.sh: failed"), "{tips}");
}

#[test]
#[ignore = "long"]
fn each_repetition_of_a_suite_is_drawn_and_links_its_output() {
    let dir = crate::suite::stack();
    let test = "test --for 10m --faults 'kill(store)' -o flaw=forgets --out run python3 tests/run.py notes";
    let printed = dir.call(test).exits(1).prints("run/suite/");
    assert!(!printed.stdout.contains("nemesis"), "{printed}");
    let (browser, data) = Browser::of_run(&dir, 500);
    let events = dir.json_lines("run/history.jsonl");
    let repetitions = events.iter().filter(|event| event["f"] == "repetition").count();
    assert_eq!(data["executions"].as_array().unwrap().len(), repetitions);
    let row = browser.text("[data-outcome=failed]");
    assert!(row.contains("kill store") && row.contains("recurs with the fault"), "{row}");
    let log = browser.link("[data-outcome=failed] td:last-child a");
    assert!(dir.read(&format!("run/{log}")).contains("the note is gone"));
    browser.ask("document.querySelector('[data-anomaly]').click()");
    let tips = browser.tips();
    assert!(tips.contains("failed\nfaults: kill store"), "{tips}");

    dir.write("run/history.jsonl", dir.read("run/history.jsonl").replace(&log, "../elsewhere"));
    dir.call("check run").exits(1);
    assert!(!dir.read("run/report.html").contains("href=\"../"));
}

#[test]
#[ignore = "long"]
fn a_test_that_panics_is_named_and_repeated() {
    let stack = Stack::new(&[]);
    let builder = Cluster::builder(stack.target()).program(env!("CARGO_BIN_EXE_ordeal"));
    let builder = builder.args(["--out".into(), stack.run()]);
    let test = std::thread::Builder::new().name("sums::twice".to_owned()).spawn(|| {
        let cluster = builder.start().unwrap();
        cluster.inject("pause(db)").unwrap();
        panic!("expected: <i>20</i>\nsecond line");
    });
    test.unwrap().join().unwrap_err();
    let (browser, _) = Browser::of_run(&stack.dir, 1280);
    assert!(browser.text("h1").starts_with("FAILED sums::twice on "));
    assert_eq!(browser.text(".lead"), "sums::twice failed during pause db: expected: <i>20</i>");
    assert!(browser.text("pre.output").contains("second line"));
    assert!(browser.text("#repeat").ends_with("cargo test -- --include-ignored --exact sums::twice"));
    // The mistake may be the test's.
    assert_eq!(stack.dir.json("run/verdict.json")["verdict"], "unknown");
}
