//! Fills in the requests. It keeps the values and cookies that they take from earlier answers, which no history has.

use std::collections::{BTreeMap, HashMap};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use hyper::HeaderMap;
use hyper::header::SET_COOKIE;
use ordeal_core::Rng;
use ordeal_os::mutex::lock;
use ordeal_os::secrets::{self, NamedValue};
use serde_json::Value;

use crate::requests::file::template::{Part, Place, Reference, Template};
use crate::requests::file::{Request, RequestFile};

/// A shorter credential is not looked for in answers and logs, where it would match other text.
const MASKED_BYTES_MIN: usize = 8;

/// What some answers have left for later requests.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Values {
    taken: BTreeMap<Reference, String>,
    pub(super) cookies: BTreeMap<String, String>,
}

impl Values {
    /// Takes the cookies of a successful answer, and the values that the file refers to.
    pub(super) fn take(&mut self, file: &RequestFile, request: &Request, headers: &HeaderMap, body: &Value) {
        for cookie in headers.get_all(SET_COOKIE).iter().filter_map(|header| header.to_str().ok()) {
            let Some((name, value)) = cookie.split(';').next().and_then(|it| it.split_once('=')) else {
                continue;
            };
            if value.trim_matches('"').is_empty() || cookie.to_lowercase().contains("max-age=0") {
                self.cookies.remove(name.trim());
            } else {
                mask_from_now_on(value);
                self.cookies.insert(name.trim().to_owned(), value.to_owned());
            }
        }
        for reference in
            file.requests.iter().flat_map(Request::references).filter(|it| it.request == request.name)
        {
            let value = match &reference.place {
                Place::Body(path) => {
                    at_path(body, path).map(|it| it.as_str().map_or(it.to_string(), str::to_owned))
                }
                Place::Header(name) => headers.get(name).and_then(|it| it.to_str().ok()).map(str::to_owned),
                Place::Cookie(name) => self.cookies.get(name).cloned(),
            };
            let Some(value) = value else { continue };
            if reference.is_credential {
                mask_from_now_on(&value);
            }
            self.taken.insert(reference.clone(), value);
        }
    }

    fn extend(&mut self, other: &Values) {
        self.taken.extend(other.taken.clone());
        self.cookies.extend(other.cookies.clone());
    }
}

fn at_path<'v>(body: &'v Value, path: &[String]) -> Option<&'v Value> {
    let found = path
        .iter()
        .try_fold(body, |value, step| value.get(step).or_else(|| value.get(step.parse::<usize>().ok()?)));
    found.filter(|value| !value.is_null())
}

pub(super) fn mask_from_now_on(secret: &str) {
    if secret.len() >= MASKED_BYTES_MIN && secrets::mask(secret) == secret {
        secrets::add(
            [("request".to_owned(), NamedValue { value: secret.to_owned(), is_secret: true })].into(),
        );
    }
}

/// What all clients of a run share.
pub(in crate::requests) struct Session {
    pub(in crate::requests) file: Arc<RequestFile>,
    /// The `{{key}}` of the requests that are sent once.
    pub(super) own_key: String,
    keys: Mutex<Rng>,
    state: Mutex<State>,
    /// Held while a client logs in.
    pub(super) logging_in: tokio::sync::Mutex<()>,
}

#[derive(Default)]
struct State {
    first_login: Option<Values>,
    /// Where a node has refused the first one.
    later_logins: HashMap<SocketAddr, Values>,
    of_keys: HashMap<String, Values>,
}

impl Session {
    pub(in crate::requests) fn new(file: Arc<RequestFile>) -> Self {
        // A password such as `password` hides nothing, and its mask would hit the names of fields.
        let secrets = file.secrets.iter().filter(|(name, value)| !name.eq_ignore_ascii_case(value));
        secrets.for_each(|(_, secret)| mask_from_now_on(secret));
        // Not the run's seed: a service may still have the keys of an earlier run.
        let mut keys = Rng::new(std::hash::BuildHasher::hash_one(&std::hash::RandomState::new(), 0));
        let own_key = draw_key(&mut keys);
        Session {
            file,
            own_key,
            keys: Mutex::new(keys),
            state: Mutex::default(),
            logging_in: tokio::sync::Mutex::default(),
        }
    }

    pub(in crate::requests) fn fresh_key(&self) -> String {
        draw_key(&mut lock(&self.keys))
    }

    /// What the requests that are sent once have left for this node; `None` before they were sent.
    pub(super) fn login(&self, node: Option<SocketAddr>) -> Option<Values> {
        let state = lock(&self.state);
        node.and_then(|node| state.later_logins.get(&node)).or(state.first_login.as_ref()).cloned()
    }

    /// Stores a login. A later one renews only the credentials, because keys may belong to what the first has created.
    pub(super) fn set_login(&self, node: SocketAddr, mut login: Values) {
        let state = &mut *lock(&self.state);
        let first = state.first_login.get_or_insert_with(|| login.clone());
        login.taken.extend(first.taken.clone().into_iter().filter(|(it, _)| !it.is_credential));
        state.later_logins.insert(node, login);
    }

    /// The values of a key, over those of a login.
    pub(super) fn values(&self, mut login: Values, key: &str) -> Values {
        lock(&self.state).of_keys.get(key).into_iter().for_each(|own| login.extend(own));
        login
    }

    pub(super) fn edit_key<T>(&self, key: &str, edit: impl FnOnce(&mut Values) -> T) -> T {
        edit(lock(&self.state).of_keys.entry(key.to_owned()).or_default())
    }
}

fn draw_key(rng: &mut Rng) -> String {
    format!("k{:012x}", rng.next_u64() >> 16)
}

/// One sending of a request.
pub(super) struct Filling<'a> {
    pub(super) file: &'a RequestFile,
    pub(super) request: &'a Request,
    pub(super) key: &'a str,
    pub(super) n: u32,
    pub(super) values: &'a Values,
}

impl Filling<'_> {
    /// The text to send. The error is the value that no earlier answer had.
    pub(super) fn filled<'t>(&self, template: &'t Template) -> Result<String, &'t Reference> {
        template.iter().map(|part| self.part(part)).collect()
    }

    /// The text to record, which only names credentials.
    pub(super) fn shown(&self, template: &Template) -> String {
        let shown = |part: &Part| match (part, self.part(part)) {
            (Part::Secret(name), _) => format!("${name}"),
            (Part::Answer(it), filled) if it.is_credential || filled.is_err() => format!("${}", it.request),
            (_, filled) => filled.unwrap_or_default(),
        };
        secrets::mask(&String::from_iter(template.iter().map(shown)))
    }

    pub(super) fn part<'t>(&self, part: &'t Part) -> Result<String, &'t Reference> {
        let Filling { key, n, request: Request { name, .. }, .. } = self;
        Ok(match part {
            Part::Text(text) => text.clone(),
            Part::Key => (*key).to_owned(),
            Part::N => n.to_string(),
            Part::RequestId => uuid(&format!("{key} {name} {n}")),
            Part::Uuid { label, is_per_key: true } => uuid(&format!("{key} {label}")),
            Part::Uuid { label, is_per_key: false } => uuid(&format!("{key} {name} {n} {label}")),
            Part::Secret(name) => self.file.secrets.get(name).cloned().unwrap_or_default(),
            Part::Answer(reference) => self.values.taken.get(reference).ok_or(reference)?.clone(),
        })
    }
}

/// A UUID of version 4 that follows from this text, so that a repeat has the same one.
fn uuid(text: &str) -> String {
    let mut rng = Rng::fork(0, text);
    let hex = format!("{:016x}{:016x}", rng.next_u64(), rng.next_u64());
    format!("{}-{}-4{}-a{}-{}", &hex[..8], &hex[8..12], &hex[13..16], &hex[17..20], &hex[20..])
}
