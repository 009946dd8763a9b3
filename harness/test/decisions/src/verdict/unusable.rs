//! Says why a suite cannot be used, and what to change. It must pass twice without faults, and send requests.

use ordeal_core::suite::{Purpose, Repetition};

use super::history::SuiteHistory;
use super::wording::headline;

/// The exit code of a shell that cannot find a command.
const NOT_FOUND: i32 = 127;

impl SuiteHistory {
    pub(super) fn describe_unusable(&self) -> String {
        if let Some(setup) = self.with_purpose(Purpose::Setup).find(|setup| !setup.has_passed()) {
            return format!("the command of `--setup` failed on a fresh stack. {}", quote_output(setup));
        }
        let check_place = match &self.settings.suite_in {
            Some(service) => format!("see that the image of {service} has what the tests need"),
            None => "name with `--in` the service in which it must run".to_owned(),
        };
        match Vec::from_iter(self.with_purpose(Purpose::Baseline))[..] {
            [first, ..] if first.exit_code == Some(NOT_FOUND) => format!(
                "a program was not found: install it, correct the command, or {check_place}. {}",
                quote_output(first)
            ),
            [first, ..] if !first.has_passed() && first.requests == 0 => format!(
                "it fails without any fault, before it reaches a service: correct the command, or {check_place}. {}",
                quote_output(first)
            ),
            [first, ..] if !first.has_passed() => format!(
                "it fails without any fault: make it pass first, such as in `ordeal up`; `--setup` runs migrations. {}",
                quote_output(first)
            ),
            [] | [_] => "the run ended before the suite had passed twice".to_owned(),
            [_, second, ..] if !second.has_passed() => format!(
                "it passes once, but fails the second time on the same stack: let the tests use new names, or, if they need \
                 an empty database, begin their command with one that empties it, as in `./reset && pytest`. `--setup` \
                 cannot do that, because it runs only once on each stack. {}",
                quote_output(second)
            ),
            [first, second, ..] if first.requests == 0 && second.requests == 0 => format!(
                "it sent no request: see in {} whether it has found and run any test (Go needs `-count=1`), and let the \
                 tests use a service's name, or `localhost` and a published port",
                second.output
            ),
            [_, second, ..] => format!(
                "it sent no request the second time: turn off the cache of its results (`go test -count=1`). Its output \
                 is in {}",
                second.output
            ),
        }
    }
}

fn quote_output(failed: &Repetition) -> String {
    let lines = if failed.failure.is_empty() { headline(failed) } else { failed.failure.join(" | ") };
    format!("Its output is in {}: {lines}", failed.output)
}
