//! The list of rules as HTML.

use maud::{Markup, html};
use ordeal_core::rules::RuleOutcome;

use crate::example::Example;
use crate::format::{capitalised, with_code};
use crate::rule_list::{ListedRule, RuleList, by_reason};
use crate::rule_text::{REQUEST_COLUMNS, circumstances, label, mark, others_in_words, period_in};
use crate::statements;

/// The style of the list.
pub(crate) const STYLE: &str = "\
.rules{list-style:none;padding:0;margin:.6rem 0;overflow-wrap:anywhere}\
.rules>li{padding:.15rem 0;border-top:1px solid var(--block)}\
.rules small{opacity:.75;margin-left:.6rem}\
.rules b{display:inline-block;width:1.3rem}\
.rules summary{list-style:none}\
.rules>li>details>summary::after{content:' ▸ show';opacity:.6;font-size:.85rem}\
.rules>li>details[open]>summary::after{content:' ▾'}\
.rules details details summary{list-style:revert}\
summary{cursor:pointer}\
.requests{list-style:none;padding:.4rem .6rem;margin:.4rem 0;background:var(--block);overflow-wrap:anywhere}\
.requests{font:13px/1.6 ui-monospace,monospace}\
.requests span{opacity:.7}\
.requests mark{background:none;color:var(--bad);font-weight:600}";

/// The list, with the examples of all broken rules.
pub(crate) fn rule_list(list: &RuleList) -> Markup {
    with_entries(list, &|_, rule| html! { (heading(rule)) (examples(rule)) })
}

/// The list, with this entry for each broken rule and its place. Beside violations, the other rules are folded.
pub(crate) fn with_entries(list: &RuleList, entry: &dyn Fn(usize, &ListedRule) -> Markup) -> Markup {
    let (broken, others): (Vec<&ListedRule>, Vec<_>) = list.rules.iter().partition(|rule| rule.is_broken());
    let unbroken = html! {
        @for rule in others.iter().filter(|rule| rule.result.reason().is_none()) { li { (heading(rule)) } }
        @for (reason, sentences) in by_reason(others.iter().copied()) { li { (untested(reason, &sentences)) } }
    };
    html! {
        ul.rules {
            @for standstill in &list.standstills {
                li { b.unknown { "!" } (with_code(&capitalised(standstill))) }
            }
            @for (nth, rule) in broken.iter().enumerate() { li.broken { (entry(nth, rule)) } }
            @if broken.is_empty() {
                (unbroken)
            } @else if !others.is_empty() {
                li { details { summary { b {} (others_in_words(&others)) } ul.rules { (unbroken) } } }
            }
        }
    }
}

/// A rule in one line: its sign, its sentence, and its evidence, anomalies or reason.
pub(crate) fn heading(rule: &ListedRule) -> Markup {
    let (sign, note) = match &rule.result.outcome {
        RuleOutcome::Held { evidence } => (html! { b.valid title="held" { "✓" } }, evidence.clone()),
        RuleOutcome::Broken { .. } => (html! { b.invalid title="broken" { "✗" } }, label(rule)),
        RuleOutcome::NotTested { reason } => return untested(reason, &[&rule.result.rule]),
    };
    html! { (sign) (with_code(&rule.result.rule)) " " small { (with_code(&note)) } }
}

/// Rules that were not tested for one reason, a line for each. The reason stands beside a single one, and below several.
fn untested(reason: &str, sentences: &[&str]) -> Markup {
    html! {
        @for sentence in sentences {
            b.unknown { "?" } (with_code(sentence)) " "
            @if sentences.len() > 1 { br; }
        }
        small { (with_code(&format!("not tested: {reason}"))) }
    }
}

fn examples(rule: &ListedRule) -> Markup {
    html! { @for nth in 0..rule.examples.len() { (example(rule, nth)) } }
}

/// One example of a broken rule. The first has the usual cause.
pub(crate) fn example(rule: &ListedRule, nth: usize) -> Markup {
    let Some(example) = rule.examples.get(nth) else { return html! {} };
    let circumstances = circumstances(example, &rule.cause(nth));
    html! {
        (requests(example))
        @if let Some((first, more)) = example.explanation.split_first() {
            p { (with_code(first)) }
            @if !more.is_empty() { pre.reasons { (more.join("\n")) } }
        }
        @if let Some(race) = &example.race { (statements::table(race, &example.pairs)) }
        @if !circumstances.is_empty() { p { (with_code(&circumstances)) } }
        @for (purpose, command) in &example.commands { p { (capitalised(purpose)) ": " code { (command) } } }
    }
}

fn requests(example: &Example) -> Markup {
    html! {
        @if !example.requests.is_empty() {
            ol.requests {
                @let period = period_in(example);
                @for request in &example.requests {
                    li {
                        span { (period(request)) } " " (request.place) " " (request.exchange.uncut(REQUEST_COLUMNS))
                        @if request.wrong.is_some() { " " mark { (mark(request)) } }
                    }
                }
            }
        }
    }
}
