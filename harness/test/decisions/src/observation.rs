//! What the driver has observed in one repetition of the suite, before anything is judged.

pub(crate) mod call_times;
pub(crate) mod connection;
pub(crate) mod output;
pub(crate) mod request;
pub(crate) mod service_call;
pub(crate) mod services;
pub(crate) mod test_span;

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::suite::Call;

use self::connection::Connection;
use self::request::Request;
use self::service_call::ServiceCall;
use self::test_span::TestSpan;
use crate::trials::script::PlacedFault;

/// All that happened in one repetition.
#[derive(Clone, Debug, Default)]
pub struct Observation {
    pub began_ns: u64,
    pub took_ms: u64,
    /// `None` if it did not end by itself.
    pub exit_code: Option<i32>,
    /// Whether the service in which it ran has exited meanwhile.
    pub has_lost_service: bool,
    /// Whether any service has exited by itself and stayed down, which is a violation of its own.
    pub has_crash: bool,
    /// The end of its output.
    pub output: String,
    /// The file with that output, relative to the run directory.
    pub file: String,
    /// The tests that its runner has reported.
    pub tests: Vec<TestSpan>,
    pub requests: Vec<Request>,
    pub connections: Vec<Connection>,
    /// How many further requests and connections were not kept.
    pub requests_left_out: u64,
    /// The script's faults, as far as they were injected.
    pub injected: Vec<PlacedFault>,
    /// What each of them has done.
    pub injections: Vec<Injection>,
    /// When the first of them began.
    pub first_fault_ms: u64,
    /// For how long they have held up the suite.
    pub held_ms: u64,
    /// What came of the script's probe, if its request had to be sent again.
    pub probed: Option<ProbeResult>,
    pub calls: Vec<ServiceCall>,
    pub aftermath: Aftermath,
}

impl Observation {
    /// The connection at one of whose turns a fault was placed.
    pub(crate) fn hit_connection(&self) -> Option<&Connection> {
        self.connections.iter().find(|connection| connection.is_hit)
    }

    /// The number of turns of its connections, by port and node.
    pub(crate) fn turns_by_server(&self) -> BTreeMap<(u16, usize), u32> {
        let mut turns = BTreeMap::new();
        for connection in &self.connections {
            *turns.entry((connection.port, connection.node)).or_default() += connection.turns;
        }
        turns
    }
}

/// What followed a fault at a call, or came of a wait after another fault.
#[derive(Clone, Debug, Default)]
pub struct Aftermath {
    /// The writes that got an error from it.
    pub errors: Vec<Call>,
    /// The first of them, with that error.
    pub first_error: Option<Request>,
    /// Whether the request with the fault had not made all its usual writes when its error was handled.
    pub lacks_writes: bool,
    /// Whether Ordeal has answered requests in place of the stack, because they have an id that it has handed over.
    pub has_simulated_answers: bool,
    /// Whether the caller has closed the connection of a held call.
    pub has_caller_left: bool,
    /// Until how long after the fault the suite has waited.
    pub waited_ms: Option<u64>,
    /// Whether that is all of the script's time.
    pub is_waited_out: bool,
    /// Whether no service has written anything during the wait.
    pub was_quiet: bool,
    /// The last request that was repeated until it got its usual answer.
    pub settled: Option<Call>,
    /// The request that was repeated until the time was over, with its last answer.
    pub unsettled: Option<(Call, Request)>,
    /// Whether that answer differs from the baseline as the first one did.
    pub is_unchanged: bool,
}

impl Aftermath {
    /// Whether the stack has had all its time, and written nothing in it.
    pub(crate) fn was_idle_throughout(&self) -> bool {
        self.is_waited_out && self.was_quiet
    }
}

/// What a fault has done.
#[derive(Clone, Debug, Default)]
pub struct Injection {
    /// Its description, with the names of services: `kill redis`.
    pub words: String,
    /// Whether it has ended the processes of its nodes.
    pub stops: bool,
    /// Its nodes, if it has no links.
    pub nodes: BTreeSet<usize>,
    pub links: BTreeSet<(usize, usize)>,
}

/// What came of sending a request until it is accepted, or gets its usual answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProbeResult {
    Answered,
    /// That did not happen in all the time.
    Outlasted,
    /// The same, but perhaps only because it is a write that was sent more than once.
    Unclear,
}
