//! Flaws that only show beside controls or in the answers of a race, each with its correct twin.

use std::process::Command;

use crate::common::{Folder, Printed, path_with_ordeal};

const SHOP: &str =
    "### create\n# @setup\nPOST /{{key}}/create\n### a\nPOST /{{key}}/a/{{n}}\n### get\nGET /{{key}}/get\n";

/// Runs a script beside `shop.py`. It can call `audit`.
fn beside(service: &str, requests: &str, script: &str) -> Printed {
    let folder = Folder::with(&[("shop.py", include_str!("shop.py")), ("api.http", requests)]);
    let script = format!(
        "mkfifo url; python3 shop.py {service} >url 2>server.log & trap \"kill $!\" EXIT; read url <url
         audit=\"ordeal run --requests api.http --url $url --keys 60 --out run\"
         {script}"
    );
    let mut shell = Command::new("sh");
    shell.args(["-c", &script]).env("PATH", path_with_ordeal()).env("ORDEAL_ENGINE", "none");
    Printed::of(shell.current_dir(folder.root()))
}

/// The twin must be valid. Returns the verdict on the broken service.
fn found(kind: &str, requests: &str) -> Printed {
    beside(&format!("{kind} correct"), requests, "$audit").exits(0).says("with 95 % confidence");
    beside(&format!("{kind} broken"), requests, "$audit").exits(1)
}

#[test]
fn dates_orders_and_bytes_on_which_controls_agree_are_compared() {
    found("date", SHOP).says("`# @ignore $.until` above `get`");
    beside("tags broken", SHOP, "$audit").exits(1).says("put `# @ignore $.tags` above `get`.");
    found("order", SHOP).says("`# @unordered $.songs` above `get`");
    found("binary", SHOP).says("wrong-state");
    beside("order broken", &format!("# @unordered $.songs\n{SHOP}"), "$audit")
        .exits(0)
        .says("the order of $.songs");
}

#[test]
fn a_number_that_replays_never_repeat_must_not_be_repeated() {
    found("number", SHOP).says("repeated-value").says("$.invoices[*]");
}

#[test]
fn a_refused_write_must_have_no_effect() {
    found("refused", SHOP).says("refused-but-applied");
    beside("refused broken", SHOP, "$audit; sh run/race-1.sh").exits(1).prints("At once, in try");
}

#[test]
fn two_winners_count_whatever_the_status_of_a_refusal() {
    found("redirect", SHOP).says("both-accepted").says("/soldout");
    beside("lease broken", SHOP, "$audit").exits(1).says("wrong-state");
}

#[test]
fn a_repeated_delete_is_a_note_unless_it_is_strict() {
    let requests = SHOP.replace("POST /{{key}}/a/{{n}}", "DELETE /{{key}}/a");
    beside("repeat broken", &requests, "$audit").exits(0).says("`# @strict` makes that a violation");
    found("repeat", &requests.replace("### a\n", "### a\n# @strict\n")).says("both-accepted");
}

#[test]
fn an_error_that_only_races_cause_breaks_a_rule_of_its_own() {
    let known = "--known 'failed-request: `a` with `a`'";
    found("error", SHOP).says("✗ No request fails").says(known);
    beside("error broken", SHOP, "$audit --known 'wrong-state: a with a'").exits(1).says(known);
    beside("error broken", SHOP, "$audit; sh run/race-1.sh").exits(1).prints("got the status 500");
    beside("error broken", SHOP, &format!("$audit {known}"))
        .exits(0)
        .says("3 of 3 pairs raced")
        .says("accepted by `--known`");
}

#[test]
fn reads_and_setups_race_and_a_write_follows() {
    found("cache", SHOP).says("`a` and `get` at once");
    found("signup", SHOP).says("two `create` requests succeeded at once");
    found("welcome", SHOP).says("two `create` requests at once left a state");
    found("latent", SHOP).says("after two `a` requests at once, `a` got 500");
}

#[test]
fn two_visitors_without_a_cookie_may_each_get_a_session() {
    beside("session correct", SHOP, "$audit").exits(0);
}

#[test]
fn a_limit_holds_with_one_request_at_a_time() {
    let requests = SHOP.replace("### get\n", "### b\nPOST /{{key}}/b\n### get\n# @never $.stock < 0\n");
    let audit = "$audit";
    beside("oversold broken", &requests, audit)
        .exits(1)
        .says("passed-limit")
        .says("One at a time: ")
        .says("Result: $.stock is -1.");
    beside("oversold correct", &requests, "${audit% --keys*} --keys 200")
        .exits(0)
        .says("✓ No read passes the limit");
    beside("oversold broken", &requests.replace("$.stock", "$.left"), audit)
        .exits(4)
        .logs("has the field `$.left`");
}

#[test]
fn a_read_that_never_succeeds_ends_the_run_before_the_load() {
    let printed = beside("total broken", &format!("{SHOP}### other\nGET /{{{{key}}}}/moved"), "$audit");
    printed.exits(4).logs("`other` never succeeds").logs("307 to /{key}/moved/");
}

#[test]
fn a_random_name_that_a_write_has_returned_must_not_be_lost() {
    found("link", SHOP).says("the reads show that value, but here they do not");
}

#[test]
fn names_and_times_are_compared_although_they_vary() {
    found("token", SHOP).says("each has returned its own");
    found("parking", SHOP)
        .says("the time $.until lies more than a minute")
        .says("`# @ignore $.until` above `get`");
    beside("parking broken", &format!("# @ignore $.until\n{SHOP}"), "$audit").exits(0);
    found("dated", SHOP).says("repeated-value");
}

#[test]
#[ignore = "long"]
fn a_refusal_after_a_race_only_counts_if_it_lasts() {
    beside("stuck broken", SHOP, "$audit").exits(1).says("after two `a` requests at once, `a` got 409");
    let brief = beside("stuck correct", SHOP, "$audit").exits(0).says("`a` got 409 (");
    assert!(!brief.says("was not seen to last").both().contains("✓ No request fails"));
}

#[test]
fn what_a_correct_service_may_do_on_purpose_is_undecided() {
    let once = SHOP.replace("/{{n}}", "");
    for (service, requests, reason) in [
        ("audit correct", SHOP, "No replay has shown `rejected`"),
        ("steps correct", SHOP, "differs in $.log. If the items of two requests may alternate"),
        ("ticket correct", SHOP, "If it may leave a gap"),
        ("page broken", SHOP, "No replay has shown `conflict`"),
        ("joined correct", &once, "the service may merge them"),
        (
            "conditional broken",
            &once.replace("POST /{{key}}/a", "PUT /{{key}}/a"),
            "the service may merge them",
        ),
    ] {
        beside(service, requests, "$audit").exits(3).says(reason);
        beside(service, &requests.replace("### a\n", "### a\n# @strict\n"), "$audit").exits(1);
    }
}

#[test]
#[ignore = "long"]
fn a_pair_races_in_each_state_in_which_it_changes_other_fields() {
    let requests = SHOP.replace("### get\n", "### b\nPOST /{{key}}/b\n### c\nPOST /{{key}}/c\n### get\n");
    beside("refund correct", &requests, "${audit% --keys*}").exits(0);
    beside("refund broken", &requests, "${audit% --keys*}").exits(1).says("Before: create, b.");
}

#[test]
fn short_ids_as_names_and_times_in_hex_are_noise() {
    beside("lines correct", SHOP, "$audit").exits(0);
}

#[test]
fn rare_noise_is_not_accused() {
    beside("sampled correct", SHOP, "${audit% --keys*}").exits(0).says("$.payments[*].review");
}

#[test]
#[ignore = "long"]
fn a_service_that_answers_202_is_read_when_it_rests() {
    found("worker", SHOP).says("wrong-state");
    // The job of its write takes longer than that of its setup.
    beside("queued correct", SHOP, "ordeal target check --requests api.http --url $url").exits(0);
    beside("worker broken", &SHOP.replace("/{{n}}", ""), "$audit")
        .exits(3)
        .says("the service may merge them");
}

#[test]
#[ignore = "long"]
fn replays_may_queue_up_behind_one_worker() {
    let writes = String::from_iter(('b'..='d').map(|it| format!("### {it}\nPOST /{{{{key}}}}/{it}/1\n")));
    let check = "ordeal target check --requests api.http --url $url";
    beside("backlog correct", &format!("{SHOP}{writes}"), check).exits(0);
}

#[test]
#[ignore = "long"]
fn a_write_races_with_a_job_that_begins_after_its_answer() {
    let requests = format!("{SHOP}### b\nPOST /{{{{key}}}}/b\n");
    let audit = "ordeal run --requests api.http --url $url --stop-at-violation --out run";
    beside("render broken", &requests, audit).exits(1).says("`a` with `b`");
    beside("render correct", &requests, "$audit").exits(3).says("superseded");
}

#[test]
#[ignore = "long"]
fn a_pending_job_does_not_excuse_every_state() {
    let requests = format!("{SHOP}### b\nPOST /{{{{key}}}}/b\n");
    let audit = "ordeal run --requests api.http --url $url --stop-at-violation --out run";
    beside("subscription broken", &requests, audit).exits(1);
    beside("uncharged broken", &requests, audit).exits(3).says("No replay has shown `2`");
}
