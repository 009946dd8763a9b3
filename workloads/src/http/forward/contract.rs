//! The operations of each use case, from the layout of its OpenAPI document.

use std::sync::LazyLock;

use hyper::Method;
use serde_json::{Map, Value};

use crate::load::call::Call;

macro_rules! contracts {
    ($($name:literal),*) => {
        vec![$(Contract::parse(
            $name,
            include_str!(concat!("../../use_cases/", $name, "/openapi.yaml")),
            include_str!(concat!("../../use_cases/", $name, "/probes.txt")),
        )),*]
    };
}

static CONTRACTS: LazyLock<Vec<Contract>> = LazyLock::new(|| {
    contracts!(
        "patients",
        "claims",
        "iot",
        "stocks",
        "inventory",
        "scores",
        "accounts",
        "orders",
        "telecom",
        "trades"
    )
});

/// The key below a path with the parameters that its methods share.
const ALL_METHODS: &str = "parameters";

/// The HTTP contract of a use case.
pub struct Contract {
    pub(crate) name: &'static str,
    pub(crate) document: &'static str,
    /// The table of its probes.
    pub(crate) probes: &'static str,
    routes: Vec<Route>,
    calls: Vec<Call>,
    /// The parameters of queries: path, method or else [`ALL_METHODS`], and name.
    queries: Vec<[&'static str; 3]>,
}

/// An operation of a contract.
pub(super) struct Route {
    /// Its `operationId`.
    pub(super) id: &'static str,
    method: &'static str,
    /// With parameters in braces.
    path: &'static str,
    /// Whether it may be answered with status 202.
    pub(super) may_accept: bool,
}

impl Route {
    pub(super) fn is_read(&self) -> bool {
        self.method == "get"
    }

    /// The parameters in a path, if it is one of this route.
    fn parameters(&self, path: &str) -> Option<Map<String, Value>> {
        let mut parameters = Map::new();
        for (pattern, segment) in self.path.split('/').zip(path.split('/')) {
            match pattern.strip_prefix('{').and_then(|name| name.strip_suffix('}')) {
                Some(name) => _ = parameters.insert(name.to_owned(), segment.into()),
                None if pattern == segment => {}
                None => return None,
            }
        }
        (self.path.matches('/').count() == path.matches('/').count()).then_some(parameters)
    }
}

impl Contract {
    /// The contract of the use case with this name.
    pub fn of(workload: &str) -> Option<&'static Contract> {
        CONTRACTS.iter().find(|contract| contract.name == workload)
    }

    /// The operations that a client program gets.
    pub fn calls(&self) -> &[Call] {
        &self.calls
    }

    fn parse(name: &'static str, document: &'static str, probes: &'static str) -> Contract {
        let (mut routes, mut path, mut method) = (Vec::<Route>::new(), "", "");
        let mut queries = Vec::new();
        let mut parameter = "";
        for line in
            document.lines().skip_while(|line| *line != "paths:").take_while(|line| *line != "components:")
        {
            let text = line.trim_start();
            match (line.len() - text.len(), text.split_once(':')) {
                (2, Some((key, _))) => path = key,
                (4, Some((key, _))) => method = key,
                (6, Some(("operationId", id))) => {
                    routes.push(Route { id: id.trim(), method, path, may_accept: false });
                }
                (8, Some(("\"202\"", _))) => {
                    routes.iter_mut().next_back().into_iter().for_each(|it| it.may_accept = true);
                }
                (_, Some(("- name", name))) => parameter = name.trim(),
                (_, Some(("in", " query"))) => queries.push([path, method, parameter]),
                _ => {}
            }
        }
        let calls = routes.iter().map(|route| Call::any(route.id, !route.is_read())).collect();
        Contract { name, document, probes, routes, calls, queries }
    }

    /// The method and URL of an operation. Takes its parameters out of `fields`, which leaves the body.
    pub(crate) fn request_line(&self, id: &str, fields: &mut Map<String, Value>) -> Option<(String, String)> {
        let route = self.routes.iter().find(|route| route.id == id)?;
        let filled = |segment: &str| {
            let value = segment.strip_prefix('{').and_then(|name| fields.remove(name.strip_suffix('}')?));
            value.map_or_else(|| segment.to_owned(), |value| in_url(&value))
        };
        let mut url = Vec::from_iter(route.path.split('/').map(filled)).join("/");
        let mut separator = "?";
        for &[path, method, name] in &self.queries {
            if path == route.path
                && [route.method, ALL_METHODS].contains(&method)
                && let Some(value) = fields.remove(name).filter(|value| !value.is_null())
            {
                url.extend([separator, name, "=", &in_url(&value)]);
                separator = "&";
            }
        }
        Some((route.method.to_uppercase(), url))
    }

    /// The route of a request, with the parameters in its path and its query.
    pub(super) fn route(&self, method: &Method, path: &str) -> Option<(&Route, Map<String, Value>)> {
        let (path, query) = path.split_once('?').unwrap_or((path, ""));
        let mut routes =
            self.routes.iter().filter(|route| method.as_str().eq_ignore_ascii_case(route.method));
        let (route, mut parameters) = routes.find_map(|route| Some((route, route.parameters(path)?)))?;
        for (name, text) in query.split('&').filter_map(|pair| pair.split_once('=')) {
            parameters.insert(name.to_owned(), text.parse::<u64>().map_or_else(|_| text.into(), Value::from));
        }
        Some((route, parameters))
    }
}

/// A parameter as a URL has it.
fn in_url(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Array(items) => Vec::from_iter(items.iter().map(in_url)).join(","),
        other => other.to_string(),
    }
}
