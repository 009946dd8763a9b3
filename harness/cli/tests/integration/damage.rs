//! Tests what a node may do with damaged files.

use crate::common::{Folder, need_sandbox};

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
#[ignore = "long"]
fn a_system_that_survives_damage_may_refuse_files_but_not_stumble_over_them() {
    need_sandbox();
    if let Some(why) = ordeal_nemesis::machine().no_fuse {
        ordeal_testing::skip(why);
    }
    let settings = "large\n".repeat(1_000);
    let dir = Folder::with(&[("target.toml", MANIFEST), ("node.sh", NODE), ("settings", &settings)]);
    for (fault, more, is_violation) in [
        ("bit-rot", "", true),
        ("bit-rot", "-o 'complaint=wrong checksum'", false),
        ("bit-rot", "--promise damage=any", false),
        ("truncate", "", false),
    ] {
        let load = format!("sleep 1; {}", crate::common::until_recorded(1, "heal"));
        let run = format!("run --target . --load '{load}' --faults '{fault}(n3) at 100ms for 500ms' {more}");
        let printed = dir.call(&run).says(&format!("{fault} 1 (1 proved)"));
        assert!(!printed.both().contains("other settings"), "{printed}");
        let found = (printed.code == Some(1), printed.both().contains("Note: n3 panicked"));
        assert!(printed.both().contains("n3 panicked"), "{printed}");
        assert_eq!(found, (is_violation, !is_violation), "{printed}");
    }
}
