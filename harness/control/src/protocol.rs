//! The lines on the control socket: one JSON object for each request, and one for each reply.

use std::fmt::Display;
use std::num::NonZeroU16;

use ordeal_core::{Key, NodeNames, TestEvent};
use ordeal_planner::PlanError;
use ordeal_runner::{CallError, RunError};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// The version of the protocol. New calls, optional fields and error codes do not change it.
pub const VERSION: u64 = 1;

/// A request, without its `version`.
#[derive(Debug, PartialEq, Deserialize)]
#[serde(tag = "call", rename_all = "kebab-case", deny_unknown_fields)]
pub(crate) enum Request {
    Status {},
    Primary {},
    WaitReady {
        nodes: Option<Vec<String>>,
        timeout_ms: Option<u32>,
    },
    Inject {
        fault: String,
    },
    Arm {
        fault: String,
    },
    Disarm {
        trap: u64,
    },
    Heal {
        id: Option<u64>,
    },
    Invoke {
        node: Option<String>,
        f: String,
        key: Option<Key>,
        #[serde(default)]
        value: Value,
    },
    StartLoad {},
    StopLoad {},
    Exec {
        node: Option<String>,
        command: Vec<String>,
        timeout_ms: Option<u32>,
    },
    Logs {
        node: String,
        lines: Option<usize>,
    },
    Address {
        node: String,
        port: NonZeroU16,
    },
    Test(TestEvent),
    Check {},
    Stop {},
}

/// The reply to a request that was not carried out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Refusal {
    code: Code,
    message: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Code {
    Invalid,
    Conflict,
    Unavailable,
    NotProved,
    Ending,
    Failed,
}

pub(crate) type Reply = Result<Value, Refusal>;

impl Code {
    pub(crate) fn because(self, message: impl Display) -> Refusal {
        Refusal { code: self, message: message.to_string() }
    }
}

impl Refusal {
    /// With the names of services, unless it explains how to name nodes.
    pub(crate) fn named(self, names: &NodeNames) -> Self {
        if self.code == Code::Invalid { self } else { self.code.because(names.in_message(&self.message)) }
    }
}

impl Request {
    pub(crate) fn parse(line: &[u8]) -> Result<Request, Refusal> {
        let mut fields: serde_json::Map<String, Value> = serde_json::from_slice(line).map_err(|why| {
            Code::Invalid
                .because(format!("expected one JSON object per line, such as {{\"call\":\"status\"}}: {why}"))
        })?;
        if let Some(version) = fields.remove("version").filter(|version| *version != VERSION) {
            return Err(Code::Invalid
                .because(format!("this ordeal speaks version {VERSION} of the protocol, not {version}")));
        }
        let request = Value::Object(fields);
        let malformed =
            |why| Code::Invalid.because(format!("the call {} is malformed: {why}", request["call"]));
        Request::deserialize(&request).map_err(malformed)
    }
}

/// A reply as a line.
pub(crate) fn line(reply: &Reply) -> String {
    let reply = match reply {
        Ok(result) => json!({ "ok": result }),
        Err(refusal) => json!({ "error": refusal }),
    };
    format!("{reply}\n")
}

impl From<CallError> for Refusal {
    fn from(error: CallError) -> Self {
        use CallError::*;
        let code = match &error {
            NoProcesses
            | NotPrepared(_)
            | NoSuchInjection(_)
            | NoWorkload
            | NoSuchFunction { .. }
            | NotServing { .. }
            | Command { .. } => Code::Invalid,
            Conflict { .. } => Code::Conflict,
            NoTarget(_) | Down(_) | NotReady(_) | Timeout { .. } | Run(RunError::NoContact(_)) => {
                Code::Unavailable
            }
            NotProved { .. } | NotHealed { .. } => Code::NotProved,
            Ending => Code::Ending,
            _ => Code::Failed,
        };
        match error {
            // The message of `RunError` would say that a run was stopped, but the cluster goes on.
            Run(RunError::NoContact(why)) => code.because(why),
            other => code.because(other),
        }
    }
}

impl From<PlanError> for Refusal {
    fn from(error: PlanError) -> Self {
        if error.is_usage() { Code::Invalid } else { Code::Failed }.because(error)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_malformed_request_says_what_is_wrong() {
        assert_eq!(Request::parse(br#"{"version":1,"call":"heal"}"#), Ok(Request::Heal { id: None }));
        for (line, expected) in [
            (&b"status"[..], "one JSON object per line"),
            (b"[1]", "expected a map"),
            (b"\xff", "one JSON object per line"),
            (br#"{"call":"explode"}"#, "unknown variant `explode`, expected one of `status`"),
            (br#"{"call":"inject"}"#, "missing field `fault`"),
            (br#"{"call":"status","verbose":true}"#, "unknown field `verbose`"),
            (
                br#"{"call":"address","node":"n1","port":70000}"#,
                "the call \"address\" is malformed: invalid value: integer `70000`",
            ),
            (br#"{"call":"status","version":2}"#, "version 1 of the protocol, not 2"),
        ] {
            let refusal = Request::parse(line).unwrap_err();
            assert!(refusal.code == Code::Invalid && refusal.message.contains(expected), "{refusal:?}");
        }
    }

    #[test]
    fn the_manual_describes_every_call() {
        let manual = include_str!("../../manual/reference/control-protocol.md");
        let refusal = Request::parse(br#"{"call":""}"#).unwrap_err().message;
        let calls: Vec<&str> =
            refusal.split("one of").nth(1).unwrap().split('`').skip(1).step_by(2).collect();
        assert!(calls.len() > 10, "{calls:?}");
        for call in calls {
            assert!(manual.lines().any(|line| line.starts_with(&format!("| `{call}` |"))), "{call}");
        }
    }
}
