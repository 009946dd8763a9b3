//! Reduces a failing crash to the fewest lost calls, at the moment at which they begin to matter.
//!
//! The functions ask an oracle whether other crashes fail. If it does not know that yet, they end with its error, and
//! are called again from the start once it does.

use ordeal_core::DiskModel;

use crate::crash::{Crash, Loss, Moment};

/// After this many calls that must all be lost, the remaining ones are not reduced.
const NEEDED_MAX: usize = 4;

/// Tells whether a crash fails.
type Oracle<'a, E> = &'a mut dyn FnMut(&Crash) -> Result<bool, E>;

/// Returns the simplest crash that is known to fail. `lost`: all calls of which `crash` loses something.
pub(crate) fn reduce<E>(crash: &Crash, lost: &[usize], fails: Oracle<'_, E>) -> Result<Crash, E> {
    let kill = Crash { disk: DiskModel::default(), ..crash.losing(Loss::NOTHING) };
    if fails(&kill)? {
        let moment = nearest_start(kill.moment.0, &mut |moment| fails(&kill.at(Moment(moment))))?;
        return Ok(kill.at(Moment(moment)));
    }

    // First lose as few whole calls as possible. A write that only fails when it is torn stays torn.
    let mut crash = crash.clone();
    let chosen = match &crash.loss {
        Loss::Calls(calls) => calls.clone(),
        Loss::Torn { call, .. } => vec![*call],
        Loss::Unsynced => lost.to_vec(),
    };
    let mut last_lost = chosen.last().copied();
    for calls in [lost, &chosen] {
        if fails(&crash.losing(Loss::Calls(calls.to_vec())))? {
            let fewest = fewest(calls, &mut |calls| fails(&crash.losing(Loss::Calls(calls))))?;
            last_lost = fewest.last().copied();
            crash.loss = Loss::Calls(fewest);
            break;
        }
    }

    // Then crash as early as possible, but not where a kill fails too: that has another cause.
    let earliest = Moment::first_with(last_lost.map_or(0, |call| call + 1));
    let mut is_loss_to_blame = |moment| {
        if !fails(&crash.at(Moment(moment)))? {
            return Ok(false);
        }
        Ok(!fails(&kill.at(Moment(moment)))?)
    };
    crash.moment = Moment(bisect(earliest.0, crash.moment.0, &mut is_loss_to_blame)?);

    // Last, prefer the more common disk.
    let on_ext4 = Crash { disk: DiskModel::Ext4, ..crash.clone() };
    if fails(&on_ext4)? { Ok(on_ext4) } else { Ok(crash) }
}

/// After how many calls the same crash no longer fails; `None` if it still does after all of them.
pub(crate) fn span_end<E>(crash: &Crash, calls: usize, fails: Oracle<'_, E>) -> Result<Option<usize>, E> {
    let mut passes = |calls| Ok(!fails(&crash.at(Moment::first_with(calls)))?);
    let from = crash.moment.calls();
    // In a loop, kills soon fail again. A call that is synced cannot be lost again, so larger steps miss nothing.
    let steps_per_doubling = if crash.loss == Loss::NOTHING { 4 } else { 1 };
    let mut failing = from;
    while failing < calls {
        let probe = calls.min(failing + 1 + (failing - from) / steps_per_doubling);
        if passes(probe)? {
            return bisect(failing + 1, probe, &mut passes).map(Some);
        }
        failing = probe;
    }
    Ok(None)
}

/// Returns a subset of the calls whose loss still fails. It prefers late calls, because fewer others depend on them.
fn fewest<E>(
    mut candidates: &[usize],
    fails: &mut dyn FnMut(Vec<usize>) -> Result<bool, E>,
) -> Result<Vec<usize>, E> {
    let mut needed = Vec::new();
    while needed.len() < NEEDED_MAX {
        let suffix = |length: usize| &candidates[candidates.len() - length..];
        let length = bisect(0, candidates.len(), &mut |length| fails([&needed, suffix(length)].concat()))?;
        // The shortest suffix that fails cannot do without its first call.
        let [first, later @ ..] = suffix(length) else { return Ok(needed) };
        needed.push(*first);
        candidates = later;
    }
    Ok([&needed, candidates].concat())
}

/// Returns a number in `low..=high` at which `holds` begins to be true, given that it is true at `high`. It tries `low`
/// first, because that is most often the answer.
fn bisect<E>(
    mut low: usize,
    mut high: usize,
    holds: &mut dyn FnMut(usize) -> Result<bool, E>,
) -> Result<usize, E> {
    let mut probe = low;
    while low < high {
        if holds(probe)? {
            high = probe;
        } else {
            low = probe + 1;
        }
        probe = low.midpoint(high);
    }
    Ok(high)
}

/// Like [`bisect`] from 0, but it stays close to `high`, because earlier failures may have other causes.
fn nearest_start<E>(mut high: usize, holds: &mut dyn FnMut(usize) -> Result<bool, E>) -> Result<usize, E> {
    let from = high;
    while high > 0 {
        let probe = high.saturating_sub(1 + (from - high) / 2);
        if !holds(probe)? {
            return bisect(probe + 1, high, holds);
        }
        high = probe;
    }
    Ok(0)
}
