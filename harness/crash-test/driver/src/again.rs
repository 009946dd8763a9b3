//! Tries a saved state again, on a copy, or a load with its failing call.

use std::path::Path;
use std::time::Duration;

use ordeal_engine::campaign::results::Format;
use ordeal_engine::error::{Context, Result, unusable, usage};
use ordeal_engine::exit::{Conclusion, Exit};
use ordeal_engine::pool::Engine;
use ordeal_engine::quote::argument;
use ordeal_engine::stored::folder;
use ordeal_os::beneath;

use crate::layout;
use crate::results::CrashResults;
use crate::text::call::sentence;
use crate::text::cause::capitalised;
use crate::worker::commands::CHECK_LOG;
use crate::worker::system::{TrialOrder, TrialResult};
use crate::worker::{self, Alone, Order};

/// `check` replaces the stored one.
pub fn again(engine: &Engine, saved: &Path, check: Option<String>) -> Result<Conclusion> {
    let trial = saved.canonicalize().map_err(unusable(saved))?;
    let test = trial.ancestors().nth(2).unwrap_or(&trial);
    let disks = layout::read_state(&trial)?;
    let order = match (CrashResults::read(test)?, layout::read(&trial, layout::ORDER)) {
        (Some(_), Ok(Order::Try(order))) if !disks.is_empty() || order.failing_call.is_some() => order,
        _ => {
            return usage(format!(
                "{} is not a saved state: name a folder like `{}/1` within that of its crash test",
                saved.display(),
                layout::FAILURES
            ));
        }
    };
    folder::expect_plain(test)?;
    let out = test.join(layout::AGAIN).join(trial.file_name().unwrap_or_default());
    let lock = beneath::open(&trial, &trial.join(layout::ORDER)).at(&trial)?;
    // Repetitions of one state take turns in its folder, where the file system has locks.
    let _ = lock.lock();
    let has_other_check = check.is_some();
    let fault = order.failing_call.as_ref().map(|call| call.fault.clone());
    let job = worker::job((), out.clone(), Order::Try(TrialOrder { check, ..order }), disks);
    let Alone::Ended(reply) = worker::alone(engine, job, Duration::MAX)? else {
        return Ok(Conclusion::new("Interrupted.\n".to_owned(), Exit::Undecided));
    };
    let story = match (&fault, &reply.observed.disruption) {
        (None, _) => String::new(),
        (Some(_), None) => {
            let text = "Undecided: the load has not reached the call. If the program has changed, run the whole test.\n";
            return Ok(Conclusion::new(text.to_owned(), Exit::Undecided));
        }
        (Some(fault), disruption) => format!("{}.\n", capitalised(&sentence(fault, disruption.as_ref()))),
    };
    let (headline, exit) = match reply.result {
        TrialResult::Passed if has_other_check => ("This command exited with 0:", Exit::Valid),
        TrialResult::Passed => ("The state passes.", Exit::Valid),
        TrialResult::Failed { .. } | TrialResult::Hung { .. } => ("The state fails:", Exit::Violation),
        TrialResult::Undecided { .. } => ("The state is undecided:", Exit::Undecided),
    };
    let run = out.join(layout::RUN);
    let complaint = reply.result.complaint().unwrap_or_default();
    let details = match folder::read(&run, CHECK_LOG)? {
        // The complaint quotes only its end.
        Some(log) => format!("{}\n{log}", complaint.lines().next().unwrap_or_default()),
        None => complaint.to_owned(),
    };
    let text = format!("{story}{headline} {details}");
    Ok(Conclusion::new(format!("{}\n\nThis start is in {}\n", text.trim_end(), argument(run)), exit))
}
