//! The load: events of sources with different clocks, some delayed, repeated or too late, and reads.
//!
//! All distances in event time are shares of the window that `/status` reports. The sources' clocks cover a long window
//! faster than real time, so that every run spans many windows.

use std::collections::{BTreeMap, HashMap, VecDeque};

use ordeal_core::{Ask, Event as Happened, EventKind, Focus, Generator, Next, Op, Plan, Rng};

use super::op::{OrderOp, sku_name, window_ms};
use super::{Event, What};
use crate::http::ended_with_status;
use crate::load::final_reads::ByThread;
use crate::promises::has_idempotency_keys;

/// The start of event time; above zero, because some clocks are behind.
pub(super) const EPOCH_MS: u64 = 1_000_000;
/// The most real time in which the sources' clocks advance by one window.
const REAL_MS_PER_WINDOW: u64 = 1_000;
/// The longest reported window that the load follows: a day.
const WINDOW_MS_MAX: u64 = 86_400_000;
/// How far the clocks of the sources are ahead, in percent of the window. The last one is so far ahead that event time
/// must not depend on it alone.
const AHEAD: [i64; 4] = [-30, -10, 10, 80];
/// The source that is furthest ahead.
const FASTEST: usize = AHEAD.len() - 1;
/// Regular bursts of orders from the fastest source. A burst ends after this time, or when the buffer has rejected this
/// many events.
const BURST_EVERY_MS: u64 = 6_000;
const BURST_MS_MAX: u64 = 2_500;
const BURST_REFUSALS: u64 = 15;
/// How far the orders of a burst are ahead of the source's clock, in percent of the window.
const BURST_AHEAD: u64 = 130;

/// How often an event is drawn, in percent; the rest are reads.
const EVENTS: u64 = 58;
/// The share of promotions and of stock movements among the events, in percent.
const PROMOTIONS: u64 = 15;
const MOVEMENTS: u64 = 22;
/// How often an event is delayed within the window, and beyond it.
const DELAYED: f64 = 0.25;
const TOO_LATE: f64 = 0.07;
/// How often an event has the timestamp of the previous one, and how often an order has the timestamp at which a
/// promotion begins or ends.
const TIED: f64 = 0.12;
const AT_AN_EDGE: f64 = 0.2;
/// How often an order depends on a promotion of its SKU, and on an event that never arrives.
const DEPENDENT: f64 = 0.3;
const ORPHANED: f64 = 0.03;
/// How often an event is sent again: after it succeeded, and after it was refused.
const RESEND_PROBABILITY: f64 = 0.1;
const REFUSED_RESEND_PROBABILITY: f64 = 0.4;
/// How many promotions per SKU, and how many orders, are remembered.
const PROMOTIONS_KEPT: usize = 4;
const ORDERS_KEPT: usize = 100;
/// Consumers continue this many positions before the last known one.
const REREAD_POSITIONS: u64 = 5;

/// A promotion that orders can depend on.
struct Promotion {
    id: String,
    from: u64,
    until: u64,
}

/// The load.
pub(super) struct Load {
    rng: Rng,
    skus: u64,
    last_sku: u64,
    window_ms: u64,
    /// The time of the last completion, in milliseconds since the start of the run.
    real_ms: u64,
    /// How far the sources' clocks have advanced by then.
    now_ms: u64,
    has_asked_for_window: bool,
    may_resend: bool,
    /// The number of events so far.
    events: u64,
    last_timestamp: u64,
    promotions: HashMap<String, VecDeque<Promotion>>,
    orders: VecDeque<(String, String)>,
    /// Delayed events, by time of arrival and order of departure.
    on_their_way: BTreeMap<(u64, u64), Event>,
    departures: u64,
    /// How often the buffer was full in this burst.
    refusals: u64,
    /// The pending event of each client.
    open: HashMap<u64, Event>,
    /// The last known position of the sequence.
    seen: u64,
}

impl Load {
    pub(super) fn new(plan: &Plan) -> Self {
        Load {
            rng: Rng::fork(plan.seed, "operations"),
            skus: plan.keys.max(1),
            last_sku: 0,
            window_ms: window_ms(plan),
            real_ms: 0,
            now_ms: 0,
            has_asked_for_window: false,
            may_resend: has_idempotency_keys(plan),
            events: 0,
            last_timestamp: 0,
            promotions: HashMap::new(),
            orders: VecDeque::new(),
            on_their_way: BTreeMap::new(),
            departures: 0,
            refusals: 0,
            open: HashMap::new(),
            seen: 0,
        }
    }

    fn draw(&mut self, focus: Focus) -> OrderOp {
        if !self.has_asked_for_window {
            self.has_asked_for_window = true;
            return OrderOp::Status;
        }
        if self.real_ms % BURST_EVERY_MS > BURST_MS_MAX {
            self.refusals = 0;
        } else if self.real_ms > BURST_EVERY_MS && self.refusals < BURST_REFUSALS && self.rng.chance(0.7) {
            let ahead = self.window_ms * BURST_AHEAD / 100;
            return OrderOp::Send(self.new_order(FASTEST, ahead, focus));
        }
        if let Some(arrived) = self.on_their_way.first_entry().filter(|entry| entry.key().0 <= self.now_ms) {
            return OrderOp::Send(arrived.remove());
        }
        if self.rng.below(100) < EVENTS {
            let event = self.new_event(focus);
            let delay_ms = self.delay_ms();
            if delay_ms == 0 {
                return OrderOp::Send(event);
            }
            self.depart(event, delay_ms);
        }
        self.draw_read(focus)
    }

    fn draw_read(&mut self, focus: Focus) -> OrderOp {
        match self.rng.below(10) {
            0..4 if !self.orders.is_empty() => {
                let (sku, id) = self.orders[self.rng.below(self.orders.len() as u64) as usize].clone();
                OrderOp::Order(sku, id)
            }
            0..7 => OrderOp::Stock(self.sku(focus)),
            7..9 => OrderOp::Processed(self.seen.saturating_sub(REREAD_POSITIONS)),
            _ => OrderOp::Status,
        }
    }

    fn sku(&mut self, focus: Focus) -> String {
        if focus != Focus::SameKey {
            self.last_sku = self.rng.below(self.skus);
        }
        sku_name(self.last_sku)
    }

    /// The delay of the next event.
    fn delay_ms(&mut self) -> u64 {
        if self.rng.chance(TOO_LATE) {
            self.rng.between(self.window_ms, self.window_ms * 3)
        } else if self.rng.chance(DELAYED) {
            self.rng.between(1, self.window_ms / 2 + 1)
        } else {
            0
        }
    }

    fn depart(&mut self, event: Event, delay_ms: u64) {
        self.departures += 1;
        self.on_their_way.insert((self.now_ms + delay_ms, self.departures), event);
    }

    fn new_event(&mut self, focus: Focus) -> Event {
        let source = self.rng.below(AHEAD.len() as u64) as usize;
        match self.rng.below(100) {
            0..PROMOTIONS => self.new_promotion(source, focus),
            draw if draw < PROMOTIONS + MOVEMENTS => self.new_movement(source, focus),
            _ => self.new_order(source, 0, focus),
        }
    }

    /// The time on the clock of this source.
    fn clock_of(&mut self, source: usize) -> u64 {
        let ahead = AHEAD[source] * self.window_ms as i64 / 100;
        let shown = (EPOCH_MS + self.now_ms).saturating_add_signed(ahead);
        if self.rng.chance(TIED) && self.last_timestamp.abs_diff(shown) < self.window_ms / 4 {
            return self.last_timestamp;
        }
        shown
    }

    fn event(&mut self, kind: char, source: usize, timestamp: u64, what: What) -> Event {
        self.events += 1;
        self.last_timestamp = timestamp;
        let id = format!("{kind}{}", self.events);
        Event { id, source: format!("s{}", source + 1), timestamp, depends_on: Vec::new(), what }
    }

    fn new_promotion(&mut self, source: usize, focus: Focus) -> Event {
        let (sku, timestamp) = (self.sku(focus), self.clock_of(source));
        let from = timestamp + self.rng.below(self.window_ms / 4 + 1);
        let until = from + self.rng.between(self.window_ms / 5, self.window_ms * 2).max(1);
        let percent = self.rng.between(1, 9) * 10;
        let what = What::Promotion { sku: sku.clone(), percent, from, until };
        let event = self.event('m', source, timestamp, what);
        let of_sku = self.promotions.entry(sku).or_default();
        of_sku.push_back(Promotion { id: event.id.clone(), from, until });
        if of_sku.len() > PROMOTIONS_KEPT {
            of_sku.pop_front();
        }
        event
    }

    fn new_movement(&mut self, source: usize, focus: Focus) -> Event {
        let (sku, timestamp) = (self.sku(focus), self.clock_of(source));
        let out = self.rng.chance(0.15);
        let delta = if out { -(self.rng.between(1, 4) as i64) } else { self.rng.between(2, 14) as i64 };
        self.event('k', source, timestamp, What::Stock { sku, delta })
    }

    fn new_order(&mut self, source: usize, ahead_ms: u64, focus: Focus) -> Event {
        let (sku, mut timestamp) = (self.sku(focus), self.clock_of(source) + ahead_ms);
        let (quantity, price) = (self.rng.between(1, 4), self.rng.between(100, 9_999));
        if self.rng.chance(AT_AN_EDGE) {
            timestamp = self.edge_near(&sku, timestamp).unwrap_or(timestamp);
        }
        let mut event = self.event('o', source, timestamp, What::Order { sku: sku.clone(), quantity, price });
        if self.rng.chance(DEPENDENT)
            && let Some(promotions) = self.promotions.get(&sku)
        {
            let chosen = self.rng.below(promotions.len() as u64) as usize;
            event.depends_on.push(promotions[chosen].id.clone());
        }
        if self.rng.chance(ORPHANED) {
            event.depends_on.push(format!("never{}", self.events));
        }
        self.orders.push_back((sku, event.id.clone()));
        if self.orders.len() > ORDERS_KEPT {
            self.orders.pop_front();
        }
        event
    }

    /// The end or the beginning of a promotion of this SKU, if one is near this time.
    fn edge_near(&self, sku: &str, moment: u64) -> Option<u64> {
        let near = |edge: &u64| edge.abs_diff(moment) < self.window_ms / 3;
        self.promotions.get(sku)?.iter().rev().flat_map(|of| [of.until, of.from]).find(near)
    }

    fn sent(&mut self, event: Event, how: &Happened) {
        let refused = ended_with_status(how, 429);
        self.refusals += u64::from(refused);
        let (chance, delay_ms) = match (how.kind, how.value["status"].as_str()) {
            (EventKind::Ok, Some("accepted" | "late")) => (RESEND_PROBABILITY, self.window_ms * 3),
            (EventKind::Fail, _) if refused => (REFUSED_RESEND_PROBABILITY, self.window_ms / 4),
            (EventKind::Fail, _) => (REFUSED_RESEND_PROBABILITY, self.window_ms / 2),
            _ => return,
        };
        if self.may_resend && self.rng.chance(chance) {
            let delay_ms = self.rng.below(delay_ms + 1);
            self.depart(event, delay_ms);
        }
    }
}

impl Generator for Load {
    fn next(&mut self, ask: Ask) -> Next {
        let op = self.draw(ask.focus);
        if let OrderOp::Send(event) = &op {
            self.open.insert(ask.process, event.clone());
        }
        Next::Op(op.into())
    }

    fn observe(&mut self, event: &Happened) {
        let Some(process) = event.process.client().filter(|_| event.kind != EventKind::Invoke) else {
            return;
        };
        let passed_ms = (event.time / 1_000_000).saturating_sub(self.real_ms);
        self.real_ms += passed_ms;
        self.now_ms += passed_ms * self.window_ms.div_ceil(REAL_MS_PER_WINDOW).max(1);
        match &*event.f {
            "status" => {
                let reported = event.value["window_ms"].as_u64();
                self.window_ms = reported.unwrap_or(self.window_ms).clamp(1, WINDOW_MS_MAX);
            }
            "send" => {
                if let Some(sent) = self.open.remove(&process) {
                    self.sent(sent, event);
                }
            }
            "processed" if event.kind == EventKind::Ok => {
                let last =
                    event.value["events"].as_array().and_then(|events| events.last()?["position"].as_u64());
                self.seen = self.seen.max(last.unwrap_or(0));
            }
            _ => {}
        }
    }
}

/// The final reads: one client per node reads all that the node has processed, and the stock.
pub(super) fn final_reads(plan: &Plan) -> ByThread {
    let stock = (0..plan.keys.max(1)).map(|n| OrderOp::Stock(sku_name(n)));
    let whole = [OrderOp::Status, OrderOp::Sequence];
    let all: VecDeque<Op> = whole.into_iter().chain(stock).map(Into::into).collect();
    ByThread(vec![all; plan.nodes])
}
