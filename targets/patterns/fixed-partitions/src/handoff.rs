//! The handoff of a partition to another node, driven by its owner in the steps of `ownership.rs`.

use std::sync::Arc;
use std::time::Duration;

use ordeal_kit::store::StoreError;
use ordeal_kit::{ApiError, post_json};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use crate::bugs::Bug;
use crate::ledger::{self, Location};
use crate::map::{Answer, Command, Map, Part};
use crate::messages::{CAN_REMOVE, Decide, Leaver, PING, STAGE, Stage};
use crate::node::Node;
use crate::ownership::{self, Ownership};

/// The interval at which pending work is retried if the map does not change.
const RETRY: Duration = Duration::from_millis(100);
/// How long draining may take before the partition is served again.
const DRAIN_TIMEOUT: Duration = Duration::from_millis(500);
/// The interval at which draining is checked.
const DRAIN_POLL: Duration = Duration::from_millis(5);
/// The timeout for the target to answer, or to store a copy; the source then serves the partition again.
const STAGE_TIMEOUT: Duration = Duration::from_millis(1_000);
/// The length of a handoff with the bug `handoff-locks-node`.
const SLOW_HANDOFF: Duration = Duration::from_secs(12);

impl Node {
    /// Applies the map continuously.
    pub(crate) async fn hand_over(self: Arc<Self>) {
        let mut map = self.map_cache.follow();
        loop {
            if let Err(why) = self.apply_map().await {
                tracing::debug!(%why.reason, "cannot apply the partition map yet");
            }
            // A timeout triggers a retry; an error means that this node is stopping.
            let _ = timeout(RETRY, map.changed()).await;
        }
    }

    /// Takes over partitions that this node now owns, deletes those that it has lost, and hands off those that it
    /// should not own.
    async fn apply_map(&self) -> Result<(), ApiError> {
        let Some(map) = self.map_cache.map() else { return Ok(()) };
        let mut known = ownership::all(&self.store.read()?)?;
        if !ownership::pending_changes(&known, &map, self.own, self.bug).is_empty() {
            let (newest, own, bug) = (Arc::clone(&map), self.own, self.bug);
            self.store.step(move |rows| ownership::follow(rows, &newest, own, bug)).await?;
            tracing::info!(version = map.version, "applied the partition map");
            known = ownership::all(&self.store.read()?)?;
        }
        for (partition, (owner, wanted)) in map.owners.iter().zip(&map.wanted).enumerate() {
            if owner.node != self.own {
                continue;
            }
            let part = Part { partition, epoch: owner.epoch };
            match known.get(&partition).copied().filter(|own| own.epoch == part.epoch) {
                Some(Ownership { stage: ownership::Stage::Sealed, to: Some(to), attempt, .. }) => {
                    self.change_owner(part, to, attempt).await?;
                }
                Some(Ownership { stage: ownership::Stage::Serving, .. }) if *wanted != self.own => {
                    self.hand_off(Location { node: *wanted, part }).await?;
                }
                // An earlier attempt has failed.
                Some(Ownership { stage: ownership::Stage::Draining, .. }) => self.resume(partition).await?,
                _ => {}
            }
        }
        Ok(())
    }

    /// Hands a partition off to another node. If that fails before the partition is sealed, this node serves it again.
    async fn hand_off(&self, to: Location) -> Result<(), ApiError> {
        let Location { node, part } = to;
        // Draining rejects transfers, so it must not start for a node that is down.
        if self.ask::<()>(node, PING, &()).await.is_none() {
            tracing::debug!(part.partition, node, "the next owner does not answer");
            return Ok(());
        }
        let Some(attempt) = self.store.step(move |rows| ownership::drain(rows, part, node)).await? else {
            return Ok(());
        };
        if self.bug == Some(Bug::HandoffLocksNode)
            && node == self.map_cache.initial_members
            && part.epoch == 1
        {
            sleep(SLOW_HANDOFF).await;
        }
        // The map may have changed since: a node that is leaving must not get the partition.
        if self.map_cache.map().is_none_or(|map| map.wanted.get(part.partition) != Some(&node)) {
            return Ok(self.resume(part.partition).await?);
        }
        if self.drained(part.partition).await? && self.copied(to, attempt).await? {
            let sealed = self.store.step(move |rows| ownership::seal(rows, part.partition, attempt)).await?;
            if sealed {
                return self.change_owner(part, node, attempt).await;
            }
        }
        tracing::info!(part.partition, part.epoch, attempt, "the handoff will be retried");
        Ok(self.resume(part.partition).await?)
    }

    /// Whether a node that leaves can be removed: it owns no partition, and no open transfer depends on it.
    pub(crate) async fn can_be_removed(self: &Arc<Self>, leaver: usize, map: &Map) -> Result<bool, ApiError> {
        let asked = Leaver { node: leaver, version: map.version };
        let mut answers = JoinSet::new();
        for node in map.members().into_iter().chain([leaver]).filter(|node| *node != self.own) {
            let this = Arc::clone(self);
            answers.spawn(async move { this.ask(node, CAN_REMOVE, &asked).await == Some(true) });
        }
        let mut free = self.no_longer_needs(asked).await?;
        while let Some(answer) = answers.join_next().await {
            free &= answer.unwrap_or(false);
        }
        Ok(free)
    }

    /// Whether this node no longer needs the leaving one, which may be itself.
    pub(crate) async fn no_longer_needs(&self, leaver: Leaver) -> Result<bool, StoreError> {
        let Leaver { node, version } = leaver;
        if self.map_cache.map().is_none_or(|map| map.version < version) {
            self.map_cache.refresh().await;
        }
        if self.map_cache.map().is_none_or(|map| map.version < version) {
            return Ok(false);
        }
        let rows = self.store.read()?;
        let in_doubt = ledger::in_doubt(&rows)?;
        if node == self.own {
            return Ok(in_doubt.is_empty()
                && ledger::undelivered(&rows)?.is_empty()
                && ownership::has_nothing(&rows)?);
        }
        let handed = ownership::all(&rows)?.values().any(|own| own.to == Some(node));
        Ok(!handed && in_doubt.iter().all(|(_, promise)| promise.coordinator != node))
    }

    /// Sends a message to a node; `None` if it does not answer within [`STAGE_TIMEOUT`].
    async fn ask<A: DeserializeOwned>(&self, node: usize, path: &str, message: &impl Serialize) -> Option<A> {
        timeout(STAGE_TIMEOUT, post_json(&self.peers, node, path, message)).await.ok()?.ok()
    }

    async fn resume(&self, partition: usize) -> Result<(), StoreError> {
        self.store.step(move |rows| ownership::undrain(rows, partition)).await
    }

    async fn drained(&self, partition: usize) -> Result<bool, StoreError> {
        let deadline = Instant::now() + DRAIN_TIMEOUT;
        while !ownership::drained(&self.store.read()?, partition)? {
            if Instant::now() >= deadline {
                return Ok(false);
            }
            sleep(DRAIN_POLL).await;
        }
        Ok(true)
    }

    /// Copies the partition to the next owner; returns whether that has stored it.
    async fn copied(&self, to: Location, attempt: u64) -> Result<bool, ApiError> {
        let Location { node, part } = to;
        let rows = ownership::copy(&self.store.read()?, part.partition, self.bug)?;
        let stage = Stage { part: Part { epoch: part.epoch + 1, ..part }, attempt, rows };
        Ok(self.ask(node, STAGE, &stage).await == Some(true))
    }

    /// Changes the owner of a sealed partition in the map. If the next owner has left the cluster, this node serves the
    /// partition again.
    async fn change_owner(&self, part: Part, to: usize, attempt: u64) -> Result<(), ApiError> {
        let Part { partition, epoch } = part;
        let request = format!("move-{partition}-{epoch}-{to}-{attempt}");
        let command = Command::Move { from: self.own, part, to };
        let answer = self.map_cache.decide(Decide { request, command }).await?;
        match answer {
            Answer::Done => tracing::info!(partition, epoch = epoch + 1, to, "handed off"),
            Answer::NotMoved => {
                // The map rejects this attempt for good.
                self.store.step(move |rows| ownership::unseal(rows, partition, attempt)).await?;
            }
        }
        self.map_cache.refresh().await;
        Ok(())
    }
}
