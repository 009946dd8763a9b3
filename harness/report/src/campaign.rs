//! The report of a campaign: what it has tried and found. For a crash, it draws the calls that were kept and lost.

use maud::{Markup, html};
use ordeal_core::Verdict;
use ordeal_core::internal::Fate;

use crate::format::{count, thousands, with_code};
use crate::index::address;
use crate::page::document;

const STYLE: &str = "\
pre{white-space:pre-wrap;overflow-wrap:anywhere}h2,p{overflow-wrap:anywhere}caption{text-align:left;font-weight:600}\
.calls{margin:1rem 0;width:100%;max-width:56rem}.calls td{padding:.1rem .4rem;vertical-align:middle}\
.calls td:first-child{text-align:right;opacity:.7;white-space:nowrap;width:2rem}.calls td:nth-child(2){width:min(7rem,14vw)}\
.calls td:nth-child(4){overflow-wrap:normal}.bar{display:flex;height:.9rem}.bar i{flex:1;min-width:3px;border:1px solid #888}\
i.durable{background:#888}.bar i.kept{background:var(--good);border-color:var(--good)}.bar i.later{border-style:dashed}\
.bar i.lost{border-color:var(--bad);background:repeating-linear-gradient(135deg,var(--bad) 0 2px,transparent 2px 6px)}\
.bar i.sync{align-self:center}tr.lost,tr.crash{color:var(--bad);font-weight:600}tr.kept{color:var(--good)}\
tr.later,tr.omitted{opacity:.6}tr.acknowledged{color:var(--open)}tr.crash{border-block:2px solid;background:var(--block)}";

/// What a campaign has found.
pub struct CampaignPage {
    /// Its verdict.
    pub verdict: Verdict,
    /// How much it has tried, in a sentence.
    pub tried: String,
    /// The result in a sentence.
    pub headline: String,
    /// Lines that belong to the result.
    pub details: String,
    /// The cases that have not passed.
    pub sections: Vec<Section>,
    /// What was tried, and what was not.
    pub remarks: Vec<String>,
}

/// A group of cases.
#[derive(Default)]
pub struct Section {
    /// What has happened, and what to change.
    pub title: String,
    /// What it takes, and how often it was seen.
    pub facts: Vec<String>,
    /// How it fails.
    pub detail: String,
    /// What the user can type next.
    pub commands: Vec<String>,
    /// The path of a kept case, relative to the page.
    pub link: Option<String>,
    /// The calls around each of its crashes.
    pub drawings: Vec<Vec<Line>>,
}

/// A line of a drawing.
pub enum Line {
    /// A file call.
    Call {
        /// Its place in the run.
        number: usize,
        /// Its name and arguments.
        text: String,
        /// The name of its process.
        process: Option<String>,
        /// What became of it.
        fate: Fate,
    },
    /// With the last line of the load, if that is a command.
    Acknowledged(Option<String>),
    /// So many calls are not shown.
    Omitted(usize),
    /// The crash.
    Crash,
}

impl CampaignPage {
    /// As one self-contained HTML file.
    pub fn html(&self, command: &str, arguments: &str) -> String {
        let verdict = self.verdict.as_str();
        let body = html! {
            h1 { "Verdict of " (command) ": " span class=(verdict) { (verdict.to_uppercase()) } }
            p.lead { (self.tried) " " (with_code(&self.headline)) }
            @if !self.details.is_empty() { pre { (self.details) } }
            p { "Settings: " code { (arguments) } }
            @for (number, section) in (1..).zip(&self.sections) {
                h2 { (number) ". " (with_code(&section.title)) }
                @for fact in &section.facts { p { (with_code(fact)) } }
                @for (lines, caption) in section.drawings.iter().zip(["The run", "The recovery"]) {
                    table.calls {
                        @if section.drawings.len() > 1 { caption { (caption) } }
                        @for line in lines { (row(line)) }
                    }
                }
                @if !section.detail.is_empty() { pre { (section.detail) } }
                @if let Some(link) = &section.link { p { a href={ "./" (address(link)) } { "Open the saved example" } } }
                @for command in &section.commands { p { code { (command) } } }
            }
            @if !self.remarks.is_empty() { h2 { "What was tried" } }
            @for remark in &self.remarks { p { (with_code(remark)) } }
        };
        document(&html! { (verdict) ": " (command) }, &html! {}, STYLE, &body)
    }
}

fn row(line: &Line) -> Markup {
    let (class, text) = match line {
        Line::Call { number, text, process, fate } => return call(*number, text, process.as_deref(), fate),
        Line::Acknowledged(Some(printed)) => ("acknowledged", html! { "printed " code { (printed) } }),
        Line::Acknowledged(None) => ("acknowledged", html! { "operations of clients" }),
        Line::Omitted(calls) => ("omitted", html! { "… " (count(*calls as u64, "call")) }),
        Line::Crash => ("crash", html! { "crash" }),
    };
    html! { tr class=(class) { td {} td {} td colspan="2" { (text) } } }
}

fn call(number: usize, text: &str, process: Option<&str>, fate: &Fate) -> Markup {
    let (class, word) = match fate {
        Fate::Sync => ("sync", ""),
        Fate::Durable => ("durable", "durable"),
        Fate::Kept => ("kept", "not synced, kept"),
        Fate::Lost => ("lost", "lost"),
        Fate::Torn(_) => ("lost", "torn"),
        Fate::NotReached => ("later", "not reached"),
    };
    let stretches = if let Fate::Torn(stretches) = fate { &stretches[..] } else { &[] };
    html! {
        tr class=(class) {
            td { (thousands(number as u64)) }
            td {
                div.bar {
                    @if stretches.is_empty() { i class=(class) {} }
                    @for (bytes, is_kept) in stretches {
                        i.kept[*is_kept].lost[!is_kept] style={ "flex:" (bytes.end.saturating_sub(bytes.start)) } {}
                    }
                }
            }
            td { code { (text) } @if let Some(process) = process { " by " (process) } }
            td {
                (word)
                @for (bytes, _) in stretches.iter().filter(|(_, is_kept)| !is_kept) {
                    ", " (bytes.start) ".." (bytes.end) " lost"
                }
            }
        }
    }
}
