//! The HTTP transport of all workload clients. [`judge`] classifies its responses.
//!
//! It uses hyper's low-level HTTP/1.1 client. An [`HttpClient`] is one keep-alive connection to one node. The task that
//! waits for the response also drives the connection, so a request does not wake another task. Invariants:
//!
//! * A request is sent at most once: nothing here retries. Only a redirect, which had no effect, is followed.
//! * [`HttpError::NotSent`] is only returned if no byte of the request can have left this process.
//! * A connection is reused only after a complete response was read from it. An invocation that is dropped half-way, by
//!   a timeout, closes its connection.

pub(crate) mod body;
pub(crate) mod by_contract;
pub(crate) mod forward;
#[cfg(test)]
pub(crate) mod mock;
pub(crate) mod reply;
pub(crate) mod service;

use std::future::poll_fn;
use std::net::SocketAddr;
use std::pin::{Pin, pin};
use std::task::Poll;
use std::time::Duration;

use http_body_util::{BodyExt, Full, Limited};
pub use hyper::Method;
use hyper::body::Bytes;
use hyper::client::conn::http1;
use hyper::header::{CONTENT_TYPE, HOST, HeaderValue, LOCATION};
use hyper::{HeaderMap, Request, StatusCode};
use hyper_util::rt::TokioIo;
use ordeal_core::{HttpStatus, Outcome, begin_page};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

pub use self::reply::{Effect, Failure, HttpError, Reply, judge, outcome, result};
pub(crate) use self::reply::{ended_with_status, endless, found, kept};
use self::service::Service;
use crate::http::body::parse;

/// The timeout for connecting. It is far below the kernel's first SYN retransmission (1 s): a SYN lost while a link
/// comes up must not cost a second.
pub const CONNECT_TIMEOUT: Duration = Duration::from_millis(500);

/// How long an attempt to connect that has timed out stays open for later requests, in case the node is far away.
const SLOW_CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// The pause after a refused connection. Refusals take microseconds; without a pause, the clients of a dead node would
/// flood the history with failures.
const REFUSED_PAUSE: Duration = Duration::from_millis(10);

/// The largest response body, in bytes; a longer one counts as no response.
pub(crate) const BODY_BYTES_MAX: usize = 64 << 20;

/// The most redirects that one request follows.
const REDIRECTS_MAX: usize = 5;

/// One connection to one node. Connects on first use, and again after an error.
pub struct HttpClient {
    base: SocketAddr,
    host: HeaderValue,
    json: HeaderValue,
    /// Further headers for the requests that lack them.
    defaults: &'static [(&'static str, &'static str)],
    connection: Option<Connection>,
    /// An earlier attempt to connect that is still open.
    connecting: Option<Connecting>,
}

type Connecting = Pin<Box<dyn Future<Output = std::io::Result<TcpStream>> + Send + Sync>>;

/// The header `Host` of a request to this port of one's own machine.
pub(crate) fn local_host(port: u16) -> String {
    format!("localhost:{port}")
}

impl HttpClient {
    /// A client of the node at `base`. Does not connect yet.
    pub fn new(base: SocketAddr) -> Self {
        HttpClient {
            base,
            // A socket address is always a valid header value.
            host: HeaderValue::try_from(base.to_string()).unwrap_or(HeaderValue::from_static("node")),
            json: HeaderValue::from_static("application/json"),
            defaults: &[],
            connection: None,
            connecting: None,
        }
    }

    /// Calls the node `localhost`, which is the one name that development settings of frameworks allow, and sends the
    /// headers that editors and curl add.
    #[must_use]
    pub fn like_an_editor(self) -> Self {
        let host = HeaderValue::try_from(local_host(self.base.port())).unwrap_or(self.host);
        HttpClient { host, defaults: &[("accept", "*/*"), ("user-agent", "ordeal")], ..self }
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

    /// Reads one page of a list. The error is the outcome of the whole read.
    pub(crate) async fn page<T: DeserializeOwned>(&mut self, path: &str) -> Result<T, Outcome> {
        result(Effect::Read, judge(self.get_page(path).await), parse)
    }

    /// Requests one page of a list, which has a timeout of its own.
    pub(crate) async fn get_page(&mut self, path: &str) -> Result<Reply, HttpError> {
        begin_page();
        self.get(path).await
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
        let response = self.follow(method, path, body.into());
        #[cfg(test)]
        let response = crate::tests::tape::intercept(path, response);
        response.await
    }

    /// Sends a request, and follows 307 and 308 to the nodes of the current service. Any other redirect is quoted.
    async fn follow(&mut self, method: Method, path: &str, body: Bytes) -> Result<Reply, HttpError> {
        let service = Service::current();
        let mut from = self.base;
        let (mut reply, mut location) = self.transmit(&method, path, &body, service.as_deref()).await?;
        let Some(service) = service else { return Ok(reply) };
        for hop in 0.. {
            let Some(goal) = location else { break };
            let may_follow = matches!(reply.status, 307 | 308) && hop < REDIRECTS_MAX;
            let Some((to, path)) = service.resolve(from, &goal).filter(|_| may_follow) else {
                reply.body = format!("redirected to {goal}, which Ordeal does not follow").into();
                break;
            };
            let mut other = HttpClient::new(to);
            let client = if to == self.base { &mut *self } else { &mut other };
            (reply, location) = client.transmit(&method, &path, &body, Some(&service)).await?;
            from = to;
        }
        Ok(reply)
    }

    /// Returns the response, and the `Location` of a redirect.
    async fn transmit(
        &mut self,
        method: &Method,
        path: &str,
        body: &Bytes,
        service: Option<&Service>,
    ) -> Result<(Reply, Option<String>), HttpError> {
        let mut request = Request::builder().method(method).uri(path);
        if !body.is_empty() && !service.is_some_and(|service| service.headers.contains_key(CONTENT_TYPE)) {
            request = request.header(CONTENT_TYPE, self.json.clone());
        }
        let request = request.body(body.clone()).map_err(|e| HttpError::NotSent(e.to_string()))?;
        let (reply, headers) = self.exchange(request).await?;
        let location = headers.get(LOCATION).filter(|_| (300..400).contains(&reply.status));
        Ok((reply, location.map(|goal| String::from_utf8_lossy(goal.as_bytes()).into_owned())))
    }

    /// Sends a request, with those headers of the current service that it lacks. Also returns those of the response.
    pub(crate) async fn exchange(
        &mut self,
        mut request: Request<Bytes>,
    ) -> Result<(Reply, HeaderMap), HttpError> {
        for (name, value) in Service::current().iter().flat_map(|service| &service.headers) {
            request.headers_mut().entry(name).or_insert_with(|| value.clone());
        }
        request.headers_mut().entry(HOST).or_insert_with(|| self.host.clone());
        for (name, value) in self.defaults {
            request.headers_mut().entry(*name).or_insert(HeaderValue::from_static(value));
        }
        let mut connection = self.ready().await?;
        let reply = connection.exchange(request.map(Full::from)).await?;
        // After an unhandled error, some servers close the connection without saying so.
        if reply.0.status != StatusCode::INTERNAL_SERVER_ERROR {
            self.connection = Some(connection);
        }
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
    async fn exchange(&mut self, request: Request<Full<Bytes>>) -> Result<(Reply, HeaderMap), HttpError> {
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
        let (head, body) = response.into_parts();
        let status = head.status.as_u16();
        let body = Limited::new(body, BODY_BYTES_MAX).collect();
        match drive(&mut self.driver, body).await {
            Ok(body) => Ok((Reply { status, body: body.to_bytes() }, head.headers)),
            Err(e) => Err(HttpError::NoAnswer(format!("{}, body cut off: {e}", HttpStatus(status)))),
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
    let errors = std::iter::successors(Some(error as &dyn std::error::Error), |&error| error.source());
    Vec::from_iter(errors.map(|error| error.to_string())).join(": ")
}

#[cfg(test)]
mod tests;
