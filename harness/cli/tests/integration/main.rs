//! Integration tests of the program `ordeal`. They form one program, so that they are linked once.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on may panic")]

#[macro_use]
extern crate ordeal_testing;

mod applications;
mod as_docker;
mod assertions;
mod browser;
mod campaigns;
mod clocks;
mod commands;
mod common;
mod compose;
mod convergence;
mod corpora;
mod custom;
mod damage;
mod end_state;
mod engines;
mod faults;
mod foreign;
mod images;
mod libraries;
mod machines;
mod maelstrom;
mod manifests;
mod manual;
mod memory;
mod node_files;
mod obligations;
mod pace;
mod platforms;
mod programs;
mod progress;
mod promises;
mod quorums;
mod record;
mod recovery;
mod rehearsal;
mod released;
mod requests;
mod resuming;
mod roles;
mod rules;
mod sentences;
mod sessions;
mod settling;
mod sharing;
mod slowness;
mod smoke;
mod speed;
mod stack;
mod stages;
mod suite;
mod systems;
mod terminal;
mod tidy;
mod use_cases;
mod user;

fn main() -> std::process::ExitCode {
    if let Ok(stock) = std::env::var(assertions::STOCK) {
        assertions::node(stock.parse().unwrap());
    }
    ordeal_testing::main()
}
