//! Aims the steps of failovers, whose nodes only a run knows: the leader, its standbys, and those that succeed it.
//!
//! If no node says that it leads, the leader is the one without which the others stop writing. A follower is only cut
//! off for a moment, so that it starts no election. A wrong guess loses a failover, and accuses nobody.

use std::sync::Arc;
use std::time::Duration;

use ordeal_core::{Condition, DEPOSED_MS, Effect, FaultStep, InjectionId, Nemesis, Wait};
use ordeal_os::mutex::lock;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use super::Driver;
use super::injections::Attempt;
use crate::RecorderError;
use crate::pause::wait_until;

/// So many acknowledged writes show that a node is not needed. One or two may have been on their way.
const WRITES: u64 = 4;
/// Without the leader, those writes take this many times as long as before the fault, and this much more.
const STALL_FACTOR: u32 = 3;
const STALL_MIN: Duration = Duration::from_millis(200);
/// The longest time that they count as taking before the fault.
const USUAL_MAX: Duration = Duration::from_secs(3);
/// The longest wait for a failover that nobody has promised or can confirm. The system may have none.
const UNCONFIRMED_MS_MAX: u64 = 15_000;

/// The search for a leader that nobody names.
pub(super) struct LeaderSearch {
    /// How long the others may take to write without a follower.
    stall: Duration,
}

impl Driver {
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
        } else if let Some(&guess) = step.marks.leader_among.first() {
            let primaries = self.ask_for_primaries().await.unwrap_or_default();
            let leader = step.marks.leader_among.iter().copied().find(|node| primaries.contains(node));
            step.marks.among = Some(vec![leader.unwrap_or(guess)]);
            if leader.is_none() {
                let begun = Instant::now();
                _ = timeout(USUAL_MAX, self.others_write(&[guess], WRITES, stop)).await;
                return Ok(Some(LeaderSearch { stall: STALL_MIN + begun.elapsed() * STALL_FACTOR }));
            }
        }
        Ok(None)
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

    /// Moves a partition on from its first guess while the others go on writing. `hit` follows it.
    pub(super) async fn find_leader(
        &self,
        search: &LeaderSearch,
        mut attempt: Attempt,
        fault: &Arc<dyn Nemesis>,
        step: &FaultStep,
        hit: &mut Vec<usize>,
        stop: &mut watch::Receiver<bool>,
    ) -> Result<Option<Attempt>, RecorderError> {
        let mut moved = step.clone();
        for &node in &step.marks.leader_among[1..] {
            let only_cuts = attempt.report.proved && attempt.effects.has(Effect::LinkCut);
            if !only_cuts || timeout(search.stall, self.others_write(hit, WRITES, stop)).await != Ok(true) {
                break;
            }
            self.injections.heal(attempt.id).await?;
            // Only a fault on a system that works again tests a promised failover.
            _ = timeout(USUAL_MAX, self.others_write(&[], WRITES, stop)).await;
            moved.marks.among = Some(vec![node]);
            // A partition has no locks to wait for, so only the end of the load prevents it.
            let Ok((permit, _)) = self.in_turn(&**fault, &moved, Instant::now(), Duration::ZERO, stop).await
            else {
                return Ok(None);
            };
            hit.clone_from(&permit.aim.targets);
            let Some(next) = self.injections.inject(fault, &moved, permit, None).await? else {
                return Ok(None);
            };
            attempt = next;
        }
        Ok(Some(attempt))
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
        } else if self.promises_failover {
            wait
        } else {
            Wait { until_ms: wait.until_ms.min(now_ms + UNCONFIRMED_MS_MAX), ..wait }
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
