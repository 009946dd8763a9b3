//! A grow-only set with reads of the whole set: near-linear in the total size of the reads.
//!
//! Condition: no element is added by two calls.
//!
//! The contents of reads must form a chain by inclusion. This determines the position of every read, up to equal ones,
//! and of every element that a read contains: between the last read without it and the first with it. A completed
//! addition that no read contains comes after all reads; an open one is omitted. The calls at one position commute, so
//! [`levels`](super::levels) decides the rest. This specialises, to one growing set, the fact that distinct values and
//! a known order of effects leave only real time to check (Gibbons & Korach 1997, section 5).
//!
//! A violation is shown by one to three calls: a read of an element that was never added; two reads neither of which
//! contains the other; two calls in the wrong order in time; or two additions in the wrong order, with a read that has
//! the later one and lacks the earlier one.

use ordeal_core::{Answer, Timed};

use super::levels;
use crate::history::value::Atom;
use ordeal_core::sorting::sort_by_number;

/// The calls of one set: additions, and reads with their distinct elements sorted by word, each with its position.
pub(crate) struct Calls<'c> {
    pub(crate) adds: Vec<(Atom, u32)>,
    pub(crate) reads: Vec<(&'c [Atom], u32)>,
}

/// The position of an element that no read contains.
const UNREAD: u32 = u32::MAX;

/// Checks the calls of one set.
pub(crate) fn monitor<C>(calls: &[Timed<C>], parts: Calls<'_>) -> Option<Answer> {
    let Calls { mut adds, mut reads } = parts;
    sort_by_number(&mut adds, |add| add.0.word());
    if adds.windows(2).any(|pair| pair[0].0 == pair[1].0) {
        return None;
    }
    sort_by_number(&mut reads, |read| read.0.len() as u64);
    let mut place_of = vec![UNREAD; adds.len()];
    let mut places: Vec<(u32, u32)> = Vec::with_capacity(calls.len());
    // The first read on each even level.
    let mut firsts: Vec<u32> = vec![UNREAD];
    let mut before: (&[Atom], u32) = (&[], UNREAD);
    for &(elements, at) in &reads {
        match news(before.0, elements) {
            Err(()) => return Some(Answer::Illegal(vec![before.1.min(at), before.1.max(at)])),
            Ok(news) if !news.is_empty() => {
                let level = 2 * firsts.len() as u32 - 1;
                for element in news {
                    match adds.binary_search_by_key(&element.word(), |add| add.0.word()) {
                        Ok(add) => place_of[add] = level,
                        Err(_) => return Some(Answer::Illegal(vec![at])),
                    }
                }
                firsts.push(at);
            }
            Ok(_) if firsts[firsts.len() - 1] == UNREAD => firsts = vec![at],
            Ok(_) => {}
        }
        places.push((2 * (firsts.len() as u32 - 1), at));
        before = (elements, at);
    }
    let top = 2 * firsts.len() as u32 - 1;
    for (&(_, at), &level) in adds.iter().zip(&place_of) {
        match level {
            UNREAD if calls[at as usize].is_open() => {}
            UNREAD => places.push((top, at)),
            _ => places.push((level, at)),
        }
    }
    Some(match levels::arrange(calls, places) {
        Ok(order) => Answer::Legal(order),
        Err((early, late)) => {
            let level_of = |at| {
                let add = adds.iter().position(|add| add.1 == at)?;
                Some(if place_of[add] == UNREAD { top } else { place_of[add] })
            };
            let mut core = vec![early, late];
            if let (Some(_), Some(level)) = (level_of(early), level_of(late)) {
                core.push(firsts[level.div_ceil(2) as usize]);
            }
            core.sort_unstable();
            Answer::Illegal(core)
        }
    })
}

/// The elements of `read` that are not in `before`, both sorted by word; an error if `read` lacks one from `before`.
fn news(before: &[Atom], read: &[Atom]) -> Result<Vec<Atom>, ()> {
    let mut news = Vec::new();
    let mut rest = before.iter().copied().peekable();
    for &element in read {
        match rest.peek() {
            Some(&known) if known == element => drop(rest.next()),
            Some(&known) if known.word() < element.word() => return Err(()),
            _ => news.push(element),
        }
    }
    if rest.peek().is_some() { Err(()) } else { Ok(news) }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use ordeal_core::{Model, Operation, Rng};

    use super::super::draw::history;
    use super::*;
    use crate::linearizability::models::GrowSet;
    use crate::linearizability::models::grow_set::GrowSetCall;
    use crate::testing::{differential, timed};

    fn read(elements: &[i64]) -> GrowSetCall {
        GrowSetCall::Read(elements.iter().copied().map(Atom::int).collect())
    }

    fn draw(rng: &mut Rng, most: u64) -> Vec<Timed<GrowSetCall>> {
        let (mut set, mut next) = (Vec::new(), 0);
        let p_add = *rng.pick(&[0.3, 0.5, 0.7]);
        let p_spoilt = *rng.pick(&[0.0, 0.1, 0.4]);
        let same = rng.chance(0.05);
        history(rng, most, |rng, turn| {
            if turn.open || rng.chance(p_add) {
                next += i64::from(!same || rng.chance(0.7));
                if turn.effect {
                    set.push(Atom::int(next));
                }
                return GrowSetCall::Add(Atom::int(next));
            }
            let mut seen: Vec<Atom> = set.clone();
            if rng.chance(p_spoilt) && !seen.is_empty() {
                seen.swap_remove(rng.below(seen.len() as u64) as usize);
            }
            if rng.chance(p_spoilt) {
                seen.push(Atom::int(rng.between(1, 4) as i64));
            }
            seen.sort_unstable();
            seen.dedup();
            GrowSetCall::Read(Arc::from(seen))
        })
    }

    #[test]
    #[ignore = "long"]
    fn agrees_with_brute_force() {
        let tally = differential(&GrowSet::default(), 200_000, |rng| draw(rng, 9));
        assert!(tally.outside < 20_000, "{tally:?}");
    }

    #[test]
    #[ignore = "long"]
    fn agrees_with_brute_force_on_many_histories() {
        differential(&GrowSet::default(), ordeal_testing::cases(10_000_000), |rng| draw(rng, 12));
    }

    fn checked(calls: &[(GrowSetCall, u64, u64)]) -> Option<Answer> {
        GrowSet::default().monitor(&timed(calls))
    }

    #[test]
    fn every_kind_of_violation_has_a_small_core() {
        let add = |n| GrowSetCall::Add(Atom::int(n));
        let illegal = |core: &[u32]| Some(Answer::Illegal(core.to_vec()));
        // Never added.
        assert_eq!(checked(&[(add(1), 0, 1), (read(&[1, 2]), 2, 3)]), illegal(&[1]));
        // Reads that do not form a chain.
        let calls = [(add(1), 0, 9), (add(2), 0, 9), (read(&[1]), 1, 8), (read(&[2]), 2, 7)];
        assert_eq!(checked(&calls), illegal(&[2, 3]));
        // Read before it was added; missing after it was added; reads in the wrong order.
        assert_eq!(checked(&[(read(&[1]), 0, 1), (add(1), 2, 3)]), illegal(&[0, 1]));
        assert_eq!(checked(&[(add(1), 0, 1), (read(&[]), 2, 3)]), illegal(&[0, 1]));
        let calls = [(add(1), 0, 9), (read(&[1]), 1, 2), (read(&[]), 3, 4)];
        assert_eq!(checked(&calls), illegal(&[1, 2]));
        // Additions in the wrong order, as shown by a read that overlaps both.
        let calls = [(read(&[2]), 0, 9), (add(1), 1, 2), (add(2), 3, 4)];
        assert_eq!(checked(&calls), illegal(&[0, 1, 2]));
        let calls = [(read(&[2]), 0, 9), (add(1), 1, 2), (add(2), 3, 4), (read(&[1, 2]), 5, 6)];
        assert_eq!(checked(&calls), illegal(&[0, 1, 2]));
    }

    #[test]
    fn open_calls_may_take_effect_late_and_touching_calls_overlap() {
        let add = |n| GrowSetCall::Add(Atom::int(n));
        let legal = |calls: &[_]| matches!(checked(calls), Some(Answer::Legal(_)));
        assert!(legal(&[(add(1), 0, Operation::OPEN), (read(&[]), 2, 3), (read(&[1]), 4, 5)]));
        assert!(legal(&[(add(1), 0, 2), (read(&[]), 2, 3), (read(&[1]), 3, 5)]));
        assert_eq!(
            checked(&[(add(1), 0, 1), (add(1), 2, 3)]),
            None,
            "the monitor does not support elements that are added twice"
        );
    }
}
