//! The losses that are tried at one moment.

use ordeal_nemesis::disk::{Change, Changes, Losses, Part};

use crate::crash::{Loss, Tear};

/// The changes that a loss names, and all that cannot survive without them.
pub(crate) fn resolve(loss: &Loss, changes: &Changes) -> Losses {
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
pub(crate) fn unsynced_calls(changes: &Changes) -> Vec<usize> {
    let mut calls: Vec<usize> = changes.iter().rev().map(|change| change.call).collect();
    calls.dedup();
    calls
}

/// The parts of a call that can be lost.
pub(crate) fn parts(changes: &Changes, call: usize) -> impl Iterator<Item = &Part> {
    let from = changes.partition_point(|change| change.call < call);
    changes[from..].iter().take_while(move |change| change.call == call).map(|change| &change.part)
}

/// The ways to tear a call. They begin in its middle, which is most unlike both losing and keeping it.
pub(crate) fn tears(changes: &Changes, call: usize) -> Vec<Loss> {
    let mut offsets = Vec::new();
    let mut grows = false;
    for part in parts(changes, call) {
        match part {
            Part::Data(block) => offsets.push(block.start),
            Part::Growth(_) => grows = true,
            _ => {}
        }
    }
    let blocks = offsets.len();
    let mut tears = Vec::new();
    for block in (blocks / 2..blocks).chain(0..blocks / 2) {
        let torn = |tear| Loss::Torn { call, tear, offset: offsets[block] };
        let is_first = block == 0;
        let is_last = block + 1 == blocks;
        // The other combinations leave the same files as one of these, or as losing or keeping the whole call.
        if !is_first {
            tears.push(torn(Tear::Cut));
        }
        if grows {
            tears.push(torn(Tear::Tail));
        }
        if !is_first {
            tears.push(torn(Tear::Head));
        }
        if !is_first && !is_last {
            tears.push(torn(Tear::Block));
        }
    }
    tears
}
