//! Attempts on a lock that another client held: only they can show that it admits two holders.

use ordeal_core::{ErrorKind, Event, EventKind, HttpStatus, Operation};

/// Whether an acquisition was granted or refused, as far as its error tells. An outage refuses nothing.
pub(crate) fn is_decided(acquire: &Operation<'_>) -> bool {
    let error = acquire.complete.map_or(ErrorKind::Other, Event::error_kind);
    let is_outage = error == ErrorKind::NotSent
        || error.is_client_error()
        || error.status().is_some_and(|HttpStatus(status)| status >= 500);
    acquire.kind() != EventKind::Info && !is_outage
}

/// A period in which a client held a lock, or tried to get it.
#[derive(Clone, Copy)]
pub(crate) struct Period {
    pub(crate) process: u64,
    pub(crate) from: u64,
    pub(crate) to: u64,
}

/// The number of attempts that overlap the latest holding of another client. `holdings` are sorted by begin time.
pub(crate) fn contested(holdings: &[Period], attempts: impl Iterator<Item = Period>) -> usize {
    let is_contested = |attempt: &Period| {
        let begun = &holdings[..holdings.partition_point(|holding| holding.from < attempt.to)];
        begun.last().is_some_and(|holding| holding.process != attempt.process && attempt.from < holding.to)
    };
    attempts.filter(is_contested).count()
}

#[cfg(test)]
mod tests {
    use ordeal_core::History;
    use serde_json::json;

    use super::*;

    #[test]
    fn an_outage_is_no_refusal() {
        for (kind, error, expected) in [
            ("ok", None, true),
            ("fail", None, true),
            ("fail", Some("HTTP 409 held"), true),
            ("fail", Some("HTTP 503 no leader"), false),
            ("fail", Some("not sent: Connection refused"), false),
            ("info", None, false),
        ] {
            let events = json!([
                {"index": 0, "time": 0, "process": 0, "type": "invoke", "f": "acquire", "value": null},
                {"index": 1, "time": 1, "process": 0, "type": kind, "f": "acquire", "value": null, "error": error},
            ]);
            let history = History { events: serde_json::from_value(events).unwrap(), truncated: None };
            assert_eq!(is_decided(&history.operations().unwrap()[0]), expected, "{kind} {error:?}");
        }
    }
}
