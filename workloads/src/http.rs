//! The HTTP transport of all workload clients, and the table that classifies responses.
//!
//! It uses hyper's low-level HTTP/1.1 client. An [`HttpClient`] is one keep-alive connection to one node. The task that
//! waits for the response also drives the connection, so a request does not wake another task. Invariants:
//!
//! * A request is sent at most once: nothing here retries.
//! * [`HttpError::NotSent`] is only returned if no byte of the request can have left this process.
//! * A connection is reused only after a complete response was read from it. An invocation that is dropped half-way, by
//!   a timeout, closes its connection.

use std::future::poll_fn;
use std::net::SocketAddr;
use std::pin::{Pin, pin};
use std::task::Poll;
use std::time::Duration;

use http_body_util::{BodyExt, Full, Limited};
pub use hyper::Method;
use hyper::Request;
use hyper::body::Bytes;
use hyper::client::conn::http1;
use hyper::header::{CONTENT_TYPE, HOST, HeaderValue};
use hyper_util::rt::TokioIo;
use ordeal_core::{CLIENT_ERROR, Event, Outcome};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

use crate::body::parse;
use crate::forward;

/// The timeout for connecting. It is far below the kernel's first SYN retransmission (1 s): a SYN lost while a link
/// comes up must not cost a second.
pub const CONNECT_TIMEOUT: Duration = Duration::from_millis(500);

/// How long an attempt to connect that has timed out stays open for later requests, in case the node is far away.
const SLOW_CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// The pause after a refused connection. Refusals take microseconds; without a pause, the clients of a dead node would
/// flood the history with failures.
const REFUSED_PAUSE: Duration = Duration::from_millis(10);

/// The largest response body, in bytes; a longer one counts as no response.
const BODY_BYTES_MAX: usize = 64 << 20;

/// The most characters of an error body that are quoted in a history.
const QUOTE_CHARS_MAX: usize = 200;

/// Why a request got no response.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HttpError {
    /// No byte of the request was sent.
    #[error("not sent: {0}")]
    NotSent(String),
    /// The request may have been sent, but no complete response arrived.
    #[error("no answer: {0}")]
    NoAnswer(String),
}

/// A complete response.
#[derive(Clone, Debug)]
pub struct Reply {
    /// The HTTP status.
    pub status: u16,
    /// The body.
    pub body: Bytes,
}

/// Whether an operation can change anything.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// It cannot, so without a response it had no effect.
    Read,
    /// It can.
    Mutation,
}

/// What is known about a request that did not succeed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Failure {
    /// It had no effect.
    NotDone(String),
    /// It may have taken effect, or may do so later.
    Unknown(String),
}

/// Parses a body as `T`, and keeps only the fields of `T`.
pub(crate) fn kept<T: Serialize + DeserializeOwned>(body: &[u8]) -> Result<Value, serde_json::Error> {
    serde_json::to_value(parse::<T>(body)?)
}

impl Failure {
    /// The outcome of the operation. A read that failed never has an unknown outcome.
    pub fn outcome(self, effect: Effect) -> Outcome {
        match (self, effect) {
            (Failure::Unknown(why), Effect::Mutation) => Outcome::Info(why),
            (Failure::Unknown(why) | Failure::NotDone(why), _) => Outcome::Fail(why),
        }
    }
}

/// The table: what a response, or the lack of one, says about the effect of a request.
///
/// # Errors
/// For everything but a 2xx response.
pub fn judge(answer: Result<Reply, HttpError>) -> Result<Reply, Failure> {
    match answer {
        Err(e @ HttpError::NotSent(_)) => Err(Failure::NotDone(e.to_string())),
        Err(e @ HttpError::NoAnswer(_)) => Err(Failure::Unknown(e.to_string())),
        Ok(reply) => match (reply.status, reply.definite()) {
            (200..=299, _) => Ok(reply),
            // The system's own statement takes precedence over the status.
            (_, Some(true)) => Err(Failure::NotDone(reply.quote())),
            (_, Some(false)) => Err(Failure::Unknown(reply.quote())),
            // The request itself was rejected. Other errors (timeouts, conflicts, codes of proxies) may follow an
            // effect.
            (400 | 401 | 403..=406 | 411 | 413..=417 | 422 | 429 | 431, None) => {
                Err(Failure::NotDone(reply.quote()))
            }
            (_, None) => Err(Failure::Unknown(reply.quote())),
        },
    }
}

/// Parses the body of a successful response. If the body of a change cannot be parsed, the outcome is unknown.
///
/// # Errors
/// The outcome of the operation, `Fail` or `Info`, if the request failed or the body cannot be parsed.
pub fn result<T>(
    effect: Effect,
    classified: Result<Reply, Failure>,
    read: impl FnOnce(&[u8]) -> Result<T, serde_json::Error>,
) -> Result<T, Outcome> {
    let reply = classified.map_err(|failure| failure.outcome(effect))?;
    read(&reply.body).map_err(|e| {
        let why = format!("{CLIENT_ERROR}: invalid response ({e}): {}", reply.quote());
        Failure::Unknown(why).outcome(effect)
    })
}

/// The outcome of an operation, classified by [`judge`]; `read` parses its output from the body.
pub fn outcome(
    effect: Effect,
    answer: Result<Reply, HttpError>,
    read: impl FnOnce(&[u8]) -> Result<Value, serde_json::Error>,
) -> Outcome {
    result(effect, judge(answer), read).map_or_else(|failed| failed, Outcome::Ok)
}

/// The outcome of a read whose pages do not end.
pub(crate) fn endless(pages: usize) -> Outcome {
    Outcome::Fail(format!("{CLIENT_ERROR}: the list does not end after {pages} pages"))
}

/// Whether the operation ended with this HTTP status, as [`Reply::quote`] records it.
pub(crate) fn ended_with_status(completion: &Event, status: u16) -> bool {
    let quote = Reply { status, body: Bytes::new() }.quote();
    completion.error.as_ref().is_some_and(|error| error.starts_with(&quote))
}

impl Reply {
    /// The field `definite` of an error body: true if the request had no effect.
    fn definite(&self) -> Option<bool> {
        #[derive(Deserialize)]
        struct Error {
            definite: bool,
        }
        if (200..=299).contains(&self.status) {
            return None;
        }
        parse::<Error>(&self.body).ok().map(|e| e.definite)
    }

    /// The status and the beginning of the body, for the history.
    pub fn quote(&self) -> String {
        // A character has at most four bytes.
        let head = &self.body[..self.body.len().min(QUOTE_CHARS_MAX * 4)];
        let text: String = String::from_utf8_lossy(head).trim().chars().take(QUOTE_CHARS_MAX).collect();
        format!("HTTP {} {text}", self.status).trim_end().to_owned()
    }
}

/// One connection to one node. Connects on first use, and again after an error.
pub struct HttpClient {
    base: SocketAddr,
    host: HeaderValue,
    json: HeaderValue,
    connection: Option<Connection>,
    /// An earlier attempt to connect that is still open.
    connecting: Option<Connecting>,
}

type Connecting = Pin<Box<dyn Future<Output = std::io::Result<TcpStream>> + Send + Sync>>;

impl HttpClient {
    /// A client of the node at `base`. Does not connect yet.
    pub fn new(base: SocketAddr) -> Self {
        HttpClient {
            base,
            // A socket address is always a valid header value.
            host: HeaderValue::try_from(base.to_string()).unwrap_or(HeaderValue::from_static("node")),
            json: HeaderValue::from_static("application/json"),
            connection: None,
            connecting: None,
        }
    }

    /// Sends a GET request.
    ///
    /// # Errors
    /// If no complete response arrived.
    pub async fn get(&mut self, path: &str) -> Result<Reply, HttpError> {
        self.send(Method::GET, path, Vec::new()).await
    }

    /// Sends `body` as JSON.
    ///
    /// # Errors
    /// If no complete response arrived.
    pub async fn json(
        &mut self,
        method: Method,
        path: &str,
        body: &impl Serialize,
    ) -> Result<Reply, HttpError> {
        let body = serde_json::to_vec(body).map_err(|e| HttpError::NotSent(e.to_string()))?;
        self.send(method, path, body).await
    }

    /// Sends `body`, which is JSON, or empty for none.
    ///
    /// # Errors
    /// If no complete response arrived.
    pub async fn send(&mut self, method: Method, path: &str, body: Vec<u8>) -> Result<Reply, HttpError> {
        if let Some(program) = forward::program() {
            return Box::pin(async { program.lock().await.send(self.base, &method, path, &body).await })
                .await;
        }
        let response = self.transmit(method, path, body);
        #[cfg(test)]
        let response = crate::tests::tape::intercept(path, response);
        response.await
    }

    async fn transmit(&mut self, method: Method, path: &str, body: Vec<u8>) -> Result<Reply, HttpError> {
        let mut request = Request::builder().method(method).uri(path).header(HOST, self.host.clone());
        if !body.is_empty() {
            request = request.header(CONTENT_TYPE, self.json.clone());
        }
        let request = request.body(Full::from(body)).map_err(|e| HttpError::NotSent(e.to_string()))?;
        let mut connection = self.ready().await?;
        let reply = connection.exchange(request).await?;
        self.connection = Some(connection);
        Ok(reply)
    }

    /// A connection that is ready for a request: the existing one if it is still open, otherwise a new one.
    async fn ready(&mut self) -> Result<Connection, HttpError> {
        if let Some(mut connection) = self.connection.take()
            && connection.ready().await
        {
            return Ok(connection);
        }
        let attempt = timeout(SLOW_CONNECT_TIMEOUT, TcpStream::connect(self.base));
        let mut attempt: Connecting = Box::pin(async { attempt.await? });
        let mut earlier = self.connecting.take();
        let either = poll_fn(|cx| {
            match earlier.as_mut().map(|earlier| earlier.as_mut().poll(cx)) {
                Some(Poll::Ready(Ok(stream))) => return Poll::Ready(Ok(stream)),
                Some(Poll::Ready(Err(_))) => earlier = None,
                _ => {}
            }
            attempt.as_mut().poll(cx)
        });
        let stream = match timeout(CONNECT_TIMEOUT, either).await {
            Ok(Ok(stream)) => stream,
            Ok(Err(e)) => {
                sleep(REFUSED_PAUSE).await;
                return Err(HttpError::NotSent(e.to_string()));
            }
            Err(_) => {
                self.connecting = earlier.or(Some(attempt));
                return Err(HttpError::NotSent(format!("no connection within {CONNECT_TIMEOUT:?}")));
            }
        };
        let connection = Connection::open(stream).await;
        connection.map_err(|e| HttpError::NotSent(e.to_string()))
    }
}

type Driver = http1::Connection<TokioIo<TcpStream>, Full<Bytes>>;

/// An open connection: hyper's handle for sending requests, and the state machine that does its I/O.
struct Connection {
    sender: http1::SendRequest<Full<Bytes>>,
    /// `None` once the connection has closed.
    driver: Option<Box<Driver>>,
}

impl Connection {
    async fn open(stream: TcpStream) -> std::io::Result<Self> {
        stream.set_nodelay(true)?;
        let handshake = http1::Builder::new().writev(false).handshake(TokioIo::new(stream));
        let (sender, driver) = handshake.await.map_err(std::io::Error::other)?;
        Ok(Connection { sender, driver: Some(Box::new(driver)) })
    }

    /// Whether the connection can take a request. Detects if the other side has closed it.
    async fn ready(&mut self) -> bool {
        drive(&mut self.driver, self.sender.ready()).await.is_ok()
    }

    /// Sends a request and reads the complete response.
    async fn exchange(&mut self, request: Request<Full<Bytes>>) -> Result<Reply, HttpError> {
        let answer = self.sender.try_send_request(request);
        let response = match drive(&mut self.driver, answer).await {
            Ok(response) => response,
            // hyper returns the request if and only if it never started to write it.
            Err(mut e) => {
                return Err(match e.take_message() {
                    Some(_) => HttpError::NotSent(e.error().to_string()),
                    None => HttpError::NoAnswer(chain(e.error())),
                });
            }
        };
        let status = response.status().as_u16();
        let body = Limited::new(response.into_body(), BODY_BYTES_MAX).collect();
        match drive(&mut self.driver, body).await {
            Ok(body) => Ok(Reply { status, body: body.to_bytes() }),
            Err(e) => Err(HttpError::NoAnswer(format!("HTTP {status}, body cut off: {e}"))),
        }
    }
}

/// Waits for `future` while doing the I/O of the connection, in the same task.
async fn drive<F: Future>(driver: &mut Option<Box<Driver>>, future: F) -> F::Output {
    let mut future = pin!(future);
    poll_fn(|cx| {
        // The driver is polled first, because its reads make the future ready.
        if let Some(running) = driver
            && let Poll::Ready(_) = Pin::new(running.as_mut()).poll(cx)
        {
            *driver = None;
        }
        future.as_mut().poll(cx)
    })
    .await
}

/// An error with its causes; hyper's own message omits the kernel's.
fn chain(error: &hyper::Error) -> String {
    let mut text = error.to_string();
    let mut source = std::error::Error::source(error);
    while let Some(cause) = source {
        text = format!("{text}: {cause}");
        source = cause.source();
    }
    text
}

#[cfg(test)]
mod tests;
