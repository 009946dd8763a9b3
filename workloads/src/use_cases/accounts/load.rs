//! The load: first all accounts are opened, then there are transfers, retries of them (also at other nodes), and reads.

use std::collections::{HashMap, HashSet, VecDeque};

use ordeal_core::{Ask, Event, EventKind, Focus, Generator, Next, Op, Plan, Rng, Turn};

use super::funds::Funds;
use super::op::{AccountOp, OPENING, account_count, account_name, all_accounts};
use super::{Opening, Transfer};
use crate::load::draw::{Keys, Readers};
use crate::load::races::{Pairs, pairs_of, script};
use crate::promises::has_idempotency_keys;

/// How often each operation is drawn, in percent: by clients that also write, and by those that only read. The rest are
/// reads of one account.
const TRANSFERS: u64 = 58;
const SNAPSHOTS: [u64; 2] = [10, 26];
const PAIRS: [u64; 2] = [8, 18];
const MAPS: [u64; 2] = [6, 10];
/// The most accounts that `balances` requests.
const ACCOUNTS_PER_READ: u64 = 3;
/// How often a transfer exceeds every balance.
const OVERDRAFT_PROBABILITY: f64 = 0.04;
/// Added to the amount of such a transfer.
const OVERDRAFT_CENTS: i64 = 100_000_000_000_000;
/// How often a transfer is sent again after it succeeded.
const RESEND_PROBABILITY: f64 = 0.12;
/// How often an earlier successful transfer is sent again, and how many are remembered.
const LATE_RESEND_PROBABILITY: f64 = 0.2;
const REMEMBERED: usize = 300;

/// The load.
pub(super) struct Load {
    rng: Rng,
    readers: Readers,
    all: Vec<String>,
    reads_map: bool,
    has_read_map: bool,
    may_resend: bool,
    /// The next step for accounts that must still be opened.
    to_open: VecDeque<AccountOp>,
    /// The clients that are taking such a step.
    opening: HashSet<u64>,
    /// The openings that got a new request id.
    reopened: u64,
    /// The number of accounts that are not known to be open.
    closed: u64,
    keys: Keys,
    transfers: i64,
    /// Set if transfers compete for funds.
    funds: Option<Funds>,
    pairs: Pairs<&'static str>,
    /// Transfers to retry. The next clients that write send them, to any node.
    next_up: VecDeque<AccountOp>,
    /// Successful transfers, the newest last.
    made: VecDeque<AccountOp>,
    /// The pending operation of each client.
    open: HashMap<u64, AccountOp>,
}

impl Load {
    pub(super) fn new(plan: &Plan) -> Self {
        let all = all_accounts(plan);
        Load {
            rng: Rng::fork(plan.seed, "operations"),
            readers: Readers::new(plan, plan.all_nodes()),
            reads_map: true,
            has_read_map: false,
            may_resend: has_idempotency_keys(plan),
            to_open: all.iter().map(|id| open(id, format!("open-{id}"))).collect(),
            opening: HashSet::new(),
            reopened: 0,
            all,
            closed: account_count(plan),
            keys: Keys::new(plan, account_count(plan)),
            transfers: 0,
            funds: None,
            pairs: Pairs::new(pairs_of(&["transfer"])),
            next_up: VecDeque::new(),
            made: VecDeque::new(),
            open: HashMap::new(),
        }
    }

    pub(super) fn of_business(plan: &Plan) -> Self {
        Load { reads_map: false, funds: Some(Funds::new(account_count(plan))), ..Load::new(plan) }
    }

    /// Takes the outcome of a step that opens an account. If requests cannot be sent again, a read finds out whether
    /// a new one is needed.
    fn continue_opening(&mut self, op: AccountOp, event: &Event) {
        let next = match (op, event.kind) {
            (AccountOp::Read(id), EventKind::Ok) if event.value.is_null() => {
                self.reopened += 1;
                open(&id, format!("open-{id}-{}", self.reopened))
            }
            (_, EventKind::Ok) => {
                self.closed = self.closed.saturating_sub(1);
                return;
            }
            (AccountOp::Open(id, _), _) if !self.may_resend => AccountOp::Read(id),
            (again, _) => again,
        };
        self.to_open.push_back(next);
    }

    /// Keeps a successful transfer, to send it again.
    fn remember(&mut self, transfer: AccountOp) {
        if self.rng.chance(RESEND_PROBABILITY) {
            self.next_up.push_back(transfer.clone());
        }
        if self.made.len() == REMEMBERED {
            self.made.pop_front();
        }
        self.made.push_back(transfer);
    }

    fn draw(&mut self, reads: bool, focus: Focus) -> AccountOp {
        // The initial members are those of the first map.
        if self.reads_map && !std::mem::replace(&mut self.has_read_map, true) {
            return AccountOp::Partitions(self.all.clone());
        }
        let column = usize::from(reads);
        let mut draw = self.rng.below(100);
        let mut within = |share: u64| {
            let hit = draw < share;
            draw = draw.saturating_sub(share);
            hit
        };
        // There are no transfers and snapshots before all accounts are open.
        if self.closed == 0 && !reads && within(TRANSFERS) {
            self.transfer(focus)
        } else if self.closed == 0 && within(SNAPSHOTS[column]) {
            AccountOp::Snapshot(self.all.clone())
        } else if within(PAIRS[column]) {
            AccountOp::Balances(self.some(focus))
        } else if self.reads_map && within(MAPS[column]) {
            AccountOp::Partitions(self.some(focus))
        } else {
            AccountOp::Read(account_name(self.keys.next(&mut self.rng, focus)))
        }
    }

    fn transfer(&mut self, focus: Focus) -> AccountOp {
        if let Some(again) = self.next_up.pop_front() {
            return again;
        }
        if !self.made.is_empty() && self.rng.chance(LATE_RESEND_PROBABILITY) {
            return self.made[self.rng.below(self.made.len() as u64) as usize].clone();
        }
        let from = self.keys.next(&mut self.rng, focus);
        let to = self.payee(from);
        let least = if self.rng.chance(OVERDRAFT_PROBABILITY) { OVERDRAFT_CENTS } else { 0 };
        self.new_transfer(from, to, least)
    }

    fn payee(&mut self, from: u64) -> u64 {
        let count = self.all.len() as u64;
        (from + 1 + self.rng.below(count - 1)) % count
    }

    fn new_transfer(&mut self, from: u64, to: u64, least: i64) -> AccountOp {
        self.transfers += 1;
        AccountOp::Transfer(Transfer {
            request_id: format!("t{}", self.transfers),
            from: account_name(from),
            to: account_name(to),
            amount: least + self.transfers,
        })
    }

    /// A few distinct accounts.
    fn some(&mut self, focus: Focus) -> Vec<String> {
        let first = self.keys.next(&mut self.rng, focus);
        let step = 1 + self.rng.below(self.all.len() as u64 / ACCOUNTS_PER_READ + 1);
        let count = self.all.len() as u64;
        let mut some: Vec<u64> = (0..ACCOUNTS_PER_READ).map(|n| (first + n * step) % count).collect();
        some.sort_unstable();
        some.dedup();
        some.into_iter().map(account_name).collect()
    }
}

fn open(id: &str, request_id: String) -> AccountOp {
    AccountOp::Open(id.to_owned(), Opening { request_id, balance: OPENING })
}

impl Generator for Load {
    fn next(&mut self, ask: Ask) -> Next {
        let must_read = self.readers.must_read(ask);
        let op = match self.to_open.pop_front() {
            Some(step) => {
                self.opening.insert(ask.process);
                step
            }
            None => self.draw(must_read, ask.focus),
        };
        self.open.insert(ask.process, op.clone());
        Next::Op(op.into())
    }

    fn arrange(&mut self, _ask: Ask, given: &Op) -> Option<Vec<Turn>> {
        if self.closed > 0 {
            return None;
        }
        self.pairs.next(&mut self.rng)?;
        let (from, least) = self.funds.as_mut()?.contested()?;
        let transfers = [self.payee(from), self.payee(from)].map(|to| self.new_transfer(from, to, least));
        Some(script(&mut self.rng, given, Vec::new(), transfers, vec![AccountOp::Read(account_name(from))]))
    }

    fn observe(&mut self, event: &Event) {
        let Some(process) = event.process.client().filter(|_| event.kind != EventKind::Invoke) else {
            return;
        };
        let Some(op) = self.open.remove(&process) else { return };
        let has_response = event.kind == EventKind::Ok && event.value.is_object();
        if self.opening.remove(&process) {
            self.continue_opening(op, event);
        } else if self.may_resend && has_response && matches!(op, AccountOp::Transfer(_)) {
            self.remember(op);
        } else if let (Some(funds), AccountOp::Snapshot(_)) = (&mut self.funds, op) {
            funds.observe(&event.value);
        }
    }
}
