mod call_failure;
mod reach;
mod repetition;
mod sequence;

use ordeal_core::suite::{CallFault, InconclusiveReason, Purpose};

use super::repetition::RepetitionResult;
use crate::baseline::recording::Recording;
use crate::testing::{first, kill_during, ran};
use crate::tests::{failing_payment, fault_at, observe};
use crate::{Observation, Script, Services, Wait};

fn services() -> Services {
    Services { names: vec!["api".to_owned(), "db".to_owned()], ..Services::default() }
}

fn recording(usual: &str) -> Recording {
    Recording::new(&[ran(usual), ran(usual)], services())
}

fn compared(recording: &mut Recording, script: &Script, observed: Observation) -> RepetitionResult {
    let mut result = RepetitionResult::new(3, script, observed);
    result.compare(script, recording);
    result
}
