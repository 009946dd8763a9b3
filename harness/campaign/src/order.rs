//! What a campaign tells the process that carries out one of its plans. The plan itself has only the user's settings.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

/// What a worker is to do besides following its plan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Order {
    /// A member was stuck in an earlier run of the plan, so it is a violation if that recurs.
    ConfirmStuckMember,
    /// Other workers try the other faults.
    TryOnly(FaultShare),
}

/// The faults that one of several workers tries.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaultShare {
    /// Counted from 1.
    pub part: u64,
    /// The number of workers.
    pub parts: u64,
    /// The ids of the faults at calls that earlier workers have tried.
    pub tried: BTreeSet<u64>,
}

impl FaultShare {
    /// The share of a worker that is alone.
    pub const ALL: FaultShare = FaultShare { part: 1, parts: 1, tried: BTreeSet::new() };

    /// The share of a worker with this order.
    pub fn of(order: Option<&Order>) -> FaultShare {
        match order {
            Some(Order::TryOnly(share)) => share.clone(),
            _ => FaultShare::ALL,
        }
    }
}
