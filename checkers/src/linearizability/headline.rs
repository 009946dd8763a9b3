//! Says in one sentence which answer is wrong, and why.

use ordeal_core::sorting::sort_by_key;

use super::case::Case;
use super::due::Due;
use super::suspects::Resent;
use super::trial::Change;
use super::verify::Gone;
use crate::finding::format::quoted;
use crate::finding::wording::LONGEST;
use ordeal_core::text::{count, cut, listed};

/// The number of other operations, or of expected results, that fit into the sentence.
const LISTED: usize = 3;
/// The lengths to which quotations are cut, in characters, until the sentence is short enough.
const QUOTED: [usize; 5] = [60, 45, 32, 22, 12];

/// The call whose answer shows the violation.
pub(super) fn shown(case: &Case<'_>, gone: Option<&Gone>) -> Option<u32> {
    let object = case.subject.object;
    let core = case.core().unwrap_or_default();
    let in_core = |at: &u32| core.contains(at);
    let ended = core.iter().copied().filter(|&at| !case.cite(at).is_open());
    let shown = (case.cause.wrong_answer.filter(in_core))
        .or(case.cause.witness)
        .or(case.violation.failing)
        .or(gone.map(|gone| gone.needy))
        .or_else(|| ended.max_by_key(|&at| object.time(at).end))?;
    // A call that is impossible by itself also makes those fail that see its effect before it ends.
    match *core {
        [alone] if object.time(alone).start <= object.time(shown).end => Some(alone),
        _ => Some(shown),
    }
}

/// What is wrong. `change`: a change of effects that would explain the answer of the call `shown`.
pub(super) fn headline(
    case: &Case<'_>,
    shown: Option<u32>,
    change: Option<&Change<'_>>,
    gone: Option<&Gone>,
    due: Option<&Due>,
) -> String {
    let Some(shown) = shown else {
        let calls = case.subject.object.len();
        return format!("no order of all operations explains what was answered to these {calls}");
    };
    let stale = due.filter(|due| due.is_stale && due.call == shown);
    let time = |at: u32| case.subject.object.time(at);
    let replacer = stale.and_then(|due| due.source).filter(|&at| time(at).end < time(shown).start);
    let mut sentence = String::new();
    for chars in QUOTED {
        let words = Sentence { case, shown, chars };
        // A stale read needs no story.
        sentence = match (change, replacer) {
            (Some(_), Some(replacer)) => words.although(replacer),
            _ if stale.is_some() => words.text(None, gone),
            _ => words.text(change, gone),
        };
        if sentence.chars().count() <= LONGEST {
            break;
        }
    }
    sentence
}

struct Sentence<'a> {
    case: &'a Case<'a>,
    /// The call whose answer shows the violation.
    shown: u32,
    chars: usize,
}

impl Sentence<'_> {
    fn text(&self, change: Option<&Change<'_>>, gone: Option<&Gone>) -> String {
        let Sentence { case, shown, .. } = *self;
        let expected = self.expected();
        let did = self.did() + expected.as_deref().unwrap_or_default();
        // An answer that is wrong, but only shows through a later one.
        let earlier_answer = case.cause.wrong_answer.filter(|&at| at != shown).map(Change::WrongAnswer);
        let as_if = earlier_answer.map(|it| self.change(&it)).or_else(|| change.map(|it| self.change(it)));
        if let Some(as_if) = as_if {
            return format!("{did}, as if {as_if}");
        }
        if expected.is_some() {
            return did;
        }
        if let Some(gone) = gone.filter(|gone| gone.needy == shown) {
            return format!(
                "{}, and nothing that happened in between brings that back",
                self.although(gone.other)
            );
        }
        match case.core().filter(|core| core.contains(&shown)) {
            Some(core) => self.by_core(core),
            None => self.unplaced(),
        }
    }

    fn describe(&self, at: u32) -> String {
        cut(&self.case.describe(at), self.chars).into_owned()
    }

    fn verb(&self, at: u32) -> &'static str {
        let has_result = at == self.shown && self.expected().is_some();
        if has_result || self.case.subject.object.reads_only(at) { "answered" } else { "acknowledged" }
    }

    /// `` n2 answered `read 1` at 1.204 s ``; of a write, that it was acknowledged.
    fn did(&self) -> String {
        self.case.asked(self.shown).did(self.verb(self.shown), self.describe(self.shown))
    }

    /// `` `37` or `43` ``, which follow from the states that were possible when the call ended.
    fn alternatives(&self, texts: &[String]) -> Option<String> {
        let violation = self.case.violation;
        if texts.is_empty() || violation.failing != Some(self.shown) {
            return None;
        }
        let shown = Vec::from_iter(texts.iter().take(LISTED).map(|text| quoted(cut(text, self.chars))));
        let is_all = texts.len() <= LISTED && violation.states.len() == violation.states_total;
        Some(format!("{}{}", if is_all { "" } else { "for example " }, shown.join(" or ")))
    }

    fn expected(&self) -> Option<String> {
        if !self.case.variants.leads_with_result() {
            return None;
        }
        Some(format!(" where the model expected {}", self.alternatives(&self.case.expected())?))
    }

    fn unplaced(&self) -> String {
        let mut states = self.case.states();
        // The beginnings of long states look alike.
        if states.iter().any(|state| state.chars().count() > self.chars) {
            states.clear();
        }
        let states = self.alternatives(&states).map(|states| format!(": the state could be {states}"));
        format!(
            "{}, which no order of the operations before it allows{}",
            self.did(),
            states.unwrap_or_default()
        )
    }

    fn change(&self, change: &Change<'_>) -> String {
        let (cite, words) = self.case.changed(change);
        let named = self.case.citations.asked(cite).named_at(cut(&words, self.chars));
        match change {
            Change::WrongAnswer(_) => format!("{named} had been a wrong answer"),
            Change::Never(_) => format!("the acknowledged {named} had never taken effect"),
            Change::Twice(_, None) => format!("{named} had taken effect twice"),
            Change::Twice(_, Some(Resent { id: None, .. })) => {
                format!("the repeated {named} had taken effect twice")
            }
            Change::Twice(_, Some(Resent { id: Some(id), .. })) => {
                format!(
                    "the repeated request {} ({named}) had taken effect twice",
                    quoted(cut(id, self.chars))
                )
            }
            Change::Despite(_) => format!("the failed {named} had taken effect"),
        }
    }

    fn by_core(&self, core: &[u32]) -> String {
        let Sentence { case, shown, .. } = *self;
        let time = |at: u32| case.subject.object.time(at);
        let mut others =
            Vec::from_iter(core.iter().copied().filter(|&at| at != shown && !time(at).is_open()));
        let is_earlier = |&at: &u32| time(at).end < time(shown).start;
        let previous = others.iter().copied().filter(is_earlier).max_by_key(|&at| time(at).end);
        let answers = others.iter().filter(|&&at| case.variants.has_answer(at));
        // The sentence must not leave out another answer that may be the wrong one.
        let is_enough = |&previous: &u32| {
            others.len() == 1
                || case.subject.object.reads_only(shown)
                    && (case.cause.wrong_answer.is_some() || answers.clone().all(|&at| at == previous))
        };
        match previous.filter(is_enough) {
            _ if core.len() == 1 => format!("{}, which nothing in the history can explain", self.did()),
            Some(previous) if others.len() <= LISTED => self.although(previous),
            _ if others.is_empty() || others.len() > 2 * LISTED => self.unplaced(),
            _ => {
                sort_by_key(&mut others, |&at| !case.variants.has_answer(at));
                let named = Vec::from_iter(others.iter().map(|&at| case.asked(at).named(self.describe(at))));
                format!(
                    "{}, which no order allows together with {}",
                    self.did(),
                    listed(&named, LISTED, ", ")
                )
            }
        }
    }

    /// The answer contradicts an earlier one.
    fn although(&self, first: u32) -> String {
        let Sentence { case, shown, .. } = *self;
        let object = case.subject.object;
        let (answer, earlier) = (case.describe(shown), self.describe(first));
        let long_before = case.cite(shown).after(case.cite(first));
        if answer.chars().count() > QUOTED[0] && object.contradict(first, shown) {
            // The answer is too long to quote, so only say what it lacks.
            let answered = case.asked(shown).did("answered", answer.split(' ').next().unwrap_or_default());
            let place = case.asked(first).place();
            return match object.reads_only(first) {
                true => format!(
                    "{answered} and left out or moved something that {place} had shown {long_before} it was asked"
                ),
                false => format!(
                    "{answered} without {}, which {place} had acknowledged {long_before} it was asked",
                    quoted(earlier)
                ),
            };
        }
        let had = case.asked(first).had(self.verb(first), &earlier);
        format!("{}, although {had} {long_before} it was asked", self.did())
    }
}

/// What was verified about the story, as a sentence.
pub(super) fn story(case: &Case<'_>, blamed: u32) -> Option<String> {
    let (first, more) = case.cause.story.split_first()?;
    let first = Sentence { case, shown: blamed, chars: QUOTED[0] }.change(first);
    let more = match more.len() {
        0 => String::new(),
        n => format!(", and likewise {}", count(n, "other operation")),
    };
    Some(format!("All answers would have a legal order if {first}{more}; other explanations may fit too"))
}
