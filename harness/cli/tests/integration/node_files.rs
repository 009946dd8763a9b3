//! Tests the files of nodes in images: those outside any volume, and copies of the user's project.

mod disks;

use crate::user::{IDLE, User, need_disk_and_clock_faults};

/// Its image has no volume.
const PLAIN: &str = r#"
name = "plain"
workload = "command"
nodes = 1
image = "../images:busybox-plain"
program = "sh"
args = ["-c", "echo again:x:7: >>/etc/group; [ ! -e /counts ] || echo started >>/counts; exec sleep 1000"]
"#;
const HELPERS: &str = r#"
node() { ordeal exec n1 -- sh -ec "$1"; }
fault() { ordeal inject "$1"; ordeal heal --wait; }
"#;

fn expect_in_plain(script: &str, parts: &[&str]) {
    need_disk_and_clock_faults();
    let script = format!("{HELPERS}{script}");
    let user = User::with(&["busybox-plain"], &[("plain/target.toml", PLAIN), ("look", &script)]);
    user.expect("ordeal up --target plain --prepare disk --out run -- sh -e look", 0, parts);
}

#[test]
#[ignore = "long"]
fn a_power_loss_reaches_data_outside_volumes() {
    let script = r#"
node 'mkdir /db; rm /bin/yes; mv /bin/rev /db; sed -i s/root/changed/ /etc/group'
node 'echo synced | dd of=/db/log conv=fsync; echo unsynced >>/db/log'
fault 'power-loss(n1)'
node 'echo "log: $(cat /db/log)."; grep changed /etc/group; [ ! -L /bin/yes ]; [ ! -L /bin/rev ]; [ -L /db/rev ]'
node 'mv /etc/group /db; rm /bin/tac; touch /db/new'
fault 'power-loss(n1)'
node '[ -f /etc/group ]; [ -L /bin/tac ]; echo names: $(ls /db).'
"#;
    expect_in_plain(script, &["log: synced.", "names: log rev."]);
}

#[test]
#[ignore = "long"]
fn a_strict_disk_keeps_what_a_static_program_in_an_image_has_synced() {
    need_disk_and_clock_faults();
    // Only the overlay knows that `/bin` is new on the disk.
    let script = r#"
node 'echo fsync >/bin/1; sync /bin/1 /bin; echo lost >/bin/4; sync /bin/4'
fault 'power-loss(n1)'
node 'echo sync >/bin/2; sync'
fault 'power-loss(n1)'
node 'echo syncfs >/bin/3; sync -f /bin'
fault 'power-loss(n1)'
node 'echo kept: $(cat /bin/[1-4]).'
"#;
    let script = format!("{HELPERS}{script}");
    let user = User::with(&["busybox-plain"], &[("plain/target.toml", PLAIN), ("look", &script)]);
    user.expect(
        "ordeal up --target plain --prepare disk --disk strict -- sh -e look",
        0,
        &["kept: fsync sync syncfs."],
    );
}

#[test]
#[ignore = "long"]
fn an_adaptive_fault_moves_to_the_layer_with_data() {
    need_disk_and_clock_faults();
    let writes = "while [ $(hostname) = n2 ]; do date >>/log; sleep 0.05; done; exec sleep";
    let manifest = PLAIN.replace("nodes = 1", "nodes = 2").replace("exec sleep", writes);
    let user = User::with(&["busybox-plain"], &[("plain/target.toml", &manifest)]);
    let plan = format!(
        "ordeal run --dry-run --target plain --faults 'slow-disk(n1, write, 5ms) at 1s for 500ms' --for 3s --load \"{IDLE}\""
    );
    let adapt = r#"sed 's/"delay_us"/"adaptive": true, &/' >plan.json"#;
    user.expect(&format!("{plan} | {adapt}; ordeal run --plan plan.json"), 0, &["slow-disk 1 (1 proved)"]);
}

#[test]
#[ignore = "long"]
fn a_node_without_a_volume_can_have_a_full_disk() {
    let script = r#"
node 'echo data >/file'
ordeal inject 'disk-full(n1)'
node 'echo more >/other' || true
ordeal heal --wait
"#;
    expect_in_plain(script, &["No space left"]);
}

#[test]
#[ignore = "long"]
fn a_backup_of_a_node_without_a_volume_keeps_what_it_has_deleted() {
    let script = r#"
node 'rm /bin/yes; touch /counts'
fault 'rollback(n1)'
node '[ ! -L /bin/yes ]; echo still deleted'
"#;
    expect_in_plain(script, &["still deleted", "rollback 1 (1 proved)"]);
}

#[test]
#[ignore = "long"]
fn a_restart_alone_is_no_data_for_disk_faults() {
    need_disk_and_clock_faults();
    let user = User::with(&["busybox-plain"], &[("plain/target.toml", PLAIN)]);
    let run = format!(
        "ordeal run --target plain --faults 'power-loss(n1) at 0s for 100ms' --for 2s --load \"{IDLE}\""
    );
    user.expect(&run, 3, &["wrote nothing"]);
}

#[test]
#[ignore = "long"]
fn test_runners_and_git_do_not_find_the_copy_of_a_project() {
    let stack = "services: {app: {image: '../images:busybox-1', volumes: ['.:/app', './seed:/seed']}}";
    let files = [("app/compose.yaml", stack), ("app/tests/test_it.py", ""), ("app/seed/rows", "")];
    let user = User::with(&["busybox-1"], &files);
    let look = r#"ordeal exec app -- ls /app/tests/test_it.py; ls results/*/*/nodes/n1/data/seed/rows
        echo found $(find . -name ".?*" -prune -o -name "test_*" -print)."#;
    user.expect(
        &format!("cd app; ordeal up --target . -- sh -ec '{look}'"),
        0,
        &["found ./tests/test_it.py.\n"],
    );
    assert_eq!(user.read("app/results/.gitignore"), "*\n");
}
