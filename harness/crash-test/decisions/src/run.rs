//! A recorded run, with access to any of its moments.

use std::collections::{BTreeMap, HashSet};
use std::rc::Rc;

use ordeal_core::DiskModel;
use ordeal_nemesis::disk::{Changes, FileCall, Losses, Recording, Replay, Verb};

use crate::crash::{Crash, CrashState, Loss, Moment, StateId, Tear};
use crate::losses::resolve;
use crate::shape::shape;

/// A replay only goes forwards, so it is copied at this many places.
const CHECKPOINTS: usize = 16;

pub(crate) struct RecordedRun<'a> {
    pub(crate) recording: &'a Recording,
    /// The shape of each call.
    pub(crate) shapes: Vec<u64>,
    /// What was acknowledged at the start, before each call, and at the end.
    acknowledged: Vec<u64>,
    cursors: BTreeMap<DiskModel, Cursor<'a>>,
}

/// A replay by the rules of one disk, which can be moved to any prefix.
struct Cursor<'a> {
    checkpoints: Vec<Replay<'a>>,
    replay: Replay<'a>,
    /// What can be lost at the prefix of the replay, once that is computed.
    changes: Option<Rc<Changes>>,
}

impl<'a> RecordedRun<'a> {
    pub(crate) fn new(recording: &'a Recording, acknowledged: Vec<u64>) -> Self {
        let shapes = recording.calls.iter().map(shape).collect();
        RecordedRun { recording, shapes, acknowledged, cursors: BTreeMap::new() }
    }

    pub(crate) fn acknowledged(&self, moment: Moment) -> u64 {
        self.acknowledged[moment.calls() + usize::from(moment.is_last())]
    }

    /// Whether something was acknowledged between this many calls and the next.
    pub(crate) fn acknowledges_after(&self, calls: usize) -> bool {
        self.acknowledged[calls] != self.acknowledged[calls + 1]
    }

    /// What can be lost after this many calls.
    pub(crate) fn changes(&mut self, disk: DiskModel, calls: usize) -> Rc<Changes> {
        let Cursor { replay, changes, .. } = self.seek(disk, calls);
        Rc::clone(changes.get_or_insert_with(|| Rc::new(replay.changes())))
    }

    pub(crate) fn losses(&mut self, crash: &Crash) -> Losses {
        if crash.loss == Loss::NOTHING {
            return Losses::default();
        }
        resolve(&crash.loss, &self.changes(crash.disk, crash.moment.calls()))
    }

    pub(crate) fn state(&mut self, crash: Crash) -> CrashState {
        let losses = self.losses(&crash);
        let files = self.seek(crash.disk, crash.moment.calls()).replay.files(&losses);
        let acknowledged = self.acknowledged(crash.moment);
        CrashState { id: StateId::of(&files, acknowledged), crash, files, acknowledged }
    }

    /// A power loss that only undoes the last calls leaves the state of an earlier kill. Returns that kill.
    pub(crate) fn equal_kill(&mut self, crash: &Crash) -> Option<Crash> {
        let first_lost = *self.losses(crash).calls().first()?;
        let kill = Crash { run: crash.run, ..Crash::kill(Moment::last_with(first_lost)) };
        let is_equal = self.state(kill.clone()).id == self.state(crash.clone()).id;
        is_equal.then_some(kill)
    }

    /// Whether a kill can do this. It loses nothing, but it can end its last write between two pages.
    pub(crate) fn is_kill(&self, crash: &Crash) -> bool {
        let Loss::Torn { call, tear: Tear::Cut, .. } = crash.loss else { return crash.loss == Loss::NOTHING };
        crash.disk == DiskModel::Ext4
            && crash.moment == Moment::first_with(call + 1)
            && matches!(self.recording.calls[call].call, FileCall::Write { is_mapped: false, .. })
    }

    /// Whether memory may hold stores to a mapped file at this moment, which only a later call writes back.
    pub(crate) fn may_hide_stores(&self, moment: Moment) -> bool {
        let mut created_later = HashSet::new();
        for recorded in &self.recording.calls[moment.calls()..] {
            match &recorded.call {
                FileCall::Names(names) if names.verb == Verb::Create => {
                    created_later.insert((recorded.disk, names.file));
                }
                FileCall::Write { file, is_mapped: true, .. }
                    if !created_later.contains(&(recorded.disk, *file)) =>
                {
                    return true;
                }
                _ => {}
            }
        }
        false
    }

    /// Moves the cursor of a disk to this prefix, and leaves checkpoints on its way.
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
        let is_on_the_way = (nearest.prefix()..=calls).contains(&cursor.replay.prefix());
        if !is_on_the_way {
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
