//! The load: events in the order of their timestamps, with a little more demand than supply, and reads.

use std::collections::{BTreeMap, VecDeque};

use ordeal_core::{Ask, Focus, Generator, Next, Plan, Rng};

use crate::load::draw::{Keys, only_reads};
use crate::promises::has_idempotency_keys;
use crate::use_cases::orders::event::{Event, What};
use crate::use_cases::orders::load::EPOCH_MS;
use crate::use_cases::orders::op::{OrderOp, sku_name};

/// All times are multiples of this, so that orders often meet the beginning or the end of a promotion.
const TICK_MS: u64 = 100;
const SOURCES: u64 = 3;
/// How many of the latest events may be read or sent again.
const RECENT_MAX: usize = 30;
/// How many orders may wait for their read.
const UNREAD_MAX: usize = 200;
const RESEND_PROBABILITY: f64 = 0.08;

pub(super) struct Load {
    rng: Rng,
    skus: Keys,
    nodes: usize,
    may_resend: bool,
    /// The time of the last completion.
    now_ms: u64,
    events: u64,
    recent: VecDeque<Event>,
    /// When promotions begin or end, with their SKU. The first order at such a time is for that SKU.
    edges: BTreeMap<u64, String>,
    /// One late read of each order, which leaves few outcomes for the final reads to find.
    unread: VecDeque<OrderOp>,
}

impl Load {
    pub(super) fn new(plan: &Plan) -> Self {
        Load {
            rng: Rng::fork(plan.seed, "operations"),
            skus: Keys::new(plan, plan.keys),
            nodes: plan.nodes,
            may_resend: has_idempotency_keys(plan),
            now_ms: 0,
            events: 0,
            recent: VecDeque::new(),
            edges: BTreeMap::new(),
            unread: VecDeque::new(),
        }
    }

    fn any_recent(&mut self) -> Option<Event> {
        self.recent.get(self.rng.below(self.recent.len().max(1) as u64) as usize).cloned()
    }

    fn read(&mut self, focus: Focus) -> OrderOp {
        if self.unread.len() > UNREAD_MAX
            && let Some(read) = self.unread.pop_front()
        {
            return read;
        }
        match self.any_recent() {
            Some(Event { id, what: What::Order { sku, .. }, .. }) => OrderOp::Order(sku, id),
            _ => OrderOp::Stock(sku_name(self.skus.next(&mut self.rng, focus))),
        }
    }

    fn event(&mut self, focus: Focus) -> Event {
        if self.may_resend
            && self.rng.chance(RESEND_PROBABILITY)
            && let Some(event) = self.any_recent()
        {
            return event;
        }
        let rng = &mut self.rng;
        let sku = sku_name(self.skus.next(rng, focus));
        let timestamp = EPOCH_MS + self.now_ms / TICK_MS * TICK_MS;
        let (prefix, what) = match rng.below(100) {
            0..15 => {
                let from = timestamp + rng.below(3) * TICK_MS;
                let until = from + rng.between(1, 15) * TICK_MS;
                self.edges.retain(|edge, _| *edge >= timestamp);
                self.edges.entry(from).or_insert_with(|| sku.clone());
                self.edges.insert(until, sku.clone());
                ('m', What::Promotion { sku, percent: rng.between(1, 99), from, until })
            }
            15..40 => ('k', What::Stock { sku, delta: rng.between(2, 8) as i64 }),
            _ => {
                let sku = self.edges.remove(&timestamp).unwrap_or(sku);
                ('o', What::Order { sku, quantity: rng.between(1, 4), price: rng.between(100, 9_999) })
            }
        };
        self.events += 1;
        let id = format!("{prefix}{}", self.events);
        if let What::Order { sku, .. } = &what {
            self.unread.push_back(OrderOp::Order(sku.clone(), id.clone()));
        }
        let source = format!("s{}", self.events % SOURCES + 1);
        let event = Event { id, source, timestamp, depends_on: Vec::new(), what };
        self.recent.push_front(event.clone());
        self.recent.truncate(RECENT_MAX);
        event
    }
}

impl Generator for Load {
    fn next(&mut self, ask: Ask) -> Next {
        let must_read = only_reads(ask, self.nodes) || self.unread.len() > 2 * UNREAD_MAX;
        let op = if must_read || self.rng.chance(0.25) {
            self.read(ask.focus)
        } else {
            OrderOp::Send(self.event(ask.focus))
        };
        Next::Op(op.into())
    }

    fn observe(&mut self, event: &ordeal_core::Event) {
        self.now_ms = self.now_ms.max(event.time / 1_000_000);
    }
}
