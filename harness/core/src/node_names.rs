//! What nodes are called in text for people: `db` or `api-2`. Files and protocols have their ids: `n3`.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::{Role, Topology, fault_in_words, names};

/// The role of all nodes of a manifest that names none.
const UNNAMED_ROLE: &str = "node";

/// The names of the nodes that have a role, by their ids.
#[derive(Clone, Debug, Default)]
pub struct NodeNames(pub BTreeMap<String, String>);

impl NodeNames {
    /// The names in this cluster.
    pub fn of(topology: &Topology) -> Self {
        let roles = topology.roles();
        let mut by_id = BTreeMap::new();
        for role in roles.iter().filter(|role| roles.len() > 1 || role.name != UNNAMED_ROLE) {
            let service = service(role);
            for (number, &node) in (1..).zip(&role.nodes) {
                let name =
                    if role.nodes.len() == 1 { service.to_owned() } else { format!("{service}-{number}") };
                // Another service may itself be called `api-1`.
                if topology.node(&name) == Some(node) {
                    by_id.insert(names::node(node), name);
                }
            }
        }
        NodeNames(by_id)
    }

    /// The name of the node with this id, or else the id.
    pub fn get<'a>(&'a self, id: &'a str) -> &'a str {
        self.0.get(id).map_or(id, String::as_str)
    }

    /// Describes an injection: `partition api | db`.
    pub fn fault(&self, fault: &str, installed: &Value) -> String {
        self.in_message(&fault_in_words(fault, installed))
    }

    /// Replaces the ids in one of Ordeal's own messages. Paths stay, and so does all that may be evidence: quotations, and
    /// what follows a node and a colon, as in `n1 panicked: …`.
    pub fn in_message(&self, message: &str) -> String {
        let is_in_word = |c: char| c.is_alphanumeric() || "_-/=@".contains(c);
        let mut named = String::with_capacity(message.len());
        let mut rest = message;
        let mut has_node = false;
        while let Some(first) = rest.chars().next() {
            let joins_quotations = named.ends_with('`') && rest.starts_with(": `");
            if has_node && first == ':' && !joins_quotations {
                break;
            }
            let length = match first {
                '`' | '"' => rest[1..].find(first).map(|at| at + 2),
                _ if is_in_word(first) => rest.find(|c| !is_in_word(c)),
                _ => Some(first.len_utf8()),
            };
            let (word, after) = rest.split_at(length.unwrap_or(rest.len()));
            rest = after;
            match self.0.get(word).filter(|_| !named.ends_with("key ")) {
                Some(name) if !named.ends_with(&format!("{name} (")) => {
                    named += name;
                    // `n3 (db)` becomes `db (n3)`.
                    let role = rest.strip_prefix(" (").and_then(|rest| rest.split_once(')'));
                    if let Some((_, after)) = role.filter(|(role, _)| simplified(name).starts_with(role)) {
                        named.extend([" (", word, ")"]);
                        rest = after;
                    }
                    has_node = true;
                }
                _ => {
                    named += word;
                    has_node |= self.0.values().any(|name| name == word);
                }
            }
        }
        named + rest
    }
}

/// A role's name has only letters and digits. If its service is spelled otherwise, that is its first alias.
fn service(role: &Role) -> &str {
    let is_origin = |alias: &&String| {
        let prefix = role.name.strip_suffix(&*simplified(alias));
        prefix.is_some_and(|prefix| prefix.is_empty() || prefix.starts_with("service"))
    };
    role.aliases.first().filter(is_origin).filter(|alias| names::index(alias).is_none()).unwrap_or(&role.name)
}

fn simplified(name: &str) -> String {
    name.to_lowercase().replace(|c: char| !c.is_ascii_alphanumeric(), "")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_get_the_names_of_services_and_keep_their_evidence() {
        let api = Role { aliases: vec!["my-api".to_owned()], ..Role::new("myapi", 0..2) };
        let db = Role { aliases: vec!["postgres".to_owned()], ..Role::new("db", [2]) };
        let names = NodeNames::of(&Topology::new(vec![api, db]));
        for (message, expected) in [
            ("partition n1 n2 | n3", "partition my-api-1 my-api-2 | db"),
            ("delay n3→n1", "delay db→my-api-1"),
            ("n2 (myapi) ended (9)", "my-api-2 (n2) ended (9)"),
            ("n3 panicked: n1 < n2", "db panicked: n1 < n2"),
            ("db (n3) is down", "db (n3) is down"),
            ("key n1: n3 answered `read n1` with \"n2\".", "key n1: db answered `read n1` with \"n2\"."),
            ("see nodes/n3, n30 and `n3", "see nodes/n3, n30 and `n3"),
            (
                "n1 failed (`read`: `no n2`), and n2 too",
                "my-api-1 failed (`read`: `no n2`), and my-api-2 too",
            ),
        ] {
            assert_eq!(names.in_message(message), expected);
            assert_eq!(names.in_message(expected), expected);
        }
    }

    #[test]
    fn nodes_without_a_name_of_their_own_keep_their_ids() {
        assert_eq!(NodeNames::of(&Topology::new(vec![Role::new("node", 0..3)])).get("n1"), "n1");
        let other = Role { aliases: vec!["api-1".to_owned()], ..Role::new("api1", [2]) };
        let names = NodeNames::of(&Topology::new(vec![Role::new("api", 0..2), other]));
        assert_eq!(["n1", "n2", "n3"].map(|id| names.get(id)), ["n1", "api-2", "api-1"]);
    }
}
