//! A part of an OpenAPI document, with its references followed. Whatever is missing or has a wrong type reads as empty.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::requests::file::template::Encoding;

/// The most references and parts of `allOf` that make up one node, and the most children that are read of it.
const PARTS_MAX: usize = 32;
const CHILDREN_MAX: usize = 200;

#[derive(Clone)]
pub(super) struct Node<'d> {
    root: &'d Value,
    /// The value, what it refers to, all of its `allOf`, and its first alternative that is not null.
    parts: Vec<&'d Value>,
    /// Its first reference.
    pub(super) reference: Option<&'d str>,
    /// Whether a reference leads nowhere, or to another document.
    pub(super) is_broken: bool,
    /// What the example of an enclosing node has in its place.
    pub(super) outer_example: &'d Value,
}

impl<'d> Node<'d> {
    pub(super) fn new(root: &'d Value, value: &'d Value) -> Self {
        let mut node =
            Node { root, parts: vec![value], reference: None, is_broken: false, outer_example: &Value::Null };
        for at in 0..PARTS_MAX {
            let Some(&part) = node.parts.get(at) else { break };
            if let Some(reference) = part["$ref"].as_str() {
                let pointer = reference.strip_prefix('#').map(|it| Encoding::FromPercent.apply(it));
                let target = pointer.and_then(|pointer| root.pointer(&pointer));
                node.reference.get_or_insert(reference);
                node.is_broken |= target.is_none();
                node.parts.extend(target);
            }
            node.parts.extend(list(&part["allOf"]));
            node.parts
                .extend(list(&part["anyOf"]).chain(list(&part["oneOf"])).find(|it| it["type"] != "null"));
            node.parts.truncate(PARTS_MAX);
        }
        node
    }

    pub(super) fn get(&self, key: &str) -> &'d Value {
        self.parts.iter().find_map(|part| part.get(key)).unwrap_or(&Value::Null)
    }

    pub(super) fn text(&self, key: &str) -> &'d str {
        self.get(key).as_str().unwrap_or_default()
    }

    pub(super) fn child(&self, key: &str) -> Self {
        Node::new(self.root, self.get(key))
    }

    pub(super) fn items(&self, key: &str) -> Vec<Self> {
        list(self.get(key)).map(|item| Node::new(self.root, item)).collect()
    }

    /// The entries of the mappings that its parts have under this key.
    pub(super) fn entries(&self, key: &str) -> BTreeMap<&'d str, Self> {
        let all = self.parts.iter().rev().filter_map(|part| part[key].as_object()).flatten();
        all.take(CHILDREN_MAX).map(|(name, value)| (name.as_str(), Node::new(self.root, value))).collect()
    }

    /// The fields of a schema that a request may have.
    pub(super) fn fields(&self) -> BTreeMap<&'d str, Self> {
        let mut fields = self.entries("properties");
        fields.retain(|_, field| field.get("readOnly") != true);
        for (name, field) in &mut fields {
            field.outer_example = &self.example()[*name];
        }
        fields
    }

    pub(super) fn requires(&self, field: &str) -> bool {
        self.parts.iter().flat_map(|part| list(&part["required"])).any(|name| name == field)
    }

    pub(super) fn example(&self) -> &'d Value {
        let named = self.entries("examples").into_values().next().map_or(&Value::Null, |it| it.get("value"));
        let all = [self.get("example"), &self.get("examples")[0], named];
        all.into_iter().find(|it| !it.is_null()).unwrap_or(self.outer_example)
    }

    /// The type of a schema.
    pub(super) fn kind(&self) -> &'d str {
        let stated = list(self.get("type")).find(|it| *it != "null").unwrap_or(self.get("type"));
        stated.as_str().unwrap_or(if self.get("properties").is_object() { "object" } else { "string" })
    }

    /// Whether it is an object that takes any fields.
    pub(super) fn is_free_map(&self) -> bool {
        self.kind() == "object" && self.entries("properties").is_empty()
    }
}

fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten().take(CHILDREN_MAX)
}
