//! Sends the requests of a file to one node, and logs in when that is needed. It follows no redirect.
//!
//! | answer | a write | a read |
//! |---|---|---|
//! | below 400 | `ok` | `ok` |
//! | 4xx but for 408 and 429 | `fail` | `ok` |
//! | another, or none | `info` | `fail` |
//!
//! The checker goes by the status alone.

use std::net::SocketAddr;
use std::sync::{Arc, LazyLock};

use base64::prelude::{BASE64_STANDARD, Engine};
use hyper::HeaderMap;
use hyper::body::Bytes;
use hyper::header::{CONTENT_LENGTH, COOKIE, LOCATION, TRANSFER_ENCODING};
use ordeal_core::{BoxFuture, CLIENT_ERROR, Client, Op, Outcome};
use ordeal_os::secrets;
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use regex_lite::Regex;
use serde::Deserialize;
use serde_json::{Value, json};

use super::session::{Filling, Session, Values, mask_from_now_on};
use crate::http::{Effect, Failure, HttpClient, HttpError, Reply};
use crate::requests::file::template::Part;
use crate::requests::file::{Kind, Request, is_credential};
use crate::requests::trial::{Invocation, Role, is_decision};

/// What a URL cannot have as it is.
const NOT_IN_URL: &AsciiSet = &CONTROLS.add(b' ').add(b'"').add(b'#').add(b'<').add(b'>').add(b'`');
/// Of a larger body, only the size is recorded.
const BODY_BYTES_MAX: usize = 256 << 10;

pub(in crate::requests) struct RequestClient {
    session: Arc<Session>,
    node: SocketAddr,
    http: HttpClient,
}

struct Answer {
    reply: Reply,
    headers: HeaderMap,
    body: Value,
}

impl Answer {
    /// The status and the beginning of the body, without credentials.
    fn quote(&self) -> String {
        let body = masked(self.body.clone());
        let text = match body {
            Value::Null => String::new(),
            Value::String(text) => without_markup(&text),
            json => json.to_string(),
        };
        Reply { status: self.reply.status, body: text.into() }.quote()
    }
}

impl Client for RequestClient {
    fn invoke<'a>(&'a mut self, op: &'a Op) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            let session = Arc::clone(&self.session);
            let (Some(at), Some(key)) = (session.file.find(&op.f), &op.key) else {
                return Outcome::Fail(format!("{CLIENT_ERROR}: it needs the name of a request, and a key"));
            };
            let request = &session.file.requests[at];
            let effect = if request.kind == Kind::Read { Effect::Read } else { Effect::Mutation };
            let input = Invocation::deserialize(&op.value).unwrap_or_default();
            let answer = match self.send_logged_in(request, &key.to_string(), input.n).await {
                Ok(answer) => answer,
                Err(failure) => return failure.outcome(effect),
            };
            let status = answer.reply.status;
            if status < 400 && input.role == Role::Lead {
                session.edit_key(&key.to_string(), |it| {
                    it.take(&session.file, request, &answer.headers, &answer.body);
                });
            }
            match effect {
                _ if !is_decision(status) => Failure::Unknown(answer.quote()).outcome(effect),
                Effect::Mutation if status >= 400 => Outcome::Fail(answer.quote()),
                _ => Outcome::Ok(json!({ "status": status, "body": masked(answer.body) })),
            }
        })
    }
}

impl RequestClient {
    pub(in crate::requests) fn new(session: Arc<Session>, node: SocketAddr) -> Self {
        RequestClient { session, node, http: HttpClient::new(node).on_localhost() }
    }

    /// Sends a request, and once more after a new login if the service has turned it away.
    async fn send_logged_in(&mut self, request: &Request, key: &str, n: u32) -> Result<Answer, Failure> {
        let session = Arc::clone(&self.session);
        let login = self.log_in(None).await?;
        let answer = self.send(request, key, n, &session.values(login.clone(), key)).await?;
        if !self.asks_for_login(&answer) {
            return Ok(answer);
        }
        let login = self.log_in(Some(login)).await?;
        // The service may have renewed the ended session's cookie in an answer on this key.
        session.edit_key(key, |own| own.cookies.retain(|name, _| !login.cookies.contains_key(name)));
        self.send(request, key, n, &session.values(login, key)).await
    }

    fn asks_for_login(&self, answer: &Answer) -> bool {
        let location = answer.headers.get(LOCATION).and_then(|it| it.to_str().ok()).unwrap_or_default();
        let page = path_of(location).split('?').next().unwrap_or_default();
        let is_redirect = (300..400).contains(&answer.reply.status);
        let leads_to = |once: &Request| is_redirect && once.url == [Part::Text(page.to_owned())];
        let mut logins = self.session.file.requests.iter().filter(|it| it.kind == Kind::Once);
        logins.any(|once| matches!(answer.reply.status, 401 | 403) || leads_to(once))
    }

    /// The login for this node. It is made if there is none, or only the `refused` one.
    async fn log_in(&mut self, refused: Option<Values>) -> Result<Values, Failure> {
        let (session, node) = (Arc::clone(&self.session), self.node);
        let usable = || session.login(Some(node)).filter(|it| Some(it) != refused.as_ref());
        if let Some(login) = usable() {
            return Ok(login);
        }
        let _alone = session.logging_in.lock().await;
        if let Some(login) = usable() {
            return Ok(login);
        }
        let mut login = refused.unwrap_or_default();
        login.cookies.clear();
        let requests = session.file.of_kind(Kind::Once);
        for &at in &requests {
            let once = &session.file.requests[at];
            let unsent = |why| {
                Failure::NotDone(HttpError::NotSent(format!("`{}` has failed: {why}", once.name)).to_string())
            };
            let answer = self.send(once, &session.own_key, 0, &login).await;
            let answer = answer.map_err(|(Failure::NotDone(why) | Failure::Unknown(why))| unsent(why))?;
            match answer.reply.status {
                ..400 => login.take(&session.file, once, &answer.headers, &answer.body),
                // What it creates, such as a user, may be there already.
                409 | 412 => {}
                400 | 422 if requests.last() != Some(&at) => {}
                status if !is_decision(status) => return Err(unsent(answer.quote())),
                _ => {
                    let Request { name, line, .. } = once;
                    let why =
                        format!("{CLIENT_ERROR}: `{name}` in line {line} was refused: {}", answer.quote());
                    return Err(Failure::NotDone(why));
                }
            }
        }
        session.set_login(node, login);
        Ok(session.login(Some(node)).unwrap_or_default())
    }

    async fn send(
        &mut self,
        request: &Request,
        key: &str,
        n: u32,
        values: &Values,
    ) -> Result<Answer, Failure> {
        let filling = Filling { file: &self.session.file, request, key, n, values };
        let built = build(&filling).map_err(|why| Failure::NotDone(format!("{CLIENT_ERROR}: {why}")))?;
        let (reply, headers) = self.http.exchange(built).await.map_err(|error| match error {
            HttpError::NotSent(_) => Failure::NotDone(error.to_string()),
            HttpError::NoAnswer(_) => Failure::Unknown(error.to_string()),
        })?;
        let text = String::from_utf8_lossy(&reply.body);
        let body = match text.parse() {
            _ if text.len() > BODY_BYTES_MAX => format!("{} bytes", text.len()).into(),
            Ok(json) => json,
            // Without a length, the death of a server looks like the end of its answer.
            Err(_) if headers.is_empty() || (text.starts_with(['{', '[']) && !has_length(&headers)) => {
                return Err(Failure::Unknown(HttpError::NoAnswer("it was cut off".to_owned()).to_string()));
            }
            Err(_) if text.is_empty() => Value::Null,
            Err(_) => text.into(),
        };
        Ok(Answer { reply, headers, body })
    }
}

/// The words of a page in one line. The beginning of its source would say nothing about an error.
fn without_markup(text: &str) -> String {
    static MARKUP: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r"(?is)<style.*?</style>|<script.*?</script>|<[a-z/!][^>]*>")
            .expect("the pattern is valid")
    });
    let is_page = text.trim_start().starts_with('<');
    let text = if is_page { MARKUP.replace_all(text, " ") } else { text.into() };
    Vec::from_iter(text.split_whitespace()).join(" ")
}

fn has_length(headers: &HeaderMap) -> bool {
    headers.contains_key(CONTENT_LENGTH) || headers.contains_key(TRANSFER_ENCODING)
}

/// A URL without its scheme and host, which one from an answer may have.
fn path_of(url: &str) -> &str {
    match url.split_once("://").filter(|(scheme, _)| !scheme.contains('/')) {
        Some((_, rest)) => rest.find('/').map_or("/", |at| &rest[at..]),
        None => url,
    }
}

fn build(filling: &Filling<'_>) -> Result<hyper::Request<Bytes>, String> {
    let Request { method, url, headers, body, .. } = filling.request;
    let fill = |template| {
        filling
            .filled(template)
            .map_err(|it| format!("the answer to `{}` lacks a value that it needs", it.request))
    };
    let url = fill(url)?;
    let url = format!("/{}", utf8_percent_encode(path_of(&url).trim_start_matches('/'), NOT_IN_URL));
    let mut built = hyper::Request::builder().method(&**method).uri(url);
    let mut cookies =
        Vec::from_iter(filling.values.cookies.iter().map(|(name, value)| format!("{name}={value}")));
    for (name, value) in headers {
        if COOKIE == **name {
            cookies.push(fill(value)?);
        } else {
            built = built.header(name, with_encoded_password(fill(value)?));
        }
    }
    if !cookies.is_empty() {
        built = built.header(COOKIE, cookies.join("; "));
    }
    built.body(fill(body)?.into()).map_err(|error| error.to_string())
}

/// Editors accept `Basic USER:PASSWORD` and `Basic USER PASSWORD`.
fn with_encoded_password(header: String) -> String {
    let login = header.strip_prefix("Basic ").and_then(|it| it.split_once(':').or(it.split_once(' ')));
    let Some((user, password)) = login else { return header };
    let encoded = BASE64_STANDARD.encode(format!("{user}:{password}"));
    mask_from_now_on(&encoded);
    format!("Basic {encoded}")
}

/// A body without the known credentials, and without the texts in fields that are named like one.
fn masked(body: Value) -> Value {
    let field = |(name, value): (String, Value)| {
        let value = if value.is_string() && is_credential(&name) { "***".into() } else { masked(value) };
        (secrets::mask(&name), value)
    };
    match body {
        Value::String(text) => secrets::mask(&text).into(),
        Value::Array(items) => items.into_iter().map(masked).collect(),
        Value::Object(fields) => fields.into_iter().map(field).collect(),
        other => other,
    }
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
