//! Reports on checked runs: text for the terminal, one self-contained HTML file, Markdown and JUnit XML. Only presents
//! the checkers' findings, and checks nothing itself.

mod anomalies;
mod axis;
mod blamed;
mod brief;
mod broken_rules;
mod campaign;
mod campaign_text;
mod cited_lines;
mod clocks;
mod compat;
mod curl;
mod cycle;
mod decisive_fault;
mod differences;
mod driver;
mod during;
mod early_end;
mod escape;
mod example;
mod exchange;
mod execution_table;
mod executions;
mod fields;
mod format;
mod gist;
mod grid;
mod held_rules;
mod index;
mod index_link;
mod judged;
mod junit;
mod keys;
mod layout;
mod markdown;
mod operations;
mod outages;
mod page;
mod pairs;
mod picture;
mod release;
mod remarks;
mod request;
mod rows;
mod rule_html;
mod rule_list;
mod rule_text;
mod scripts;
mod selection;
mod sentence;
mod sequence;
mod smallest;
mod table;
#[cfg(test)]
mod testing;
mod text;
mod transcript;

#[allow(deprecated, reason = "exported for programs that still use it")]
pub use compat::html;
pub use escape::{plain, plain_json, shell_word};
pub use format::{count, kind, thousands};
pub use index::{Listed, index};
pub use index_link::INDEX_MARK;
pub use judged::{Judged, LogLine};
pub use junit::{Case, junit, junit_suite};
pub use layout::Style;
pub use markdown::markdown;
pub use operations::Operations;
pub use ordeal_core::Totals;
pub use page::page;
pub use sentence::{CAVEATS, headline, note_faults};
pub use text::{event, history, text, verdict_line};

/// What only Ordeal's own crates share. It may change in any release.
#[doc(hidden)]
pub mod internal {
    pub use crate::brief::brief;
    pub use crate::curl::note_commands;
    pub use crate::driver::{LOAD_LOG, SESSION, SESSION_COMMAND, SESSION_TEST, own_plan};
    pub use crate::during::faults_at;
    pub use crate::early_end::{COMPLETE, STOPPED_AT};
    pub use crate::example::{CitedRequest, Example, note_exchanges};
    pub use crate::exchange::Exchange;
    pub use crate::executions::{COMMAND_TIMES, CommandTimes, Test};
    pub use crate::fields::abridged;
    pub use crate::gist::Focus;
    pub use crate::grid::{Grid, wrapped};
    pub use crate::index::{IndexRow, index_of};
    pub use crate::index_link::{INDEX_FILE, RESULTS, index_above};
    pub use crate::junit::junit_with_skipped;
    pub use crate::keys::{is_about, keys_of};
    pub use crate::layout::{columns, row, unbroken_row, wrap};
    pub use crate::markdown::campaign_markdown;
    pub use crate::operations::list_operations;
    pub use crate::release::RELEASE;
    pub use crate::remarks::not_tested;
    pub use crate::request::{Request, Terms, Wording};
    pub use crate::rule_list::{ListedRule, MAIN_RULES, RULE_RESULTS, RuleList, results as rule_results_of};
    pub use crate::rule_text::{Length, rule_text};
    pub use crate::scripts::scripts;
    pub use crate::sentence::{STAGES, UNTRIED, UNTRIED_LONG_FAULTS, left_out, phrases};
    pub use crate::smallest::{faults_of_last_failure, plan_size};
    pub use crate::text::history_line;
    pub use crate::transcript::{Transcript, TranscriptOptions};

    /// The report of a campaign.
    pub mod campaign {
        pub use crate::campaign::{CampaignPage, Line, RunRow, Section};
        pub use crate::campaign_text::campaign_text;
    }
}
