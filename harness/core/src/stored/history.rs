//! What differs between the histories of the releases.
//!
//! | version | differs from the next in |
//! |---|---|
//! | 1 | The harness's events number nodes from 0. [`HarnessEvent::of`](crate::HarnessEvent::of) accepts both forms. |
//!
//! Within version 2, events have gained fields. Histories of other tools and those written by hand lack them too, so
//! they are optional: the id and the effects of an injection, and the exit status of a node.

/// The first releases recorded an operation of this name where a client had nothing to do.
pub const IDLE_OPERATION: &str = "wait";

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
