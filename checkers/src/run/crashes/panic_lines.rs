//! Recognises the line of a log with which a panic begins.

/// Whether a line reports that a process, or a thread of it, crashed.
pub(super) fn is_panic(line: &str) -> bool {
    // Go's runtime prints these in the first column; elsewhere the same words are ordinary prose.
    let go = line.starts_with("panic: ")
        || line.starts_with("fatal error: ")
        || (line.starts_with("goroutine ") && line.trim_end().ends_with("[running]:"));
    let c = line.contains("SIGSEGV") || line.contains("assertion failed") || line.contains("Assertion `");
    go || c || is_rust_panic(line)
}

/// `thread 'main' panicked at …`, with or without the thread's number; or, from a program's own hook, `panicked at`
/// and a place in the source.
pub(super) fn is_rust_panic(line: &str) -> bool {
    let Some((before, after)) = line.split_once("panicked at") else { return false };
    let mut places = after.split(".rs:").skip(1);
    before.contains("thread '") || places.any(|rest| rest.starts_with(|c: char| c.is_ascii_digit()))
}
