//! What the cluster knows about one node.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use ordeal_core::{Container, ExitReason};
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::signs::Signs;
use crate::listening::OpenPorts;

pub(super) struct Node {
    pub(super) state: Mutex<State>,
    /// Held while the node is being started, because two faults may start it at once.
    pub(super) starting: tokio::sync::Mutex<()>,
    pub(super) ports: tokio::sync::Mutex<OpenPorts>,
    /// The process id of the node's init process; `None` while the node is down.
    pub(super) init: watch::Sender<Option<i32>>,
}

#[derive(Default)]
pub(super) struct State {
    /// How often it was started on its data.
    pub(super) starts: u64,
    pub(super) death_expected: bool,
    /// Its next exit is no violation, but its restart policy applies.
    pub(super) exit_tolerated: bool,
    /// Every later exit is expected, too.
    pub(super) exits_expected: bool,
    /// Whether a fault has denied it a resource. A full disk in its log may then be that fault, not the machine.
    pub(super) was_starved: bool,
    /// How its process ended the last time.
    pub(super) last_exit: Option<ExitReason>,
    /// Whether it was making progress when a start was given up.
    pub(super) was_slow_to_start: bool,
    /// How often it has ended by itself and stayed down.
    pub(super) crashes: u64,
    /// Whether its restart policy will start it again.
    pub(super) restart_due: bool,
    /// The pause before the last such restart.
    pub(super) restart_pause: Duration,
    pub(super) container: Option<Arc<StartedContainer>>,
    /// What its first start has shown; `None` until then, and if that is not watched.
    pub(super) signs: Option<Signs>,
    pub(super) job: Option<Job>,
    /// The tasks that look for a sign that its first start has lacked.
    pub(super) watchers: JoinSet<()>,
    /// A folder of the harness that it has replaced with a link. Its files are gone, so it must not start again.
    pub(super) planted: Option<String>,
}

/// The container in which a node was last started.
pub(super) struct StartedContainer {
    pub(super) container: Container,
    pub(super) version: Option<String>,
    pub(super) at: Instant,
}

/// What a node has turned out to be during its first start.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Job {
    /// On a fresh stack, it is waited for again.
    Once,
    /// Its restart policy runs it again and again.
    Repeated,
}
