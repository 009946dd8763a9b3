//! Maps from the numbers that files give to processes and transactions.

use std::collections::HashMap;
use std::hash::{BuildHasherDefault, Hasher};

pub(crate) type NumberMap<V> = HashMap<u64, V, BuildHasherDefault<ByNumber>>;

/// A fast hash of such numbers, which need no protection against chosen collisions.
#[derive(Default)]
pub(crate) struct ByNumber(u64);

impl Hasher for ByNumber {
    fn finish(&self) -> u64 {
        self.0
    }

    fn write(&mut self, bytes: &[u8]) {
        bytes.iter().for_each(|&byte| self.write_u64(u64::from(byte)));
    }

    fn write_u64(&mut self, number: u64) {
        // An odd number near the golden ratio; the middle bits are the best mixed ones.
        self.0 = (self.0 ^ number).wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(32);
    }
}

/// A place in some list for each of some numbers. Most are below `SMALL`.
#[derive(Default)]
pub(crate) struct Slots<const SMALL: u64> {
    pub(crate) small: Vec<Option<u32>>,
    pub(crate) large: NumberMap<u32>,
}

impl<const SMALL: u64> Slots<SMALL> {
    pub(crate) fn get(&self, number: u64) -> Option<u32> {
        self.small.get(number as usize).map_or_else(|| self.large.get(&number).copied(), |place| *place)
    }

    /// Returns the place that the number had before.
    #[inline(always)]
    pub(crate) fn replace(&mut self, number: u64, place: Option<u32>) -> Option<u32> {
        match self.small.get_mut(number as usize) {
            Some(known) => std::mem::replace(known, place),
            None => self.replace_unusual(number, place),
        }
    }

    fn replace_unusual(&mut self, number: u64, place: Option<u32>) -> Option<u32> {
        match place {
            _ if number < SMALL => {
                self.small.resize(number as usize + 1, None);
                self.replace(number, place)
            }
            Some(place) => self.large.insert(number, place),
            None => self.large.remove(&number),
        }
    }
}
