//! A recorded run, with access to any of its moments.

use std::collections::{BTreeMap, HashSet};
use std::rc::Rc;

use ordeal_core::internal::DiskModel;
use ordeal_nemesis::internal::disk::{Changes, FileCall, Losses, Recording, Replay, Verb};

use super::crash::{Crash, Loss, Moment, State, StateId, Tear};
use super::losses::resolve;
use super::shape::shape;

/// A replay only goes forwards, so it is copied at this many places.
const CHECKPOINTS: usize = 16;

pub(super) struct Run<'a> {
    pub(super) recording: &'a Recording,
    /// By call.
    pub(super) shapes: Vec<u64>,
    /// What was acknowledged at the start, before each call, and at the end.
    acknowledged: Vec<u64>,
    cursors: BTreeMap<DiskModel, Cursor<'a>>,
}

struct Cursor<'a> {
    checkpoints: Vec<Replay<'a>>,
    replay: Replay<'a>,
    changes: Option<Rc<Changes>>,
}

impl<'a> Run<'a> {
    pub(super) fn new(recording: &'a Recording, acknowledged: Vec<u64>) -> Self {
        let shapes = recording.calls.iter().map(shape).collect();
        Run { recording, shapes, acknowledged, cursors: BTreeMap::new() }
    }

    pub(super) fn acknowledged(&self, moment: Moment) -> u64 {
        self.acknowledged[moment.calls() + usize::from(moment.is_last())]
    }

    /// Whether something was acknowledged between so many calls and the next.
    pub(super) fn acknowledges_after(&self, calls: usize) -> bool {
        self.acknowledged[calls] != self.acknowledged[calls + 1]
    }

    /// What can be lost after so many calls.
    pub(super) fn changes(&mut self, disk: DiskModel, calls: usize) -> Rc<Changes> {
        let Cursor { replay, changes, .. } = self.seek(disk, calls);
        Rc::clone(changes.get_or_insert_with(|| Rc::new(replay.changes())))
    }

    pub(super) fn losses(&mut self, crash: &Crash) -> Losses {
        match crash.loss == Loss::NOTHING {
            true => Losses::default(),
            false => resolve(&crash.loss, &self.changes(crash.disk, crash.moment.calls())),
        }
    }

    pub(super) fn state(&mut self, crash: Crash) -> State {
        let losses = self.losses(&crash);
        let files = self.seek(crash.disk, crash.moment.calls()).replay.files(&losses);
        let acknowledged = self.acknowledged(crash.moment);
        State { id: StateId::of(&files, acknowledged), crash, files, acknowledged }
    }

    /// A power loss that only undoes the last calls leaves the state of an earlier kill. Returns that kill.
    pub(super) fn equal_kill(&mut self, crash: &Crash) -> Option<Crash> {
        let first_lost = *self.losses(crash).calls().first()?;
        let kill = Crash { run: crash.run, ..Crash::kill(Moment::last_with(first_lost)) };
        (self.state(kill.clone()).id == self.state(crash.clone()).id).then_some(kill)
    }

    /// Whether a kill can do this. It loses nothing, but it ends a write between two pages.
    pub(super) fn is_kill(&self, crash: &Crash) -> bool {
        let Loss::Torn { call, tear: Tear::Cut, .. } = crash.loss else { return crash.loss == Loss::NOTHING };
        crash.disk == DiskModel::Ext4
            && crash.moment == Moment::first_with(call + 1)
            && matches!(self.recording.calls[call].call, FileCall::Write { is_mapped: false, .. })
    }

    /// Whether memory may hold stores to a mapped file at this moment, which only a later call writes back.
    pub(super) fn may_hide_stores(&self, moment: Moment) -> bool {
        let mut created_later = HashSet::new();
        self.recording.calls[moment.calls()..].iter().any(|recorded| match &recorded.call {
            FileCall::Names(names) if names.verb == Verb::Create => {
                created_later.insert((recorded.disk, names.file));
                false
            }
            FileCall::Write { file, is_mapped: true, .. } => !created_later.contains(&(recorded.disk, *file)),
            _ => false,
        })
    }

    fn seek(&mut self, disk: DiskModel, calls: usize) -> &mut Cursor<'a> {
        let interval = self.shapes.len() / CHECKPOINTS + 1;
        let cursor = self.cursors.entry(disk).or_insert_with(|| {
            let replay = Replay::new(self.recording, disk);
            Cursor { checkpoints: vec![replay.clone()], replay, changes: None }
        });
        if cursor.replay.prefix() == calls {
            return cursor;
        }
        let nearest = &cursor.checkpoints[(calls / interval).min(cursor.checkpoints.len() - 1)];
        if !(nearest.prefix()..=calls).contains(&cursor.replay.prefix()) {
            cursor.replay = nearest.clone();
        }
        for checkpoint in cursor.checkpoints.len()..=calls / interval {
            cursor.replay.advance_to(checkpoint * interval);
            cursor.checkpoints.push(cursor.replay.clone());
        }
        cursor.replay.advance_to(calls);
        cursor.changes = None;
        cursor
    }
}
