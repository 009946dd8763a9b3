//! A worker's part in races, and its writes that meet a fault at a commit.

use std::time::Duration;

use ordeal_core::{EventKind, Interruption, Next, Op, Race, RaceOffset, RunEvent, Schedule, Turn};
use tokio::sync::watch;
use tokio::time::timeout;

use super::Worker;
use crate::RunError;
use crate::load::rendezvous::{Invitation, Rival};
use crate::load::steering::Steering;

/// Timers are no finer than this, so a shorter delay of a race's second write is left out.
const DELAY_MIN: Duration = Duration::from_millis(1);
/// The most operations that a worker draws in search of the second write of a race.
const DRAWS_MAX: usize = 4;
/// A schedule waits for the other operations to end for this time and so many latencies. They may wait for each other.
const FLOOR_WAIT: Duration = Duration::from_millis(200);
const FLOOR_LATENCIES: u32 = 4;

impl Worker<'_> {
    pub(super) async fn take_turn(&mut self, turn: Turn) -> Result<(), RunError> {
        let (Turn::Alone(op) | Turn::Race(Race { first: op, .. }) | Turn::Interrupted(op, _)) = &turn;
        self.source.adopt(self.ask(), op);
        match turn {
            Turn::Alone(op) => self.send(&op).await,
            Turn::Race(race) => self.send_first(race).await,
            Turn::Interrupted(op, fault) => self.send_interrupted(&op, fault).await,
        }
    }

    pub(super) async fn send_first(&mut self, mut race: Race) -> Result<(), RunError> {
        let latency = self.latency.unwrap_or_default();
        let usual = Duration::from_millis(self.clients.adaptation().latency_ms);
        let steering = self.clients.steering.as_ref();
        let mut exploring = steering.and_then(|it| it.schedules.try_lock().ok());
        let schedules = exploring.as_deref_mut().and_then(Option::as_mut);
        if schedules.is_some() {
            race.offset =
                RaceOffset::AtCall { call: None, usual: latency.max(usual), settle: Duration::ZERO };
        }
        let rival = self.source.rendezvous.invite(self.ask(), &race, latency, usual).await;
        let Some(rival) = rival else { return self.send(&race.first).await };
        let (RaceOffset::AtCall { call, usual, .. }, Some(steering)) = (race.offset, steering) else {
            self.send(&race.first).await?;
            rival.finish().await;
            return Ok(());
        };
        let pair = [race.first.f.to_string(), rival.f.clone()];
        let call = schedules.as_ref().map_or(call, |it| it.next(&pair));
        let schedule = self.steer(steering, &race.first, rival, call, usual).await?;
        if let Some(schedules) = schedules {
            schedules.add(pair, &schedule);
        }
        Ok(())
    }

    /// Returns an empty schedule if other operations did not end, so that the race was only timed.
    async fn steer(
        &mut self,
        steering: &Steering,
        first: &Op,
        mut rival: Rival,
        call: Option<usize>,
        usual: Duration,
    ) -> Result<Schedule, RunError> {
        let Ok(_floor) = timeout(FLOOR_WAIT + usual * FLOOR_LATENCIES, steering.floor.write()).await else {
            rival.start();
            return self.send(first).await.map(|()| Schedule { call, ..Schedule::default() });
        };
        steering.listen().await;
        steering.gate.arm(key_of(first), call);
        let (end, ended) = watch::channel(None);
        let settle = rival.settle;
        let first = async {
            let kind = self.invoke(first).await.map(|ended| ended.kind);
            if !settle.is_zero() {
                tokio::time::sleep(settle).await;
            }
            end.send_replace(Some(*kind.as_ref().unwrap_or(&EventKind::Info)));
            kind
        };
        let (sent, schedule) = tokio::join!(first, steering.play(ended, rival, usual));
        sent?;
        self.record_schedule(schedule.clone()).await?;
        Ok(schedule)
    }

    async fn send_interrupted(&mut self, op: &Op, fault: Interruption) -> Result<(), RunError> {
        let Some(steering) = &self.clients.steering else { return self.send(op).await };
        let _floor = steering.floor.write().await;
        steering.gate.interrupt(key_of(op), fault);
        self.invoke(op).await?;
        self.record_schedule(steering.gate.finish()).await
    }

    async fn record_schedule(&mut self, schedule: Schedule) -> Result<(), RunError> {
        let event = RunEvent::Steered(schedule).at(self.clients.journal.now());
        self.source.observe(&event);
        Ok(self.clients.journal.record(event).await?)
    }

    pub(super) async fn send_second(&mut self, mut invitation: Invitation) -> Result<(), RunError> {
        let (write, is_accepted) = match invitation.write.take() {
            Some(given) if invitation.accept(&given) => {
                self.source.adopt(self.ask(), &given);
                (given, true)
            }
            Some(_) => return Ok(()),
            None => {
                let Some(drawn) = self.draw_write(&invitation).await? else { return Ok(()) };
                // It is sent in any case, because the generator relies on that.
                let is_accepted = invitation.accept(&drawn);
                (drawn, is_accepted)
            }
        };
        if let Some(start) = invitation.start.take().filter(|_| is_accepted) {
            _ = start.await;
            return self.send_now(&write).await;
        }
        if invitation.delay >= DELAY_MIN {
            tokio::time::sleep(invitation.delay).await;
        }
        self.send(&write).await
    }

    /// The generator's next write, if it comes soon. The reads before it are sent.
    async fn draw_write(&mut self, invitation: &Invitation) -> Result<Option<Op>, RunError> {
        for _ in (0..DRAWS_MAX).take_while(|_| invitation.is_open()) {
            let Next::Op(op) = self.source.next(self.ask()) else { break };
            if self.clients.is_held_back(&op) {
                break;
            }
            if self.clients.workload.is_write(&op.f, &op.value) {
                return Ok(Some(op));
            }
            self.send(&op).await?;
        }
        Ok(None)
    }
}

fn key_of(op: &Op) -> String {
    op.key.as_ref().map(ToString::to_string).unwrap_or_default()
}
