//! Fills in the requests. It keeps the values and cookies that they take from earlier answers, which no history has.

use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::net::SocketAddr;
use std::sync::atomic::AtomicU32;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, Instant};

use ordeal_core::Rng;
use ordeal_os::logs::Hold;
use ordeal_os::mutex::lock;
use ordeal_os::secrets;
use url::Url;

use super::masking::Pseudonyms;
use super::timing::Pace;
use super::values::Values;
use crate::requests::file::template::{Part, Reference, Template};
use crate::requests::file::{Request, RequestFile, own_name};

/// The origin of all URLs. The client knows the real one.
const ORIGIN: &str = "http://localhost/";

/// When a request was sent, and how long its answer has taken. The generator hears of that later, and would see overlaps
/// that the history lacks.
type Sent = (Instant, Option<Duration>);

/// What the sessions of all files share.
#[derive(Default)]
pub(in crate::requests) struct Shared {
    pub(super) pace: Mutex<Pace>,
    /// What the current batch is for, for the progress.
    pub(in crate::requests) activity: Mutex<String>,
    /// What the user has not been told yet.
    pub(in crate::requests) news: Mutex<Vec<String>>,
}

/// What all clients of a run share about one file.
pub(in crate::requests) struct Session {
    pub(in crate::requests) file: Arc<RequestFile>,
    /// The `{{key}}` of the requests that are sent once.
    pub(super) own_key: String,
    /// The reads that show a key, once that is proved.
    pub(super) reads: OnceLock<Vec<usize>>,
    /// When each request in progress was sent, by its key and its `{{n}}`. A generator only learns of ends.
    pub(super) times: Mutex<HashMap<(String, u32), Sent>>,
    /// How many logins have begun. Each has UUIDs of its own.
    pub(super) logins: AtomicU32,
    shared: Arc<Shared>,
    /// Its place among several files, in words.
    place: Option<String>,
    /// How long the first login has taken.
    pub(super) login_time: OnceLock<Duration>,
    keys: Mutex<Rng>,
    hasher: RandomState,
    state: Mutex<State>,
    /// Held while a client logs in.
    pub(super) logging_in: tokio::sync::Mutex<()>,
}

#[derive(Default)]
struct State {
    /// A service may log a token at its start, which the first login then returns.
    until_login: Option<Hold>,
    first_login: Option<Values>,
    /// Where a node has refused the first one.
    later_logins: HashMap<SocketAddr, Values>,
    of_keys: HashMap<String, Values>,
}

impl Session {
    pub(super) fn alone(file: Arc<RequestFile>) -> Self {
        Session::new(file, Arc::default(), None)
    }

    pub(super) fn new(file: Arc<RequestFile>, shared: Arc<Shared>, place: Option<String>) -> Self {
        // Not the run's seed: a service may still have the keys of an earlier run.
        let mut keys = Rng::new(RandomState::new().hash_one(0));
        let own_key = draw_key(&mut keys);
        Session {
            file,
            own_key,
            times: Mutex::default(),
            shared,
            place,
            login_time: OnceLock::new(),
            logins: AtomicU32::new(0),
            keys: Mutex::new(keys),
            reads: OnceLock::new(),
            hasher: RandomState::new(),
            state: Mutex::new(State { until_login: Some(Hold::begin()), ..State::default() }),
            logging_in: tokio::sync::Mutex::default(),
        }
    }

    /// Says in the progress what the current batch is for.
    pub(super) fn show(&self, activity: String) {
        let with_place = |place| format!("{} ({place}): {activity}", self.file.name);
        *lock(&self.shared.activity) = self.place.as_ref().map(with_place).unwrap_or(activity);
    }

    /// Tells the user how one of several files has fared.
    pub(super) fn tell(&self, news: &str) {
        if let Some(place) = &self.place {
            lock(&self.shared.news).push(format!("{} ({place}): {news}", self.file.name));
        }
    }

    /// Tells the user at once what the verdict will say.
    pub(super) fn warn(&self, warning: &str) {
        lock(&self.shared.news).push(format!("{}: {warning}", self.file.name));
    }

    /// Lets the logs go on, because no login of this file will come.
    pub(super) fn forgo_login(&self) {
        lock(&self.state).until_login = None;
    }

    pub(super) fn fresh_key(&self) -> String {
        draw_key(&mut lock(&self.keys))
    }

    pub(super) fn reads(&self) -> &[usize] {
        self.reads.get().map_or(&[], Vec::as_slice)
    }

    pub(super) fn pseudonyms<'a>(&'a self, key: &'a str) -> Pseudonyms<'a> {
        Pseudonyms { hasher: &self.hasher, key, given: &self.file.secrets }
    }

    /// What the requests that are sent once have left for this node; `None` before they were sent.
    pub(super) fn login(&self, node: Option<SocketAddr>) -> Option<Values> {
        let state = lock(&self.state);
        node.and_then(|node| state.later_logins.get(&node)).or(state.first_login.as_ref()).cloned()
    }

    /// A later login renews only the credentials, because keys may belong to what the first has created.
    pub(super) fn with_first_login(&self, mut login: Values) -> Values {
        let first = self.login(None).unwrap_or_default();
        login.taken.extend(first.taken.into_iter().filter(|(it, _)| !it.is_credential));
        login
    }

    pub(super) fn set_login(&self, node: SocketAddr, login: Values) {
        let state = &mut *lock(&self.state);
        state.until_login = None;
        state.first_login.get_or_insert_with(|| login.clone());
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

/// A letter, and then hexadecimal digits.
pub(in crate::requests) const KEY_CHARS: usize = 13;

fn draw_key(rng: &mut Rng) -> String {
    format!("k{:016x}", rng.next_u64())[..KEY_CHARS].to_owned()
}

/// One sending of a request.
pub(super) struct Filling<'a> {
    pub(super) file: &'a RequestFile,
    pub(super) request: &'a Request,
    pub(super) key: &'a str,
    pub(super) n: u32,
    pub(super) values: &'a Values,
    /// Whether it goes without the headers and tokens of its key.
    pub(super) is_stranger: bool,
}

impl Filling<'_> {
    /// The text to send. The error names the value that no earlier answer had.
    pub(super) fn filled(&self, template: &Template) -> Result<String, String> {
        template.iter().map(|part| self.part(part).map_err(lacking)).collect()
    }

    pub(super) fn url(&self) -> Result<Url, String> {
        let filled = self.filled(&self.request.url)?;
        // A link from an answer may have another host, and a fragment. Any other `#` is part of a value.
        let path = match Url::parse(&filled) {
            Ok(link) if link.has_host() => {
                link[url::Position::BeforePath..url::Position::AfterQuery].to_owned()
            }
            _ => filled.replace('#', "%23"),
        };
        // The parser would take a backslash for a slash.
        let url = format!("{ORIGIN}{}", path.trim_start_matches('/').replace('\\', "%5C"));
        Url::parse(&url).map_err(|error| error.to_string())
    }

    /// The text to record, which only names secrets.
    pub(super) fn shown(&self, template: &Template) -> String {
        let shown = |part: &Part| match (part.source(), self.part(part)) {
            (Part::Secret(name), _) => format!("${name}"),
            (Part::Answer(it), filled) => match filled {
                Ok(value) if !it.is_credential && secrets::mask(&value) == value => value,
                _ => format!("${}", own_name(&it.request)),
            },
            (_, filled) => filled.unwrap_or_default(),
        };
        secrets::mask(&String::from_iter(template.iter().map(shown)))
    }

    pub(super) fn part<'t>(&self, part: &'t Part) -> Result<String, &'t Reference> {
        let Filling { key, n, request: Request { name, .. }, .. } = self;
        Ok(match part {
            _ if self.is_stranger && self.file.differs_by_key(part) => String::new(),
            Part::Encoded(encoding, part) => encoding.apply(&self.part(part)?),
            Part::Text(text) => text.clone(),
            Part::Key => (*key).to_owned(),
            Part::N => self.request.n(*n).to_string(),
            Part::RequestId => uuid(&format!("{key} {name} {n}")),
            Part::Uuid { label, is_per_key: true } => uuid(&format!("{key} {label}")),
            Part::Uuid { label, is_per_key: false } => uuid(&format!("{key} {name} {n} {label}")),
            Part::Secret(name) => self.file.secrets.get(name).cloned().unwrap_or_default(),
            Part::Answer(reference) => self.values.taken.get(reference).ok_or(reference)?.clone(),
        })
    }
}

pub(super) fn lacking(reference: &Reference) -> String {
    format!("the answer to `{}` has no `{}`", reference.request, reference.place)
}

/// A UUID of version 4 that follows from this text, so that a repeat has the same one.
fn uuid(text: &str) -> String {
    let mut rng = Rng::fork(0, text);
    let hex = format!("{:016x}{:016x}", rng.next_u64(), rng.next_u64());
    format!("{}-{}-4{}-a{}-{}", &hex[..8], &hex[8..12], &hex[13..16], &hex[17..20], &hex[20..])
}
