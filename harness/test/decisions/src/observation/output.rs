//! Finds in the output of a test runner which tests have failed, and why.

use std::collections::BTreeSet;

/// How a line begins that names a failed test: pytest, unittest, Go, TAP, Node, Jest, Vitest, Cargo and RSpec.
const FAILED_TEST: &[&str] = &[
    "FAILED ",
    "FAIL: ",
    "ERROR: test",
    "--- FAIL: ",
    "not ok ",
    "✖ ",
    "✕ ",
    "× ",
    "● ",
    "---- ",
    "rspec ",
    "FAIL  ",
];
/// What a line has that says why.
const REASON: &[&str] =
    &["AssertionError", "assert", "Error:", "xpected", "Received", "actual:", "_test.go:", "panicked at"];
const LINES_MAX: usize = 8;
const LINE_CHARS_MAX: usize = 240;

/// The lines that are not empty, without colours and indentation.
fn lines(output: &str) -> impl DoubleEndedIterator<Item = String> {
    output.lines().map(plain_line).filter(|line| !line.is_empty())
}

fn plain_line(line: &str) -> String {
    let mut parts = line.split("\u{1b}[");
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        // An escape sequence ends with its first letter.
        if let Some((_, text)) = part.split_once(char::is_alphabetic) {
            plain.push_str(text);
        }
    }
    plain.trim().chars().take(LINE_CHARS_MAX).collect()
}

/// Whether a line of [`excerpt`] names a failed test.
pub fn names_a_test(line: &str) -> bool {
    let is_summary = ["FAILED (", "✖ failing tests", "● Console"].iter().any(|start| line.starts_with(start));
    let has_mark = !is_summary && FAILED_TEST.iter().any(|start| line.starts_with(start));
    // .NET prints `Failed Name [3 ms]`.
    let is_dotnet = line.starts_with("Failed ") && line.ends_with("s]");
    // PHPUnit prints `1) Class::name`, and pytest `ERROR file::name`.
    let is_numbered = line.split_once(") ").is_some_and(|(number, _)| number.parse::<u32>().is_ok());
    let is_qualified = line.split(' ').nth(1).is_some_and(|name| name.contains("::"));
    let lists_qualified_name = is_qualified && (is_numbered || line.starts_with("ERROR "));
    has_mark || is_dotnet || lists_qualified_name
}

/// Whether a timeout is among the reasons.
pub(crate) fn has_timeout(output: &str) -> bool {
    excerpt(output)
        .iter()
        .map(|line| line.to_lowercase())
        .any(|line| line.contains("timeout") || line.contains("timed out"))
}

/// Whether a test has compared values and found them to differ, instead of meeting an error.
pub(crate) fn has_failed_assertion(output: &str) -> bool {
    const SIGNS: [&str; 9] = [
        "assertion",
        "asserting",
        "e   assert ",
        "- assert ",
        "expected:",
        " expected ",
        "expect(received)",
        " want ",
        "assert.",
    ];
    lines(output)
        .map(|line| format!(" {}", line.to_lowercase()))
        .any(|line| SIGNS.iter().any(|sign| line.contains(sign)))
}

/// The lines that name failed tests, then those that give reasons. Without any, the last lines, the very last first.
pub fn excerpt(output: &str) -> Vec<String> {
    let tests = lines(output).filter(|line| names_a_test(line)).take(LINES_MAX / 2);
    // pytest marks its reasons, and quotes whole functions around them.
    let has_marks = lines(output).any(|line| line.starts_with("E  "));
    let is_reason = |line: &String| {
        if has_marks { is_reason_of_pytest(line) } else { REASON.iter().any(|sign| line.contains(sign)) }
    };
    let reasons = lines(output).filter(is_reason).filter(|line| !is_source_or_trace(line));
    let mut seen = BTreeSet::new();
    let found: Vec<String> =
        tests.chain(reasons).filter(|line| seen.insert(line.clone())).take(LINES_MAX).collect();
    if found.is_empty() { lines(output).rev().take(LINES_MAX / 2).collect() } else { found }
}

fn is_reason_of_pytest(line: &str) -> bool {
    let is_failed_assertion = line.starts_with('>') && line.contains("assert ");
    line.starts_with("E  ") || is_failed_assertion || line.ends_with(": AssertionError")
}

/// Runners also quote the source code and the stack, which have the words of a reason but give none.
fn is_source_or_trace(line: &str) -> bool {
    ["assert", "at ", "self."].iter().any(|start| line.starts_with(start)) || line.ends_with("Error:")
}

/// Whether these outputs have a failed test in common, or one of them names none.
pub(crate) fn is_same_failure(one: &str, other: &str) -> bool {
    let [one, other] = [one, other].map(failed_test_names);
    one.is_empty() || other.is_empty() || !one.is_disjoint(&other)
}

pub(crate) fn failed_test_names(output: &str) -> BTreeSet<String> {
    lines(output).filter(|line| names_a_test(line)).map(|line| test_name(&line)).collect()
}

/// What stays the same of a line that names a failed test. Reasons, durations, numbers and parameters vary.
fn test_name(line: &str) -> String {
    fn before<'a>(text: &'a str, separator: &str) -> &'a str {
        text.split_once(separator).map_or(text, |(before, _)| before)
    }
    let mut name = line.trim_start_matches("not ok ");
    if line.starts_with("FAILED ") {
        name = before(name, " - ");
    }
    before(before(name, " ("), "[").replace(char::is_numeric, "")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_failed_test_comes_first_and_then_its_reason() {
        for (output, expected) in [
            (
                "    :param assert_host:\n    assert a\nE   assert 2 == 1\nFAILED t.py::sum - assert 2\n1 failed",
                "FAILED t.py::sum - assert 2|E   assert 2 == 1",
            ),
            (
                "--- FAIL: TestSum (0.01s)\n    a_test.go:9: got 2\nFAIL",
                "--- FAIL: TestSum (0.01s)|a_test.go:9: got 2",
            ),
            ("\u{1b}[31m✖ sum (3ms)\u{1b}[39m\n✖ failing tests:\n  actual: 2", "✖ sum (3ms)|actual: 2"),
            (" FAIL  a.ts > sum\nError: \nError: reset", "FAIL  a.ts > sum|Error: reset"),
            ("starting\nthe sum is 2", "the sum is 2|starting"),
        ] {
            assert_eq!(excerpt(output).join("|"), expected);
        }
    }

    #[test]
    fn a_failure_is_the_same_if_the_test_is() {
        assert!(is_same_failure(
            "FAILED t.py::sum - assert 2",
            "FAILED t.py::a\nFAILED t.py::sum - KeyError"
        ));
        assert!(is_same_failure("--- FAIL: TestSum (0.01s)", "--- FAIL: TestSum (2.50s)"));
        let phpunit = |id| format!("1) WordTest::testWord\nFailed asserting that '{id}' contains x");
        assert!(is_same_failure(&phpunit("ab"), &phpunit("cd")));
        assert!(!is_same_failure("Failed Shop.Sum [3 ms]", "Failed Shop.Product [3 ms]"));
        assert!(is_same_failure("no luck", "bad luck"));
        assert!(!is_same_failure("not ok 1 - sum", "not ok 2 - product"));
    }
}
