//! Lets a client give each page of a read the whole timeout of an operation.

use std::cell::Cell;

thread_local! {
    static HAS_NEW_PAGE: Cell<bool> = const { Cell::new(false) };
}

/// A client calls this when it asks for a page.
pub fn begin_page() {
    HAS_NEW_PAGE.set(true);
}

/// Polls an operation, and says whether it has begun a page meanwhile.
pub fn watch_pages<T>(poll: impl FnOnce() -> T) -> (T, bool) {
    HAS_NEW_PAGE.set(false);
    (poll(), HAS_NEW_PAGE.take())
}
