//! Lists the crashes of one run, in passes over its calls. The passes of a round take turns.
//!
//! The first round takes one crash of each class. The others take all, in an order that is worth cutting short: they
//! stride over the run, and lose recent calls before old ones. There can be billions, so they are listed in small steps.

use std::collections::{HashMap, HashSet};
use std::ops::Range;

use ordeal_campaign::Shard;
use ordeal_core::internal::DiskModel;

use super::crash::{Crash, CrashKind, Loss, Moment, Tear};
use super::losses::{tears, unsynced_calls};
use super::places::Places;
use super::run::Run;
use super::shape::combine;

/// A prime, so that a stride does not meet the same call of each repetition of a loop.
const STRIDE: usize = 13;
/// Each round of passes reaches back over this many times as many unsynced calls.
const DEEPENING: usize = 4;
/// A pass that finds nothing new keeps its turn for so many prefixes, because neighbours are cheap to replay.
const PREFIXES_PER_TURN: usize = 64;

/// Which crashes are tried.
#[derive(Clone, Debug)]
pub struct Scope {
    /// The worst kind.
    pub crash: CrashKind,
    /// The rules for a power loss.
    pub disks: Vec<DiskModel>,
    /// Parts share out the classes, because each has its own recording.
    pub shard: Option<Shard>,
    /// From this amount of acknowledgements on, there is something to lose.
    pub first_write: u64,
}

#[derive(Clone, Copy, PartialEq)]
enum Family {
    NothingOrAll,
    /// The last call is a write that a kill has cut short. A power loss has these states among the torn ones.
    Cut,
    One,
    Torn,
    Two,
}

impl Family {
    /// For how many turns its pass waits after each crash.
    fn cost(self) -> usize {
        match self {
            Family::NothingOrAll => 1,
            Family::Cut | Family::One | Family::Torn => 4,
            Family::Two => 16,
        }
    }
}

/// Each loss with its class.
type Classified = Box<dyn Iterator<Item = (Loss, u64)>>;

struct Pass {
    family: Family,
    disk: DiskModel,
    /// How many unsynced calls follow the oldest lost one; `None` in a pass for classes.
    depths: Option<Range<usize>>,
    /// How many prefixes it has visited, the last of them, and the losses that are left there.
    visited: usize,
    prefix: usize,
    losses: Classified,
    crashes: usize,
}

pub(super) struct Enumerator {
    run: usize,
    /// Runs with the same number share their classes.
    group: u64,
    scope: Scope,
    places: Places,
    /// All prefixes, in the order of the later rounds.
    strides: Vec<usize>,
    /// 0 is that of the classes.
    round: usize,
    /// Those of the round that have not ended.
    passes: Vec<Pass>,
    unsynced_max: usize,
    depth: usize,
}

impl Enumerator {
    /// `tear`: that of the crash before a recovery.
    pub(super) fn new(number: usize, run: &Run<'_>, tear: Option<Tear>, scope: Scope) -> Self {
        let mut new = Enumerator {
            run: number,
            group: combine([number.min(1) as u64].into_iter().chain(tear.map(|tear| tear as u64))),
            places: Places::of(run, scope.first_write),
            scope,
            strides: (0..STRIDE).flat_map(|start| (start..=run.shapes.len()).step_by(STRIDE)).collect(),
            round: 0,
            passes: Vec::new(),
            unsynced_max: 0,
            depth: 0,
        };
        new.plan(None);
        new
    }

    /// It is 0 while classes are left, and `None` at the end.
    pub(super) fn round(&self) -> Option<usize> {
        (!self.passes.is_empty()).then_some(self.round)
    }

    /// Does a bounded amount of work, which may yield a crash. `classes`: those that have had one.
    pub(super) fn step(&mut self, run: &mut Run<'_>, classes: &mut HashSet<u64>) -> Option<Crash> {
        let turns = |pass: &Pass| pass.crashes * pass.family.cost() + pass.visited / PREFIXES_PER_TURN;
        let (at, pass) = self.passes.iter_mut().enumerate().min_by_key(|(_, pass)| turns(pass))?;
        let Some((loss, class)) = pass.losses.next() else {
            self.advance(at, run);
            return None;
        };
        let disk = if loss == Loss::NOTHING { DiskModel::default() } else { pass.disk };
        let is_wanted = self.scope.shard.is_none_or(|shard| shard.has(class))
            && (self.round > 0 || classes.insert(combine([class, disk as u64, self.group])));
        pass.crashes += usize::from(is_wanted);
        let moment = if pass.family == Family::Cut { Moment::first_with } else { Moment::last_with };
        is_wanted.then_some(Crash { run: self.run, moment: moment(pass.prefix), disk, loss })
    }

    fn plan(&mut self, depths: Option<&Range<usize>>) {
        let mut families = Vec::from_iter((self.round <= 1).then_some(Family::NothingOrAll));
        if self.scope.crash == CrashKind::Power {
            families.extend([Family::One, Family::Torn, Family::Two]);
        } else if self.round <= 1 {
            families.push(Family::Cut);
        }
        for family in families {
            self.passes.extend(self.scope.disks.iter().map(|&disk| Pass {
                family,
                disk: if family == Family::Cut { DiskModel::Ext4 } else { disk },
                depths: depths.cloned(),
                visited: 0,
                prefix: 0,
                losses: Box::new(std::iter::empty()),
                crashes: 0,
            }));
        }
    }

    /// Takes a pass to its next prefix, or ends it.
    fn advance(&mut self, at: usize, run: &mut Run<'_>) {
        let pass = &mut self.passes[at];
        let order = if self.round == 0 { &self.places.order } else { &self.strides };
        let Some(&prefix) = order.get(pass.visited) else { return self.end(at) };
        pass.visited += 1;
        pass.prefix = prefix;
        if pass.family == Family::NothingOrAll {
            let place = self.places.classes[prefix];
            let all = (self.scope.crash == CrashKind::Power).then(|| (Loss::Unsynced, combine([place])));
            pass.losses = Box::new([(Loss::NOTHING, place)].into_iter().chain(all));
        } else if pass.family == Family::Cut {
            pass.losses = cuts(run, prefix);
        } else {
            let unsynced = unsynced_calls(&run.changes(pass.disk, prefix));
            self.unsynced_max = self.unsynced_max.max(unsynced.len());
            pass.losses = partial(run, prefix, pass, &unsynced);
        }
    }

    fn end(&mut self, at: usize) {
        self.passes.remove(at);
        if self.passes.is_empty() && (self.round == 0 || self.depth < self.unsynced_max) {
            let depths = self.depth..self.depth.max(1) * DEEPENING;
            self.round += 1;
            self.depth = depths.end;
            self.plan(Some(&depths));
        }
    }
}

fn cuts(run: &mut Run<'_>, prefix: usize) -> Classified {
    let Some(call) = prefix.checked_sub(1).filter(|call| run.recording.calls[*call].call.spans_pages())
    else {
        return Box::new(std::iter::empty());
    };
    let class = combine([run.shapes[call], Tear::Cut as u64]);
    let tears = tears(&run.changes(DiskModel::Ext4, prefix), call).into_iter();
    Box::new(
        tears
            .filter(|loss| matches!(loss, Loss::Torn { tear: Tear::Cut, .. }))
            .map(move |loss| (loss, class)),
    )
}

/// Their classes are told apart by the lost calls and, for a single whole one, by the last call before the crash.
fn partial(run: &mut Run<'_>, prefix: usize, pass: &Pass, unsynced: &[usize]) -> Classified {
    // The latest call of a shape stands for itself, and the one before it for all older ones.
    let mut counts: HashMap<u64, u64> = HashMap::new();
    let mut calls = Vec::new();
    for &call in unsynced {
        let later = counts.entry(run.shapes[call]).or_default();
        if pass.depths.is_some() || *later < 2 {
            calls.push((call, combine([run.shapes[call], (*later).min(1)])));
        }
        *later += 1;
    }
    let depths = pass.depths.as_ref().map_or(0..calls.len(), |all| all.start..all.end.min(calls.len()));
    let last = run.shapes[..prefix].last().copied().unwrap_or_default();
    let changes = run.changes(pass.disk, prefix);
    let family = pass.family;
    Box::new(depths.flat_map(move |depth| {
        let (call, class) = calls[depth];
        let torn = |loss: Loss| match loss {
            Loss::Torn { tear, .. } => (loss, combine([class, tear as u64])),
            _ => (loss, class),
        };
        let with = |&(other, its): &(usize, u64)| (Loss::Calls(vec![call, other]), combine([class, its]));
        match family {
            Family::Torn => tears(&changes, call).into_iter().map(torn).collect(),
            Family::Two => calls[..depth].iter().map(with).collect(),
            _ => vec![(Loss::Calls(vec![call]), combine([class, last]))],
        }
    }))
}
