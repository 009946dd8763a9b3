//! Decides whether a command that is out of time has hung.

use std::time::{Duration, Instant};

use ordeal_runner::internal::{Awaited, Deadline, Sign, is_sleeping};

use crate::worker::system::TrialResult;

const COMMAND: Awaited<'_> = Awaited::Programs(&[0]);

/// A command that has not ended in time.
pub(super) struct Overdue {
    waited: Duration,
    excuse: Option<Excuse>,
}

/// Why a command that has promised no time may yet end.
enum Excuse {
    Progress(Sign),
    Sleep,
    SilentWork,
}

impl Overdue {
    /// Waits until the time is up for the only program of the deadline, which has this init process.
    pub(super) async fn wait(deadline: &Deadline, init: i32) -> Self {
        let began = Instant::now();
        deadline.passed(COMMAND).await;
        if deadline.works_silently(0) {
            tokio::time::sleep(deadline.limit().bound().saturating_sub(began.elapsed())).await;
        }
        let waited = began.elapsed();
        let excuse = if deadline.limit().is_promised() {
            None
        } else if let Some((_, sign)) = deadline.progressing(COMMAND).pop() {
            Some(Excuse::Progress(sign))
        } else if is_sleeping(init).await {
            Some(Excuse::Sleep)
        } else if deadline.works_silently(0) {
            Some(Excuse::SilentWork)
        } else {
            None
        };
        Overdue { waited, excuse }
    }

    /// `when`: empty, or words after a space. `log`: its last lines, to end a sentence.
    pub(super) fn result(&self, flag: &str, when: &str, log: &str) -> TrialResult {
        let late = format!("{flag} did not end within {:.0} s{when}", self.waited.as_secs_f64());
        let excuse = match &self.excuse {
            None => return TrialResult::Hung { detail: format!("{late}{log}") },
            Some(Excuse::Progress(sign)) => format!("it was making progress ({sign})"),
            Some(Excuse::SilentWork) => "it was using a CPU".to_owned(),
            Some(Excuse::Sleep) => "it was sleeping, as before a retry".to_owned(),
        };
        let remedy = "Repeat the whole test with the time that it may take, as in `--ends-within 2m`; after that, it has hung.";
        TrialResult::Undecided { why: format!("{late}, but {excuse}{log}\n{remedy}") }
    }
}
