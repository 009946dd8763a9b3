//! What only Ordeal's own crates share. It may change in any release.

mod anomalies;
mod arming;
mod availability;
mod caveat;
mod consumers;
mod copies;
mod disk;
mod final_write;
pub mod finding_names;
mod focus;
mod http_status;
mod marks;
mod nemesis;
mod node_names;
mod numbers;
mod operator_status;
mod pages;
mod properties;
mod race;
mod reach;
pub mod rules;
mod scenario;
mod split;
mod stages;
mod step;
pub mod suite;
mod test_event;
mod time_limit;
mod typed_plan;
mod upsets;

pub use crate::workload::{LaterProbes, PROBE_EVENT, ProbeHost, Probes};
pub use anomalies::{
    Alternatives, EXPLANATION, KNOWN_AS, SCRIPT, SCRIPT_ARGUMENT, SCRIPT_VARIABLES, TABLE, TimeBound,
};
pub use arming::{Arming, Latch};
pub use availability::{AvailabilityRequirement, Disruption, RequestKind};
pub use caveat::{Caveat, CaveatKind};
pub use consumers::{Consumer, ConsumerTrial};
pub use copies::{COPIES_QUIET_MS, CopyComparison, CopyDifference};
pub use disk::{DiskModel, Fate, LAYER_CHANGES, LAYER_WORK, UnknownDisk};
pub use final_write::writes_fresh_key;
pub use focus::Focus;
pub use http_status::{CLOSED, HttpStatus, NO_ANSWER, NOT_SENT};
pub use marks::{FirstUse, MarkError, Marks, MinorityLimit};
pub use nemesis::{Aimed, FaultError, FaultFuture, FaultProfile, Nemesis, SetupStage};
pub use node_names::NodeNames;
pub use numbers::thousands;
pub use operator_status::{OperatorState, OperatorStatus};
pub use pages::{begin_page, watch_pages};
pub use properties::{Properties, Reads};
pub use race::{RACE_PROBABILITY, Race, Turn};
pub use reach::Reach;
pub use scenario::{CallSequence, FileCalls, ScenarioMark, TrialPart};
pub use split::words;
pub use stages::{BURST_STAGE, FAILOVER_STAGE, POWER_LOSS_STAGE, RANDOM_STAGE, StageSpan};
pub use step::{LONG_FAULT_MS, Step};
pub use test_event::{TestEvent, TestOutcome};
pub use time_limit::TimeLimit;
pub use typed_plan::TypedPlan;
pub use upsets::upset_nodes;

pub use crate::compat::nemesis_of;
pub use crate::container::{ComposeService, ContainerDetails, Lack, folder_in_image};
pub use crate::fault_words::{Hit, fault_in_words_with, name_and_hit};
pub use crate::link::switch::{
    ConnectionRule, Handling, HitSocket, Hits, Mishap, Openers, PROBE_PORTS, Party, RuleId, StreamTap,
    SwitchControl, Wiretap,
};
pub use crate::nodes::DATA_MOUNT;
pub use crate::obligations::{LEFT_OUT, Obligation};
pub use crate::scheduler::{Expectation, Outage, StepFacts, outage_ms_min, scheduler_with};
pub use crate::settings::{Availability, Damage, SettingError, Settings, TIME_MS_MAX};

/// The name of the target that is a service which is running already, and so gets no faults.
pub const URL_TARGET: &str = "url";
