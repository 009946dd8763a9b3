//! What a campaign tells the process that carries out one of its plans. The plan itself has only the user's settings.

use std::collections::BTreeSet;

use ordeal_core::{Plan, Settings};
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

    /// The share of a worker with this plan and this order. Plans of earlier releases have it among their settings.
    pub fn of(plan: &Plan, order: Option<&Order>) -> FaultShare {
        if let Some(Order::TryOnly(share)) = order {
            return share.clone();
        }
        let settings = Settings::of(plan);
        let (part, parts) = settings.suite_part.unwrap_or((1, 1));
        FaultShare { part, parts, tried: settings.suite_done.unwrap_or_default() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plan_of_an_earlier_release_keeps_its_share() {
        let mut plan = Plan::nothing("command", "stack");
        assert_eq!(FaultShare::of(&plan, None), FaultShare::ALL);
        plan.promise.insert("suite-part".to_owned(), "2/3".to_owned());
        plan.promise.insert("suite-done".to_owned(), "[7,9]".to_owned());
        assert_eq!(FaultShare::of(&plan, None), FaultShare { part: 2, parts: 3, tried: [7, 9].into() });
        assert_eq!(FaultShare::of(&plan, Some(&Order::TryOnly(FaultShare::ALL))), FaultShare::ALL);
    }
}
