//! The offsets of the nodes' clocks over time, as recorded by the clock faults.

use std::collections::BTreeMap;

use ordeal_core::{ClockOffset, Effect, Effects, HarnessEvent, History};
use serde_json::{Value, json};

/// A node's offset at one moment.
struct Sample {
    at_ns: u64,
    offset_us: i64,
}

/// The samples of each node, by time.
fn samples(history: &History) -> BTreeMap<String, Vec<Sample>> {
    let mut nodes: BTreeMap<String, Vec<Sample>> = BTreeMap::new();
    let mut injections: Vec<(u64, Effects)> = Vec::new();
    for event in &history.events {
        match HarnessEvent::of(event) {
            Some(HarnessEvent::Injected(_)) => injections.push((event.time, Effects::of(event))),
            Some(HarnessEvent::ClockOffset(ClockOffset { node, offset_us, at_ms_after_inject, .. })) => {
                let skew =
                    injections.iter().rfind(|(_, effects)| effects.may_affect(Effect::ClockWrong, &node));
                let injected_ns = skew.map_or(0, |(time_ns, _)| *time_ns);
                // Samples taken in between are handed over together when the fault is healed.
                let at_ns = at_ms_after_inject
                    .map_or(event.time, |ms| injected_ns.saturating_add(ms.saturating_mul(1_000_000)));
                nodes.entry(node).or_default().push(Sample { at_ns, offset_us });
            }
            _ => {}
        }
    }
    nodes.values_mut().for_each(|samples| samples.sort_by_key(|s| s.at_ns));
    nodes
}

/// The offsets of each node's clock: pairs of a time and microseconds. `time` converts a time to the axis.
pub(crate) fn offsets(history: &History, time: &dyn Fn(u64) -> u64) -> Value {
    let pairs = |samples: Vec<Sample>| -> Value {
        samples.iter().map(|sample| json!([time(sample.at_ns), sample.offset_us])).collect()
    };
    samples(history).into_iter().map(|(node, samples)| (node, pairs(samples))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn samples_are_placed_at_their_own_time() {
        let lines = [
            r#"{"index":0,"time":1000000000,"process":"nemesis","type":"info","f":"inject","value":{"fault":"clock-step","proved":true}}"#,
            r#"{"index":1,"time":4000000000,"process":"nemesis","type":"info","f":"clock-offset","value":{"node":"n2","offset_us":-60000000,"at_ms_after_inject":500}}"#,
            r#"{"index":2,"time":4000000000,"process":"nemesis","type":"info","f":"clock-offset","value":{"node":"n3","offset_us":1}}"#,
        ];
        let history = History::parse(&(lines.join("\n") + "\n")).unwrap();
        let expected = json!({ "n2": [[1_500_000_000_u64, -60_000_000]], "n3": [[4_000_000_000_u64, 1]] });
        assert_eq!(offsets(&history, &|ns| ns), expected);
    }
}
