//! Reads the fields of faults that other parts need. Each fault has its own JSON, in which these names mean the same.

use serde_json::Value;

/// The arguments of a fault, what it has installed, or what its probe has seen.
#[derive(Clone, Copy, Debug)]
pub struct FaultFields<'a>(pub &'a Value);

impl<'a> FaultFields<'a> {
    /// The operator's action that it runs.
    pub fn action(self) -> Option<&'a str> {
        self.0["action"].as_str()
    }

    /// The only port that it hits.
    pub fn port(self) -> Option<u64> {
        self.0["port"].as_u64()
    }

    /// What it works with, such as `iptables`.
    pub fn mechanism(self) -> Option<&'a str> {
        self.0["mechanism"].as_str()
    }

    /// The names of the nodes that it lists.
    pub fn nodes(self) -> impl Iterator<Item = &'a str> {
        self.0["nodes"].as_array().into_iter().flatten().filter_map(Value::as_str)
    }

    /// Whether it has killed a node that did not exit in time.
    pub fn has_killed(self) -> bool {
        !self.0["killed"][0].is_null()
    }

    /// Whether it changes the monotonic clock too.
    pub fn is_monotonic(self) -> bool {
        self.0["monotonic"] == true
    }

    /// By how much it has put a clock ahead after this time.
    pub fn skew_ns(self, lasted_ms: i64) -> Option<i64> {
        let of_step = self.0["offset_ms"].as_i64().map(|ms| ms.saturating_mul(1_000_000));
        of_step.or(self.0["ppm"].as_i64().map(|ppm| ppm.saturating_mul(lasted_ms)))
    }

    /// The files of a node that it has changed.
    pub fn files_of(self, node: &str) -> impl Iterator<Item = &'a str> {
        let of_node = self.0.as_array().into_iter().flatten().filter(move |seen| seen["node"] == node);
        of_node.flat_map(|seen| {
            let lost = seen["changed_files"].as_array().into_iter().flatten();
            lost.chain([&seen["damaged"]["file"]]).filter_map(Value::as_str)
        })
    }

    /// The kind of fault that has interrupted it.
    pub fn interrupted_by(self) -> Option<&'a str> {
        self.0["interrupted_by"].as_str()
    }

    /// The first reason in words why its probe has failed, which may be that of one of several nodes.
    pub fn reason(self) -> Option<&'a str> {
        let nested = |part| FaultFields(part).reason();
        match self.0 {
            Value::Object(fields) => self.0["error"]
                .as_str()
                .or(self.0["why"].as_str())
                .or_else(|| fields.values().find_map(nested)),
            Value::Array(parts) => parts.iter().find_map(nested),
            _ => None,
        }
    }
}
