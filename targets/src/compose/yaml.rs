//! Reads YAML into a tree, with anchors and merge keys resolved. Scalars keep their text, so `1.10` stays as it is.

use std::collections::{HashMap, HashSet};
use std::path::Path;

use granit_parser::{Event, Parser, StrInput};
use ordeal_os::text::invisible;
use serde_json::Value;

/// The most values and bytes of text, counted with every use of an anchor, and the deepest nesting.
const SIZE_MAX: usize = 4_000_000;
const DEPTH_MAX: usize = 64;
const MERGE: &str = "<<";
const RESET: &str = "!reset";
const OVERRIDE: &str = "!override";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum Node {
    #[default]
    Null,
    /// A number or a Boolean.
    Bare(String),
    Text(String),
    List(Vec<Node>),
    /// In the order of the file.
    Map(Vec<(String, Node)>),
    /// The value after `!override`, or none for `!reset`. Only the parser sees it.
    Tagged(Option<Box<Node>>),
}

/// A document of a file, or a part of one.
#[derive(Clone, Default)]
pub(super) struct Document {
    pub(super) root: Node,
    /// The keys with `!reset` or `!override`, whose earlier values do not count: mappings that lead to `Null` for each.
    pub(super) tagged: Node,
}

impl Node {
    pub(super) fn text(&self) -> Option<&str> {
        match self {
            Node::Bare(text) | Node::Text(text) => Some(text),
            _ => None,
        }
    }

    pub(super) fn texts(words: impl IntoIterator<Item = String>) -> Node {
        Node::List(words.into_iter().map(Node::Text).collect())
    }

    pub(super) fn get(&self, key: &str) -> Option<&Node> {
        let Node::Map(entries) = self else { return None };
        entries.iter().find(|(name, _)| name == key).map(|(_, value)| value)
    }

    pub(super) fn get_mut(&mut self, key: &str) -> Option<&mut Node> {
        let Node::Map(entries) = self else { return None };
        entries.iter_mut().find(|(name, _)| name == key).map(|(_, value)| value)
    }

    /// Calls `change` with each value at a path like `services.*.build`, in which `*` is any key or item.
    pub(super) fn each(&mut self, path: &str, change: &mut dyn FnMut(&mut Node)) {
        let (key, rest) = path.split_once('.').unwrap_or((path, ""));
        match (key, self) {
            ("", node) => change(node),
            ("*", Node::List(items)) => items.iter_mut().for_each(|item| item.each(rest, change)),
            ("*", Node::Map(entries)) => entries.iter_mut().for_each(|(_, value)| value.each(rest, change)),
            (_, node) => node.get_mut(key).into_iter().for_each(|value| value.each(rest, change)),
        }
    }

    /// The number of its values and bytes of text.
    pub(super) fn size(&self) -> usize {
        1 + match self {
            Node::List(items) => items.iter().map(Node::size).sum(),
            Node::Map(entries) => entries.iter().map(|(key, value)| key.len() + value.size()).sum(),
            single => single.text().map_or(0, str::len),
        }
    }

    /// Removes the tags and what is reset. Returns where they were, as in [`Document`].
    fn untag(&mut self) -> Option<Node> {
        let mut tagged = Vec::new();
        match self {
            Node::Tagged(None) => return Some(Node::Null),
            Node::Tagged(Some(value)) => {
                *self = std::mem::take(&mut **value);
                self.untag();
                return Some(Node::Null);
            }
            Node::List(items) => items.retain_mut(|item| {
                item.untag();
                *item != Node::Tagged(None)
            }),
            Node::Map(entries) => entries.retain_mut(|(key, value)| {
                tagged.extend(value.untag().map(|below| (key.clone(), below)));
                *value != Node::Tagged(None)
            }),
            _ => {}
        }
        (!tagged.is_empty()).then_some(Node::Map(tagged))
    }

    /// Calls `visit` with each text in it.
    pub(super) fn visit(
        &mut self,
        visit: &mut dyn FnMut(&mut String) -> Result<(), String>,
    ) -> Result<(), String> {
        match self {
            Node::Text(text) => visit(text),
            Node::List(items) => items.iter_mut().try_for_each(|item| item.visit(visit)),
            Node::Map(entries) => entries
                .iter_mut()
                .try_for_each(|(key, value)| value.visit(visit).map_err(|why| format!("{key}: {why}"))),
            Node::Null | Node::Bare(_) | Node::Tagged(_) => Ok(()),
        }
    }

    fn depth(&self) -> usize {
        let deepest = match self {
            Node::List(items) => items.iter().map(Node::depth).max(),
            Node::Map(entries) => entries.iter().map(|(_, value)| value.depth()).max(),
            Node::Tagged(value) => value.as_deref().map(Node::depth),
            _ => None,
        };
        1 + deepest.unwrap_or(0)
    }
}

/// Whether the path is that of a Compose file, by its name alone.
pub fn is_compose_file(path: &Path) -> bool {
    path.extension().is_some_and(|ending| ending == "yaml" || ending == "yml")
}

/// The first document of a text, as JSON.
///
/// # Errors
/// What is wrong with it, and in which line.
pub fn yaml_as_json(text: &str) -> Result<Value, String> {
    Ok(parse(text)?.into_iter().next().map_or(Value::Null, |document| json(document.root)))
}

fn json(node: Node) -> Value {
    match node {
        Node::Null | Node::Tagged(_) => Value::Null,
        Node::Bare(text) => text.parse().unwrap_or(Value::String(text)),
        Node::Text(text) => Value::String(text),
        Node::List(items) => items.into_iter().map(json).collect(),
        Node::Map(entries) => entries.into_iter().map(|(key, value)| (key, json(value))).collect(),
    }
}

/// The documents of a text that are not empty.
pub(super) fn parse(text: &str) -> Result<Vec<Document>, String> {
    let mut reader = Reader {
        parser: Parser::new_from_str(text),
        text,
        anchors: HashMap::new(),
        size: 0,
        anchors_size: 0,
        line: 1,
    };
    let mut documents = Vec::new();
    loop {
        match reader.next()? {
            Event::StreamEnd { .. } => break,
            Event::StreamStart { .. } | Event::DocumentStart { .. } | Event::DocumentEnd { .. } => {}
            event => documents.push(reader.node(event, 0)?),
        }
    }
    documents.retain(|document| *document != Node::Null);
    Ok(documents
        .into_iter()
        .map(|mut root| Document { tagged: root.untag().unwrap_or_default(), root })
        .collect())
}

struct Reader<'t> {
    parser: Parser<'t, StrInput<'t>>,
    text: &'t str,
    /// Each with its size.
    anchors: HashMap<usize, (Node, usize)>,
    /// The sum of their sizes. An anchor within another is kept twice.
    anchors_size: usize,
    size: usize,
    line: usize,
}

impl<'t> Reader<'t> {
    fn next(&mut self) -> Result<Event<'t>, String> {
        let next = self.parser.next().ok_or("it ends too early")?;
        let (event, span) =
            next.map_err(|e| format!("line {}: this is not YAML: {}", e.marker().line(), e.info()))?;
        self.line = span.start.line();
        Ok(event)
    }

    /// The next event within a list or a mapping; `None` at its end.
    fn next_inside(&mut self) -> Result<Option<Event<'t>>, String> {
        Ok(Some(self.next()?)
            .filter(|event| !matches!(event, Event::SequenceEnd { .. } | Event::MappingEnd { .. })))
    }

    fn wrong<T>(&self, why: &str) -> Result<T, String> {
        Err(format!("line {}: {why}", self.line))
    }

    fn stray<T>(&self) -> Result<T, String> {
        let line = self.text.lines().nth(self.line.saturating_sub(1));
        self.wrong(&line.and_then(invisible).unwrap_or_else(|| "it has an invisible character".to_owned()))
    }

    fn node(&mut self, event: Event<'t>, depth: usize) -> Result<Node, String> {
        let before = self.size;
        self.size += 1;
        if self.size > SIZE_MAX || depth > DEPTH_MAX {
            return self.wrong("with its anchors expanded, the file is too large or too deeply nested");
        }
        let tag = match &event {
            Event::Scalar { tag, .. }
            | Event::SequenceStart { tag, .. }
            | Event::MappingStart { tag, .. } => tag.as_ref().map(ToString::to_string),
            _ => None,
        };
        let (node, anchor) = match event {
            Event::Scalar { value, style, anchor_id, .. } => {
                self.size += value.len();
                if style.is_plain() && has_stray_character(&value) {
                    return self.stray();
                }
                let is_untyped = tag.as_deref().is_none_or(|tag| tag == OVERRIDE);
                let kind = if style.is_plain() && is_untyped { plain } else { Node::Text };
                (kind(value.into_owned()), anchor_id)
            }
            Event::SequenceStart { anchor_id, .. } => {
                let mut items = Vec::new();
                while let Some(event) = self.next_inside()? {
                    items.push(self.node(event, depth + 1)?);
                }
                (Node::List(items), anchor_id)
            }
            Event::MappingStart { anchor_id, .. } => (self.map(depth + 1)?, anchor_id),
            Event::Alias { anchor_id, .. } => match self.anchors.get(&anchor_id) {
                Some((node, size)) if depth + node.depth() <= DEPTH_MAX => {
                    self.size += size;
                    (node.clone(), 0)
                }
                _ => return self.wrong("an anchor contains itself, or is too deeply nested"),
            },
            _ => return self.wrong("a value is missing"),
        };
        let node = match tag.as_deref() {
            Some(RESET) => Node::Tagged(None),
            Some(OVERRIDE) => Node::Tagged(Some(Box::new(node))),
            _ => node,
        };
        if anchor != 0 {
            self.anchors_size += self.size - before;
            if self.anchors_size > SIZE_MAX {
                return self.wrong("its anchors are too large");
            }
            self.anchors.insert(anchor, (node.clone(), self.size - before));
        }
        Ok(node)
    }

    fn map(&mut self, depth: usize) -> Result<Node, String> {
        let (mut own, mut merged, mut keys) = (Vec::new(), Vec::new(), HashSet::new());
        while let Some(event) = self.next_inside()? {
            let (Node::Text(key) | Node::Bare(key)) = self.node(event, depth)? else {
                return self.wrong("a key must be a text");
            };
            if invisible(&key).is_some() {
                return self.stray();
            }
            if key != MERGE && !keys.insert(key.clone()) {
                return self.wrong(&format!("the key `{key}` appears twice"));
            }
            let event = self.next()?;
            match self.node(event, depth)? {
                Node::List(maps) if key == MERGE => merged.extend(maps),
                map if key == MERGE => merged.push(map),
                value => own.push((key, value)),
            }
        }
        for map in merged {
            let map = if let Node::Tagged(Some(value)) = map { *value } else { map };
            let Node::Map(entries) = map else {
                return self.wrong("`<<` needs a mapping, or a list of them");
            };
            own.extend(entries.into_iter().filter(|(key, _)| keys.insert(key.clone())));
        }
        Ok(Node::Map(own))
    }
}

/// Whether an invisible character stands where a space would have been part of the syntax.
fn has_stray_character(value: &str) -> bool {
    let mut ends = value.trim_start_matches('-').chars().take(1).chain(value.chars().next_back());
    ends.any(|end| invisible(end.encode_utf8(&mut [0; 4])).is_some())
}

/// The first invisible character of a file, which may explain an error.
pub(super) fn first_invisible(text: &str) -> Option<String> {
    let mut lines = text.lines().zip(1..).filter(|(line, _)| !line.trim_start_matches(' ').starts_with('#'));
    lines.find_map(|(line, number): (_, usize)| Some(format!("line {number}: {}", invisible(line)?)))
}

fn plain(text: String) -> Node {
    let is_number = text.bytes().all(|byte| byte.is_ascii_digit() || b"-.".contains(&byte))
        && text.parse::<f64>().is_ok();
    match &*text {
        "" | "~" | "null" | "Null" | "NULL" => Node::Null,
        "true" | "True" | "TRUE" | "false" | "False" | "FALSE" => Node::Bare(text.to_lowercase()),
        _ if is_number => Node::Bare(text),
        _ => Node::Text(text),
    }
}
