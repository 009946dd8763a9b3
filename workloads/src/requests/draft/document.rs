//! Reads the operations of a document in OpenAPI 3.0, OpenAPI 3.1 or Swagger 2.0. Its hosts are ignored.

use serde_json::Value;

use super::node::Node;
use super::outcome::{DraftError, Skip};
use super::words::{is_plain, words};
use crate::requests::file::template::{Part, Template, path_in};

/// What stands for a parameter in a shape.
pub(super) const HOLE: &str = "{}";
const METHODS: [&str; 5] = ["GET", "POST", "PUT", "PATCH", "DELETE"];
const READ_VERBS: [&str; 9] =
    ["get", "filter", "search", "query", "count", "list", "paginate", "history", "validate"];
const PATHS_MAX: usize = 2_000;
const PATH_BYTES_MAX: usize = 300;
const JSON: &str = "application/json";

/// The steps of a path, without the names of its parameters.
pub(super) type Shape<'d> = [&'d str];

pub(super) struct Operation<'d> {
    /// Its position among all.
    pub(super) index: usize,
    pub(super) method: &'static str,
    /// With the path of the server.
    pub(super) path: String,
    /// The steps of its path, with each parameter in braces.
    pub(super) steps: Vec<&'d str>,
    pub(super) shape: Vec<&'d str>,
    pub(super) parameters: Vec<Node<'d>>,
    /// The media type and the schema.
    pub(super) body: Option<(&'d str, Node<'d>)>,
    /// Its first successful response.
    pub(super) response: Node<'d>,
    /// Why it cannot be sent.
    pub(super) flaw: Option<Skip>,
}

pub(super) fn operations(root: &Value) -> Result<Vec<Operation<'_>>, DraftError> {
    let version = root.get("openapi").unwrap_or(&root["swagger"]).to_string();
    if !version.trim_start_matches('"').starts_with(['2', '3']) {
        return Err(DraftError::NotOpenApi);
    }
    let paths = root["paths"].as_object().filter(|it| (1..=PATHS_MAX).contains(&it.len()));
    let server = &root["servers"][0];
    let mut base = root["basePath"].as_str().or(server["url"].as_str()).unwrap_or_default().to_owned();
    if base.len() <= PATH_BYTES_MAX {
        let default = |name: &str| server["variables"][name]["default"].as_str().unwrap_or("{}");
        let pieces = base.split(['{', '}']).enumerate();
        base = pieces.map(|(at, piece)| if at % 2 == 1 { default(piece) } else { piece }).collect();
    }
    let mut all = Vec::new();
    for (path, item) in paths.ok_or(DraftError::Paths(PATHS_MAX))? {
        let item = Node::new(root, item);
        for method in METHODS.into_iter().filter(|it| !item.get(&it.to_lowercase()).is_null()) {
            all.push(Operation::read(all.len(), method, path_in(&base), path, &item));
        }
    }
    Ok(all)
}

impl<'d> Operation<'d> {
    fn read(index: usize, method: &'static str, base: &str, path: &'d str, item: &Node<'d>) -> Self {
        let own = item.child(&method.to_lowercase());
        let parameters = [item.items("parameters"), own.items("parameters")].concat();
        let located = |place: &str| parameters.iter().find(|it| it.text("in") == place);
        let holder = located("body").cloned().unwrap_or_else(|| own.child("requestBody"));
        let body = content(&holder);
        let steps = steps(path).filter(|_| is_plain_path(base));
        let is_broken = holder.is_broken || body.as_ref().is_some_and(|(_, schema)| schema.is_broken);
        let flaw = if steps.is_none() || is_broken || !item.get(&method.to_lowercase()).is_object() {
            Some(Skip::InvalidDescription)
        } else if located("formData").is_some() || (body.is_none() && holder.get("content").is_object()) {
            Some(Skip::NotJson)
        } else {
            None
        };
        let steps = steps.unwrap_or_default();
        let shape = steps.iter().map(|it| if it.starts_with('{') { HOLE } else { it }).collect();
        let success = own.entries("responses").into_iter().find(|(status, _)| status.starts_with('2'));
        let response = success.map_or_else(|| own.child("responses").child("default"), |(_, it)| it);
        let path = format!("{base:.PATH_BYTES_MAX$}{path:.PATH_BYTES_MAX$}");
        Operation { index, method, path, steps, shape, parameters, body, response, flaw }
    }

    pub(super) fn is_read(&self) -> bool {
        let verb = self.shape.last().and_then(|step| words(step).into_iter().next()).unwrap_or_default();
        self.method == "GET" || (self.method == "POST" && READ_VERBS.contains(&&*verb))
    }

    pub(super) fn ends_with_uuid(&self) -> bool {
        let last = self.steps.last().map(|it| it.trim_matches(['{', '}']));
        self.parameters
            .iter()
            .any(|it| Some(it.text("name")) == last && it.child("schema").text("format") == "uuid")
    }

    pub(super) fn schema(&self) -> Option<&Node<'d>> {
        self.body.as_ref().map(|(_, schema)| schema)
    }

    /// The reference to the schema of its response.
    pub(super) fn returns(&self) -> Option<&'d str> {
        content(&self.response).and_then(|(_, schema)| schema.reference).or(self.response.reference)
    }

    pub(super) fn returns_id(&self) -> bool {
        content(&self.response).is_some_and(|(_, schema)| schema.requires("id"))
    }

    /// Its URL with these values for its first parameters, and the key for any others.
    pub(super) fn url(&self, values: &[Part]) -> Template {
        let part = |(at, piece): (usize, &str)| match at % 2 {
            0 => Part::Text(piece.to_owned()),
            _ => values.get(at / 2).cloned().unwrap_or(Part::Key),
        };
        self.path.split(['{', '}']).enumerate().map(part).collect()
    }
}

/// The media type and the schema of JSON in a request or a response.
fn content<'d>(holder: &Node<'d>) -> Option<(&'d str, Node<'d>)> {
    let is_json = |name: &str| name == "*/*" || name.contains("json");
    let found = holder.entries("content").into_iter().find(|(name, _)| is_json(name));
    let (name, media) = found.or_else(|| holder.get("schema").is_object().then(|| (JSON, holder.clone())))?;
    let mut schema = media.child("schema");
    schema.outer_example = media.example();
    Some((if name.split(['/', '+']).all(is_plain) { name } else { JSON }, schema))
}

fn is_plain_path(path: &str) -> bool {
    path.len() <= PATH_BYTES_MAX && path.split('/').all(|step| step.is_empty() || is_plain(step))
}

/// `None` if the path could lead elsewhere, or would be more than text in a file of requests.
fn steps(path: &str) -> Option<Vec<&str>> {
    let mut steps = Vec::new();
    let mut rest = Some(path).filter(|it| it.starts_with('/') && it.len() <= PATH_BYTES_MAX)?;
    while !rest.is_empty() {
        let (text, tail) = rest.split_at(rest.find('{').unwrap_or(rest.len()));
        let end = if tail.is_empty() { 0 } else { tail.find('}')? + 1 };
        if !is_plain_path(text) || tail[..end].matches('{').count() > 1 {
            return None;
        }
        steps.extend(text.split('/').chain([&tail[..end]]).filter(|step| !step.is_empty()));
        rest = &tail[end..];
    }
    Some(steps)
}
