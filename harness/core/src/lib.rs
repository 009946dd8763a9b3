//! The shared vocabulary of Ordeal: operations, histories, plans and verdicts, and the traits that connect its parts.
//!
//! All other crates use these types and reach one another through these traits. Nothing here does I/O, reads a clock or
//! starts a thread. A run passes through these stages, each of which reads only what the previous one wrote:
//!
//! ```text
//! Plan ─► run directory (history.jsonl, node logs) ─► Findings ─► Verdict
//! ```
//!
//! To connect a system, implement [`Target`] and [`Client`]; to test a property, [`Workload`], [`Generator`] and
//! [`Checker`]. [`Nemesis`] is what the runner knows of a fault. [`null`] has do-nothing implementations. [`memory`] is a
//! target without processes, correct or with a planted bug, for tests of the harness itself.

mod anomalies;
pub mod arguments;
mod arming;
pub mod assertions;
mod availability;
mod caveat;
mod checker;
mod client;
mod cluster;
mod confirmation;
mod consumers;
mod container;
mod copies;
mod disk;
mod effects;
mod exit_reason;
mod fatal_line;
mod fault_fields;
mod fault_words;
mod final_write;
mod finding;
pub mod finding_names;
mod generator;
mod harness;
mod history;
mod http_status;
mod injection;
mod judgement;
mod known;
mod lines;
mod link;
mod machine;
mod marks;
pub mod memory;
mod message;
mod model;
pub mod names;
mod nemesis;
mod no_order;
mod node_names;
mod nodes;
pub mod null;
mod numbers;
mod obligations;
mod op;
mod op_error;
mod operator_status;
mod outage_figures;
mod pace;
mod pages;
mod plan;
mod properties;
mod race;
mod reach;
mod regions;
mod rng;
mod rule_result;
pub mod rules;
mod run_event;
mod scenario;
mod scheduler;
#[cfg(feature = "schema")]
pub mod schema;
mod settings;
mod share;
pub mod sorting;
pub mod speed;
mod split;
mod stage_span;
mod stages;
mod statements;
mod step;
pub mod stored;
pub mod suite;
mod symptom;
mod target;
mod test_event;
mod testable_promise;
pub mod text;
mod time_limit;
mod timeline;
mod topology;
mod trigger;
mod upsets;
mod verdict;
mod workload;

pub use anomalies::{
    Anomaly, Cycle, Dependency, FlawedElement, LogExcerpt, Period, ReplicaAnswer, Script, SuiteTrial, Wording,
};
pub use arguments::Words;
pub use arming::{Arming, Latch};
pub use availability::{AvailabilityRequirement, Disruption, RequestKind};
pub use caveat::{Caveat, CaveatKind};
pub use checker::{Checker, EarlyAnomaly, Intake, Limits, check_operations, judge_operations};
pub use client::Client;
pub use cluster::Cluster;
pub use confirmation::{Confirmation, Recurrence, Threshold};
pub use consumers::{Consumer, ConsumerTrial};
pub use container::{
    ComposeService, Container, ContainerDetails, IN_IMAGE_COMMAND, MissingFeature, Mount, THIS_PROGRAM,
    folder_in_image, in_image, program_in_image,
};
pub use copies::{COPIES_QUIET_MS, CopyComparison, CopyDifference};
pub use disk::{DiskModel, Fate, LAYER_CHANGES, LAYER_WORK, UnknownDisk};
pub use effects::{Effect, Effects};
pub use exit_reason::ExitReason;
pub use fatal_line::general_line;
pub use fault_fields::FaultFields;
pub use fault_words::{Hit, fault_in_words, fault_in_words_with, name_and_hit};
pub use final_write::writes_fresh_key;
pub use finding::{CommandTimes, ErrorCount, FaultCounts, Finding, PairResult, Remark, RunFacts};
pub use generator::{Ask, EachThread, Endless, Focus, Generator, Limit, Next, Sequence};
pub use harness::{ClockOffset, FaultReport, HarnessEvent, NodeExit, Phase};
pub use history::{HISTORY_VERSION, History, HistoryError, Operation};
pub use http_status::HttpStatus;
pub use injection::{InjectionId, Lock, Probe};
pub use judgement::{Judgement, Totals, VERDICT_VERSION, VerdictFile};
pub use known::{KnownCause, KnownCauseError};
pub use lines::Lines;
pub use link::switch::{
    ConnectionFailure, ConnectionRule, Handling, HitSocket, Hits, Openers, PROBE_PORTS, Party, RuleId,
    StreamTap, SwitchControl, Wiretap,
};
pub use link::{Distribution, End, Fabric, LinkCounters, LinkRule};
pub use machine::Machine;
pub use marks::{FirstUse, MarkError, Marks, MinorityLimit};
pub use message::{Message, NamePlace};
pub use model::{Answer, Blind, Model, Open, Resumable, Timed};
pub use nemesis::{Aimed, FaultError, FaultFuture, FaultProfile, Nemesis, SetupStage};
pub use no_order::{CallChange, CitedCall, Core, DueStates, LongestOrder, NoOrder};
pub use node_names::NodeNames;
pub use nodes::{
    ActionPart, ClusterSpec, DATA_MOUNT, DISK_FILES, DISK_KIND, Home, Launch, LaunchChange, NodeSpec,
};
pub use numbers::whole_numbers;
pub use obligations::Obligation;
pub use op::{Event, EventKind, Key, NEMESIS, Op, Outcome, Process};
pub use op_error::{ErrorKind, OpError};
pub use operator_status::{OperatorState, OperatorStatus};
pub use outage_figures::{FaultFigures, LoadFigures, OutageFigures};
pub use pace::Condition;
pub use pages::{begin_page, watch_pages};
pub use plan::{Check, CheckTime, PLAN_VERSION, Plan, newer};
pub use properties::{LockLease, Properties, Reads};
pub use race::{
    CallEffect, CommitFault, HoldRank, Interruption, RACE_PROBABILITY, Race, RaceOffset, Racer, Schedule,
    StoreCall, Turn, holds_of,
};
pub use reach::Reach;
pub use regions::Regions;
pub use rng::{Rng, splitmix64};
pub use run_event::RunEvent;
pub use scenario::{CallSequence, FileCalls, ScenarioMark, TrialPart};
pub use scheduler::{
    Adaptation, Decision, Expectation, FixedPlan, Observation, Order, Scheduler, StepFacts, Wait,
    WriteOutage, outage_ms_min, scheduler_with,
};
pub use settings::{
    Availability, BrokenPair, Damage, Derived, NamedSteps, RaceRequests, SettingError, Settings, StorePort,
    TIME_MS_MAX, Tries,
};
pub use share::Share;
pub use split::words;
pub use stage_span::StageSpan;
pub use stages::{
    BURST_STAGE, DEPOSED_MS, FAILOVER_STAGE, INTERRUPTED_WRITES_STAGE, POWER_LOSS_STAGE, RANDOM_STAGE,
    StageLeftOut, Stages,
};
pub use statements::{HeldRace, NO_STATEMENTS, Statement, StatementMark, schedules_in_words};
pub use step::{FaultStep, LONG_FAULT_MS};
pub use stored::verdict::SCRIPT;
pub use symptom::{Impact, Symptom};
pub use target::{
    Actions, Bug, Membership, PROXY_VARIABLES, Primary, Target, TargetError, URL_TARGET, Versions,
};
pub use test_event::{TestEvent, TestOutcome};
pub use testable_promise::TestablePromise;
pub use time_limit::TimeLimit;
pub use timeline::{FaultWindow, Injection, Outage, Phases, Timeline};
pub use topology::{Restart, Role, Topology};
pub use trigger::Trigger;
pub use upsets::upset_nodes;
pub use verdict::Verdict;
pub use workload::{EndState, LaterProbes, PROBE_EVENT, ProbeHost, Probes, Promise, Workload};

/// A boxed future, as returned by the asynchronous methods of object-safe traits.
pub type BoxFuture<'a, T> = std::pin::Pin<Box<dyn Future<Output = T> + Send + 'a>>;
