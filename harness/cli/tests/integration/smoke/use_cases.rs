//! Runs every use case on its reference nodes. `.ci/audits` has longer runs, with faults.

use ordeal_workloads::PATTERNS;

use super::assert_tested;
use crate::common::{Folder, need_sandbox};

#[test]
fn each_has_a_test() {
    assert_tested(module_path!(), PATTERNS.iter().map(|pattern| pattern.workload));
}

/// The load is long enough for a busy machine to complete every kind of operation.
fn assert_valid(use_case: &str) {
    need_sandbox();
    Folder::new().call(&format!("run {use_case} --faults none --for 10s --seed 1")).exits(0);
}

#[test]
fn accounts() {
    assert_valid("accounts");
}

#[test]
fn claims() {
    assert_valid("claims");
}

#[test]
fn inventory() {
    assert_valid("inventory");
}

#[test]
fn iot() {
    assert_valid("iot");
}

#[test]
fn orders() {
    assert_valid("orders");
}

#[test]
fn patients() {
    assert_valid("patients");
}

#[test]
fn scores() {
    assert_valid("scores");
}

#[test]
fn stocks() {
    assert_valid("stocks");
}

#[test]
fn telecom() {
    assert_valid("telecom");
}

#[test]
fn trades() {
    assert_valid("trades");
}
