//! `[roles.NAME]`: groups of nodes with their own programs. A role is the manifest with some keys replaced.
//!
//! Nodes are numbered by role: first the roles that serve clients, then the others, each in the order of the file. Nodes
//! that join come last.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use ordeal_core::sorting::sort_by_key;
use ordeal_core::{Plan, Restart, Role, TargetError, Topology, names};

use super::tables::Count;
use super::{Manifest, RoleConfig};
use crate::names::is_plain_name;

/// The name of the only role of a manifest that has a restart policy, but no roles.
const ONLY_ROLE: &str = "node";
/// The most nodes of a role.
const COUNT_MAX: usize = 100;

/// The nodes of one run by role.
pub(super) struct Layout {
    pub(super) topology: Topology,
    /// The manifest of each role; without roles, only the manifest itself.
    pub(super) manifests: Vec<Manifest>,
}

impl Layout {
    /// The position of a node's manifest.
    pub(super) fn position(&self, node: usize) -> usize {
        self.topology.roles().iter().position(|role| role.nodes.contains(&node)).unwrap_or(0)
    }

    /// The manifest that describes this node.
    pub(super) fn of(&self, node: usize) -> &Manifest {
        &self.manifests[self.position(node)]
    }
}

impl Manifest {
    /// The names of its roles.
    pub fn role_names(&self) -> Vec<&str> {
        self.ordered_roles().into_iter().map(|(name, _)| name).collect()
    }

    /// The number of initial nodes that several roles have with these options; `None` if it can be chosen freely.
    ///
    /// # Errors
    /// If an option is not a number of nodes.
    pub fn fixed_nodes(&self, options: &BTreeMap<String, String>) -> Result<Option<usize>, TargetError> {
        let by_option = self.roles.values().any(|role| matches!(role.count, Some(Count::Option(_))));
        if self.roles.len() < 2 && !by_option {
            return Ok(None);
        }
        Ok(Some(self.counts(options).map_err(|why| self.refuse(&why))?.iter().sum()))
    }

    /// The roles in the order of their nodes.
    fn ordered_roles(&self) -> Vec<(&str, &RoleConfig)> {
        let mut roles: Vec<_> = self.roles.iter().collect();
        sort_by_key(&mut roles, |(name, role)| (!role.clients, name.span().start));
        roles.into_iter().map(|(name, role)| (name.get_ref().as_str(), role)).collect()
    }

    /// Whether clients use this role. If no role is marked, all are.
    fn serves(&self, role: &RoleConfig) -> bool {
        role.clients || self.roles.values().all(|role| !role.clients)
    }

    fn counts(&self, options: &BTreeMap<String, String>) -> Result<Vec<usize>, String> {
        let count = |(name, role): (&str, &RoleConfig)| {
            let text = match &role.count {
                None => return Ok(1),
                Some(Count::Fixed(count)) => count.to_string(),
                Some(Count::Option(text)) => {
                    let option = text.strip_prefix('{').and_then(|text| text.strip_suffix('}'));
                    let Some((option, config)) = option.and_then(|option| self.options.get_key_value(option))
                    else {
                        return Err(format!(
                            "[roles.{name}]: `count` must be a number, or an option in braces, not `{text}`"
                        ));
                    };
                    options.get(option).unwrap_or(&config.default).clone()
                }
            };
            let count = text.parse().ok().filter(|count| (1..=COUNT_MAX).contains(count));
            count
                .ok_or_else(|| format!("[roles.{name}]: `count` must be from 1 to {COUNT_MAX}, not `{text}`"))
        };
        self.ordered_roles().into_iter().map(count).collect()
    }

    /// The roles of a run with these options, this many initial nodes, and this many that join.
    pub(super) fn layout(
        &self,
        options: &BTreeMap<String, String>,
        nodes: usize,
        joining: usize,
    ) -> Result<Layout, TargetError> {
        let mut roles = Vec::new();
        let counts = match self.fixed_nodes(options)? {
            Some(_) => self.counts(options).map_err(|why| self.refuse(&why))?,
            None => vec![nodes],
        };
        let (mut first, founders) = (0, counts.iter().sum::<usize>());
        if founders != nodes {
            return Err(self.refuse(&format!(
                "its roles have {founders} nodes in all, not {nodes}; instead of `--nodes`, change a role's `count`, \
                 which can be an option: count = \"{{servers}}\""
            )));
        }
        for ((name, config), count) in self.ordered_roles().into_iter().zip(counts) {
            let joins = config.joining.is_some() || self.roles.len() == 1;
            let mut role = Role::new(
                name,
                (first..first + count).chain(founders..founders + joining * usize::from(joins)),
            );
            role.clients = self.serves(config);
            role.quorum = config.quorum;
            role.restart = config.restart.unwrap_or(self.restart);
            role.after.clone_from(&config.after);
            role.aliases.clone_from(&config.aliases);
            roles.push(role);
            first += count;
        }
        let mut manifests: Vec<Manifest> =
            self.ordered_roles().into_iter().map(|(_, role)| self.for_role(role)).collect();
        if self.roles.is_empty() {
            // As a role, it has no `setup` of its own.
            manifests.push(Manifest { setup: None, ..self.clone() });
            if self.restart != Restart::Never {
                let mut role = Role::new(ONLY_ROLE, 0..nodes + joining).with_quorum();
                role.restart = self.restart;
                roles.push(role);
            }
        }
        let candidates = roles.iter().zip(&manifests).filter(|(_, manifest)| manifest.primary.is_some());
        let candidates: usize = candidates.map(|(role, _)| role.nodes.len()).sum();
        let topology =
            Topology::new(roles).with_client_routes(self.client_routes).with_fixed_primary(candidates == 1);
        Ok(Layout { topology, manifests })
    }

    /// The manifest for the nodes of a role. Its `setup` is the role's own.
    pub(super) fn for_role(&self, role: &RoleConfig) -> Manifest {
        let mut manifest = Manifest { setup: None, once: role.once, ..self.clone() };
        if role.program.is_some() || role.process.is_some() || role.image.is_some() {
            manifest = Manifest { program: None, args: None, process: Vec::new(), ..manifest };
        }
        if role.image.is_some() {
            // These describe the other image.
            manifest = Manifest { build: None, workdir: None, health: None, volumes: Vec::new(), ..manifest };
        }
        if role.read_only == Some(false) {
            manifest.writable.clear();
        }
        role.merge_into(&mut manifest);
        manifest
    }

    /// The images that it and its roles name.
    pub(super) fn node_images(&self) -> impl Iterator<Item = &str> {
        self.roles.values().flat_map(|role| &role.image).chain([&self.image]).filter_map(Option::as_deref)
    }

    /// The command with which a role builds this image.
    pub(super) fn build_of(&self, image: &str) -> Option<&str> {
        let mut roles =
            self.roles.values().filter(|role| role.image.iter().flatten().any(|own| own == image));
        roles.find_map(|role| role.build.as_ref()?.as_deref())
    }

    /// Whether clients are programs.
    pub(super) fn has_client_program(&self) -> bool {
        self.client.is_some() || self.roles.values().any(|role| role.client.is_some())
    }

    /// The roles that have a port.
    pub(super) fn roles_with_port(&self) -> impl Iterator<Item = &str> {
        let roles = self.roles.iter().filter(|(_, role)| role.port.unwrap_or(self.port).is_some());
        roles.map(|(name, _)| name.get_ref().as_str())
    }

    /// Checks the roles, and takes the default numbers of nodes from them. `has_nodes`: the file has the key `nodes`.
    pub(super) fn check_roles(&mut self, has_nodes: bool) -> Result<(), String> {
        if self.speaks_maelstrom() {
            return Err("`[roles]` cannot be combined with `protocol`".to_owned());
        }
        if has_nodes {
            return Err("`nodes` cannot be combined with `[roles]`: give each role a `count`".to_owned());
        }
        let (roles, names) = (self.ordered_roles(), self.role_names());
        if roles.len() > 1 && self.workload != Plan::COMMAND && roles.iter().all(|(_, role)| !role.clients) {
            return Err("which role do clients send their requests to? Give it `clients = true`".to_owned());
        }
        for (position, (name, role)) in roles.iter().enumerate() {
            let mut manifest = self.for_role(role);
            if position > 0 {
                // They are checked with the first role, and may use a `{port}` that others lack.
                (manifest.actions, manifest.finalise) = (BTreeMap::new(), None);
            }
            if !self.serves(role) {
                manifest.client = None;
            } else if manifest.client.is_some() != self.has_client_program() {
                return Err(format!("[roles.{name}]: `client` is missing; another role has one"));
            }
            let checked = check_name(name).and_then(|()| check_after(&role.after, &names));
            let checked = checked.and_then(|()| check_aliases(&role.aliases));
            checked
                .and_then(|()| manifest.check_node(self.serves(role)))
                .map_err(|why| format!("[roles.{name}]: {why}"))?;
        }
        if let Some((_, first)) = roles.first() {
            Manifest { setup: self.setup.clone(), ..self.for_role(first) }.check_node(self.serves(first))?;
        }
        let joining: Vec<usize> = roles.iter().filter_map(|(_, role)| role.joining).collect();
        if joining.len() > 1 || (self.joining.is_some() && roles.len() > 1) {
            return Err("`joining` belongs to the one role whose nodes can join".to_owned());
        }
        (self.nodes, self.joining) =
            (self.counts(&BTreeMap::new())?.iter().sum(), joining.first().copied().or(self.joining));
        let topology = self.layout(&BTreeMap::new(), self.nodes, 0).map_err(|e| e.to_string())?.topology;
        topology
            .stages()
            .map(drop)
            .map_err(|stuck| format!("`after`: the roles {} wait for one another", stuck.join(", ")))
    }
}

/// A name must work as a host name, and must not look like that of a node.
pub(crate) fn is_role_name(name: &str) -> bool {
    let is_plain = name.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit());
    let is_node = name.strip_prefix('n').is_some_and(|number| number.parse::<u64>().is_ok());
    is_plain && name.starts_with(|c: char| c.is_ascii_lowercase()) && !is_node && name != "localhost"
}

fn check_aliases(aliases: &[String]) -> Result<(), String> {
    match aliases.iter().find(|alias| !is_plain_name(alias) || names::index(alias).is_some()) {
        None => Ok(()),
        Some(alias) => Err(format!(
            "`{alias}` cannot be a host name: use letters, digits, `-`, `_` and `.`, and not the name of a node such as n1"
        )),
    }
}

fn check_name(name: &str) -> Result<(), String> {
    match is_role_name(name) {
        true => Ok(()),
        false => Err("the name of a role must be a lowercase letter followed by lowercase letters and digits, other than \
                      `localhost` and the name of a node such as n1"
            .to_owned()),
    }
}

fn check_after(after: &[String], roles: &[&str]) -> Result<(), String> {
    match after.iter().find(|name| !roles.contains(&name.as_str())) {
        None => Ok(()),
        Some(name) => {
            let meant = names::meant(name, roles.iter().copied());
            Err(format!("`after`: there is no role `{name}`{meant}; there are: {}", roles.join(", ")))
        }
    }
}
