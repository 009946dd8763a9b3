//! Services that are slow to log in, to write or to start.

use super::{anomalies, folder};
use crate::common::Printed;

#[test]
#[ignore = "long"]
fn a_login_does_not_use_up_the_timeout_of_a_request_even_after_a_restart() {
    let run = "run --target . -o traits=slow-login --op-timeout 2s --faults 'kill at 2s for 200ms' --for 3s";
    folder().call(run).exits(0);
}

#[test]
#[ignore = "long"]
fn slow_writes_get_a_longer_timeout() {
    let run = "run --target . -o traits=slow-writes --faults none --for 2s";
    let folder = folder();
    folder.replace("cards.http", "### load\n", "### load\n# @disabled\n");
    folder.call(&format!("{run} --rate 50")).exits(0).logs("the system is slow").logs("`--op-timeout ");
}

#[test]
#[ignore = "long"]
fn a_service_that_starts_slowly_is_killed_only_while_it_serves() {
    let folder = folder();
    let run = "run --target . -o traits=slow-start --stages interrupted-writes --faults kill --out run";
    let printed = folder.call(run).exits(0).prints("kill 2 (2 proved)").both();
    Printed::of(folder.command("show run").env_remove("ORDEAL_VERBOSE")).prints("down or still starting");
    assert!(printed.contains("fewer restarts") && !printed.contains("waited in vain"), "{printed}");
}

#[test]
#[ignore = "long"]
fn a_race_is_found_although_the_service_does_not_survive_its_first_kill() {
    let folder = folder();
    folder.replace("cards.http", "### load\n", "### load\n# @disabled\n");
    let faults = "--faults 'kill at 0s for 200ms' --for 2s --warmup 0s --ready-timeout 10s";
    folder
        .call(&format!("run --target . -o traits=starts-once,bug-unlocked-close {faults} --out run"))
        .exits(1);
    assert!(anomalies(&folder, "run").contains(&"both-accepted `close` with `close`".to_owned()));
}
