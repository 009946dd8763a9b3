//! Registers and sets that accept changes on every node, and only promise to converge.
//!
//! Any read returns only values whose write had begun, and has not failed. The final reads lack what an acknowledged
//! change has replaced, and are not without an acknowledged value unless a deletion explains that. [`object`] has the
//! exact conditions. A write of unknown outcome counts as acknowledged once it was read. That the nodes agree is for [`super::agreement`] to check.
//!
//! Time O(operations + size of the reads), besides sorting the operations of each key.

mod excuses;
mod object;
pub(crate) mod rules;
mod sessions;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::rules::{Excuse, Ground, Rule};
use ordeal_core::sorting::sort_by_number;
use ordeal_core::{Anomaly, Checker, Event, Finding, Intake, Key, Op, Operation, Verdict};
use serde_json::Value;

use self::excuses::Excuses;
pub use self::object::Shape;
use self::object::{Action, Analysis, ElementOp, Object, Problem};
use self::sessions::SessionChances;
use crate::history::recall::{Keyed, no_array};
use crate::history::streaming::{CheckState, Streaming, start};
use crate::history::value::{Atom, items};
use crate::history::violations::LISTED;
use ordeal_core::text::count;

/// The checker, with what the system promises.
#[derive(Clone, Copy, Debug)]
pub struct Eventual {
    /// What the keys hold.
    pub shape: Shape,
    /// Whether the load may delete. It only changes the reason why deletion was not tested.
    pub can_delete: bool,
    /// Whether a set takes an element again, also after its removal.
    pub can_add_again: bool,
    /// Whether a value of unknown outcome may be lost although a read has shown it.
    pub may_vanish: bool,
    /// Whether each client of a register sees its own writes, and never goes back.
    pub has_sessions: bool,
    /// The resolution of the clocks by which the system orders changes, if it does.
    pub clock_resolution_ms: Option<u64>,
}

/// Collected from the history.
#[derive(Default)]
pub(crate) struct Gathered {
    objects: Keyed<Object>,
    /// Those of the harness.
    events: Vec<Event>,
}

impl Eventual {
    /// Makes the writes of unknown outcome due that were read, unless the system may lose them.
    fn confirm(&self, object: &mut Object) {
        if !self.may_vanish {
            object.confirm();
        }
    }

    /// For an object that can delete, and promises nothing further.
    pub fn new(shape: Shape) -> Self {
        Eventual {
            shape,
            can_delete: true,
            can_add_again: false,
            may_vanish: false,
            has_sessions: false,
            clock_resolution_ms: None,
        }
    }

    /// Appends the values of an answer in order. Returns false if it has the wrong form.
    fn read_into(&self, answer: &Value, values: &mut Vec<Atom>) -> bool {
        let from = values.len();
        match (self.shape, items(answer)) {
            // `[version, value]`
            (Shape::Register, Some([_, value])) => values.extend(value.as_i64().map(Atom::int)),
            (Shape::Register, None) => values.push(Atom::from(answer)),
            (Shape::Register, Some([])) => {}
            (Shape::Set, Some(elements)) => values.extend(elements.iter().map(Atom::from)),
            (Shape::Register, Some(_)) | (Shape::Set, None) => return false,
        }
        values[from..].sort_unstable();
        true
    }
}

impl Checker for Eventual {
    fn name(&self) -> String {
        let about = if self.shape == Shape::Register { rules::REGISTER } else { rules::SET };
        about.name.to_owned()
    }

    fn intake(&self) -> Option<Box<dyn Intake + '_>> {
        start(self)
    }
}

impl Streaming for Eventual {
    type Kept = Gathered;

    fn take(&self, work: &mut CheckState<Gathered>, op: &Operation<'_>) {
        let object = work.kept.objects.of(op.key());
        let action = match (op.f(), op.output()) {
            ("read", None) => return,
            ("read", Some(answer)) => {
                let from = object.values.len() as u32;
                if !self.read_into(answer, &mut object.values) {
                    return work.malformed.skip(op, || no_array(op, answer));
                }
                Action::Read(from, object.values.len() as u32)
            }
            (f, _) if f == self.shape.put() && !op.input().is_null() => Action::Put(Atom::from(op.input())),
            (f, _) if f == self.shape.removal() => {
                Action::Remove(if self.shape == Shape::Set { Atom::from(op.input()) } else { Atom::NULL })
            }
            (f, _) => {
                return work
                    .malformed
                    .note(op, || format!("`{f} {}` is not one of its operations", op.input()));
            }
        };
        let is_final = work.phases.is_final(op.invoke);
        object.steps.push(ElementOp {
            op: work.who.remember(op),
            action,
            kind: op.kind(),
            is_final,
            shown_by: None,
        });
    }

    fn mark(&self, gathered: &mut Gathered, event: &Event) {
        gathered.events.push(event.clone());
    }

    fn conclude(&self, work: CheckState<Gathered>) -> Finding {
        let excuses = Excuses::of(&work.kept.events, self.clock_resolution_ms);
        let mut tally = Tally::default();
        let mut lost_to_clocks = Excuse::new(CLOCKS);
        for (key, mut object) in work.kept.objects.sorted() {
            object.sort();
            self.confirm(&mut object);
            let analysis = Analysis::of(self.shape, self.can_add_again, &object, &work.who, &excuses);
            tally.judge(&analysis, key.as_ref(), self.has_sessions, &mut lost_to_clocks);
        }
        tally.finding(self, &lost_to_clocks)
    }
}

const CLOCKS: Ground = Ground::Allowed("Clocks tied or were wrong, which `clock-resolution-ms` allows");

#[derive(Default)]
struct Tally {
    keys_read_back: usize,
    chances: BTreeMap<Problem, usize>,
    sessions: SessionChances,
    /// The number of keys with each anomaly.
    violations: BTreeMap<&'static str, usize>,
    anomalies: Vec<(Problem, Anomaly)>,
}

impl Tally {
    fn judge(
        &mut self,
        analysis: &Analysis<'_>,
        key: Option<&Key>,
        has_sessions: bool,
        lost_to_clocks: &mut Excuse,
    ) {
        let object = analysis.object;
        let mut found = if has_sessions { sessions::flaws(analysis, &mut self.sessions) } else { Vec::new() };
        let mut flaws = Vec::new();
        let mut reads_of_values = 0;
        for read in object.reads() {
            reads_of_values += usize::from(!object.answer(read).is_empty());
            analysis.flaws_of_read(read, &mut flaws);
            if read.is_final {
                flaws.extend(analysis.flaws_of_end(object.answer(read)));
            }
            found.extend(flaws.drain(..).map(|flaw| (read, flaw)));
        }
        self.count(Problem::Unwritten, reads_of_values);
        if object.reads().any(|read| read.is_final) {
            self.count_chances_of_end(analysis);
        }
        let mut lost = BTreeSet::new();
        for (read, flaw) in found.extract_if(.., |(_, flaw)| flaw.is_excused) {
            if flaw.evidence.last().is_some_and(|change| lost.insert(change.op.index())) {
                lost_to_clocks
                    .note(|| rules::anomaly(analysis, key, read, &flaw).message.headline().to_owned());
            }
        }
        sort_by_number(&mut found, |(_, flaw)| flaw.problem as u64);
        found.dedup_by_key(|(_, flaw)| rules::rule(analysis.shape, flaw.problem).anomalies);
        for (read, flaw) in found {
            let keys =
                self.violations.entry(rules::rule(analysis.shape, flaw.problem).anomalies[0]).or_default();
            *keys += 1;
            if *keys <= LISTED {
                self.anomalies.push((flaw.problem, rules::anomaly(analysis, key, read, &flaw)));
            }
        }
    }

    fn count(&mut self, problem: Problem, chances: usize) {
        *self.chances.entry(problem).or_default() += chances;
    }

    fn count_chances_of_end(&mut self, analysis: &Analysis<'_>) {
        self.keys_read_back += 1;
        for (_, change, is_excused) in analysis.replacements() {
            let is_removal = matches!(change.action, Action::Remove(_));
            self.count(
                if is_removal { Problem::Removed } else { Problem::Overwritten },
                usize::from(!is_excused),
            );
        }
        let kept = match analysis.shape {
            Shape::Register => usize::from(analysis.emptiness().is_some_and(|flaw| !flaw.is_excused)),
            Shape::Set => {
                analysis.kept().count() + analysis.readded().filter(|flaw| !flaw.is_excused).count()
            }
        };
        self.count(Problem::Lost, kept);
    }

    fn finding(mut self, checker: &Eventual, lost_to_clocks: &Excuse) -> Finding {
        let keys = count(self.keys_read_back, "key");
        let kinds = Vec::from_iter(self.violations.iter().map(|(name, keys)| format!("{keys} {name}")));
        let (verdict, summary) = match (&kinds[..], self.keys_read_back) {
            ([], 0) => (Verdict::Vacuous, "no final read succeeded".to_owned()),
            ([], _) => (Verdict::Valid, format!("the changes of {keys} explain their final values")),
            _ => (Verdict::Invalid, format!("{} ({keys} read back)", kinds.join(", "))),
        };
        let mut finding = Finding::new(checker.name(), verdict, summary);
        let of = |problem| self.chances.get(&problem).copied().unwrap_or(0);
        let mut chances =
            Vec::from([Problem::Lost, Problem::Removed, Problem::Unwritten].map(|it| (it, of(it))));
        chances.push(match checker.shape {
            Shape::Register => (Problem::Overwritten, of(Problem::Overwritten)),
            Shape::Set => (Problem::Duplicate, of(Problem::Unwritten)),
        });
        if checker.has_sessions {
            chances.push((Problem::BehindOwnWrite, self.sessions.after_write));
            chances.push((Problem::BehindOwnRead, self.sessions.after_read));
        }
        let all: Vec<Rule> =
            chances.iter().map(|(problem, _)| *rules::rule(checker.shape, *problem)).collect();
        for (rule, (problem, chances)) in all.iter().zip(chances) {
            finding = finding.tested(rule, chances).independent(rule, &all);
            if problem == Problem::Removed && chances == 0 && !checker.can_delete {
                let f = checker.shape.removal();
                finding =
                    finding.not_tested(rule, &format!("if the client answers `{f}`, promise `deletes=true`"));
            }
        }
        if checker.clock_resolution_ms.is_some() {
            let lost = rules::rule(checker.shape, Problem::Lost);
            let rules = if matches!(checker.shape, Shape::Set) { rules::OF_SET } else { rules::OF_REGISTER };
            finding =
                finding.with("lost_to_clocks", lost_to_clocks.count).excusing(&rules, lost, lost_to_clocks);
        }
        if !self.violations.is_empty() {
            finding = finding.with_counts(self.violations);
        }
        sort_by_number(&mut self.anomalies, |(problem, _)| *problem as u64);
        Finding { anomalies: self.anomalies.into_iter().map(|(_, anomaly)| anomaly).collect(), ..finding }
    }
}

/// Follows a run, and tells how far the answer of a node is from an end state that [`Eventual`] accepts. It knows no
/// faults, so it accepts no more than that checker.
pub struct Expectations {
    checker: Eventual,
    work: CheckState<Gathered>,
    excuses: Excuses,
    position: u64,
}

impl Expectations {
    /// Before the first operation.
    pub fn new(checker: Eventual) -> Self {
        let excuses = Excuses::of(&[], checker.clock_resolution_ms);
        Expectations { checker, work: CheckState::default(), excuses, position: 0 }
    }

    /// Takes the operations of the load in the order of their completions.
    pub fn observe(&mut self, op: &Op, completion: &Event) {
        let invoke = Event { index: self.position, value: op.value.clone(), ..completion.clone() };
        let is_open = completion.kind == ordeal_core::EventKind::Info;
        let ret = if is_open { Operation::OPEN } else { self.position };
        let operation = Operation { invoke: &invoke, complete: Some(completion), call: self.position, ret };
        self.checker.take(&mut self.work, &operation);
        self.position += 1;
    }

    /// The number of changes that this answer lacks.
    pub fn lacking(&mut self, key: Option<&Key>, answer: &Value) -> u64 {
        let mut values = Vec::new();
        self.checker.read_into(answer, &mut values);
        let object = self.work.kept.objects.of(key);
        self.checker.confirm(object);
        let Eventual { shape, can_add_again, .. } = self.checker;
        let analysis = Analysis::of(shape, can_add_again, object, &self.work.who, &self.excuses);
        analysis.flaws_of_end(&values).iter().filter(|flaw| !flaw.is_excused).count() as u64
    }
}
