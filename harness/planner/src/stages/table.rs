//! The table of stages, from which plans, `ordeal list stages` and the manual are made.

use super::stage::Stage;
use super::{
    availability, broken_connections, burst, dependency_faults, double_failover, failover, hang,
    interrupted_writes, jitter, lock_holders, long_partition, outage, partial_partition, power_loss, random,
    slow_calls, split, stale_leader, standbys, store_restart,
};

/// All stages in the order of time, each with its priority. A budget is spent on the lowest number first.
///
/// Restarts come early, because one may repair the damage that another stage has left in the memory of a process.
pub static STAGES: &[(Stage, u8)] = &[
    (burst::STAGE, 1),
    (lock_holders::STAGE, 17),
    (availability::STAGE, 7),
    (failover::STAGE, 2),
    (random::STAGE, 3),
    (power_loss::STAGE, 12),
    (stale_leader::STAGE, 20),
    (double_failover::STAGE, 18),
    (dependency_faults::STAGE, 4),
    (interrupted_writes::STAGE, 5),
    (outage::STAGE, 9),
    (hang::STAGE, 15),
    (split::STAGE, 11),
    (partial_partition::STAGE, 16),
    (jitter::STAGE, 13),
    (slow_calls::STAGE, 14),
    (standbys::STAGE, 6),
    (long_partition::STAGE, 10),
    (store_restart::STAGE, 19),
    (broken_connections::STAGE, 8),
];
