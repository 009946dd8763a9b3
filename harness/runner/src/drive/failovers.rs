//! Aims the steps of failovers, whose nodes only a run knows: the leader, its standbys, and those that succeed it.
//!
//! If no node says that it leads, the leader is the one without which the others stop writing. A follower is only
//! away for a moment, so that it starts no election. A wrong guess loses a failover, and accuses nobody.

use std::sync::Arc;
use std::time::Duration;

use ordeal_core::{Condition, DEPOSED_MS, Effect, Expectation, FaultStep, InjectionId, Nemesis, Wait};
use ordeal_os::mutex::lock;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use super::Driver;
use super::injections::Attempt;
use crate::RecorderError;
use crate::load::SpikeTarget;
use crate::pause::wait_until;

/// So many acknowledged writes show that a node is not needed. One or two may have been on their way.
const WRITES: u64 = 4;
/// Without the leader, those writes take this many times as long as before the fault, and this much more.
const STALL_FACTOR: u32 = 3;
const STALL_MIN: Duration = Duration::from_millis(200);
/// The longest time that they count as taking before the fault.
const USUAL_MAX: Duration = Duration::from_secs(3);
/// The longest time for which a step waits until the failover that it follows begins.
const BEGINNING_MAX: Duration = Duration::from_secs(15);

/// The search for a leader that nobody names.
pub(super) struct LeaderSearch {
    /// How long the others may take to write without a follower.
    stall: Duration,
}

/// Tells the steps that follow a failover which node it keeps away, until it is dropped.
pub(super) struct Failover<'a>(&'a Driver);

impl Drop for Failover<'_> {
    fn drop(&mut self) {
        self.0.known_primaries().replaced = self.0.away.send_replace(None);
    }
}

impl Driver {
    pub(super) fn begin_failover(&self, hit: &[usize]) -> Failover<'_> {
        self.away.send_replace(hit.first().copied());
        Failover(self)
    }

    /// Puts the nodes of such a step into its mark `among`, or says why it has none. Also returns the search for a
    /// leader, if the step begins with a guess.
    pub(super) async fn choose_nodes(
        &self,
        step: &mut FaultStep,
        stop: &mut watch::Receiver<bool>,
    ) -> Result<Option<LeaderSearch>, &'static str> {
        if let Some(position) = step.marks.standby {
            self.choose_standby(step, position).await?;
        } else if step.marks.after_deposing == Some(true) {
            let deposed = self.known_primaries().deposed.ok_or("no leader was cut off before it")?;
            let others = Vec::from_iter(self.group_of(deposed).into_iter().filter(|node| *node != deposed));
            if others.len() < 2 {
                return Err("the primary has fewer than two standbys");
            }
            step.marks.among = Some(others);
        } else if step.marks.outlasts_failover == Some(true) {
            let mut away = self.away.subscribe();
            let node = tokio::select! {
                Ok(node) = away.wait_for(Option::is_some) => *node,
                _ = wait_until(Instant::now() + BEGINNING_MAX, stop) => None,
            };
            step.marks.among = Some(vec![node.ok_or("no failover began with it")?]);
        } else if let Some(&guess) = step.marks.leader_among.first() {
            let (primaries, _) = self.current_primaries().await;
            let leader = step.marks.leader_among.iter().copied().find(|node| primaries.contains(node));
            step.marks.among = Some(vec![leader.unwrap_or(guess)]);
            if leader.is_none() {
                let begun = Instant::now();
                _ = timeout(USUAL_MAX, self.others_write(&[guess], WRITES, stop)).await;
                return Ok(Some(LeaderSearch { stall: STALL_MIN + begun.elapsed() * STALL_FACTOR }));
            }
        } else if step.marks.until == Some(Condition::NewPrimary)
            && let (_, Some(former)) = self.current_primaries().await
        {
            let all = || Vec::from_iter(0..self.clients.plan.all_nodes());
            step.marks.among.get_or_insert_with(all).retain(|node| *node != former);
        }
        Ok(None)
    }

    /// The primaries, and apart from them the one that the last failover has replaced, if it has not noticed that.
    async fn current_primaries(&self) -> (Vec<usize>, Option<usize>) {
        let mut primaries = self.ask_for_primaries().await.unwrap_or_default();
        let replaced = self.known_primaries().replaced;
        let has_successor = |former: &usize| {
            self.group_of(*former).iter().any(|node| node != former && primaries.contains(node))
        };
        let former = replaced.filter(|node| primaries.contains(node)).filter(has_successor);
        primaries.retain(|node| Some(*node) != former);
        (primaries, former)
    }

    /// Gives the step the standby at this position, and its duration.
    async fn choose_standby(&self, step: &mut FaultStep, position: usize) -> Result<(), &'static str> {
        let primaries = self.ask_for_primaries().await.ok_or(r#"no node's `/health` has `"leads": true`"#)?;
        let known = self.known_primaries();
        let primary = *known.usual.first().or(primaries.first()).ok_or("no primary was found")?;
        let mut standbys = self.group_of(primary).into_iter().filter(|node| !primaries.contains(node));
        step.marks.among = Some(vec![standbys.nth(position).ok_or("the primary has no further standby")?]);
        // The primary's session may have been a third through its time when it was lost, and the standby's just renewed.
        step.for_ms = step.for_ms.max(known.longest_failover.as_millis() as u64 * 3 / 2);
        Ok(())
    }

    /// Moves a fault on from its first guess while the others go on writing; a kill only if a failover is promised.
    /// `hit` follows it.
    pub(super) async fn find_leader(
        &self,
        search: &LeaderSearch,
        mut attempt: Attempt,
        fault: &Arc<dyn Nemesis>,
        step: &FaultStep,
        hit: &mut Vec<usize>,
        stop: &mut watch::Receiver<bool>,
    ) -> Result<Option<Attempt>, RecorderError> {
        for &node in &step.marks.leader_among[1..] {
            let restarts = attempt.effects.has(Effect::Stopped);
            let may_move = attempt.report.proved && (!restarts || self.promises_failover);
            if !may_move || timeout(search.stall, self.others_write(hit, WRITES, stop)).await != Ok(true) {
                break;
            }
            self.injections.heal(attempt.id).await?;
            // Only a fault on a system that works again tests a promised failover.
            if restarts {
                let ready =
                    Expectation::new(Condition::Ready, self.clients.plan.ready_timeout().as_millis() as u64);
                self.wait_for(&ready, Instant::now(), stop, None).await?;
            } else {
                _ = timeout(USUAL_MAX, self.others_write(&[], WRITES, stop)).await;
            }
            self.away.send_if_modified(|away| away.as_mut().map(|away| *away = node).is_some());
            let Some(next) = self.inject_at(node, fault, step, hit, stop).await? else { return Ok(None) };
            attempt = next;
        }
        Ok(Some(attempt))
    }

    /// Moves a fault along with the guesses of the current failover. When that ends, its node gets a burst of clients.
    pub(super) async fn follow_failover(
        &self,
        mut attempt: Attempt,
        fault: &Arc<dyn Nemesis>,
        step: &FaultStep,
        hit: &mut Vec<usize>,
        stop: &mut watch::Receiver<bool>,
    ) -> Result<Option<Attempt>, RecorderError> {
        let mut away = self.away.subscribe();
        self.source.focus(step.marks.few_keys == Some(true));
        loop {
            let moved = tokio::select! {
                Ok(node) = away.wait_for(|node| node.is_none_or(|node| !hit.contains(&node))) => *node,
                _ = stop.wait_for(|stopped| *stopped) => return Ok(Some(attempt)),
            };
            let Some(node) = moved else { break };
            self.injections.heal(attempt.id).await?;
            let Some(next) = self.inject_at(node, fault, step, hit, stop).await? else { return Ok(None) };
            attempt = next;
        }
        if let Some(&node) = hit.first() {
            self.crowd(SpikeTarget::Deposed(node), stop);
        }
        Ok(Some(attempt))
    }

    /// Injects a step again, at another node. `None` if the load has ended.
    async fn inject_at(
        &self,
        node: usize,
        fault: &Arc<dyn Nemesis>,
        step: &FaultStep,
        hit: &mut Vec<usize>,
        stop: &mut watch::Receiver<bool>,
    ) -> Result<Option<Attempt>, RecorderError> {
        let mut moved = step.clone();
        moved.marks.among = Some(vec![node]);
        let Ok((permit, _)) = self.in_turn(&**fault, &moved, Instant::now(), Duration::ZERO, stop).await
        else {
            return Ok(None);
        };
        hit.clone_from(&permit.aim.targets);
        self.injections.inject(fault, &moved, permit, None).await
    }

    /// What a step waits for in place of the writes that were planned, now that it is known whether its node was a guess.
    pub(super) fn wait_for_successor(
        &self,
        wait: Wait,
        step: &FaultStep,
        is_guess: bool,
        now_ms: u64,
    ) -> Wait {
        if wait.condition != Condition::Writes || step.marks.leader_among.is_empty() {
            wait
        } else if !is_guess {
            Wait { condition: Condition::NewPrimary, ..wait }
        } else if self.known_primaries().lack_successor && !self.promises_failover {
            Wait { until_ms: wait.until_ms.min(now_ms + USUAL_MAX.as_millis() as u64), ..wait }
        } else {
            wait
        }
    }

    /// Heals the partition of a deposed leader later, when the next steps are in force.
    pub(super) fn leave_cut_off(&self, node: usize, partition: InjectionId, mut stop: watch::Receiver<bool>) {
        self.known_primaries().deposed = Some(node);
        let injections = Arc::clone(&self.injections);
        lock(&self.background).spawn(async move {
            wait_until(Instant::now() + Duration::from_millis(DEPOSED_MS), &mut stop).await;
            Ok(injections.heal(partition).await.map(drop)?)
        });
    }
}
