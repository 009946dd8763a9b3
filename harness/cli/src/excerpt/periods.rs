//! The times around some events.

/// How long before and after an event counts as its time. A line of a log is noticed up to 50 ms late.
const MARGIN_NS: u64 = 150_000_000;

/// Disjoint periods in order, each from and to in nanoseconds.
#[derive(Debug, Default)]
pub(crate) struct Periods(Vec<(u64, u64)>);

impl Periods {
    /// Adds a period with a margin. It must not begin before an earlier one.
    pub(crate) fn add(&mut self, from_ns: u64, to_ns: u64) {
        let from_ns = from_ns.saturating_sub(MARGIN_NS);
        let to_ns = to_ns.saturating_add(MARGIN_NS);
        match self.0.last_mut() {
            Some((_, end_ns)) if from_ns <= *end_ns => *end_ns = to_ns.max(*end_ns),
            _ => self.0.push((from_ns, to_ns)),
        }
    }

    pub(crate) fn contains(&self, time_ns: u64) -> bool {
        let next = self.0.partition_point(|(_, to_ns)| *to_ns < time_ns);
        self.0.get(next).is_some_and(|(from_ns, _)| *from_ns <= time_ns)
    }

    /// Whether the time is in a period, or between two.
    pub(crate) fn spans(&self, time_ns: u64) -> bool {
        self.0.first().zip(self.0.last()).is_some_and(|(first, last)| (first.0..=last.1).contains(&time_ns))
    }

    /// `1.250 to 1.800 s and 9.000 to 9.500 s`.
    pub(crate) fn in_words(&self) -> String {
        let words = |&(from_ns, to_ns): &(u64, u64)| {
            format!("{:.3} to {:.3} s", from_ns as f64 / 1e9, to_ns as f64 / 1e9)
        };
        Vec::from_iter(self.0.iter().map(words)).join(" and ")
    }
}
