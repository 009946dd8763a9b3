//! The HTTP status in the error of an operation.

use std::fmt;

/// The status with which a server has answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HttpStatus(pub u16);

impl HttpStatus {
    /// The server says that it lacks the operation.
    pub const NOT_IMPLEMENTED: HttpStatus = HttpStatus(501);
    /// What to do about 401 and 403.
    pub const UNAUTHORIZED_REMEDY: &str = "to send credentials, set `headers` in the manifest";

    /// Whether the server may not know the request's route or form.
    pub fn suggests_unknown_request(self) -> bool {
        matches!(self.0, 400 | 404 | 405 | 501)
    }

    /// Whether the server rejects the request itself or its sender, so that a longer wait would not change it.
    pub fn is_lasting(self) -> bool {
        self.suggests_unknown_request() || matches!(self.0, 401..=403)
    }
}

impl fmt::Display for HttpStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "HTTP {}", self.0)
    }
}
