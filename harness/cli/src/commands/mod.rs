//! One file per command, or per family of commands.

pub(crate) mod audit;
pub(crate) mod bench;
pub(crate) mod bench_clients;
pub(crate) mod bench_runs;
pub(crate) mod campaigns;
pub(crate) mod check;
pub(crate) mod client;
pub(crate) mod crash_test;
pub(crate) mod doctor;
mod drafts;
pub(crate) mod export;
pub(crate) mod fault;
pub(crate) mod generate;
pub(crate) mod image;
pub(crate) mod list;
mod logs;
pub(crate) mod manual;
pub(crate) mod new;
pub(crate) mod node;
pub(crate) mod run;
pub(crate) mod schema;
pub(crate) mod session;
pub(crate) mod show;
mod started;
pub(crate) mod target;
pub(crate) mod test;
