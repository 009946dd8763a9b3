//! Finds the exceptions of several languages in what a node printed, each as the one line that names its cause.

use ordeal_core::Anomaly;
use ordeal_core::text::cut;

use crate::node_logs::Printed;

/// The most characters of such a line.
const CHARS: usize = 500;
/// The line with which Python begins a stack, whether or not the exception was handled.
const TRACEBACK: &str = "Traceback (most recent call last):";
/// How many lines a program may print after the exception that ends it, not counting its stack.
const LAST_WORDS: usize = 3;
/// How many lines its own message may have.
const MESSAGE_LINES: usize = 20;
/// How long before the last output of a node such an exception may have been printed.
const LAST_NS: u64 = 2_000_000_000;

/// The last exception that ended a thread or a task. Only the runtime's own report counts, or that of a handler for
/// uncaught exceptions: a program that logs a stack has handled it.
pub(crate) fn ended_thread(printed: &[Printed]) -> Option<String> {
    printed.iter().rev().find_map(|Printed { text, .. }| {
        let lines: Vec<&str> = text.lines().collect();
        (0..lines.len()).rev().find_map(|at| thread_report(&lines[at..])).or_else(|| first_panic(text))
    })
}

/// The exception or panic with which a process ended.
pub(crate) fn ended_process(printed: &[Printed]) -> Option<String> {
    let last_ns = with_text(printed).map(|stream| stream.last_ns).max()?;
    let panic = printed.iter().rev().find_map(|stream| first_panic(&stream.text));
    let mut recent = with_text(printed).rev().filter(|stream| last_ns - stream.last_ns <= LAST_NS);
    panic.or_else(|| recent.find_map(|stream| final_exception(&stream.text)))
}

/// The line that was printed last; of two at the same time, that on standard error.
pub(crate) fn last_line(printed: &[Printed]) -> Option<String> {
    let last = with_text(printed).max_by_key(|stream| stream.last_ns)?;
    last.text.trim_end().lines().next_back().map(shortened)
}

/// The line of an anomaly of [`ordeal_checkers::panics_in_log`], for Rust with the message from the next one.
pub(crate) fn of_panic(panic: &Anomaly) -> String {
    let mut lines = panic.log.iter().flat_map(|log| &log.lines).map(|line| line.trim());
    let first = lines.next().unwrap_or_default();
    let second = lines.next().unwrap_or_default();
    match first.find("panicked at ").map(|at| &first[at..]) {
        Some(place) if place.ends_with(':') => shortened(&format!("{place} {second}")),
        place => shortened(place.unwrap_or(first)),
    }
}

fn with_text(printed: &[Printed]) -> impl DoubleEndedIterator<Item = &Printed> {
    printed.iter().filter(|stream| !stream.text.trim().is_empty())
}

fn shortened(line: &str) -> String {
    cut(line.trim(), CHARS).into_owned()
}

/// Later panics often follow from the first.
fn first_panic(text: &str) -> Option<String> {
    ordeal_checkers::panics_in_log("", text).first().map(of_panic)
}

/// The exception, if these lines begin with the report of one that ended a thread.
fn thread_report(lines: &[&str]) -> Option<String> {
    /// Python's `threading`, `_thread` and `multiprocessing`. A stack follows.
    const PYTHON: [&str; 4] = [
        "Exception in thread ",
        "Exception ignored in thread started by",
        "Unhandled exception in thread started by",
        "Process ",
    ];
    /// The exception follows, on this line or the next.
    const OTHERS: [&str; 7] = [
        // Handlers of Kafka, Elasticsearch, Cassandra and others on the JVM.
        "Uncaught exception in thread",
        "uncaught exception in thread",
        "Exception in thread Thread[",
        // Ruby, Perl, OCaml and Crystal.
        "terminated with exception (report_on_exception is true)",
        " terminated abnormally: ",
        " killed on uncaught exception ",
        "Unhandled exception in spawn",
    ];
    let (line, next) = (lines[0].trim_end(), lines.get(1).copied().unwrap_or_default());
    // The JVM itself.
    if let Some(rest) = line.strip_prefix("Exception in thread \"") {
        let exception = rest.split_once("\" ").map_or(next, |(_, exception)| exception);
        return Some(shortened(exception));
    }
    let is_python = match line.strip_prefix("Process ") {
        Some(name) => name.ends_with(':') && !name.contains(' '),
        None => PYTHON.iter().any(|words| line.starts_with(words)),
    };
    // With asyncio, a line about the task comes first. Other threads may print in between.
    let is_task = line.ends_with("Task exception was never retrieved");
    let stack = lines.iter().take(4).position(|line| line.ends_with(TRACEBACK));
    if let Some(stack) = stack.filter(|_| is_python || is_task) {
        return Some(python_exception(&lines[stack..]).map_or_else(|| shortened(line), shortened));
    }
    let words = OTHERS.iter().find(|words| line.contains(*words))?;
    if words.starts_with(' ') && !line.starts_with("Thread ") {
        return None;
    }
    let is_next = line.ends_with(':') || lines.get(2).is_some_and(|line| is_frame(line)) && !is_frame(next);
    Some(shortened(if is_next && !next.is_empty() { next } else { line }))
}

/// The exception at the end of a stack of Python, and of those that are chained to it.
fn python_exception<'l>(mut lines: &[&'l str]) -> Option<&'l str> {
    const CHAINED: [&str; 2] =
        ["During handling of the above exception", "The above exception was the direct"];
    loop {
        let end = 1 + lines.iter().skip(1).position(|line| !line.starts_with(' '))?;
        match lines.get(end + 2) {
            Some(line) if CHAINED.iter().any(|words| line.starts_with(words)) => {
                lines = lines.get(end + 4..)?;
            }
            _ => return Some(lines[end]),
        }
    }
}

/// Whether this is a line of a stack of the JVM, JavaScript, .NET or Ruby.
fn is_frame(line: &str) -> bool {
    line.starts_with([' ', '\t']) && ["at ", "from "].iter().any(|word| line.trim_start().starts_with(word))
}

/// The exception with which this text ends.
fn final_exception(text: &str) -> Option<String> {
    let lines: Vec<&str> = text.lines().collect();
    let is_unindented = |at: &usize| lines[*at].starts_with(|c: char| !c.is_whitespace());
    // A long message may end with a link to help.
    let is_explained = text.trim_end().lines().next_back().is_some_and(|line| line.contains("https://"));
    let most = if is_explained { MESSAGE_LINES } else { LAST_WORDS + 2 };
    (0..lines.len()).rev().filter(is_unindented).take(most).find_map(|at| {
        let rest = &lines[at..];
        if rest[0].ends_with(TRACEBACK) {
            return python_exception(rest).map(shortened);
        }
        // Node.js adds a second stack to an error that was an event.
        let has_stack =
            rest.get(1).is_some_and(|next| is_frame(next)) && !rest[0].starts_with("Emitted 'error' event");
        thread_report(rest).or_else(|| has_stack.then(|| shortened(rest[0])))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const STACK: &str = "Traceback (most recent call last):\n  File \"a.py\", line 1, in f\n    x.y\n";

    fn streams(stdout: (&str, u64), stderr: (&str, u64)) -> [Printed; 2] {
        [stdout, stderr].map(|(text, s)| Printed { text: text.to_owned(), last_ns: s * 1_000_000_000 })
    }

    #[test]
    fn exceptions_that_ended_a_thread_are_found() {
        let chained = "\n\nDuring handling of the above exception, another exception occurred:\n\n";
        let ruby = "#<Thread:0x01 a.rb:1 run> terminated with exception (report_on_exception is true):";
        for (text, expected) in [
            (format!("Exception in thread Thread-1 (run):\n{STACK}KeyError: 1"), "KeyError: 1"),
            (format!("Exception in thread a:\n{STACK}KeyError: 1{chained}{STACK}OSError: 2"), "OSError: 2"),
            (format!("Exception ignored in thread started by: <function f>\n{STACK}a.B"), "a.B"),
            (format!("Process Worker-1:\n{STACK}KeyError: 1"), "KeyError: 1"),
            (format!("ERROR:asyncio:Task exception was never retrieved\nfuture: <Task>\n{STACK}a.B"), "a.B"),
            (
                "Exception in thread \"a b\" java.lang.Error: x\n\tat A.run(A.java:1)".into(),
                "java.lang.Error: x",
            ),
            (
                "[1] ERROR Uncaught exception in thread 'a': (K)\nb.C: x\n\tat A.run(A.java:1)".into(),
                "b.C: x",
            ),
            (format!("{ruby}\na.rb:1:in 'f': x (RuntimeError)"), "a.rb:1:in 'f': x (RuntimeError)"),
            ("Thread 1 terminated abnormally: x".into(), "Thread 1 terminated abnormally: x"),
            ("thread 'a' panicked at src/a.rs:1:2:\nx".into(), "panicked at src/a.rs:1:2: x"),
        ] {
            let text = format!("started\n{text}\nstill here\n");
            assert_eq!(ended_thread(&streams(("", 0), (&text, 0))).as_deref(), Some(expected), "{text}");
            assert_eq!(ended_thread(&streams((&text, 0), ("", 0))).as_deref(), Some(expected), "{text}");
        }
    }

    #[test]
    fn the_error_of_an_event_of_node_js_is_its_first_stack() {
        let text =
            "Error: closed\n    at a\nEmitted 'error' event on Socket instance at:\n    at b\n\nNode.js v20";
        assert_eq!(final_exception(text).as_deref(), Some("Error: closed"));
    }

    #[test]
    fn a_handled_exception_ended_no_thread() {
        for text in [
            format!("{STACK}KeyError: 1"),
            format!("ERROR:root:Exception in thread a:\n{STACK}KeyError: 1"),
            format!("Exception occurred during processing of request from ('a', 1)\n{STACK}OSError"),
            format!("Exception ignored in: <function A.__del__>\n{STACK}OSError"),
            format!("Process the next request:\n{STACK}OSError"),
            "WARN retrying\njava.io.IOException: x\n\tat A.run(A.java:1)".into(),
            "the session terminated abnormally: reset".into(),
            "Exception in thread a: retrying".into(),
        ] {
            assert_eq!(ended_thread(&streams(("", 0), (&text, 0))), None, "{text}");
        }
    }

    #[test]
    fn the_cause_of_an_exit_is_its_exception_or_the_last_line() {
        let python = format!("{STACK}struct.error: short\n");
        let handled = format!("{python}a\nb\nc\nd\nFATAL: e\n");
        let java = "Exception in thread \"main\" a.B\n\tat A\nCaused by: c.D: x\n\tat C\n\t... 1 more\n";
        for (stdout, stderr, expected) in [
            (("bye\n", 9), (&*python, 9), "struct.error: short"),
            (("FATAL: e\n", 9), (&python, 1), "FATAL: e"),
            (("", 0), (&handled, 9), "FATAL: e"),
            (("", 0), (java, 9), "Caused by: c.D: x"),
            (("", 0), ("a.js:1\n^\n\nError: x\n    at f (a.js:1)\n\nNode.js v20\n", 9), "Error: x"),
            (("", 0), ("panic: x\n\ngoroutine 1 [running]:\nmain.f()\n", 9), "panic: x"),
            (("FATAL: e\n\n", 9), ("a warning\n", 8), "FATAL: e"),
            (("output\n", 9), ("error\n", 9), "error"),
        ] {
            let printed = streams(stdout, stderr);
            assert_eq!(ended_process(&printed).or_else(|| last_line(&printed)).as_deref(), Some(expected));
        }
    }
}
