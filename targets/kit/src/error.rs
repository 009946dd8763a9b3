//! The error response that all nodes use.

use std::fmt::Display;

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// An error response: a status code, a reason, and whether the request certainly had no effect.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApiError {
    /// The status code.
    #[serde(serialize_with = "write_status", deserialize_with = "read_status")]
    pub status: StatusCode,
    /// The reason, for the client.
    pub reason: String,
    /// True: the request certainly had no effect. False: it may have taken effect, or may do so later.
    pub definite: bool,
}

impl ApiError {
    /// Any 4xx, definite: the request was rejected before it had any effect.
    pub fn refused(status: StatusCode, reason: impl Display) -> Self {
        debug_assert!(status.is_client_error());
        ApiError { status, reason: reason.to_string(), definite: true }
    }

    /// 400, definite: the request is malformed.
    pub fn malformed(reason: impl Display) -> Self {
        Self::refused(StatusCode::BAD_REQUEST, reason)
    }

    /// 409, definite: the request conflicts with an earlier one.
    pub fn conflict(reason: impl Display) -> Self {
        Self::refused(StatusCode::CONFLICT, reason)
    }

    /// 413, definite: the request, or the resource it adds to, is too large.
    pub fn too_large(reason: impl Display) -> Self {
        Self::refused(StatusCode::PAYLOAD_TOO_LARGE, reason)
    }

    /// 429, definite: a queue is full.
    pub fn busy(reason: impl Display) -> Self {
        Self::refused(StatusCode::TOO_MANY_REQUESTS, reason)
    }

    /// 503, definite: the node cannot answer safely and did nothing.
    pub fn unavailable(reason: impl Display) -> Self {
        ApiError { status: StatusCode::SERVICE_UNAVAILABLE, reason: reason.to_string(), definite: true }
    }

    /// 504, indefinite: the change may have taken effect, partly or fully, or may do so later.
    pub fn maybe_done(reason: impl Display) -> Self {
        ApiError { status: StatusCode::GATEWAY_TIMEOUT, reason: reason.to_string(), definite: false }
    }

    /// 500, indefinite: the node failed while handling the request.
    pub fn internal(reason: impl Display) -> Self {
        ApiError { status: StatusCode::INTERNAL_SERVER_ERROR, reason: reason.to_string(), definite: false }
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        let body = serde_json::json!({ "error": self.reason, "definite": self.definite });
        // The server logs it together with the request.
        (self.status, Extension(self), Json(body)).into_response()
    }
}

fn write_status<S: Serializer>(status: &StatusCode, to: S) -> Result<S::Ok, S::Error> {
    to.serialize_u16(status.as_u16())
}

fn read_status<'de, D: Deserializer<'de>>(from: D) -> Result<StatusCode, D::Error> {
    Ok(StatusCode::from_u16(u16::deserialize(from)?).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR))
}
