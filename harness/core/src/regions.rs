//! Regions: groups of nodes with a constant network latency between them, e.g. `eu: n1 n2; us: n3; eu-us 80ms`.

use std::collections::BTreeMap;

use crate::arguments::time_us;
use crate::{End, names};

const EXPECTED: &str =
    "expected regions and the round trips between them, as in `eu: n1 n2; us: n3; eu-us 80ms`";
/// The longest round trip. The limit rejects `80m`, which means minutes, where `80ms` was meant.
const LONGEST_US: u64 = 60_000_000;
/// The name that stands for all clients in a region.
const CLIENTS: &str = "clients";

/// The region of every node, and the round-trip times between regions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Regions {
    /// The region of each node.
    nodes: Vec<String>,
    /// The region of all clients; `None`: each client is in the region of its node.
    clients: Option<String>,
    /// Round-trip times in microseconds, by pairs of regions in alphabetical order.
    round_trips_us: BTreeMap<(String, String), u64>,
}

impl Regions {
    /// Parses the regions of a cluster with this number of nodes.
    ///
    /// # Errors
    /// What is wrong, missing or duplicated.
    pub fn parse(text: &str, nodes: usize) -> Result<Self, String> {
        let clauses: Vec<&str> = text.split(';').map(str::trim).filter(|clause| !clause.is_empty()).collect();
        let mut members: BTreeMap<String, String> = BTreeMap::new();
        let mut regions: Vec<&str> = Vec::new();
        for (region, named) in clauses.iter().filter_map(|clause| clause.split_once(':')) {
            let region = region.trim();
            if region.is_empty() || region.contains(char::is_whitespace) || regions.contains(&region) {
                return Err(format!("`{region}` is a duplicate or not a valid region name; {EXPECTED}"));
            }
            regions.push(region);
            for member in named.split([' ', ',']).filter(|member| !member.is_empty()) {
                let known = member == CLIENTS || names::index(member).is_some_and(|index| index < nodes);
                if !known {
                    let (node, all) =
                        (format!("there is no node {member}"), format!("the nodes are n1 to n{nodes}"));
                    // The syntax is wrong, not a node's name: a colon before a time, or a comma between regions.
                    let is_form = time_us(member).is_some() || member.contains(':');
                    return Err(format!("{node}; {}", if is_form { EXPECTED } else { &all }));
                }
                if let Some(other) = members.insert(member.to_owned(), region.to_owned()) {
                    return Err(format!("{member} is in {other} and in {region}"));
                }
            }
        }
        let mut round_trips_us = BTreeMap::new();
        for clause in clauses.iter().filter(|clause| !clause.contains(':')) {
            let (pair, time) = clause.rsplit_once(' ').ok_or_else(|| format!("`{clause}`: {EXPECTED}"))?;
            let time = time_us(time).filter(|time| *time <= LONGEST_US);
            let time = time.ok_or_else(|| {
                format!("`{clause}`: expected a time such as 80ms, of at most a minute; {EXPECTED}")
            })?;
            let is_pair = |a: &&str, b: &&str| pair.trim() == format!("{a}-{b}");
            let pairs = regions.iter().flat_map(|a| regions.iter().map(move |b| (a, b)));
            let (a, b) = pairs.filter(|(a, b)| a != b).find(|(a, b)| is_pair(a, b)).ok_or_else(|| {
                format!(
                    "`{clause}`: unknown pair of regions; the regions are {}; {EXPECTED}",
                    regions.join(", ")
                )
            })?;
            if round_trips_us.insert(ordered(a, b), time).is_some() {
                return Err(format!("`{clause}`: the round trip between {a} and {b} is given twice"));
            }
        }
        for (i, a) in regions.iter().enumerate() {
            if let Some(b) = regions[i + 1..].iter().find(|b| !round_trips_us.contains_key(&ordered(a, b))) {
                return Err(format!(
                    "the round trip between {a} and {b} is missing; add it, as in `{a}-{b} 80ms`"
                ));
            }
        }
        let clients = members.remove(CLIENTS);
        let region = |node| {
            let name = names::node(node);
            members.remove(&name).ok_or_else(|| format!("{name} is in no region; {EXPECTED}"))
        };
        Ok(Regions { nodes: (0..nodes).map(region).collect::<Result<_, _>>()?, clients, round_trips_us })
    }

    /// The one-way delay in microseconds of every directed link between regions.
    pub fn delays(&self) -> impl Iterator<Item = ((End, End), u64)> {
        let ends = (0..self.nodes.len()).map(End::Node).chain([End::Clients]);
        let links = ends.clone().flat_map(move |from| ends.clone().map(move |to| (from, to)));
        links.filter_map(|(from, to)| {
            let region = |end, other| match (end, other) {
                (End::Node(node), _) => Some(&self.nodes[node]),
                (End::Clients, End::Node(node)) => self.clients.as_ref().or(Some(&self.nodes[node])),
                (End::Clients, End::Clients) => None,
            };
            let pair = ordered(region(from, to)?, region(to, from)?);
            self.round_trips_us.get(&pair).map(|round_trip_us| ((from, to), round_trip_us / 2))
        })
    }
}

fn ordered(a: &str, b: &str) -> (String, String) {
    let (first, second) = if a < b { (a, b) } else { (b, a) };
    (first.to_owned(), second.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn delays(text: &str, nodes: usize) -> Vec<((End, End), u64)> {
        Regions::parse(text, nodes).unwrap().delays().collect()
    }

    #[test]
    fn packets_take_half_a_round_trip_between_regions_and_no_time_within_one() {
        let (n1, n2, n3) = (End::Node(0), End::Node(1), End::Node(2));
        let across = [(n1, n3), (n2, n3), (n3, n1), (n3, n2)].map(|link| (link, 40_000));
        assert_eq!(delays("eu: n1 n2; us: n3; eu-us 80ms", 3), across, "clients are with their nodes");
        let clients = delays("eu-west: n1, n2, clients\n; us: n3; us-eu-west 80ms;", 3);
        let far = [(n3, End::Clients), (End::Clients, n3)].map(|link| (link, 40_000));
        assert_eq!(clients.len(), 6);
        assert!(far.iter().all(|link| clients.contains(link)), "{clients:?}");
    }

    #[test]
    fn errors_say_what_is_missing_or_wrong() {
        for (text, why) in [
            ("eu: n1; us: n2", "the round trip between eu and us is missing"),
            ("eu: n1; us: n2; eu-us 80", "expected a time"),
            ("eu: n1; us: n2; eu-asia 80ms", "the regions are eu, us"),
            ("eu: n1; us: n2 n1; eu-us 80ms", "n1 is in eu and in us"),
            ("eu: n1; us: n3; eu-us 80ms", "there is no node n3; the nodes are n1 to n2"),
            ("eu: n1", "n2 is in no region"),
            ("eu n1; us n2", "expected regions"),
            ("eu: n1; us: n2; eu-us 80m", "at most a minute"),
            ("eu: n1; us: n2; eu-us: 80ms", "expected regions"),
            ("eu: n1, us: n2, eu-us 80ms", "expected regions"),
            ("eu: n1; eu: n2", "`eu` is a duplicate"),
        ] {
            let refused = Regions::parse(text, 2).unwrap_err();
            assert!(refused.contains(why), "{text}: {refused}");
        }
    }
}
