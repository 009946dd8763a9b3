//! The roles of a cluster's nodes: which of them serve clients, which form quorums, and in what order they start.
//!
//! A run records its topology at its start, so that checkers and reports need no target. Without roles, all nodes are
//! alike: they serve clients, and together they are one quorum.

use std::fmt::Write;

use serde::{Deserialize, Serialize};

use crate::{Plan, names};

/// The roles of a cluster, and how clients choose their nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Topology {
    roles: Vec<Role>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    client_routes: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    fixed_primary: bool,
}

/// Nodes that run the same programs and have the same job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Role {
    /// Its name in faults, host names and reports.
    pub name: String,
    /// Its nodes in ascending order, including those that join later.
    #[serde(with = "by_name")]
    pub nodes: Vec<usize>,
    /// Whether clients send requests to its nodes.
    pub clients: bool,
    /// Whether it needs a majority of its nodes to work. Otherwise, one is enough.
    pub quorum: bool,
    /// The roles that must be ready before it is started for the first time.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub after: Vec<String>,
    /// What happens when one of its nodes exits by itself.
    #[serde(default)]
    pub restart: Restart,
    /// Further names of its nodes, such as that of a service in a Compose file.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub aliases: Vec<String>,
}

/// When a node that has exited by itself is started again, as a supervisor would.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Restart {
    /// Never: the exit is a violation.
    #[default]
    Never,
    /// Unless its exit code is 0.
    OnFailure,
    /// After every exit.
    Always,
}

impl Restart {
    /// Whether a node is restarted after an exit with this code, which may be unknown.
    pub fn covers(self, code: Option<i32>) -> bool {
        match self {
            Restart::Never => false,
            Restart::OnFailure => code != Some(0),
            Restart::Always => true,
        }
    }
}

impl Role {
    /// A role that serves clients, forms no quorum, and is never restarted.
    pub fn new(name: impl Into<String>, nodes: impl IntoIterator<Item = usize>) -> Self {
        Role {
            name: name.into(),
            nodes: nodes.into_iter().collect(),
            clients: true,
            quorum: false,
            after: Vec::new(),
            restart: Restart::Never,
            aliases: Vec::new(),
        }
    }

    /// The same role as a quorum.
    #[must_use]
    pub fn with_quorum(self) -> Self {
        Role { quorum: true, ..self }
    }
}

impl Topology {
    /// With fewer replicas, the others are no majority without one.
    pub const REPLICAS_MIN: usize = 3;

    /// A cluster with these roles. Each node must have one, or none may.
    pub fn new(roles: Vec<Role>) -> Self {
        Topology { roles, ..Topology::default() }
    }

    /// The same cluster, with clients that choose the node for each request themselves or not.
    #[must_use]
    pub fn with_client_routes(self, client_routes: bool) -> Self {
        Topology { client_routes, ..self }
    }

    /// The same cluster, in which only one node can ever be primary, or not.
    #[must_use]
    pub fn with_fixed_primary(self, fixed_primary: bool) -> Self {
        Topology { fixed_primary, ..self }
    }

    /// Whether only one node can ever be primary, so that there is no failover to wait for.
    pub fn has_fixed_primary(&self) -> bool {
        self.fixed_primary
    }

    /// The roles; none if all nodes are alike.
    pub fn roles(&self) -> &[Role] {
        &self.roles
    }

    /// Whether clients choose the node for each request themselves. The harness then knows it only if they tell.
    pub fn client_routes(&self) -> bool {
        self.client_routes
    }

    /// The role with this name or alias.
    pub fn role(&self, name: &str) -> Option<&Role> {
        let with_alias = || self.roles.iter().find(|role| role.aliases.iter().any(|alias| alias == name));
        self.roles.iter().find(|role| role.name == name).or_else(with_alias)
    }

    /// The role of a node.
    pub fn role_of(&self, node: usize) -> Option<&Role> {
        self.roles.iter().find(|role| role.nodes.contains(&node))
    }

    /// The name of a node within its role, such as `db-1`.
    pub fn alias(&self, node: usize) -> Option<String> {
        let role = self.role_of(node)?;
        Some(format!("{}-{}", role.name, role.nodes.iter().position(|&other| other == node)? + 1))
    }

    /// The host names of a node besides its own; `with_shared`: also those that all nodes of its role have.
    pub fn host_names(&self, node: usize, with_shared: bool) -> Vec<String> {
        let Some(role) = self.role_of(node) else { return Vec::new() };
        let shared = [&role.name].into_iter().chain(&role.aliases).filter(|_| with_shared).cloned();
        // `db-1` may be an alias of another role.
        self.alias(node).filter(|own| self.role(own).is_none()).into_iter().chain(shared).collect()
    }

    /// The node with this name: `n4` or `db-1`, or `db` if that role has only one node. A name of the first form may
    /// be beyond the cluster's size.
    pub fn node(&self, name: &str) -> Option<usize> {
        if let Some(role) = self.role(name) {
            return role.nodes.first().copied().filter(|_| role.nodes.len() == 1);
        }
        let Some((role, number)) = name.rsplit_once('-') else { return names::index(name) };
        self.role(role)?.nodes.get(number.parse::<usize>().ok()?.checked_sub(1)?).copied()
    }

    /// Those of the first `nodes` nodes that serve clients.
    pub fn serving(&self, nodes: usize) -> Vec<usize> {
        (0..nodes).filter(|&node| self.role_of(node).is_none_or(|role| role.clients)).collect()
    }

    /// The plan as its workload sees it: with only the nodes that serve clients.
    pub fn workload_plan(&self, plan: &Plan) -> Plan {
        let (nodes, all) = (self.serving(plan.nodes).len(), self.serving(plan.all_nodes()).len());
        let mut plan = Plan { nodes, joining: all - nodes, ..plan.clone() };
        // Replicas cannot be read one by one through a client that chooses the node itself.
        if self.client_routes {
            plan.promise.insert(Plan::ANSWERS.to_owned(), "primary".to_owned());
        }
        plan
    }

    /// The roles in stages, each of which can start when the earlier ones are ready.
    ///
    /// # Errors
    /// The names of the roles that can never start, because they wait for one another or for an unknown role.
    pub fn stages(&self) -> Result<Vec<Vec<&Role>>, Vec<&str>> {
        let (mut stages, mut waiting) = (Vec::<Vec<&Role>>::new(), self.roles.iter().collect::<Vec<_>>());
        while !waiting.is_empty() {
            let has_started = |name: &String| stages.iter().flatten().any(|role| role.name == *name);
            let (stage, rest): (Vec<&Role>, _) =
                waiting.into_iter().partition(|role| role.after.iter().all(has_started));
            waiting = rest;
            if stage.is_empty() {
                return Err(waiting.iter().map(|role| &*role.name).collect());
            }
            stages.push(stage);
        }
        Ok(stages)
    }

    /// The nodes of each role, as in `api: n1 n2; db: n3`; `None` unless there are several roles.
    pub fn in_words(&self) -> Option<String> {
        let role = |role: &Role| {
            role.nodes.iter().fold(format!("{}:", role.name), |mut text, &node| {
                let _ = write!(text, " {}", names::node(node));
                text
            })
        };
        (self.roles.len() > 1).then(|| self.roles.iter().map(role).collect::<Vec<_>>().join("; "))
    }
}

/// In files, nodes have names.
mod by_name {
    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serializer};

    use crate::names;

    pub(super) fn serialize<S: Serializer>(nodes: &[usize], to: S) -> Result<S::Ok, S::Error> {
        to.collect_seq(nodes.iter().map(|&node| names::node(node)))
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<usize>, D::Error> {
        let index = |name: &String| names::index(name).ok_or_else(|| D::Error::custom("expected a node"));
        Vec::<String>::deserialize(from)?.iter().map(index).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::RunEvent;

    /// Two servers, of which the second joins later, in front of a database.
    fn stack() -> Topology {
        let api = Role { after: vec!["db".to_owned()], ..Role::new("api", [0, 2]) };
        Topology::new(vec![api, Role { clients: false, ..Role::new("db", [1]) }])
    }

    #[test]
    fn a_history_has_the_topology_with_names() {
        let event = RunEvent::Topology(stack()).at(0);
        assert_eq!(event.value["roles"][0]["nodes"], serde_json::json!(["n1", "n3"]));
        assert_eq!(Topology::of([&event]), stack());
        assert_eq!(Topology::of([]), Topology::default());
        assert_eq!(stack().in_words().as_deref(), Some("api: n1 n3; db: n2"));
    }

    #[test]
    fn nodes_are_found_by_their_names_in_roles() {
        let found =
            ["n3", "api-2", "db", "db-1", "api", "api-3", "api-0", "web-1"].map(|name| stack().node(name));
        assert_eq!(found, [Some(2), Some(2), Some(1), Some(1), None, None, None, None]);
        assert_eq!(stack().alias(2).as_deref(), Some("api-2"));
    }

    #[test]
    fn an_alias_takes_the_place_of_a_node_of_the_same_name() {
        let mut stack = stack();
        stack.roles[1].aliases.push("api-1".to_owned());
        assert_eq!(stack.node("api-1"), Some(1));
        assert_eq!(stack.host_names(0, true), ["api"]);
        assert_eq!(stack.host_names(1, true), ["db-1", "db", "api-1"]);
        assert_eq!(stack.host_names(2, false), ["api-2"]);
    }

    #[test]
    fn a_workload_sees_only_the_nodes_that_serve_clients() {
        let plan = Plan { nodes: 2, joining: 1, ..Plan::nothing("set", "mine") };
        let seen = stack().workload_plan(&plan);
        assert_eq!((seen.nodes, seen.joining), (1, 1));
        assert_eq!(Topology::default().workload_plan(&plan), plan);
        assert!(stack().with_client_routes(true).workload_plan(&plan).only_primary_answers());
    }

    #[test]
    fn roles_start_after_those_that_they_name() {
        let mut stack = stack();
        let stages = stack.stages().unwrap();
        assert_eq!(stages.iter().map(|stage| &*stage[0].name).collect::<Vec<_>>(), ["db", "api"]);
        stack.roles[1].after.push("api".to_owned());
        assert_eq!(stack.stages(), Err(vec!["api", "db"]));
    }
}
