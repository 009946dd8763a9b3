//! Waits until a new write at each node has reached the others, in a system that only converges.
//!
//! The load soon leaves each key alone, or else the wait writes fresh keys itself. So a write has spread when all nodes
//! give the same answer for its key. The reads are in the history, where they show for how long the nodes differed.

use std::sync::atomic::Ordering;
use std::time::Duration;

use ordeal_core::{EventKind, Key, Op};
use ordeal_os::mutex::lock;
use serde_json::Value;
use tokio::sync::watch;
use tokio::time::Instant;

use super::first_writes::FirstWrites;
use super::{Clients, Source, Worker};
use crate::RunError;
use crate::pause::wait_until;

/// The longest wait. It outlasts the usual intervals of repair and reconnection.
const WAIT: Duration = Duration::from_secs(40);
/// The same after a wait in vain, because the nodes may never agree.
const BRIEF_WAIT: Duration = Duration::from_secs(2);
/// The shortest pause between two rounds of reads. Later it is a tenth of the time so far.
const PAUSE_MIN: Duration = Duration::from_millis(50);
/// The wait's own writes are final writes with numbers from here on, which the end of a run never reaches.
const FIRST_ATTEMPT: u64 = 1_000_000;

impl Clients {
    /// Returns when the writes have spread, the time is up, or `stop` is set.
    pub(crate) async fn await_spread(&self, stop: &mut watch::Receiver<bool>) -> Result<(), RunError> {
        let (Some(firsts), false) = (&self.first_writes, self.topology.client_routes()) else {
            return Ok(());
        };
        let limit = if firsts.has_waited_in_vain.load(Ordering::Relaxed) { BRIEF_WAIT } else { WAIT };
        let _wait = self.progress.waits.begin("a write at each node to reach the others", limit);
        lock(&firsts.written).values_mut().for_each(|key| *key = None);
        let mut writers = Vec::from_iter(lock(&firsts.written).keys().copied());
        let source = Source::nothing();
        let places = (0..self.serving.len()).filter(|&place| self.stand_in(place) == place);
        let mut readers = Vec::from_iter(places.map(|place| Worker::new(self, &source, place)));
        let begun = Instant::now();
        let mut key = None;
        while let Some(&writer) = writers.last() {
            if key.is_none() {
                key = self.key_written_at(writer, firsts, &source).await?;
            }
            if let Some(written) = key.clone()
                && agree(&mut readers, &Op::new(firsts.read, written, Value::Null)).await?
            {
                writers.pop();
                key = None;
            } else if begun.elapsed() >= limit {
                firsts.has_waited_in_vain.store(true, Ordering::Relaxed);
                break;
            } else if wait_until(Instant::now() + PAUSE_MIN.max(begun.elapsed() / 10), stop).await {
                break;
            }
        }
        Ok(())
    }

    /// The key of a write that this node has acknowledged since the wait began, if there is one yet.
    async fn key_written_at(
        &self,
        node: usize,
        firsts: &FirstWrites,
        source: &Source,
    ) -> Result<Option<Key>, RunError> {
        if !self.properties.reuses_keys {
            return Ok(lock(&firsts.written)[&node].clone());
        }
        let attempt = FIRST_ATTEMPT + firsts.own_writes.fetch_add(1, Ordering::Relaxed);
        let place = self.serving.iter().position(|&serving| serving == node);
        let (Some(write), Some(place)) = (self.workload.final_write(&self.plan, attempt), place) else {
            return Ok(None);
        };
        let ended = Worker::new(self, source, place).invoke(&write).await?;
        Ok(if ended.kind == EventKind::Ok { write.key } else { None })
    }
}

/// Whether all readers get the same answer. The elements of a set have no order.
async fn agree(readers: &mut [Worker<'_>], read: &Op) -> Result<bool, RunError> {
    let mut answers = Vec::new();
    for reader in readers {
        let mut completion = reader.invoke_and_keep(read).await?;
        if completion.kind != EventKind::Ok {
            return Ok(false);
        }
        if let Value::Array(elements) = &mut completion.value {
            elements.sort_unstable_by_key(Value::as_i64);
            elements.dedup();
        }
        answers.push(completion.value);
    }
    Ok(answers.windows(2).all(|pair| pair[0] == pair[1]))
}
