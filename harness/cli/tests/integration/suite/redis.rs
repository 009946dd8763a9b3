//! Tests the lost response of a blocking pop in a real Redis.

use serde_json::json;

use crate::common::{Folder, need_sandbox};

const MANIFEST: &str = r#"
name = "vouchers"
workload = "command"
options.flaw.default = "none"
[roles.api]
program = "python3"
args = ["{dir}/vouchers.py", "{flaw}"]
after = ["db"]
port = 8080
publish = ["8000:8080"]
[roles.db]
program = "redis-server"
args = ["--protected-mode", "no", "--save", "", "--dir", "{data_dir}"]
port = 6379
"#;

#[test]
#[ignore = "long"]
fn a_pop_that_takes_effect_may_get_an_error_but_no_rejection() {
    need_sandbox();
    ordeal_testing::need_program("redis-server", "redis-server");
    let dir = Folder::with(&[("target.toml", MANIFEST), ("vouchers.py", include_str!("vouchers.py"))]);
    let options = "--faults 'lose-response(api>db)' --completes-within 300ms";
    let mut plan = dir.call(&format!("test --dry-run {options} python3 vouchers.py test")).json();
    let request = json!({ "route": "POST /take/*", "nth": 1 });
    let point = json!({ "request": request, "caller": "api", "callee": "db", "label": "BLPOP", "nth": 1 });
    plan["faults"][0]["args"]["placement"] =
        json!({ "when": "at-call", "point": point, "fault": "lose-response" });
    dir.write("plan.json", plan.to_string());

    dir.call("run --plan plan.json").exits(0).prints("✓ A fault may cause errors, but no wrong answers");
    dir.call("run --plan plan.json -o flaw=lies").exits(1).prints("`POST /take/*` #1 is rejected with 402");
}
