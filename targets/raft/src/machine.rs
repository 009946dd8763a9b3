//! The replicated machine: applies commands in log order, deduplicates requests, saves snapshots.
//!
//! Invariants:
//! - the state depends only on the log: the same entries give the same state on every node;
//! - a repeated request id gets the first answer; an id is forgotten [`REMEMBERED`] commands later, counted in the log,
//!   so that all nodes forget the same ones;
//! - a snapshot file is complete or absent (written under another name, synced, renamed), and has a checksum.

use std::any::Any;
use std::collections::{HashMap, VecDeque};
use std::fmt::Display;
use std::fs::File;
use std::io::{self, Cursor, Write};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};

use openraft::storage::RaftStateMachine;
use openraft::{EntryPayload, OptionalSend, RaftSnapshotBuilder};
use ordeal_kit::locked;
use serde::de::DeserializeOwned;
use serde::ser::Error as _;
use serde::{Deserialize, Serialize, Serializer};
use serde_json::Value;
use serde_json::value::RawValue;
use tokio::sync::watch;

use crate::defects::Defects;
use crate::types::{
    Applied, Entry, LogId, Position, Snapshot, SnapshotMeta, StorageError, StoredMembership, Types,
};

/// The number of request ids that are remembered: clients stop retrying long before.
pub const REMEMBERED: usize = 100_000;

/// A deterministic state machine: it must use no clock, no randomness and no I/O. If it needs the time or a random
/// number, the proposer puts that into the command.
///
/// State, commands and answers are stored as JSON, so the keys of maps must be strings or numbers.
pub trait Machine: Clone + Default + Serialize + DeserializeOwned + Send + Sync + 'static {
    /// The commands.
    type Command: Serialize + DeserializeOwned + Send + Sync + Clone + 'static;
    /// The answers to commands.
    type Answer: Serialize + DeserializeOwned + Send + 'static;

    /// Applies the command at this log position.
    fn apply(&mut self, at: Position, command: Self::Command) -> Self::Answer;
}

/// A [`Machine`] of any type, with state, commands and answers as JSON, so that openraft and the replica are compiled
/// once and not for every machine.
pub(crate) trait AnyMachine: Any + Send + Sync {
    /// Applies a command.
    fn apply_json(&mut self, at: Position, command: &Value) -> serde_json::Result<Value>;

    /// Serialises the state.
    fn save(&self) -> serde_json::Result<Box<RawValue>>;

    /// A copy.
    fn copy(&self) -> Box<dyn AnyMachine>;
}

impl<M: Machine> AnyMachine for M {
    fn apply_json(&mut self, at: Position, command: &Value) -> serde_json::Result<Value> {
        let command = M::Command::deserialize(command)?;
        Ok(serde_json::to_value(self.apply(at, command)).unwrap_or(Value::Null))
    }

    fn save(&self) -> serde_json::Result<Box<RawValue>> {
        serde_json::value::to_raw_value(self)
    }

    fn copy(&self) -> Box<dyn AnyMachine> {
        Box::new(self.clone())
    }
}

/// Constructors of a type of machine.
#[derive(Clone, Copy)]
pub(crate) struct MachineType {
    /// The initial state.
    new: fn() -> Box<dyn AnyMachine>,
    /// A state saved by [`AnyMachine::save`].
    load: fn(&RawValue) -> serde_json::Result<Box<dyn AnyMachine>>,
}

impl MachineType {
    pub(crate) fn of<M: Machine>() -> Self {
        MachineType {
            new: || Box::new(M::default()),
            load: |saved| Ok(Box::new(serde_json::from_slice::<M>(saved.get().as_bytes())?)),
        }
    }
}

impl Clone for Box<dyn AnyMachine> {
    fn clone(&self) -> Self {
        (**self).copy()
    }
}

impl Serialize for dyn AnyMachine {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.save().map_err(S::Error::custom)?.serialize(serializer)
    }
}

/// A machine with its log position and the answers to recent requests. In a snapshot, the machine is JSON.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Replica<M = Box<dyn AnyMachine>> {
    pub(crate) machine: M,
    pub(crate) applied: Option<LogId>,
    membership: StoredMembership,
    answers: HashMap<String, Applied>,
    /// The request ids, oldest first.
    requests: VecDeque<String>,
}

impl Replica {
    /// A replica before the first entry.
    fn new(machine: Box<dyn AnyMachine>) -> Self {
        Replica {
            machine,
            applied: None,
            membership: StoredMembership::default(),
            answers: HashMap::new(),
            requests: VecDeque::new(),
        }
    }

    /// Reads a replica from a snapshot.
    fn load(machine_type: MachineType, bytes: &[u8]) -> serde_json::Result<Replica> {
        let saved: Replica<Box<RawValue>> = serde_json::from_slice(bytes)?;
        let Replica { machine, applied, membership, answers, requests } = saved;
        Ok(Replica { machine: (machine_type.load)(&machine)?, applied, membership, answers, requests })
    }

    /// The answer to a request that has already taken effect.
    pub(crate) fn answered(&self, request: &str) -> Option<&Applied> {
        self.answers.get(request)
    }

    fn apply(&mut self, entry: &Entry, defects: Defects) -> Applied {
        self.applied = Some(entry.log_id);
        match &entry.payload {
            EntryPayload::Blank => Applied::default(),
            EntryPayload::Membership(membership) => {
                self.membership = StoredMembership::new(Some(entry.log_id), membership.clone());
                Applied::default()
            }
            EntryPayload::Normal(envelope) => {
                let seen = self.answers.get(&envelope.request).filter(|_| !defects.no_dedupe);
                if let Some(first) = seen {
                    return first.clone();
                }
                let applied = self.command(entry.log_id.into(), &envelope.command);
                self.remember(&envelope.request, &applied);
                applied
            }
        }
    }

    /// Applies a command without deduplication.
    pub(crate) fn command(&mut self, at: Position, command: &Value) -> Applied {
        let answer = match self.machine.apply_json(at, command) {
            Ok(answer) => answer,
            // Another version of this program wrote the command. The answer is null on every node.
            Err(e) => {
                tracing::error!(index = at.index, %e, "cannot parse a command in the log");
                Value::Null
            }
        };
        Applied { at, answer }
    }

    fn remember(&mut self, request: &str, applied: &Applied) {
        self.answers.insert(request.to_owned(), applied.clone());
        self.requests.push_back(request.to_owned());
        if self.requests.len() > REMEMBERED
            && let Some(oldest) = self.requests.pop_front()
        {
            self.answers.remove(&oldest);
        }
    }
}

/// The last entry covered by the saved snapshot, if there is one; `None` after a snapshot could not be saved.
pub(crate) type Covered = Option<Option<LogId>>;

/// The state machine storage that openraft uses: the replica and its snapshots. Readers share it.
pub(crate) struct Store {
    machine_type: MachineType,
    replica: Mutex<Replica>,
    applied: watch::Sender<u64>,
    dir: PathBuf,
    /// The last entry covered by the saved snapshot. Locked while a snapshot is saved, because openraft can build one
    /// and receive one at the same time.
    saved: Mutex<Option<LogId>>,
    /// The same value, to be awaited.
    covered: watch::Sender<Covered>,
    defects: Defects,
}

impl Store {
    /// Opens the store in this directory, and loads its snapshot if there is one.
    pub(crate) fn open(dir: &Path, machine_type: MachineType, defects: Defects) -> io::Result<Arc<Store>> {
        std::fs::create_dir_all(dir)?;
        let (replica, saved) = match load(dir)? {
            Some(Saved { meta, replica }) => {
                (Replica::load(machine_type, &replica).map_err(|e| damaged(dir, e))?, meta.last_log_id)
            }
            None => (Replica::new((machine_type.new)()), None),
        };
        let store = Store {
            machine_type,
            replica: Mutex::new(replica),
            applied: watch::Sender::new(0),
            dir: dir.to_owned(),
            saved: Mutex::new(saved),
            covered: watch::Sender::new(Some(saved)),
            defects,
        };
        store.announce();
        Ok(Arc::new(store))
    }

    pub(crate) fn replica(&self) -> MutexGuard<'_, Replica> {
        locked(&self.replica)
    }

    /// The index of the last applied entry; 0 before the first.
    pub(crate) fn applied(&self) -> u64 {
        self.replica().applied.map_or(0, |id| id.index)
    }

    /// Watches the index of the last applied entry.
    pub(crate) fn follow(&self) -> watch::Receiver<u64> {
        self.applied.subscribe()
    }

    /// Saves a snapshot on a blocking thread, unless a newer one exists.
    async fn save(self: &Arc<Self>, snapshot: Saved) -> io::Result<()> {
        let store = Arc::clone(self);
        let saving = tokio::task::spawn_blocking(move || {
            let mut newest = locked(&store.saved);
            if snapshot.meta.last_log_id >= *newest {
                save(&store.dir, &snapshot)?;
                *newest = snapshot.meta.last_log_id;
                store.covered.send_replace(Some(*newest));
            }
            Ok(())
        });
        let saved = saving.await.unwrap_or_else(|e| Err(io::Error::other(e)));
        saved.inspect_err(|_| self.not_saved())
    }

    /// Reports that a snapshot cannot be saved, so that nobody waits for it.
    fn not_saved(&self) {
        self.covered.send_replace(None);
    }

    /// The last entry covered by the saved snapshot. Blocks while one is being saved.
    pub(crate) fn saved(&self) -> Option<LogId> {
        *locked(&self.saved)
    }

    /// Watches what the saved snapshot covers.
    pub(crate) fn covered(&self) -> watch::Receiver<Covered> {
        self.covered.subscribe()
    }

    fn announce(&self) {
        self.applied.send_replace(self.applied());
    }
}

/// A snapshot file: a checksum of the rest, the length of the metadata, the metadata as JSON, the replica as JSON.
struct Saved {
    meta: SnapshotMeta,
    replica: Vec<u8>,
}

const SNAPSHOT: &str = "snapshot";

/// Adds the snapshot's path to an error.
fn in_file(dir: &Path, kind: io::ErrorKind, why: impl Display) -> io::Error {
    io::Error::new(kind, format!("{}: {why}", dir.join(SNAPSHOT).display()))
}

fn damaged(dir: &Path, why: impl Display) -> io::Error {
    in_file(dir, io::ErrorKind::InvalidData, format!("the snapshot is damaged: {why}"))
}

fn load(dir: &Path) -> io::Result<Option<Saved>> {
    let bytes = match std::fs::read(dir.join(SNAPSHOT)) {
        Ok(bytes) => bytes,
        Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(e) => return Err(in_file(dir, e.kind(), e)),
    };
    let parts = || {
        let (sum, rest) = bytes.split_first_chunk::<4>()?;
        let (length, parts) = rest.split_first_chunk::<4>()?;
        let whole = u32::from_le_bytes(*sum) == crc32fast::hash(rest);
        parts.split_at_checked(u32::from_le_bytes(*length) as usize).filter(|_| whole)
    };
    let (meta, replica) = parts().ok_or_else(|| damaged(dir, "its checksum is wrong"))?;
    let meta = serde_json::from_slice(meta).map_err(|e| damaged(dir, e))?;
    Ok(Some(Saved { meta, replica: replica.to_vec() }))
}

fn save(dir: &Path, saved: &Saved) -> io::Result<()> {
    let meta = serde_json::to_vec(&saved.meta)?;
    let bytes = [&(meta.len() as u32).to_le_bytes(), &*meta, &saved.replica].concat();
    let fresh = dir.join("snapshot.new");
    let mut file = File::create(&fresh)?;
    file.write_all(&crc32fast::hash(&bytes).to_le_bytes())?;
    file.write_all(&bytes)?;
    file.sync_all()?;
    std::fs::rename(&fresh, dir.join(SNAPSHOT))?;
    File::open(dir)?.sync_all()
}

fn failed(e: &io::Error) -> StorageError {
    openraft::StorageIOError::write_snapshot(None, e).into()
}

impl RaftSnapshotBuilder<Types> for Arc<Store> {
    async fn build_snapshot(&mut self) -> Result<Snapshot, StorageError> {
        let (bytes, meta) = {
            let replica = self.replica();
            let position = replica.applied.map_or(0, |id| id.index);
            let meta = SnapshotMeta {
                last_log_id: replica.applied,
                last_membership: replica.membership.clone(),
                snapshot_id: format!("{position}"),
            };
            (serde_json::to_vec(&*replica), meta)
        };
        let bytes = bytes.map_err(|e| failed(&e.into()))?;
        let saved = Saved { meta: meta.clone(), replica: bytes.clone() };
        self.save(saved).await.map_err(|e| failed(&e))?;
        Ok(Snapshot { meta, snapshot: Box::new(Cursor::new(bytes)) })
    }
}

impl RaftStateMachine<Types> for Arc<Store> {
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), StorageError> {
        let replica = self.replica();
        Ok((replica.applied, replica.membership.clone()))
    }

    async fn apply<I>(&mut self, entries: I) -> Result<Vec<Applied>, StorageError>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let mut entries: Vec<Entry> = entries.into_iter().collect();
        if self.defects.out_of_order {
            entries.reverse();
        }
        let mut answers: Vec<Applied> = {
            let mut replica = self.replica();
            entries.iter().map(|entry| replica.apply(entry, self.defects)).collect()
        };
        if self.defects.out_of_order {
            answers.reverse();
            let last = entries.first().map(|entry| entry.log_id);
            self.replica().applied = last;
        }
        self.announce();
        Ok(answers)
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    async fn begin_receiving_snapshot(&mut self) -> Result<Box<Cursor<Vec<u8>>>, StorageError> {
        Ok(Box::default())
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        snapshot: Box<Cursor<Vec<u8>>>,
    ) -> Result<(), StorageError> {
        let bytes = snapshot.into_inner();
        let replica = Replica::load(self.machine_type, &bytes).inspect_err(|_| self.not_saved());
        let replica = replica.map_err(|e| failed(&e.into()))?;
        let saved = Saved { meta: meta.clone(), replica: bytes };
        self.save(saved).await.map_err(|e| failed(&e))?;
        *self.replica() = replica;
        self.announce();
        tracing::info!(index = meta.last_log_id.map(|id| id.index), "caught up from the leader's snapshot");
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot>, StorageError> {
        let saved = load(&self.dir).map_err(|e| failed(&e))?;
        Ok(saved.map(|saved| Snapshot { meta: saved.meta, snapshot: Box::new(Cursor::new(saved.replica)) }))
    }
}
