//! Prints the steps of a rehearsal, and its advice.

use std::cell::Cell;

use ordeal_commands::rehearsal::{Advice, Rehearsal, Report, StepResult, logs};
use ordeal_core::{Plan, Workload};
use ordeal_planner::Resolved;
use ordeal_runner::LiveCluster;

use crate::exit::{print, print_wrapped};
use crate::terminal::{eprint, style, warn};

/// What has come of a rehearsal.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Rehearsed {
    Skipped,
    Recovered,
    Warned,
}

/// Nothing that happens here changes the exit code, not even a failure of the harness.
pub(super) async fn rehearse(
    cluster: &LiveCluster,
    resolved: &Resolved,
    workload: &dyn Workload,
    plan: &Plan,
) -> Rehearsed {
    let Some(parser) = &resolved.on_request else { return Rehearsed::Skipped };
    let has_begun = Cell::new(false);
    let report = |report: Report<'_>| match report {
        Report::Begun(step) => {
            has_begun.set(true);
            eprint(&format!("ordeal: rehearsing: {step}"));
        }
        Report::Ended { step, result, seen } => {
            let mark = match result {
                StepResult::Recovered => "ok  ",
                StepResult::Noted => "note",
                StepResult::Failed => "WARN",
            };
            print_wrapped(&format!(
                "  {mark} {step}: {}\n",
                ordeal_os::secrets::mask(&seen.replace('\n', r"\n"))
            ));
        }
        Report::Logs(node) => print_wrapped(&logs::quoted(cluster, node)),
    };
    let advice = match (Rehearsal { cluster, resolved, parser, workload, plan, report: &report }).run().await
    {
        Ok(advice) => advice,
        Err(error) => {
            warn(&format!("ordeal: the rehearsal could not be finished: {error}"));
            return Rehearsed::Warned;
        }
    };
    if !advice.is_empty() {
        let parts = Vec::from_iter(advice.iter().map(|advice| advice.text(style())));
        print(&format!("\nFor the manifest, above its tables:\n\n{}\n", parts.join("\n")));
    }
    if advice.iter().any(Advice::is_warning) {
        Rehearsed::Warned
    } else if has_begun.get() {
        Rehearsed::Recovered
    } else {
        Rehearsed::Skipped
    }
}
