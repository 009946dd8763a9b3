//! `ordeal crash-test --crash signal`.

use super::crash_commands::{crash_test, folder};

/// Replaces a list. It is safe against kills, but its slow handler of the signal `$1` runs the command `$2`.
const EXPORT: &str = r#"
trap "sleep 0.2; $2; exit 1" $1
{ echo 1; echo 2; } > new
trap - $1
mv new list
"#;

#[test]
#[ignore = "long"]
fn a_handler_that_publishes_half_a_file_is_found_only_with_signals() {
    let dir = folder();
    dir.write("export.sh", EXPORT);
    let with = |arguments: &str, more: &str| {
        dir.call(&format!(
            "crash-test --setup 'seq 2 > list' --load 'sh {} {arguments} && echo saved' \
             --check 'test $(wc -l < list) = 2' {more}",
            dir.path("export.sh").display()
        ))
    };
    with("INT \"mv new list\"", "--crash kill").exits(0).prints("`--crash signal` tests that");
    for signal in ["INT", "TERM"] {
        let story = format!("SIG{signal} came during");
        let more = format!("--crash signal --out {signal}");
        let printed = with(&format!("{signal} \"mv new list\""), &more).exits(1).prints(&story);
        assert_eq!(printed.stdout.matches("to accept:").count(), 1, "{printed}");
        dir.call(&format!("crash-test --again {signal}/failures/1")).exits(1).prints(&story);
    }
    with("TERM \"rm new\"", "--crash signal").exits(0).prints("Signals: 8 passed");
}

#[test]
#[ignore = "long"]
fn a_signal_reaches_a_program_in_a_process_group_of_its_own() {
    let dir = folder();
    dir.write("export.sh", EXPORT);
    dir.call(&format!(
        "crash-test --crash signal --setup 'seq 2 > list' --check 'test $(wc -l < list) = 2' \
         --load 'timeout 600 sh {} TERM \"rm list\"'",
        dir.path("export.sh").display()
    ))
    .exits(1)
    .prints("SIGTERM came during");
}

#[test]
fn signals_need_a_load_command() {
    crash_test("register --crash signal").exits(2).logs("only --load can get signals");
}
