//! The top of a run's page: the rules, and then the first broken one in full. The others are folded.

use maud::{Markup, html};
use ordeal_core::Anomaly;

use crate::picture::Scene;
use crate::rule_list::{ListedRule, RuleList, anomalies_of, with_simplest_anomalies};
use crate::{Judged, Operations, anomalies, axis, format, rule_html, sentence};

/// The list and its examples.
pub(crate) fn section(judged: &Judged<'_>, operations: &Operations, scene: &Scene<'_>) -> Markup {
    let simplest = with_simplest_anomalies(judged);
    let list = RuleList::with(judged, &simplest).referring_to_headline(judged.judgement, "see above");
    let page = Page { judged, operations, scene, anchors: axis::anomalies(judged).collect() };
    let body = |nth: usize, rule: &ListedRule| page.violations(rule, &simplest[nth].1);
    let entry = |nth: usize, rule: &ListedRule| {
        html! {
            @if nth == 0 {
                (rule_html::heading(rule))
            } @else {
                details { summary { (rule_html::heading(rule)) } (body(nth, rule)) }
            }
        }
    };
    html! {
        (rule_html::with_entries(&list, &entry))
        @if let Some(first) = list.rules.first().filter(|rule| rule.is_broken()) {
            section id="first" {
                h2.invalid { "Broken: " (format::with_code(&first.result.rule)) }
                (body(0, first))
            }
        }
    }
}

struct Page<'p> {
    judged: &'p Judged<'p>,
    operations: &'p Operations,
    scene: &'p Scene<'p>,
    /// The anomalies that the timeline links to.
    anchors: Vec<(String, &'p Anomaly)>,
}

impl Page<'_> {
    /// The examples of a rule with their pictures, and its other violations. `shown`: the anomalies of the examples.
    fn violations(&self, rule: &ListedRule, shown: &[&Anomaly]) -> Markup {
        let mut others = anomalies_of(self.judged.judgement, &rule.result.rule);
        others.retain(|anomaly| !shown.contains(anomaly) && self.anchor(anomaly).is_some());
        html! {
            @for (nth, anomaly) in shown.iter().enumerate() {
                div id=[self.anchor(anomaly)] {
                    (rule_html::example(rule, nth))
                    @if let Some(script) = &rule.examples[nth].script { p { "The script: " a href=(script) { (script) } } }
                    (anomalies::drawn(self.scene, anomaly))
                    (self.proof(anomaly))
                }
            }
            @if !others.is_empty() {
                details {
                    summary { (format::count(others.len() as u64, "more example")) }
                    @for anomaly in others {
                        div id=[self.anchor(anomaly)] {
                            p { (format::with_code(&sentence::of(anomaly))) }
                            (self.proof(anomaly))
                        }
                    }
                }
            }
        }
    }

    fn proof(&self, anomaly: &Anomaly) -> Markup {
        html! {
            @if let Some(id) = self.anchor(anomaly) { (anomalies::links(self.judged, self.operations, id, anomaly)) }
            (anomalies::commands(anomaly))
            (anomalies::proof(self.judged, &self.scene.names, anomaly))
        }
    }

    fn anchor(&self, anomaly: &Anomaly) -> Option<&str> {
        self.anchors.iter().find(|(_, known)| std::ptr::eq(*known, anomaly)).map(|(id, _)| id.as_str())
    }
}
