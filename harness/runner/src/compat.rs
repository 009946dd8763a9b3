//! What earlier releases offered.

use std::panic::{RefUnwindSafe, UnwindSafe};

use crate::Progress;

// Its channel hides these traits, but the value in it is only ever replaced as a whole.
impl UnwindSafe for Progress {}
impl RefUnwindSafe for Progress {}
