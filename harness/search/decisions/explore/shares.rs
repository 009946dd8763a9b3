//! Divides the processor time of a search among its tactics.

use ordeal_core::sorting::sort_by;

use super::proposal::Tactic;

/// The parts of the time for the sweep, the walks and all other runs. The crash test has one more.
const PARTS: [(Share, f64); 3] = [(Share::Walk, 2.0), (Share::Sweep, 4.0), (Share::Others, 1.0)];
/// The work that is assumed of a run until one of its share has ended.
const WORK: f64 = 30.0;
/// A share begins with this much of a run to its debit, so that the smaller ones do not come first.
const HEAD_START: f64 = 0.8;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Share {
    Walk,
    Sweep,
    Others,
}

impl Share {
    fn of(tactic: Tactic) -> Self {
        match tactic {
            Tactic::Sweep => Share::Sweep,
            Tactic::Walk | Tactic::Scenarios => Share::Walk,
            _ => Share::Others,
        }
    }
}

#[derive(Clone, Copy, Debug, Default)]
struct Account {
    begun: u32,
    ended: u32,
    work: u64,
}

impl Account {
    /// Its work, with that of the runs in progress.
    fn due(&self) -> f64 {
        let mean = if self.work == 0 { WORK } else { self.work as f64 / f64::from(self.ended) };
        self.work as f64 + mean * f64::from(self.begun.saturating_sub(self.ended))
    }
}

#[derive(Debug, Default)]
pub(super) struct Shares([Account; PARTS.len()]);

impl Shares {
    pub(super) fn begin(&mut self, tactic: Tactic) {
        self.0[Share::of(tactic) as usize].begun += 1;
    }

    /// `work`: see [`super::proposal::Shown::work`].
    pub(super) fn end(&mut self, tactic: Tactic, work: u64) {
        let account = &mut self.0[Share::of(tactic) as usize];
        account.ended += 1;
        account.work = account.work.saturating_add(work);
    }

    /// All shares, the one that is furthest behind first. The first run is a walk, which tries most kinds of fault.
    pub(super) fn by_need(&self) -> [Share; PARTS.len()] {
        let used = |(share, parts): &(Share, f64)| {
            let account = &self.0[*share as usize];
            if *share == Share::Walk && account.begun == 0 {
                0.0
            } else {
                (account.due() + HEAD_START * WORK) / parts
            }
        };
        let mut shares = PARTS;
        sort_by(&mut shares, |a, b| used(a).total_cmp(&used(b)));
        shares.map(|(share, _)| share)
    }
}
