//! The registry of the ten patterns, each with its use case.

use crate::use_cases::parts::use_case::UseCase;
use crate::use_cases::{accounts, claims, inventory, iot, orders, patients, scores, stocks, telecom, trades};

/// A pattern of distributed systems.
pub struct Pattern {
    /// Also the name of its reference target.
    pub name: &'static str,
    /// What its use case is about.
    pub subject: &'static str,
    /// Its main guarantee.
    pub guarantee: &'static str,
    /// The workload that tests it.
    pub workload: &'static str,
    /// Whether its contract says that an acknowledged change is durable, or on disk.
    pub is_durable: bool,
    /// Whether its nodes elect a leader, so that `/health` may say who leads.
    pub has_leader: bool,
    /// Whether some of its nodes use others, as caches use their database.
    pub has_layers: bool,
    /// Whether nodes join and leave by `POST /nodes` and `POST /leaving`.
    pub has_members: bool,
    /// The rest of that workload.
    pub use_case: &'static dyn UseCase,
}

/// All patterns.
pub const PATTERNS: &[Pattern] = &[
    Pattern {
        name: "quorum-reads-writes",
        subject: "patient records",
        guarantee: "a read sees every acknowledged write",
        workload: patients::NAME,
        is_durable: true,
        has_leader: false,
        has_layers: false,
        has_members: false,
        use_case: &patients::Patients,
    },
    Pattern {
        name: "consistent-core",
        subject: "insurance claims",
        guarantee: "a claim has one decision, which never changes",
        workload: claims::NAME,
        is_durable: true,
        has_leader: true,
        has_layers: true,
        has_members: false,
        use_case: &claims::Claims,
    },
    Pattern {
        name: "state-machine-replication",
        subject: "factory machines",
        guarantee: "all replicas make the same transitions in one order",
        workload: iot::NAME,
        is_durable: true,
        has_leader: true,
        has_layers: false,
        has_members: false,
        use_case: &iot::Iot,
    },
    Pattern {
        name: "lease-coordination",
        subject: "stock prices",
        guarantee: "one writer at a time; a former holder is fenced off",
        workload: stocks::NAME,
        is_durable: true,
        has_leader: true,
        has_layers: true,
        has_members: false,
        use_case: &stocks::Stocks,
    },
    Pattern {
        name: "version-vectors",
        subject: "retail inventory",
        guarantee: "replicas converge, and no movement is lost",
        workload: inventory::NAME,
        is_durable: true,
        has_leader: false,
        has_layers: false,
        has_members: false,
        use_case: &inventory::Inventory,
    },
    Pattern {
        name: "write-through-cache",
        subject: "live sports scores",
        guarantee: "a cache never serves an outdated score",
        workload: scores::NAME,
        is_durable: true,
        has_leader: false,
        has_layers: true,
        has_members: false,
        use_case: &scores::Scores,
    },
    Pattern {
        name: "fixed-partitions",
        subject: "bank accounts",
        guarantee: "transfers stay atomic while partitions move",
        workload: accounts::NAME,
        is_durable: true,
        has_leader: true,
        has_layers: false,
        has_members: true,
        use_case: &accounts::Accounts,
    },
    Pattern {
        name: "temporal-decoupling",
        subject: "online orders",
        guarantee: "events apply once, in the order of their timestamps",
        workload: orders::NAME,
        is_durable: true,
        has_leader: true,
        has_layers: false,
        has_members: false,
        use_case: &orders::Orders,
    },
    Pattern {
        name: "shard-rebalancing",
        subject: "telecom billing",
        guarantee: "no call is lost or billed twice while shards move",
        workload: telecom::NAME,
        is_durable: false,
        has_leader: true,
        has_layers: true,
        has_members: true,
        use_case: &telecom::Telecom,
    },
    Pattern {
        name: "request-waiting-list",
        subject: "securities trades",
        guarantee: "a confirmed trade is executed exactly once",
        workload: trades::NAME,
        is_durable: true,
        has_leader: false,
        has_layers: true,
        has_members: false,
        use_case: &trades::Trades,
    },
];

/// The pattern with this name, or with this workload.
pub fn find_pattern(name: &str) -> Option<&'static Pattern> {
    PATTERNS.iter().find(|pattern| pattern.name == name || pattern.workload == name)
}
