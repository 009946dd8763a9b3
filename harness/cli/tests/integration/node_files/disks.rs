//! Tests the choice of a disk.

use crate::common::{Folder, need_sandbox};

/// At its first start, the node syncs a new file but not its directory.
const FORGETFUL: &str = r#"
name = "forgetful"
workload = "command"
nodes = 1
program = "sh"
args = ["-ec", "if mkdir started; then echo x >data/file; sync data/file; fi; echo up; exec sleep 1000"]
ready = { log = "up" }
"#;
const CRASH: &str = "ordeal inject power-loss; ordeal heal --wait";

fn forgetful() -> Folder {
    need_sandbox();
    if let Some(why) = ordeal_nemesis::machine().no_fuse {
        ordeal_testing::skip(why);
    }
    Folder::with(&[("target.toml", FORGETFUL)])
}

#[test]
fn only_new_plans_with_disk_faults_get_a_disk() {
    let dir = forgetful();
    let new = |more: &str| dir.call(&format!("run --dry-run --target . --load true --faults {more}"));
    let disk = |more: &str| new(more).exits(0).json()["settings"]["disk"].clone();
    assert_eq!(disk("power-loss"), "ext4");
    assert_eq!(disk("none --prepare disk --disk strict"), "strict");
    new("kill --disk strict").exits(0).logs("--disk has no effect");
    new("power-loss --disk xfs").exits(2).logs("expected `ext4` or `strict`");

    dir.replace("target.toml", "nodes = 1", "nodes = 1\ndisk = 'strict'");
    assert_eq!(disk("power-loss"), "strict");
    assert_eq!(disk("power-loss --disk ext4"), "ext4");
    assert!(disk("kill").is_null());

    let mut plan = new("power-loss").json();
    plan["settings"].as_object_mut().unwrap().remove("disk");
    dir.write("plan.json", plan.to_string());
    assert!(dir.call("run --dry-run --plan plan.json").json()["settings"]["disk"].is_null());
    assert_eq!(dir.call("run --dry-run --plan plan.json --disk ext4").json()["settings"]["disk"], "ext4");
}

#[test]
#[ignore = "long"]
fn strict_finds_a_missing_sync_of_a_directory() {
    let dir = forgetful();
    dir.write("look", format!("{CRASH}; echo left: $(ordeal exec n1 -- ls)."));
    let up = |more: &str| dir.call(&format!("up --target . {more} -- sh -e look"));
    up("--prepare disk").says("left: file.");
    up("--prepare disk --disk strict").says("left: .").says("--disk strict");
    dir.replace("target.toml", "sync data/file", "sync");
    up("--prepare disk --disk strict").says("left: file.");
    // Clock faults bring their own filter.
    up("--prepare disk,clock --disk strict").says("left: file.");
}

#[test]
#[ignore = "long"]
fn a_search_says_that_a_violation_was_only_seen_on_strict() {
    let dir = forgetful();
    dir.write("look", format!("{CRASH}; ordeal exec n1 -- ls file"));
    let search = |out: &str, more: &str| {
        let load = "--prepare disk --load 'sh -e look'";
        dir.call(&format!(
            "search --target . --faults none --budget 2s --jobs 1 --out {out} -- {load} {more}"
        ))
    };
    // The first seed draws `strict`.
    search("both", "").exits(1).prints("Every failing run had --disk strict");
    search("named", "--disk ext4").exits(0);
}
