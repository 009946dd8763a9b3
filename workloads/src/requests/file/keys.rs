//! Whether a request names the object of its key. A write that does not would change a record of the user.
//!
//! The file shows most of it. The run proves the rest before its first write, with the same rules and the real values.

use std::sync::LazyLock;

use ordeal_core::text::count;
use regex_lite::{Captures, Regex};

use super::model::{Kind, Request, RequestFile, own_name};
use super::template::{Part, Place, pattern};

/// What stands in a path for a value that differs between keys, and for one of a setup that does not.
const KEY: &str = "\0";
const SHARED_ID: &str = "0";

/// A segment of a path that is the id of a record: a number, a UUID, or a long hexadecimal number.
static ID: LazyLock<Regex> = LazyLock::new(|| pattern(r"(?i)^(\d+|[\da-f]{8}(-?[\da-f]{4,})+)(\.[a-z]+)?$"));

/// The value of the first field `id` in a query or a form, or at the top of JSON.
static ID_FIELD: LazyLock<Regex> =
    LazyLock::new(|| pattern(r#"(?i)(?:[?&]_?id=|&\s*\{(?:\{\{|[^{\[])*?"_?id"\s*:\s*"?)([^&",\s}]+)"#));

/// A number in a query that is the id of anything. The group is what comes before it.
static ID_IN_QUERY: LazyLock<Regex> = LazyLock::new(|| pattern(r"(?i)([?&]\w*id=)\d+"));

/// Says whether a part differs between keys.
pub(in crate::requests) type Differs<'a> = &'a dyn Fn(&Part) -> bool;

/// How a write says which object it changes.
#[derive(PartialEq, Eq)]
pub(in crate::requests) enum Address {
    /// Its URL or its body has the key.
    Keyed,
    /// Only a cookie or a header can say it.
    Implicit,
    /// It has this id for all keys.
    FixedId(String),
}

/// Whether a value only says who asks, or guards against forgery. A token that was issued for a key names that key.
pub(in crate::requests) fn is_token(file: &RequestFile, part: &Part) -> bool {
    let Part::Answer(reference) = part.source() else { return false };
    let is_of_key = matches!(reference.place, Place::Body(_))
        && !reference.place.to_string().to_lowercase().contains("srf")
        && file.named(&reference.request).is_some_and(|it| it.is_keyed);
    reference.is_credential && !is_of_key
}

/// The parts of the URL up to the one with the query.
fn path_parts(request: &Request) -> &[Part] {
    let query = request.url.iter().position(|part| matches!(part, Part::Text(text) if text.contains('?')));
    &request.url[..query.map_or(request.url.len(), |at| at + 1)]
}

pub(in crate::requests) fn is_keyed(file: &RequestFile, request: &Request, differs: Differs<'_>) -> bool {
    request.is_vouched_for
        || path_parts(request).iter().any(differs)
        || request.url.iter().chain(&request.body).any(|part| !is_token(file, part) && differs(part))
}

/// The segments of a request's path.
pub(in crate::requests) fn segments(
    file: &RequestFile,
    request: &Request,
    differs: Differs<'_>,
) -> Vec<String> {
    split(&outline(file, path_parts(request), differs))
}

/// A text with a mark for each value that differs between keys.
fn outline(file: &RequestFile, parts: &[Part], differs: Differs<'_>) -> String {
    let is_of_login = |name: &str| file.named(name).is_some_and(|it| it.kind == Kind::Once);
    let text = |part: &Part| match part.source() {
        _ if differs(part) => KEY.to_owned(),
        Part::Secret(name) => file.secrets.get(name).cloned().unwrap_or_default(),
        Part::Answer(it) if !is_of_login(&it.request) => SHARED_ID.to_owned(),
        Part::N => SHARED_ID.to_owned(),
        other => other.to_string(),
    };
    parts.iter().map(text).collect()
}

fn split(url: &str) -> Vec<String> {
    url.split('?').next().unwrap_or_default().trim_matches('/').split('/').map(str::to_owned).collect()
}

pub(in crate::requests) fn address(file: &RequestFile, write: &Request, differs: Differs<'_>) -> Address {
    let path = segments(file, write, differs);
    if write.is_vouched_for || path.iter().any(|segment| segment.contains(KEY)) {
        return Address::Keyed;
    }
    let reads = file.requests.iter().filter(|it| it.kind == Kind::Read && is_keyed(file, it, differs));
    let reads = Vec::from_iter(reads.map(|it| segments(file, it, differs)));
    if let Some(at) = path.iter().rposition(|segment| ID.is_match(segment)) {
        // The number may be a version of the API, or a parent of all objects.
        if at + 1 == path.len() || !reads.iter().any(|read| read.starts_with(&path[..=at])) {
            return Address::FixedId(path[at].clone());
        }
    }
    let parts = [&write.url[..], &[Part::Text("&".to_owned())], &write.body].concat();
    let text = outline(file, &parts, differs);
    // The `id` of JSON-RPC only numbers the request.
    match ID_FIELD.captures(&text).filter(|_| !text.contains("\"jsonrpc\"")) {
        Some(id) if id[1].contains(KEY) => return Address::Keyed,
        Some(id) if !id[1].starts_with("{{") => return Address::FixedId(id[1].to_owned()),
        _ => {}
    }
    let is_created =
        |part: &Part| matches!(part.source(), Part::Answer(_)) && !is_token(file, part) && differs(part);
    // At a single endpoint, as in GraphQL, a token continues the session that a setup has begun for the key.
    let continues_session = |part: &Part| {
        let Part::Answer(token) = part else { return false };
        let has_same_endpoint = |it: &Request| it.method == write.method && it.url == write.url;
        differs(part) && file.named(&token.request).is_some_and(|it| it.is_keyed && has_same_endpoint(it))
    };
    // These methods act on what their URL names. If the service has ids in its paths, a key in the body is only a value.
    let is_only_a_value = write.method != "POST"
        && !write.url.iter().any(differs)
        && reads.iter().all(|read| read.iter().any(|segment| segment.contains(KEY)));
    let is_of_collection = reads.iter().any(|read| read.starts_with(&path));
    if parts.iter().any(is_created) && (!is_only_a_value || is_of_collection)
        || write.parts().any(continues_session)
    {
        return Address::Keyed;
    }
    if is_keyed(file, write, differs) && !is_only_a_value { Address::Keyed } else { Address::Implicit }
}

/// Whether a write without a key can be meant for the object that a read shows: it lies within that, or is an action
/// beside it, as `POST /checkout` is beside `/cart`.
pub(in crate::requests) fn is_near(
    write: &Request,
    address: &Address,
    path: &[String],
    object: &[String],
) -> bool {
    match (address, path.split_last()) {
        (Address::FixedId(_), _) => object.len() < path.len() && path.starts_with(object),
        (_, Some((_, parent))) if write.method == "POST" && object.starts_with(parent) => true,
        _ => path.starts_with(object),
    }
}

/// Refuses a file that no run could test safely.
pub(super) fn check(file: &RequestFile) -> Result<(), String> {
    let differs = &|part: &Part| file.differs_by_key(part);
    let of_kind = |kind| file.requests.iter().filter(move |it| it.kind == kind);
    let may_be_implicit = |it: &Request| of_kind(Kind::Setup).count() > 0 || it.parts().any(differs);
    let implicit_reads = of_kind(Kind::Read).filter(|it| !it.is_keyed && may_be_implicit(it));
    let implicit_paths = Vec::from_iter(implicit_reads.map(|it| segments(file, it, differs)));
    let mut unkeyed = Vec::new();
    // Only the run can tell whether these name a key. If the file is refused anyway, the one message has them too.
    let mut beside_reads = Vec::new();
    for request in &file.requests {
        let is_replacing_setup =
            request.kind == Kind::Setup && ["PUT", "PATCH", "DELETE"].contains(&&*request.method);
        if request.kind != Kind::Write && !is_replacing_setup {
            continue;
        }
        let path = segments(file, request, differs);
        let address = address(file, request, differs);
        if address == Address::Keyed {
            continue;
        }
        // A setup is sent before anything is proved.
        if is_replacing_setup
            || !may_be_implicit(request)
            || !implicit_paths.iter().any(|read| is_near(request, &address, &path, read))
        {
            unkeyed.push(request);
        } else if !implicit_paths.iter().any(|read| path.starts_with(read)) {
            beside_reads.push(request);
        }
    }
    let has_read = of_kind(Kind::Read).any(|it| it.is_keyed) || !implicit_paths.is_empty();
    if !unkeyed.is_empty() || (!has_read && of_kind(Kind::Read).count() > 0) {
        unkeyed.extend(of_kind(Kind::Read).filter(|_| !has_read).chain(beside_reads));
        return Err(refusal(file, &unkeyed));
    }
    if of_kind(Kind::Write).count() == 0 {
        return Err("there is no write that could race; add a request that changes the object".to_owned());
    }
    if !has_read {
        return Err(
            "nothing shows what the writes did; add a GET, or mark a request with `# @read`".to_owned()
        );
    }
    Ok(())
}

/// The message for requests that name no key, each with the line that would fix it.
pub(in crate::requests) fn refusal(file: &RequestFile, requests: &[&Request]) -> String {
    let paths = Vec::from_iter(
        file.requests.iter().map(|it| (it, split(&String::from_iter(it.url.iter().map(Part::to_string))))),
    );
    let mut text = format!(
        "in {}, nothing says which key is meant, so all keys would share one object, and that may be a record of \
         yours. Use these lines, or put `# @disabled` above a request to skip it:",
        count(requests.len(), "request")
    );
    for (request, path) in paths.iter().filter(|(it, _)| requests.iter().any(|own| own.line == it.line)) {
        text +=
            &format!("\n    line {}, `{}`: {}", request.line, request.name, remedy(request, path, &paths));
    }
    text + "\n    If you know that a request stays within its key, as by a cookie, put `# @keyed` above it."
}

/// Each request of a file, with its path as it is written.
type Paths<'f> = [(&'f Request, Vec<String>)];

/// The placeholder that a keyed request has in place of this segment of a path.
fn key_at<'p>(all: &'p Paths<'_>, path: &[String], at: usize) -> Option<&'p String> {
    let siblings = all.iter().filter(|(it, other)| it.is_keyed && other.starts_with(&path[..at]));
    siblings.filter_map(|(_, other)| other.get(at)).find(|it| it.contains("{{") && Some(*it) != path.get(at))
}

/// The first request that posts to a collection.
fn creator<'f>(all: &Paths<'f>, collection: &[String]) -> Option<&'f Request> {
    all.iter().find(|(it, path)| it.method == "POST" && path[..] == *collection).map(|(it, _)| *it)
}

/// The placeholder for the id of a new item of a collection.
fn created_id(all: &Paths<'_>, collection: &[String]) -> Option<String> {
    creator(all, collection).map(|it| format!("{{{{{}.response.body.$.id}}}}", own_name(&it.name)))
}

fn remedy(request: &Request, path: &[String], all: &Paths<'_>) -> String {
    let url = String::from_iter(request.url.iter().map(Part::to_string));
    let end = url.find('?').unwrap_or(url.len());
    let rest = &url[url[..end].trim_end_matches('/').len()..];
    let id = path.iter().rposition(|segment| ID.is_match(segment));
    if id.is_none() && ID_IN_QUERY.is_match(rest) {
        let created = (1..=path.len()).rev().find_map(|at| created_id(all, &path[..at]));
        let key = created.unwrap_or(Part::Key.to_string());
        let keyed = ID_IN_QUERY.replace(&url, |it: &Captures<'_>| it[1].to_owned() + &key);
        return format!("{} {keyed}", request.method);
    }
    // A read of a collection can read the new item instead.
    let places = 1..path.len() + usize::from(request.kind == Kind::Read);
    let place =
        places.rev().find(|&at| key_at(all, path, at).is_some() || creator(all, &path[..at]).is_some());
    if let Some(at) = id.or(place) {
        let key =
            key_at(all, path, at).cloned().or(created_id(all, &path[..at])).unwrap_or(Part::Key.to_string());
        let segments = [&path[..at], &[key], path.get(at + 1..).unwrap_or_default()].concat();
        return format!("{} /{}{rest}", request.method, segments.join("/"));
    }
    let is_creator = creator(all, path).is_some_and(|first| first.line == request.line)
        && all.iter().any(|(it, other)| {
            other.starts_with(path) && (other.len() > path.len() || it.kind == Kind::Read)
        });
    let has_secret = request.body.iter().any(|part| matches!(part.source(), Part::Secret(_)));
    match (is_creator, request.method == "POST" && has_secret) {
        (true, _) => "# @setup",
        (false, true) => "# @once",
        (false, false) => "# @disabled, or put {{key}} where the service expects the name of the object",
    }
    .to_owned()
}
