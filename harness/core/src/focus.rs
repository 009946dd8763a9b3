//! Lets the runner ask any generator for operations on particular keys, without a change of the released `Ask`.

use std::cell::Cell;

/// The keys that a generator should prefer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Focus {
    /// It has the choice.
    AnyKey,
    /// The same few for all operations.
    FewKeys,
    /// That of its previous operation.
    SameKey,
}

thread_local! {
    static FOCUS: Cell<Focus> = const { Cell::new(Focus::AnyKey) };
}

impl Focus {
    /// Calls a generator, for which this is meanwhile the [current](Focus::current) focus.
    pub fn during<T>(self, ask: impl FnOnce() -> T) -> T {
        let before = FOCUS.replace(self);
        let answer = ask();
        FOCUS.set(before);
        answer
    }

    /// That of the operation that is being drawn.
    pub fn current() -> Self {
        FOCUS.get()
    }
}
