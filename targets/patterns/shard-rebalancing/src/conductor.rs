//! The control loop of the leading metadata node: it collects reports from the data nodes, sends them orders, advances
//! the current change, and begins a new one when the load calls for it.
//!
//! Its decisions follow from committed state and the data nodes' reports (`conduct.rs`). Its own memory only adds
//! times: since when a copy has made no progress, and when load last moved.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use ordeal_kit::encode;

use crate::balance::{self, Loads};
use crate::bugs::Bug;
use crate::conduct::{self, Report};
use crate::held::Order;
use crate::memory::Memory;
use crate::messages::{TELL, Table, Tell};
use crate::metadata_node::MetadataNode;
use crate::meter::WINDOW;
use crate::routing::{Change, ChangeStep, Command, Routing, ShardId};
use crate::steps;

/// The longest pause between two rounds of the loop.
const ROUND_EVERY: Duration = Duration::from_millis(50);
/// A copy without progress for this long is aborted; the second limit applies once the source has stopped serving.
const COPY_TIMEOUT: Duration = Duration::from_millis(4_000);
const FREEZE_TIMEOUT: Duration = Duration::from_millis(1_500);

/// Runs as long as the node does, and acts while the node leads.
pub(crate) async fn conduct(node: Arc<MetadataNode>) {
    loop {
        if !node.core.leads() {
            *node.memory() = Memory::default();
            tokio::time::sleep(ROUND_EVERY).await;
            continue;
        }
        // A linearizable read: it confirms that this node leads and has applied everything committed before.
        let routing = node.core.read(Clone::clone).await;
        let advanced = match &routing {
            Ok(routing) => node.advance(routing).await,
            Err(_) => false,
        };
        if !advanced {
            let _ = tokio::time::timeout(ROUND_EVERY, node.news.notified()).await;
        }
    }
}

impl MetadataNode {
    /// Proposes the next command if there is one, and sends orders otherwise; returns whether a proposal succeeded.
    async fn advance(self: &Arc<Self>, routing: &Routing) -> bool {
        if self.is_orphan(routing) {
            self.tell_all(&[], routing);
            return false;
        }
        if let Some((command, step)) = self.next(routing) {
            return self.propose(command, step).await;
        }
        let orders = conduct::orders(routing, &self.memory().reports, self.bug);
        self.tell_all(&orders, routing);
        false
    }

    /// Sends each data node its orders, when due.
    fn tell_all(self: &Arc<Self>, orders: &[(String, Order)], routing: &Routing) {
        let nodes = routing.nodes.iter();
        let mut of_node: BTreeMap<&str, Vec<Order>> = nodes.map(|node| (node.as_str(), Vec::new())).collect();
        for (node, order) in orders {
            of_node.entry(node).or_default().push(order.clone());
        }
        for (node, orders) in of_node {
            self.tell(node, orders, routing);
        }
    }

    /// The next command to propose, and the step that it completes.
    fn next(&self, routing: &Routing) -> Option<(Command, Option<(steps::Name, ShardId)>)> {
        if routing.epoch == 0 {
            let begin = Command::Begin { nodes: self.first.clone(), regions: self.regions.clone() };
            return Some((begin, None));
        }
        let mut memory = self.memory();
        let Some(change) = &routing.change else {
            drop(memory);
            let command = self.plan(routing)?;
            let step = match &command {
                Command::Split { shard, .. } => Some((steps::SPLIT_PLANNED, *shard)),
                Command::Move { shard, .. } => Some((steps::MOVE_PLANNED, *shard)),
                _ => None,
            };
            return Some((command, step));
        };
        if !matches!(change.step, ChangeStep::Splitting { .. }) {
            memory.load_moved = Some(Instant::now());
        }
        let change = change.clone();
        if conduct::is_done(routing, &change, &memory.reports) {
            let step = (steps::advanced(&change), change.shard);
            return Some((Command::Advance { change }, Some(step)));
        }
        let timeout = match change.step {
            ChangeStep::Copying { .. } => COPY_TIMEOUT,
            ChangeStep::Freezing { .. } => FREEZE_TIMEOUT,
            _ => return None,
        };
        let step = (steps::ABORT_DECIDED, change.shard);
        (memory.unchanged_for(&change) >= timeout).then_some((Command::Abort { change }, Some(step)))
    }

    /// The bug `change-orphaned-by-crash`: whether another leader has begun this change.
    fn is_orphan(&self, routing: &Routing) -> bool {
        let begun = |change: &Change| self.memory().begun.contains(&(change.shard, change.epoch));
        self.bug == Some(Bug::Orphaned) && routing.change.as_ref().is_some_and(|change| !begun(change))
    }

    /// The next change, if nothing else is under way. Balancing also needs recent reports of a whole window from all
    /// data nodes.
    fn plan(&self, routing: &Routing) -> Option<Command> {
        let mut memory = self.memory();
        let leaving = !routing.leaving.is_empty();
        if !leaving {
            let load_moved = *memory.load_moved.get_or_insert_with(Instant::now);
            let known = routing.nodes.iter().all(|node| {
                memory.fresh(node) && memory.reports.get(node).is_some_and(|report| report.counted)
            });
            if self.bug == Some(Bug::NeverRebalances) || load_moved.elapsed() < WINDOW || !known {
                return None;
            }
        }
        if !conduct::at_rest(routing, &memory.reports) {
            return None;
        }
        // The memory may still have reports of nodes that have left.
        let members = memory.reports.iter().filter(|(node, _)| routing.nodes.contains(*node));
        let loads: Loads<'_> = members.map(|(node, report)| (node.as_str(), &*report.load)).collect();
        match leaving {
            true => balance::relieve(routing, &loads),
            false => balance::plan(routing, &loads, self.capacity as f64),
        }
    }

    async fn propose(&self, command: Command, step: Option<(steps::Name, ShardId)>) -> bool {
        if self.bug == Some(Bug::Orphaned)
            && let Command::Split { shard, epoch, .. } | Command::Move { shard, epoch, .. } = &command
        {
            self.memory().begun.insert((*shard, *epoch));
        }
        match self.core.propose(&self.request_ids.next(), &command).await {
            Ok(done) => {
                if let Some((step, shard)) = step.filter(|_| done.answer) {
                    steps::done(step, shard);
                }
                true
            }
            Err(why) => {
                tracing::debug!(%why, "the proposal failed");
                false
            }
        }
    }

    /// Sends a data node its orders, when due, and stores the report that it answers with.
    fn tell(self: &Arc<Self>, node: &str, orders: Vec<Order>, routing: &Routing) {
        let mut memory = self.memory();
        let place = self.names.iter().position(|name| name == node);
        let Some(place) = place.filter(|_| memory.is_due(node, &orders, routing.epoch)) else { return };
        let known = memory.reports.get(node).map_or(0, |report| report.routing);
        let table = (known < routing.epoch).then(|| Table::of(routing, &self.addresses));
        let Ok(body) = encode(&Tell { routing: table, orders: orders.clone() }) else { return };
        memory.waiting.insert(node.to_owned());
        memory.sent.insert(node.to_owned(), (orders, Instant::now()));
        drop(memory);
        let (this, node) = (Arc::clone(self), node.to_owned());
        tokio::spawn(async move {
            let report = this.peers.post::<Report>(place, TELL, body).await;
            let mut memory = this.memory();
            memory.waiting.remove(&node);
            if let Ok(report) = report {
                memory.heard.insert(node.clone(), Instant::now());
                memory.reports.insert(node, report);
            }
            drop(memory);
            this.news.notify_one();
        });
    }
}
