//! Commit order constraints of causal consistency: vector clocks over sessions.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::ops::Range;

use ordeal_core::sorting::sort_by_number;

use super::super::versions::{NONE, Rows};
use super::edges::{Case, Derived};

/// The session of each transaction, and its position there, from 1. A transaction of unknown outcome, which has no
/// successor in its process, is a session of its own.
struct Sessions {
    of: Vec<u32>,
    place: Vec<u32>,
    count: usize,
}

/// The transactions so far that wrote one key in one session.
#[derive(Clone, Copy)]
struct Group {
    session: u32,
    /// The last one, and its position; 0 if there is none.
    txn: u32,
    latest: u32,
    /// Their range in [`Writers::all`].
    begin: u32,
    end: u32,
}

/// The transactions so far that wrote each key.
struct Writers {
    /// For each key, all its writers, by session and in its order.
    all: Rows,
    groups: Vec<Group>,
    /// Each key's first group.
    first: Vec<usize>,
}

impl Writers {
    fn new(case: &Case<'_>, sessions: &Sessions) -> Writers {
        let mut txns = case.sessions.clone();
        sort_by_number(&mut txns, |&txn| sessions.of[txn as usize].into());
        let writes = txns.iter().flat_map(|&txn| {
            case.versions
                .writes
                .of(txn)
                .iter()
                .map(move |&version| (case.versions.key[version as usize], txn))
        });
        let all = Rows::grouped(case.raw.keys.len(), writes);
        let of_writers = all.looked_up(&sessions.of);
        let mut groups = Vec::new();
        let mut first = vec![0];
        for key in 0..case.raw.keys.len() as u32 {
            let mut begin = 0;
            for group in of_writers.of(key).chunk_by(u32::eq) {
                groups.push(Group { session: group[0], txn: NONE, latest: 0, begin, end: begin });
                begin += group.len() as u32;
            }
            first.push(groups.len());
        }
        Writers { all, groups, first }
    }

    fn groups_of(&self, key: u32) -> Range<usize> {
        self.first[key as usize]..self.first[key as usize + 1]
    }

    /// Adds the next transaction of a session that writes the key.
    fn add(&mut self, key: u32, txn: u32, sessions: &Sessions) {
        let session = sessions.of[txn as usize];
        let range = self.groups_of(key);
        let groups = &mut self.groups[range];
        let group = &mut groups[groups.partition_point(|group| group.session < session)];
        group.txn = txn;
        group.latest = sessions.place[txn as usize];
        group.end += 1;
    }

    /// The last transaction of a non-empty group for which `is_known` holds, as it must for all before. That is mostly a recent
    /// one, so the search begins at the end.
    fn last(&self, key: u32, group: Group, is_known: impl Fn(&u32) -> bool) -> Option<u32> {
        if is_known(&group.txn) {
            return Some(group.txn);
        }
        let txns = &self.all.of(key)[group.begin as usize..group.end as usize];
        let mut back = 2;
        while back < txns.len() && !is_known(&txns[txns.len() - back]) {
            back *= 2;
        }
        let recent = &txns[txns.len().saturating_sub(back)..];
        recent[..recent.partition_point(is_known)].last().copied()
    }
}

/// The clocks still needed, in a single allocation.
struct Clocks {
    width: usize,
    all: Vec<u32>,
    free: Vec<u32>,
    of: Vec<u32>,
    /// The number of transactions that still need the clock of each one.
    needed: Vec<u32>,
}

impl Clocks {
    fn of(&self, txn: u32) -> &[u32] {
        let at = self.of[txn as usize] as usize * self.width;
        self.all.get(at..at + self.width).unwrap_or(&[])
    }

    fn keep(&mut self, txn: u32, clock: &[u32]) {
        if self.needed[txn as usize] == 0 {
            return;
        }
        let slot = self.free.pop().unwrap_or_else(|| {
            self.all.resize(self.all.len() + self.width, 0);
            (self.all.len() / self.width) as u32 - 1
        });
        self.of[txn as usize] = slot;
        let at = slot as usize * self.width;
        self.all[at..at + self.width].copy_from_slice(clock);
    }

    fn release(&mut self, txn: u32) {
        let needed = &mut self.needed[txn as usize];
        *needed -= 1;
        if *needed == 0 {
            self.free.push(self.of[txn as usize]);
        }
    }
}

/// For each read of a key and each session, the last transaction there that writes the key and on which the reader
/// depends; earlier ones precede it anyway. Constraints that already hold are omitted. The dependencies must have no
/// cycle.
///
/// # Errors
///
/// If the clocks exceed the memory limit.
pub(super) fn causal(case: &Case<'_>, memory_bytes: usize) -> Result<Vec<Derived>, String> {
    let sessions = number(case);
    let mut writers = Writers::new(case, &sessions);
    let n = case.raw.txns.len();
    let mut clocks = Clocks {
        width: sessions.count.max(1),
        all: Vec::new(),
        free: Vec::new(),
        of: vec![NONE; n],
        needed: vec![0; n],
    };
    for &t in &case.sessions {
        case.causes(t, |cause| clocks.needed[cause as usize] += 1);
    }
    let place = |&txn: &u32| sessions.place[txn as usize];
    let mut derived = Vec::new();
    let mut clock = vec![0_u32; clocks.width];
    for txn in in_order(case, &clocks.needed) {
        clock.fill(0);
        case.causes(txn, |cause| {
            for (own, &other) in clock.iter_mut().zip(clocks.of(cause)) {
                *own = (*own).max(other);
            }
            let own = &mut clock[sessions.of[cause as usize] as usize];
            *own = (*own).max(sessions.place[cause as usize]);
        });
        for &version in case.versions.reads.of(txn) {
            let key = case.versions.key[version as usize];
            let to = case.versions.writer[version as usize];
            let before_writer = if to == NONE { &[] } else { clocks.of(to) };
            for &group in &writers.groups[writers.groups_of(key)] {
                let anyway = before_writer.get(group.session as usize).copied().unwrap_or(0);
                let until = clock[group.session as usize];
                if group.latest.min(until) > anyway
                    && let Some(from) = writers.last(key, group, |txn| place(txn) <= until)
                    && place(&from) > anyway
                {
                    case.derive(&mut derived, from, txn, version);
                }
            }
        }
        for &version in case.versions.writes.of(txn) {
            writers.add(case.versions.key[version as usize], txn, &sessions);
        }
        case.causes(txn, |cause| clocks.release(cause));
        clocks.keep(txn, &clock);
        if (clocks.all.len() + 4 * derived.len()) * size_of::<u32>() > memory_bytes {
            return Err(format!("out of memory budget with {} sessions", sessions.count));
        }
    }
    Ok(derived)
}

fn number(case: &Case<'_>) -> Sessions {
    let n = case.raw.txns.len();
    let mut sessions = Sessions { of: vec![0; n], place: vec![0; n], count: 0 };
    for &t in &case.sessions {
        let before = case.before[t as usize];
        let (session, place) = if before == NONE || case.raw.txns[t as usize].is_open() {
            sessions.count += 1;
            (sessions.count as u32 - 1, 1)
        } else {
            (sessions.of[before as usize], sessions.place[before as usize] + 1)
        };
        sessions.of[t as usize] = session;
        sessions.place[t as usize] = place;
    }
    sessions
}

/// The transactions in an order of dependencies, and as far as possible by begin time, so that few clocks are needed at
/// once. Without `effects` a transaction is nobody's dependency.
fn in_order(case: &Case<'_>, effects: &[u32]) -> Vec<u32> {
    let n = case.raw.txns.len();
    let mut first = vec![0_u32; n + 1];
    for t in 0..n {
        first[t + 1] = first[t] + effects[t];
    }
    let mut filled = first.clone();
    let mut of = vec![0_u32; first[n] as usize];
    let mut missing = vec![0_u32; n];
    for &t in &case.sessions {
        case.causes(t, |cause| {
            of[filled[cause as usize] as usize] = t;
            filled[cause as usize] += 1;
            missing[t as usize] += 1;
        });
    }
    let start = |t: u32| case.raw.txns[t as usize].start;
    let ready = case.sessions.iter().filter(|&&t| missing[t as usize] == 0);
    let mut ready: BinaryHeap<Reverse<(u64, u32)>> = ready.map(|&t| Reverse((start(t), t))).collect();
    let mut order = Vec::with_capacity(case.sessions.len());
    while let Some(Reverse((_, t))) = ready.pop() {
        order.push(t);
        for &effect in &of[first[t as usize] as usize..first[t as usize + 1] as usize] {
            missing[effect as usize] -= 1;
            if missing[effect as usize] == 0 {
                ready.push(Reverse((start(effect), effect)));
            }
        }
    }
    order
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_known_writer_is_found_at_every_distance() {
        let all = Rows::grouped(1, (0..40).map(|txn| (0, txn)));
        let writers = Writers { all, groups: Vec::new(), first: Vec::new() };
        for (end, known) in (4..40).flat_map(|end| (0..40).map(move |known| (end, known))) {
            let group = Group { session: 0, txn: end - 1, latest: end, begin: 3, end };
            let is_known = |&txn: &u32| txn < known;
            assert_eq!(writers.last(0, group, is_known), (3..end).rfind(is_known));
        }
    }
}
