//! The nodes of a cluster, and the HTTP client for requests between them.
//!
//! Connections are pooled. Connection attempts, answers and the number of pending requests per peer are limited, so a
//! dead, partitioned or paused peer costs bounded memory and time.

use std::net::SocketAddr;
use std::str::FromStr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use axum::body::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::sync::Semaphore;

use crate::BoxFuture;

/// One node of the cluster, written `n1=10.78.0.1:8080`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Peer {
    /// The node's name.
    pub id: String,
    /// Where it listens.
    pub address: SocketAddr,
}

impl FromStr for Peer {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (id, address) =
            text.split_once('=').ok_or_else(|| format!("{text:?} does not have the form id=ip:port"))?;
        let id = crate::Id::from_str(id).map_err(|why| why.to_string())?;
        let address = address.parse().map_err(|_| format!("{address:?} is not an address (ip:port)"))?;
        Ok(Peer { id: id.into(), address })
    }
}

/// Limits of a [`PeerClient`].
#[derive(Clone, Copy, Debug)]
pub struct PeerOptions {
    /// Limit for establishing a connection.
    pub connect_timeout: Duration,
    /// Limit for a request, including the wait for a connection.
    pub timeout: Duration,
    /// Connections per peer; each carries one request at a time.
    pub connections_max: usize,
    /// Requests per peer, sent or waiting for a connection; further ones fail at once.
    pub requests_max: usize,
    /// The longest answer, in bytes.
    pub answer_bytes_max: usize,
}

impl PeerOptions {
    /// Default limits, with this request timeout and answer size.
    pub fn usual(timeout: Duration, answer_bytes_max: usize) -> Self {
        PeerOptions {
            connect_timeout: Duration::from_millis(300),
            timeout,
            connections_max: 64,
            requests_max: 1024,
            answer_bytes_max,
        }
    }
}

/// Why a peer gave no answer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PeerError {
    /// Too many requests are pending for this peer; nothing was sent.
    #[error("too many pending requests for this peer")]
    Busy,
    /// No connection; nothing was sent.
    #[error("no connection")]
    Unreachable,
    /// The peer may have received the request, but no valid answer came in time.
    #[error("no answer: {0}")]
    NoAnswer(String),
    /// The peer answered with this error status.
    #[error("HTTP status {0}")]
    Refused(u16),
}

/// A client for all peers, which are addressed by their index in the list given to [`PeerClient::new`].
#[derive(Debug)]
pub struct PeerClient {
    http: reqwest::Client,
    options: PeerOptions,
    links: Vec<Link>,
}

#[derive(Debug)]
struct Link {
    id: String,
    base: String,
    requests: Semaphore,
    connections: Semaphore,
    answering: AtomicBool,
}

/// Encodes a request body as JSON, once for all peers it is sent to.
///
/// # Errors
/// If the value cannot be represented as JSON.
pub fn encode<T: Serialize>(value: &T) -> serde_json::Result<Bytes> {
    serde_json::to_vec(value).map(Bytes::from)
}

impl PeerClient {
    /// Creates a client without connecting; every peer is assumed to be [answering](Self::answering).
    ///
    /// # Errors
    /// If the HTTP client cannot be created.
    pub fn new(peers: &[Peer], options: PeerOptions) -> Result<Self, reqwest::Error> {
        let http = reqwest::Client::builder()
            .no_proxy()
            .http1_only()
            .connect_timeout(options.connect_timeout)
            // Each idle connection to a machine that was lost would otherwise cost a request.
            .tcp_keepalive(Duration::from_secs(1))
            .tcp_keepalive_interval(Duration::from_secs(1))
            .tcp_keepalive_retries(9)
            .pool_max_idle_per_host(options.connections_max)
            .build()?;
        let link = |peer: &Peer| Link {
            id: peer.id.clone(),
            base: format!("http://{}", peer.address),
            requests: Semaphore::new(options.requests_max),
            connections: Semaphore::new(options.connections_max),
            answering: AtomicBool::new(true),
        };
        Ok(PeerClient { http, options, links: peers.iter().map(link).collect() })
    }

    /// Whether the last completed request to the peer succeeded: a hint for choosing peers.
    pub fn answering(&self, peer: usize) -> bool {
        self.links[peer].answering.load(Ordering::Relaxed)
    }

    /// The name of the peer.
    pub fn id(&self, peer: usize) -> &str {
        &self.links[peer].id
    }

    /// Posts a JSON body to the peer and reads its JSON answer.
    ///
    /// # Errors
    /// See [`PeerError`].
    pub async fn post<A: DeserializeOwned>(
        &self,
        peer: usize,
        path: &str,
        body: Bytes,
    ) -> Result<A, PeerError> {
        let answer = self.post_bytes(peer, path, body).await?;
        serde_json::from_slice(&answer).map_err(|why| PeerError::NoAnswer(why.to_string()))
    }

    /// The part of [`Self::post`] that does not depend on the answer's type.
    fn post_bytes<'a>(
        &'a self,
        peer: usize,
        path: &'a str,
        body: Bytes,
    ) -> BoxFuture<'a, Result<Vec<u8>, PeerError>> {
        Box::pin(async move {
            let link = &self.links[peer];
            let _request = link.requests.try_acquire().map_err(|_| PeerError::Busy)?;
            let exchange = tokio::time::timeout(self.options.timeout, self.exchange(link, path, body));
            let answer = exchange.await.unwrap_or_else(|_| Err(PeerError::NoAnswer("timed out".to_owned())));
            match (link.answering.swap(answer.is_ok(), Ordering::Relaxed), &answer) {
                (true, Err(why)) => crate::info_throttled!("no result from {}: {why}", link.id),
                (false, Ok(_)) => crate::info_throttled!("{} answers again", link.id),
                _ => {}
            }
            answer
        })
    }

    async fn exchange(&self, link: &Link, path: &str, body: Bytes) -> Result<Vec<u8>, PeerError> {
        let _connection = link.connections.acquire().await.map_err(|_| PeerError::Busy)?;
        let request = self
            .http
            .post(format!("{}{path}", link.base))
            .header("content-type", "application/json")
            .body(body);
        let mut response = request.send().await.map_err(|why| no_answer(&why))?;
        if !response.status().is_success() {
            return Err(PeerError::Refused(response.status().as_u16()));
        }
        let mut answer = Vec::new();
        while let Some(chunk) = response.chunk().await.map_err(|why| no_answer(&why))? {
            if answer.len() + chunk.len() > self.options.answer_bytes_max {
                return Err(PeerError::NoAnswer("the answer is too long".to_owned()));
            }
            answer.extend_from_slice(&chunk);
        }
        Ok(answer)
    }
}

fn no_answer(why: &reqwest::Error) -> PeerError {
    if why.is_connect() { PeerError::Unreachable } else { PeerError::NoAnswer(why.to_string()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peers_are_parsed_and_refused_with_a_reason() {
        let peer: Peer = "n1=10.78.0.1:8080".parse().unwrap();
        assert_eq!((peer.id.as_str(), peer.address.port()), ("n1", 8080));
        for (bad, reason) in
            [("n1", "form id=ip:port"), ("=1.2.3.4:1", "not 0"), ("n1=host:1", "not an address")]
        {
            let why = bad.parse::<Peer>().unwrap_err();
            assert!(why.contains(reason), "{why}");
        }
    }
}
