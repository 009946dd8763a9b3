//! What differs between the histories of the releases.
//!
//! | version | differs from the next in |
//! |---|---|
//! | 1 | The harness's events number nodes from 0. [`HarnessEvent::of`](crate::HarnessEvent::of) accepts both forms. |
//!
//! Within version 2, events have gained fields. Histories of other tools and those written by hand lack them too, so
//! they are optional: the id and the effects of an injection, and the exit status of a node.

use std::fmt;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::ExitReason;

/// The first releases recorded an operation of this name where a client had nothing to do.
pub const IDLE_OPERATION: &str = "wait";
/// What precedes the code of an [`ExitReason`].
const EXIT_CODE: &str = "exit status: ";

impl fmt::Display for ExitReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ExitReason::Code(code) => write!(f, "{EXIT_CODE}{code}"),
            ExitReason::Other(text) => f.write_str(text),
        }
    }
}

impl Serialize for ExitReason {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for ExitReason {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let text = String::deserialize(from)?;
        let code = text.strip_prefix(EXIT_CODE).and_then(|code| code.parse().ok());
        Ok(code.map_or(ExitReason::Other(text), ExitReason::Code))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use crate::{Effect, Effects, ExitReason, HarnessEvent, History};

    fn injected(version: u32, nodes: &Value) -> History {
        let report = json!({ "fault": "pause", "installed": { "nodes": nodes }, "proved": true });
        let event = json!({
            "version": version, "index": 0, "time": 1, "process": "nemesis", "type": "info", "f": "inject", "value": report,
        });
        History::parse(&format!("{event}\n")).unwrap()
    }

    #[test]
    fn an_exit_is_stored_as_text() {
        for (text, reason) in [
            ("exit status: 0", ExitReason::Code(0)),
            ("exit status: 137", ExitReason::KILLED),
            ("no process 137", ExitReason::Other("no process 137".to_owned())),
        ] {
            assert_eq!(json!(reason), text);
            assert_eq!(serde_json::from_value::<ExitReason>(json!(text)).unwrap(), reason);
        }
    }

    #[test]
    fn an_injection_of_version_1_has_named_nodes_and_effects() {
        let first = injected(1, &json!([0, 2]));
        let second = injected(2, &json!(["n1", "n3"]));
        assert_eq!(HarnessEvent::of(&first.events[0]).unwrap(), HarnessEvent::of(&second.events[0]).unwrap());
        for history in [first, second] {
            assert_eq!(
                Vec::from_iter(Effects::of(&history.events[0]).nodes(Effect::Suspended)),
                ["n1", "n3"]
            );
        }
    }
}
