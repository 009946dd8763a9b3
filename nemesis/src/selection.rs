//! Node selection: drawn when a run is planned, resolved when the fault is injected.
//!
//! In a plan: `{"nodes": ["n1", "n3"]}`, `{"nodes": "all"}`, `{"nodes": "primary"}`, `{"nodes": "last-acknowledged"}`
//! or `{"nodes": "that-node"}`. On the command line: `n1`, `n1, n3`, a number of nodes, `one`, `minority`, `majority`,
//! `all`, `primary`, `last-acknowledged` or `that-node`.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use ordeal_core::{Aim, Cluster, Rng, Words, names};
use serde::Deserialize;
use serde_json::{Value, json};

/// The longest wait for a primary.
const ELECTION_MS_MAX: u64 = 1_000;
/// Poll interval for the primary.
const ASK_INTERVAL: Duration = Duration::from_millis(20);

/// The node that is primary when the fault is injected.
pub(crate) const PRIMARY: &str = "primary";
/// The field with the nodes that [`PRIMARY`] stood for.
pub(crate) const PRIMARIES: &str = Aim::PRIMARIES;
/// The node where the fault's trigger occurred.
pub(crate) const THAT_NODE: &str = "that-node";
/// The error if a fault is for the primary, and the target cannot tell which node that is.
pub(crate) const NO_PRIMARY: &str =
    "the target cannot say which node is primary; name a node instead, such as n1";

const EXPECTED: &str = r#"expected {"nodes": ["n1", "n3"]}, {"nodes": "all"}, {"nodes": "primary"}, {"nodes": "last-acknowledged"} or {"nodes": "that-node"}"#;
/// The words that [`read`] accepts.
const WORDS: &str = "nodes: names (n1, n3), a number, one, minority, majority, all, primary, last-acknowledged or, with a trigger, that-node";

#[derive(Deserialize)]
struct Args {
    nodes: Nodes,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Nodes {
    These(Vec<usize>),
    Word(Word),
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Word {
    All,
    Primary,
    LastAcknowledged,
    ThatNode,
}

/// Draws one node, a minority, a majority, all, or the primary. Sizes that coincide in a
/// small cluster count once.
pub(crate) fn draw(rng: &mut Rng, nodes: usize, has_primary: bool) -> Value {
    let majority = nodes / 2 + 1;
    // Killing all nodes at once is the best test of what is really on disk.
    let mut choices = vec!["all", "all", "last-acknowledged"];
    if nodes > 1 {
        choices.push("one");
    }
    if nodes - majority > 1 {
        choices.push("minority");
    }
    if majority < nodes {
        choices.push("majority");
    }
    if has_primary {
        choices.push("primary");
    }
    let count = match *rng.pick(&choices) {
        "one" => 1,
        "minority" => rng.between(2, (nodes - majority) as u64) as usize,
        "majority" => majority,
        word => return json!({ "nodes": word }),
    };
    json!({ "nodes": some(rng, nodes, count) })
}

/// Takes the words that select nodes, if any. Returns the value of `"nodes"` in a plan.
pub(crate) fn read(
    words: &mut Words,
    rng: &mut Rng,
    nodes: usize,
    has_primary: bool,
) -> Result<Option<Value>, String> {
    let mut named = Vec::new();
    while let Some(number) = words.take(|word| word.strip_prefix('n')?.parse::<usize>().ok()) {
        let index = number.checked_sub(1).ok_or("nodes are n1, n2, …")?;
        named.push(index);
    }
    if !named.is_empty() {
        return checked(&named, nodes).map(|these| Some(json!(these)));
    }
    for word in ["all", PRIMARY, "last-acknowledged", THAT_NODE] {
        if words.flag(word) {
            return match word == PRIMARY && !has_primary {
                true => Err(NO_PRIMARY.to_owned()),
                false => Ok(Some(json!(word))),
            };
        }
    }
    Ok(read_count(words, nodes)?.map(|count| json!(some(rng, nodes, count))))
}

/// Adds the selected nodes to the arguments and refuses any remaining words. `others`: the other arguments
/// that the fault takes.
pub(crate) fn finish(
    mut words: Words,
    rng: &mut Rng,
    nodes: usize,
    has_primary: bool,
    mut args: Value,
    others: &str,
) -> Result<Value, String> {
    if let Some(selection) = read(&mut words, rng, nodes, has_primary)? {
        args["nodes"] = selection;
    }
    let expected = if others.is_empty() { WORDS.to_owned() } else { format!("{others}, and {WORDS}") };
    words.finish(&expected).map(|()| args)
}

/// Takes the number of nodes, if given.
pub(crate) fn read_count(words: &mut Words, nodes: usize) -> Result<Option<usize>, String> {
    let majority = nodes / 2 + 1;
    let sizes = [("one", 1), ("minority", (nodes - majority).max(1)), ("majority", majority)];
    let size = sizes.into_iter().find(|(word, _)| words.flag(word)).map(|(_, size)| size);
    let Some(count) = size.or_else(|| words.take(|word| word.parse().ok())) else {
        return Ok(None);
    };
    match (1..=nodes).contains(&count) {
        true => Ok(Some(count)),
        false => Err(format!("the number of nodes must be between 1 and {nodes}, not {count}")),
    }
}

/// Draws `count` different nodes, in ascending order.
pub(crate) fn some(rng: &mut Rng, nodes: usize, count: usize) -> Vec<usize> {
    let mut drawn: Vec<usize> = (0..nodes).collect();
    rng.shuffle(&mut drawn);
    drawn.truncate(count);
    drawn.sort_unstable();
    drawn
}

/// Checks a selection before the run, so not what `primary` and the like resolve to.
pub(crate) fn check(args: &Value, nodes: usize) -> Result<(), String> {
    match parse(args)? {
        Nodes::These(these) => checked(&these, nodes).map(drop).map_err(|why| expected(&why, args)),
        Nodes::Word(_) => Ok(()),
    }
}

fn parse(args: &Value) -> Result<Nodes, String> {
    let parsed = Args::deserialize(args).map_err(|_| format!("{EXPECTED}, found {}", names::named(args)))?;
    Ok(parsed.nodes)
}

fn expected(why: &str, args: &Value) -> String {
    format!("{why}; {EXPECTED}, found {}", names::named(args))
}

/// Whether the arguments select more than half of this many nodes.
pub(crate) fn is_majority(args: &Value, count: usize) -> bool {
    match parse(args) {
        Ok(Nodes::These(nodes)) => nodes.len() > count / 2,
        other => matches!(other, Ok(Nodes::Word(Word::All))),
    }
}

/// The nodes selected now, in ascending order; at least one. A node that has not joined yet is replaced by
/// an initial member.
pub(crate) async fn resolve(args: &Value, cluster: &dyn Cluster) -> Result<Vec<usize>, String> {
    let count = cluster.spec().nodes.len();
    match parse(args)? {
        Nodes::These(nodes) => {
            let nodes = checked(&nodes, count).map_err(|why| expected(&why, args))?;
            let there = nodes.into_iter().map(|node| cluster.spec().stand_in(node, cluster.joined()));
            Ok(there.collect::<BTreeSet<_>>().into_iter().collect())
        }
        Nodes::Word(Word::All) => Ok((0..cluster.joined()).collect()),
        Nodes::Word(Word::Primary) => primaries(cluster).await,
        Nodes::Word(Word::LastAcknowledged) => Ok(vec![last_acknowledged(cluster).await]),
        Nodes::Word(Word::ThatNode) => that_node(cluster).map(|node| vec![node]),
    }
}

/// The node that last acknowledged a write. Before the first one, or if clients that route their own requests do not
/// tell, a primary is the best guess, and otherwise any node will do.
async fn last_acknowledged(cluster: &dyn Cluster) -> usize {
    match cluster.last_acknowledged() {
        Some(node) => node,
        None => cluster.primaries().await.into_iter().flatten().next().unwrap_or(0),
    }
}

/// The node where the fault's trigger occurred.
pub(crate) fn that_node(cluster: &dyn Cluster) -> Result<usize, String> {
    cluster
        .trigger_node()
        .ok_or_else(|| format!("`{THAT_NODE}` is the node of a trigger, and this fault has none"))
}

/// Whether a fault with these arguments hits the node that this word stands for.
pub(crate) fn is_for(args: &Value, word: &str) -> bool {
    args["nodes"] == word || args["shape"] == word || !args["links"][word].is_null()
}

/// The nodes that consider themselves primary; at least one. While there is none, this waits up to [`ELECTION_MS_MAX`]
/// for the election to end.
async fn primaries(cluster: &dyn Cluster) -> Result<Vec<usize>, String> {
    let deadline = Instant::now() + Duration::from_millis(ELECTION_MS_MAX);
    loop {
        let asked = Instant::now();
        let nodes = cluster.primaries().await.ok_or(NO_PRIMARY)?;
        if !nodes.is_empty() {
            return checked(&nodes, cluster.spec().nodes.len());
        }
        if Instant::now() >= deadline {
            return Err(format!(
                "no primary was found (the last query took {} ms); if there was one, check the target's \
                 `primary` probe",
                asked.elapsed().as_millis()
            ));
        }
        tokio::time::sleep(ASK_INTERVAL).await;
    }
}

/// Aims a fault on links: if it is for the primary, the current primaries are added to its arguments.
pub(crate) async fn aim_at_links(args: &Value, cluster: &dyn Cluster) -> Result<Aim, String> {
    let (mut args, primaries) = take_primaries(args, cluster).await?;
    if !primaries.is_empty() {
        args[PRIMARIES] = json!(primaries);
    }
    Ok(Aim::new(args, Vec::new()))
}

/// The arguments of a fault on links as they were planned, and the primaries if it is for them: those that
/// [`aim_at_links`] found, or else the current ones.
pub(crate) async fn take_primaries(
    args: &Value,
    cluster: &dyn Cluster,
) -> Result<(Value, Vec<usize>), String> {
    let mut args = args.clone();
    let primaries = match args.as_object_mut().and_then(|fields| fields.remove(PRIMARIES)) {
        Some(found) => crate::args::parse(&found, "a list of nodes")?,
        None if is_for(&args, PRIMARY) => primaries(cluster).await?,
        None => Vec::new(),
    };
    Ok((args, primaries))
}

/// The nodes in ascending order, each once, if there are any and all exist.
pub(crate) fn checked(nodes: &[usize], count: usize) -> Result<Vec<usize>, String> {
    if let Some(node) = nodes.iter().find(|&&node| node >= count) {
        let name = names::node(*node);
        return Err(match count {
            1 => format!("there is no node {name}; the only one is n1"),
            _ => format!("there is no node {name}; the nodes are n1 to n{count}"),
        });
    }
    if nodes.is_empty() {
        return Err("no nodes are given".to_owned());
    }
    Ok(nodes.iter().copied().collect::<BTreeSet<_>>().into_iter().collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_valid_selections_are_drawn_and_no_others() {
        for nodes in 1..=7 {
            let mut sizes = BTreeSet::new();
            let mut words = BTreeSet::new();
            for seed in 0..500 {
                let args = draw(&mut Rng::new(seed), nodes, seed % 2 == 0);
                match Args::deserialize(&args).unwrap().nodes {
                    Nodes::These(these) => {
                        assert_eq!(checked(&these, nodes).unwrap(), these, "sorted and distinct");
                        sizes.insert(these.len());
                    }
                    Nodes::Word(Word::All) => _ = words.insert("all"),
                    Nodes::Word(Word::Primary) => {
                        assert_eq!(seed % 2, 0, "only drawn if there is one");
                        words.insert("primary");
                    }
                    Nodes::Word(Word::LastAcknowledged) => _ = words.insert("last-acknowledged"),
                    Nodes::Word(Word::ThatNode) => panic!("drawn faults have no trigger"),
                }
            }
            let expected: BTreeSet<usize> = (1..nodes).filter(|&size| size <= nodes / 2 + 1).collect();
            // Half of an even cluster is neither a minority nor a majority.
            let expected = expected.into_iter().filter(|&size| size == 1 || 2 * size != nodes).collect();
            assert_eq!(sizes, expected, "{nodes} nodes");
            assert_eq!(words, BTreeSet::from(["all", "last-acknowledged", "primary"]), "{nodes} nodes");
        }
    }

    #[test]
    fn selections_on_the_command_line_are_parsed() {
        let read = |text: &str| {
            let mut words = Words::parse(text);
            read(&mut words, &mut Rng::new(1), 5, false).map(|selection| (selection, words.is_empty()))
        };
        assert_eq!(read("n1, n3"), Ok((Some(json!([0, 2])), true)));
        assert_eq!(read("all"), Ok((Some(json!("all")), true)));
        assert_eq!(read("one-way, last-acknowledged"), Ok((Some(json!("last-acknowledged")), false)));
        assert_eq!(read("100ms"), Ok((None, false)));
        for (text, count) in [("one", 1), ("2", 2), ("minority", 2), ("majority", 3)] {
            assert_eq!(read(text).unwrap().0.unwrap().as_array().unwrap().len(), count, "{text}");
        }
        for bad in ["n6", "n0", "6", "0", "primary"] {
            assert!(read(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn listed_nodes_are_checked() {
        assert_eq!(checked(&[2, 0, 2], 3), Ok(vec![0, 2]));
        assert!(checked(&[3], 3).unwrap_err().contains("no node n4; the nodes are n1 to n3"));
        assert!(checked(&[], 3).is_err());
        for bad in [json!({}), json!({"nodes": "some"}), json!({"nodes": [-1]}), json!(7)] {
            assert!(Args::deserialize(&bad).is_err(), "{bad}");
        }
    }
}
