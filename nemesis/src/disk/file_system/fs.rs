//! Passes the kernel's calls to a [`Core`], after applying probes and rules.
//!
//! Deliberately not implemented, so that the kernel falls back to its defaults: locks (it keeps them itself, which is
//! correct while only one kernel uses the disk), flush, seeking for holes, and copying ranges. Extended attributes cost
//! a call for each write, so only a disk with a layer or in a crash test has them.
//!
//! The kernel caches what it reads, so its cache is invalidated when rules start or stop to affect reads.
//!
//! The kernel's write-back of a mapped page is never refused. It also happens at each exit, which loses no such page on a
//! real disk, and the kernel would keep the error for the node's next process. The file's next sync fails instead.

mod calls;

use std::cell::LazyCell;
use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, OnceLock};

use fuser::{
    FopenFlags, INodeNo, ReplyAttr, ReplyCreate, ReplyData, ReplyDirectory, ReplyEmpty, ReplyEntry,
    ReplyOpen, ReplyStatfs, ReplyWrite, ReplyXattr, Request,
};
use nix::errno::Errno;

use super::Call;
use super::attributes::Ids;
use super::core::Core;
use super::doom::is_doomed;
use super::layer::is_init;
use super::probe::{Arrival, Interference, Probe};
use super::recording::note_caller;
use super::rules::{CallEffect, PendingCall, Rules};
use ordeal_os::mutex::lock;

/// The maximum number of delayed calls with threads of their own; further ones delay other calls.
const LATE_MAX: usize = 256;

/// Carries out a call that has waited.
type LateCall = Box<dyn FnOnce(&Core, &CallEffect) + Send>;

/// The rules and probes of a disk. They outlive mounts.
#[derive(Debug, Default)]
pub(super) struct Hazards {
    pub(super) rules: Rules,
    pub(super) probes: Mutex<Vec<Arc<Probe>>>,
    /// Whether a file was written since this was last cleared.
    pub(super) is_written: AtomicBool,
    /// Why sync(2) and syncfs(2) do not reach the disk.
    pub(super) no_syncs: OnceLock<std::io::Error>,
    /// By inode: the error that a write-back of mapped pages has met, until a sync has reported it.
    pub(super) write_back_errors: Mutex<BTreeMap<u64, Errno>>,
    late: AtomicUsize,
}

/// A disk as FUSE sees it.
#[derive(Debug)]
pub(super) struct Served {
    core: Arc<Core>,
    hazards: Arc<Hazards>,
    ids: Ids,
}

/// A call, for probes and rules.
#[derive(Clone, Copy)]
struct About<'a> {
    call: Call,
    pid: u32,
    ino: INodeNo,
    /// A name in that directory.
    name: Option<&'a OsStr>,
    /// The target of a rename.
    to: Option<(INodeNo, &'a OsStr)>,
    space: Space,
    /// What it reads or writes.
    at: u64,
    bytes: u64,
    /// The handle of a file whose data it writes back.
    syncs: Option<u64>,
    /// Whether it is the kernel's write-back of mapped pages.
    is_mapped: bool,
}

/// Whether a call allocates space.
#[derive(Clone, Copy)]
enum Space {
    None,
    Some,
    /// If this range of the file has none yet.
    For {
        handle: u64,
        at: u64,
        bytes: u64,
    },
}

/// Any kind of reply.
trait Refuse: Send + 'static {
    fn refuse(self, errno: Errno);
}

macro_rules! refuse {
    ($($reply:ty)*) => { $(impl Refuse for $reply {
        fn refuse(self, errno: Errno) {
            self.error(fuser::Errno::from_i32(errno as i32));
        }
    })* };
}
refuse!(ReplyAttr ReplyCreate ReplyData ReplyDirectory ReplyEmpty ReplyEntry ReplyOpen ReplyStatfs ReplyWrite ReplyXattr);

/// Whether a call has met this process's limit on open files, which all disks share.
pub(super) static HAS_RUN_OUT_OF_FILES: AtomicBool = AtomicBool::new(false);

/// Replies with the result or the error.
fn answer<T, R: Refuse>(done: Result<T, Errno>, reply: R, tell: impl FnOnce(R, T)) {
    match done {
        Ok(value) => tell(reply, value),
        Err(errno) => {
            HAS_RUN_OUT_OF_FILES.fetch_or(errno == Errno::EMFILE, Ordering::Relaxed);
            reply.refuse(errno);
        }
    }
}

impl<'a> About<'a> {
    fn file(call: Call, request: &Request, ino: INodeNo) -> Self {
        About {
            call,
            pid: request.pid(),
            ino,
            name: None,
            to: None,
            space: Space::None,
            at: 0,
            bytes: 0,
            syncs: None,
            is_mapped: false,
        }
    }

    fn named(call: Call, request: &Request, directory: INodeNo, name: &'a OsStr) -> Self {
        About { name: Some(name), ..About::file(call, request, directory) }
    }

    fn taking(self, space: Space) -> Self {
        About { space, ..self }
    }
}

impl Served {
    pub(super) fn new(core: Arc<Core>, hazards: Arc<Hazards>) -> Self {
        Served { core, hazards, ids: Ids::here() }
    }

    /// Whether Ordeal itself makes a call, which then neither counts nor fails.
    fn is_own(&self, pid: u32) -> bool {
        self.core.layer().is_some() && is_init(pid)
    }

    /// The core, for a call about extended attributes. After the error, the kernel does not ask again.
    fn extended(&self) -> Result<&Core, Errno> {
        let is_wanted = self.core.layer().is_some() || self.core.setup.probe.is_some();
        is_wanted.then_some(&*self.core).ok_or(Errno::ENOSYS)
    }

    fn is_full(&self) -> bool {
        let setup = &self.core.setup;
        self.hazards.rules.full() || setup.probe.as_ref().is_some_and(|probe| probe.is_full(setup.number))
    }

    /// Whether a rule or a probe is about this kind of call.
    fn is_watched(&self, call: Call) -> bool {
        self.hazards.rules.watch(call) || lock(&self.hazards.probes).iter().any(|probe| probe.watches(call))
    }

    /// Shows a call to the probes that watch its kind, until one of them interferes.
    fn show_to_probes(&self, about: About<'_>, pending: &PendingCall<'_>) -> Option<Interference> {
        let setup = &self.core.setup;
        let arrival = Arrival {
            disk: setup.number,
            call: about.call,
            names: pending.names,
            path: setup.shown(&pending.names[0]),
            range: about.at..about.at + about.bytes,
            needs_space: pending.needs_space,
            thread: about.pid,
            is_mapped: about.is_mapped,
        };
        // A probe may block, so the list must not stay locked.
        let probes = lock(&self.hazards.probes).clone();
        probes.iter().filter(|probe| probe.watches(about.call)).find_map(|probe| probe.meet(&arrival))
    }

    /// Applies probes and rules, then calls `act`. A delayed call gets a thread of its own, so that it doesn't delay
    /// others.
    fn serve<R: Refuse>(
        &self,
        about: About<'_>,
        reply: R,
        act: impl FnOnce(&Core, &CallEffect, R) + Send + 'static,
    ) {
        match self.effect_on(about) {
            Some(effect) => self.execute(about, effect, reply, act),
            None => reply.refuse(Errno::EIO),
        }
    }

    /// What probes and rules do to a call; `None` if its caller was killed, so that it must have no effect.
    fn effect_on(&self, about: About<'_>) -> Option<CallEffect> {
        if let Some(effect) = self.hazards.rules.effect_on_witness(about.pid) {
            return Some(effect);
        }
        note_caller(about.pid);
        let unreported = about.syncs.and_then(|_| lock(&self.hazards.write_back_errors).remove(&about.ino.0));
        if unreported.is_some() || !self.is_watched(about.call) || self.is_own(about.pid) {
            return Some(CallEffect { error: unreported, ..CallEffect::default() });
        }
        let name = |ino: INodeNo, child: Option<&OsStr>| self.core.live_name(ino.0, child.map(Path::new));
        let mut names: Vec<PathBuf> = vec![name(about.ino, about.name)];
        names.extend(about.to.map(|(directory, to)| name(directory, Some(to))));
        let needs_space = LazyCell::new(|| match about.space {
            Space::None => false,
            Space::Some => true,
            Space::For { handle, at, bytes } => self.core.needs_space(handle, at, bytes),
        });
        let pending = PendingCall { call: about.call, names: &names, needs_space: &|| *needs_space };
        let effect = match self.show_to_probes(about, &pending) {
            Some(Interference::Killed) if about.is_mapped => CallEffect::default(),
            Some(Interference::Killed) => return None,
            Some(Interference::Error(errno)) => CallEffect { error: Some(errno), ..CallEffect::default() },
            Some(Interference::ShortWrite(bytes)) => {
                CallEffect { stored_bytes: Some(bytes), ..CallEffect::default() }
            }
            None => self.hazards.rules.apply(&pending),
        };
        Some(effect)
    }

    fn execute<R: Refuse>(
        &self,
        about: About<'_>,
        mut effect: CallEffect,
        reply: R,
        act: impl FnOnce(&Core, &CallEffect, R) + Send + 'static,
    ) {
        let About { call, syncs, pid, ino, is_mapped, .. } = about;
        if let Some(errno) = effect.error.take_if(|_| is_mapped) {
            lock(&self.hazards.write_back_errors).insert(ino.0, errno);
        }
        let act = move |core: &Core, effect: &CallEffect| match effect.error {
            Some(errno) => {
                if let Some(handle) = syncs {
                    core.fail_sync(handle, pid);
                }
                reply.refuse(errno);
            }
            // Its delay has ended early. If it completed, a slow sync could never be lost with the power.
            None if call == Call::Fsync && !effect.waits.is_empty() && is_doomed(pid) => {
                reply.refuse(Errno::EIO);
            }
            None => act(core, effect, reply),
        };
        if effect.waits.is_empty() {
            act(&self.core, &effect);
        } else {
            self.later(pid, effect, Box::new(act));
        }
    }

    fn later(&self, pid: u32, effect: CallEffect, act: LateCall) {
        let (core, hazards) = (Arc::clone(&self.core), Arc::clone(&self.hazards));
        let late = move || {
            hazards.rules.wait(&effect.waits, pid);
            act(&core, &effect);
            hazards.late.fetch_sub(1, Ordering::Relaxed);
        };
        if self.hazards.late.fetch_add(1, Ordering::Relaxed) >= LATE_MAX {
            return late();
        }
        // If no thread can be started, the call waits here, and delays others.
        let shared = Arc::new(Mutex::new(Some(late)));
        let taken = Arc::clone(&shared);
        let take = move || take(&taken).map_or((), |late| late());
        if std::thread::Builder::new().name("disk-late".to_owned()).spawn(take).is_err()
            && let Some(late) = self::take(&shared)
        {
            late();
        }
    }

    /// The kernel may use its cache of a file when it is opened again, unless rules affect reads.
    fn opened_flags(&self) -> FopenFlags {
        if self.hazards.rules.any_touch_reads() { FopenFlags::empty() } else { FopenFlags::FOPEN_KEEP_CACHE }
    }
}

fn take<T>(shared: &Mutex<Option<T>>) -> Option<T> {
    lock(shared).take()
}
