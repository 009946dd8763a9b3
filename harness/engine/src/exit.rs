//! The conclusion of a request, which is also the exit code of the process that has carried it out.

use std::process::ExitCode;

use ordeal_core::Verdict;

/// How `ordeal` ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Exit {
    /// The run is valid, or the command succeeded.
    Valid = 0,
    /// A violation was found.
    Violation = 1,
    /// The command line, a plan or a file is wrong.
    Usage = 2,
    /// Undecided: unknown or vacuous.
    Undecided = 3,
    /// The run could not be carried out: no sandbox, a full disk, a system that did not start.
    Harness = 4,
}

impl Exit {
    /// The exit code of a verdict; `expect_invalid` swaps success and violation.
    pub fn of(verdict: Verdict, expect_invalid: bool) -> Exit {
        match (verdict, expect_invalid) {
            (Verdict::Valid, false) | (Verdict::Invalid, true) => Exit::Valid,
            (Verdict::Invalid, false) | (Verdict::Valid, true) => Exit::Violation,
            (Verdict::Vacuous | Verdict::Unknown, _) => Exit::Undecided,
        }
    }

    /// The exit code of the same number.
    pub fn from_code(code: i32) -> Exit {
        [Exit::Valid, Exit::Violation, Exit::Usage, Exit::Undecided]
            .into_iter()
            .find(|exit| *exit as i32 == code)
            .unwrap_or(Exit::Harness)
    }
}

/// The result of a campaign that is only meant to be read.
#[derive(Clone, Debug)]
pub struct Conclusion {
    pub text: String,
    pub exit: Exit,
    /// What the runs have left out on purpose. The text has it too.
    pub left_out: Vec<String>,
}

impl Conclusion {
    pub(crate) fn new(text: String, exit: Exit) -> Conclusion {
        Conclusion { text, exit, left_out: Vec::new() }
    }

    /// Adds lines that qualify the result.
    pub(crate) fn noting(mut self, lines: &str) -> Conclusion {
        if !lines.is_empty() {
            self.text = format!("{}\n{lines}", self.text);
        }
        self
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        ExitCode::from(exit as u8)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn expecting_a_violation_swaps_only_success_and_violation() {
        for (verdict, plain, expecting) in [
            (Verdict::Valid, Exit::Valid, Exit::Violation),
            (Verdict::Invalid, Exit::Violation, Exit::Valid),
            (Verdict::Unknown, Exit::Undecided, Exit::Undecided),
            (Verdict::Vacuous, Exit::Undecided, Exit::Undecided),
        ] {
            assert_eq!(Exit::of(verdict, false), plain);
            assert_eq!(Exit::of(verdict, true), expecting);
        }
    }
}
