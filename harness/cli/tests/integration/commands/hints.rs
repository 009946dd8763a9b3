//! What people naturally type works, or points to the right command.

use crate::common::{Folder, call};

#[test]
fn new_needs_only_a_folder() {
    let dir = Folder::new();
    dir.call("new mine").exits(0).prints("ordeal run --target ./mine");
    dir.call("new target spelled/mine").exits(0);
    assert_eq!(dir.read("mine/target.toml"), dir.read("spelled/mine/target.toml"));
    dir.call("-q new --from trades theirs").exits(0).prints("the business core of `trades`");
    dir.call("new help").exits(0).prints("Usage");
    dir.call("new target").exits(2).logs("<FOLDER>");
}

#[test]
fn an_audit_of_a_path_points_to_run() {
    let dir = Folder::with(&[("mine/target.toml", "")]);
    for path in ["./mine", "mine", "mine/target.toml"] {
        dir.call(&format!("audit {path}")).exits(2).logs(&format!("`ordeal run --target {path}`"));
    }
}

#[test]
fn clock_skew_is_the_group_of_clock_faults() {
    let plan =
        |faults: &str| call(&format!("run claims --dry-run --seed 1 --faults {faults}")).exits(0).json();
    assert_eq!(plan("kill,clock-skew"), plan("kill,clock"));
    assert_ne!(plan("kill,clock-skew"), plan("kill"));
}

#[test]
fn options_of_run_are_moved_behind_the_dashes() {
    for (typed, corrected) in [
        (
            "search -o a=b --target ./mine --check 'my check' --budget 5m",
            "search --target ./mine --budget 5m -- -o a=b --check 'my check'",
        ),
        ("-q search --nodes=3 claims -- --rate 5", "-q search claims -- --nodes=3 --rate 5"),
        ("repeat --keep-data first -oa=b --runs 2", "repeat first --runs 2 -- --keep-data -oa=b"),
        ("repeat --stop-at-violation first", "repeat first -- --stop-at-violation"),
        ("repeat first --duration 5s", "repeat first -- --for 5s"),
        ("shrink first --target ./mine -v", "shrink first -v -- --target ./mine"),
        ("crash-test --target ./mine --node-count 1", "crash-test --target ./mine -- --node-count 1"),
    ] {
        call(typed).exits(2).logs(&format!("after `--`:\n  ordeal {corrected}\n"));
    }
    for typed in ["search claims --nonsense", "list --nodes 3", "up --warmup 1s"] {
        call(typed).exits(2).logs("unexpected argument");
    }
}

#[test]
fn a_refusal_names_what_was_meant() {
    for (typed, hint) in [
        ("run", "`ordeal run claims`"),
        ("run claims --duration 5s", "with `--for`"),
        ("test --duration=5s -- true", "with `--for`"),
        ("search claims --duration 5s", "with `--budget`"),
        ("search claims --for 5s", "with `--budget`"),
        ("run claims --dry-run --faults 'corrupt-undetected(5%, clients)'", "cannot affect client links"),
        ("list runs", "`ordeal show`"),
        ("audti", "did you mean `audit`?"),
    ] {
        call(typed).exits(2).logs(hint);
    }
}

#[test]
fn a_running_service_is_refused_while_the_arguments_are_read() {
    for command in [
        "run --target",
        "up --target",
        "test --target",
        "search --target",
        "crash-test --target",
        "target check",
    ] {
        let refused = call(&format!("{command} http://service.invalid")).exits(2).logs("invalid value");
        refused.logs("already running cannot be tested").logs("`ordeal new mine`");
    }
}
