//! Integration tests of the sandbox, the cluster and the switch. They form one program, so that they are linked once.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on may panic")]
#![allow(clippy::print_stdout, clippy::print_stderr, reason = "this program also plays runs and nodes")]

#[macro_use]
extern crate ordeal_testing;

mod common;
mod nodes;
mod played;
mod sandbox;
mod switch;
mod triggers;

fn main() -> std::process::ExitCode {
    played::play_part().unwrap_or_else(ordeal_testing::main)
}
