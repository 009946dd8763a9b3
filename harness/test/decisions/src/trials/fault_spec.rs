//! A typed description of a fault, from which the stack builds a step.

use std::fmt;

use ordeal_core::Words;
use ordeal_core::suite::SuiteEvent;

/// A kind of fault, and what it acts on.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FaultSpec {
    pub kind: String,
    pub(crate) target: FaultTarget,
}

/// What a fault acts on. Each name is that of a service with all its replicas, of one replica, or of a node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum FaultTarget {
    Node(String),
    /// The traffic between a client and its server, in both directions.
    Link {
        client: String,
        server: String,
    },
    /// The same, and a partition rejects that traffic instead of dropping it.
    RejectingLink {
        client: String,
        server: String,
    },
    /// The connections that a caller opens to a callee.
    Connections {
        caller: String,
        callee: String,
    },
}

impl FaultSpec {
    pub(crate) fn new(kind: &str, target: FaultTarget) -> Self {
        FaultSpec { kind: kind.to_owned(), target }
    }

    /// The target in the form in which every kind of fault takes its arguments.
    pub fn arguments(&self) -> Words {
        Words::parse(&self.target.to_string())
    }
}

impl fmt::Display for FaultTarget {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            FaultTarget::Node(name) => write!(out, "{name}"),
            FaultTarget::Link { client, server } => write!(out, "{client}-{server}"),
            FaultTarget::RejectingLink { client, server } => write!(out, "{client}-{server}, reject"),
            FaultTarget::Connections { caller, callee } => write!(out, "{caller}>{callee}"),
        }
    }
}

/// Names the fault as a user would in `--faults`.
impl fmt::Display for FaultSpec {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}({})", self.kind, self.target)
    }
}

/// A fault that is left out because the stack cannot have it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct UnavailableFault {
    fault: String,
    why: String,
}

impl UnavailableFault {
    pub fn new(fault: &FaultSpec, why: &impl fmt::Display) -> Self {
        UnavailableFault { fault: fault.to_string(), why: why.to_string() }
    }

    pub(crate) fn into_event(self) -> SuiteEvent {
        SuiteEvent::LeftOut { fault: self.fault, why: self.why }
    }
}
