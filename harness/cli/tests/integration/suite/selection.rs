//! Tests that a trial at a call runs one test of pytest in place of the suite.

use serde_json::json;

use super::{repetitions, stack};

/// The last test takes more than half of the suite's time, also on a busy machine, so that a selection is worthwhile. `run`
/// is found through the user's own `PYTHONPATH`.
const TESTS: &str = "import os, time, uuid, pytest, run

@pytest.mark.parametrize('number', range(3))
def test_pays(number):
    run.NAME, run.ADDRESS = uuid.uuid4().hex, 'localhost:8000'
    run.pays_eventually()

def test_slow():
    started = int(open('/proc/self/stat').read().split()[21]) / os.sysconf('SC_CLK_TCK')
    time.sleep(1 + 1.5 * (time.clock_gettime(time.CLOCK_BOOTTIME) - started))
";

#[test]
#[ignore = "long"]
fn a_violation_is_found_with_one_test_and_its_plan_names_the_call_in_the_suite() {
    ordeal_testing::need_program("pytest", "python3-pytest");
    let dir = stack();
    dir.write("test_shop.py", TESTS);
    let suite = "pytest -q -p no:cacheprovider test_shop.py";
    let mut plan =
        dir.call(&format!("test --dry-run --faults 'end-connections(api>store)' -- {suite}")).json();
    let request = json!({ "route": "POST /pay/*", "nth": 3 });
    let point = json!({ "request": request, "caller": "api", "callee": "store", "label": "PUT /receipt/*", "nth": 1 });
    plan["faults"][0]["args"]["placement"] = json!({ "when": "at-call", "point": point, "fault": "fail" });
    dir.write("plan.json", plan.to_string());

    let mut run = dir
        .command("run --plan plan.json -o flaw=drops-work --promise suite-completes-within=300ms --out run");
    crate::common::Printed::of(run.env("PYTHONPATH", dir.path("tests")))
        .exits(1)
        .prints("is answered but never completed")
        .prints("`test_shop.py::test_pays[2]`")
        .logs("only `test_shop.py::test_pays[2]`, a failure of");
    let all = repetitions(&dir);
    assert!(
        all[2..all.len() - 1].iter().all(|it| it["selection"] == "test_shop.py::test_pays[2]"),
        "{all:?}"
    );
    assert_eq!(dir.json("run/plan.json")["faults"][0]["args"]["placement"]["point"], point);
    assert_eq!(dir.json_lines("run/suite/faults.jsonl")[0]["steps"][0]["args"]["placement"]["point"], point);
    assert!(!dir.path("run/suite/.plugins").exists());
}

#[test]
#[ignore = "long"]
fn the_suite_of_one_of_several_stacks_sees_its_plugins_but_no_other_stack() {
    let dir = stack();
    let script = "plugins=${PYTHONPATH##*:}
touch $plugins/../../../stray 2>/dev/null
echo $(ls $plugins | grep jest) $(ls $plugins/../../.. | wc -l) >> seen
exec python3 -S tests/run.py pays
";
    dir.write("suite.sh", script);
    let options = "--faults lose-response --completes-within 300ms -o flaw=drops-work";
    dir.call(&format!("test {options} --for 1m --jobs 2 --out run sh suite.sh")).exits(1);
    let seen = dir.read("seen");
    assert!(!seen.is_empty() && seen.lines().all(|line| line == "jest.cjs 1"), "{seen}");
}
