//! The latest writes that the system has not decided, and whose keys it has not written since.

use std::collections::VecDeque;

use ordeal_core::{ErrorKind, HttpStatus, Op};

/// The most writes that are kept. Those of a key that is stuck recur, so they are among the latest.
const KEPT_MAX: usize = 32;

#[derive(Default)]
pub(crate) struct Unanswered(VecDeque<Op>);

/// Whether a write with this error was neither made nor refused for a reason in the data. `is_definite`: it has
/// certainly had no effect.
pub(crate) fn is_unanswered(error: ErrorKind, is_definite: bool) -> bool {
    match error.status() {
        Some(HttpStatus(status)) => status == 429 || status >= 500,
        None => !is_definite && !error.is_client_error(),
    }
}

impl Unanswered {
    pub(super) fn add(&mut self, write: &Op) {
        self.clear_key(write);
        if self.0.len() == KEPT_MAX {
            self.0.pop_front();
        }
        self.0.push_back(write.clone());
    }

    /// Forgets the writes of this function and key. A write without a key only stands for itself.
    pub(super) fn clear_key(&mut self, write: &Op) {
        let is_alike = |kept: &Op| kept.f == write.f && kept.key == write.key;
        self.0.retain(|kept| !is_alike(kept) || (write.key.is_none() && kept.value != write.value));
    }

    pub(crate) fn take(&mut self) -> VecDeque<Op> {
        std::mem::take(&mut self.0)
    }
}
