//! Several objects in one run: from a folder, and from an OpenAPI document.

use super::{anomalies, beside, finding};
use crate::common::Folder;

const URL: &str = "--url http://localhost:8000";
const DOCUMENT: &str = "--requests cards.yaml --requests api/login.http";
const CLOSE_TWICE: &str = "`closing/close` with `closing/close`";

/// The folder `api` has a login, and each write of `cards.http` in a file of its own.
fn folder() -> Folder {
    let folder = super::folder();
    let whole = folder.read("cards.http");
    let [base, login, card, load, close, get] = Vec::from_iter(whole.split("###"))[..] else {
        panic!("{whole}")
    };
    folder.write("api/login.http", [base, login].join("###"));
    folder.write("api/loading.http", ["", card, load, get].join("###"));
    folder.write("api/closing.http", ["", card, close, get].join("###"));
    folder.write("cards.yaml", include_str!("cards.yaml"));
    folder
}

#[test]
fn a_folder_has_one_verdict_in_which_each_pair_has_the_name_of_its_file() {
    let folder = folder();
    let script = format!("ordeal run --requests api {URL} --keys 100 --out run --junit run.xml");
    beside(&folder, "bug-unlocked-close", &script)
        .exits(1)
        .logs("closing.http (1 of 2): 2 pairs raced; it has a violation")
        .logs("loading.http (2 of 2): 2 pairs raced; no violation so far")
        .prints(&format!("--known 'both-accepted: {CLOSE_TWICE}'"));
    assert_eq!(anomalies(&folder, "run"), [format!("both-accepted {CLOSE_TWICE}")]);
    assert!(folder.read("run.xml").contains(r#""requests: `loading/load` with `loading/load`"/>"#));
    assert!(folder.read("run/report.html").contains("<td>loading.http</td>"));
    assert!(!folder.read("run/history.jsonl").contains("correct-horse"));

    beside(&folder, "plain", "ordeal run --again run --for 1s --out gone").exits(0);
    assert!(!folder.read("gone/history.jsonl").contains(r#""f":"loading/"#));
    std::fs::remove_dir_all(folder.path("api")).unwrap();
    folder.call("check run").exits(1);
}

#[test]
fn a_file_accepts_only_its_own_race_and_one_that_is_undecided_decides_for_all() {
    let folder = folder();
    folder.replace("api/closing.http", "### get\n", "### get\n# @known close with close\n");
    let run = format!("ordeal run --requests api {URL} --keys 100");
    beside(&folder, "bug-unlocked-close", &run).exits(0).prints(&format!("{CLOSE_TWICE} still went wrong"));

    folder.write(
        "api/idle.http",
        folder.read("api/loading.http") + "### peek\nPOST /cards/{{card.response.body.$.id}}\n",
    );
    beside(&folder, "plain", &run).exits(3).prints("idle.http: `idle/peek` had no effect");
}

#[test]
fn mistakes_in_a_folder_are_named_before_any_request() {
    let folder = folder();
    let call = |flags: &str| folder.call(&format!("run {flags} {URL}"));
    call("--requests api --known 'close with close'")
        .exits(2)
        .logs("as in 'closing/close with closing/close'");
    call("--requests api --requests api/closing.http").exits(2).logs("has the same name");
    folder.write("empty/notes.txt", "");
    call("--requests empty --requests api/login.http").exits(2).logs("empty: there is no .http file");
    folder.replace("api/closing.http", "### get\n", "### get\n# @known lost-write\n");
    call("--requests api").exits(2).logs("closing.http: `@known lost-write` names no pair");
    folder.replace("api/login.http", "POST {{base}}/login", "POST /login\nX-Realm: {{realm}}");
    call("--requests api").exits(2).logs("login.http:5: ");
}

#[test]
fn a_document_is_drafted_and_raced_and_a_draft_that_fails_leaves_the_others_decided() {
    let folder = folder();
    let printed =
        beside(&folder, "plain", &format!("ordeal run {DOCUMENT} {URL} --keys 100 --out run")).exits(0);
    let printed = printed.logs("may send mail").prints("the draft vouchers.http (");
    let first_row = printed.stdout.lines().find(|line| line.starts_with("  ")).unwrap();
    assert_eq!(first_row, "  coverage    2 of 5 writes raced, apart from 1 about access or other hosts");
    assert!(!folder.read("run/requests/cards.http").contains("correct-horse"));

    // A kept draft is a file of the user.
    let kept = format!("ordeal run --requests run/requests --requests api/login.http {URL}");
    beside(&folder, "plain", &kept).exits(4).logs("vouchers.http:");
}

#[test]
fn the_run_of_a_document_can_be_interrupted() {
    let script = format!(
        "ordeal run {DOCUMENT} {URL} --keys 1000000 --for 10m --out run 2>progress & run=$!
         until grep -q 'warm-up' progress; do kill -0 $run || exit 7; sleep 0.1; done
         kill -TERM $run; wait $run"
    );
    beside(&folder(), "plain", &script).exits(3).prints("interrupted");
}

#[test]
#[ignore = "long"]
fn the_objects_of_a_target_share_its_faults() {
    let folder = folder();
    let faults = "--target . --faults 'kill at 3s for 200ms' --for 6s";
    folder.call(&format!("run --requests api {faults} -o traits=bug-volatile --out lost")).exits(1);
    assert_eq!(anomalies(&folder, "lost"), ["lost-write", "lost-write"]);

    folder
        .call(&format!("run {DOCUMENT} {faults} -o traits=plain --out kept"))
        .exits(0)
        .prints("2 of 5 writes raced");
    assert!(finding(&folder, "kept")["measurements"]["coverage"].is_array());
    assert_eq!(folder.read("kept/history.jsonl").matches(r#""f":"phase","value":"start""#).count(), 1);
}
