//! What came of the faults at calls that show no violation.

use ordeal_core::Verdict;
use ordeal_core::internal::suite::CallResult;

use super::Course;

/// Ordeal cannot tell a client that reconnects from the new client of the next test.
const OWN_CONNECTIONS: &str =
    "if each test opens its own connections, a client that never reconnects passes too";

impl Course {
    /// Each fault at a call that failed the suite without showing anything, with the reason.
    pub(super) fn not_judged(&self) -> impl Iterator<Item = String> {
        self.call_results.iter().filter_map(|(number, result)| {
            let CallResult::NotJudged { why } = result else { return None };
            let it = self.get(*number)?;
            Some(format!("{} (not judged: {why}; {})", it.fault_words()?, it.output))
        })
    }

    pub(super) fn notes(&self, verdict: Verdict) -> Vec<String> {
        let without_timeout = self.call_results.iter().filter_map(|(number, result)| {
            let CallResult::NoTimeout { waited_ms } = result else { return None };
            Some((self.get(*number)?.faults.first()?.placement.at_call()?.0, waited_ms / 1_000))
        });
        let notes = without_timeout.map(|(point, seconds)| {
            format!("{point} has no timeout of {seconds} s or less: its request hangs with it")
        });
        let mut notes = Vec::from_iter(notes);
        match verdict {
            Verdict::Invalid => notes.extend(self.unproven()),
            Verdict::Valid if self.is_blind => notes.push(OWN_CONNECTIONS.to_owned()),
            _ => {}
        }
        notes
    }
}
