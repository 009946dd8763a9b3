//! A test that polls for the effect of a write, and never sees it after a restart.

use super::*;

#[test]
fn a_write_was_never_completed_only_if_the_answer_stays_as_before_it() {
    let name = |last: u32| {
        let plan = Plan { fault_kinds: vec!["kill".to_owned()], ..plan(Some(2_000)) };
        let tested = run_plan(&plan, api_and_store(), |script, _| {
            let before = "PUT /a 200; GET /a 200 =5";
            if restarts_the_store(script) {
                (1, format!("{before}; GET /a 200 ={last}; GET /a 200 ={last} forever"))
            } else {
                (0, format!("{before}; GET /a 200 =15"))
            }
        });
        tested.finding.anomalies[0].name.clone()
    };
    assert_eq!([5, 25].map(name), ["never-completed", "wrong-answer"]);
}
