//! Injects, proves and heals the faults of every group.

use ordeal_nemesis::Group;
use ordeal_testing::skip;

use super::assert_tested;
use crate::common::{Folder, need_sandbox};

#[test]
fn each_has_a_test() {
    assert_tested(module_path!(), Group::ALL.map(Group::name));
}

/// Runs `ordeal fault test` for the group. Skips the test if this machine supports none of its faults.
fn assert_works(group: Group) {
    need_sandbox();
    let line = format!("fault test --rounds 1 --nodes 3 --faults {}", group.name());
    let table = Folder::new().call(&line).exits(0).stdout;
    if !table.contains(" works ") {
        skip(table.lines().find(|row| row.contains(" skipped ")).expect(&table).trim());
    }
}

#[test]
fn process() {
    assert_works(Group::Process);
}

#[test]
fn network() {
    assert_works(Group::Network);
}

#[test]
fn link() {
    assert_works(Group::Link);
}

#[test]
fn clock() {
    assert_works(Group::Clock);
}

#[test]
fn disk() {
    assert_works(Group::Disk);
}

/// The cluster of `ordeal fault test` has fixed members, so this uses a reference system.
#[test]
fn membership() {
    need_sandbox();
    let run = "run accounts --faults 'join at 500ms' --for 4s --seed 1";
    Folder::new().call(run).exits(0).prints("join 1 (1 proved)");
}
