//! The tests of a suite, as the plugin in its runner reports them.

use std::fmt;

use serde::Serialize;

/// One execution of a test. Times count from the start of its repetition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TestSpan {
    pub file: String,
    /// It is unique in the suite, and begins with the file.
    pub name: String,
    /// When its fixtures began.
    pub began_ms: u64,
    /// When the test itself began.
    pub body_ms: u64,
    /// When its teardown ended.
    pub ended_ms: u64,
    pub has_failed: bool,
}

impl TestSpan {
    pub(crate) fn took_ms(&self) -> u64 {
        self.ended_ms.saturating_sub(self.began_ms)
    }

    pub(crate) fn overlaps(&self, other: &TestSpan) -> bool {
        self.began_ms < other.ended_ms && other.began_ms < self.ended_ms
    }

    /// The selections that contain it, the narrowest first.
    pub(crate) fn selections(&self) -> [Selection; 2] {
        [Some(self.name.clone()), None].map(|test| Selection { file: self.file.clone(), test })
    }
}

/// What is run in place of the whole suite. The plugins read it as JSON.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Selection {
    pub file: String,
    /// `None` stands for all tests of the file.
    pub test: Option<String>,
}

impl Selection {
    pub(crate) fn contains(&self, test: &TestSpan) -> bool {
        self.file == test.file && self.test.as_ref().is_none_or(|name| *name == test.name)
    }
}

impl fmt::Display for Selection {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.test.as_ref().unwrap_or(&self.file))
    }
}
