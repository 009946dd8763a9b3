//! The rules of all checkers of this crate. Each stands beside its checker.

use ordeal_core::rules::CheckerRules;

use crate::convergence::{agreement, eventual, eventual_counter};
use crate::linearizability::rules as linearizable;
use crate::objects::{
    counter_bounds, kafka, lock_exclusivity, log_offsets, log_prefix, set_durability, set_full, staleness,
    total_queue, unique_ids,
};
use crate::run::{crashes, faults, outage, recovery, stats};
use crate::transactions::{bank, list_append, long_fork, lost_update, rw_register, sessions, weak};
use crate::understood::unknown_operations;

/// By checker.
pub static RULES: &[CheckerRules] = &[
    linearizable::ANY_MODEL,
    linearizable::REGISTER,
    linearizable::VERSIONED_REGISTER,
    linearizable::MULTI_REGISTER,
    linearizable::KV,
    linearizable::GROW_SET,
    linearizable::SET,
    linearizable::LIST,
    linearizable::QUEUE,
    linearizable::UNORDERED_QUEUE,
    linearizable::STACK,
    linearizable::PRIORITY_QUEUE,
    linearizable::COUNTER,
    linearizable::LOCK,
    linearizable::FENCED_LOCK,
    linearizable::LEDGER,
    linearizable::CLAIM,
    linearizable::MACHINE,
    linearizable::TRADE,
    list_append::RULES,
    rw_register::RULES,
    rw_register::SEQUENTIAL_RULES,
    weak::READ_COMMITTED_RULES,
    weak::READ_ATOMIC_RULES,
    weak::CAUSAL_RULES,
    sessions::RULES,
    long_fork::RULES,
    lost_update::RULES,
    bank::RULES,
    set_durability::RULES,
    set_durability::RULES_LAST,
    set_full::RULES,
    total_queue::RULES,
    counter_bounds::RULES,
    eventual_counter::RULES,
    unique_ids::RULES,
    lock_exclusivity::RULES,
    log_prefix::RULES,
    log_offsets::RULES,
    kafka::RULES,
    staleness::RULES,
    staleness::RULES_VERSIONED,
    agreement::RULES,
    eventual::rules::OF_REGISTER,
    eventual::rules::OF_SET,
    crashes::RULES,
    recovery::RULES,
    outage::RULES,
    faults::RULES,
    stats::RULES,
    unknown_operations::RULES,
];
