//! Recognises that trouble of this machine, such as a full disk, has stopped a campaign within the search.

use ordeal_engine::error::Error;

/// The pool ends its message with these words when it gives up on a case that the machine has spoiled.
pub(crate) const RETRY_PROMISE: &str = "the same command with the same --out then tries it again";

/// Whether the error promises the user a retry. The search must then stop too: a finished search retries nothing.
pub(crate) fn promises_retry(error: &Error) -> bool {
    error.with_causes().contains(RETRY_PROMISE)
}
