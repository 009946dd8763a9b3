//! A service that an ordinary framework serves, with that framework's own errors and limits.

use crate::common::{Folder, need_sandbox};

const MANIFEST: &str = r#"
name = "stock"
workload = "inventory"
promise.pattern = false
nodes = 1
port = 8080
faults = "none"
duration = "2s"
program = "/usr/bin/python3"
args = ["-B", "-m", "uvicorn", "stock_api:app", "--app-dir", "{dir}", "--host", "{ip}", "--port", "{port}"]
"#;
const HEADERS: &str = "headers.Authorization = 'Bearer opensesame'";

fn service(headers: &str) -> Folder {
    need_sandbox();
    ordeal_testing::need_program("uvicorn", "python3-fastapi uvicorn");
    Folder::with(&[
        ("target.toml", &format!("{MANIFEST}{headers}")),
        ("stock_api.py", include_str!("stock_api.py")),
    ])
}

#[test]
#[ignore = "long"]
fn a_stock_fastapi_service_is_valid_unless_technical_limits_are_demanded() {
    let dir = service(HEADERS);
    dir.call("run --target .")
        .exits(0)
        .says("✓ A request that the contract refuses has no effect")
        .says("beyond a technical limit");
    dir.call("run --target . --promise probes=all --verbose")
        .exits(1)
        .says("limit-ignored")
        .says("\"$(printf %");
}

#[test]
#[ignore = "long"]
fn a_wrong_token_names_the_remedy_and_is_masked_in_the_error_and_the_history() {
    let dir = service(&HEADERS.replace("opensesame", "openbarley"));
    dir.call("run --target . --out run")
        .exits(4)
        .says("set `headers` in the manifest")
        .says("Bearer **********");
    assert!(!dir.read("run/history.jsonl").contains("openbarley"));
}

#[test]
fn a_header_that_http_does_not_allow_is_refused() {
    let dir = Folder::with(&[("target.toml", &format!("{MANIFEST}headers.'A b' = 'c'"))]);
    dir.call("run --target . --dry-run").exits(2).says("the name or the value of `A b`");
}
