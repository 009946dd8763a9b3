//! The commands and texts of a manifest for one node, with their placeholders filled in.

use std::collections::BTreeMap;

use ordeal_core::{ClusterSpec, NodeSpec, TargetError};

use super::Manifest;

/// The placeholders that every text can use. `ordeal new target` and the manual list the same.
pub(super) const PLACEHOLDERS: [&str; 9] =
    ["id", "index", "ip", "port", "data_dir", "dir", "first", "founders", "peers"];

/// The values of the placeholders.
pub(super) struct Values(BTreeMap<String, String>);

impl Values {
    /// For this node of this cluster.
    pub(super) fn of(
        manifest: &Manifest,
        options: &BTreeMap<String, String>,
        node: &NodeSpec,
        cluster: &ClusterSpec,
    ) -> Result<Self, TargetError> {
        let mut values = Self::alone(manifest, options, node, cluster);
        let peers: Vec<String> = cluster
            .nodes
            .iter()
            .map(|peer| Self::alone(manifest, options, peer, cluster).fill(&manifest.peer))
            .collect::<Result<_, _>>()
            .map_err(|why| manifest.refuse(&format!("`peer`: {why}")))?;
        values.0.insert("peers".to_owned(), peers.join(","));
        Ok(values)
    }

    /// The placeholders that the manifest's commands can use, without values.
    pub(super) fn unknown(manifest: &Manifest) -> Self {
        let own = PLACEHOLDERS.into_iter().filter(|name| *name != "port" || manifest.port.is_some());
        let of_version = manifest.versions.values().next();
        let of_version = of_version.into_iter().flat_map(|version| version.placeholders());
        let all = own.chain(manifest.options.keys().map(String::as_str)).chain(of_version);
        Values(all.map(|name| (name.to_owned(), String::new())).collect())
    }

    fn alone(
        manifest: &Manifest,
        options: &BTreeMap<String, String>,
        node: &NodeSpec,
        cluster: &ClusterSpec,
    ) -> Self {
        let first = cluster.nodes.first().map(|node| node.ip.to_string());
        let own = [
            ("id", node.id.clone()),
            ("index", node.index.to_string()),
            ("ip", node.ip.to_string()),
            ("data_dir", node.data_dir.to_string_lossy().into_owned()),
            ("dir", manifest.folder.to_string_lossy().into_owned()),
            ("first", first.unwrap_or_default()),
            ("founders", cluster.founders.to_string()),
            ("peers", String::new()),
        ];
        let port = manifest.port.map(|port| ("port", port.to_string()));
        let own = own.into_iter().chain(port).map(|(name, value)| (name.to_owned(), value));
        let options = options.iter().map(|(name, value)| (name.clone(), value.clone()));
        Values(options.chain(own).collect())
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
            let word = inner.find(close).map(|end| &inner[..end]).filter(|word| is_word(word));
            let Some(word) = word else {
                filled.push('{');
                rest = &rest[at + 1..];
                continue;
            };
            match (escaped, self.0.get(word)) {
                (true, _) => filled.push_str(&format!("{{{word}}}")),
                (false, Some(value)) => filled.push_str(value),
                (false, None) => {
                    let known: Vec<String> = self.0.keys().map(|name| format!("{{{name}}}")).collect();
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

    /// Fills in all words of a command.
    pub(super) fn fill_all(&self, words: &[String]) -> Result<Vec<String>, String> {
        words.iter().map(|word| self.fill(word)).collect()
    }
}

fn is_word(text: &str) -> bool {
    !text.is_empty() && text.chars().all(|c| c.is_ascii_lowercase() || c == '_' || c == '-')
}
