//! HTTP requests that ask for the state of a node, which may be far away.

use std::net::SocketAddr;
use std::time::Duration;

use ordeal_workloads::http::{CONNECT_TIMEOUT, HttpClient, HttpError, Method, Reply};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use tokio::time::Instant;

/// How often a request waits for its connection.
const ATTEMPTS: usize = 10;
/// The timeout of asking a node whether it leads.
const LEADS_TIMEOUT: Duration = Duration::from_secs(1);

/// Sends a request, and waits longer for the connection than an operation of the load does.
pub(crate) async fn send(
    http: &mut HttpClient,
    method: Method,
    path: &str,
    body: &[u8],
) -> Result<Reply, HttpError> {
    for _ in 1..ATTEMPTS {
        let begun = Instant::now();
        match http.send(method.clone(), path, body.to_vec()).await {
            Err(HttpError::NotSent(_)) if begun.elapsed() >= CONNECT_TIMEOUT => {}
            answer => return answer,
        }
    }
    http.send(method, path, body.to_vec()).await
}

/// Whether the node considers itself the leader.
pub(crate) async fn leads(address: SocketAddr, path: &str) -> bool {
    #[derive(Deserialize)]
    struct Status {
        leads: bool,
    }
    let status = tokio::time::timeout(LEADS_TIMEOUT, state(address, path)).await;
    status.ok().flatten().is_some_and(|status: Status| status.leads)
}

/// A node's answer about its state; `None` if there is none or it has another form.
pub(crate) async fn state<T: DeserializeOwned>(address: SocketAddr, path: &str) -> Option<T> {
    let mut http = HttpClient::new(address);
    let reply = send(&mut http, Method::GET, path, &[]).await.ok()?;
    serde_json::from_slice(&reply.body).ok().filter(|_| reply.status == 200)
}
