//! Integration tests of the checkers. They form one program, so that they are linked once.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on may panic")]

#[macro_use]
extern crate ordeal_testing;

mod brute_force;
mod causes;
mod chances;
mod examples;
mod faults;
mod following;
mod fuzz;
mod golden;
#[path = "../../src/testing/histories.rs"]
mod histories;
mod judges;
mod linearizability;
mod models;
#[path = "../../src/testing/reference.rs"]
mod reference;
#[path = "../../src/testing/rules.rs"]
mod rules;
mod simulated;
mod transactions_corpora;

fn main() -> std::process::ExitCode {
    ordeal_testing::main()
}
