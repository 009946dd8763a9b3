//! `command`: the load is a command, such as the system's own test suite, and its exit code is the verdict.
//!
//! Ordeal then runs no clients of its own. The command is a [check](Plan::load_command) of the plan; the load phase
//! lasts as long as it runs.

use ordeal_core::{Checker, Generator, Plan, Promise, Sequence, Workload};

/// The workload.
#[derive(Clone, Copy, Debug, Default)]
pub struct Command;

impl Workload for Command {
    fn name(&self) -> &'static str {
        Plan::COMMAND
    }

    fn promises(&self) -> &'static [Promise] {
        &[Promise {
            name: Plan::PREPARE,
            about: "the groups of faults that the command injects itself, as for `--prepare`",
            default: "none",
            // Only the nemesis knows the groups; they are checked when the run is planned.
            check: |_| Ok(()),
        }]
    }

    fn generator(&self, _plan: &Plan) -> Box<dyn Generator> {
        Box::new(Sequence::new(Vec::new()))
    }

    fn final_generator(&self, _plan: &Plan) -> Box<dyn Generator> {
        Box::new(Sequence::new(Vec::new()))
    }

    fn checkers(&self, _plan: &Plan) -> Vec<Box<dyn Checker>> {
        Vec::new()
    }

    fn mutates(&self, _f: &str) -> bool {
        true
    }
}
