//! The load of locks. Most are released at once, but one client at a time keeps its lock for seconds.
//!
//! The completions of the other clients tell the time. A long hold ends early if there are none, since it then tests
//! nothing, and the others may be waiting for this very lock. It also ends when another client gets the lock, which that
//! one then keeps for a moment, so that the late release meets it.

use std::collections::HashMap;

use ordeal_checkers::LongHolds;
use ordeal_core::{Ask, Event, EventKind, Generator, Key, LockLease, Next, Op, Plan, Rng};
use serde_json::Value;

use super::promises::lease;
use crate::load::draw::Keys;

/// The most locks, so that several clients compete for the same one.
const LOCKS_MAX: u64 = 4;
/// The average number of turns for which a client keeps a lock.
const TURNS: u64 = 2;
/// The usual length of a long hold.
const LONG_MS: u64 = 4_000;
/// The leases for which a lock that renews itself is held.
const RENEWED_LEASES: u64 = 3;
/// A lock that does not renew itself is held for this much longer than its lease, so that another client takes it.
const OVERDUE_MS: u64 = 1_500;
/// How long that client keeps it.
const SUCCESSOR_NS: u64 = 500_000_000;
/// The time between the first completion and the first long hold, in which a run makes contact.
const FIRST_DELAY_NS: u64 = 300_000_000;
/// The turns without any completion that end a long hold. They take over a second, so that it is still judged as one.
const SILENT_TURNS_MAX: u64 = 250;
/// The time until the next long hold then, so that a lock whose clients wait is not blocked most of the time.
const PAUSE_AFTER_SILENCE_NS: u64 = 8_000_000_000;

pub(super) struct Load {
    rng: Rng,
    locks: Keys,
    /// The lock that each client holds, with its token.
    held: HashMap<u64, (Key, Value)>,
    /// The threads of the ordinary clients. Those of a burst must leave soon.
    threads: usize,
    /// The length of a long hold, if the plan has room for one.
    long_ns: Option<u64>,
    /// The number of locks. The fewer there are, the longer the others need them between two long holds.
    count: u64,
    long_holder: Option<u64>,
    /// When the current long hold ends, or else when the next one may begin.
    due_ns: Option<u64>,
    now_ns: u64,
    silent_turns: u64,
}

/// How long some locks are held, unless that is too short to be a long hold.
fn long_ms(plan: &Plan) -> Option<u64> {
    let usual_ms = LONG_MS.min(plan.duration_ms / 2);
    let ms = match lease(plan) {
        Some(LockLease { ms, renews: true }) => LONG_MS.max(ms.saturating_mul(RENEWED_LEASES)),
        Some(LockLease { ms, .. }) if ms.saturating_add(OVERDUE_MS) <= plan.duration_ms / 2 => {
            ms + OVERDUE_MS
        }
        Some(LockLease { ms, .. }) => usual_ms.min(ms / 2),
        None => usual_ms,
    };
    (plan.concurrency > 1 && ms >= LongHolds::AFTER_MS * 3 / 2).then_some(ms)
}

impl Load {
    pub(super) fn new(plan: &Plan) -> Self {
        let count = plan.keys.clamp(1, LOCKS_MAX);
        Load {
            rng: Rng::fork(plan.seed, "operations"),
            locks: Keys::new(plan, count),
            held: HashMap::new(),
            threads: plan.concurrency,
            long_ns: long_ms(plan).map(|ms| ms.saturating_mul(1_000_000)),
            count,
            long_holder: None,
            due_ns: None,
            now_ns: 0,
            silent_turns: 0,
        }
    }

    /// Whether this holder keeps its lock for another turn of a long hold, which may begin now.
    fn holds_long(&mut self, ask: Ask) -> bool {
        let (Some(long_ns), Some(due_ns)) = (self.long_ns, self.due_ns) else { return false };
        let is_due = due_ns <= self.now_ns;
        if self.long_holder == Some(ask.process) {
            self.silent_turns += 1;
            if is_due || self.silent_turns > SILENT_TURNS_MAX {
                self.long_holder = None;
                let pause_ns = if is_due { long_ns / self.count } else { PAUSE_AFTER_SILENCE_NS };
                self.due_ns = Some(self.now_ns.saturating_add(pause_ns));
            }
        } else if self.long_holder.is_none() && is_due && ask.thread < self.threads {
            self.long_holder = Some(ask.process);
            self.due_ns = Some(self.now_ns.saturating_add(long_ns));
        }
        self.long_holder == Some(ask.process)
    }
}

impl Generator for Load {
    fn next(&mut self, ask: Ask) -> Next {
        let Some((lock, token)) = self.held.get(&ask.process).cloned() else {
            let lock = Key::Int(self.locks.any(&mut self.rng) as i64);
            return Next::Op(Op::new("acquire", lock, Value::Null));
        };
        if self.holds_long(ask) || self.rng.below(TURNS) != 0 {
            return Next::Pending;
        }
        Next::Op(Op::new("release", lock, token))
    }

    fn observe(&mut self, event: &Event) {
        let (Some(process), Some(lock)) = (event.process.client(), &event.key) else {
            return;
        };
        self.now_ns = self.now_ns.max(event.time);
        self.silent_turns = 0;
        match (&*event.f, event.kind) {
            ("acquire", EventKind::Ok) => {
                self.due_ns.get_or_insert(event.time + FIRST_DELAY_NS);
                let long_held = self.long_holder.and_then(|holder| self.held.get(&holder));
                if long_held.is_some_and(|(held, _)| held == lock) {
                    self.long_holder = Some(process);
                    self.due_ns = Some(event.time + SUCCESSOR_NS);
                }
                self.held.insert(process, (lock.clone(), event.value.clone()));
            }
            // Whatever the outcome, the client does not try again.
            ("release", EventKind::Ok | EventKind::Fail | EventKind::Info) => _ = self.held.remove(&process),
            _ => {}
        }
    }

    fn may_go(&self, process: u64) -> bool {
        !self.held.contains_key(&process)
    }
}

#[cfg(test)]
mod tests {
    use ordeal_core::Process;

    use super::*;
    use crate::checking::by_hand::event_of;

    const TURN_MS: u64 = 5;

    /// What clients did in 20 s with locks that are granted if they are free, or after this time.
    #[derive(Default)]
    struct Holds {
        /// Those of over a second, in whole seconds.
        long_s: Vec<u64>,
        /// The releases of a lock that another client held.
        late_releases: usize,
    }

    fn holds(clients: usize, expiry_ms: u64, promises: &[(&str, &str)]) -> Holds {
        let promise =
            promises.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        let plan =
            Plan { concurrency: 4, keys: 4, duration_ms: 20_000, promise, ..Plan::nothing("lock", "memory") };
        let mut load = Load::new(&plan);
        let mut since_ms = vec![0; clients];
        let mut holders = HashMap::new();
        let mut holds = Holds::default();
        for ms in (0..plan.duration_ms / TURN_MS).map(|turn| turn * TURN_MS) {
            for (thread, since_ms) in since_ms.iter_mut().enumerate() {
                let process = thread as u64;
                let Next::Op(op) = load.next(Ask { process, thread, node: 0, ..Ask::default() }) else {
                    continue;
                };
                if ms - *since_ms > LongHolds::AFTER_MS {
                    holds.long_s.push((ms - *since_ms) / 1_000);
                }
                *since_ms = ms;
                let holder = holders.get(&op.key).filter(|(_, granted_ms)| ms - granted_ms < expiry_ms);
                let mut kind = EventKind::Ok;
                match (&*op.f, holder) {
                    ("acquire", Some(_)) => kind = EventKind::Fail,
                    ("acquire", None) => _ = holders.insert(op.key.clone(), (process, ms)),
                    (_, Some((holder, _))) if *holder != process => holds.late_releases += 1,
                    _ => _ = holders.remove(&op.key),
                }
                let completion = event_of(&op, kind, Value::Null);
                load.observe(&Event {
                    time: ms * 1_000_000,
                    process: Process::Client(process),
                    ..completion
                });
            }
        }
        holds
    }

    #[test]
    fn a_lock_is_held_beyond_its_lease_if_the_load_has_room_for_that() {
        let long_s = |promises| holds(4, u64::MAX, promises).long_s;
        assert_eq!(long_s(&[]), [4; 4]);
        assert_eq!(long_s(&[("lease-ms", "6000")]), [7; 2]);
        assert_eq!(long_s(&[("lease-ms", "9000")]), [4; 4]);
        assert_eq!(long_s(&[("lease-ms", "2000"), ("renews", "true")]), [6; 2]);
    }

    #[test]
    fn a_holder_whose_lease_is_over_releases_while_its_successor_holds_the_lock() {
        let Holds { long_s, late_releases } = holds(4, 3_000, &[("lease-ms", "3000")]);
        assert_eq!((long_s, late_releases), (vec![3; 4], 4));
    }

    #[test]
    fn a_long_hold_ends_early_if_no_other_client_gets_an_answer() {
        assert_eq!(holds(1, u64::MAX, &[]).long_s, [1; 3]);
    }
}
