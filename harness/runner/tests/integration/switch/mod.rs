//! Integration tests of the switch: real sockets in real namespaces, for every rule that a link can have.
//!
//! Lower bounds on times are strict. Upper bounds are loose, because the machine may be busy.

mod cases;
mod connections;
mod net;
mod recorded;

/// Runs the body of a test in a sandbox, which only a process with one thread can enter.
fn sandboxed(body: impl FnOnce()) {
    ordeal_testing::need_namespaces();
    ordeal_testing::in_own_process(|| match crate::common::enter() {
        Ok(()) => body(),
        Err(code) => assert_eq!(code, std::process::ExitCode::SUCCESS),
    });
}
