//! The form of an operation's error in a history and in the answer of a client: one string, which begins with its kind.

use std::fmt::Display;

use crate::{ErrorKind, Event, HttpStatus, OpError};

/// Each prefix with what separates it from the rest. The first that matches counts.
const PREFIXES: [(ErrorKind, &str, &str); 7] = [
    (ErrorKind::NotSent, "not sent: ", ""),
    (ErrorKind::Closed, "no answer: ", ""),
    (ErrorKind::Timeout, "no answer within", " "),
    (ErrorKind::InvalidResponse, "client error: invalid response", " "),
    (ErrorKind::EndlessList, "client error: the list does not end", " "),
    (ErrorKind::Client, "client error", ": "),
    (ErrorKind::ClientExited, "client exited", ": "),
];
/// How the text of an [`ErrorKind::PlainConflict`] ends.
const PLAIN: &str = " (without `definite`)";

impl ErrorKind {
    /// Reads the kind of a stored error.
    pub fn of(text: &str) -> Self {
        match text.strip_prefix("HTTP ").and_then(|rest| rest.get(..3)?.parse().ok()) {
            Some(409) if text.ends_with(PLAIN) => ErrorKind::PlainConflict,
            Some(status) => ErrorKind::Status(HttpStatus(status)),
            None => PREFIXES.iter().find(|it| text.starts_with(it.1)).map_or(ErrorKind::Other, |it| it.0),
        }
    }
}

impl Event {
    /// The kind of its error; [`ErrorKind::Other`] if it has none.
    pub fn error_kind(&self) -> ErrorKind {
        self.error.as_deref().map_or(ErrorKind::Other, ErrorKind::of)
    }
}

impl OpError {
    /// An error whose text has its kind, and then `rest`.
    pub fn new(kind: ErrorKind, rest: impl Display) -> Self {
        let mut text = match (kind.status(), PREFIXES.iter().find(|it| it.0 == kind)) {
            (Some(status), _) => format!("{status} {rest}").trim_end().to_owned(),
            (None, Some((_, prefix, separator))) => format!("{prefix}{separator}{rest}"),
            (None, None) => rest.to_string(),
        };
        if kind == ErrorKind::PlainConflict {
            text += PLAIN;
        }
        OpError { kind, text }
    }
}

impl From<String> for OpError {
    fn from(text: String) -> Self {
        OpError { kind: ErrorKind::of(&text), text }
    }
}

impl From<&str> for OpError {
    fn from(text: &str) -> Self {
        text.to_owned().into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_is_read_as_it_was_written() {
        let others = [ErrorKind::Status(HttpStatus(409)), ErrorKind::PlainConflict, ErrorKind::Other];
        for kind in PREFIXES.map(|it| it.0).into_iter().chain(others) {
            assert_eq!(ErrorKind::of(&OpError::new(kind, "why").text), kind);
        }
    }

    #[test]
    fn a_status_is_only_read_at_the_beginning() {
        assert_eq!(ErrorKind::of("HTTP 404, body cut off").status(), Some(HttpStatus(404)));
        assert_eq!(ErrorKind::of("the proxy got HTTP 404"), ErrorKind::Other);
    }
}
