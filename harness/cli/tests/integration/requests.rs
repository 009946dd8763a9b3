//! `ordeal run --requests`, on a service with a login whose traits are either correct but awkward, or a bug.

mod controls;
mod drafts;
mod notes;
mod objects;
mod secrets;
mod slow;
mod steered;
mod wire;

use std::process::Command;

use serde_json::Value;

use crate::common::{Folder, Printed, need_sandbox, path_with_ordeal};

const MANIFEST: &str = r#"name = "cards"
requests = "cards.http"
nodes = 1
port = 8000
program = "./cards.py"
args = ["{traits}", "{ip}", "8000", "{store}"]
options.traits = { about = "see cards.py", default = "noisy" }
"#;
const RUN: &str = "ordeal run --requests cards.http --url http://localhost:8000 --keys 100";

fn folder() -> Folder {
    need_sandbox();
    Folder::with(&[
        ("cards.py", include_str!("requests/cards.py")),
        ("cards.http", include_str!("requests/cards.http")),
        ("target.toml", &MANIFEST.replace("{store}", "{data_dir}")),
    ])
}

/// Runs a script beside the service, in a network of their own.
fn beside(folder: &Folder, traits: &str, script: &str) -> Printed {
    ordeal_testing::need_program("ip", "iproute2");
    ordeal_testing::need_program("curl", "curl");
    let script = format!(
        "ip link set lo up; ./cards.py {traits} 127.0.0.1 8000 . >server.log 2>&1 & trap \"kill $!\" EXIT
         curl -so /dev/null --noproxy '*' --retry 60 --retry-delay 1 --retry-connrefused http://127.0.0.1:8000/ || exit 9
         {script}"
    );
    let mut shell = Command::new("unshare");
    shell.args(["-rn", "sh", "-c", &script]).env("PATH", path_with_ordeal()).env("ORDEAL_ENGINE", "none");
    Printed::of(shell.current_dir(folder.root()))
}

fn finding(folder: &Folder, run: &str) -> Value {
    let verdict = folder.json(&format!("{run}/verdict.json"));
    verdict["findings"].as_array().unwrap().iter().find(|it| it["checker"] == "requests").unwrap().clone()
}

/// The anomalies of a run, each with its pair if it has one.
fn anomalies(folder: &Folder, run: &str) -> Vec<String> {
    let named = |it: &Value| {
        format!("{} {}", it["name"].as_str().unwrap(), it["details"]["known_as"].as_str().unwrap_or(""))
    };
    finding(folder, run)["anomalies"]
        .as_array()
        .into_iter()
        .flatten()
        .map(|it| named(it).trim().to_owned())
        .collect()
}

#[test]
fn a_race_is_reported_with_a_script_and_checked_again_without_the_service() {
    let folder = folder();
    let script = format!(
        "{RUN} --out run; [ $? = 1 ] || exit 8
         sh run/race-1.sh
         PASSWORD=wrong sh run/race-1.sh
         PASSWORD=correct-horse-battery sh run/race-1.sh"
    );
    beside(&folder, "bug-unlocked-close", &script)
        .exits(1)
        .logs("the records of this run stay in the service")
        .logs("PASSWORD: set it")
        .logs("login got the status 401")
        .prints("In order: close → 200, then close → 409")
        .prints("--known 'both-accepted: `close` with `close`'")
        .prints("At once, in try");
    let found = anomalies(&folder, "run");
    assert!(found.contains(&"both-accepted `close` with `close`".to_owned()), "{found:?}");
    assert!(found.iter().all(|it| it.contains("close")), "{found:?}");
    let page = folder.read("run/report.html");
    assert!(page.contains("pair of requests") && page.contains(r#"<a href="race-1.sh">"#));
    for file in ["history.jsonl", "verdict.json", "report.html", "plan.json", "race-1.sh", "ordeal.log"] {
        let text = folder.read(&format!("run/{file}"));
        assert!(!text.contains("correct-horse") && !text.contains("s3ss10n"), "{file} has a credential");
    }
    std::fs::remove_file(folder.path("cards.http")).unwrap();
    folder.call("check run").exits(1);
    assert_eq!(anomalies(&folder, "run"), found);
    folder.call("show run").prints("both-accepted");

    // The tries are the evidence.
    let history = folder.read("run/history.jsonl");
    folder.write("run/history.jsonl", history.replace(r#""purpose":"again""#, r#""purpose":"load""#));
    folder.call("check run").exits(3).prints("not confirmed");
}

#[test]
fn a_correct_service_is_valid_despite_noise_conflicts_and_ending_sessions() {
    let folder = folder();
    beside(&folder, "noisy,conflicts,short-sessions", &format!("{RUN} --out run"))
        .exits(0)
        .prints("5 of 5 pairs raced")
        .prints("$.loads[*].id")
        .prints("give `--target`");
    let mut read = std::collections::HashSet::new();
    for event in folder.json_lines("run/history.jsonl") {
        let key = event["key"].to_string();
        assert!(
            event["value"]["role"] != "write" || !read.contains(&key),
            "{key} is written after its reads"
        );
        if event["value"]["role"] == "late" {
            read.insert(key);
        }
    }
}

#[test]
fn a_known_pair_races_last_and_the_verdict_says_whether_it_still_fails() {
    let folder = folder();
    let known = "--known 'repeated-effect: `load` with `load`'";
    let script = format!("{RUN} --out first --junit first.xml; [ $? = 1 ] && {RUN} --out second {known}");
    let printed = beside(&folder, "bug-forgets-ids", &script).exits(0).prints(known);
    printed.prints("accepted by `--known`").prints("`load` with `load` still went wrong");
    assert_eq!(anomalies(&folder, "first"), ["repeated-effect `load` with `load`"]);
    let junit = folder.read("first.xml");
    assert!(junit.contains(r#""requests: `load` with `load`"><failure"#), "{junit}");
    assert!(junit.contains(r#""requests: `close` with `close`""#), "{junit}");

    let other = "--known 'wrong-state: load with load'";
    let script = format!("{RUN} --out third {other}; [ $? = 1 ] && ordeal run --again first --out still");
    beside(&folder, "bug-forgets-ids", &script).exits(1);
    assert_eq!(anomalies(&folder, "still"), anomalies(&folder, "third"));
    beside(&folder, "noisy", "ordeal run --again first --out gone").exits(0);
    let (mut sent, mut repeats) = (std::collections::HashSet::new(), 0);
    for event in folder.json_lines("gone/history.jsonl").iter().filter(|it| it["value"]["role"] == "write") {
        repeats += usize::from(!sent.insert(format!("{} {}", event["key"], event["value"]["n"])));
    }
    assert!(repeats >= 20, "only {repeats} tries had one request id");

    folder.replace("cards.http", "### get\n", "### get\n# @known load with load\n");
    let script =
        format!("ordeal target check --requests cards.http --url http://localhost:8000 && {RUN} --out fixed");
    beside(&folder, "noisy", &script).exits(0).prints("The service answers").prints("went wrong on none of");
}

#[test]
#[ignore = "long"]
fn a_known_race_does_not_cut_a_campaign_short_and_is_not_accepted_by_again() {
    let folder = folder();
    folder.call("run --target . --faults none --for 2s -o traits=bug-unlocked-close --out run").exits(1);
    let known = "--known both-accepted --known wrong-state";
    folder.call(&format!("repeat run --runs 1 {known} --out more")).exits(0).says("known, 0 new)");
    assert!(!folder.read("more/1/history.jsonl").contains("stopped-at-violation"));
    folder.call(&format!("run --again run {known} --out still")).exits(1);
}

#[test]
fn a_race_is_printed_during_the_run_and_can_end_it() {
    let folder = folder();
    let endless = format!("{} --keys 1000000 --for 10m", RUN.trim_end_matches(" --keys 100"));
    let script = format!(
        "{endless} --out stopped --stop-at-violation; [ $? = 1 ] || exit 8
         {endless} --out watched 2>progress & run=$!
         until grep -q 'In order: close' progress; do kill -0 $run || exit 7; sleep 0.1; done
         kill -TERM $run; wait $run"
    );
    beside(&folder, "bug-unlocked-close", &script).exits(1).logs("the load ends");
    assert!(anomalies(&folder, "watched").iter().any(|it| it.contains("close")));
}

#[test]
#[ignore = "long"]
fn an_answer_that_fits_no_order_is_a_violation_only_if_it_is_strict() {
    let folder = folder();
    beside(&folder, "bug-late-answer", &format!("{RUN} --out lenient")).exits(0).prints("`# @strict`");
    folder.replace("cards.http", "### load\n", "### load\n# @strict\n");
    beside(&folder, "bug-late-answer", &format!("{RUN} --out strict")).exits(1);
    assert_eq!(anomalies(&folder, "strict"), ["wrong-answer `load` with `load`"]);
}

#[test]
#[ignore = "long"]
fn each_write_meets_a_kill_that_shows_whether_it_is_atomic() {
    let folder = folder();
    folder.replace("cards.http", "{{request_id}}", "{{$uuid}}");
    let run = |traits: &str| {
        folder.call(&format!("run --target . -o traits={traits} --stages interrupted-writes,random --faults kill --out {traits}"))
    };
    assert!(!run("noisy").exits(0).both().contains("a kill that interrupts"));
    run("bug-two-commits").exits(1);
    assert_eq!(anomalies(&folder, "bug-two-commits"), ["half-applied"]);
}

#[test]
#[ignore = "long"]
fn a_write_races_for_the_last_place_below_a_limit() {
    let folder = folder();
    assert!(
        !beside(&folder, "three-loads", &format!("{RUN} --out right"))
            .exits(0)
            .both()
            .contains("No node crashes")
    );
    beside(&folder, "bug-early-limit,refuses-with-200", &format!("{RUN} --out silent")).exits(1);
    beside(&folder, "bug-early-limit", &format!("{RUN} --out wrong"))
        .exits(1)
        .prints("Before: card, load, load.");
}

#[test]
fn a_service_that_is_no_specification_leaves_the_run_undecided() {
    beside(&folder(), "quota", RUN).exits(3).prints("`load` gets 200 or 402");
    beside(&folder(), "no-effect", RUN).exits(3).prints("`close` had no effect");
}

#[test]
fn a_setup_that_gives_its_key_no_object_ends_the_run_with_the_line() {
    let folder = folder();
    let shared = include_str!("requests/cards.http").replace("{{card.response.body.$.id}}", "1");
    folder.write("cards.http", &shared);
    let printed = beside(&folder, "noisy", RUN).both();
    assert!(printed.contains("line 14, `load`") && printed.contains("share one object"), "{printed}");
}

#[test]
fn a_refused_login_ends_the_run_with_its_answer() {
    let folder = folder();
    folder.replace("cards.http", "correct-horse-battery", "another-password");
    let printed = beside(&folder, "noisy", RUN).logs("`login` in line 5 was refused: HTTP 401");
    assert!(!matches!(printed.code, Some(0 | 1)), "{printed}");
}

#[test]
fn mistakes_are_refused_before_a_request_is_sent() {
    let folder = folder();
    let dry = "run --dry-run --requests cards.http";
    folder.call(&format!("{dry} --url http://example.invalid")).exits(2).logs("only goes to this machine");
    folder.call(&format!("{dry} --url http://127.0.0.1:1 --faults kill")).exits(2).logs("no processes");
    folder.call(&format!("{dry} --target memory")).exits(2).logs("a service of your own");
    folder.call("run --dry-run --url http://127.0.0.1:1").exits(2).logs("--requests");
    folder
        .call("run --dry-run register --target memory --known 'crash after kill'")
        .exits(2)
        .logs("no effect `kill`");
    folder.call("run --target . --known 'card with get'").exits(2).logs("expected two requests");
    folder.replace("cards.http", "### get\n", "> {% client.log(1) %}\n### get\n");
    folder.call(&format!("{dry} --target .")).exits(0).logs("Ordeal runs no scripts");
    folder.replace("cards.http", "### get\n", "### get\n# @prompt id\n");
    folder.call(&format!("{dry} --target .")).exits(2).logs("cards.http:22: Ordeal has no `@prompt`");
}

#[test]
fn the_check_of_a_target_shows_what_each_write_changes() {
    let printed = folder().call("target check . --no-rehearsal").exits(0);
    printed.prints("card → 201").prints("close → 200, and then get → {closed: true}");
}

#[test]
#[ignore = "long"]
fn restarts_end_sessions_and_break_only_services_with_a_bug() {
    let folder = folder();
    let run = |traits: &str| {
        folder.call(&format!(
            "run --target . -o traits={traits} --faults 'kill every 2s for 200ms' --for 14s --out {traits}"
        ))
    };
    run("noisy").exits(0);
    run("bug-two-commits").exits(1);
    assert_eq!(anomalies(&folder, "bug-two-commits"), ["repeated-effect"]);
}

#[test]
#[ignore = "long"]
fn a_random_value_that_a_restart_reverts_is_a_lost_write() {
    let folder = folder();
    let run = |traits: &str| {
        folder.call(&format!(
            "run --target . -o traits={traits} --faults 'kill at 3s for 200ms' --for 5s --out {traits}"
        ))
    };
    run("codes").exits(0);
    run("bug-volatile-code").exits(1).prints("$.code had a new value").prints("`# @ignore $.code`");
    assert_eq!(anomalies(&folder, "bug-volatile-code"), ["lost-write"]);
}

#[test]
#[ignore = "long"]
fn a_counter_that_restarts_reset_is_no_lost_write_and_no_pass() {
    let folder = folder();
    let run = |out: &str| {
        folder.call(&format!(
            "run --target . -o traits=revisions --faults 'kill at 3s for 200ms' --for 5s --out {out}"
        ))
    };
    run("first").exits(3).prints("`# @ignore $.revision`");
    folder.replace("cards.http", "### get\n", "### get\n# @ignore $.revision\n");
    run("second").exits(0);
}

#[test]
#[ignore = "long"]
fn after_a_restart_a_key_may_skip_numbers_but_not_use_one_again() {
    let folder = folder();
    folder.replace("cards.http", "{{request_id}}", "{{$uuid}}");
    let run = |traits: &str| {
        folder.call(&format!(
            "run --target . -o traits={traits} --faults 'kill at 4s for 200ms' --for 9s --out {traits}"
        ))
    };
    run("skips-numbers").exits(0);
    run("bug-reuses-numbers").exits(1).says("`load` came after a fault");
}

#[test]
#[ignore = "long"]
fn an_id_that_stays_in_progress_after_a_kill_gets_a_note() {
    let run = "run --target . -o traits=bug-keeps-ids --faults 'kill every 1s for 200ms' --for 8s --rate 200";
    folder().call(run).prints("an interrupted request still failed with its id: `load` got 423");
}

#[test]
#[ignore = "long"]
fn a_race_whose_state_a_restart_repairs_is_confirmed() {
    let folder = folder();
    folder
        .call("run --target . -o traits=bug-own-sum --faults 'kill at 4s until end' --for 5s --out run")
        .exits(1);
    let found = anomalies(&folder, "run");
    assert!(!found.is_empty() && found.iter().all(|it| it.contains("`load` with `load`")), "{found:?}");
}

#[test]
fn a_script_shows_values_in_nested_lists_and_keeps_a_password_that_is_its_own_name() {
    let folder = folder();
    folder.replace("cards.py", "correct-horse-battery", "password");
    folder.replace("cards.http", "correct-horse-battery", "password");
    let script = format!("{RUN} --out run; PASSWORD=password sh run/race-1.sh");
    beside(&folder, "bug-own-sum", &script).exits(1).prints(".sums.*.*=").prints("At once, in try");
}

#[test]
fn a_refusal_that_a_new_login_does_not_change_keeps_the_session() {
    beside(&folder(), "own-session", RUN).exits(0).prints("not compared: in `get`, $.id, $.loads[*].id\n");
}

#[test]
fn a_few_races_are_no_pass() {
    beside(&folder(), "noisy", &RUN.replace("--keys 100", "--keys 3")).exits(3);
}

#[test]
#[ignore = "long"]
fn keys_that_disturb_each_other_are_no_pass() {
    let printed = beside(&folder(), "bug-global", &RUN.replace("--keys 100", "--keys 150 --rate max"));
    printed.exits(3).says("only while other keys are busy");
}

#[test]
#[ignore = "long"]
fn a_race_is_found_although_keys_disturb_each_other() {
    let run = RUN.replace("--keys 100", "--keys 150 --rate max");
    beside(&folder(), "bug-global,bug-unlocked-close", &run).exits(1).says("both-accepted");
}

#[test]
#[ignore = "long"]
fn an_unheard_answer_is_doubted_in_a_load_with_faults() {
    let folder = folder();
    let run = "run --target . -o traits=bug-books-conflicts --faults 'kill(n1) at 4s for 300ms' --for 6s";
    folder.call(run).exits(3).prints("No replay has shown `conflict`");
}

#[test]
fn a_server_is_asked_whether_it_is_ready_with_the_host_of_its_requests() {
    let folder = folder();
    folder.replace("target.toml", "nodes = 1", "nodes = 1\nready = '/health'");
    folder.call("target check .").exits(0);
}

#[test]
fn the_host_of_the_url_is_sent_as_it_was_written() {
    beside(&folder(), "numeric-host", &RUN.replace("localhost", "127.0.0.1")).exits(0);
    beside(&folder(), "numeric-host", RUN).logs("It was POST /cards").logs("`# @header Host: NAME`");
}

#[test]
#[ignore = "long"]
fn a_second_server_with_a_stale_cache_is_found() {
    let folder = folder();
    // The servers share their store, but not their locks, so their writes race too.
    let manifest = MANIFEST.replace("nodes = 1", "nodes = 2").replace("{store}", "{dir}");
    folder.write("target.toml", manifest);
    folder.call("run --target . -o traits=bug-cache --faults none --for 5s --out run").exits(1);
    assert!(anomalies(&folder, "run").contains(&"stale-read".to_owned()));
}

#[test]
#[ignore = "long"]
fn a_service_may_refuse_its_first_setups() {
    folder().call("run --target . -o traits=warms-up --faults none --for 3s").exits(0);
}
