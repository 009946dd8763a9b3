//! Where two workers meet for a race. A race uses the run's own clients, so it never exceeds their number.
//!
//! Only workers that have written take part, because the others must stay free to read while writes hang.
//!
//! The second write is given, or else the other worker draws it. Until then, the generator is asked to keep to its key.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use ordeal_core::{Ask, Op, Race, RaceOffset};
use ordeal_os::mutex;
use tokio::sync::{Notify, oneshot};
use tokio::time::{Instant, timeout};

/// A worker waits for the other one for this many latencies, within these bounds. A slow system raises the upper one.
const WAIT_LATENCIES: u32 = 4;
const WAIT_MIN: Duration = Duration::from_millis(20);
const WAIT_MAX: Duration = Duration::from_millis(500);

#[derive(Default)]
pub(super) struct Rendezvous {
    /// The place of each worker that has written, by its thread.
    writers: Mutex<BTreeMap<usize, usize>>,
    /// Each with the places of the workers that may take it.
    invitations: Mutex<Vec<(Vec<usize>, Invitation)>>,
    /// Each worker that waits for a drawn write holds a clone.
    drawing: Arc<()>,
    posted: Notify,
}

/// A request for the second write of a race. That write has ended when this is dropped.
pub(super) struct Invitation {
    /// `None`: the next write that the generator gives to the worker.
    pub(super) write: Option<Op>,
    pub(super) delay: Duration,
    /// In a steered race, it is sent when the sender of this is dropped.
    pub(super) start: Option<oneshot::Receiver<()>>,
    /// It gets the function of the write.
    accepted: Option<oneshot::Sender<String>>,
    _running: oneshot::Sender<()>,
}

impl Invitation {
    /// Whether the first worker is still waiting.
    pub(super) fn is_open(&self) -> bool {
        self.accepted.as_ref().is_some_and(|accepted| !accepted.is_closed())
    }

    /// Releases the first write. Returns false if that has been sent already.
    pub(super) fn accept(&mut self, write: &Op) -> bool {
        self.accepted.take().is_some_and(|accepted| accepted.send(write.f.to_string()).is_ok())
    }
}

/// The worker that sends the second write.
pub(super) struct Rival {
    /// The function of that write.
    pub(super) f: String,
    start: Option<oneshot::Sender<()>>,
    ended: oneshot::Receiver<()>,
    ended_at: Option<Instant>,
    /// How long the jobs of a write may run after it.
    pub(super) settle: Duration,
    wait: Duration,
}

impl Rival {
    /// Lets it send the write of a steered race.
    pub(super) fn start(&mut self) {
        self.start = None;
    }

    /// Whether its write or that one's jobs may be running.
    pub(super) fn is_running(&mut self) -> bool {
        self.ended.try_recv() == Err(oneshot::error::TryRecvError::Empty)
            || self.ended_at.get_or_insert_with(Instant::now).elapsed() < self.settle
    }

    /// Waits until its write has ended, unless that hangs.
    pub(super) async fn finish(self) {
        let _ = timeout(self.wait, self.ended).await;
    }
}

impl Rendezvous {
    pub(super) fn add_writer(&self, ask: Ask) {
        mutex::lock(&self.writers).insert(ask.thread, ask.node);
    }

    /// Whether another worker has written.
    pub(super) fn has_rival(&self, ask: Ask) -> bool {
        mutex::lock(&self.writers).keys().any(|thread| *thread != ask.thread)
    }

    /// The places of the other workers that have written.
    fn rivals(&self, ask: Ask) -> Vec<usize> {
        let writers = mutex::lock(&self.writers);
        writers.iter().filter(|(thread, _)| **thread != ask.thread).map(|(_, place)| *place).collect()
    }

    pub(super) fn awaits_drawn_write(&self) -> bool {
        Arc::strong_count(&self.drawing) > 1
    }

    /// Returns as soon as another worker begins the second write; `None` if none is free in time. `latency`: that
    /// of the worker's last write. `usual`: that of the system without load.
    pub(super) async fn invite(
        &self,
        ask: Ask,
        race: &Race,
        latency: Duration,
        usual: Duration,
    ) -> Option<Rival> {
        let is_drawn = race.second.is_none();
        let mut places = self.rivals(ask);
        let is_wanted = |place: &usize| (*place == ask.node) == race.same_node;
        // Only a given write for the same node does not suit any other.
        if places.iter().any(is_wanted) || (race.same_node && !is_drawn) {
            places.retain(is_wanted);
        }
        if places.is_empty() {
            return None;
        }
        let _drawing = is_drawn.then(|| Arc::clone(&self.drawing));
        let (accepted, acceptance) = oneshot::channel();
        let (running, ended) = oneshot::channel();
        let wait_max = WAIT_MAX.max(usual * WAIT_LATENCIES);
        let wait = (latency * WAIT_LATENCIES).clamp(WAIT_MIN, wait_max);
        let (delay, wait, settle) = match race.offset {
            RaceOffset::Share(share) => (latency.min(wait_max).mul_f64(share), wait, Duration::ZERO),
            RaceOffset::Time(time) => (time, wait, Duration::ZERO),
            RaceOffset::AtCall { settle, .. } => (Duration::ZERO, wait_max, settle),
        };
        let (starter, start) =
            matches!(race.offset, RaceOffset::AtCall { .. }).then(oneshot::channel).unzip();
        let invitation = Invitation {
            write: race.second.clone(),
            delay,
            start,
            accepted: Some(accepted),
            _running: running,
        };
        mutex::lock(&self.invitations).push((places, invitation));
        self.posted.notify_waiters();
        let f = timeout(wait, acceptance).await.ok()?.ok()?;
        Some(Rival { f, start: starter, ended, ended_at: None, settle, wait })
    }

    /// Waits for an invitation to a worker at this place, and takes it. It may be cancelled.
    pub(super) async fn take(&self, place: usize) -> Invitation {
        loop {
            let posted = self.posted.notified();
            if let Some(invitation) = self.try_take(place) {
                return invitation;
            }
            posted.await;
        }
    }

    fn try_take(&self, place: usize) -> Option<Invitation> {
        let mut invitations = mutex::lock(&self.invitations);
        invitations.retain(|(_, it)| it.is_open());
        let at = invitations.iter().position(|(wanted, _)| wanted.contains(&place))?;
        Some(invitations.remove(at).1)
    }
}

#[cfg(test)]
mod tests {
    use ordeal_core::Key;
    use serde_json::json;

    use super::*;

    const LATENCY: Duration = Duration::from_millis(10);

    fn ask(thread: usize) -> Ask {
        Ask { process: thread as u64, thread, node: thread % 2, ..Ask::default() }
    }

    fn race(same_node: bool) -> Race {
        let write = |value| Op::new("write", Key::Int(0), json!(value));
        Race { first: write(1), second: Some(write(2)), same_node, offset: RaceOffset::Share(0.5) }
    }

    #[tokio::test]
    async fn a_writer_at_the_right_node_gets_the_second_write() {
        for (same_node, place, is_met) in
            [(true, 0, true), (true, 1, false), (false, 1, true), (false, 0, false)]
        {
            let rendezvous = Rendezvous::default();
            (0..4).for_each(|thread| rendezvous.add_writer(ask(thread)));
            let race = race(same_node);
            let (rival, write) = tokio::join!(rendezvous.invite(ask(0), &race, LATENCY, LATENCY), async {
                let mut invitation = rendezvous.try_take(place)?;
                invitation.accept(&race.first).then_some(invitation)
            });
            assert_eq!(rival.is_some(), is_met);
            assert_eq!(write.map(|it| (it.write, it.delay)), is_met.then_some((race.second, LATENCY / 2)));
            assert!(rendezvous.try_take(0).is_none(), "the first write has been sent");
        }
    }

    #[tokio::test]
    async fn the_key_is_kept_until_a_drawn_write_has_come_from_any_node() {
        let rendezvous = Rendezvous::default();
        (0..2).for_each(|thread| rendezvous.add_writer(ask(thread)));
        let race = Race { second: None, ..race(true) };
        let (rival, _invitation) = tokio::join!(rendezvous.invite(ask(0), &race, LATENCY, LATENCY), async {
            let mut invitation = rendezvous.try_take(1).unwrap();
            assert!(rendezvous.awaits_drawn_write() && invitation.accept(&race.first));
            invitation
        });
        assert!(rival.is_some() && !rendezvous.awaits_drawn_write());
    }

    #[test]
    fn a_worker_is_not_its_own_rival() {
        let rendezvous = Rendezvous::default();
        rendezvous.add_writer(ask(0));
        assert!(rendezvous.rivals(ask(0)).is_empty() && !rendezvous.has_rival(ask(0)));
        rendezvous.add_writer(ask(1));
        assert_eq!(rendezvous.rivals(ask(0)), [1]);
        assert!(rendezvous.has_rival(ask(0)));
    }
}
