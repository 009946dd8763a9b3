//! Reduces a failing crash to the fewest lost calls, at the moment at which they begin to matter.
//!
//! It asks whether other crashes fail. If that is not known yet, it ends with the error of the question, and is called
//! again later.

use ordeal_core::internal::DiskModel;

use super::crash::{Crash, Loss, Moment};

/// After this many calls that must all be lost, the remaining ones are not reduced.
const NEEDED_MAX: usize = 4;

type Fails<'a, E> = &'a mut dyn FnMut(&Crash) -> Result<bool, E>;

/// `lost`: all calls of which `crash` loses something. The result is known to fail.
pub(super) fn reduce<E>(crash: &Crash, lost: &[usize], fails: Fails<'_, E>) -> Result<Crash, E> {
    let kill = Crash { disk: DiskModel::default(), ..crash.losing(Loss::NOTHING) };
    if fails(&kill)? {
        let moment = nearest_start(kill.moment.0, &mut |moment| fails(&kill.at(Moment(moment))))?;
        return Ok(kill.at(Moment(moment)));
    }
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
    let earliest = Moment::first_with(last_lost.map_or(0, |call| call + 1));
    let mut is_to_blame = |moment| Ok(fails(&crash.at(Moment(moment)))? && !fails(&kill.at(Moment(moment)))?);
    crash.moment = Moment(bisect(earliest.0, crash.moment.0, &mut is_to_blame)?);
    let on_ext4 = Crash { disk: DiskModel::Ext4, ..crash.clone() };
    Ok(if fails(&on_ext4)? { on_ext4 } else { crash })
}

/// After how many calls the same crash no longer fails; `None` if it still does after all of them.
pub(super) fn span_end<E>(crash: &Crash, calls: usize, fails: Fails<'_, E>) -> Result<Option<usize>, E> {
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

/// A subset that still fails. Late calls are preferred, because fewer others depend on them.
fn fewest<E>(
    mut candidates: &[usize],
    fails: &mut dyn FnMut(Vec<usize>) -> Result<bool, E>,
) -> Result<Vec<usize>, E> {
    let mut needed = Vec::new();
    while needed.len() < NEEDED_MAX {
        let last = |count: usize| &candidates[candidates.len() - count..];
        let count = bisect(0, candidates.len(), &mut |count| fails([&needed, last(count)].concat()))?;
        let [first, later @ ..] = last(count) else { return Ok(needed) };
        needed.push(*first);
        candidates = later;
    }
    Ok([&needed, candidates].concat())
}

/// A number in `low..=high` at which `holds` begins to be true, given that it is at `high`. Most often that is `low`.
fn bisect<E>(
    mut low: usize,
    mut high: usize,
    holds: &mut dyn FnMut(usize) -> Result<bool, E>,
) -> Result<usize, E> {
    let mut probe = low;
    while low < high {
        match holds(probe)? {
            true => high = probe,
            false => low = probe + 1,
        }
        probe = low.midpoint(high);
    }
    Ok(high)
}

/// The same from 0, but close to `high`: earlier failures may have other causes.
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
