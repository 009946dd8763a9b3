//! Reads how many tests have failed from a test runner's own total or report.
//!
//! The lines that name failed tests are not counted, because a runner may name a test several times, or not at all.

use super::output::plain_line;

/// How many tests have failed in a suite that has failed; `None` if no runner says so.
///
/// A command may run several runners, and some print a total for each program or module, so the totals are added up. If
/// they come to zero, the suite has failed over something that they do not cover.
pub(crate) fn failed_tests(output: &str) -> Option<usize> {
    let totals = output.lines().filter_map(|line| total(&plain_line(line)));
    let failed = totals.reduce(usize::saturating_add).or_else(|| in_go(output)).or_else(|| in_tap(output))?;
    if failed > 0 { Some(failed) } else { None }
}

/// The number of failed tests, if this line is a runner's total.
fn total(line: &str) -> Option<usize> {
    // Only ASCII, because Unicode counts the `ℹ` before Node's total as a letter.
    let words = Vec::from_iter(line.split(|c: char| !c.is_ascii_alphanumeric()).filter(|it| !it.is_empty()));
    let pairs = || words.windows(2);
    let before =
        |name: &str| pairs().find(|pair| pair[1] == name).and_then(|pair| number(pair[0])).unwrap_or(0);
    let after =
        |name: &str| pairs().find(|pair| pair[0] == name).and_then(|pair| number(pair[1])).unwrap_or(0);
    // Maven puts a level before each line.
    let unlevelled = match &words[..] {
        ["INFO" | "WARNING" | "ERROR", rest @ ..] => rest,
        all => all,
    };
    match *unlevelled {
        // pytest and unittest count a test twice if it fails and its teardown does too.
        _ if is_total_of_pytest(line) => Some(before("failed").max(before("error")).max(before("errors"))),
        ["FAILED", "failures", failures, ..] => Some(number(failures)?.max(after("errors"))),
        ["FAILED", "errors", errors, ..] => number(errors),
        // Surefire also prints such a line for each class, with its time.
        ["Tests", "run", _, "Failures", ..] if words.contains(&"elapsed") => None,
        // JUnit 4 and Surefire; PHPUnit.
        ["Tests", "run", _, "Failures", ..] | ["Tests", _, "Assertions", ..] => {
            Some(after("Failures").saturating_add(after("Errors")))
        }
        // JUnit 5; Gradle; RSpec.
        [failed, "tests", "failed"] if line.starts_with('[') => number(failed),
        [_, "test" | "tests", "completed", failed, "failed", ..]
        | [_, "example" | "examples", failed, "failure" | "failures", ..] => number(failed),
        // Jest and Vitest; Mocha.
        ["Tests", failed, "failed", ..] | [failed, "failing"] => number(failed),
        // Node, and tape.
        ["fail", failed] if line.starts_with(['#', 'ℹ']) => number(failed),
        // Cargo.
        ["test", "result", _, _, "passed", failed, "failed", ..] => number(failed),
        // .NET, before and since its terminal logger.
        ["Failed", "Failed", failed, "Passed", ..]
        | ["Test", "summary", "total", _, "failed", failed, ..] => number(failed),
        _ => None,
    }
}

fn number(word: &str) -> Option<usize> {
    word.parse().ok()
}

/// Whether a line is like `=== 1 failed, 2 passed in 0.12s ===`.
fn is_total_of_pytest(line: &str) -> bool {
    let Some((counts, time)) = line.trim_matches(['=', ' ']).split_once(" in ") else { return false };
    let is_count = |count: &str| count.split_once(' ').is_some_and(|(first, _)| number(first).is_some());
    counts.split(", ").all(is_count) && time.starts_with(|c: char| c.is_ascii_digit())
}

/// Go prints no total, but reports each failed test once, and its subtests under names with slashes.
fn in_go(output: &str) -> Option<usize> {
    let reports = output.lines().filter_map(|line| line.trim_start().strip_prefix("--- FAIL: "));
    let names = Vec::from_iter(reports.filter_map(|report| report.split(' ').next()));
    let is_parent = |name: &str| names.iter().any(|other| other.starts_with(&format!("{name}/")));
    match names.iter().filter(|name| !name.contains('/')).count() {
        0 => None,
        // Several subtests of one test may be its steps, or a whole suite.
        1 if names.iter().filter(|name| !is_parent(name)).nth(1).is_some() => None,
        tests => Some(tests),
    }
}

/// TAP has a plan, and one line for each test. Those of subtests are indented.
fn in_tap(output: &str) -> Option<usize> {
    output.lines().find_map(|line| number(line.strip_prefix("1..")?))?;
    Some(
        output
            .lines()
            .filter(|line| line.starts_with("not ok ") && !line.to_lowercase().contains("# todo"))
            .count(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_runner_says_that_two_tests_have_failed() {
        for output in [
            "FAILED [ 33%]\nFAILED [ 66%]\nFAILED t.py::a\nFAILED t.py::b\n=== 2 failed, 1 passed in 0.12s ===",
            "\u{1b}[31m2 failed\u{1b}[0m, 9 passed, 1 error in 65.12s (0:01:05)",
            "1 passed, 2 errors in 0.12s",
            "FAILED (failures=2, errors=1, skipped=7)",
            "FAILED (errors=2, expected failures=7)",
            "FAILURES!!!\nTests run: 20,  Failures: 2",
            "[ERROR] Tests run: 3, Failures: 1, Errors: 1, Skipped: 0, Time elapsed: 0.1 s <<< FAILURE! -- in A\n\
             [ERROR] Tests run: 9, Failures: 1, Errors: 1, Skipped: 0",
            "[         0 containers failed     ]\n[         2 tests failed          ]",
            "9 tests completed, 2 failed, 1 skipped",
            "● a\n● a\nTest Suites: 1 failed, 1 total\nTests:       2 failed, 7 passed, 9 total",
            " Test Files  1 failed (1)\n      Tests  2 failed | 7 passed (9)",
            "  7 passing (9ms)\n  2 failing",
            "not ok 1 - shop\n1..1\n# fail 2",
            "ℹ pass 7\nℹ fail 2",
            "test result: FAILED. 3 passed; 1 failed; 0 ignored\ntest result: FAILED. 0 passed; 1 failed; 0 ignored",
            "9 examples, 2 failures, 1 pending",
            "Tests: 9, Assertions: 12, Errors: 1, Failures: 1.",
            "Failed!  - Failed:     2, Passed:     7, Skipped:     0, Total:     9, Duration: 9 ms - A.dll",
            "Test summary: total: 9, failed: 2, succeeded: 7, skipped: 0, duration: 1.1s",
            "1..3\n    not ok 1 - step\nnot ok 1 - a\nnot ok 2 - b\nnot ok 3 - c # todo",
            "--- FAIL: TestA (0s)\n    --- FAIL: TestA/b (0s)\n        --- FAIL: TestA/b/c (0s)\n--- FAIL: TestD (0s)",
        ] {
            assert_eq!(failed_tests(output), Some(2), "{output}");
        }
    }

    #[test]
    fn a_test_of_go_counts_once_with_its_nested_subtests() {
        let output = "--- FAIL: TestA (0s)\n    --- FAIL: TestA/b (0s)\n        --- FAIL: TestA/b/c (0s)";
        assert_eq!(failed_tests(output), Some(1));
        assert_eq!(failed_tests(&format!("{output}\n    --- FAIL: TestA/d (0s)")), None);
    }

    #[test]
    fn without_a_total_of_failures_the_count_is_unknown() {
        for output in [
            "",
            "FAILED t.py::a\nFAILED t.py::b",
            "not ok yet",
            "12:00:01 worker: 3 failed in 2s",
            "9 passed in 0.12s\nSegmentation fault",
        ] {
            assert_eq!(failed_tests(output), None, "{output}");
        }
    }
}
