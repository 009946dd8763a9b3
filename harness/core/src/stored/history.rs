//! What differs between the histories of the releases.
//!
//! | version | differs from the next in |
//! |---|---|
//! | 1 | The harness's events number nodes from 0. [`HarnessEvent::of`](crate::HarnessEvent::of) accepts both forms. |
//!
//! Within version 2, events have gained fields. Histories of other tools and those written by hand lack them too, so
//! they are optional: the id and the effects of an injection, and the exit status of a node.

use serde::Deserialize;

use crate::{HISTORY_VERSION, HistoryError, newer};

/// The first releases recorded an operation of this name where a client had nothing to do.
pub const IDLE_OPERATION: &str = "wait";

/// Rejects a history of a later version, according to its first line.
pub(crate) fn check_version(text: &str) -> Result<(), HistoryError> {
    #[derive(Deserialize)]
    struct First {
        version: u64,
    }
    let first = text.lines().next().and_then(|line| serde_json::from_str::<First>(line).ok());
    match first.filter(|first| first.version > u64::from(HISTORY_VERSION)) {
        None => Ok(()),
        Some(First { version }) => {
            Err(HistoryError::Line { line: 1, why: newer("history", version, HISTORY_VERSION) })
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use crate::{Effect, Effects, HarnessEvent, History};

    fn injected(version: u32, nodes: &Value) -> History {
        let report = json!({ "fault": "pause", "installed": { "nodes": nodes }, "proved": true });
        let event = json!({
            "version": version, "index": 0, "time": 1, "process": "nemesis", "type": "info", "f": "inject", "value": report,
        });
        History::parse(&format!("{event}\n")).unwrap()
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
