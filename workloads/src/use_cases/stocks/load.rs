//! The load: coordinators are asked for the holders of leases, price nodes for everything.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use ordeal_core::{
    Ask, EndState, Event, EventKind, Focus, Generator, HttpStatus, Key, Next, Op, Plan, Rng, Turn,
};

use super::coordinators::{Undeclared, declared};
use super::op::{StockOp, nth_price, symbol_name, two_numbers};
use crate::load::draw::{Keys, Readers};
use crate::load::races::script;

/// How often a client of a coordinator runs an operation instead of pausing. This is rare, because most of the load is
/// for the price nodes.
const COORDINATORS_ASKED: f64 = 0.01;
/// How often a client whose node does not hold the chosen symbol uses one that its node holds.
const USE_HELD_SYMBOL: f64 = 0.5;
/// How often a client of a price node looks up a lease.
const LOOKUP_PROBABILITY: f64 = 0.05;
/// How many former tokens of a symbol are remembered, to test that they are rejected.
const FORMER_MAX: usize = 8;

/// What the load knows about a symbol.
#[derive(Default)]
struct Known {
    /// The last lease of each node, until that node releases or rejects it. It stays when another node takes over,
    /// because a holder that has not noticed this is the one to test.
    grants: BTreeMap<usize, Grant>,
    /// Former tokens, oldest first.
    former: Vec<u64>,
}

#[derive(Clone, Copy)]
struct Grant {
    token: u64,
    /// Whether a request with it has failed, so that the lease may have ended.
    has_failed: bool,
}

/// The load.
pub(super) struct Load {
    rng: Rng,
    symbols: Keys,
    readers: Readers,
    coordinators: BTreeSet<usize>,
    /// The number of prices so far; each is unique in a run.
    prices: u64,
    known: BTreeMap<String, Known>,
    /// The node of each client.
    clients: HashMap<u64, usize>,
}

impl Load {
    pub(super) fn new(plan: &Plan) -> Self {
        Load {
            rng: Rng::fork(plan.seed, "operations"),
            symbols: Keys::new(plan, plan.keys),
            readers: Readers::new(plan, plan.nodes),
            coordinators: declared(plan),
            prices: 0,
            known: BTreeMap::new(),
            clients: HashMap::new(),
        }
    }

    fn update(&mut self, token: u64) -> StockOp {
        self.prices += 1;
        StockOp::Update { token, price: nth_price(self.prices) }
    }

    /// A random symbol; sometimes one that the node holds, or may believe to hold.
    fn symbol(&mut self, node: usize, focus: Focus) -> String {
        let symbol = symbol_name(self.symbols.next(&mut self.rng, focus));
        let is_its = |known: &Known| known.grants.contains_key(&node);
        if self.known.get(&symbol).is_some_and(is_its) || !self.rng.chance(USE_HELD_SYMBOL) {
            return symbol;
        }
        let its: Vec<&String> =
            self.known.iter().filter(|(_, known)| is_its(known)).map(|(s, _)| s).collect();
        if its.is_empty() { symbol } else { (*self.rng.pick(&its)).clone() }
    }

    /// An operation of a client that writes, at this price node.
    fn trade(&mut self, symbol: &str, node: usize) -> StockOp {
        let known = self.known.entry(symbol.to_owned()).or_default();
        let former = (!known.former.is_empty()).then(|| *self.rng.pick(&known.former));
        let own = known.grants.get(&node).copied();
        let newest = known.grants.values().map(|grant| grant.token).max();
        let draw = self.rng.below(100);
        match (own, newest, former) {
            (Some(Grant { token, has_failed: false }), ..) => match draw {
                0..60 => self.update(token),
                60..68 => self.update(former.unwrap_or(token)),
                68..74 => StockOp::Renew(token),
                74..78 => StockOp::Release(token),
                _ => StockOp::Read,
            },
            // Misuse of another node's token, or of a former one.
            (_, Some(token), _) if draw < 10 => self.update(token),
            (.., Some(former)) if draw < 15 => self.update(former),
            (.., Some(former)) if draw < 20 => StockOp::Renew(former),
            (Some(Grant { token, .. }), ..) if draw < 30 => self.update(token),
            _ if draw < 70 => StockOp::Acquire,
            _ if draw < 75 => StockOp::ReadLocal,
            _ => StockOp::Read,
        }
    }
}

impl Generator for Load {
    fn next(&mut self, ask: Ask) -> Next {
        self.clients.insert(ask.process, ask.node);
        let coordinator = self.coordinators.contains(&ask.node);
        if coordinator && !self.rng.chance(COORDINATORS_ASKED) {
            return Next::Pending;
        }
        let writes = !coordinator && !self.readers.must_read(ask);
        let symbol = self.symbol(ask.node, ask.focus);
        let asked = if coordinator || self.rng.chance(LOOKUP_PROBABILITY) {
            StockOp::Lookup
        } else if !writes {
            if self.rng.chance(0.6) { StockOp::Read } else { StockOp::ReadLocal }
        } else {
            self.trade(&symbol, ask.node)
        };
        Next::Op(asked.on(symbol))
    }

    /// Two nodes ask for each lease that is released.
    fn arrange(&mut self, _ask: Ask, given: &Op) -> Option<Vec<Turn>> {
        let ("release", Some(Key::Text(symbol))) = (&*given.f, &given.key) else { return None };
        let [acquire, lookup] = [StockOp::Acquire, StockOp::Lookup].map(|op| op.on(symbol.clone()));
        Some(script(&mut self.rng, given, Vec::new(), [acquire.clone(), acquire], vec![lookup]))
    }

    fn observe(&mut self, event: &Event) {
        let (Some(Key::Text(symbol)), Some(process)) = (&event.key, event.process.client()) else { return };
        let node = match event.kind {
            // After an unknown outcome, the client continues as a new process.
            EventKind::Info => self.clients.remove(&process),
            _ => self.clients.get(&process).copied(),
        };
        let Some(node) = node else { return };
        let known = self.known.entry(symbol.clone()).or_default();
        let token = event.value.as_u64().or_else(|| two_numbers(&event.value).map(|(token, _)| token));
        let Some(token) = token else { return };
        let status = event.error_kind().status();
        let is_rejected = matches!(status, Some(HttpStatus(409 | 421)));
        let used = known.grants.get_mut(&node).filter(|grant| grant.token == token);
        let ended = match (&*event.f, event.kind, used) {
            ("acquire", EventKind::Ok, _) => {
                known.grants.insert(node, Grant { token, has_failed: false }).filter(|old| old.token != token)
            }
            ("release", EventKind::Ok, Some(_)) => known.grants.remove(&node),
            (_, EventKind::Fail, Some(_)) if is_rejected => known.grants.remove(&node),
            (_, EventKind::Fail, Some(grant)) => {
                grant.has_failed = true;
                None
            }
            _ => None,
        };
        known.former.extend(ended.map(|grant| grant.token));
        if known.former.len() > FORMER_MAX {
            known.former.remove(0);
        }
    }
}

/// The symbols to read in the end: those of the load, and any other that was used.
pub(super) struct Symbols {
    coordinators: BTreeSet<usize>,
    undeclared: Undeclared,
    all: BTreeSet<String>,
}

impl Symbols {
    pub(super) fn new(plan: &Plan) -> Self {
        Symbols {
            coordinators: declared(plan),
            undeclared: Undeclared::default(),
            all: (0..plan.keys).map(symbol_name).collect(),
        }
    }
}

impl EndState for Symbols {
    fn observe(&mut self, op: &Op, completion: &Event) {
        self.undeclared.observe(completion);
        if let Some(Key::Text(symbol)) = op.key.as_ref().filter(|_| completion.kind != EventKind::Fail) {
            self.all.insert(symbol.clone());
        }
    }

    fn next_round(&mut self) -> Box<dyn Generator> {
        let symbols = self.all.iter().cloned().collect();
        Box::new(Finals {
            coordinators: self.coordinators.clone(),
            undeclared: self.undeclared.nodes(),
            symbols,
            threads: HashMap::new(),
        })
    }

    fn outstanding(&self) -> u64 {
        0
    }
}

/// The final reads: every node looks up every lease, and price nodes also return their audit feeds and the prices. A
/// symbol without a holder and without any price was never in use: no node can serve it, so its price is not read.
struct Finals {
    coordinators: BTreeSet<usize>,
    undeclared: Vec<String>,
    symbols: Vec<String>,
    threads: HashMap<usize, Progress>,
}

/// The final reads of one thread.
#[derive(Default)]
struct Progress {
    process: u64,
    symbol: usize,
    /// The number of reads of this symbol so far.
    step: usize,
    is_coordinator: bool,
    no_holder: bool,
    no_prices: bool,
}

impl Generator for Finals {
    fn next(&mut self, ask: Ask) -> Next {
        let all = [StockOp::Lookup, StockOp::Audit, StockOp::Read, StockOp::ReadLocal];
        let reads = if self.coordinators.contains(&ask.node) { &all[..1] } else { &all };
        let at = self.threads.entry(ask.thread).or_default();
        if at.step >= reads.len() || at.is_coordinator || (at.no_holder && at.no_prices) {
            *at = Progress { symbol: at.symbol + 1, ..Progress::default() };
        }
        let Some(symbol) = self.symbols.get(at.symbol) else { return Next::Exhausted };
        at.process = ask.process;
        at.step += 1;
        Next::Op(reads[at.step - 1].clone().on(symbol.clone()))
    }

    fn observe(&mut self, event: &Event) {
        let is_its = |at: &&mut Progress| at.step > 0 && event.process.client() == Some(at.process);
        match (self.threads.values_mut().find(is_its), event.kind, &*event.f) {
            (Some(at), EventKind::Ok, "lookup") => {
                at.no_holder = event.value.is_null();
                at.is_coordinator = self.undeclared.iter().any(|node| event.node.as_deref() == Some(node));
            }
            (Some(at), EventKind::Ok, "audit") => {
                at.no_prices = event.value.as_array().is_some_and(Vec::is_empty);
            }
            _ => {}
        }
    }
}
