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
//! [`Checker`]; to break something, [`Fault`]. [`null`] has a do-nothing implementation of every trait. [`memory`] is a
//! target without processes, correct or with a planted bug, for tests of the harness itself.

pub mod arguments;
pub mod assertions;
mod checker;
mod client;
mod cluster;
mod compat;
mod container;
mod effects;
mod fault;
mod fault_words;
mod generator;
mod harness;
mod history;
mod injection;
#[doc(hidden)]
pub mod internal;
mod lines;
mod link;
pub mod memory;
mod model;
pub mod names;
mod nodes;
pub mod null;
mod obligations;
mod op;
mod pace;
mod plan;
mod regions;
mod rng;
mod run_event;
mod scheduler;
#[cfg(feature = "schema")]
pub mod schema;
mod settings;
pub mod sorting;
pub mod speed;
mod target;
mod timeline;
mod topology;
mod trigger;
mod verdict;
mod workload;

pub use arguments::Words;
pub use checker::{Checker, EarlyAnomaly, FORGOTTEN, Intake, Limits, check_operations, judge_operations};
pub use client::Client;
pub use cluster::Cluster;
#[allow(deprecated, reason = "exported for programs that still use it")]
pub use compat::words;
pub use container::{Container, IN_IMAGE_COMMAND, Mount, THIS_PROGRAM, in_image, program_in_image};
pub use effects::{Effect, Effects};
pub use fault::{Applies, Fault, Machine};
pub use fault_words::fault_in_words;
pub use generator::{Ask, EachThread, Generator, Limit, Mix, Next, Sequence};
pub use harness::{ClockOffset, FaultReport, HarnessEvent, NodeExit, Phase};
pub use history::{HISTORY_VERSION, History, HistoryError, Operation};
pub use injection::{Aim, InjectionId, Lock, Probe};
pub use lines::Lines;
pub use link::{Distribution, End, Fabric, LinkCounters, LinkRule};
pub use model::{Answer, Blind, Model, Open, Resumable, Timed};
pub use nodes::{ActionPart, ClusterSpec, DISK_FILES, DISK_KIND, Home, Launch, LaunchChange, NodeSpec};
pub use op::{CLIENT_ERROR, CLIENT_EXITED, Event, EventKind, Key, NEMESIS, Op, Outcome, Process};
pub use pace::Condition;
pub use plan::{Check, CheckTime, FaultStep, PLAN_VERSION, Plan, newer};
pub use regions::Regions;
pub use rng::Rng;
pub use run_event::RunEvent;
pub use scheduler::{Decision, FixedPlan, Observation, Order, PacedPlan, Scheduler, Wait, scheduler_for};
pub use target::{Actions, Bug, Membership, PROXY_VARIABLES, Primary, Target, TargetError, Versions};
pub use timeline::{FaultWindow, Injection, Outage, Phases, Timeline};
pub use topology::{Restart, Role, Topology};
pub use trigger::Trigger;
pub use verdict::{Anomaly, Finding, Judgement, Totals, VERDICT_VERSION, Verdict, VerdictFile};
pub use workload::{EndState, Promise, Workload};

/// A boxed future, as returned by the asynchronous methods of object-safe traits.
pub type BoxFuture<'a, T> = std::pin::Pin<Box<dyn Future<Output = T> + Send + 'a>>;
