//! Roles in the arguments of faults. They are replaced with nodes before a fault reads them, so no fault knows roles.
//!
//! ```text
//! kill(db)             all its nodes         partition(api | db)    sides; the remaining nodes form another
//! kill(one, api)       drawn from the role   partition(api-db)      the links between them; api>db: one way
//! kill(db-2)           its second node       delay(100ms, db, to)   the links to its nodes
//! kill(primary, db)    its primaries
//! ```

use std::collections::BTreeSet;

use ordeal_core::{Marks, Rng, Topology, Words, names};

use crate::fault::kinds::Group;
use crate::fault::marks::draw_pick;
use crate::fault::minority::limits;
use crate::fault::selection;
use crate::registry::kind::Kind;

/// The words for a minority, each with the number of which it is less than one part.
const MINORITIES: [(&str, usize); 2] = [("minority", 2), ("minority-third", 3)];

/// Refuses roles whose names mean something else in the arguments of faults.
///
/// # Errors
/// Which role needs another name.
pub fn check_role_names(roles: &[&str]) -> Result<(), String> {
    match roles.iter().find(|role| names::RESERVED.contains(role)) {
        None => Ok(()),
        Some(role) => Err(format!(
            "[roles.{role}]: `{role}` already has a meaning in the arguments of faults, so call the role something else"
        )),
    }
}

/// The arguments with nodes in place of roles, and the marks for what only the run can decide. Of the `nodes`, the
/// first `founders` are there from the start.
pub(crate) fn expand(
    words: &Words,
    kind: &Kind,
    topology: &Topology,
    (nodes, founders): (usize, usize),
    rng: &mut Rng,
) -> Result<(Words, Marks), String> {
    let (mut selected, mut others) = (BTreeSet::new(), Vec::new());
    for word in words.iter() {
        match nodes_of(word, topology) {
            Some(nodes) => selected.extend(nodes),
            None => others.push(in_links(word, topology).map_or_else(|| in_sides(word, kind, topology), Ok)?),
        }
    }
    let mut others = Words::parse(&others.join(","));
    let (mut selected, mut marks) = (Vec::from_iter(selected), Marks::default());
    if names_primary(&others) {
        marks.pick = (others.flag("one") || others.flag("1")).then(|| draw_pick(rng));
        marks.among = Some(selected).filter(|nodes| !nodes.is_empty());
        return Ok((others, marks));
    }
    if let Some((_, parts)) = MINORITIES.into_iter().find(|(name, _)| others.iter().any(|word| word == *name))
    {
        let group = if selected.is_empty() { (0..nodes).collect() } else { selected.clone() };
        marks.minority = limits(&group, parts, founders, topology);
    }
    if selected.is_empty() {
        return Ok((others, marks));
    }
    if let Some(word) = ["last-acknowledged", selection::THAT_NODE].into_iter().find(|word| others.flag(word))
    {
        return Err(format!("`{word}` selects nodes by itself, and cannot be combined with a role"));
    }
    others.flag("all");
    if let Some(count) = selection::read_count(&mut others, selected.len())? {
        selected = selection::some(rng, selected.len(), count).into_iter().map(|at| selected[at]).collect();
    }
    // A partition takes its nodes as one side.
    let nodes = joined(&selected, if kind.group == Group::Network { "+" } else { "," });
    Ok((others.and(Words::parse(&nodes)), marks))
}

/// Whether these arguments ask for the primaries.
pub(crate) fn names_primary(words: &Words) -> bool {
    words.iter().any(|word| word == selection::PRIMARY || word == selection::PRIMARIES)
}

/// A hint for an error about arguments, of which one may be a misspelt role.
pub(crate) fn hint(words: &Words, topology: &Topology) -> String {
    let Some(roles) = topology.in_words() else { return String::new() };
    let parts = words.iter().flat_map(|word| word.split('>')).map(str::trim);
    let meant = parts
        .filter(|part| nodes_of(part, topology).is_none() && in_links(part, topology).is_none())
        .map(|part| meant_role(part, topology))
        .find(|meant| !meant.is_empty());
    format!("; roles stand for their nodes ({roles}){}", meant.unwrap_or_default())
}

fn meant_role(name: &str, topology: &Topology) -> String {
    names::meant(name, topology.roles().iter().map(|role| &*role.name))
}

/// The nodes of a role, or the node with a name such as `db-2`.
fn nodes_of(name: &str, topology: &Topology) -> Option<Vec<usize>> {
    let of_role = topology.role(name).map(|role| role.nodes.clone());
    of_role.or_else(|| Some(vec![topology.node(name).filter(|_| names::index(name).is_none())?]))
}

/// Expands `api>db` or `api-db` to single links; `None` if the word is no such pair.
fn in_links(word: &str, topology: &Topology) -> Option<String> {
    word.match_indices(['>', '-']).find_map(|(at, sign)| {
        let ends = [word[..at].trim(), word[at + 1..].trim()];
        let has_role = ends.iter().any(|end| nodes_of(end, topology).is_some());
        let [from, to] = ends.map(|end| nodes_of(end, topology).or_else(|| Some(vec![names::index(end)?])));
        let (from, to) = (from.filter(|_| has_role)?, to?);
        let pairs = from
            .iter()
            .flat_map(|&from| to.iter().map(move |&to| (from, to)))
            .filter(|(from, to)| from != to);
        // Within a role, both directions of a link would be listed twice.
        let pairs: BTreeSet<_> =
            pairs.map(|(a, b)| if sign == "-" { (a.min(b), a.max(b)) } else { (a, b) }).collect();
        let links: Vec<String> = pairs.into_iter().map(|(a, b)| joined(&[a, b], sign)).collect();
        (!links.is_empty()).then(|| links.join(","))
    })
}

/// Expands the roles in `api | db+n5`. Any other word stays as it is.
fn in_sides(word: &str, kind: &Kind, topology: &Topology) -> Result<String, String> {
    let node = |name: &str| {
        let nodes = nodes_of(name, topology).or_else(|| Some(vec![names::index(name)?]));
        nodes.ok_or_else(|| format!("there is no node or role `{name}`{}", meant_role(name, topology)))
    };
    let side = |side: &str| {
        let nodes: Result<Vec<_>, String> =
            side.split(['+', ' ']).filter(|name| !name.is_empty()).map(node).collect();
        Ok(joined(&nodes?.concat(), "+"))
    };
    match word.split('|').map(side).collect::<Result<Vec<_>, String>>() {
        Ok(sides) => Ok(sides.join("|")),
        Err(why) if kind.group == Group::Network && word.contains('|') && !topology.roles().is_empty() => {
            Err(why)
        }
        Err(_) => Ok(word.to_owned()),
    }
}

fn joined(nodes: &[usize], separator: &str) -> String {
    nodes.iter().map(|&node| names::node(node)).collect::<Vec<_>>().join(separator)
}

#[cfg(test)]
mod tests {
    use ordeal_core::Role;

    use super::*;

    fn expanded(fault: &str, words: &str, seed: u64) -> Result<String, String> {
        let topology =
            Topology::new(vec![Role::new("api", 0..2), Role::new("db", 2..5), Role::new("s3", [5])]);
        let kind = crate::registry::find(fault).unwrap();
        let (words, _) = expand(&Words::parse(words), kind, &topology, (6, 6), &mut Rng::new(seed))?;
        Ok(words.iter().collect::<Vec<_>>().join(","))
    }

    #[test]
    fn roles_become_nodes_sides_and_links() {
        for (fault, words, expected) in [
            ("kill", "db, SIGTERM", "SIGTERM,n3,n4,n5"),
            ("kill", "all, api, db-2", "n1,n2,n4"),
            ("kill", "n3, n1", "n3,n1"),
            ("partition", "db", "n3+n4+n5"),
            ("partition", "api | db-1 + n6, one-way", "n1+n2|n3+n6,one-way"),
            ("partition", "api-s3", "n1-n6,n2-n6"),
            ("partition", "db-1>api", "n3>n1,n3>n2"),
            ("delay", "100ms, db-db", "100ms,n3-n4,n3-n5,n4-n5"),
            ("clock-step", "-5s, s3", "-5s,n6"),
            ("crash-at-line", "line=db, api-1", "line=db,n1"),
        ] {
            assert_eq!(expanded(fault, words, 1).as_deref(), Ok(expected), "{fault}({words})");
        }
    }

    #[test]
    fn a_number_of_nodes_is_drawn_from_the_role() {
        let drawn =
            |words: &str| (0..40).map(|seed| expanded("kill", words, seed).unwrap()).collect::<BTreeSet<_>>();
        assert_eq!(Vec::from_iter(drawn("one, api")), ["n1", "n2"]);
        assert_eq!(Vec::from_iter(drawn("db, majority")), ["n3,n4", "n3,n5", "n4,n5"]);
        assert!(expanded("kill", "3, api", 1).unwrap_err().contains("between 1 and 2"));
        assert!(expanded("kill", "that-node, db", 1).unwrap_err().contains("cannot be combined with a role"));
        assert_eq!(expanded("partition", "api | cache", 1).unwrap_err(), "there is no node or role `cache`");
        assert!(check_role_names(&["db", "primary"]).unwrap_err().contains("[roles.primary]"));
    }
}
