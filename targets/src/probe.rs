//! HTTP requests that ask for the state of a node, which may be far away.

use ordeal_workloads::http::{CONNECT_TIMEOUT, HttpClient, HttpError, Method, Reply};
use tokio::time::Instant;

/// How often a request waits for its connection.
const ATTEMPTS: usize = 10;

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
