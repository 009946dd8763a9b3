//! Sends the requests of all files to one node, and logs in when that is needed. It follows no redirect.
//!
//! | answer | a write | a read |
//! |---|---|---|
//! | below 400 | `ok` | `ok` |
//! | 4xx but for 408 and 429 | `fail` | `ok` |
//! | another, or none | `info` | `fail` |
//!
//! The checker goes by the status alone.

use std::io::Read;
use std::net::SocketAddr;
use std::sync::atomic::Ordering;
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};

use base64::prelude::{BASE64_STANDARD, Engine};
use flate2::read::MultiGzDecoder;
use hyper::HeaderMap;
use hyper::body::Bytes;
use hyper::header::{CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, COOKIE, TRANSFER_ENCODING};
use ordeal_core::{BoxFuture, Client, ErrorKind, Op, OpError, Outcome, begin_page};
use ordeal_os::logs::Hold;
use ordeal_os::mutex::lock;
use ordeal_os::secrets;
use percent_encoding::percent_decode_str;
use regex_lite::Regex;
use serde::Deserialize;
use serde_json::Value;
use url::{Position, Url};

use super::masking;
use super::session::{Filling, Session};
use super::values::{Answer, Values};
use crate::http::{BODY_BYTES_MAX, Effect, Failure, HttpClient, HttpError, Reply};
use crate::requests::answer::recorded;
use crate::requests::exact;
use crate::requests::file::template::{Part, pattern};
use crate::requests::file::{Kind, Request};
use crate::requests::trial::{Invocation, RequestStep, Role, is_decision};

/// Of a larger body, the large parts are recorded as digests.
const RECORDED_BYTES_MAX: usize = 256 << 10;
/// The timeout of each request of the first login, which may hash a password.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(30);
/// In a later login, the operation's timeout only begins after this many times the duration of the first.
const LATER_LOGIN_FACTOR: u32 = 4;
/// The interval at which a login begins that timeout anew.
const LOGIN_TICK: Duration = Duration::from_millis(20);

pub(in crate::requests) struct RequestClient {
    sessions: Vec<Arc<Session>>,
    /// That of the current request.
    session: Arc<Session>,
    node: SocketAddr,
    http: HttpClient,
}

impl Client for RequestClient {
    fn invoke<'a>(&'a mut self, op: &'a Op) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            if let Some(own) = self.sessions.iter().find(|it| it.file.find(&op.f).is_some()) {
                self.session = Arc::clone(own);
            }
            let session = Arc::clone(&self.session);
            let (Some(request), Some(key)) = (session.file.named(&op.f), &op.key) else {
                return Outcome::Fail(OpError::new(
                    ErrorKind::Client,
                    "it needs the name of a request, and a key",
                ));
            };
            let key = key.to_string();
            let effect = if request.kind == Kind::Read { Effect::Read } else { Effect::Mutation };
            let input = Invocation::deserialize(&op.value).unwrap_or_default();
            let _until_learnt = Hold::begin();
            let sent = Instant::now();
            lock(&session.times).insert((key.clone(), input.n), (sent, None));
            let answer = self.send_logged_in(request, &key, &input).await;
            lock(&session.times).insert((key.clone(), input.n), (sent, Some(sent.elapsed())));
            let answer = match answer {
                Ok(answer) => answer,
                Err(failure) => return failure.outcome(effect),
            };
            let status = answer.status;
            if status < 400 && (input.role == Role::Lead || request.kind == Kind::Setup) {
                session.edit_key(&key, |own| {
                    if is_racing_setup(request, &input) {
                        if own.before_racing_setup.is_some() {
                            return;
                        }
                        own.before_racing_setup = Some(Box::new(own.clone()));
                    }
                    own.take(&session.file, request, &answer);
                    masking::learn_taken(own, false);
                });
            }
            match effect {
                _ if !is_decision(status) => Failure::Unknown(self.quote(&answer, &key)).outcome(effect),
                Effect::Mutation if status >= 400 => Outcome::Fail(self.quote(&answer, &key)),
                _ => Outcome::Ok(recorded(status, &self.masked(&answer, &key), self.location(&answer, &key))),
            }
        })
    }
}

fn is_racing_setup(request: &Request, input: &Invocation) -> bool {
    request.kind == Kind::Setup && RequestStep::RACE_NS.contains(&input.n)
}

impl RequestClient {
    pub(in crate::requests) fn new(sessions: Vec<Arc<Session>>, node: SocketAddr) -> Self {
        let session = sessions.first().cloned().unwrap_or_else(|| Arc::new(Session::alone(Arc::default())));
        RequestClient { sessions, session, node, http: HttpClient::new(node).like_an_editor() }
    }

    fn masked(&self, answer: &Answer, key: &str) -> Value {
        let pseudonyms = self.session.pseudonyms(key);
        match &answer.body {
            Value::String(text) if answer.needs_digest => pseudonyms.of(text).into(),
            body if answer.needs_digest => pseudonyms.masked(&pseudonyms.abridged(body), "", false),
            body => pseudonyms.masked(body, "", false),
        }
    }

    /// The path and the query to which an answer redirects, without secrets.
    fn location(&self, answer: &Answer, key: &str) -> Option<Value> {
        let goal = answer.goal()?;
        let path = percent_decode_str(&goal[Position::BeforePath..Position::AfterQuery]).decode_utf8_lossy();
        Some(self.session.pseudonyms(key).masked(&path.into(), "", false))
    }

    /// The status and the beginning of the body, without secrets.
    pub(super) fn quote(&self, answer: &Answer, key: &str) -> OpError {
        let text = match self.masked(answer, key) {
            Value::Null => String::new(),
            other => without_markup(&exact::unquoted(&other)),
        };
        Reply { status: answer.status, body: secrets::mask_log(text.as_bytes()).into() }.quote()
    }

    /// Sends a request, and again with a newer login while the service turns it away. The last try has a login of its own.
    pub(super) async fn send_logged_in(
        &mut self,
        request: &Request,
        key: &str,
        input: &Invocation,
    ) -> Result<Answer, Failure> {
        let session = Arc::clone(&self.session);
        let mut login = self.login().await?;
        let mut answer = self.send_with(&login, request, key, input).await?;
        while input.role != Role::Stranger && self.asks_for_login(&answer) {
            let alone = session.logging_in.lock().await;
            // Only the holder of the lock may store its login. Without it, a newer one may have come meanwhile.
            let alone = if let Some(renewed) = session.login(Some(self.node)).filter(|it| *it != login) {
                login = renewed;
                drop(alone);
                None
            } else {
                login = session.with_first_login(self.log_in(login).await?);
                Some(alone)
            };
            // The service may have renewed the ended session's cookie in an answer on this key.
            session.edit_key(key, |own| own.cookies.retain(|name, _| !login.cookies.contains_key(name)));
            answer = self.send_with(&login, request, key, input).await?;
            if alone.is_some() {
                // If the refusal was about the request, the old session stays, because answers may depend on the session.
                if !self.asks_for_login(&answer) {
                    session.set_login(self.node, login);
                }
                break;
            }
        }
        Ok(answer)
    }

    /// Sends a request with the values of its key, over those of this login.
    async fn send_with(
        &mut self,
        login: &Values,
        request: &Request,
        key: &str,
        input: &Invocation,
    ) -> Result<Answer, Failure> {
        let session = Arc::clone(&self.session);
        let is_stranger = input.role == Role::Stranger;
        let mut values = login.clone();
        session.edit_key(key, |own| match &own.before_racing_setup {
            _ if is_stranger => {}
            Some(before) if is_racing_setup(request, input) => values.extend(before),
            _ => values.extend(own),
        });
        self.send(&Filling { file: &session.file, request, key, n: input.n, values: &values, is_stranger })
            .await
    }

    fn asks_for_login(&self, answer: &Answer) -> bool {
        let goal = answer.goal();
        let leads_to =
            |once: &Request| goal.as_ref().is_some_and(|it| once.url == [Part::Text(it.path().to_owned())]);
        let mut logins = self.session.file.requests.iter().filter(|it| it.kind == Kind::Once);
        logins.any(|once| matches!(answer.status, 401 | 403) || leads_to(once))
    }

    /// The login for this node. It is made if there is none.
    pub(super) async fn login(&mut self) -> Result<Values, Failure> {
        let (session, node) = (Arc::clone(&self.session), self.node);
        if let Some(login) = session.login(Some(node)) {
            return Ok(login);
        }
        let _alone = session.logging_in.lock().await;
        if session.login(Some(node)).is_none() {
            session.set_login(node, self.log_in(Values::default()).await?);
        }
        Ok(session.login(Some(node)).unwrap_or_default())
    }

    /// Sends the `@once` requests, with the values of an earlier login.
    async fn log_in(&mut self, mut login: Values) -> Result<Values, Failure> {
        let session = Arc::clone(&self.session);
        let began = Instant::now();
        let n = session.logins.fetch_add(1, Ordering::Relaxed);
        login.cookies.clear();
        let requests = session.file.of_kind(Kind::Once);
        for &at in &requests {
            let once = &session.file.requests[at];
            let unsent =
                |why| Failure::from(HttpError::NotSent(format!("`{}` has failed: {why}", once.name)));
            let key = &session.own_key;
            let filling =
                Filling { file: &session.file, request: once, key, n, values: &login, is_stranger: false };
            let answer = self.send_login(&filling).await;
            let answer = answer.map_err(|(Failure::NotDone(why) | Failure::Unknown(why))| unsent(why))?;
            // A later answer may list what has been recorded meanwhile.
            masking::learn_tokens(&answer.body, session.login(None).is_none());
            match answer.status {
                ..400 => {
                    login.take(&session.file, once, &answer);
                    masking::learn_taken(&login, true);
                }
                // What it creates, such as a user, may be there already.
                409 | 412 => {}
                400 | 422 if requests.last() != Some(&at) => {}
                status if !is_decision(status) => return Err(unsent(self.quote(&answer, key))),
                _ => {
                    let Request { name, line, .. } = once;
                    let why = format!("`{name}` in line {line} was refused: {}", self.quote(&answer, key));
                    return Err(Failure::NotDone(OpError::new(ErrorKind::Client, why)));
                }
            }
        }
        session.login_time.get_or_init(|| began.elapsed());
        Ok(login)
    }

    /// Sends a request of a login, which does not use up the timeout of the operation that needs it.
    async fn send_login(&mut self, filling: &Filling<'_>) -> Result<Answer, Failure> {
        let first = self.session.login_time.get().copied();
        let deadline = Instant::now() + first.map_or(LOGIN_TIMEOUT, |time| time * LATER_LOGIN_FACTOR);
        let mut sent = std::pin::pin!(self.send(filling));
        while Instant::now() < deadline {
            let answer = tokio::time::timeout(LOGIN_TICK, &mut sent).await;
            begin_page();
            if let Ok(answer) = answer {
                return answer;
            }
        }
        match first {
            Some(_) => sent.await,
            None => Err(Failure::Unknown(OpError::new(
                ErrorKind::Timeout,
                format!("{} ms", LOGIN_TIMEOUT.as_millis()),
            ))),
        }
    }

    async fn send(&mut self, filling: &Filling<'_>) -> Result<Answer, Failure> {
        let unsendable = |why| Failure::NotDone(OpError::new(ErrorKind::Client, why));
        let url = filling.url().map_err(unsendable)?;
        let built = build(filling, &url).map_err(unsendable)?;
        let (Reply { status, body }, headers) = self.http.exchange(built).await?;
        let unreadable = |why| Failure::from(HttpError::NoAnswer(why));
        let body = unpacked(body, &headers).map_err(unreadable)?;
        let text = String::from_utf8_lossy(body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&body));
        // A page in another encoding keeps its words. Other bytes that are no UTF-8 would all look alike.
        let is_text = headers.get(CONTENT_TYPE).is_some_and(|it| it.as_bytes().starts_with(b"text/"));
        let is_binary = !is_text && str::from_utf8(&body).is_err();
        let needs_digest = is_binary || text.len() > RECORDED_BYTES_MAX;
        let has_length = headers.contains_key(CONTENT_LENGTH) || headers.contains_key(TRANSFER_ENCODING);
        // Without a length, the death of a server looks like the end of its answer.
        let may_be_cut = !has_length && !matches!(status, 204 | 304);
        let body = match exact::parse(&text) {
            Some(json) => json,
            None if is_binary => body.escape_ascii().to_string().into(),
            None if needs_digest => text.into(),
            None if may_be_cut && (headers.is_empty() || text.starts_with(['{', '['])) => {
                return Err(unreadable("it was cut off".to_owned()));
            }
            None if text.is_empty() => Value::Null,
            None => text.into(),
        };
        let answer = Answer { status, url, headers, body, needs_digest };
        masking::learn_from(&answer);
        Ok(answer)
    }
}

/// A service may compress its answer without being asked.
fn unpacked(body: Bytes, headers: &HeaderMap) -> Result<Bytes, String> {
    match headers.get(CONTENT_ENCODING).map(|it| it.to_str().unwrap_or_default()) {
        Some("gzip") if !body.is_empty() => {
            let mut plain = Vec::new();
            let read = MultiGzDecoder::new(&*body).take(BODY_BYTES_MAX as u64).read_to_end(&mut plain);
            read.map(|_| plain.into()).map_err(|error| format!("its gzip is damaged: {error}"))
        }
        Some(other @ ("br" | "deflate" | "zstd")) => {
            Err(format!("it is compressed with {other}; turn that off"))
        }
        _ => Ok(body),
    }
}

/// The words of a page in one line. The beginning of its source would say nothing about an error.
fn without_markup(text: &str) -> String {
    static MARKUP: LazyLock<Regex> =
        LazyLock::new(|| pattern(r"(?is)<style.*?</style>|<script.*?</script>|<[a-z/!][^>]*>"));
    let is_page = text.trim_start().starts_with('<');
    let text = if is_page { MARKUP.replace_all(text, " ") } else { text.into() };
    Vec::from_iter(text.split_whitespace()).join(" ")
}

fn build(filling: &Filling<'_>, url: &Url) -> Result<hyper::Request<Bytes>, String> {
    let Request { method, headers, body, has_no_cookie_jar, .. } = filling.request;
    let mut built = hyper::Request::builder().method(&**method).uri(&url[Position::BeforePath..]);
    let mut cookies = if *has_no_cookie_jar { Vec::new() } else { filling.values.cookies_for(url) };
    for (name, value) in headers {
        if filling.is_stranger && value.iter().any(|part| filling.file.differs_by_key(part)) {
            continue;
        } else if COOKIE == **name {
            cookies.push(filling.filled(value)?);
        } else {
            built = built.header(name, with_encoded_password(filling.filled(value)?));
        }
    }
    if !cookies.is_empty() {
        built = built.header(COOKIE, cookies.join("; "));
    }
    let body = filling.filled(body)?;
    // Some servers refuse these methods without a length (RFC 9110, 8.6).
    if body.is_empty() && ["POST", "PUT", "PATCH"].contains(&&**method) {
        built = built.header(CONTENT_LENGTH, 0);
    }
    built.body(body.into()).map_err(|error| error.to_string())
}

/// Editors accept `Basic USER:PASSWORD` and `Basic USER PASSWORD`.
fn with_encoded_password(header: String) -> String {
    let login = header.strip_prefix("Basic ").and_then(|it| it.split_once(':').or(it.split_once(' ')));
    let Some((user, password)) = login else { return header };
    let encoded = BASE64_STANDARD.encode(format!("{user}:{password}"));
    secrets::learn_given(&encoded, true);
    format!("Basic {encoded}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_page_is_quoted_by_its_words() {
        let page =
            "<!DOCTYPE html>\n<head><style>p { top: 0 }</style></head>\n<h1 class=\"a\">No such\n bill</h1>";
        assert_eq!(without_markup(page), "No such bill");
        assert_eq!(without_markup("expected <id>"), "expected <id>");
    }
}
