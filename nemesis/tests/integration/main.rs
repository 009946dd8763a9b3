//! Integration tests of faults, on real processes. They form one program, so that they are linked once.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on may panic")]

#[macro_use]
extern crate ordeal_testing;

mod clock;
mod cluster;
mod disk;
mod links;
mod partitions;
mod process;
mod real;

fn main() -> std::process::ExitCode {
    match &std::env::args().collect::<Vec<_>>()[1..] {
        [command, role] if command == "node" => clock::play_node(role),
        _ => ordeal_testing::main(),
    }
}
