//! The history in which a violation is planted, and the places in it to try.

use std::collections::HashMap;

use crate::objects::Object;
use crate::operation::Simulated;

/// A value that nobody ever writes: far above all counted values.
pub(super) const UNWRITTEN: i64 = 1_000_000_007;
/// The greatest distance between the operations of a violation, in operations.
const DISTANCE_MAX: usize = 4_000;

/// The history in which a violation is planted.
pub(super) struct Scene<'o> {
    pub(super) ops: &'o mut [Simulated],
    pub(super) object: Object,
    /// How many different values are written; 0 if every value is unique.
    pub(super) values: u64,
    pub(super) start: usize,
}

/// The operations of a violation, and its description; `None` if it fits nowhere.
pub(super) type Change = Option<(Vec<usize>, String)>;

impl Scene<'_> {
    /// The positions to try, in order.
    pub(super) fn places(&self) -> impl Iterator<Item = usize> + use<> {
        (self.start..self.ops.len()).chain((0..self.start).rev())
    }

    /// The positions after this one, within reach.
    pub(super) fn after(&self, place: usize) -> std::ops::Range<usize> {
        place + 1..self.ops.len().min(place + DISTANCE_MAX)
    }

    /// The positions before this one, within reach.
    pub(super) fn before(&self, place: usize) -> std::ops::Range<usize> {
        place.saturating_sub(DISTANCE_MAX)..place
    }

    /// Whether the earlier operation succeeded, and certainly ended before the later one began.
    pub(super) fn precedes(&self, earlier: usize, later: usize) -> bool {
        self.ops[earlier].is_ok() && self.ops[earlier].precedes(&self.ops[later])
    }

    /// The operation that added each element, by key and element.
    pub(super) fn producers(&self) -> HashMap<(u64, i64), usize> {
        let gives = self.ops.iter().enumerate().filter(|(_, op)| op.function.gives());
        gives.map(|(i, op)| ((op.key, op.args[0]), i)).collect()
    }
}
