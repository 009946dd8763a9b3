//! Scripted servers for the tests of clients.

use std::net::SocketAddr;

use axum::http::StatusCode;
use axum::{Json, Router};
use serde_json::{Value, json};
use tokio::net::TcpListener;

pub(crate) type JsonResponse = (StatusCode, Json<Value>);

pub(crate) fn ok(body: Value) -> JsonResponse {
    (StatusCode::OK, Json(body))
}

pub(crate) fn refused(status: StatusCode, definite: bool) -> JsonResponse {
    (status, Json(json!({"error": "no", "definite": definite})))
}

/// Serves these routes on a free local port.
pub(crate) async fn spawn(router: Router) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move { axum::serve(listener, router).await });
    address
}
