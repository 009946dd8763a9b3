//! What the harness of a faster run asks its tracer to do with the clocks of a process.

use std::path::PathBuf;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::TraceError;
use crate::clock::deadline::{Call, Change};
use crate::kernel::tracer_call::{self, Message};

/// What the harness cannot do itself, because processes have a tracer already.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Request {
    /// Map this control page in the process. Answer: nothing.
    Attach { pid: i32, file: PathBuf },
    /// Read the clocks of the process. Answer: the reading.
    Read { pid: i32 },
    /// Change a call of the thread. Answer: the result.
    Retime { tid: i32, call: Call, change: Change },
}

/// Asks the tracer, and waits for its answer.
pub(super) fn ask<T: DeserializeOwned>(request: &Request) -> Result<T, TraceError> {
    tracer_call::send(&Message::Clock(request))
        .map_err(|e| TraceError::Failed(format!("cannot ask the tracer: {e}")))?
}
