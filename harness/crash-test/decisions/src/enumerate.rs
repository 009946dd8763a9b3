//! Lists the crashes of one run, in rounds of passes over its calls. The passes of a round take turns.
//!
//! The first round takes one crash of each class. The others take all, in an order that is worth cutting short: they
//! stride over the run, and lose recent calls before old ones. There can be billions, so they are listed in small steps.

use std::collections::{HashMap, HashSet};
use std::iter;
use std::ops::Range;

use ordeal_campaign::Shard;
use ordeal_core::DiskModel;

use crate::crash::{Crash, CrashKind, Loss, Moment, Tear};
use crate::losses::{tears, unsynced_calls};
use crate::places::Places;
use crate::run::RecordedRun;
use crate::shape::combine;

/// The round that takes one crash of each class.
pub(crate) const CLASS_ROUND: usize = 0;
/// This is a prime, so that a stride does not meet the same call of each repetition of a loop.
const STRIDE: usize = 13;
/// Each round reaches back over this many times as many unsynced calls as the one before.
const DEEPENING: usize = 4;
/// A pass that finds nothing new keeps its turn for this many prefixes, because neighbours are cheap to replay.
const PREFIXES_PER_TURN: usize = 64;

/// Which crashes are tried.
#[derive(Clone, Debug)]
pub struct CrashScope {
    /// The worst kind.
    pub crash: CrashKind,
    /// The rules for a power loss.
    pub disks: Vec<DiskModel>,
    /// Shards share out the classes, because each has its own recording.
    pub shard: Option<Shard>,
    /// From this amount of acknowledgements on, there is something to lose.
    pub first_write: u64,
}

/// The kind of loss that a pass lists.
#[derive(Clone, Copy, PartialEq)]
enum LossFamily {
    /// No call is lost, or all unsynced ones are.
    NothingOrAll,
    /// The last call is a write that a kill has cut short. A power loss has these states among the torn ones.
    CutWrite,
    OneCall,
    TornWrite,
    TwoCalls,
}

impl LossFamily {
    /// For how many turns its pass waits after each crash.
    fn cost(self) -> usize {
        match self {
            LossFamily::NothingOrAll => 1,
            LossFamily::CutWrite | LossFamily::OneCall | LossFamily::TornWrite => 4,
            LossFamily::TwoCalls => 16,
        }
    }
}

/// Losses, each with its class.
type ClassifiedLosses = Box<dyn Iterator<Item = (Loss, u64)>>;

/// One walk over all prefixes of the run, for one family of losses on one disk.
struct Pass {
    family: LossFamily,
    disk: DiskModel,
    /// How many unsynced calls follow the oldest lost one; `None` in the round of the classes.
    depths: Option<Range<usize>>,
    visited_prefixes: usize,
    /// The prefix that it is at, and the losses that are left there.
    prefix: usize,
    losses: ClassifiedLosses,
    listed_crashes: usize,
}

impl Pass {
    fn turns(&self) -> usize {
        self.listed_crashes * self.family.cost() + self.visited_prefixes / PREFIXES_PER_TURN
    }

    fn moment(&self) -> Moment {
        // A write that is cut short has not returned, so nothing was acknowledged after it.
        if self.family == LossFamily::CutWrite {
            Moment::first_with(self.prefix)
        } else {
            Moment::last_with(self.prefix)
        }
    }
}

pub(crate) struct Enumerator {
    run: usize,
    /// Runs of the same group share their classes.
    group: u64,
    scope: CrashScope,
    places: Places,
    /// All prefixes, in the order of the later rounds.
    strides: Vec<usize>,
    round: usize,
    /// The passes of this round that have not ended.
    passes: Vec<Pass>,
    /// The most unsynced calls at any prefix so far.
    unsynced_max: usize,
    /// Over how many unsynced calls the rounds so far have reached back.
    depth: usize,
}

impl Enumerator {
    /// `tear`: if the run is a recovery, how the crash before it has torn a write.
    pub(crate) fn new(number: usize, run: &RecordedRun<'_>, tear: Option<Tear>, scope: CrashScope) -> Self {
        let is_recovery = number != Crash::LOAD;
        let mut enumerator = Enumerator {
            run: number,
            group: combine(iter::once(u64::from(is_recovery)).chain(tear.map(|tear| tear as u64))),
            places: Places::of(run, scope.first_write),
            scope,
            strides: (0..STRIDE).flat_map(|start| (start..=run.shapes.len()).step_by(STRIDE)).collect(),
            round: CLASS_ROUND,
            passes: Vec::new(),
            unsynced_max: 0,
            depth: 0,
        };
        enumerator.begin_round(None);
        enumerator
    }

    /// The present round; `None` once all crashes are listed.
    pub(crate) fn round(&self) -> Option<usize> {
        if self.passes.is_empty() { None } else { Some(self.round) }
    }

    /// Does a bounded amount of work, which may yield a crash. `classes`: those that have had a crash.
    pub(crate) fn step(&mut self, run: &mut RecordedRun<'_>, classes: &mut HashSet<u64>) -> Option<Crash> {
        let (index, pass) = self.passes.iter_mut().enumerate().min_by_key(|(_, pass)| pass.turns())?;
        let Some((loss, class)) = pass.losses.next() else {
            self.advance_pass(index, run);
            return None;
        };
        if self.scope.shard.is_some_and(|shard| !shard.has(class)) {
            return None;
        }
        let disk = if loss == Loss::NOTHING { DiskModel::default() } else { pass.disk };
        if self.round == CLASS_ROUND {
            // The hashes of two families can be made of the same parts.
            let is_new_class = classes.insert(combine([class, pass.family as u64, disk as u64, self.group]));
            if !is_new_class {
                return None;
            }
        }
        pass.listed_crashes += 1;
        Some(Crash { run: self.run, moment: pass.moment(), disk, loss })
    }

    fn families(&self) -> &'static [LossFamily] {
        use LossFamily::{CutWrite, NothingOrAll, OneCall, TornWrite, TwoCalls};
        // The later rounds only reach further back, which means nothing to a kill or to a loss of everything.
        let only_deepens = self.round > CLASS_ROUND + 1;
        match (self.scope.crash, only_deepens) {
            (CrashKind::Power, false) => &[NothingOrAll, OneCall, TornWrite, TwoCalls],
            (CrashKind::Power, true) => &[OneCall, TornWrite, TwoCalls],
            (CrashKind::Kill, false) => &[NothingOrAll, CutWrite],
            (CrashKind::Kill, true) => &[],
        }
    }

    fn begin_round(&mut self, depths: Option<&Range<usize>>) {
        for &family in self.families() {
            for &disk in &self.scope.disks {
                self.passes.push(Pass {
                    family,
                    disk: if family == LossFamily::CutWrite { DiskModel::Ext4 } else { disk },
                    depths: depths.cloned(),
                    visited_prefixes: 0,
                    prefix: 0,
                    losses: Box::new(iter::empty()),
                    listed_crashes: 0,
                });
            }
        }
    }

    /// Takes a pass to its next prefix, or ends it.
    fn advance_pass(&mut self, index: usize, run: &mut RecordedRun<'_>) {
        let pass = &mut self.passes[index];
        let order = match (self.round, pass.family) {
            // A tear has one class in all places. In a rare one, such as a snapshot, its file is about to be replaced.
            (CLASS_ROUND, LossFamily::TornWrite) => &self.places.usual_first,
            (CLASS_ROUND, _) => &self.places.order,
            _ => &self.strides,
        };
        let Some(&prefix) = order.get(pass.visited_prefixes) else {
            self.end_pass(index);
            return;
        };
        pass.visited_prefixes += 1;
        pass.prefix = prefix;
        pass.losses = match pass.family {
            LossFamily::NothingOrAll => nothing_or_all(self.scope.crash, self.places.classes[prefix]),
            LossFamily::CutWrite => cuts(run, prefix),
            LossFamily::OneCall | LossFamily::TornWrite | LossFamily::TwoCalls => {
                let unsynced = unsynced_calls(&run.changes(pass.disk, prefix));
                self.unsynced_max = self.unsynced_max.max(unsynced.len());
                partial_losses(run, pass, &unsynced)
            }
        };
    }

    fn end_pass(&mut self, index: usize) {
        self.passes.remove(index);
        let has_further_crashes = self.round == CLASS_ROUND || self.depth < self.unsynced_max;
        if self.passes.is_empty() && has_further_crashes {
            let depths = self.depth..self.depth.max(1) * DEEPENING;
            self.round += 1;
            self.depth = depths.end;
            self.begin_round(Some(&depths));
        }
    }
}

/// `place`: the class of the prefix.
fn nothing_or_all(crash: CrashKind, place: u64) -> ClassifiedLosses {
    let mut losses = vec![(Loss::NOTHING, place)];
    if crash == CrashKind::Power {
        losses.push((Loss::Unsynced, combine([place])));
    }
    Box::new(losses.into_iter())
}

/// The ways in which a kill can cut the last call of a prefix short.
fn cuts(run: &mut RecordedRun<'_>, prefix: usize) -> ClassifiedLosses {
    let call = match prefix.checked_sub(1) {
        Some(call) if run.recording.calls[call].call.spans_pages() => call,
        _ => return Box::new(iter::empty()),
    };
    let class = combine([run.shapes[call], Tear::Cut as u64]);
    let tears = tears(&run.changes(DiskModel::Ext4, prefix), call);
    Box::new(tears.into_iter().filter(|loss| loss.tear() == Some(Tear::Cut)).map(move |loss| (loss, class)))
}

/// The losses of one or two of the unsynced calls, or of a part of one. Their classes differ by the lost calls and, for
/// a single whole call, by the last call before the crash.
fn partial_losses(run: &mut RecordedRun<'_>, pass: &Pass, unsynced: &[usize]) -> ClassifiedLosses {
    let calls = classified_calls(run, pass, unsynced);
    let depths = match &pass.depths {
        Some(depths) => depths.start..depths.end.min(calls.len()),
        None => 0..calls.len(),
    };
    let last_shape = run.shapes[..pass.prefix].last().copied().unwrap_or_default();
    let changes = run.changes(pass.disk, pass.prefix);
    let family = pass.family;
    Box::new(depths.flat_map(move |depth| {
        let (call, class) = calls[depth];
        let classify_tear = |loss: Loss| match loss.tear() {
            Some(tear) => (loss, combine([class, tear as u64])),
            None => (loss, class),
        };
        let pair_with = |&(later, later_class): &(usize, u64)| {
            (Loss::Calls(vec![call, later]), combine([class, later_class]))
        };
        match family {
            LossFamily::TornWrite => tears(&changes, call).into_iter().map(classify_tear).collect(),
            LossFamily::TwoCalls => calls[..depth].iter().map(pair_with).collect(),
            _ => vec![(Loss::Calls(vec![call]), combine([class, last_shape]))],
        }
    }))
}

/// The unsynced calls that a pass may lose, each with its class. The latest call of a shape is a class by itself, and
/// the one before it stands for all older ones.
fn classified_calls(run: &RecordedRun<'_>, pass: &Pass, unsynced: &[usize]) -> Vec<(usize, u64)> {
    let takes_all = pass.depths.is_some();
    let mut counts: HashMap<u64, u64> = HashMap::new();
    let mut calls = Vec::new();
    for &call in unsynced {
        let shape = run.shapes[call];
        let later_of_shape = counts.entry(shape).or_default();
        if takes_all || *later_of_shape < 2 {
            calls.push((call, combine([shape, (*later_of_shape).min(1)])));
        }
        *later_of_shape += 1;
    }
    calls
}
