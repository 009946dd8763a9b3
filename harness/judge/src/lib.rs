//! Judges a history or a run: runs the checkers, searches the nodes' logs, and collects what a report shows.
//!
//! The input is a history, or the directory of a run; nothing is written.

mod assertions;
mod availability;
mod caveats;
mod certain;
mod checking;
mod client_exits;
mod conflicts;
mod coverage;
mod crash_test;
mod doubts;
mod early;
mod end_state;
mod evidence;
mod exceptions;
mod failover;
mod findings;
mod follow;
mod history;
mod leaders;
mod load_output;
mod logs;
mod maelstrom;
mod node_logs;
mod obligations;
mod panics;
mod promises;
mod recovery;
mod rules;
mod run;
mod session;
mod so_far;
mod speed;
mod stages;
mod stalls;
#[cfg(test)]
mod tests;
mod timing;
mod untried;
mod words;
mod wrong_failures;

pub use assertions::assertion_coverage;
pub use availability::AVAILABILITY;
pub use certain::stop_waiting_when_certain;
pub use checking::check_all;
pub use coverage::note_untried;
pub use crash_test::{CRASH, has_excused_exit, timeless_violation};
pub use early::{Found, SkipFinalReads, stop_at_violation, violations_so_far};
pub use evidence::{add_evidence, mask_operations, request};
pub use findings::COMPLETE;
pub use follow::Following;
pub use history::{HistoryJudged, OPTIONS, add_cited, judge_history};
pub use maelstrom::has_misaddressed_messages;
pub use obligations::skipped_faults;
pub use ordeal_report::left_out;
pub use panics::DAMAGE;
pub use promises::why_untested;
pub use recovery::RECOVERY;
pub use rules::{RULES, conclude_file, note_rules_of_run, rules_of};
pub use run::{RunJudged, judge_run, usual_limits};
pub use session::is_undecided;
pub use so_far::show_findings_so_far;
pub use speed::suspected;
pub use stalls::STALLS;
pub use timing::{is_about_time, is_time_bound};
