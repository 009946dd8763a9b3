//! Decides whether a command that is out of time has hung.

use std::time::{Duration, Instant};

use ordeal_crash_test_decisions::TrialResult;
use ordeal_runner::{Awaited, Deadline, Sign, is_sleeping};

const COMMAND: Awaited<'_> = Awaited::Programs(&[0]);

/// A command that has not ended in time.
pub(super) struct OverdueCommand {
    waited: Duration,
    sign_of_life: Option<SignOfLife>,
}

/// Why a command that has promised no time may yet end.
enum SignOfLife {
    Progress(Sign),
    Sleep,
    SilentWork,
}

impl OverdueCommand {
    /// Waits until the time is up for the only program of the deadline, which has this init process.
    pub(super) async fn wait(deadline: &Deadline, init: i32) -> Self {
        let began = Instant::now();
        deadline.passed(COMMAND).await;
        if deadline.works_silently(0) {
            tokio::time::sleep(deadline.limit().bound().saturating_sub(began.elapsed())).await;
        }
        let waited = began.elapsed();
        let sign_of_life = if deadline.limit().is_promised() {
            None
        } else if let Some((_, sign)) = deadline.progressing(COMMAND).pop() {
            Some(SignOfLife::Progress(sign))
        } else if is_sleeping(init).await {
            Some(SignOfLife::Sleep)
        } else if deadline.works_silently(0) {
            Some(SignOfLife::SilentWork)
        } else {
            None
        };
        OverdueCommand { waited, sign_of_life }
    }

    /// The command of this flag has hung, unless it shows a sign of life.
    ///
    /// `when` is empty, or words after a space. `log` has its last lines, to end a sentence.
    pub(super) fn result(&self, flag: &str, when: &str, log: &str) -> TrialResult {
        let late = format!("{flag} did not end within {:.0} s{when}", self.waited.as_secs_f64());
        let sign_of_life = match &self.sign_of_life {
            None => return TrialResult::Hung { detail: format!("{late}{log}") },
            Some(SignOfLife::Progress(sign)) => format!("it was making progress ({sign})"),
            Some(SignOfLife::SilentWork) => "it was using a CPU".to_owned(),
            Some(SignOfLife::Sleep) => "it was sleeping, as before a retry".to_owned(),
        };
        let remedy =
            "Repeat it with the time that it may take, as in `--ends-within 2m`; after that, it has hung.";
        TrialResult::Undecided { why: format!("{late}, but {sign_of_life}{log}\n{remedy}") }
    }
}
