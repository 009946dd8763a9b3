//! Turns the segments of a connection into the two streams that a wiretap reads.

use ordeal_core::{Handling, Party, StreamTap};

#[derive(Debug)]
pub(super) struct Tapped {
    pub(super) tap: Box<dyn StreamTap>,
    /// The sequence number of the first unread byte of the caller, and of the callee.
    pub(super) next: [u32; 2],
}

impl Tapped {
    /// `None` for a segment after a gap. It is dropped, so TCP sends it again after what is missing.
    pub(super) fn read(&mut self, by: Party, sequence: u32, payload: &[u8]) -> Option<Handling> {
        if payload.is_empty() {
            return Some(Handling::Pass);
        }
        let next = &mut self.next[by as usize];
        let known = usize::try_from(next.wrapping_sub(sequence).cast_signed()).ok()?;
        let new = payload.get(known..).unwrap_or_default();
        *next = next.wrapping_add(new.len() as u32);
        Some(if new.is_empty() { Handling::Pass } else { self.tap.sent(by, new) })
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::{Sender, channel};

    use ordeal_core::Rng;

    use super::*;

    #[derive(Debug)]
    struct Copying(Sender<Vec<u8>>);

    impl StreamTap for Copying {
        fn sent(&mut self, _: Party, bytes: &[u8]) -> Handling {
            self.0.send(bytes.to_vec()).unwrap();
            Handling::Pass
        }

        fn abandoned(&mut self) {}
    }

    #[test]
    fn each_byte_is_read_once_however_segments_overlap_or_overtake() {
        const FIRST: u32 = u32::MAX - 20;
        let stream = Vec::from_iter(0..50);
        for seed in 0..200 {
            let mut rng = Rng::new(seed);
            let (sender, read) = channel();
            let mut tapped = Tapped { tap: Box::new(Copying(sender)), next: [FIRST, 0] };
            for _ in 0..100 {
                let from = rng.below(40) as usize;
                let payload = &stream[from..][..rng.below(10) as usize];
                tapped.read(Party::Caller, FIRST.wrapping_add(from as u32), payload);
            }
            tapped.read(Party::Caller, FIRST, &stream);
            assert_eq!(Vec::from_iter(read.try_iter().flatten()), stream, "{seed}");
        }
    }
}
