//! What happened in a repetition.

pub(crate) mod connection;
pub(crate) mod output;
pub(crate) mod request;
pub(crate) mod service_call;

use std::collections::BTreeSet;

use ordeal_core::internal::suite::Call;

use crate::observation::connection::Connection;
use crate::observation::request::Request;
use crate::observation::service_call::ServiceCall;
use crate::trials::script::PlacedFault;

#[derive(Clone, Debug, Default)]
pub struct Ran {
    pub began_ns: u64,
    pub took_ms: u64,
    /// `None` if it did not end by itself.
    pub exit_code: Option<i32>,
    /// Whether the service in which it ran has exited meanwhile.
    pub has_lost_service: bool,
    /// Whether any service has exited by itself and stayed down, which is a violation of its own.
    pub has_crash: bool,
    /// The end of its output, and the file that has it.
    pub output: String,
    pub file: String,
    pub requests: Vec<Request>,
    pub connections: Vec<Connection>,
    /// How many further requests and connections were not kept.
    pub requests_left_out: u64,
    /// The strikes as far as they were carried out, and what each has done.
    pub struck: Vec<PlacedFault>,
    pub injections: Vec<Injection>,
    /// When the first began, and for how long all have held up the suite.
    pub struck_ms: u64,
    pub held_ms: u64,
    /// What came of the script's probe, if its request was refused.
    pub probed: Option<Probed>,
    pub calls: Vec<ServiceCall>,
    pub aftermath: Aftermath,
}

/// What followed a fault at a call.
#[derive(Clone, Debug, Default)]
pub struct Aftermath {
    /// The writes that got an error from it.
    pub errors: Vec<Call>,
    /// Whether the caller has closed the connection of a held call.
    pub has_caller_left: bool,
    /// Until how long after the fault the suite has waited, and whether that is all of the script's time.
    pub waited_ms: Option<u64>,
    pub is_waited_out: bool,
    /// Whether no service has written anything during the wait.
    pub was_quiet: bool,
    /// The request that was repeated until then, with its last answer, and whether that differs as the first did.
    pub unsettled: Option<(Call, Request)>,
    pub is_unchanged: bool,
}

/// What a fault has done.
#[derive(Clone, Debug, Default)]
pub struct Injection {
    /// With the names of services: `kill redis`.
    pub words: String,
    /// Whether it has ended the processes of its nodes.
    pub stops: bool,
    /// Its nodes, if it has no links.
    pub nodes: BTreeSet<usize>,
    pub links: BTreeSet<(usize, usize)>,
}

/// What came of sending a refused request until the time for the recovery was over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Probed {
    Answered,
    StillRefused,
    /// The same, but perhaps only because it is a write that was sent more than once.
    Unclear,
}
