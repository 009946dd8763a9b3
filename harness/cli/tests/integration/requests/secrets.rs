//! Each source of secrets has a value that begins with `MARK`. The service logs them all, and no output may have one.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use super::notes;
use crate::common::{Folder, Printed, is_in_use, wait_for};

const REQUESTS: &str = r#"@base = {{$dotenv HOOK}}
# @header Authorization: Bearer {{login.response.body.$.value}}
# @header Cookie: shop=MARKfixedCookie1; remember=MARKfixed%2BCookie2
# @header X-Customer: MARKfixedHeader
# @header X-Short-Token: {{$dotenv SHORT}}
# @header X-From: {{$processEnv FROM_PROCESS}} {{private}}

### login
# @once
POST /login

{"user": "MARKuser1", "pass": "MARKp", "query": "mutation { login(password: \"MARKgraphql\") }", "db": ["pg://a:MARKinUrl@db"]}

### form
# @once
POST /login
Content-Type: application/x-www-form-urlencoded

user[email]=MARK%40mail&user[password]=MARKform

### multipart
# @once
POST /login
Content-Type: multipart/form-data; boundary=b

--b
Content-Disposition: form-data; name="answer"

MARKmultipart
--b--

### note
# @setup
POST /notes

{"owner": "MARKuser1", "user[password]": "MARKnamed"}

### add
POST {{base}}/{{note.response.body.$.id}}/add?n={{n}}&key=MARKquery1&access_token=MARKa

### get
GET /notes/{{note.response.body.$.id}}
"#;
const MANIFEST: &str = r#"name = "notes"
requests = "api.http"
nodes = 1
port = 8000
program = "./notes.py"
args = ["secrets,token,racy", "{ip}", "8000", "--password=MARKargument", "{api-token}"]
env = { DATABASE_PASSWORD = "MARKenvironment", PIN_PASSWORD = "MARKe", STORE = "redis://:MARKstore@db" }
headers = { X-Tenant = "MARKmanifestHeader", Proxy-Authorization = "Token MARKscheme" }
options.api-token = { default = "none" }
check = [{ name = "quotes", command = ["sh", "-c", "echo MARKenvironment MARKscheme $(printenv FROM_PROCESS | cut -c 8-) >&2"] }]
"#;
const FLAGS: &str = "--target . -o api-token=MARKoption --faults none";

fn folder() -> Folder {
    let folder = notes::folder(REQUESTS);
    folder.write("target.toml", MANIFEST);
    folder.write(".env", "SHORT=MARKs # five bytes\nHOOK=http://localhost:8000/hooks/MARKinPath\n");
    folder.write("http-client.private.env.json", r#"{"dev": {"private": "MARKprivate"}}"#);
    folder
}

fn command(folder: &Folder, line: &str) -> Command {
    let mut command = folder.command(line);
    command.env("FROM_PROCESS", "Bearer MARKprocess1");
    command
}

#[track_caller]
fn assert_no_mark(place: &str, text: &str) {
    let found = Vec::from_iter(
        text.match_indices("MARK").map(|(at, _)| String::from_iter(text[at..].chars().take(24))),
    );
    assert!(found.is_empty(), "{place} has {:?}", &found[..found.len().min(5)]);
}

/// Returns the number of files.
fn search(path: &Path) -> usize {
    if path.is_dir() {
        return fs::read_dir(path).unwrap().map(|entry| search(&entry.unwrap().path())).sum();
    }
    assert_no_mark(
        &path.display().to_string(),
        &String::from_utf8_lossy(&fs::read(path).unwrap_or_default()),
    );
    1
}

#[test]
#[ignore = "long"]
fn no_secret_is_in_the_output_or_in_a_file_of_a_run_or_a_campaign() {
    let folder = folder();
    fs::create_dir(folder.path("out")).unwrap();
    for line in [
        format!(
            "run {FLAGS} --for 2s --out out/run --junit out/junit.xml --markdown out/summary.md --verbose"
        ),
        "repeat out/run --runs 1 --out out/campaign -- -o api-token=MARKoption".to_owned(),
        "check out/run".to_owned(),
    ] {
        assert_no_mark(&line, &Printed::of(&mut command(&folder, &line)).exits(1).both());
    }
    for line in ["show out/run --logs", "target check . --no-rehearsal"] {
        assert_no_mark(line, &Printed::of(&mut command(&folder, line)).both());
    }
    assert!(search(&folder.path("out")) > 20);
    assert!(folder.read("out/run/nodes/n1/stderr.log").contains("'x-short-token': '*****'"));
    assert!(folder.read("out/run/history.jsonl").contains("&key=$KEY&access_token=$ACCESS_TOKEN"));
    let again = "run --plan out/run/plan.json --dry-run";
    Printed::of(&mut command(&folder, again)).exits(2).logs("does not store the secret option_api_token");
    Printed::of(&mut command(&folder, &format!("{again} -o api-token=MARKoption"))).exits(0);
}

#[test]
fn a_killed_run_leaves_its_logs_without_secrets() {
    let folder = folder();
    let mut run = command(&folder, &format!("run {FLAGS} --for 1m --out run"));
    let mut run = run.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    let log = || fs::read_to_string(folder.path("run/nodes/n1/stderr.log")).unwrap_or_default();
    wait_for("writes in the log", || log().matches("/add").count() > 5);
    run.kill().unwrap();
    run.wait().unwrap();
    wait_for("the end of the sandbox", || !is_in_use(&folder.path("run")));
    assert!(search(&folder.path("run")) > 4);
    assert!(folder.read("run/nodes/n1/stdout.log").contains("started with ***"));
}
