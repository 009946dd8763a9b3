//! Tests what a node may do with damaged files.

use std::fs;

use crate::common::{need_sandbox, ordeal, stderr, stdout};

const MANIFEST: &str = r#"
name = "fragile"
workload = "command"
ready = { log = "ready" }
program = "sh"
args = ["{dir}/node.sh", "{data_dir}", "{complaint}"]
files = { "settings" = "settings" }
survives = "kill, bit-rot"
options.complaint.default = "runtime error: index out of range"
"#;

const NODE: &str = r#"
cmp -s "$1/settings" "$(dirname "$0")/settings" || exec echo 'panic: runtime error: other settings'
test -e "$1/state" || printf x > "$1/state"
test "$(cat "$1/state")" = x || { echo "panic: $2"; exit 2; }
echo ready
exec sleep 600
"#;

#[test]
fn a_system_that_survives_damage_may_refuse_files_but_not_stumble_over_them() {
    need_sandbox();
    if let Some(why) = ordeal_nemesis::machine().no_fuse {
        ordeal_testing::skip(why);
    }
    let dir = tempfile::tempdir().unwrap();
    for (name, text) in [("target.toml", MANIFEST), ("node.sh", NODE), ("settings", &"large\n".repeat(1_000))]
    {
        fs::write(dir.path().join(name), text).unwrap();
    }
    for (fault, more, is_violation) in [
        ("bit-rot", &[][..], true),
        ("bit-rot", &["-o", "complaint=wrong checksum"], false),
        ("bit-rot", &["--promise", "damage=any"], false),
        ("truncate", &[], false),
    ] {
        let faults = format!("{fault}(n3) at 100ms for 500ms");
        let mut run = ordeal(&["run", "--target", ".", "--load", "sleep 1", "--faults", &faults]);
        let ran = run.args(more).current_dir(dir.path()).output().unwrap();
        let printed = stdout(&ran) + &stderr(&ran);
        assert!(
            printed.contains(&format!("{fault} 1 (1 proved)")) && !printed.contains("other settings"),
            "{printed}"
        );
        let found = (ran.status.code() == Some(1), printed.contains("n3 panicked"));
        assert_eq!(found, (is_violation, is_violation), "{fault} {more:?}: {printed}");
    }
}
