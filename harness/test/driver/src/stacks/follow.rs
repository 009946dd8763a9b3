//! Starts the stacks of one invocation, and follows them.

use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

use ordeal_engine::campaign::Campaign;
use ordeal_engine::error::{Error, Result};
use ordeal_engine::event::Event;
use ordeal_engine::pool::run_backend::Run;
use ordeal_engine::pool::stage::{Ended, Job, Stage};
use ordeal_engine::stored::outcome::why_not_run;

use super::record::Record;
use super::results::Stacks;
use crate::stack::progress;

const INTERVAL_MIN: Duration = Duration::from_secs(1);
/// Reading the histories gets one of so many parts of the time.
const TIME_PER_READING: u32 = 50;

pub(super) struct Round<'a> {
    campaign: &'a mut Campaign<Stacks>,
    waiting: VecDeque<(u32, Run)>,
    /// The stacks that run, each with the number of its events that were seen.
    running: BTreeMap<u32, usize>,
    read_at: Instant,
    /// Why a stack has no verdict. The others go on.
    pub(super) failure: Option<Error>,
}

impl<'a> Round<'a> {
    pub(super) fn new(campaign: &'a mut Campaign<Stacks>, waiting: VecDeque<(u32, Run)>) -> Self {
        Round { campaign, waiting, running: BTreeMap::new(), read_at: Instant::now(), failure: None }
    }

    fn follow(&mut self) -> Result<()> {
        let began = Instant::now();
        for (stack, seen) in &mut self.running {
            let record = Record::read(*stack, &self.campaign.place(stack.to_string()));
            for (place, entry) in record.entries.iter().enumerate().skip(*seen) {
                if let Some(line) = progress::line(&entry.event) {
                    self.campaign.events.send(Event::Note(&format!("stack {stack}: {line}")));
                }
                if record.is_lasting(place) {
                    self.campaign.log(entry.clone());
                }
            }
            *seen = record.entries.len();
        }
        self.read_at = began + INTERVAL_MIN.max(began.elapsed() * TIME_PER_READING);
        self.campaign.save()
    }
}

impl Stage for Round<'_> {
    type Id = u32;

    fn poll(&mut self) -> Result<()> {
        if Instant::now() >= self.read_at {
            self.follow()?;
        }
        Ok(())
    }

    fn next(&mut self) -> Result<Option<Job<u32>>> {
        Ok(self.waiting.pop_front().map(|(stack, run)| {
            self.running.insert(stack, 0);
            Job::new(stack, run, self.campaign.place(stack.to_string()))
        }))
    }

    fn ended(&mut self, stack: u32, job: Ended<'_>) -> Result<()> {
        self.follow()?;
        self.running.remove(&stack);
        if job.outcome.is_none() && !job.interrupted {
            self.failure = Some(Error::Aborted(format!("stack {stack}: {}", why_not_run(job.out))));
        }
        Ok(())
    }
}
