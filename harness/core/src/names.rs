//! Node names: `n1`, `n2` and so on, in plans, histories and messages.
//!
//! In the code of faults, arguments and results use indices from 0. [`named`] and [`numbered`] convert the fields that
//! contain nodes. Both accept either form.

use serde_json::Value;

/// The fields that contain nodes: one node, a list, or nested lists.
const FIELDS: &[&str] = &[
    "already_down",
    "among",
    "armed",
    "back",
    "blocked",
    "clients",
    "crowded",
    "cut",
    "down",
    "ended_by_itself",
    "from",
    "killed",
    "leaked",
    "left",
    "link",
    "links",
    "lost",
    "masked_by_others",
    "node",
    "nodes",
    "not_refused",
    "order",
    "pairs",
    "primaries",
    "refused",
    "sides",
    "to",
    "turns",
];
/// The only field in which a single number is a node. `"nodes": 5` is a count.
const ONE: &str = "node";

/// Words that no role may have as its name: in faults, they select nodes or links, or shape a partition.
pub const RESERVED: &[&str] = &[
    "all",
    "one",
    "minority",
    "majority",
    "primary",
    "primaries",
    "clients",
    "from",
    "to",
    "halves",
    "ring",
    "bridge",
    "reject",
    "swizzle",
    "flap",
];

/// A hint such as `` (did you mean `kill`?)`` for an unknown name, if a known one is similar; otherwise an empty
/// string.
pub fn meant<'a>(name: &str, known: impl IntoIterator<Item = &'a str>) -> String {
    const CLOSE: f64 = 0.8;
    // A single typo makes short names too dissimilar by the usual measure.
    let is_slip = |known: &str| known.len() > 2 && strsim::osa_distance(name, known) == 1;
    let likeness =
        |known: &'a str| (if is_slip(known) { 1.0 } else { strsim::jaro_winkler(name, known) }, known);
    let nearest = known.into_iter().map(likeness).max_by(|a, b| a.0.total_cmp(&b.0));
    let nearest = nearest.filter(|(likeness, _)| *likeness > CLOSE);
    nearest.map_or_else(String::new, |(_, known)| format!(" (did you mean `{known}`?)"))
}

/// The name of the node with this index.
pub fn node(index: usize) -> String {
    format!("n{}", index + 1)
}

/// The names of the nodes with these indices, separated by commas.
pub fn list(indices: &[usize]) -> String {
    indices.iter().map(|&index| node(index)).collect::<Vec<_>>().join(", ")
}

/// The index of the node with this name.
pub fn index(name: &str) -> Option<usize> {
    name.strip_prefix('n')?.parse::<usize>().ok()?.checked_sub(1)
}

/// Replaces node indices with names.
pub fn named(value: &Value) -> Value {
    let name = |value: &Value| {
        let number = value.as_u64().and_then(|number| usize::try_from(number).ok());
        number.filter(|&number| number < usize::MAX).map(|number| node(number).into())
    };
    translated(value, &name)
}

/// Replaces node names with indices.
pub fn numbered(value: &Value) -> Value {
    translated(value, &|value| Some(index(value.as_str()?)?.into()))
}

fn translated(value: &Value, translate: &dyn Fn(&Value) -> Option<Value>) -> Value {
    match value {
        Value::Object(fields) => {
            let field = |(name, value): (&String, &Value)| {
                let value = match value {
                    Value::Array(_) if FIELDS.contains(&&**name) => nodes(value, translate),
                    Value::Number(_) | Value::String(_) if name == ONE => {
                        translate(value).unwrap_or_else(|| value.clone())
                    }
                    _ => translated(value, translate),
                };
                (name.clone(), value)
            };
            Value::Object(fields.iter().map(field).collect())
        }
        Value::Array(items) => items.iter().map(|item| translated(item, translate)).collect(),
        other => other.clone(),
    }
}

fn nodes(value: &Value, translate: &dyn Fn(&Value) -> Option<Value>) -> Value {
    match value {
        Value::Array(items) => items.iter().map(|item| nodes(item, translate)).collect(),
        Value::Object(_) => translated(value, translate),
        other => translate(other).unwrap_or_else(|| other.clone()),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn typos_in_short_and_long_names_are_recognised() {
        let known = ["run", "repeat", "report", "w-1", "partition"];
        for (name, likely) in
            [("rnu", "run"), ("reprot", "report"), ("w1", "w-1"), ("partitions", "partition")]
        {
            assert_eq!(meant(name, known), format!(" (did you mean `{likely}`?)"));
        }
        assert_eq!((meant("x", known), meant("nonsense", known)), (String::new(), String::new()));
    }

    #[test]
    fn only_nodes_are_translated() {
        let numbers = json!({
            "nodes": [0, 2], "torn": 0.3, "seed": 2, "links": {"pairs": [[0, 1]]}, "turns": [{"node": 1, "after_ms": 1}],
        });
        let names = json!({
            "nodes": ["n1", "n3"], "torn": 0.3, "seed": 2, "links": {"pairs": [["n1", "n2"]]},
            "turns": [{"node": "n2", "after_ms": 1}],
        });
        assert_eq!((named(&numbers), numbered(&names)), (names.clone(), numbers.clone()));
        assert_eq!((named(&names), numbered(&numbers)), (names, numbers), "both forms are accepted");
        for same in [json!({"nodes": "all"}), json!({"nodes": 5}), json!([1, 2]), json!(null)] {
            assert_eq!((named(&same), numbered(&same)), (same.clone(), same));
        }
        assert_eq!((index("n1"), index("n0"), index("all"), node(4)), (Some(0), None, None, "n5".to_owned()));
    }
}
