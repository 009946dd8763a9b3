//! Background tasks of a price node: renewing its leases, taking over free ones, and copying the prices of other
//! holders.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use ordeal_kit::{Id, locked};
use tokio::task::JoinSet;
use tokio::time::{Interval, MissedTickBehavior, interval};

use crate::bugs::Bug;
use crate::price_node::PriceNode;
use crate::replicas::{FOLLOW, Quote, Quotes};

/// How often leases are renewed and free ones looked for. A holder renews twice before its lease ends, even if clocks
/// drift by 30 %.
const RENEWALS_PER_LEASE: u32 = 3;
/// How often prices are copied, relative to the maximum age for local reads.
const POLLS_PER_STALENESS: u32 = 5;

pub(crate) fn every(time: Duration) -> Interval {
    let mut ticks = interval(time.max(Duration::from_millis(5)));
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    ticks
}

/// Renews this node's leases, forever.
pub(crate) async fn renew(price_node: Arc<PriceNode>) {
    let mut ticks = every(price_node.terms.lease / RENEWALS_PER_LEASE);
    loop {
        ticks.tick().await;
        let tokens = price_node.tokens();
        if !tokens.is_empty()
            && let Err(why) = price_node.renew(tokens).await
        {
            tracing::warn!(why = why.reason, "cannot renew the leases");
        }
    }
}

/// Takes over free leases of all symbols that this node knows, forever.
pub(crate) async fn take_over_free(price_node: Arc<PriceNode>) {
    let mut ticks = every(price_node.terms.lease / RENEWALS_PER_LEASE);
    loop {
        ticks.tick().await;
        let Some(leases) = price_node.fetch_leases().await else { continue };
        let tokens = price_node.tokens();
        let mut acquiring = JoinSet::new();
        for symbol in price_node.store.symbols() {
            let free = match leases.0.get(&symbol) {
                None => true,
                // This node held it before a restart.
                Some(lease) => lease.holder == price_node.id && !tokens.contains_key(&symbol),
            };
            if free {
                let price_node = Arc::clone(&price_node);
                acquiring.spawn(async move {
                    // An error usually means that another node was faster.
                    let _ = price_node.acquire(&symbol).await;
                });
            }
        }
        acquiring.join_all().await;
    }
}

/// Copies of the prices of other holders, for local reads.
pub(crate) struct Copies {
    price_node: Arc<PriceNode>,
    /// The maximum age of a copy.
    staleness: Duration,
    /// The copies, each with the time of the request that returned it.
    copies: Mutex<BTreeMap<Id, (Quote, Duration)>>,
}

impl Copies {
    pub(crate) fn new(price_node: Arc<PriceNode>, staleness: Duration) -> Self {
        Copies { price_node, staleness, copies: Mutex::default() }
    }

    /// A price that was current at some moment within the maximum age.
    pub(crate) fn read(&self, symbol: &Id) -> Option<Quote> {
        if let Some(quote) = self.price_node.quote(symbol) {
            return Some(quote);
        }
        let (quote, at) = *locked(&self.copies).get(symbol)?;
        let age = self.price_node.clock.now().saturating_sub(at);
        let fresh = age <= self.price_node.terms.shortened(self.staleness);
        (fresh || self.price_node.bug == Some(Bug::LocalReadsOfAnyAge)).then_some(quote)
    }

    /// Copies the prices of all other nodes, forever.
    pub(crate) async fn follow(self: Arc<Self>) {
        let mut following = JoinSet::new();
        for node in self.price_node.replicas.others() {
            following.spawn(Arc::clone(&self).follow_one(node));
        }
        following.join_all().await;
    }

    async fn follow_one(self: Arc<Self>, node: usize) {
        let mut ticks = every(self.staleness / POLLS_PER_STALENESS);
        loop {
            ticks.tick().await;
            let requested_at = self.price_node.clock.now();
            let Some(quotes) = self.price_node.replicas.post::<Quotes>(node, FOLLOW, &()).await else {
                continue;
            };
            let mut copies = locked(&self.copies);
            for (symbol, quote) in quotes {
                if copies.get(&symbol).is_none_or(|(_, at)| *at <= requested_at) {
                    copies.insert(symbol, (quote, requested_at));
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use ordeal_kit::lease::Terms;

    use super::*;

    #[test]
    fn a_holder_renews_twice_before_its_lease_ends() {
        for drift_percent in 0..=30 {
            let terms = Terms { lease: Duration::from_secs(1), drift_percent };
            assert!(terms.lease / RENEWALS_PER_LEASE * 2 < terms.holder_duration());
        }
    }
}
