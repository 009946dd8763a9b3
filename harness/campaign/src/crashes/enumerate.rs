//! Lists the crashes of one run, in passes over its calls.
//!
//! The first passes take one crash of each class. The others take all, in an order that is worth cutting short: they
//! stride over the run, and lose recent calls before old ones. There can be billions, so they are listed in small steps.

use std::collections::{HashMap, HashSet, VecDeque};
use std::ops::Range;

use ordeal_core::internal::DiskModel;

use super::crash::{Crash, CrashKind, Loss, Moment};
use super::losses::{tears, unsynced_calls};
use super::run::Run;
use super::shape::combine;
use crate::shard::Shard;

/// A prime, so that a stride does not meet the same call of each repetition of a loop.
const STRIDE: usize = 13;
/// Each round of passes reaches back over this many times as many unsynced calls.
const DEEPENING: usize = 4;

/// Which crashes are tried.
#[derive(Clone, Debug)]
pub struct Scope {
    /// The worst kind.
    pub crash: CrashKind,
    /// The rules for a power loss.
    pub disks: Vec<DiskModel>,
    /// Parts share out the classes, because each has its own recording.
    pub shard: Option<Shard>,
}

#[derive(Clone, Copy, PartialEq)]
enum Family {
    NothingOrAll,
    One,
    Torn,
    Two,
}

struct Pass {
    family: Family,
    disk: DiskModel,
    /// How many unsynced calls follow the oldest lost one; `None` in a pass for classes.
    depths: Option<Range<usize>>,
}

/// Each loss with its class.
type Classified = Box<dyn Iterator<Item = (Loss, u64)>>;

pub(super) struct Enumerator {
    run: usize,
    scope: Scope,
    passes: VecDeque<Pass>,
    passes_done: usize,
    /// The number of calls before the present crashes; `None` at the start of a pass.
    prefix: Option<usize>,
    losses: Classified,
    unsynced_max: usize,
    depth: usize,
}

impl Enumerator {
    pub(super) fn new(run: usize, scope: Scope) -> Self {
        let mut new = Enumerator {
            run,
            scope,
            passes: VecDeque::new(),
            passes_done: 0,
            prefix: None,
            losses: Box::new(std::iter::empty()),
            unsynced_max: 0,
            depth: 0,
        };
        new.plan(&[Family::NothingOrAll], None);
        if new.scope.crash == CrashKind::Power {
            new.plan(&[Family::One, Family::Torn, Family::Two], None);
        }
        new.plan(&[Family::NothingOrAll], Some(&(0..0)));
        new
    }

    /// The enumerator with the lowest goes first. It is 0 while classes are left, and `None` at the end.
    pub(super) fn rank(&self) -> Option<usize> {
        self.passes.front().map(|pass| if pass.depths.is_none() { 0 } else { self.passes_done })
    }

    /// Does a bounded amount of work, which may yield a crash. `classes`: those that have had one.
    pub(super) fn step(&mut self, run: &mut Run<'_>, classes: &mut HashSet<u64>) -> Option<Crash> {
        let Some((loss, class)) = self.losses.next() else {
            self.advance(run);
            return None;
        };
        let pass = self.passes.front()?;
        let disk = if loss == Loss::NOTHING { DiskModel::default() } else { pass.disk };
        let is_wanted = self.scope.shard.is_none_or(|shard| shard.has(class))
            && (pass.depths.is_some()
                || classes.insert(combine([class, disk as u64, self.run.min(1) as u64])));
        is_wanted.then_some(Crash { run: self.run, moment: Moment::last_with(self.prefix?), disk, loss })
    }

    fn plan(&mut self, families: &[Family], depths: Option<&Range<usize>>) {
        for &family in families {
            self.passes.extend(self.scope.disks.iter().map(|&disk| Pass {
                family,
                disk,
                depths: depths.cloned(),
            }));
        }
    }

    /// Goes to the next prefix, or ends the pass.
    fn advance(&mut self, run: &mut Run<'_>) {
        let Some(pass) = self.passes.front() else { return };
        let calls = run.shapes.len();
        let stride = if pass.depths.is_some() { STRIDE } else { 1 };
        self.prefix = match self.prefix {
            None => Some(0),
            Some(prefix) if prefix + stride <= calls => Some(prefix + stride),
            Some(prefix) => Some(prefix % stride + 1).filter(|start| *start < stride && *start <= calls),
        };
        match self.prefix {
            Some(prefix) if pass.family == Family::NothingOrAll => {
                self.losses = nothing_or_all(run, prefix, self.scope.crash);
            }
            Some(prefix) => {
                let unsynced = unsynced_calls(&run.changes(pass.disk, prefix));
                self.unsynced_max = self.unsynced_max.max(unsynced.len());
                self.losses = partial(run, prefix, pass, &unsynced);
            }
            None => {
                self.passes.pop_front();
                self.passes_done += 1;
                if self.passes.is_empty() && self.depth < self.unsynced_max {
                    let depths = self.depth..self.depth.max(1) * DEEPENING;
                    self.plan(&[Family::One, Family::Torn, Family::Two], Some(&depths));
                    self.depth = depths.end;
                }
            }
        }
    }
}

/// Their classes are told apart by the calls around the crash, and by whether something was just acknowledged.
fn nothing_or_all(run: &Run<'_>, prefix: usize, crash: CrashKind) -> Classified {
    let around = &run.shapes[prefix.saturating_sub(2)..run.shapes.len().min(prefix + 1)];
    let place = combine(around.iter().copied().chain([run.acknowledges_after(prefix).into()]));
    let all = (crash == CrashKind::Power).then(|| (Loss::Unsynced, combine([place])));
    Box::new([(Loss::NOTHING, place)].into_iter().chain(all))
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
