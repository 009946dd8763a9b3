//! Link selection: drawn when a run is planned, resolved when the fault is injected.
//!
//! In a plan, as `"links"`:
//! - `"all"`: every link between nodes; `"everywhere"`: those with clients too;
//! - `{"nodes": ["n1"], "direction": "both"}`: the links between these nodes and all others;
//! - `{"pairs": [["n1", "n2"]]}`: single links (from, to);
//! - `"clients"`, or `{"clients": ["n1", "n3"], "direction": "to"}`: the links between clients and these nodes;
//! - `{"primary": "from"}`: like `nodes`, for the current primary.
//!
//! Directions are relative to the named nodes.

use ordeal_core::{End, Rng, Words, names};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::fault::args::{parts, present};
use crate::fault::link_ends::{Links, all, between_nodes, with_clients};
use crate::fault::selection::{self, Selection};
use crate::fault::typed::Change;

const EXPECTED: &str = r#"expected "all", "clients", "everywhere", {"nodes": ["n1"], "direction": "both", "from" or "to"}, {"pairs": [["n1", "n2"]]}, {"clients": ["n1", "n3"], "direction": …} or {"primary": "both", "from" or "to"}"#;
/// The word for all links, also those with clients.
pub(crate) const EVERYWHERE: &str = "everywhere";
/// The words that [`read`] accepts, and the port.
pub(crate) const WORDS: &str = "links: node names (n1, n3), a number of nodes, one, minority, majority, primary or `one, primary`, each with from or to for one direction; n1>n2 or n1-n2 for single links; all; clients, also with node names; everywhere; and port=5432 for one port";

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Direction {
    #[default]
    Both,
    From,
    To,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged, deny_unknown_fields)]
pub(crate) enum Which {
    Word(Word),
    Nodes {
        nodes: Vec<usize>,
        #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
        direction: Option<Direction>,
    },
    Pairs {
        pairs: Vec<(usize, usize)>,
    },
    Clients {
        clients: Vec<usize>,
        #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
        direction: Option<Direction>,
    },
    Primary {
        primary: Direction,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Word {
    All,
    Clients,
    Everywhere,
}

impl Which {
    /// The links between these nodes and the others.
    fn of_nodes(nodes: Vec<usize>, direction: Direction) -> Self {
        Which::Nodes { nodes, direction: Some(direction) }
    }

    fn of_clients(clients: Vec<usize>, direction: Direction) -> Self {
        Which::Clients { clients, direction: Some(direction) }
    }

    /// The nodes whose links are selected, if they are listed.
    pub(crate) fn listed(&mut self) -> Option<&mut Vec<usize>> {
        match self {
            Which::Nodes { nodes, .. } | Which::Clients { clients: nodes, .. } => Some(nodes),
            _ => None,
        }
    }

    /// Whether links with clients are among them.
    pub(crate) fn has_clients(&self) -> bool {
        matches!(self, Which::Clients { .. } | Which::Word(Word::Clients | Word::Everywhere))
    }

    /// Makes a change that a search asks for, if that is about links.
    pub(crate) fn change(&mut self, change: Change<'_>) {
        match change {
            Change::Isolate(node) => *self = Which::of_nodes(vec![node.unwrap_or(0)], Direction::Both),
            Change::DelayPrimary(_) => *self = Which::Primary { primary: Direction::Both },
            Change::Relist(nodes) => self.listed().into_iter().for_each(|listed| *listed = nodes.to_vec()),
            _ => {}
        }
    }

    /// Selections with fewer links, for shrinking.
    pub(crate) fn narrowed(&self) -> Vec<Which> {
        let with_nodes = |nodes: Vec<usize>| {
            let mut fewer = self.clone();
            fewer.change(Change::Relist(&nodes));
            fewer
        };
        match self {
            Which::Word(Word::Everywhere) => vec![Which::Word(Word::Clients), Which::Word(Word::All)],
            Which::Pairs { pairs } => parts(pairs).into_iter().map(|pairs| Which::Pairs { pairs }).collect(),
            Which::Nodes { nodes, .. } | Which::Clients { clients: nodes, .. } => {
                parts(nodes).into_iter().map(with_nodes).collect()
            }
            Which::Word(_) | Which::Primary { .. } => Vec::new(),
        }
    }

    /// Parses a selection, which users may have edited.
    pub(crate) fn parse(json: &Value) -> Result<Self, String> {
        match Which::deserialize(json) {
            // serde would read a list as the fields of a struct, and so a list of pairs as one of nodes.
            Ok(which) if !json.is_array() => Ok(which),
            _ => Err(format!("`links`: {EXPECTED}, found {}", names::named(json))),
        }
    }

    /// The selected links among this number of nodes; at least one.
    pub(crate) fn resolve(&self, primaries: &[usize], nodes: usize) -> Result<Links, String> {
        let invalid = |why| format!("`links`: {why}; {EXPECTED}, found {}", names::named(&json!(self)));
        links(self, primaries, nodes).map_err(invalid)
    }
}

fn links(which: &Which, primaries: &[usize], nodes: usize) -> Result<Links, String> {
    let links: Links = match which {
        Which::Word(Word::All) => between_nodes(nodes).collect(),
        Which::Word(Word::Everywhere) => all(nodes).collect(),
        Which::Word(Word::Clients) => with_clients(0..nodes).collect(),
        Which::Nodes { nodes: these, direction } => of_nodes(these, direction.unwrap_or_default(), nodes)?,
        Which::Primary { primary } => of_nodes(primaries, *primary, nodes)?,
        Which::Clients { clients, direction } => {
            let these = selection::checked(clients, nodes)?;
            with_clients(these)
                .filter(|(from, _)| goes(direction.unwrap_or_default(), *from != End::Clients))
                .collect()
        }
        Which::Pairs { pairs } => {
            pairs.iter().try_for_each(|&(from, to)| check_pair(from, to, nodes))?;
            pairs.iter().map(|&(from, to)| (End::Node(from), End::Node(to))).collect()
        }
    };
    if links.is_empty() { Err(format!("there is no such link among {nodes} nodes")) } else { Ok(links) }
}

fn check_pair(from: usize, to: usize, nodes: usize) -> Result<(), String> {
    selection::checked(&[from, to], nodes)?;
    if from == to { Err(format!("{} has no link to itself", names::node(from))) } else { Ok(()) }
}

fn of_nodes(these: &[usize], direction: Direction, nodes: usize) -> Result<Links, String> {
    let these = selection::checked(these, nodes)?;
    let named = |end| matches!(end, End::Node(node) if these.contains(&node));
    let meant = |&(from, to): &(End, End)| {
        named(from) && goes(direction, true) || named(to) && goes(direction, false)
    };
    Ok(between_nodes(nodes).filter(meant).collect())
}

/// Whether the direction includes links that leave the named node, or those that enter it.
fn goes(direction: Direction, leaves: bool) -> bool {
    match direction {
        Direction::Both => true,
        Direction::From => leaves,
        Direction::To => !leaves,
    }
}

/// Draws mostly all links or those of one node, sometimes client links or a single one.
pub(crate) fn draw(rng: &mut Rng, nodes: usize, has_primary: bool, with_clients: bool) -> Which {
    let node = rng.below(nodes as u64) as usize;
    let direction = *rng.pick(&[Direction::Both, Direction::Both, Direction::From, Direction::To]);
    if nodes < 2 {
        return Which::of_clients(vec![node], direction);
    }
    let mut choices = vec!["all", "all", "all", "one", "one", "one", "pair"];
    choices.extend(with_clients.then_some("clients"));
    if has_primary {
        choices.extend(["primary", "primary"]);
    }
    match *rng.pick(&choices) {
        "one" => Which::of_nodes(vec![node], direction),
        "clients" => Which::of_clients(vec![node], direction),
        "primary" => Which::Primary { primary: direction },
        "pair" => {
            let other = (node + rng.between(1, nodes as u64 - 1) as usize) % nodes;
            Which::Pairs { pairs: vec![(node, other)] }
        }
        _ => Which::Word(Word::All),
    }
}

/// Draws many links, each with both directions.
pub(crate) fn draw_both_ways(rng: &mut Rng, nodes: usize, has_primary: bool) -> Which {
    match rng.below(8) {
        _ if nodes < 2 => Which::Word(Word::Clients),
        0 => Which::Word(Word::Clients),
        1..=2 => Which::Word(Word::Everywhere),
        3..=5 => Which::Word(Word::All),
        6 if has_primary => Which::Primary { primary: Direction::Both },
        _ => Which::of_nodes(selection::some(rng, nodes, 1), Direction::Both),
    }
}

/// Takes the words that select links, if any.
pub(crate) fn read(
    words: &mut Words,
    rng: &mut Rng,
    nodes: usize,
    has_primary: bool,
) -> Result<Option<Which>, String> {
    if words.flag(EVERYWHERE) {
        return Ok(Some(Which::Word(Word::Everywhere)));
    }
    let pairs = read_pairs(words, nodes)?;
    if !pairs.is_empty() {
        return Ok(Some(Which::Pairs { pairs }));
    }
    let direction = match (words.flag("from"), words.flag("to")) {
        (true, false) => Some(Direction::From),
        (false, true) => Some(Direction::To),
        (true, true) => Some(Direction::Both),
        (false, false) => None,
    };
    let clients = words.flag("clients");
    let way = direction.unwrap_or_default();
    let no_links = |word| format!("`{word}` does not select links; expected {WORDS}");
    Ok(Some(match (selection::read(words, rng, nodes, has_primary)?, clients) {
        (None, false) if direction.is_none() => return Ok(None),
        (None, false) => return Err(format!("`from` and `to` need nodes; expected {WORDS}")),
        (None, true) if direction.is_none() => Which::Word(Word::Clients),
        (None, true) => Which::of_clients((0..nodes).collect(), way),
        (Some(Selection::LastAcknowledged), _) => return Err(no_links("last-acknowledged")),
        (Some(Selection::ThatNode), _) => return Err(no_links(selection::THAT_NODE)),
        (Some(Selection::These(these)), true) => Which::of_clients(these, way),
        (Some(Selection::These(these)), false) => Which::of_nodes(these, way),
        (Some(_), true) => return Err("with `clients`, select all nodes or name them".to_owned()),
        (Some(Selection::Primary), false) => Which::Primary { primary: way },
        (Some(Selection::All), false) if direction.is_none() => Which::Word(Word::All),
        (Some(Selection::All), false) => return Err("`all` already includes both directions".to_owned()),
    }))
}

/// Takes all of `n1>n2` and `n1-n2`.
pub(crate) fn read_pairs(words: &mut Words, nodes: usize) -> Result<Vec<(usize, usize)>, String> {
    let node = |text: &str| text.trim().strip_prefix('n')?.parse::<usize>().ok();
    let mut pairs = Vec::new();
    while let Some((from, to, both)) = words.take(|word| {
        let both = word.contains('-');
        let (from, to) = word.split_once(if both { '-' } else { '>' })?;
        Some((node(from)?, node(to)?, both))
    }) {
        let index = |number: usize| number.checked_sub(1).ok_or("nodes are n1, n2, …");
        let (from, to) = (index(from)?, index(to)?);
        check_pair(from, to, nodes)?;
        pairs.push((from, to));
        if both {
            pairs.push((to, from));
        }
    }
    Ok(pairs)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn count(which: &Value, nodes: usize) -> Result<usize, String> {
        Which::parse(which)?.resolve(&[1], nodes).map(|links| links.len())
    }

    #[test]
    fn selections_in_plans_resolve_to_their_links() {
        for (which, links) in [
            (json!("all"), 20),
            (json!("clients"), 10),
            (json!("everywhere"), 30),
            (json!({"nodes": [0]}), 8),
            (json!({"nodes": [0], "direction": "from"}), 4),
            (json!({"nodes": [0, 1], "direction": "to"}), 8),
            (json!({"nodes": [0, 1, 2, 3, 4]}), 20),
            (json!({"pairs": [[0, 1], [1, 0], [0, 1]]}), 2),
            (json!({"clients": [0, 2], "direction": "both"}), 4),
            (json!({"clients": [0, 2], "direction": "to"}), 2),
            (json!({"primary": "both"}), 8),
        ] {
            assert_eq!(count(&which, 5), Ok(links), "{which}");
        }
        let to = Which::deserialize(json!({"clients": [3], "direction": "to"})).unwrap();
        assert_eq!(links(&to, &[], 5), Ok(Links::from([(End::Clients, End::Node(3))])));
        for bad in [
            json!("some"),
            json!([[0, 1]]),
            json!({"nodes": [5]}),
            json!({"nodes": []}),
            json!({"pairs": []}),
            json!({"pairs": [[1, 1]]}),
            json!({"nodes": [0], "pairs": [[0, 1]]}),
            json!({"nodes": [0], "direction": "up"}),
            json!({"primary": [0]}),
        ] {
            assert!(count(&bad, 5).is_err(), "{bad}");
        }
        assert!(count(&json!("all"), 1).is_err(), "one node has no links with nodes");
    }

    #[test]
    fn drawn_selections_can_be_resolved() {
        for nodes in 1..=7 {
            for seed in 0..200 {
                let which = json!(draw(&mut Rng::new(seed), nodes, seed % 2 == 0, true));
                assert!(count(&which, nodes.max(2)).is_ok(), "{which}");
                assert!(seed % 2 == 0 || which["primary"].is_null(), "{which}");
            }
        }
    }

    #[test]
    fn selections_on_the_command_line_are_parsed() {
        let read = |text: &str| {
            let mut words = Words::parse(text);
            let which = read(&mut words, &mut Rng::new(1), 5, true)?;
            words.finish("no more").map(|()| which.map(|which| json!(which)))
        };
        for (text, which) in [
            ("n1, n3", json!({"nodes": [0, 2], "direction": "both"})),
            ("n1, from", json!({"nodes": [0], "direction": "from"})),
            ("primary, to", json!({"primary": "to"})),
            ("primary", json!({"primary": "both"})),
            ("all", json!("all")),
            ("clients", json!("clients")),
            ("clients, n2, to", json!({"clients": [1], "direction": "to"})),
            ("clients, from", json!({"clients": [0, 1, 2, 3, 4], "direction": "from"})),
            ("n1>n2, n3-n1", json!({"pairs": [[0, 1], [2, 0], [0, 2]]})),
        ] {
            assert_eq!(read(text), Ok(Some(which)), "{text}");
        }
        assert_eq!(read(""), Ok(None));
        for bad in [
            "from",
            "n6",
            "n1>n6",
            "n0-n1",
            "all, to",
            "clients, primary",
            "last-acknowledged",
            "that-node",
            "n1>x",
        ] {
            assert!(read(bad).is_err(), "{bad}");
        }
    }
}
