//! Asks the consumers of a queue that have taken nothing since the last fault, or have left jobs behind.
//!
//! Such a node may have had no luck, be a standby, or have stopped consuming. So it is first the only one that is asked,
//! and then the only one of its role that runs. The workload's other checkers have their evidence by now, so the history
//! gets only the result.

use std::collections::BTreeSet;
use std::time::Duration;

use ordeal_core::{Client, Consumer, ConsumerTrial, Key, Op, Outcome, RunEvent, names};
use tokio::time::Instant;

use crate::drive::Driver;
use crate::load::answer;
use crate::pause::wait_until;
use crate::{LiveCluster, RunError};

/// How long a consumer is asked while the others run.
const BESIDE_OTHERS: Duration = Duration::from_secs(3);
/// The pause between two attempts.
const PAUSE: Duration = Duration::from_millis(250);
/// The number of the first job, as an attempt at the final write. The final write itself has fewer.
const FIRST_JOB: u64 = 1_000_000;
/// The most attempts at the final write whose jobs are looked for.
const FINAL_WRITES_MAX: u64 = 4;

/// A consumer that has not taken a job yet.
struct Silent {
    node: usize,
    place: usize,
    take: Op,
    client: Option<Box<dyn Client>>,
    /// When it accepted the first job of the current trial.
    offered_at: Option<Instant>,
    trial: ConsumerTrial,
}

struct Inquiry<'a> {
    cluster: &'a LiveCluster,
    silent: Vec<Silent>,
    /// Those that have got a job since the final reads. A consumer may hold any of these jobs, and wait for a client.
    queues: BTreeSet<Option<Key>>,
    next_job: u64,
}

/// Asks the silent consumers, and records the results. It may stop nodes, so nothing but the end of the run can follow.
/// `final_writes`: the attempts at the final write.
pub(super) async fn ask_silent(cluster: &LiveCluster, final_writes: u64) -> Result<(), RunError> {
    let Some(driver) = &cluster.driver else { return Ok(()) };
    let silent = silent_consumers(cluster, driver);
    let attempts = final_writes.saturating_sub(FINAL_WRITES_MAX)..final_writes;
    let written =
        attempts.filter_map(|attempt| cluster.config.workload.final_write(&cluster.clients.plan, attempt));
    let queues =
        written.map(|put| put.key).chain(silent.iter().map(|silent| silent.take.key.clone())).collect();
    let mut inquiry = Inquiry { cluster, silent, queues, next_job: FIRST_JOB };
    while inquiry.until_one_takes(BESIDE_OTHERS).await? {}
    while let Some(others) = inquiry.others() {
        driver.cluster.0.stop_nodes(&others).await;
        for silent in &mut inquiry.silent {
            silent.offered_at = None;
            silent.trial.offered = 0;
            silent.trial.stopped = Some(others.iter().copied().map(names::node).collect());
        }
        if !inquiry.until_one_takes_alone().await? {
            break;
        }
    }
    // An interrupt has cut their time short.
    if !cluster.is_interrupted() {
        for silent in inquiry.silent {
            cluster.journal.note_run(RunEvent::ConsumerAsked(silent.trial)).await?;
        }
    }
    Ok(())
}

fn silent_consumers(cluster: &LiveCluster, driver: &Driver) -> Vec<Silent> {
    let clients = &cluster.clients;
    let (Some(healed_ns), Some(state)) = (driver.injections.last_healed_ns(), clients.end_state()) else {
        return Vec::new();
    };
    if cluster.clients.plan.only_primary_answers() {
        return Vec::new();
    }
    let members = driver.cluster.0.members();
    let silent = |Consumer { node: name, take, .. }| {
        let node = names::index(&name).filter(|node| members.contains(node))?;
        let place = clients.serving.iter().position(|serving| *serving == node)?;
        let trial = ConsumerTrial { node: name, ..ConsumerTrial::default() };
        Some(Silent { node, place, take, client: None, offered_at: None, trial })
    };
    // If jobs are left, a late delivery proves nothing: the job may have been fetched before the fault.
    let is_doubtful = |consumer: &Consumer| consumer.delivered_ns < healed_ns || state.outstanding() > 0;
    state.consumers().into_iter().filter(is_doubtful).filter_map(silent).collect()
}

impl Inquiry<'_> {
    /// The other nodes in the roles of the silent ones; `None` if none is left, or if these may hold the queue itself.
    fn others(&self) -> Option<Vec<usize>> {
        let topology = &self.cluster.topology;
        if self.silent.is_empty() || topology.roles().len() < 2 {
            return None;
        }
        let mut others = Vec::new();
        for silent in &self.silent {
            others.extend(&topology.role_of(silent.node).filter(|role| !role.quorum)?.nodes);
        }
        others.sort_unstable();
        others.dedup();
        others.retain(|node| self.silent.iter().all(|silent| silent.node != *node));
        Some(others)
    }

    /// Offers jobs for the plan's time, and longer while a consumer makes progress. If one still does so in the end, it
    /// is not reported as silent.
    async fn until_one_takes_alone(&mut self) -> Result<bool, RunError> {
        let limit = self.cluster.healing_limit();
        let begun = Instant::now();
        let mut time = limit.timeout();
        while !self.until_one_takes(time).await? {
            if limit.is_promised() || self.cluster.is_interrupted() {
                return Ok(false);
            }
            let mut signs = self.cluster.progress_when_idle().await;
            signs.retain(|(node, _)| self.silent.iter().any(|silent| silent.node == *node));
            if signs.is_empty() || begun.elapsed() >= limit.bound() {
                self.silent.retain(|silent| signs.iter().all(|(node, _)| *node != silent.node));
                self.cluster.note_progress(signs).await?;
                return Ok(false);
            }
            time = limit.end(Some(begun.elapsed()));
        }
        Ok(true)
    }

    /// Offers jobs until a consumer takes one, and records that. Returns `false` if none has within this time.
    async fn until_one_takes(&mut self, time: Duration) -> Result<bool, RunError> {
        let begun = Instant::now();
        let mut interrupt = self.cluster.config.interrupt.clone();
        let _wait = self.cluster.config.progress.waits.begin("a silent consumer to take a job", time);
        loop {
            for at in 0..self.silent.len() {
                if self.offer(at).await? {
                    let trial = ConsumerTrial { has_taken: true, ..self.silent.remove(at).trial };
                    self.cluster.journal.note_run(RunEvent::ConsumerAsked(trial)).await?;
                    return Ok(true);
                }
            }
            let has_time = |silent: &Silent| silent.offered_at.unwrap_or(begun).elapsed() < time;
            if !self.silent.iter().any(has_time) || wait_until(Instant::now() + PAUSE, &mut interrupt).await {
                return Ok(false);
            }
        }
    }

    /// Puts a job through this consumer, and returns whether it then takes any.
    async fn offer(&mut self, at: usize) -> Result<bool, RunError> {
        let LiveCluster { config, clients, .. } = self.cluster;
        let Some(put) = config.workload.final_write(&clients.plan, self.next_job) else { return Ok(false) };
        self.next_job += 1;
        let silent = &mut self.silent[at];
        let mut client = match silent.client.take() {
            Some(client) => client,
            None => clients.connect(silent.place)?,
        };
        let put = Op { key: silent.take.key.clone(), ..put };
        // A client that has not answered is replaced.
        let Some(stored) = answer(&mut *client, &put, clients.op_timeout()).await else { return Ok(false) };
        if let Outcome::Ok(_) = stored {
            silent.offered_at.get_or_insert_with(Instant::now);
            silent.trial.offered += 1;
        }
        let others = self.queues.iter().filter(|queue| **queue != silent.take.key);
        let takes = others.map(|queue| Op { key: queue.clone(), ..silent.take.clone() });
        for take in std::iter::once(silent.take.clone()).chain(takes) {
            let taken = answer(&mut *client, &take, clients.op_timeout()).await;
            silent.trial.for_ms = silent.offered_at.map_or(0, |since| since.elapsed().as_millis() as u64);
            match taken {
                Some(Outcome::Ok(job)) if !job.is_null() => return Ok(true),
                Some(Outcome::Ok(_) | Outcome::Fail(_)) => {}
                Some(Outcome::Info(_)) | None => return Ok(false),
            }
        }
        silent.client = Some(client);
        Ok(false)
    }
}
