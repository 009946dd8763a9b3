//! The commands and texts of a manifest for one node, with their placeholders filled in.

use std::collections::BTreeMap;

use ordeal_core::{ClusterSpec, DATA_MOUNT, NodeSpec, Role, TargetError};

use super::Manifest;
use super::roles::Layout;

/// The placeholders that every text can use. `ordeal new target` and the manual list the same.
const PLACEHOLDERS: [&str; 9] =
    ["id", "index", "ip", "port", "data_dir", "dir", "first", "founders", "peers"];
/// The placeholder for [`DATA_MOUNT`]. An option may have its name.
const SAME_DATA_DIR: &str = "same_data_dir";
/// The placeholder for the folder that [`SAVED_DIR_VARIABLE`] names. An option may have its name.
const SAVED_DIR: &str = "saved_dir";
/// With this variable, a campaign names a folder in which nodes can save files for its later runs.
pub const SAVED_DIR_VARIABLE: &str = "ORDEAL_SAVED_DIR";
/// With roles: the placeholder for a node's own role, and what follows the dot in those of each role, besides `port`.
const ROLE: &str = "role";
const OF_ROLE: [&str; 4] = ["ip", "ips", "peers", "count"];

/// The values of the placeholders.
pub(super) struct Values {
    values: BTreeMap<String, String>,
    /// Whether a word with a dot is a placeholder.
    has_roles: bool,
}

impl Manifest {
    /// Whether this name is that of a built-in placeholder.
    pub(super) fn is_placeholder(&self, name: &str) -> bool {
        PLACEHOLDERS.contains(&name) || (name == ROLE && !self.roles.is_empty())
    }
}

/// The nodes of a role; without roles, all nodes.
fn members<'c>(role: Option<&Role>, cluster: &'c ClusterSpec) -> Vec<&'c NodeSpec> {
    cluster.nodes.iter().filter(|node| role.is_none_or(|role| role.nodes.contains(&node.index))).collect()
}

impl Values {
    /// For this node of this cluster.
    pub(super) fn of(
        layout: &Layout,
        options: &BTreeMap<String, String>,
        node: &NodeSpec,
        cluster: &ClusterSpec,
    ) -> Result<Self, TargetError> {
        let peers = |role: Option<&Role>| {
            let peer = |peer: &NodeSpec| {
                Self::alone(layout, options, peer, cluster).fill(&layout.of(peer.index).peer)
            };
            let peers: Result<Vec<String>, _> = members(role, cluster).into_iter().map(peer).collect();
            peers
                .map(|peers| peers.join(","))
                .map_err(|why| layout.of(node.index).refuse(&format!("`peer`: {why}")))
        };
        let mut own = Self::alone(layout, options, node, cluster);
        own.values.insert("peers".to_owned(), peers(layout.topology.role_of(node.index))?);
        for (role, manifest) in
            layout.topology.roles().iter().zip(&layout.manifests).filter(|_| own.has_roles)
        {
            let initial =
                members(Some(role), cluster).into_iter().filter(|node| node.index < cluster.founders);
            let ips: Vec<String> = initial.map(|node| node.ip.to_string()).collect();
            let values = [
                ips.first().cloned().unwrap_or_default(),
                ips.join(","),
                peers(Some(role))?,
                ips.len().to_string(),
            ];
            let port = manifest.port.map(|port| ("port", port.to_string()));
            let values = OF_ROLE.into_iter().zip(values).chain(port);
            own.values.extend(values.map(|(key, value)| (format!("{}.{key}", role.name), value)));
        }
        Ok(own)
    }

    /// Only the options, and the settings of the version.
    pub(super) fn of_options(options: &BTreeMap<String, String>) -> Self {
        Values { values: options.clone(), has_roles: false }
    }

    /// The placeholders that the manifest's commands can use, without values.
    pub(super) fn unknown(manifest: &Manifest) -> Self {
        let has_roles = !manifest.roles.is_empty();
        let own = PLACEHOLDERS.into_iter().filter(|name| *name != "port" || manifest.port.is_some());
        let of_version = manifest.versions.values().next();
        let of_version = of_version.into_iter().flat_map(|version| version.placeholders());
        let plain = own
            .chain(has_roles.then_some(ROLE))
            .chain(manifest.options.keys().map(String::as_str))
            .chain(of_version);
        let of_roles =
            manifest.role_names().into_iter().flat_map(|role| OF_ROLE.map(|key| format!("{role}.{key}")));
        let ports = manifest.roles_with_port().map(|role| format!("{role}.port"));
        let all = plain.map(str::to_owned).chain(of_roles).chain(ports);
        Values { values: all.map(|name| (name, String::new())).collect(), has_roles }
    }

    /// Those that do not depend on the `peer` of other nodes.
    fn alone(
        layout: &Layout,
        options: &BTreeMap<String, String>,
        node: &NodeSpec,
        cluster: &ClusterSpec,
    ) -> Self {
        let (manifest, role) = (layout.of(node.index), layout.topology.role_of(node.index));
        let (members, has_roles) = (members(role, cluster), !manifest.roles.is_empty());
        let index = role.and_then(|role| role.nodes.iter().position(|&other| other == node.index));
        let founders =
            role.map_or(cluster.founders, |role| role.nodes.partition_point(|&node| node < cluster.founders));
        let own = [
            ("id", node.id.clone()),
            ("index", index.unwrap_or(node.index).to_string()),
            ("ip", node.ip.to_string()),
            ("data_dir", node.data_dir.to_string_lossy().into_owned()),
            ("dir", manifest.folder.to_string_lossy().into_owned()),
            ("first", members.first().map(|node| node.ip.to_string()).unwrap_or_default()),
            ("founders", founders.to_string()),
            ("peers", String::new()),
        ];
        let port = manifest.port.map(|port| ("port", port.to_string()));
        let role = role.filter(|_| has_roles).map(|role| (ROLE, role.name.clone()));
        let own = own.into_iter().chain(port).chain(role).map(|(name, value)| (name.to_owned(), value));
        let options = options.iter().map(|(name, value)| (name.clone(), value.clone()));
        let mut values = BTreeMap::new();
        if manifest.image().is_none() {
            values.insert(SAME_DATA_DIR.to_owned(), DATA_MOUNT.to_owned());
            values.insert(SAVED_DIR.to_owned(), std::env::var(SAVED_DIR_VARIABLE).unwrap_or_default());
        }
        values.extend(options.chain(own));
        Values { values, has_roles }
    }

    /// Replaces `{placeholders}` with their values, and `{{word}}` with `{word}`. Braces around anything but a word
    /// stay.
    ///
    /// # Errors
    /// An unknown placeholder: if misspelt, it must not reach a program.
    pub(super) fn fill(&self, template: &str) -> Result<String, String> {
        let (mut filled, mut rest) = (String::new(), template);
        while let Some(at) = rest.find('{') {
            filled.push_str(&rest[..at]);
            let escaped = rest[at..].starts_with("{{");
            let inner = &rest[at + 1 + usize::from(escaped)..];
            let close = if escaped { "}}" } else { "}" };
            let word = inner.find(close).map(|end| &inner[..end]).filter(|word| self.is_name(word));
            let Some(word) = word else {
                filled.push('{');
                rest = &rest[at + 1..];
                continue;
            };
            match (escaped, self.values.get(word)) {
                (true, _) => filled.push_str(&format!("{{{word}}}")),
                (false, Some(value)) => filled.push_str(value),
                (false, None) => {
                    let known: Vec<String> = self.values.keys().map(|name| format!("{{{name}}}")).collect();
                    return Err(format!(
                        "unknown placeholder {{{word}}}; there are {}; write {{{{{word}}}}} for a literal {{{word}}}",
                        known.join(", ")
                    ));
                }
            }
            rest = &inner[word.len() + close.len()..];
        }
        Ok(filled + rest)
    }

    /// Whether this text in braces is meant as a placeholder.
    fn is_name(&self, text: &str) -> bool {
        let is_role = |role: &str| {
            role.starts_with(|c: char| c.is_ascii_lowercase())
                && role.chars().all(|c| c.is_ascii_alphanumeric())
        };
        match text.split_once('.') {
            Some((role, key)) => self.has_roles && is_role(role) && is_word(key),
            None => is_word(text),
        }
    }

    /// Fills in all words of a command.
    pub(super) fn fill_all(&self, words: &[String]) -> Result<Vec<String>, String> {
        words.iter().map(|word| self.fill(word)).collect()
    }
}

/// The text that becomes this one when placeholders are filled in, in a manifest with roles.
pub(crate) fn literal(text: &str) -> String {
    let values = Values { values: BTreeMap::new(), has_roles: true };
    let mut pieces = text.split('{');
    let first = pieces.next().unwrap_or_default().to_owned();
    pieces.fold(first, |escaped, piece| {
        match piece.split_once('}').filter(|(word, _)| values.is_name(word)) {
            Some((word, rest)) => format!("{escaped}{{{{{word}}}}}{rest}"),
            None => format!("{escaped}{{{piece}"),
        }
    })
}

fn is_word(text: &str) -> bool {
    !text.is_empty() && text.chars().all(|c| c.is_ascii_lowercase() || c == '_' || c == '-')
}
