//! Describes what a fault did, e.g. `kill n2 n4` or `partition n1 n2 | n3`.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::names::named;

/// More links than this are only counted.
const LINKS_MAX: usize = 3;

/// The nodes or links that an injection hit, by name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Hit {
    /// These nodes; none if they are not known.
    Nodes(Vec<String>),
    /// Every link between these groups was cut.
    Sides(Vec<Vec<String>>),
    /// Exactly the links from all nodes of the first group to all of the second were cut.
    OneWay(Vec<String>, Vec<String>),
    /// These few links, as pairs of sender and receiver.
    Links(Vec<(String, String)>),
    /// This number of links, too many to list.
    ManyLinks(usize),
}

/// Describes an injection of this fault, from the data that [`crate::Nemesis::inject`] returned.
pub fn fault_in_words(fault: &str, installed: &Value) -> String {
    fault_in_words_with(fault, installed, &|nodes| nodes.join(" "))
}

/// The same, with another way to list a group of nodes.
pub fn fault_in_words_with(fault: &str, installed: &Value, list: &dyn Fn(&[String]) -> String) -> String {
    let (name, hit) = name_and_hit(fault, installed);
    let whom = match hit {
        Hit::Nodes(nodes) => list(&nodes),
        Hit::Sides(sides) => Vec::from_iter(sides.iter().map(|side| list(side))).join(" | "),
        Hit::OneWay(from, to) => format!("{} → {}", list(&from), list(&to)),
        Hit::Links(links) => Vec::from_iter(links.iter().map(|(from, to)| format!("{from}→{to}"))).join(" "),
        Hit::ManyLinks(count) => format!("on {count} links"),
    };
    let port = installed["port"].as_u64().map(|port| format!(" (port {port})")).unwrap_or_default();
    format!("{name} {whom}{port}").trim_end().to_owned()
}

/// The parts of [`fault_in_words`]: the name of the fault or of its operator action, and what it hit.
pub fn name_and_hit(fault: &str, installed: &Value) -> (String, Hit) {
    let installed = named(installed);
    let cut: Links<'_> = links(&installed["cut"]).collect();
    let disturbed: Links<'_> = links(&installed["links"]).collect();
    let hit = if !cut.is_empty() {
        sides(&cut).or_else(|| one_way(&cut)).unwrap_or_else(|| single_links(&cut))
    } else if !disturbed.is_empty() {
        single_links(&disturbed)
    } else {
        Hit::Nodes(owned(nodes(&installed)))
    };
    (installed["action"].as_str().unwrap_or(fault).to_owned(), hit)
}

type Links<'a> = BTreeSet<(&'a str, &'a str)>;

/// Reads a fault's list of links: pairs of nodes, or of a node and `clients`.
pub(crate) fn links(named: &Value) -> impl Iterator<Item = (&str, &str)> {
    let pairs = named.as_array().into_iter().flatten();
    pairs.filter_map(|link| Some((link[0].as_str()?, link[1].as_str()?)))
}

fn owned<'a>(names: impl IntoIterator<Item = &'a str>) -> Vec<String> {
    names.into_iter().map(str::to_owned).collect()
}

fn sides(cut: &Links<'_>) -> Option<Hit> {
    let mut unreachable: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    cut.iter().for_each(|(from, to)| _ = unreachable.entry(from).or_default().insert(to));
    let all: BTreeSet<&str> = cut.iter().flat_map(|(from, to)| [*from, *to]).collect();
    let mut sides: BTreeMap<&BTreeSet<&str>, BTreeSet<&str>> = BTreeMap::new();
    unreachable.iter().for_each(|(node, others)| _ = sides.entry(others).or_default().insert(node));
    let whole = sides.iter().all(|(others, side)| others.iter().eq(all.difference(side)));
    let mut sides: Vec<Vec<String>> = sides.into_values().map(owned).collect();
    sides.sort();
    (whole && sides.len() > 1).then_some(Hit::Sides(sides))
}

fn one_way(cut: &Links<'_>) -> Option<Hit> {
    let (from, to): (BTreeSet<&str>, BTreeSet<&str>) = cut.iter().copied().unzip();
    let whole = cut.len() > 1 && cut.len() == from.len() * to.len() && from.is_disjoint(&to);
    whole.then(|| Hit::OneWay(owned(from), owned(to)))
}

fn single_links(links: &Links<'_>) -> Hit {
    match links.len() {
        count if count > LINKS_MAX => Hit::ManyLinks(count),
        _ => Hit::Links(links.iter().map(|&(from, to)| (from.to_owned(), to.to_owned())).collect()),
    }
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
            ("loss", json!({ "links": [["n4", "n1"]], "port": 80 }), "loss n4→n1 (port 80)"),
            ("bit-rot", json!({ "damaged": [{ "node": 0 }], "started": [{ "node": 0 }] }), "bit-rot n1"),
            ("fd-limit", json!({ "nodes": [{ "node": 1 }] }), "fd-limit n2"),
            ("fd-limit", Value::Null, "fd-limit"),
        ] {
            assert_eq!(fault_in_words(fault, &installed), expected);
        }
    }
}
