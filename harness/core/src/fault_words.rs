//! Describes what a fault did, e.g. `kill n2 n4` or `partition n1 n2 | n3`.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::names::named;
use crate::timeline;

/// More links than this are only counted.
const LINKS_MAX: usize = 3;

/// Describes an injection of this fault, from the data that [`crate::Fault::inject`] returned.
pub fn fault_in_words(fault: &str, installed: &Value) -> String {
    let installed = named(installed);
    let name = installed["action"].as_str().unwrap_or(fault);
    let whom = match links(&installed["cut"]) {
        Some(cut) => sides(&cut).or_else(|| one_way(&cut)).unwrap_or_else(|| in_words(&cut)),
        None => match links(&installed["links"]) {
            Some(links) => in_words(&links),
            None => nodes(&installed).join(" "),
        },
    };
    format!("{name} {whom}").trim_end().to_owned()
}

type Links<'a> = BTreeSet<(&'a str, &'a str)>;

fn links(value: &Value) -> Option<Links<'_>> {
    let links: Links<'_> = timeline::links(value).collect();
    (!links.is_empty()).then_some(links)
}

/// The groups that are partitioned from one another, if the links cut every connection between them.
fn sides(cut: &Links<'_>) -> Option<String> {
    let mut unreachable: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    cut.iter().for_each(|(from, to)| _ = unreachable.entry(from).or_default().insert(to));
    let all: BTreeSet<&str> = cut.iter().flat_map(|(from, to)| [*from, *to]).collect();
    let mut sides: BTreeMap<&BTreeSet<&str>, BTreeSet<&str>> = BTreeMap::new();
    unreachable.iter().for_each(|(node, others)| _ = sides.entry(others).or_default().insert(node));
    let whole = sides.iter().all(|(others, side)| others.iter().eq(all.difference(side)));
    let mut sides: Vec<String> = sides.into_values().map(|side| Vec::from_iter(side).join(" ")).collect();
    sides.sort();
    (whole && sides.len() > 1).then(|| sides.join(" | "))
}

/// `n1 n2 → n3 n5`, if exactly the links from all nodes of one side to all of another are cut.
fn one_way(cut: &Links<'_>) -> Option<String> {
    let (from, to): (BTreeSet<&str>, BTreeSet<&str>) = cut.iter().copied().unzip();
    let whole = cut.len() > 1 && cut.len() == from.len() * to.len() && from.is_disjoint(&to);
    whole.then(|| [from, to].map(|side| Vec::from_iter(side).join(" ")).join(" → "))
}

fn in_words(links: &Links<'_>) -> String {
    if links.len() > LINKS_MAX {
        return format!("on {} links", links.len());
    }
    links.iter().map(|(from, to)| format!("{from}→{to}")).collect::<Vec<_>>().join(" ")
}

/// The nodes in the field `node`, `nodes` or `killed`, or else in the lists of all other fields; each once.
pub(crate) fn nodes(installed: &Value) -> Vec<&str> {
    if let Some(node) = installed["node"].as_str() {
        return vec![node];
    }
    if let Some(named) = installed["nodes"].as_array().or(installed["killed"].as_array()) {
        return named.iter().filter_map(|node| node.as_str().or(node["node"].as_str())).collect();
    }
    let parts = installed.as_object().into_iter().flat_map(|fields| fields.values());
    let nodes = parts.filter_map(Value::as_array).flatten().filter_map(|part| part["node"].as_str());
    let mut listed = BTreeSet::new();
    nodes.filter(|node| listed.insert(*node)).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn descriptions_name_the_affected_nodes() {
        let both = |pairs: &[(&str, &str)]| -> Value {
            pairs.iter().flat_map(|(a, b)| [json!([a, b]), json!([b, a])]).collect()
        };
        for (fault, installed, expected) in [
            ("kill", json!({ "already_down": ["n1"], "nodes": ["n2", "n4"] }), "kill n2 n4"),
            ("kill", json!({ "nodes": [0] }), "kill n1"),
            ("join", json!({ "after_ms": 68, "node": "n7" }), "join n7"),
            ("action", json!({ "action": "failover", "nodes": ["n2"] }), "failover n2"),
            ("power-loss", json!({ "losses": [{ "node": "n1" }, { "node": "n2" }] }), "power-loss n1 n2"),
            ("partition", json!({ "cut": both(&[("n1", "n3"), ("n2", "n3")]) }), "partition n1 n2 | n3"),
            (
                "partition",
                json!({ "cut": both(&[("n1", "n2"), ("n1", "n3"), ("n2", "n3")]) }),
                "partition n1 | n2 | n3",
            ),
            ("partition", json!({ "cut": [["n1", "n3"]] }), "partition n1→n3"),
            (
                "partition",
                json!({ "cut": [["n1", "n3"], ["n1", "n5"], ["n2", "n3"], ["n2", "n5"]] }),
                "partition n1 n2 → n3 n5",
            ),
            (
                "partition",
                json!({ "cut": both(&[("n1", "n2"), ("n2", "n3"), ("n3", "n4")]) }),
                "partition on 6 links",
            ),
            ("delay", json!({ "links": [["n4", "n1"]], "delay_ms": 3 }), "delay n4→n1"),
            ("bit-rot", json!({ "damaged": [{ "node": 0 }], "started": [{ "node": 0 }] }), "bit-rot n1"),
            ("fd-limit", json!({ "nodes": [{ "node": 1 }] }), "fd-limit n2"),
            ("fd-limit", Value::Null, "fd-limit"),
        ] {
            assert_eq!(fault_in_words(fault, &installed), expected);
        }
    }
}
