//! Job queues. Without a clock, a job that was taken is delivered again whenever no new one waits.

use std::collections::VecDeque;

use serde_json::Value;

use super::{State, unknown};
use crate::{Op, Outcome};

#[derive(Debug, Default)]
pub(super) struct JobQueue {
    waiting: VecDeque<Value>,
    /// The jobs that were taken and not acknowledged.
    taken: VecDeque<Value>,
}

impl State {
    pub(super) fn jobs(&mut self, _client: u64, op: &Op) -> Outcome {
        let redelivers = self.bug != Some("no-redelivery");
        let JobQueue { waiting, taken } = self.job_queues.entry(op.key.clone()).or_default();
        match &*op.f {
            "put" => {
                waiting.push_back(op.value.clone());
                Outcome::Ok(op.value.clone())
            }
            "take" => {
                let job = waiting.pop_front().or_else(|| redelivers.then(|| taken.pop_front())?);
                taken.extend(job.clone());
                Outcome::Ok(job.unwrap_or_default())
            }
            "ack" => {
                let place = taken.iter().position(|job| *job == op.value);
                Outcome::Ok(place.and_then(|place| taken.remove(place)).is_some().into())
            }
            _ => unknown(op),
        }
    }
}
