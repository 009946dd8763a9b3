//! The conclusion of a request, which is also the exit code of the process that has executed it.

use std::process::ExitCode;

use ordeal_core::Verdict;
use ordeal_report::{
    CampaignPage, Case, Style, campaign_markdown, campaign_text, junit_with_skipped, plain, wrapped,
};

use crate::quote::code_block;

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

    pub fn verdict(self) -> Verdict {
        match self {
            Exit::Valid => Verdict::Valid,
            Exit::Violation => Verdict::Invalid,
            _ => Verdict::Unknown,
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
    pub body: Body,
    /// The result in a sentence.
    pub headline: String,
    pub exit: Exit,
    /// What was left out on purpose. The text has it too.
    pub left_out: Vec<String>,
    /// Without any, the whole is one test.
    pub tests: Vec<Case>,
}

/// What a conclusion says.
#[derive(Clone, Debug)]
pub enum Body {
    /// A verdict on the system that was tested.
    Verdict(Box<CampaignPage>),
    /// Any other result, such as a table or a smaller plan.
    Text(String),
}

impl Conclusion {
    pub fn new(text: String, exit: Exit) -> Conclusion {
        let headline = text.lines().next().unwrap_or_default().to_owned();
        Conclusion { body: Body::Text(text), headline, exit, left_out: Vec::new(), tests: Vec::new() }
    }

    /// As lines that are safe to print.
    pub fn text(&self, style: Style) -> String {
        match &self.body {
            Body::Verdict(page) => campaign_text(page, style),
            Body::Text(text) => wrapped(&plain(text), style),
        }
    }

    /// As a part of a Markdown page about this command.
    pub fn markdown(&self, command: &str) -> String {
        match &self.body {
            Body::Verdict(page) => campaign_markdown(command, page),
            Body::Text(text) => format!("## {command}\n\n{}", code_block(&plain(text))),
        }
    }

    /// As a JUnit file with this name, which agrees with the exit code.
    pub fn junit(&self, name: &str) -> String {
        let verdict = self.exit.verdict();
        let mut tests = self.tests.clone();
        if tests.iter().all(|test| test.verdict != verdict) {
            let summary = self.headline.clone();
            tests.push(Case {
                name: name.to_owned(),
                verdict,
                summary,
                details: self.text(Style::default()),
            });
        }
        let rules = match &self.body {
            Body::Verdict(page) => page.rules.rules.as_slice(),
            Body::Text(_) => &[],
        };
        junit_with_skipped(name, None, &tests, &self.left_out, rules)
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
