//! A history with its sessions, and the commit order constraints of read committed and read atomic.

use ordeal_core::sorting::sort_by_number;

use super::super::level::Time;
use super::super::order::by_session;
use super::super::versions::{NONE, Raw, Rows, Versions};

/// `from` must commit before `to`, since `reader` read `version`, which `to` wrote, and depends on `from`, which wrote
/// the same key. Without `to`, `version` is the initial one: a contradiction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in super::super) struct Derived {
    pub(in super::super) from: u32,
    pub(in super::super) to: u32,
    pub(in super::super) reader: u32,
    pub(in super::super) version: u32,
}

/// A history with its sessions.
pub(in super::super) struct Case<'a> {
    pub(in super::super) raw: &'a Raw,
    pub(in super::super) versions: &'a Versions,
    /// The transactions that took effect, by session and in its order.
    pub(in super::super) sessions: Vec<u32>,
    /// The writer of each version that a transaction read.
    pub(super) sources: Rows,
    /// The predecessor in the same session.
    pub(super) before: Vec<u32>,
    /// An additional dependency of each transaction, if not empty.
    pub(in super::super) also: Vec<u32>,
    /// The known order of writes to a key that does not follow from reads.
    pub(super) known: Vec<Derived>,
}

impl<'a> Case<'a> {
    /// Without [`Time::Session`] every transaction is a session of its own.
    pub(in super::super) fn new(raw: &'a Raw, versions: &'a Versions, time: Time) -> Self {
        let sessions = by_session(&raw.txns, |t| versions.took_effect[t]);
        let mut before = vec![NONE; raw.txns.len()];
        let mut last = NONE;
        for &t in &sessions {
            let txn = &raw.txns[t as usize];
            if raw.txns.get(last as usize).is_some_and(|l| (l.process, l.lane) != (txn.process, txn.lane)) {
                last = NONE;
            }
            before[t as usize] = last;
            if !txn.is_open() && time >= Time::Session {
                last = t;
            }
        }
        let sources = versions.reads.looked_up(&versions.writer);
        Case { raw, versions, sessions, sources, before, also: Vec::new(), known: Vec::new() }
    }

    /// The direct dependencies of a transaction: its predecessor in the session, the writers it read from, and the
    /// additional one, if any.
    #[inline]
    pub(super) fn causes(&self, txn: u32, visit: impl FnMut(u32)) {
        let reads = self.sources.of(txn).iter().copied();
        let also = self.also.get(txn as usize).copied();
        reads.chain([self.before[txn as usize]]).chain(also).filter(|&cause| cause != NONE).for_each(visit);
    }

    /// Adds the edge, unless a transaction would precede itself.
    pub(in super::super) fn derive(&self, derived: &mut Vec<Derived>, from: u32, reader: u32, version: u32) {
        let to = self.versions.writer[version as usize];
        if from != to {
            derived.push(Derived { from, to, reader, version });
        }
    }

    fn writes(&self, txn: u32, key: u32) -> bool {
        let of = |&version: &u32| self.versions.key[version as usize];
        self.versions.writes.of(txn).binary_search_by_key(&key, of).is_ok()
    }

    /// The keys that the transaction writes and that `slots` contains, with their slots: iterates over the shorter list
    /// and looks up in the longer one, which bounds the total at O(n^1.5).
    fn common(&self, txn: u32, slots: &Slots, mut visit: impl FnMut(usize)) {
        let writes = self.versions.writes.of(txn);
        if writes.len() <= slots.keys.len() {
            for &version in writes {
                if let Some(slot) = slots.slot(self.versions.key[version as usize]) {
                    visit(slot);
                }
            }
        } else {
            (0..slots.keys.len()).filter(|&slot| self.writes(txn, slots.keys[slot])).for_each(visit);
        }
    }
}

/// The keys that one transaction reads, numbered.
#[derive(Default)]
struct Slots {
    keys: Vec<u32>,
    /// For each key: the transaction that its slot belongs to (plus one), and the slot.
    of_key: Vec<(u32, u32)>,
    now: u32,
}

impl Slots {
    fn of(&mut self, txn: u32, case: &Case<'_>) {
        self.of_key.resize(case.raw.keys.len(), (0, 0));
        self.now = txn + 1;
        self.keys.clear();
        for &version in case.versions.reads.of(txn) {
            let key = case.versions.key[version as usize];
            let slot = &mut self.of_key[key as usize];
            if slot.0 != self.now {
                *slot = (self.now, self.keys.len() as u32);
                self.keys.push(key);
            }
        }
    }

    fn slot(&self, key: u32) -> Option<usize> {
        let (of, slot) = self.of_key[key as usize];
        (of == self.now).then_some(slot as usize)
    }
}

/// For each read of a key, the transactions that write the key and from which something was read since the last read of
/// the key, and the writer of that last read: those read from before it precede that one.
///
/// `readers`: all transactions, in any order. In that of their dependencies, their writers are still in the cache.
pub(super) fn read_committed(case: &Case<'_>, readers: &[u32]) -> Vec<Derived> {
    let mut derived = Vec::new();
    let mut slots = Slots::default();
    let mut waiting: Vec<Vec<u32>> = Vec::new();
    let mut seen = vec![0_u32; case.raw.txns.len()];
    for &txn in readers {
        let reads = case.versions.reads.of(txn);
        if reads.len() < 2 {
            continue;
        }
        slots.of(txn, case);
        if waiting.len() < slots.keys.len() {
            waiting.resize(slots.keys.len(), Vec::new());
        }
        waiting.iter_mut().take(slots.keys.len()).for_each(Vec::clear);
        for &version in reads {
            let Some(slot) = slots.slot(case.versions.key[version as usize]) else {
                continue;
            };
            let writer = case.versions.writer[version as usize];
            for from in waiting[slot].drain(..) {
                case.derive(&mut derived, from, txn, version);
            }
            if writer == NONE {
                continue;
            }
            if seen[writer as usize] == txn + 1 {
                waiting[slot].push(writer);
            } else {
                seen[writer as usize] = txn + 1;
                case.common(writer, &slots, |slot| waiting[slot].push(writer));
            }
        }
    }
    derived
}

/// For each read of a key, the transactions that write the key, among all that were read from and the previous one in
/// the session. `readers`: as for [`read_committed`].
pub(super) fn read_atomic(case: &Case<'_>, readers: &[u32]) -> Vec<Derived> {
    let mut derived = within_sessions(case);
    let mut slots = Slots::default();
    let mut seen = vec![0_u32; case.raw.txns.len()];
    let mut of_slot: Vec<u32> = Vec::new();
    for &txn in readers {
        let reads = case.versions.reads.of(txn);
        if reads.len() < 2 {
            continue;
        }
        slots.of(txn, case);
        of_slot.resize(slots.keys.len(), NONE);
        for &version in reads {
            if let Some(slot) = slots.slot(case.versions.key[version as usize]) {
                of_slot[slot] = version;
            }
        }
        for &version in reads {
            let from = case.versions.writer[version as usize];
            if from != NONE && seen[from as usize] != txn + 1 {
                seen[from as usize] = txn + 1;
                case.common(from, &slots, |slot| case.derive(&mut derived, from, txn, of_slot[slot]));
            }
        }
    }
    derived
}

/// For each read of a key, the last transaction of the same session that wrote the key.
fn within_sessions(case: &Case<'_>) -> Vec<Derived> {
    let mut derived = Vec::new();
    if case.before.iter().all(|&before| before == NONE) {
        return derived;
    }
    // For each key: the session that wrote it last, and the transaction.
    let mut last = vec![(0_u32, NONE); case.raw.keys.len()];
    let mut session = 0;
    let keys = case.versions.reads.looked_up(&case.versions.key);
    for &txn in &case.sessions {
        session += u32::from(case.before[txn as usize] == NONE);
        for ((&version, &key), &to) in
            case.versions.reads.of(txn).iter().zip(keys.of(txn)).zip(case.sources.of(txn))
        {
            let (of, from) = last[key as usize];
            if of == session && from != to {
                derived.push(Derived { from, to, reader: txn, version });
            }
        }
        if !case.raw.txns[txn as usize].is_open() {
            for &version in case.versions.writes.of(txn) {
                last[case.versions.key[version as usize] as usize] = (session, txn);
            }
        }
    }
    derived
}

/// Sorts constraints by the sessions of their readers, the order in which violations are reported.
pub(super) fn sort_by_reader(case: &Case<'_>, derived: &mut [Derived]) {
    let mut rank = vec![0_u32; case.raw.txns.len()];
    for (at, &txn) in (0..).zip(&case.sessions) {
        rank[txn as usize] = at;
    }
    sort_by_number(derived, |edge| rank[edge.reader as usize].into());
}
