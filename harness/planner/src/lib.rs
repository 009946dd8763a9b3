//! Turns settings into a plan, and a plan into the target, workload and faults that carry it out.
//!
//! Everything that can be refused is refused here, before a process starts.

mod allowed;
mod checks;
mod disk;
mod error;
mod faults;
mod images;
mod moved;
mod named_faults;
mod on_request;
mod plan_file;
mod possible;
mod promises;
mod request;
mod requested;
mod requests;
mod resolve;
mod resolved;
mod schedule;
mod scratch;
mod settings;
mod stack;
mod stages;
mod steering;
mod steps;
mod suite;
mod systems;
mod use_cases;
mod workloads;

pub use error::PlanError;
pub use faults::survives_kill;
pub use moved::{learn_secrets, manifest_of};
pub use on_request::{FaultParser, plan_of_session, requested_step};
pub use plan_file::{CLIENTS_MAX, KEYS_MAX, NODES_MAX, RATE_MAX, RATE_MIN, TIME_MS_MAX, read_plan};
pub use promises::with_promises_of;
pub use request::{Concurrency, RunRequest, Upgrade};
pub use requests::requests_of;
pub use resolve::{OP_TIMEOUT_MS, draw_seed, resolve};
pub use resolved::Resolved;
pub use scratch::Scratch;
pub use settings::check_promise;
pub use stack::Stack;
pub use stages::stage::Stage;
pub use stages::table::STAGES;
pub use systems::{first_launch, this_program, version_option_of};
pub use use_cases::{record_options, record_roles};
pub use workloads::{find_workload, workload_of, workload_of_run};
