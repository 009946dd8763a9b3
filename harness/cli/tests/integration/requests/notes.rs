//! A service with a record of its user: what a run may write to, what it compares, and what its script can see.

use std::process::Command;

use crate::common::{Folder, Printed, need_sandbox, path_with_ordeal};

const NOTES: &str = "### note\n# @setup\nPOST /notes\n\n### add\nPOST /notes/{{note.response.body.$.id}}/add?n={{n}}\n\n\
                     ### get\nGET /notes/{{note.response.body.$.id}}\n";
const URL: &str = "http://127.0.0.9:8000";

pub(super) fn folder(requests: &str) -> Folder {
    need_sandbox();
    Folder::with(&[("notes.py", include_str!("notes.py")), ("api.http", requests)])
}

/// Runs a script beside the service, in a network of their own. It can call `audit`.
fn beside(folder: &Folder, traits: &str, script: &str) -> Printed {
    ordeal_testing::need_program("ip", "iproute2");
    ordeal_testing::need_program("curl", "curl");
    let script = format!(
        "ip link set lo up; ./notes.py {traits} 127.0.0.9 8000 >server.log 2>&1 & trap \"kill $! 2>/dev/null\" EXIT
         until curl -so /dev/null --noproxy '*' {URL}/form; do [ $((tries += 1)) -lt 1000 ] || exit 9; sleep 0.05; done
         audit='ordeal run --requests api.http --url {URL} --keys 50 --out run'
         {script}"
    );
    let mut shell = Command::new("unshare");
    shell.args(["-rn", "sh", "-c", &script]).env("PATH", path_with_ordeal()).env("ORDEAL_ENGINE", "none");
    Printed::of(shell.current_dir(folder.root()))
}

/// Runs the script with four tries. Its own number depends on how often the race has recurred.
const FEW_TRIES: &str = "sed -i '/^for try/s/seq [0-9]*/seq 4/' run/race-1.sh; sh run/race-1.sh";

/// The script must show the race, and end with this code on the service without it.
fn check_script(requests: &str, traits: &str, code_when_fixed: i32) {
    let folder = folder(requests);
    beside(&folder, &format!("{traits},racy"), "$audit; [ $? = 1 ] || exit 8; sh run/race-1.sh")
        .exits(1)
        .prints("At once, in try");
    beside(&folder, traits, FEW_TRIES).exits(code_when_fixed);
}

#[test]
fn a_write_that_may_change_a_record_of_the_user_is_never_sent() {
    for (traits, write, read) in [
        ("locale", "/notes/1/add", "/notes/{{note.response.body.$.id}}"),
        ("locale", "/notes/{{note.response.body.$.owner}}/add", "/notes/{{note.response.body.$.id}}"),
        ("locale", "/mine/add", "/mine"),
        ("visit", "/mine/add", "/mine"),
        ("visit", "/mine/add\nX-Trace: {{key}}", "/mine\nX-Trace: {{key}}"),
        ("mine", "/notes/1/add", "/mine"),
    ] {
        let folder =
            folder(&format!("### note\n# @setup\nPOST /notes\n### add\nPOST {write}\n### get\nGET {read}"));
        let printed = beside(&folder, traits, "$audit").logs("line 5, `add`: ");
        assert!(matches!(printed.code, Some(2 | 4)), "{printed}");
        assert!(!folder.read("server.log").contains("/add"), "{write} was sent");
    }
}

#[test]
fn a_cookie_names_the_key_if_a_read_depends_on_it() {
    let requests = "### note\n# @setup\nPOST /notes\n### add\nPOST /mine/add?n={{n}}\n### get\nGET /mine\n### other\nGET /notes/1";
    beside(&folder(requests), "mine", "$audit").exits(0).prints("name no key or lack a value: `other`");
    beside(&folder(requests), "mine,racy", "$audit").exits(1);
}

#[test]
#[ignore = "long"]
fn a_race_is_not_hidden_by_a_large_page_or_by_a_read_that_needs_a_write() {
    beside(&folder(NOTES), "large,racy", "$audit").exits(1);
    let receipt = format!("{NOTES}### receipt\nGET /mine/receipt");
    beside(&folder(&receipt), "mine,coarse,racy", "$audit").exits(1).prints("receipt → ");
    let bonus = format!("{NOTES}### bonus\nGET /mine/bonus");
    beside(&folder(&bonus), "mine,coarse,racy", "$audit").exits(1).prints("bonus → ");
}

#[test]
fn a_service_that_is_picky_or_terse_is_valid() {
    beside(&folder(NOTES), "long-ids,gzip", "$audit").exits(0);
    beside(&folder(NOTES), "bom,rows", "$audit").exits(0);
}

#[test]
fn a_value_that_an_answer_lacks_is_named() {
    let printed = beside(&folder(&NOTES.replace("$.id", "$.data.id")), "plain", "$audit");
    printed.exits(4).logs("the answer to `note` has no `body.$.data.id`");
    let printed =
        beside(&folder(&NOTES.replace("POST /notes\n", "POST {{base}}/nowhere\n")), "plain", "$audit");
    printed.exits(4).logs("HTTP 404").logs("{{base}} has no value");
}

#[test]
#[ignore = "long"]
fn the_script_sees_a_race_in_pages_numbers_and_lists() {
    for traits in ["page", "number", "list", "long-numbers", "token-field"] {
        check_script(NOTES, traits, 0);
    }
}

#[test]
#[ignore = "long"]
fn the_script_accepts_a_fix_that_refuses_with_status_200() {
    check_script(&NOTES.replace("### note", "### first").replace("{{note", "{{first"), "soft", 0);
}

#[test]
fn the_script_sends_tokens_as_the_run_did() {
    let logins = "### form\n# @once\nGET /form\n### login\n# @once\nPOST /login\n\
                  # @header Authorization: Bearer {{login.response.body.$.value}}\n";
    let guarded = "\nContent-Type: application/x-www-form-urlencoded\nX-XSRF-TOKEN: {{form.response.cookies.XSRF-TOKEN}}\n\n\
                   authenticity_token={{form.response.form.authenticity_token}}\n\n";
    let head = "### head\nHEAD /notes/{{note.response.body.$.id}}";
    check_script(&[logins, &NOTES.replace("\n\n", guarded), head].concat(), "token,csrf", 0);
}

#[test]
#[ignore = "long"]
fn a_script_that_cannot_see_the_race_never_says_that_it_is_gone() {
    let script = &format!("$audit; [ $? = 1 ] || exit 8; {FEW_TRIES}");
    beside(&folder(NOTES), "by-id,racy", script).exits(3).prints("cannot compare the part");
    let folder = folder(NOTES);
    beside(&folder, "racy", script).exits(1);
    beside(&folder, "number,racy", "sh run/race-1.sh").exits(3).prints("sees no effect");
    beside(&folder, "racy,created", "sh run/race-1.sh").exits(1);
    beside(&folder, "throttled,racy", "sh run/race-1.sh").exits(3).prints("refused in most tries");
    beside(&folder, "token,racy", "sh run/race-1.sh").exits(2).logs("got the status 401");
}

#[test]
#[ignore = "long"]
fn a_running_service_that_stops_answering_ends_the_run() {
    for traits in ["dies", "hangs"] {
        let printed = beside(&folder(NOTES), traits, "${audit% --keys*} --op-timeout 1s");
        printed.exits(3).says("the service has stopped answering");
    }
    let script =
        "${audit% --keys*} --op-timeout 1h & until [ -e hanging ]; do sleep 0.05; done; kill $!; wait $!";
    beside(&folder(NOTES), "hangs", script).exits(3).says("interrupted");
}

#[test]
#[ignore = "long"]
fn large_answers_that_all_differ_take_little_memory() {
    let peak = "python3 -c 'import resource, subprocess, sys; subprocess.run(sys.argv[1:], check=True); \
                print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss >> 10)' ${audit% --keys*} -q";
    let printed = beside(&folder(NOTES), "rows", peak).exits(0).both();
    let megabytes: usize = printed.lines().find_map(|line| line.parse().ok()).unwrap();
    assert!(megabytes < 200, "{megabytes} MB");
}
