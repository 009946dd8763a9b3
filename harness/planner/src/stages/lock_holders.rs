//! The holders of a lock with a lease lose it without noticing at once. If they renew it, they first keep it without faults.

use ordeal_core::LockLease;
use ordeal_nemesis::Argument::{Clients, Percent};

use super::script::Script;
use super::stage::{Facts, LeftOut, Stage, Steps};

pub(super) const STAGE: Stage = Stage {
    name: "lock-holders",
    about: "If locks have a lease, all clients are cut off for longer than that. Locks that renew themselves are first held \
            without faults, and then their client programs are paused and cut off.",
    plan,
};

/// The longest lease for which the stage waits.
const LEASE_MS_MAX: u64 = 10_000;
/// The stage begins without faults: for the time in which the burst excuses a lapse, and then for two long holds.
const EXCUSED_MS: u64 = 10_000;
const QUIET_LEASES: u64 = 6;
/// A fault outlasts the lease by this much, so that another client takes the lock meanwhile.
const BEYOND_LEASE_MS: u64 = 1_000;
/// The time after each fault, in which the holders go on.
const GAP_MS: u64 = 1_000;
/// Not each fault hits a holder whose lock another client then takes.
const ROUNDS: usize = 3;
const ON_PROGRAMS: [&str; 3] = ["pause-clients", "pause-clients", "cut-off-clients"];

fn plan(facts: &Facts<'_>) -> Result<Steps, LeftOut> {
    let LockLease { ms: lease_ms, renews } = facts.properties.lock_lease.ok_or(LeftOut::Unsuited)?;
    if lease_ms > LEASE_MS_MAX {
        return Err(LeftOut::Setting(format!("configure a lease of at most {} s", LEASE_MS_MAX / 1_000)));
    }
    facts.may_be_unavailable()?;
    let mut script = Script::new(facts, "lock holders");
    // A holder outlives a fixed lease without any fault.
    let rounds = if renews && facts.has_client_programs { ROUNDS } else { 0 };
    let mut at_ms = if renews { EXCUSED_MS + QUIET_LEASES * lease_ms } else { lease_ms + GAP_MS };
    let for_ms = lease_ms + BEYOND_LEASE_MS;
    let on_programs = ON_PROGRAMS.repeat(rounds).into_iter().map(|fault| (fault, &[][..]));
    for (fault, arguments) in on_programs.chain([("loss", &[Percent(100), Clients][..])]) {
        if script.add(&[fault], arguments, at_ms, for_ms).is_some() {
            at_ms += for_ms + GAP_MS;
        }
    }
    script.finish(at_ms)
}
