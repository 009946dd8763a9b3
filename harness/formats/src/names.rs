//! Interns the names of functions and nodes, which recur in every line: each is stored once for the life of the
//! program, so that events need not allocate it.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

/// The most names that are stored, and the longest. A file may have any number of others.
const INTERNED_MAX: usize = 4_096;
const LENGTH_MAX: usize = 64;
/// One slot for each 8-bit hash.
const SLOTS: usize = 256;

static INTERNED: Mutex<BTreeMap<&'static str, Name>> = Mutex::new(BTreeMap::new());

/// A stored name, in one word.
pub(crate) type Name = &'static &'static str;

/// The names that were seen last, by hash.
pub(crate) struct Names {
    all: [Name; SLOTS],
    /// Short ones, each with the word that holds it and its closing quotation mark.
    short: [(u64, Name); SLOTS],
}

impl Default for Names {
    fn default() -> Self {
        Names { all: [&""; SLOTS], short: [(0, &""); SLOTS] }
    }
}

/// An odd number near the golden ratio spreads the hashes; their highest bits are mixed best.
fn slot(word: u64) -> usize {
    (word.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 56) as usize
}

impl Names {
    /// The stored name; `None` if it is not text, or there is no room for it.
    pub(crate) fn get(&mut self, name: &[u8]) -> Option<Name> {
        let byte = |at: usize| name.get(at).map_or(0, |byte| u64::from(*byte));
        let some = byte(0) | byte(name.len() / 2) << 8 | byte(name.len().wrapping_sub(1)) << 16;
        let slot = &mut self.all[slot(some | (name.len() as u64) << 24)];
        if slot.as_bytes() != name {
            *slot = keep(std::str::from_utf8(name).ok()?)?;
        }
        Some(slot)
    }

    /// The short name in this word, if it was seen lately.
    #[inline(always)]
    pub(crate) fn short(&self, word: u64) -> Option<Name> {
        let (known, name) = self.short[slot(word)];
        (known == word).then_some(name)
    }

    /// Like [`Names::get`], for the short name in this word.
    #[cold]
    pub(crate) fn learn(&mut self, word: u64, name: &[u8]) -> Option<Name> {
        self.get(name).inspect(|name| self.short[slot(word)] = (word, name))
    }
}

fn keep(name: &str) -> Option<Name> {
    keep_in(&mut INTERNED.lock().unwrap_or_else(PoisonError::into_inner), name)
}

fn keep_in(kept: &mut BTreeMap<&'static str, Name>, name: &str) -> Option<Name> {
    if let Some(known) = kept.get(name) {
        return Some(known);
    }
    if name.len() > LENGTH_MAX || kept.len() >= INTERNED_MAX {
        return None;
    }
    let name: Name = Box::leak(Box::new(&*Box::leak(name.into())));
    kept.insert(name, name);
    Some(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_stored_once_and_up_to_a_limit() {
        let mut kept = BTreeMap::new();
        assert_eq!(keep_in(&mut kept, &"x".repeat(LENGTH_MAX + 1)), None);
        let first = keep_in(&mut kept, "name 0").unwrap();
        for n in 0..2 * INTERNED_MAX {
            let name = format!("name {n}");
            assert_eq!(keep_in(&mut kept, &name).copied(), (n < INTERNED_MAX).then_some(&*name));
        }
        assert!(std::ptr::eq(first, keep_in(&mut kept, "name 0").unwrap()));
        let mut names = Names::default();
        assert_eq!((names.get(b""), names.get(b"\xff")), (Some(&""), None));
    }
}
