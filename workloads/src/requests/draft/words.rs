//! What the names of paths and fields suggest. These lists err both ways, so they are never the only guard of a record.

use super::node::Node;
use super::outcome::Skip;

const ACCESS: &str = "admin auth oauth oauth2 login logout signup session token password secret credential user \
    account member permission role group team collaborator key invite owner protection transfer license setting reset \
    install flush maintenance impersonate runner username";
const OTHER_HOST: &str = "hook webhook mirror migrate migration import export sync addon integration automation email \
    mail sms notification notify subscription subscribe storage ml upstream proxy feedback telemetry activitypub workflow";
const ADDRESS: &str = "url uri host hostname endpoint addr address webhook website email callback remote server nameserver phone";
const ADDRESS_FORMATS: [&str; 8] = ["uri", "url", "iri", "email", "idn-email", "hostname", "ipv4", "ipv6"];
const GUARDED: &str = "assignee private visibility visible public priority sort";
const ID: &str = "id uuid guid pk";
/// A number with such a name is an id too, or a place that another object must leave.
const REFERENCE: &str =
    "parent index number from to source target destination assignee author sender recipient position rank";
/// Any other number may be an id.
const QUANTITY: &str = "amount count quantity qty total sum balance price cost credit stock limit max min maximum minimum \
    size length width height weight depth priority sort score rating percent percentage rate ratio second \
    minute hour day month year ms time timeout duration delay interval ttl age retry slot capacity point offset value \
    delta increment rollout dimension seat vote unit cent fee discount threshold estimate progress concurrency quota budget";
/// A new object gets such a quantity even if that is optional, unless it is a time.
const LIMIT: &str = "limit max maximum capacity quota stock seat balance budget credit";
const TIME: &str = "second minute hour day ms time timeout duration delay interval ttl age rate";
/// An action with such a word may change more than the objects that it names.
const SWEEPING: &str = "all except other purge prune clear cleanup truncate wipe replace reorder keep retain";
/// What one object gains by such a word, another may lose.
const EXCLUSIVE: &str = "activate active default primary current promote featured pinned selected main";
/// Any other flag may give its object a role that another must lose, so it is never set.
const OWN_STATE: &str = "done complete completed finished closed resolved read seen paid approved cancelled canceled \
    archived paused disabled locked hidden draft deleted stale optional required";

/// A word in lower case and in the singular.
pub(super) fn stem(word: &str) -> String {
    let word = word.replace(|c: char| !c.is_ascii_alphanumeric(), "").to_lowercase();
    let endings = [
        ("ies", "y"),
        ("lves", "lf"),
        ("ches", "ch"),
        ("shes", "sh"),
        ("sses", "ss"),
        ("ss", "ss"),
        ("s", ""),
    ];
    let singular = endings.iter().find_map(|(plural, one)| Some(word.strip_suffix(plural)?.to_owned() + one));
    singular.unwrap_or(word)
}

/// The stems of the words in a path or a name, also in camel case.
pub(super) fn words(text: &str) -> Vec<String> {
    let runs = text.as_bytes().chunk_by(|one, next| {
        one.is_ascii_alphanumeric() && !(one.is_ascii_lowercase() && next.is_ascii_uppercase())
    });
    runs.map(|run| stem(&String::from_utf8_lossy(run))).filter(|word| !word.is_empty()).collect()
}

fn has_word(text: &str, list: &str) -> bool {
    let words = words(text);
    list.split(' ').any(|listed| {
        words.iter().any(|word| listed.strip_prefix(word).is_some_and(|it| it.is_empty() || it == "s"))
    })
}

fn ends_with_word(text: &str, list: &str) -> bool {
    words(text).last().is_some_and(|last| has_word(last, list))
}

/// Whether a text is one step of a path that needs no escapes, and means nothing in a file of requests.
pub(super) fn is_plain(text: &str) -> bool {
    !text.trim_matches('.').is_empty()
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "-_.~:@".contains(c))
}

pub(super) fn forbidden(text: &str) -> Option<Skip> {
    let lists = [(Skip::Access, ACCESS), (Skip::OtherHost, OTHER_HOST)];
    lists.into_iter().find(|(_, list)| has_word(text, list)).map(|(skip, _)| skip)
}

pub(super) fn is_sweeping(text: &str) -> bool {
    has_word(text, SWEEPING)
}

pub(super) fn is_exclusive(text: &str) -> bool {
    ends_with_word(text, EXCLUSIVE)
}

/// Whether a flag is known to concern only its own object.
pub(super) fn is_own_state(flag: &str) -> bool {
    ends_with_word(flag, OWN_STATE)
}

pub(super) fn is_state(field: &str) -> bool {
    ends_with_word(field, "state status")
}

pub(super) fn is_limit(field: &str, schema: &Node<'_>) -> bool {
    ["integer", "number"].contains(&schema.kind()) && has_word(field, LIMIT) && !has_word(field, TIME)
}

pub(super) fn asks_for_contents(field: &str) -> bool {
    has_word(field, "init initialize")
}

pub(super) fn is_base64(field: &str, schema: &Node<'_>) -> bool {
    let says_so = |text: &str| text.to_lowercase().contains("base64");
    schema.text("format") == "byte"
        || [field, schema.text("contentEncoding"), schema.text("description")].into_iter().any(says_so)
}

pub(super) fn is_name(field: &str) -> bool {
    ["title", "slug", "key", "tag", "code", "username", "value"].contains(&field)
        || ends_with_word(field, "name")
}

pub(super) fn is_request_id(name: &str) -> bool {
    has_word(name, "idempotency idempotence")
}

pub(super) fn is_version(field: &str) -> bool {
    ends_with_word(field, "version revision rev etag")
}

pub(super) fn is_id(field: &str) -> bool {
    ends_with_word(field, ID)
}

/// Whether a number in this field would probably name an object.
pub(super) fn is_reference(field: &str) -> bool {
    [ID, REFERENCE, ACCESS].iter().any(|list| ends_with_word(field, list))
}

/// Whether a number in this field is known to name no object.
pub(super) fn is_quantity(field: &str, schema: &Node<'_>) -> bool {
    let has_default = schema.get("default").as_f64().is_some_and(|it| it != 0.0);
    let is_fraction = ["float", "double", "decimal"].contains(&schema.text("format"));
    !is_reference(field) && (has_word(field, QUANTITY) || has_default || is_fraction)
}

/// The kind of object that a field such as `flow_id`, `pool_name` or `labels` names.
pub(super) fn noun(field: &str) -> String {
    let mut words = words(field);
    words.pop_if(|last| is_id(last) || last == "name");
    words.concat()
}

pub(super) fn is_address(field: &str, schema: &Node<'_>) -> bool {
    let description = schema.text("description").to_lowercase();
    ends_with_word(field, ADDRESS)
        || ADDRESS_FORMATS.contains(&schema.text("format"))
        || description.contains("ip address")
}

/// Whether a field is only sent if it is required.
pub(super) fn is_guarded(field: &str, schema: &Node<'_>) -> bool {
    field == "id" || has_word(field, GUARDED) || forbidden(field).is_some() || is_address(field, schema)
}

/// The optional fields of a schema that may be filled in.
pub(super) fn optional<'d>(schema: &Node<'d>) -> Vec<(&'d str, Node<'d>)> {
    let fields = schema.fields().into_iter();
    fields
        .filter(|(name, it)| !schema.requires(name) && !is_guarded(name, it) && it.get("deprecated") != true)
        .collect()
}
