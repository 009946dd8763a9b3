//! The periods in which clients certainly hold a lock.
//!
//! Without a lease, a session or a renewal keeps the lock, and a fault may interrupt both. So with [`LongHolds`], a hold
//! of over a second is only certain until the first disturbance, and any hold of a lock that may be lost. A lease outlasts
//! all faults but those of a clock and, if the lock may be lost, a crash.

use ordeal_core::sorting::sort_by_numbers;
use ordeal_core::{Effect, Event, EventKind, Operation, RunEvent, Timeline};

use crate::history::contention::Period;
use crate::history::recall::OpRecord;
use crate::history::value::Atom;
use crate::objects::disturbances::{Disturbances, with_aftermath};

/// What a lock promises to a client that keeps it for long.
#[derive(Clone, Copy, Debug, Default)]
pub struct LongHolds {
    /// Whether the lease is renewed until the release.
    pub renews: bool,
    /// Whether a release succeeds only if its client has held the lock all along.
    pub reports_loss: bool,
    /// Whether a fault may take the lock from its holder.
    pub may_be_lost: bool,
}

impl LongHolds {
    /// A hold is long if more than this time passes between the grant and the request to release it.
    pub const AFTER_MS: u64 = 1_000;

    /// What counts of these promises with this lease.
    pub(super) fn promised(lease_ns: Option<u64>, stated: Option<Self>) -> Self {
        let stated = stated.unwrap_or_default();
        LongHolds { renews: stated.renews && lease_ns.is_some(), ..stated }
    }
}

/// One lock.
#[derive(Default)]
pub(super) struct Lock {
    pub(super) acquired: Vec<Act>,
    pub(super) released: Vec<Act>,
    /// All releases, whatever their outcome.
    pub(super) asked_releases: Vec<Act>,
    /// Acquisitions that were granted or refused, in the unit of [`Lock::holdings`].
    pub(super) attempts: Vec<Period>,
}

/// A successful acquisition, a release, or any operation of unknown outcome.
#[derive(Clone, Copy)]
pub(super) struct Act {
    pub(super) op: OpRecord,
    pub(super) process: u64,
    /// [`Atom::NULL`] without a token.
    pub(super) token: Atom,
    /// `Ok` or `Fail` if the lock confirmed or refused it.
    pub(super) answer: Option<EventKind>,
    /// Whether its client has exited or failed by itself.
    pub(super) has_client_failed: bool,
}

/// Operations grouped by client or token, each group in order of time.
pub(super) struct Ends<'a, K> {
    acts: &'a [Act],
    key: fn(&Act) -> K,
    sorted: Vec<u32>,
}

impl<'a, K: Ord> Ends<'a, K> {
    pub(super) fn of(acts: &'a [Act], key: fn(&Act) -> K) -> Self {
        let mut sorted: Vec<u32> = (0..acts.len() as u32).collect();
        let place = |i: u32| (key(&acts[i as usize]), acts[i as usize].op.call, acts[i as usize].op.index());
        sorted.sort_unstable_by_key(|&i| place(i));
        Ends { acts, key, sorted }
    }

    /// The first that began after this position.
    fn first_after(&self, key: K, call: u64) -> Option<Act> {
        let place = |act: &Act| ((self.key)(act), act.op.call);
        let wanted = (key, call);
        let at = self.sorted.partition_point(|&i| place(&self.acts[i as usize]) <= wanted);
        let act = self.acts.get(*self.sorted.get(at)? as usize)?;
        ((self.key)(act) == wanted.0).then_some(*act)
    }
}

/// A period in which a client certainly holds a lock.
#[derive(Clone, Copy)]
pub(super) struct Holding {
    pub(super) by: Act,
    /// The operation that ended it, if any.
    pub(super) end: Option<OpRecord>,
    pub(super) from: u64,
    /// How long it lasts by the grant alone.
    pub(super) granted_to: u64,
    /// How long it lasts with renewals.
    pub(super) renewed_to: u64,
    /// How long it lasts by all promises; [`Operation::OPEN`] if nothing ended it.
    pub(super) to: u64,
    /// The first request of its client to release it.
    pub(super) release: Option<Act>,
}

/// The periods in which a correct system may end a long hold, in nanoseconds.
pub(super) struct RiskyPeriods {
    disturbed: Earliest,
    clock_wrong: Earliest,
    crashed: Earliest,
}

impl RiskyPeriods {
    /// `events`: those of the harness.
    pub(super) fn of(events: &[Event]) -> Self {
        let timeline = Timeline::of(events);
        let mut disturbed = Disturbances::periods_of(events, &timeline);
        // The programs of many new clients may leave no CPU for a renewal.
        let bursts = events.iter().filter(|it| matches!(RunEvent::of(it), Some(RunEvent::Burst { .. })));
        disturbed.extend(bursts.map(|it| with_aftermath(it.time, it.time)));
        let with = |effect| {
            let faults = timeline.injections.iter().filter(|fault| fault.effects.has(effect));
            Earliest::of(faults.map(|fault| (fault.from_ns, fault.to_ns)).collect())
        };
        RiskyPeriods {
            disturbed: Earliest::of(disturbed),
            clock_wrong: with(Effect::ClockWrong),
            crashed: with(Effect::Stopped),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.disturbed.0.is_empty()
    }
}

/// Pairs of a start and an end time, sorted by their ends. Each start is the earliest from there on.
struct Earliest(Vec<(u64, u64)>);

impl Earliest {
    fn of(mut pairs: Vec<(u64, u64)>) -> Self {
        sort_by_numbers(&mut pairs, |&(start, end_ns)| (end_ns, start));
        for at in (1..pairs.len()).rev() {
            pairs[at - 1].0 = pairs[at - 1].0.min(pairs[at].0);
        }
        Earliest(pairs)
    }

    /// The earliest start of those that are not over at this time; the largest number if all are.
    fn start_at(&self, time_ns: u64) -> u64 {
        let over = self.0.partition_point(|(_, end_ns)| *end_ns < time_ns);
        self.0.get(over).map_or(u64::MAX, |(start, _)| *start)
    }
}

/// When an operation began, in the unit of [`Lock::holdings`].
pub(super) fn start_of(op: &OpRecord, lease_ns: Option<u64>) -> u64 {
    if lease_ns.is_some() { op.began_ns } else { op.call }
}

impl Lock {
    /// All certain holdings of positive length, by begin time: in nanoseconds with a lease, otherwise in positions.
    /// Without `risky`, only the end of its client ends a hold early.
    pub(super) fn holdings(
        &self,
        lease_ns: Option<u64>,
        long_holds: Option<LongHolds>,
        gone: &Ends<'_, u64>,
        risky: Option<&RiskyPeriods>,
    ) -> Vec<Holding> {
        let by_client = Ends::of(&self.released, |act| act.process);
        let by_token = Ends::of(&self.released, |act| act.token);
        let asked = Ends::of(&self.asked_releases, |act| act.process);
        let promised = LongHolds::promised(lease_ns, long_holds);
        // A hold starts at the position of its grant.
        let grants = Earliest::of(self.acquired.iter().map(|act| (act.op.ret, act.op.ended_ns())).collect());
        let mut holdings: Vec<Holding> = Vec::with_capacity(self.acquired.len());
        for &by in &self.acquired {
            let Act { op: grant, process, token, .. } = by;
            let release = asked.first_after(process, grant.call);
            let loss = release.filter(|it| promised.reports_loss && it.answer == Some(EventKind::Fail));
            let is_confirmed = release.is_some_and(|it| it.answer == Some(EventKind::Ok));
            let ends = [
                loss,
                by_client.first_after(process, grant.call),
                by_token.first_after(token, grant.call).filter(|_| !token.is_null()),
                gone.first_after(process, grant.call),
            ];
            let end = ends.into_iter().flatten().map(|act| act.op).min_by_key(|op| (op.call, op.index()));
            let release_ns = release.map_or(u64::MAX, |it| it.op.began_ns);
            let is_long = long_holds.is_some()
                && release_ns.saturating_sub(grant.ended_ns()) > LongHolds::AFTER_MS * 1_000_000;
            let calm_to_ns = || match release {
                // The client or its session may have ended at any time before.
                Some(it @ Act { answer: None, .. }) if it.has_client_failed || risky.is_some() => 0,
                _ => risky.map_or(u64::MAX, |it| it.disturbed.start_at(grant.began_ns)),
            };
            let ended = end.map_or(Operation::OPEN, |op| start_of(&op, lease_ns));
            let (from, mut granted_to) = match lease_ns {
                None => (grant.ret, ended),
                Some(lease_ns) => (grant.ended_ns(), ended.min(grant.began_ns.saturating_add(lease_ns))),
            };
            let safe_to = || match (lease_ns, risky) {
                (None, _) => grants.start_at(calm_to_ns()),
                (Some(_), None) => u64::MAX,
                (Some(_), Some(RiskyPeriods { clock_wrong, crashed, .. })) => {
                    let lost_ns =
                        if promised.may_be_lost { crashed.start_at(grant.began_ns) } else { u64::MAX };
                    lost_ns.min(clock_wrong.start_at(grant.began_ns))
                }
            };
            if is_long || loss.is_some() || promised.may_be_lost {
                granted_to = granted_to.min(safe_to());
            } else if let Some(failed) = release.filter(|_| long_holds.is_some() && !is_confirmed) {
                // Its client does not try again, so the rest of the hold is a long one.
                granted_to = granted_to.min(safe_to().max(start_of(&failed.op, lease_ns)));
            }
            let mut renewed_to = granted_to;
            if promised.renews {
                renewed_to = renewed_to.max(ended.min(release_ns).min(calm_to_ns()));
            }
            let to = if promised.reports_loss && is_confirmed { ended } else { renewed_to };
            if from < to {
                holdings.push(Holding { by, end, from, granted_to, renewed_to, to, release });
            }
        }
        sort_by_numbers(&mut holdings, |h| (h.from, h.by.op.index()));
        holdings
    }

    /// The holdings as their clients see them: no fault ends one, and each ends with the request to release it.
    pub(super) fn believed_holdings(
        &self,
        lease_ns: Option<u64>,
        long_holds: Option<LongHolds>,
        gone: &Ends<'_, u64>,
    ) -> Vec<Holding> {
        let mut holdings = self.holdings(lease_ns, long_holds, gone, None);
        for holding in &mut holdings {
            if let Some(Act { op, .. }) = holding.release
                && holding.end.is_none_or(|end| op.call < end.call)
            {
                holding.to = holding.to.min(start_of(&op, lease_ns));
                holding.end = Some(op);
            }
        }
        holdings
    }
}
