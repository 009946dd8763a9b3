//! The list of rules on a terminal.

use ordeal_core::Verdict;
use ordeal_core::rules::RuleOutcome;

use crate::cited_lines::{self, Margins};
use crate::escape::line;
use crate::example::{CitedRequest, Example};
use crate::format::{self, count};
use crate::layout::{Style, columns};
use crate::pairs::cut;
use crate::rule_list::{ListedRule, RuleList, by_reason};
use crate::statements;
use ordeal_core::text::thousands;

/// The columns where the sentence of a rule begins, and what belongs to it.
const RULE_INDENT: usize = 4;
const DETAIL_INDENT: usize = 6;
/// The broken rules that have an example in the short form.
const EXAMPLES_MAX: usize = 5;
/// The longest evidence or reason, and the longest line of an explanation, in characters.
const NOTE_CHARS: usize = 600;
const EXPLANATION_CHARS: usize = 4_000;
/// The room for a request where lines have no fixed width.
pub(crate) const REQUEST_COLUMNS: usize = 130;

/// How much of a list is printed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Length {
    /// At the end of a run. Beside violations, the other rules are only counted, and a cause has one example.
    Short,
    /// Every rule, and an example of each broken one.
    Full,
    /// Every rule in a line, where the proofs follow.
    WithoutExamples,
}

/// The list as lines of text, each with its newline.
pub fn rule_text(list: &RuleList, length: Length, style: Style) -> String {
    let mut out = Lines { text: String::new(), style };
    let (broken, others): (Vec<&ListedRule>, Vec<_>) = list.rules.iter().partition(|rule| rule.is_broken());
    for standstill in &list.standstills {
        out.title('!', Verdict::Unknown, &format::capitalised(standstill), "");
        out.gap();
    }
    if length == Length::Short {
        out.causes_and_consequences(&broken);
    } else {
        broken.iter().for_each(|rule| out.broken(rule, length == Length::Full));
    }
    if length == Length::Short && !broken.is_empty() && !others.is_empty() {
        out.push(RULE_INDENT, &others_in_words(&others));
    } else {
        out.unbroken(&others);
    }
    out.text.trim_end().lines().map(|line| format!("{line}\n")).collect()
}

/// What stands beside a broken rule: `went-back × 10, key t124`.
pub(crate) fn label(rule: &ListedRule) -> String {
    let RuleOutcome::Broken { anomalies, count, .. } = &rule.result.outcome else { return String::new() };
    let mut label = anomalies.join(", ");
    if *count > 1 {
        label += &format!(" × {}", thousands(*count));
    }
    label
}

/// How the rules have fared that are not broken: `9 other rules held, and 2 were not tested.`
pub(crate) fn others_in_words(rules: &[&ListedRule]) -> String {
    let is_held = |rule: &&&ListedRule| matches!(rule.result.outcome, RuleOutcome::Held { .. });
    let held = rules.iter().filter(is_held).count() as u64;
    match (held, rules.len() as u64 - held) {
        (held, 0) => format!("{} held.", count(held, "other rule")),
        (0, untested) => format!("{} could not be tested.", count(untested, "other rule")),
        (held, untested) => {
            format!("{} held, and {untested} could not be tested.", count(held, "other rule"))
        }
    }
}

/// The faults of an example, and the usual cause of its rule, in sentences. Statements or a fault at a
/// commit replace that guess, which they may contradict.
pub(crate) fn circumstances(example: &Example, cause: &str) -> String {
    let mut sentences = Vec::new();
    if let Some(faults) = &example.faults {
        sentences.push(format!("{}.", format::capitalised(faults)));
    }
    let has_statements = example.race.as_ref().is_some_and(|race| !race.statements.is_empty());
    if !cause.is_empty() && !has_statements && !example.is_caused_by_fault {
        sentences.push(format!("Usual cause: {cause}."));
    }
    sentences.join(" ")
}

/// Tells when a request of this example was in progress, or else its place in the history. The times have more digits
/// if the example would otherwise hide that one request ended before another began.
pub(crate) fn period_in(example: &Example) -> impl Fn(&CitedRequest) -> String {
    let spans = Vec::from_iter(example.requests.iter().filter_map(|request| request.span_ns));
    let digits = (3..6).find(|&digits| shows_order(&spans, digits)).unwrap_or(6);
    move |request| match request.span_ns {
        Some((from_ns, to_ns)) => format!("{}–{} s", seconds(from_ns, digits), seconds(to_ns, digits)),
        None => format!("#{}", request.event),
    }
}

/// What follows the result of a request: nothing, unless it is wrong.
pub(crate) fn mark(request: &CitedRequest) -> String {
    cited_lines::arrow(request.wrong.as_deref())
}

struct Lines {
    text: String,
    style: Style,
}

impl Lines {
    fn push(&mut self, indent: usize, line: &str) {
        self.text += format!("{:indent$}{line}", "").trim_end();
        self.text.push('\n');
    }

    fn gap(&mut self) {
        if !self.text.is_empty() && !self.text.ends_with("\n\n") {
            self.text.push('\n');
        }
    }

    fn detail(&mut self, text: &str) {
        for line in self.style.lines(&cut(&line(text), EXPLANATION_CHARS), DETAIL_INDENT) {
            self.push(DETAIL_INDENT, &line);
        }
    }

    /// A sentence after its sign. The note stands at the right margin, or below if there is no room.
    fn title(&mut self, sign: char, verdict: Verdict, sentence: &str, note: &str) {
        let note = cut(&line(note), NOTE_CHARS);
        let mut lines = self.style.lines(&line(sentence), RULE_INDENT);
        let last = lines.pop().unwrap_or_default();
        let free = self.style.room(RULE_INDENT).saturating_sub(columns(&last) + columns(&note));
        let is_beside = free >= 2 || self.style.width.is_none();
        lines.push(if is_beside { format!("{last}{}{note}", " ".repeat(free.max(2))) } else { last });
        let mut before = self.style.paint(verdict, &sign.to_string());
        for line in lines {
            self.push(2, &format!("{before} {line}"));
            before = " ".to_owned();
        }
        if !is_beside && !note.is_empty() {
            self.detail(&note);
        }
    }

    /// The broken rules, of which those that share evidence with an earlier one come last, and without an example.
    fn causes_and_consequences(&mut self, broken: &[&ListedRule]) {
        let mut earlier: Vec<&Example> = Vec::new();
        let mut consequences = Vec::new();
        for (nth, rule) in broken.iter().enumerate() {
            match &rule.examples[..] {
                [only] if earlier.iter().any(|it| only.shares_evidence_with(it)) => consequences.push(rule),
                // The causes of a suite are all different.
                examples => self.broken(rule, nth - consequences.len() < EXAMPLES_MAX || examples.len() > 1),
            }
            earlier.extend(&rule.examples);
        }
        if !consequences.is_empty() {
            self.gap();
            self.push(RULE_INDENT, "Probably as a consequence:");
        }
        consequences.iter().for_each(|rule| self.broken(rule, false));
    }

    fn broken(&mut self, rule: &ListedRule, has_examples: bool) {
        let sentence = &rule.result.rule;
        let mut label = label(rule);
        if let [Example { key: Some(key), .. }] = &rule.examples[..] {
            label += &format!(", key {key}");
        }
        self.title('✗', Verdict::Invalid, sentence, &label);
        for (nth, example) in rule.examples.iter().enumerate() {
            if has_examples {
                self.example(example, &rule.cause(nth));
                self.gap();
            }
        }
    }

    fn example(&mut self, example: &Example, cause: &str) {
        let widest = |text: &dyn Fn(&CitedRequest) -> String| {
            example.requests.iter().map(|request| columns(&text(request))).max().unwrap_or(0)
        };
        let period = period_in(example);
        let period_columns = widest(&period);
        let place_columns = widest(&|request| line(&request.place));
        for request in &example.requests {
            let start =
                format!("{:>period_columns$}  {:place_columns$}  ", period(request), line(&request.place));
            let indent = DETAIL_INDENT + columns(&start);
            let margins = Margins { indent, indent_min: DETAIL_INDENT + 2, room: self.style.room(indent) };
            let (first, more) = cited_lines::lines(&request.exchange, &mark(request), margins, self.style);
            self.push(DETAIL_INDENT, &(start + &first));
            more.iter().for_each(|text| self.push(0, text));
        }
        for text in
            example.explanation.iter().chain(&statements::lines(example.race.as_deref(), &example.pairs))
        {
            self.detail(text);
        }
        let circumstances = circumstances(example, cause);
        if !circumstances.is_empty() {
            self.detail(&circumstances);
        }
        for (purpose, command) in &example.commands {
            self.push(DETAIL_INDENT, &line(&format!("{purpose}: {command}")));
        }
    }

    fn unbroken(&mut self, rules: &[&ListedRule]) {
        for rule in rules {
            if let RuleOutcome::Held { evidence } = &rule.result.outcome {
                self.title('✓', Verdict::Valid, &rule.result.rule, evidence);
            }
        }
        for (reason, sentences) in by_reason(rules.iter().copied()) {
            for sentence in sentences {
                self.title('?', Verdict::Unknown, sentence, "");
            }
            self.detail(&format!("Not tested: {}", cut(reason, EXPLANATION_CHARS)));
        }
    }
}

fn shows_order(spans: &[(u64, u64)], digits: usize) -> bool {
    spans.iter().all(|&(_, end_ns)| {
        let mut later = spans.iter().filter(|&&(start_ns, _)| end_ns < start_ns);
        later.all(|&(start_ns, _)| seconds(end_ns, digits) != seconds(start_ns, digits))
    })
}

fn seconds(ns: u64, digits: usize) -> String {
    format!("{:.digits$}", ns as f64 / 1e6 / 1e3)
}

#[cfg(test)]
mod tests {
    use ordeal_core::rules::{Cause, CheckerRules, Rule, rule_results};
    use ordeal_core::{Anomaly, Finding, HarnessEvent, Judgement, Plan, Remark};
    use serde_json::{Value, json};

    use super::*;
    use crate::Judged;
    use crate::testing::{anomaly, history, untested};

    const fn rule(sentence: &'static str, anomalies: &'static [&'static str]) -> Rule {
        Rule {
            sentence,
            anomalies,
            causes: &[Cause::AfterCrash("a restart"), Cause::Plain("a cache")],
            evidence: "read(s)",
        }
    }

    const FRESH: Rule = rule("A read is fresh", &["wrong"]);
    const WHOLE: Rule = rule("A read is whole", &["torn"]);
    const QUICK: Rule = rule("A read is quick", &["slow"]);
    const RULES: CheckerRules = CheckerRules::new("reads", &[FRESH, WHOLE]).with_optional(&[QUICK]);

    /// The list for two pairs of a write and a read. A fault begins between them.
    fn text(mut findings: Vec<Finding>, length: Length) -> String {
        let ms = 1_000_000;
        let pair = |at: u64| {
            [
                (at, 0, "invoke", "write"),
                (at + ms, 0, "ok", "write"),
                (at + 2 * ms, 1, "invoke", "read"),
                (at + 3 * ms, 1, "ok", "read"),
            ]
        };
        let mut history = history(&[pair(ms), pair(10 * ms)].concat());
        let fault = HarnessEvent::Inject { fault: "kill".to_owned(), args: json!({}) }.at(7 * ms);
        let report =
            ordeal_core::FaultReport { fault: "kill".to_owned(), proved: true, ..Default::default() };
        for (index, event) in [(8, fault), (9, HarnessEvent::Injected(report).at(8 * ms))] {
            history.events.push(ordeal_core::Event { index, ..event });
        }
        for finding in &mut findings {
            finding.rule_results = Some(rule_results(finding, Some(&RULES)));
        }
        let mut judgement = Judgement::of(findings);
        crate::note_faults(&mut judgement, &history);
        let plan = Plan::nothing("register", "memory");
        let judged = Judged { plan: Some(&plan), ..Judged::of_file(&history, &judgement) };
        rule_text(&RuleList::of(&judged), length, Style { colours: false, width: Some(70) })
    }

    fn stale(first: u64) -> Anomaly {
        anomaly("It is stale.", &[first, first + 1, first + 2, first + 3], Value::Null).blaming(first + 2)
    }

    fn invalid(anomalies: Vec<Anomaly>) -> Finding {
        Finding { anomalies, ..Finding::new("reads", Verdict::Invalid, "") }
    }

    #[test]
    fn a_broken_rule_stands_once_with_an_example_that_took_no_fault() {
        let found = invalid([4, 0].map(|first| stale(first).marking("not 100")).into());
        let found = found.tested(&WHOLE, 2).independent(&WHOLE, &[FRESH]);
        let expected = "  ✗ A read is fresh                                          wrong × 2
      0.001–0.002 s  n1  write 100 → 101
      0.003–0.004 s  n1  read 102 → 103  ← not 100
      No fault was needed. Usual cause: a cache.

    1 other rule held.
";
        assert_eq!(text(vec![found.clone(), found], Length::Short), expected);
    }

    #[test]
    fn a_root_cause_comes_first_and_other_violations_of_its_requests_are_folded() {
        let torn = |events: &[u64]| Anomaly {
            name: "torn".to_owned(),
            ..anomaly("It is torn.", events, Value::Null)
        };
        let cause = Anomaly { is_root_cause: true, ..torn(&[0, 1, 6, 7]) };
        let folded = text(vec![invalid(vec![stale(0), cause])], Length::Short);
        assert!(folded.starts_with("  ✗ A read is whole") && !folded.contains("It is stale"), "{folded}");
        assert!(folded.contains("Probably as a consequence:\n  ✗ A read is fresh"), "{folded}");
        let apart = text(vec![invalid(vec![stale(0), torn(&[6, 7])])], Length::Short);
        assert!(apart.contains("It is torn") && !apart.contains("consequence"), "{apart}");
    }

    #[test]
    fn times_have_the_digits_that_show_their_order() {
        let events = [
            (1_000_000, 0, "invoke", "write"),
            (2_010_000, 0, "ok", "write"),
            (2_020_000, 1, "invoke", "read"),
            (3_000_000, 1, "ok", "read"),
        ];
        let judgement = Judgement::of(vec![invalid(vec![stale(0)])]);
        let list = RuleList::of(&Judged::of_file(&history(&events), &judgement));
        let text = rule_text(&list, Length::Short, Style::default());
        assert!(text.contains("0.00100–0.00201 s") && text.contains("0.00202–0.00300 s"), "{text}");
    }

    #[test]
    fn an_example_after_a_fault_names_it() {
        let text = text(vec![invalid(vec![stale(4)])], Length::Short);
        assert!(
            text.contains("← It is stale\n      During kill. Usual cause: a restart, or a cache."),
            "{text}"
        );
    }

    #[test]
    fn a_fault_at_a_commit_replaces_the_usual_cause() {
        let hit = Anomaly { fault_at_commit: Some("the commit's answer was lost".to_owned()), ..stale(4) };
        let text = text(vec![invalid(vec![hit])], Length::Short);
        assert!(text.contains("The commit's answer was lost.\n"), "{text}");
    }

    #[test]
    fn after_a_fault_statements_are_only_preferred_with_an_outdated_read() {
        for (mark, is_shown) in [("outdated-read", true), ("held", false)] {
            let statement = json!({ "by": "first", "text": "GET a", "mark": mark });
            let race = json!({ "first": "write", "second": "read", "held_ms": 1, "statements": [statement] });
            let steered = Anomaly { race: serde_json::from_value(race).unwrap(), ..stale(4) };
            let text = text(vec![invalid(vec![stale(0), steered])], Length::Short);
            assert_eq!(
                (text.contains("A: GET a"), text.contains("Usual cause")),
                (is_shown, !is_shown),
                "{text}"
            );
        }
    }

    #[test]
    fn only_a_rule_with_evidence_has_held() {
        let valid = Finding::new("reads", Verdict::Valid, "fine");
        let counted = text(vec![valid.tested(&FRESH, 1_200).tested(&WHOLE, 0)], Length::Short);
        let expected = "  ✓ A read is fresh                                        1,200 reads
  ? A read is whole
      Not tested: there were no reads
";
        assert_eq!(counted, expected);
        let hidden = text(vec![invalid(vec![stale(0)])], Length::Full);
        assert!(hidden.contains("? A read is whole") && !hidden.contains("quick"), "{hidden}");
        let undecided = Finding::new("reads", Verdict::Unknown, "out of time").tested(&FRESH, 9);
        assert!(!text(vec![undecided], Length::Full).contains('✓'));
    }

    #[test]
    fn a_standstill_comes_before_the_violations() {
        let finding =
            invalid(vec![stale(0)]).with_remarks(Remark::Standstill, ["no write succeeded in the last 75 s"]);
        assert!(text(vec![finding], Length::Short).starts_with("  ! No write succeeded in the last 75 s\n"));
    }

    #[test]
    fn a_violation_without_a_rule_is_still_listed() {
        let other = Anomaly { name: "new".to_owned(), ..stale(0) };
        assert!(text(vec![invalid(vec![other])], Length::Short).contains("✗ The check `reads` passes"));
    }

    #[test]
    fn rules_with_one_reason_share_it_in_every_form() {
        let sentences = Vec::from_iter((0..10).map(|nth| format!("Rule {nth}")));
        let mut rules = Vec::from_iter(sentences.iter().map(|sentence| (&**sentence, "it may be hidden")));
        rules.insert(4, ("Locks expire", "no lease"));
        let others = untested(Finding::new("others", Verdict::Valid, ""), &rules);
        let judgement = Judgement::of(vec![invalid(vec![anomaly("It is stale.", &[], Value::Null)]), others]);
        let history = history(&[]);
        let judged = Judged::of_file(&history, &judgement);
        let list = RuleList::of(&judged);
        let short = rule_text(&list, Length::Short, Style::default());
        assert!(
            short.ends_with("\n    11 other rules could not be tested.\n") && !short.contains('?'),
            "{short}"
        );
        let full = rule_text(&list, Length::Full, Style::default());
        let end =
            "  ? Rule 9\n      Not tested: it may be hidden\n  ? Locks expire\n      Not tested: no lease\n";
        assert!(full.ends_with(end), "{full}");
        let markdown = crate::markdown(&judged);
        assert!(
            markdown.contains("\n- Not tested: it may be hidden\n  - ? Rule 0\n  - ? Rule 1\n"),
            "{markdown}"
        );
        assert!(markdown.contains("\n  - ? Rule 9\n- ? Locks expire. Not tested: no lease\n"), "{markdown}");
        for form in [full, markdown, crate::rule_html::rule_list(&list).into_string()] {
            for part in
                sentences.iter().map(String::as_str).chain(["it may be hidden", "Locks expire", "no lease"])
            {
                assert_eq!(form.matches(part).count(), 1, "{part}: {form}");
            }
        }
    }
}
