//! What answers leave for later requests: their cookies, and the values that the file refers to.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use cookie_store::{Cookie, RawCookie};
use html5gum::{Token, Tokenizer};
use hyper::HeaderMap;
use hyper::header::{LOCATION, SET_COOKIE};
use serde_json::{Value, json};
use serde_json_path::JsonPath;
use url::Url;

use crate::requests::exact;
use crate::requests::file::template::{Place, Reference};
use crate::requests::file::{Request, RequestFile};

/// An answer as it came, with its secrets.
pub(super) struct Answer {
    pub(super) status: u16,
    /// That of its request.
    pub(super) url: Url,
    pub(super) headers: HeaderMap,
    /// Other text than JSON is a string.
    pub(super) body: Value,
    /// Whether it is too large to record, or is no text.
    pub(super) needs_digest: bool,
}

impl Answer {
    /// Where it leads, if it is a redirect.
    pub(super) fn goal(&self) -> Option<Url> {
        let location = self.headers.get(LOCATION).filter(|_| (300..400).contains(&self.status))?;
        self.url.join(location.to_str().ok()?).ok()
    }

    pub(super) fn cookies(&self) -> impl Iterator<Item = Cookie<'static>> {
        self.headers.get_all(SET_COOKIE).iter().filter_map(|header| {
            let mut cookie =
                RawCookie::parse(String::from_utf8_lossy(header.as_bytes()).into_owned()).ok()?;
            // The service is tested without TLS, and under another name than its own.
            cookie.set_secure(false);
            cookie.unset_domain();
            Cookie::try_from_raw_cookie(&cookie, &self.url).ok()
        })
    }

    /// The names and values of the `input` and `meta` elements of a page.
    pub(super) fn form_fields(&self) -> impl Iterator<Item = (String, String)> {
        let page = self.body.as_str().filter(|text| text.contains('<')).unwrap_or_default();
        Tokenizer::new(page).flatten().filter_map(|token| {
            let Token::StartTag(tag) = token else { return None };
            let attribute =
                |name: &str| Some(String::from_utf8_lossy(tag.attributes.get(name.as_bytes())?).into_owned());
            match &tag.name[..] {
                b"input" => attribute("name").zip(attribute("value")),
                b"meta" => attribute("name").zip(attribute("content")),
                _ => None,
            }
        })
    }

    fn first_match(&self, query: &str) -> Option<String> {
        let found = JsonPath::parse(query).ok()?.query(&self.body).first()?;
        (!found.is_null()).then(|| exact::unquoted(found))
    }
}

#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Values {
    pub(super) taken: BTreeMap<Reference, String>,
    /// By name and path. An expired one stays, because it also ends that of a login.
    pub(super) cookies: BTreeMap<(String, String), Cookie<'static>>,
    /// What the key had before the first answer to a setup that races with itself. Only that answer leaves values, and
    /// the other request goes without them, as it does when both are sent at once.
    pub(super) before_racing_setup: Option<Box<Values>>,
}

impl Values {
    /// Takes the cookies of a successful answer, and the values that the file refers to.
    pub(super) fn take(&mut self, file: &RequestFile, request: &Request, answer: &Answer) {
        for cookie in answer.cookies().filter(|_| !request.has_no_cookie_jar) {
            self.cookies.insert((cookie.name().to_owned(), cookie.path.to_string()), cookie);
        }
        for reference in
            file.requests.iter().flat_map(Request::references).filter(|it| it.request == request.name)
        {
            let value = match &reference.place {
                Place::Body(steps) => answer.first_match(&query_of(steps)),
                Place::Query(query) => answer.first_match(query),
                Place::Header(name) => {
                    answer.headers.get(name).and_then(|it| it.to_str().ok()).map(str::to_owned)
                }
                Place::Cookie(name) => {
                    let all = answer.cookies().chain(self.cookies.values().cloned());
                    all.filter(|it| !it.is_expired())
                        .find(|it| it.name() == name)
                        .map(|it| it.value().to_owned())
                }
                Place::Form(name) => {
                    answer.form_fields().find(|(own, _)| own == name).map(|(_, value)| value)
                }
            };
            self.taken.extend(value.map(|value| (reference.clone(), value)));
        }
    }

    pub(super) fn extend(&mut self, other: &Values) {
        self.taken.extend(other.taken.clone());
        self.cookies.extend(other.cookies.clone());
    }

    /// The cookies that a browser would send to this URL, each as `name=value`.
    pub(super) fn cookies_for(&self, url: &Url) -> Vec<String> {
        let mut sent = Vec::from_iter(self.cookies.values().filter(|it| it.matches(url) && !it.is_expired()));
        sent.sort_by_key(|cookie| Reverse(cookie.path.len()));
        sent.iter().map(|cookie| format!("{}={}", cookie.name(), cookie.value())).collect()
    }
}

/// A JSONPath in the standard's syntax. A number may be a position or a name.
fn query_of(steps: &[String]) -> String {
    let selector =
        |step: &String| step.parse::<i32>().map_or(json!([step]), |position| json!([step, position]));
    format!("${}", String::from_iter(steps.iter().map(|step| selector(step).to_string())))
}
