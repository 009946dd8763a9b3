//! The driver of `ordeal crash-test`. It records one run, and tries the states that its crashes could leave, and a
//! failure of each of its calls.
//!
//! | module | what it does |
//! |---|---|
//! | `open` | begins or continues the campaign in its folder |
//! | `stages` | chooses and confirms trials, as [`ordeal_crash_test_decisions`] decides |
//! | `protocol` | defines what the stages send to a worker, and what that replies |
//! | `worker` | runs the recording or one trial, in a process of its own |
//! | `results`, `text` | keep the results, and put them into words |
//!
//! The recording stays in the folder, so an interrupted crash test continues with the same states.

#![expect(missing_docs, reason = "fields and variants whose names say all have no comment")]

mod again;
mod layout;
mod open;
mod protocol;
mod request;
mod results;
mod stages;
mod target_plan;
#[cfg(test)]
mod tests;
mod text;
mod worker;

use std::path::PathBuf;

pub use ordeal_crash_test_decisions::CrashKind;
use ordeal_engine::campaign::results::Results;
use ordeal_engine::error::{Error, Result};
use ordeal_engine::exit::Conclusion;
use ordeal_engine::pool::Engine;
use ordeal_engine::pool::stage::Completion;

pub use self::again::again;
pub use self::protocol::job::TRIAL_COMMAND;
pub use self::request::{Commands, CrashTestRequest, Subject};
pub use self::results::CrashResults;
use self::target_plan::TargetPlan;
pub use self::text::rules::RULES;
pub use self::worker::serve;

/// A crash test that has ended, or was interrupted.
pub struct CrashTested {
    pub found: CrashResults,
    pub dir: PathBuf,
    pub conclusion: Conclusion,
}

/// Runs a crash test, or continues the one in the request's directory.
pub fn crash_test(engine: &Engine, request: &CrashTestRequest) -> Result<CrashTested> {
    let target = match &request.subject {
        Subject::Target(run) => Some(TargetPlan::new(run, request, &engine.events)?),
        Subject::Commands(_) => None,
    };
    if let Some(why) = ordeal_nemesis::machine().no_fuse {
        return Err(Error::Aborted(format!("cannot record file calls: {why}")));
    }
    let mut request = request.clone();
    let of_manifest = target.iter().flat_map(|it| it.plan.settings.known.iter().flatten());
    request.options.known.extend(of_manifest.cloned());
    run_campaign(engine, &request, target.as_ref())
}

/// Only the workers need anything of the machine, so this also runs on a simulated engine.
fn run_campaign(
    engine: &Engine,
    request: &CrashTestRequest,
    target: Option<&TargetPlan>,
) -> Result<CrashTested> {
    let (mut campaign, journal) = open::open(engine, request, target)?;
    let has_work = !open::has_ended(&campaign);
    campaign.has_run = has_work;
    let mut completion = Ok(Completion::Finished);
    if has_work {
        let hang_time_min = target.and_then(|target| target.hang_time_min);
        completion = stages::execute(engine, request, hang_time_min, &mut campaign, journal);
        campaign.remove(layout::TRIALS);
        // This only succeeds if the folder is empty.
        let _ = std::fs::remove_dir(campaign.dir.join(layout::UNEXPLAINED));
    }
    let conclusion = campaign.finish(completion, CrashResults::report)?;
    Ok(CrashTested { found: campaign.results, dir: campaign.dir, conclusion })
}
