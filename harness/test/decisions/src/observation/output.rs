//! Finds in the output of a test runner which tests have failed, and why.

use std::collections::{BTreeMap, BTreeSet};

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

/// The lines without colours and indentation.
fn lines(output: &str) -> impl DoubleEndedIterator<Item = String> {
    let plain = |line: &str| {
        let mut parts = line.split("\u{1b}[");
        let first = parts.next().unwrap_or_default();
        let rest = parts.map(|part| part.split_once(char::is_alphabetic).map_or("", |(_, text)| text));
        String::from_iter([first].into_iter().chain(rest)).trim().chars().take(LINE_CHARS_MAX).collect()
    };
    output.lines().map(plain).filter(|line: &String| !line.is_empty())
}

/// Whether a line of [`excerpt`] names a failed test.
pub fn names_a_test(line: &str) -> bool {
    let is_summary = ["FAILED (", "✖ failing tests", "● Console"].iter().any(|start| line.starts_with(start));
    // .NET prints `Failed Name [3 ms]`, and PHPUnit `1) Class::name`.
    let is_dotnet = line.starts_with("Failed ") && line.ends_with("s]");
    let numbered = line.split_once(") ").filter(|(number, _)| number.parse::<u32>().is_ok());
    let is_qualified = line.split(' ').nth(1).is_some_and(|name| name.contains("::"));
    is_dotnet
        || (is_qualified && (numbered.is_some() || line.starts_with("ERROR ")))
        || (!is_summary && FAILED_TEST.iter().any(|start| line.starts_with(start)))
}

/// At least this many tests have failed. Runners name a test in several ways, and also name the groups that it is in.
pub(crate) fn failed_tests(output: &str) -> usize {
    let mut by_mark = BTreeMap::<_, BTreeSet<String>>::new();
    let mut counted = None;
    for line in lines(output) {
        // The totals of Mocha, and of Node's own runner.
        let total =
            line.strip_suffix(" failing").or_else(|| line.strip_prefix(['#', 'ℹ'])?.strip_prefix(" fail "));
        counted = total.and_then(|number| number.parse().ok()).or(counted);
        if names_a_test(&line) {
            let mark = line.chars().find(|c| !c.is_ascii_digit());
            let is_subtest = line.starts_with("--- FAIL") && line.contains('/');
            by_mark.entry((mark, is_subtest)).or_default().insert(line);
        }
    }
    counted.or(by_mark.values().map(BTreeSet::len).max()).unwrap_or(0)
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
    let is_reason = |line: &String| match has_marks {
        true => {
            line.starts_with("E  ")
                || (line.starts_with('>') && line.contains("assert "))
                || line.ends_with(": AssertionError")
        }
        false => REASON.iter().any(|sign| line.contains(sign)),
    };
    // Runners also quote the source code.
    let is_result = |line: &String| {
        !line.starts_with("assert")
            && !line.starts_with("at ")
            && !line.starts_with("self.")
            && !line.ends_with("Error:")
    };
    let reasons = lines(output).filter(is_reason).filter(is_result);
    let mut seen = BTreeSet::new();
    let found: Vec<String> =
        tests.chain(reasons).filter(|line| seen.insert(line.clone())).take(LINES_MAX).collect();
    if found.is_empty() { lines(output).rev().take(LINES_MAX / 2).collect() } else { found }
}

/// Whether these outputs have a failed test in common, or one of them names none.
pub(crate) fn is_same_failure(one: &str, other: &str) -> bool {
    let name = |line: String| {
        let line = line.trim_start_matches("not ok ").replacen(
            " - ",
            " (",
            usize::from(line.starts_with("FAILED ")),
        );
        // Durations, and the values of parameters, vary.
        line.split(" (")
            .next()
            .unwrap_or_default()
            .split('[')
            .next()
            .unwrap_or_default()
            .replace(char::is_numeric, "")
    };
    let [one, other] = [one, other]
        .map(|output| BTreeSet::from_iter(lines(output).filter(|line| names_a_test(line)).map(name)));
    one.is_empty() || other.is_empty() || !one.is_disjoint(&other)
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
    fn a_failed_test_counts_once() {
        for (output, expected) in [
            ("✕ sum (3 ms)\n● shop › sum\n● shop › sum", 1),
            ("--- FAIL: TestA (0s)\n--- FAIL: TestA/b (0s)", 1),
            ("not ok 1 - sum\nnot ok 1 - shop\n# fail 1", 1),
            ("FAILED t.py::a - x\nFAILED t.py::b - x\nERROR t.py::b - y", 2),
        ] {
            assert_eq!(failed_tests(output), expected, "{output}");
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
