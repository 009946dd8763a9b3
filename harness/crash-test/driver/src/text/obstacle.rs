//! Why no crash can be tried, and what to change.

use ordeal_crash_test_decisions::SubjectKind;

use crate::protocol::recording::Paths;
use crate::request::Commands;

/// The recording has no calls. `outside`: what the load has changed outside the data.
pub(crate) fn without_calls(subject: SubjectKind, outside: &Paths) -> String {
    let place = match subject {
        SubjectKind::Commands => "the working directory of --load",
        SubjectKind::Target => "the nodes' data directories",
    };
    let remedy = if outside.is_empty() {
        "Let the program keep its data there"
    } else {
        "Name the directory of its files with --data"
    };
    format!("no file has changed in {place}, so there is no crash to try. {remedy}.")
}

/// The state after none or after all of the calls does not pass. `commands` is `None` for a target.
pub(crate) fn of_control(commands: Option<&Commands>, calls: usize) -> &'static str {
    match (commands, calls) {
        (Some(commands), _) if commands.loads_again => {
            "--check fails without any crash, after --load has run again. Let it accept the data and the lines of two \
             loads, or leave out --load-again."
        }
        (Some(_), 0) => {
            "--check fails without any crash, before --load has begun. Let it accept that state, or create what it \
             needs with --setup."
        }
        (Some(_), _) => {
            "--check fails without any crash, after the whole of --load. Make it pass there first."
        }
        (None, 0) => "the system does not pass its first start, without any crash.",
        (None, _) => {
            "the system does not pass a restart after the whole run, without any crash. All that it needs must be in \
             its data directories, and survive a stop: test that with `ordeal run --faults 'kill(all, SIGTERM)'`."
        }
    }
}
