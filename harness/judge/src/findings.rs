//! The findings of a run before its verdict, each with its subject.

use ordeal_core::Finding;

/// The finding about a run that did not reach its end.
pub const COMPLETE: &str = ordeal_report::COMPLETE;
/// The finding about evidence that cannot be read.
pub(crate) const EVIDENCE: &str = "evidence";
/// The finding about operations that the server lacks.
pub(crate) const OPERATIONS: &str = "not-implemented";
/// The finding about a message to an unknown node.
pub(crate) const NODE_NAMES: &str = "node-names";
/// The finding about a client that gave more answers than it got requests.
pub(crate) const PROTOCOL: &str = "client-protocol";
/// The finding about a promise of the user that the run has not tested.
pub(crate) const PROMISES: &str = "untested-promise";
/// The finding about a service that may have failed only under Ordeal.
pub(crate) const SERVICES: &str = "services";

pub(crate) type Findings = Vec<(Subject, Finding)>;

/// What a finding is about. Its name does not tell, because users and use cases choose names too.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Subject {
    /// The results of operations, as the workload's checkers judge them.
    Answers,
    /// How well clients were served.
    Service,
    Faults,
    Crashes,
    Logs,
    Recovery,
    /// A check of the user.
    Check,
    /// One that must pass within some time.
    Deadline,
    /// A load command, or a suite.
    Load,
    Obligations,
    /// Whether the record of the run is whole.
    End,
    /// What may explain the other findings.
    Cause,
    Other,
}
