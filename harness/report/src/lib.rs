//! Reports on checked runs: text for the terminal, one self-contained HTML file, Markdown and JUnit XML. Only presents
//! the checkers' findings, and checks nothing itself.

mod anomalies;
mod axis;
mod blamed;
mod clocks;
mod compat;
mod cycle;
mod differences;
mod during;
mod escape;
mod format;
mod index;
mod junit;
mod markdown;
mod operations;
mod outages;
mod page;
mod pairs;
mod picture;
mod sentence;
#[cfg(test)]
mod testing;
mod text;

#[allow(deprecated, reason = "exported for programs that still use it")]
pub use compat::html;
pub use escape::{plain, plain_json, shell_word};
pub use format::{count, kind, thousands};
pub use index::{INDEX_MARK, Listed, index};
pub use junit::{Case, junit, junit_suite};
pub use markdown::markdown;
pub use operations::Operations;
pub use page::page;
pub use sentence::{CAVEATS, headline, note_faults};
pub use text::{Style, event, history, text, verdict_line};

use std::path::Path;

pub use ordeal_core::Totals;
use ordeal_core::{History, Judgement, Plan};

/// A checked run or history.
#[derive(Clone, Copy, Debug)]
pub struct Judged<'a> {
    /// The run directory; `None` for a history file.
    pub dir: Option<&'a Path>,
    /// The history file; `None` for a run, and for standard input.
    pub file: Option<&'a Path>,
    /// The plan; `None` for a history file.
    pub plan: Option<&'a Plan>,
    /// The whole history, or, with `totals`, only the events of the harness and those around cited ones.
    pub history: &'a History,
    /// The totals of the whole history, if that was not kept.
    pub totals: Option<Totals>,
    /// The checkers' findings.
    pub judgement: &'a Judgement,
    /// The lines of the nodes' logs to show.
    pub logs: &'a [LogLine],
}

#[cfg(test)]
impl<'a> Judged<'a> {
    /// A checked history file.
    fn of_file(history: &'a History, judgement: &'a Judgement) -> Self {
        Judged { dir: None, file: None, plan: None, history, totals: None, judgement, logs: &[] }
    }
}

/// A line of a node's log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogLine {
    /// The node.
    pub node: String,
    /// When it was written, in nanoseconds since the run began.
    pub time_ns: u64,
    /// Its text.
    pub text: String,
}
