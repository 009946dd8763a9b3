//! The list of rules on a terminal.

use ordeal_core::Verdict;
use ordeal_core::internal::rules::RuleOutcome;

use crate::escape::line;
use crate::example::{CitedRequest, Example};
use crate::format::{self, count, thousands};
use crate::layout::{Style, columns};
use crate::pairs::cut;
use crate::rule_list::{ListedRule, RuleList};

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
    /// At the end of a run. Beside violations, the other rules are only counted.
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
    for (nth, rule) in broken.iter().enumerate() {
        let has_examples = match length {
            // The causes of a suite are all different.
            Length::Short => nth < EXAMPLES_MAX || rule.examples.len() > 1,
            Length::Full => true,
            Length::WithoutExamples => false,
        };
        out.broken(rule, has_examples);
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

/// The faults of an example, and the usual cause of its rule, in sentences.
pub(crate) fn circumstances(example: &Example, cause: &str) -> String {
    let mut sentences = Vec::new();
    if example.more_requests > 0 {
        sentences.push(format!("The report has {}.", count(example.more_requests as u64, "more request")));
    }
    if let Some(faults) = &example.faults {
        sentences.push(format!("{}.", format::capitalised(faults)));
    }
    if !cause.is_empty() {
        sentences.push(format!("Usual cause: {cause}."));
    }
    sentences.join(" ")
}

/// When a request was in progress, or else its place in the history.
pub(crate) fn period(request: &CitedRequest) -> String {
    match request.span_ns {
        Some((from_ns, to_ns)) => format!("{}–{} s", format::seconds(from_ns), format::seconds(to_ns)),
        None => format!("#{}", request.event),
    }
}

/// What follows the result of a request: nothing, unless it is wrong.
pub(crate) fn mark(request: &CitedRequest) -> String {
    match request.wrong.as_deref() {
        None => String::new(),
        Some("") => "← wrong".to_owned(),
        Some(wrong) => format!("← {wrong}"),
    }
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

    fn broken(&mut self, rule: &ListedRule, has_examples: bool) {
        let sentence = &rule.result.rule;
        let mut label = label(rule);
        if let [Example { key: Some(key), .. }] = &rule.examples[..]
            && columns(&format!("{sentence}  {label}, key {key}")) <= self.style.room(RULE_INDENT)
        {
            label += &format!(", key {key}");
        }
        self.title('✗', Verdict::Invalid, sentence, &label);
        for (nth, example) in rule.examples.iter().enumerate() {
            if has_examples {
                self.example(example, if nth == 0 { rule.cause() } else { "" });
                self.gap();
            }
        }
    }

    fn example(&mut self, example: &Example, cause: &str) {
        let widest = |text: &dyn Fn(&CitedRequest) -> String| {
            example.requests.iter().map(|request| columns(&text(request))).max().unwrap_or(0)
        };
        let period_columns = widest(&period);
        let place_columns = widest(&|request| line(&request.place));
        for request in &example.requests {
            let start =
                format!("{:>period_columns$}  {:place_columns$}  ", period(request), line(&request.place));
            self.request(request, &start);
        }
        for text in &example.explanation {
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

    fn request(&mut self, request: &CitedRequest, start: &str) {
        let indent = DETAIL_INDENT + columns(start);
        let room = self.style.room(indent);
        let mark = line(&mark(request));
        let beside = line(&request.exchange.text(room.saturating_sub(columns(&mark) + 2)));
        if !beside.ends_with('…') && columns(&beside) + columns(&mark) + 2 <= room {
            let painted = if mark.is_empty() { mark } else { self.style.paint(Verdict::Invalid, &mark) };
            return self.push(DETAIL_INDENT, &format!("{start}{beside}  {painted}"));
        }
        let mut before = start.to_owned();
        for part in self.style.lines(&line(&request.exchange.text(room)), indent) {
            self.push(DETAIL_INDENT, &format!("{before}{part}"));
            before = " ".repeat(columns(start));
        }
        for part in self.style.lines(&mark, indent).iter().filter(|part| !part.is_empty()) {
            self.push(indent, &self.style.paint(Verdict::Invalid, part));
        }
    }

    fn unbroken(&mut self, rules: &[&ListedRule]) {
        for (nth, rule) in rules.iter().enumerate() {
            let sentence = &rule.result.rule;
            match &rule.result.outcome {
                RuleOutcome::Held { evidence } => self.title('✓', Verdict::Valid, sentence, evidence),
                RuleOutcome::NotTested { reason } => {
                    self.title('?', Verdict::Unknown, sentence, "");
                    // Neighbours with one reason share it.
                    if rules.get(nth + 1).is_none_or(|next| next.result.outcome != rule.result.outcome) {
                        self.detail(&format!("Not tested: {}", cut(reason, EXPLANATION_CHARS)));
                    }
                }
                RuleOutcome::Broken { .. } => {}
            }
        }
    }
}
