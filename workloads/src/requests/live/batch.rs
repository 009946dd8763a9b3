//! What is done with each key, and the batches in which keys are worked on.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use ordeal_core::Interruption;

use super::session::Session;
use super::timing::Aim;
use crate::requests::judge::evidence::Placement;
use crate::requests::trial::{Purpose, RequestStep, Role, Sequence, Trials};

/// How long some keys rest between two writes. That is enough for most servers to restart.
const REST: Duration = Duration::from_secs(5);

/// What a key does next. A number is the place of a node.
#[derive(Clone, Copy)]
pub(super) enum Action {
    Send(usize, Role, RequestStep),
    Race(usize, [RequestStep; 2], Aim),
    Interrupt(usize, RequestStep, Interruption),
    Wait(Duration),
}

/// The rest of what is done with one key.
pub(super) struct Job {
    pub(super) key: String,
    pub(super) purpose: Purpose,
    pub(super) actions: VecDeque<Action>,
    /// The number of its requests in progress.
    pub(super) open: usize,
    pub(super) ready: Instant,
}

impl Job {
    pub(super) fn new(key: String, purpose: Purpose, actions: impl IntoIterator<Item = Action>) -> Self {
        Job { key, purpose, actions: actions.into_iter().collect(), open: 0, ready: Instant::now() }
    }

    /// Sends a sequence on a fresh key, one request after the other, and all to one node.
    pub(super) fn in_order(session: &Session, purpose: Purpose, sequence: &Sequence, place: usize) -> Self {
        let lead = leading(&sequence.lead, place);
        let writes = sequence.writes.iter().map(|&step| Action::Send(place, Role::Write, step));
        // A second read shows what changes with each one, such as a count of views.
        let rounds = if sequence.writes.is_empty() { 2 } else { 1 };
        let reads = (0..rounds).flat_map(|_| reads(session, place, Role::Early));
        Job::new(session.fresh_key(), purpose, lead.chain(writes).chain(reads))
    }

    pub(super) fn after(mut self, pause: Duration) -> Self {
        self.actions.push_front(Action::Wait(pause));
        self
    }

    /// Waits before the first request of this kind.
    pub(super) fn waiting(mut self, time: Duration, is_meant: impl Fn(Role, RequestStep) -> bool) -> Self {
        let is_next = |it: &Action| matches!(*it, Action::Send(_, role, step) if is_meant(role, step));
        if let Some(at) = self.actions.iter().position(is_next) {
            self.actions.insert(at, Action::Wait(time));
        }
        self
    }

    pub(super) fn with_pause(self, aim: Aim) -> Self {
        let Aim::Repeat(Placement { pause, .. }) = aim else { return self };
        self.waiting(pause, |_, step| step.follows_race())
    }

    /// Begins the waits that are due. Returns the place of its next request, if that can be sent now.
    pub(super) fn place_if_ready(&mut self, now: Instant) -> Option<usize> {
        while self.open == 0 && self.ready <= now {
            match *self.actions.front()? {
                Action::Send(place, ..) | Action::Race(place, ..) | Action::Interrupt(place, ..) => {
                    return Some(place);
                }
                Action::Wait(time) => self.ready = now + time,
            }
            self.actions.pop_front();
        }
        None
    }
}

pub(super) fn leading(lead: &[RequestStep], place: usize) -> impl Iterator<Item = Action> {
    lead.iter().flat_map(move |&step| {
        let rest = step.follows_rest().then_some(Action::Wait(REST));
        rest.into_iter().chain([Action::Send(place, Role::Lead, step)])
    })
}

/// All reads of a key at one node.
pub(super) fn reads(session: &Session, place: usize, role: Role) -> impl Iterator<Item = Action> {
    session.reads().iter().map(move |&request| Action::Send(place, role, RequestStep { request, n: 0 }))
}

/// Keys that are worked on together.
pub(super) enum Batch {
    /// Only one request of all these is in progress at any time.
    OneAtATime(Vec<Job>),
    AtOnce(Vec<Job>),
    /// Each of these begins on a fresh key, as soon as a client has nothing else to do.
    Races(Races),
    /// Each of these begins when the one before it is done.
    LoneRaces(Races),
}

/// Races and controls.
pub(super) type Races = Box<dyn Iterator<Item = (Purpose, Sequence, Aim)> + Send>;

/// Chooses each batch when the one before it is done.
pub(super) trait BatchSource: Send {
    /// `Ok(None)` after the last one.
    fn next(&mut self, trials: &Trials) -> Result<Option<Batch>, String>;

    /// Whether the rest of the current batch is given up too.
    fn is_out_of_time(&self) -> bool {
        false
    }

    /// Among the sources of several files, the one with the earliest turn goes on.
    fn turn(&self) -> u8 {
        0
    }
}
