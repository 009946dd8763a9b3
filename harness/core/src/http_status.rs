//! The HTTP status in the error of an operation, which an [`Outcome`](crate::Outcome) and a history only hold as text.

use std::fmt;

const PREFIX: &str = "HTTP ";
/// How the error of a request begins of which no byte was sent.
pub const NOT_SENT: &str = "not sent: ";
/// How the error of a request begins whose connection ended without a whole response.
pub const CLOSED: &str = "no answer: ";
/// How the error of an operation that timed out begins.
pub const NO_ANSWER: &str = "no answer within";

/// The status with which an error begins if a server answered: `HTTP 404`. Only this type writes and reads that form.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HttpStatus(pub u16);

impl HttpStatus {
    /// The server says that it lacks the operation.
    pub const NOT_IMPLEMENTED: HttpStatus = HttpStatus(501);
    /// What to do about 401 and 403.
    pub const UNAUTHORIZED_REMEDY: &str = "to send credentials, set `headers` in the manifest";

    /// The status at the beginning of an error.
    pub fn of_error(error: &str) -> Option<Self> {
        error.strip_prefix(PREFIX)?.get(..3)?.parse().ok().map(HttpStatus)
    }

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
        write!(f, "{PREFIX}{}", self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_status_is_only_read_at_the_beginning() {
        assert_eq!(
            HttpStatus::of_error(&format!("{}, body cut off", HttpStatus(404))),
            Some(HttpStatus(404))
        );
        assert_eq!(HttpStatus::of_error("the proxy got HTTP 404"), None);
    }
}
