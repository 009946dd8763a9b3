//! Link selection: drawn when a run is planned, resolved when the fault is injected.
//!
//! In a plan, as `"links"`:
//! - `"all"`: every link between nodes;
//! - `{"nodes": ["n1"], "direction": "both"}`: the links between these nodes and all others;
//! - `{"pairs": [["n1", "n2"]]}`: single links (from, to);
//! - `"clients"`, or `{"clients": ["n1", "n3"], "direction": "to"}`: the links between clients and these nodes;
//! - `{"primary": "from"}`: like `nodes`, for the current primary.
//!
//! Directions are relative to the named nodes.

use ordeal_core::{End, Rng, Words, names};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::ends::{Links, between_nodes, with_clients};
use crate::selection::{self, Selection};

const EXPECTED: &str = r#"expected "all", "clients", {"nodes": ["n1"], "direction": "both", "from" or "to"}, {"pairs": [["n1", "n2"]]}, {"clients": ["n1", "n3"], "direction": …} or {"primary": "both", "from" or "to"}"#;
/// The words that [`read`] accepts.
pub(crate) const WORDS: &str = "links: node names (n1, n3), a number of nodes, one, minority, majority or primary, each with from or to for one direction; n1>n2 or n1-n2 for single links; all; clients, also with node names";

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Direction {
    #[default]
    Both,
    From,
    To,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(untagged)]
enum Which {
    Word(Word),
    Nodes(Nodes),
    Pairs(Pairs),
    Clients(Clients),
    Primary(Primary),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Word {
    All,
    Clients,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
struct Nodes {
    nodes: Vec<usize>,
    #[serde(default)]
    direction: Direction,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
struct Pairs {
    pairs: Vec<(usize, usize)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
struct Clients {
    clients: Vec<usize>,
    #[serde(default)]
    direction: Direction,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
struct Primary {
    primary: Direction,
}

/// Selects all links between this node and the others.
pub(crate) fn of_node(node: usize) -> Value {
    json!({ "nodes": [node], "direction": Direction::Both })
}

/// Checks a selection before the run, so not what `primary` resolves to.
pub(crate) fn check(which: &Value, nodes: usize) -> Result<(), String> {
    // Any node can stand for the primary here.
    resolve(which, &[0], nodes).map(drop)
}

fn expected(why: Option<&str>, which: &Value) -> String {
    let why = why.map_or_else(String::new, |why| format!("{why}; "));
    format!("{why}{EXPECTED}, found {}", names::named(which))
}

/// The selected links among this number of nodes; at least one.
pub(crate) fn resolve(which: &Value, primaries: &[usize], nodes: usize) -> Result<Links, String> {
    let parsed = Which::deserialize(which).map_err(|_| expected(None, which))?;
    links(&parsed, primaries, nodes).map_err(|why| expected(Some(&why), which))
}

fn links(which: &Which, primaries: &[usize], nodes: usize) -> Result<Links, String> {
    let links: Links = match which {
        Which::Word(Word::All) => between_nodes(nodes).collect(),
        Which::Word(Word::Clients) => with_clients(0..nodes).collect(),
        Which::Nodes(Nodes { nodes: these, direction }) => of_nodes(these, *direction, nodes)?,
        Which::Primary(Primary { primary }) => of_nodes(primaries, *primary, nodes)?,
        Which::Clients(Clients { clients, direction }) => {
            let these = selection::checked(clients, nodes)?;
            with_clients(these).filter(|(from, _)| goes(*direction, *from != End::Clients)).collect()
        }
        Which::Pairs(Pairs { pairs }) => {
            for &(from, to) in pairs {
                selection::checked(&[from, to], nodes)?;
                if from == to {
                    return Err(format!("{} has no link to itself", names::node(from)));
                }
            }
            pairs.iter().map(|&(from, to)| (End::Node(from), End::Node(to))).collect()
        }
    };
    if links.is_empty() { Err(format!("there is no such link among {nodes} nodes")) } else { Ok(links) }
}

fn of_nodes(these: &[usize], direction: Direction, nodes: usize) -> Result<Links, String> {
    let these = selection::checked(these, nodes)?;
    let named = |end| matches!(end, End::Node(node) if these.contains(&node));
    let meant = |&(from, to): &(End, End)| match direction {
        Direction::Both => named(from) || named(to),
        Direction::From => named(from),
        Direction::To => named(to),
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
pub(crate) fn draw(rng: &mut Rng, nodes: usize, has_primary: bool, with_clients: bool) -> Value {
    let node = rng.below(nodes as u64) as usize;
    let direction = json!(*rng.pick(&[Direction::Both, Direction::Both, Direction::From, Direction::To]));
    if nodes < 2 {
        return json!({ "clients": [node], "direction": direction });
    }
    let mut choices = vec!["all", "all", "all", "one", "one", "one", "pair"];
    choices.extend(with_clients.then_some("clients"));
    if has_primary {
        choices.extend(["primary", "primary"]);
    }
    match *rng.pick(&choices) {
        "one" => json!({ "nodes": [node], "direction": direction }),
        "clients" => json!({ "clients": [node], "direction": direction }),
        "primary" => json!({ "primary": direction }),
        "pair" => {
            let other = (node + rng.between(1, nodes as u64 - 1) as usize) % nodes;
            json!({ "pairs": [[node, other]] })
        }
        _ => json!("all"),
    }
}

/// Takes the words that select links, if any. Returns the value of `"links"` in a plan.
pub(crate) fn read(
    words: &mut Words,
    rng: &mut Rng,
    nodes: usize,
    has_primary: bool,
) -> Result<Option<Value>, String> {
    let pairs = read_pairs(words, nodes)?;
    if !pairs.is_empty() {
        return Ok(Some(json!({ "pairs": pairs })));
    }
    let direction = match (words.flag("from"), words.flag("to")) {
        (true, false) => Some(Direction::From),
        (false, true) => Some(Direction::To),
        (true, true) => Some(Direction::Both),
        (false, false) => None,
    };
    let clients = words.flag("clients");
    let selection = selection::read(words, rng, nodes, has_primary)?;
    let mut which = match (selection, clients) {
        (None, false) if direction.is_none() => return Ok(None),
        (None, false) => return Err(format!("`from` and `to` need nodes; expected {WORDS}")),
        (None, true) if direction.is_none() => return Ok(Some(json!("clients"))),
        (None, true) => json!({ "clients": (0..nodes).collect::<Vec<_>>() }),
        (Some(Selection::LastAcknowledged), _) => {
            return Err(format!("`last-acknowledged` does not select links; expected {WORDS}"));
        }
        (Some(Selection::ThatNode), _) => {
            return Err(format!("`that-node` does not select links; expected {WORDS}"));
        }
        (Some(Selection::These(these)), true) => json!({ "clients": these }),
        (Some(Selection::These(these)), false) => json!({ "nodes": these }),
        (Some(_), true) => return Err("with `clients`, select all nodes or name them".to_owned()),
        (Some(Selection::Primary), false) => {
            return Ok(Some(json!({ "primary": direction.unwrap_or_default() })));
        }
        (Some(Selection::All), false) if direction.is_none() => return Ok(Some(json!("all"))),
        (Some(Selection::All), false) => return Err("`all` already includes both directions".to_owned()),
    };
    which["direction"] = json!(direction.unwrap_or_default());
    Ok(Some(which))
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
        selection::checked(&[from, to], nodes)?;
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
        let parsed = Which::deserialize(which).map_err(|e| e.to_string())?;
        links(&parsed, &[1], nodes).map(|links| links.len())
    }

    #[test]
    fn selections_in_plans_resolve_to_their_links() {
        for (which, links) in [
            (json!("all"), 20),
            (json!("clients"), 10),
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
                let which = draw(&mut Rng::new(seed), nodes, seed % 2 == 0, true);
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
            words.finish("no more").map(|()| which)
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
