//! A mapping of the file whose keys are taken one by one, so that those left can be named.

use ordeal_core::names;

use super::yaml::Node;

/// Looking for a similar key is slow.
const HINTS_MAX: usize = 50;

pub(super) struct Fields {
    /// Where it is in its service or in the file, such as `deploy.`.
    path: String,
    entries: Vec<(String, Node)>,
    /// The keys that were asked for.
    known: Vec<String>,
}

impl Fields {
    /// `name`: the key of the mapping; empty for a service or the file.
    pub(super) fn of(node: Node, name: &str) -> Result<Self, String> {
        let path = if name.is_empty() { String::new() } else { format!("{name}.") };
        match node {
            Node::Null => Ok(Fields { path, entries: Vec::new(), known: Vec::new() }),
            Node::Map(entries) => Ok(Fields { path, entries, known: Vec::new() }),
            _ if name.is_empty() => Err("expected a mapping, with lines like `key: value`".to_owned()),
            _ => Err(format!("`{name}` must be a mapping, with lines like `key: value`")),
        }
    }

    /// An entry of the list `name` in its long form. The short form is the value of `key`.
    pub(super) fn of_entry(entry: Node, name: &str, key: &str) -> Result<Self, String> {
        Fields::of(
            if entry.text().is_some() { Node::Map(vec![(key.to_owned(), entry)]) } else { entry },
            name,
        )
    }

    /// The value of a key; `Null` if there is none.
    pub(super) fn take(&mut self, key: &str) -> Node {
        self.known.push(key.to_owned());
        let place = self.entries.iter().position(|(name, _)| name == key);
        place.map(|place| self.entries.remove(place).1).unwrap_or_default()
    }

    /// The value of a key, which still counts as not taken.
    pub(super) fn peek(&self, key: &str) -> Option<&Node> {
        self.entries.iter().find(|(name, _)| name == key).map(|(_, value)| value)
    }

    /// An empty text counts as none, because that is what an unset variable leaves.
    pub(super) fn text(&mut self, key: &str) -> Result<Option<String>, String> {
        match self.take(key) {
            Node::Null => Ok(None),
            Node::Text(text) | Node::Bare(text) => Ok(Some(text).filter(|text| !text.is_empty())),
            _ => Err(format!("`{}{key}` must be a single value", self.path)),
        }
    }

    pub(super) fn flag(&mut self, key: &str) -> Result<Option<bool>, String> {
        let flag = self.text(key)?.map(|text| text.parse()).transpose();
        flag.map_err(|_| format!("`{}{key}` must be true or false", self.path))
    }

    /// A single value counts as a list of one.
    pub(super) fn list(&mut self, key: &str) -> Result<Vec<Node>, String> {
        match self.take(key) {
            Node::Null => Ok(Vec::new()),
            Node::List(items) => Ok(items),
            Node::Map(_) => Err(format!("`{}{key}` must be a list, with lines like `- value`", self.path)),
            single => Ok(vec![single]),
        }
    }

    pub(super) fn texts(&mut self, key: &str) -> Result<Vec<String>, String> {
        let items = self.list(key)?;
        let texts: Option<_> = items.iter().map(|item| item.text().map(str::to_owned)).collect();
        texts.ok_or_else(|| {
            format!("`{}{key}` must be a list of single values; quote those with `: `", self.path)
        })
    }

    pub(super) fn map(&mut self, key: &str) -> Result<Fields, String> {
        Fields::of(self.take(key), &format!("{}{key}", self.path))
    }

    /// A mapping, or a list of `name` and `name=value`.
    pub(super) fn pairs(&mut self, key: &str) -> Result<Vec<(String, Node)>, String> {
        if self.entries.iter().any(|(name, value)| name == key && matches!(value, Node::Map(_))) {
            return Ok(self.map(key)?.entries);
        }
        let pair = |text: String| match text.split_once('=') {
            Some((name, value)) => (name.to_owned(), Node::Text(value.to_owned())),
            None => (text, Node::Null),
        };
        Ok(self.texts(key)?.into_iter().map(pair).collect())
    }

    /// The entries that were not taken.
    pub(super) fn entries(self) -> Vec<(String, Node)> {
        self.entries
    }

    /// The paths of the keys that were not taken, each with a hint at a similar known key. Extensions belong to other
    /// tools, or hold anchors.
    pub(super) fn left(self) -> impl Iterator<Item = (String, String)> {
        let Fields { path, entries, known } = self;
        let keys = entries.into_iter().map(|(key, _)| key).filter(|key| !key.starts_with("x-"));
        keys.enumerate().map(move |(count, key)| {
            let hint = (count < HINTS_MAX).then(|| names::meant(&key, known.iter().map(String::as_str)));
            (format!("{path}{key}"), hint.unwrap_or_default())
        })
    }
}
