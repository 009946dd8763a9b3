//! Tells a cluster about the test that owns it, for its report.

use std::cell::Cell;
use std::path::Path;
use std::sync::Once;
use std::{env, panic, thread};

use serde_json::{Value, json};

use crate::Control;

/// Even with every character escaped, a request stays short enough.
const MESSAGE_CHARS_MAX: usize = 16_000;

thread_local! {
    /// The message and the place of this thread's last panic.
    static PANIC: Cell<Option<(String, String)>> = const { Cell::new(None) };
}

/// Cargo keeps test programs in `deps`, and since version 1.100 in `build/PACKAGE/HASH/out`.
fn is_test_program(program: &Path) -> bool {
    let is_in = |up: usize, name: &str| program.ancestors().nth(up).is_some_and(|it| it.ends_with(name));
    is_in(1, "deps") || (is_in(1, "out") && is_in(4, "build"))
}

/// The request that names the test; `None` outside of one. A test program names a thread after its test.
fn request() -> Option<Value> {
    let is_path =
        |name: &&str| *name != "main" && name.chars().all(|c| c.is_alphanumeric() || "_:".contains(c));
    let thread = thread::current();
    let name = thread.name().filter(is_path)?;
    env::current_exe().ok().filter(|program| is_test_program(program))?;
    let command = ["cargo", "test", "--", "--include-ignored", "--exact", name];
    Some(
        json!({ "call": "test", "name": name, "command": command, "directory": env::var("CARGO_MANIFEST_DIR").ok() }),
    )
}

pub(crate) fn report_beginning(control: &Control) {
    static HOOK: Once = Once::new();
    let Some(request) = request().filter(|_| !thread::panicking()) else { return };
    // Only a hook sees the message before the cluster is dropped.
    HOOK.call_once(|| {
        let previous = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            let payload = info.payload();
            let message =
                payload.downcast_ref::<String>().map(String::as_str).or(payload.downcast_ref().copied());
            let message = message.unwrap_or("it panicked").chars().take(MESSAGE_CHARS_MAX).collect();
            let place = info.location().map(ToString::to_string).unwrap_or_default();
            let _ = PANIC.try_with(|last| last.set(Some((message, place))));
            previous(info);
        }));
    });
    send(control, request);
}

pub(crate) fn report_panic(control: &Control) {
    let Some(mut request) = request() else { return };
    request["outcome"] = "failed".into();
    if let Ok(Some((message, place))) = PANIC.try_with(Cell::take) {
        request["failure"] = message.lines().next().into();
        request["output"] = format!("panicked at {place}:\n{message}").into();
        // The test may have another cluster.
        PANIC.set(Some((message, place)));
    }
    send(control, request);
}

fn send(control: &Control, request: Value) {
    // An older Ordeal lacks this call, and the test does not depend on it.
    let _ = control.call::<Value>(request);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_test_program_is_recognised_in_both_layouts_of_cargo() {
        let programs = ["/t/debug/deps/a-1f", "/t/debug/build/a/1f/out/a-1f", "/t/debug/a", "/project/out/a"];
        assert_eq!(programs.map(|it| is_test_program(Path::new(it))), [true, true, false, false]);
    }
}
