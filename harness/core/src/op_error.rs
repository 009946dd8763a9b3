//! Why an operation has failed, or why its outcome is unknown.

use crate::HttpStatus;

/// The error of an operation.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text}")]
pub struct OpError {
    /// What code may decide by.
    pub kind: ErrorKind,
    /// What people read, and a history stores.
    pub text: String,
}

/// What is known about an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorKind {
    /// No byte of the request was sent.
    NotSent,
    /// The connection ended without a whole response.
    Closed,
    /// The client gave no answer in time.
    Timeout,
    /// The client, or an adapter in front of the system, is at fault.
    Client,
    /// The client could not parse a response.
    InvalidResponse,
    /// The pages of a list did not end.
    EndlessList,
    /// The client's program has exited, which a fault may explain.
    ClientExited,
    /// The server has answered with this status.
    Status(HttpStatus),
    /// It has answered 409 in a framework's own format, so the reason may be none of the contract's.
    PlainConflict,
    /// Only its text says more.
    Other,
}

impl ErrorKind {
    /// The status with which the server has answered.
    pub fn status(self) -> Option<HttpStatus> {
        match self {
            ErrorKind::Status(status) => Some(status),
            ErrorKind::PlainConflict => Some(HttpStatus(409)),
            _ => None,
        }
    }

    /// Whether a response does not match the contract.
    pub fn breaks_contract(self) -> bool {
        matches!(self, ErrorKind::InvalidResponse | ErrorKind::EndlessList)
    }

    /// Whether the client is at fault, or cannot use the response. Retrying such an operation is pointless.
    pub fn is_client_error(self) -> bool {
        self == ErrorKind::Client || self.breaks_contract()
    }

    /// Whether it is a client error or the exit of a client, and so says nothing about the system.
    pub fn is_of_client(self) -> bool {
        self == ErrorKind::ClientExited || self.is_client_error()
    }

    /// Whether the request itself is rejected, so that a longer wait would not change it.
    pub fn is_lasting(self) -> bool {
        self.is_client_error() || self.status().is_some_and(HttpStatus::is_lasting)
    }
}
