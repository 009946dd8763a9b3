//! The losses that are tried at one moment.

use ordeal_nemesis::internal::disk::{Change, Changes, Losses, Part};

use super::crash::{Loss, Tear};

/// All that a loss takes with it.
pub(super) fn resolve(loss: &Loss, changes: &Changes) -> Losses {
    changes.lose(|change: &Change| match *loss {
        Loss::Calls(ref calls) => calls.binary_search(&change.call).is_ok(),
        Loss::Unsynced => true,
        Loss::Torn { call, .. } if call != change.call => false,
        Loss::Torn { tear, offset, .. } => match (&change.part, tear) {
            (Part::Data(block), Tear::Cut | Tear::Tail) => block.start >= offset,
            (Part::Data(block), Tear::Head) => block.start < offset,
            (Part::Data(block), Tear::Block) => block.start == offset,
            (Part::Growth(size), Tear::Cut) => *size > offset,
            _ => false,
        },
    })
}

/// The calls that can be lost, the latest first.
pub(super) fn unsynced_calls(changes: &Changes) -> Vec<usize> {
    let mut calls: Vec<usize> = changes.iter().rev().map(|change| change.call).collect();
    calls.dedup();
    calls
}

/// The parts of a call that can be lost.
pub(super) fn parts(changes: &Changes, call: usize) -> impl Iterator<Item = &Part> {
    let from = changes.partition_point(|change| change.call < call);
    changes[from..].iter().take_while(move |change| change.call == call).map(|change| &change.part)
}

/// The ways to tear a call. They begin in its middle, which is most unlike both losing and keeping it.
pub(super) fn tears(changes: &Changes, call: usize) -> Vec<Loss> {
    let start = |part: &Part| if let Part::Data(block) = part { Some(block.start) } else { None };
    let offsets: Vec<u64> = parts(changes, call).filter_map(start).collect();
    let grows = parts(changes, call).any(|part| matches!(part, Part::Growth(_)));
    let blocks = offsets.len();
    let mut tears = Vec::new();
    for block in (blocks / 2..blocks).chain(0..blocks / 2) {
        let distinct = [
            (Tear::Cut, block > 0),
            (Tear::Tail, grows),
            (Tear::Head, block > 0),
            (Tear::Block, block > 0 && block + 1 < blocks),
        ];
        let distinct = distinct.into_iter().filter(|(_, is_distinct)| *is_distinct);
        tears.extend(distinct.map(|(tear, _)| Loss::Torn { call, tear, offset: offsets[block] }));
    }
    tears
}
