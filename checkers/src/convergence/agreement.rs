//! After healing and settling, all nodes give the same answers.
//!
//! For each key and each configured function, the checker compares the last successful answer of each node in the phase
//! `final-reads`. It skips keys that were changed during that phase, or may have been: there, different answers prove
//! nothing.
//!
//! For a system that only promises to converge, it also keeps a [`Trail`]. Answers that differ are then a violation if
//! each node has given the same one in the round before, and otherwise the nodes are still changing.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::rules::{Cause, CheckerRules, Excuse, Ground, Rule};
use ordeal_core::{
    Anomaly, EarlyAnomaly, Event, EventKind, Finding, Key, Operation, Phase, Phases, Remark, Verdict,
};
use serde_json::Value;

use super::divergence::{Answer, Answers, Form, divergence};
use super::spread::{IN_TIME, Spread};
use super::trail::{self, Trail};
use crate::finding::about::About;
use crate::finding::format::of_key;
use crate::history::recall::Witnesses;
use crate::history::streaming::{CheckState, Streaming, impl_checker};
use crate::history::value::Atom;
use ordeal_core::text::{count, listed};

/// Registry entry.
pub(crate) const ABOUT: About = About { name: "convergence", about: "the final reads of all nodes agree" };

const AGREE: Rule = Rule {
    sentence: "After healing, all nodes give the same answers",
    anomalies: &["divergence"],
    causes: &[Cause::Plain("a node misses a change for good, or nodes resolve a conflict differently")],
    evidence: "written object(s) on several nodes",
};
pub(crate) const RULES: CheckerRules =
    CheckerRules::new(ABOUT.name, &[AGREE]).with_optional(&[IN_TIME]).with_main(&[AGREE, IN_TIME]);

/// The number of divergent keys that get an anomaly; the rest are only counted.
const REPORTED: usize = 50;

/// Checks that the final reads of all nodes agree.
#[derive(Clone, Debug)]
pub struct Convergence {
    reads: Vec<Cow<'static, str>>,
    as_sets: bool,
    computed: bool,
    /// Whether nodes may differ by writes of unknown outcome for good.
    ignores_unknown: bool,
    keeps_trail: bool,
    /// The promised time in which nodes agree.
    agree_ms: Option<u64>,
}

impl Convergence {
    /// Compares the answers to these functions, which must all be read-only. Every other function is taken to change
    /// its key.
    pub fn new<F: Into<Cow<'static, str>>>(reads: impl IntoIterator<Item = F>) -> Self {
        Convergence {
            reads: reads.into_iter().map(Into::into).collect(),
            as_sets: false,
            computed: false,
            ignores_unknown: false,
            keeps_trail: false,
            agree_ms: None,
        }
    }

    /// Computed answers may change without a write of their key.
    fn measures_spread(&self) -> bool {
        self.keeps_trail && !self.computed
    }

    /// For answers computed from the writes, such as a sum: if the outcome of any write is unknown, a difference proves
    /// nothing.
    #[must_use]
    pub fn of_computed(mut self) -> Self {
        self.computed = true;
        self
    }

    /// Ignores order and duplicates in arrays.
    #[must_use]
    pub fn as_sets(mut self) -> Self {
        self.as_sets = true;
        self
    }

    /// Leaves out the elements whose addition has an unknown outcome, if those may vanish.
    #[must_use]
    pub fn ignoring_unknown(mut self, may_vanish: bool) -> Self {
        self.ignores_unknown = may_vanish;
        self
    }

    /// Prepares it for a system that only promises to converge, whose final reads are repeated while they change.
    #[must_use]
    pub fn eventually(mut self) -> Self {
        self.keeps_trail = true;
        self
    }

    /// Also demands that the nodes of such a system agree in this time.
    #[must_use]
    pub fn within(mut self, agree_ms: Option<u64>) -> Self {
        self.agree_ms = agree_ms;
        self
    }
}

/// Collected from the history.
#[derive(Default)]
pub(crate) struct Gathered {
    answers: BTreeMap<(Option<Key>, String), Answers>,
    /// Keys that may have changed during the final reads.
    changed: BTreeSet<Option<Key>>,
    /// By key, what mutations of unknown outcome would write: they may take effect at any time, even between two final
    /// reads.
    unknown: BTreeMap<Option<Key>, BTreeSet<Atom>>,
    nodes: BTreeSet<String>,
    trail: Trail,
    spread: Spread,
}

impl_checker!(Convergence, ABOUT);

impl Streaming for Convergence {
    type Kept = Gathered;

    fn take(&self, work: &mut CheckState<Gathered>, op: &Operation<'_>) {
        let CheckState { who, phases, kept: gathered, .. } = work;
        let node = op.invoke.node.as_deref();
        if let Some(node) = node.filter(|node| !gathered.nodes.contains(*node)) {
            gathered.nodes.insert(node.to_owned());
        }
        if !self.reads.iter().any(|f| f == op.f()) {
            if self.keeps_trail {
                gathered.trail.take_write(op, who);
            }
            if self.measures_spread() {
                gathered.spread.take_write(op, who);
            }
            return gathered.take_change(op, phases);
        }
        if self.keeps_trail
            && let Some(value) = op.output()
        {
            let digest = trail::digest(value, self.as_sets);
            gathered.trail.take_read(op, digest, phases);
            if self.measures_spread() {
                gathered.spread.take_read(op, digest, who);
            }
        }
        let (Some(node), Some(value)) = (node, op.output()) else {
            return;
        };
        if phases.is_final(op.invoke) {
            let answer = Answer { op: who.remember(op), value: value.clone(), object: trail::object(op) };
            let f = match op.input() {
                input if self.keeps_trail && !input.is_null() => format!("{} {input}", op.f()),
                _ => op.f().to_owned(),
            };
            let answers = gathered.answers.entry((op.key().cloned(), f)).or_default();
            let later = |last: &Answer| (last.op.ret, last.op.index()) < (answer.op.ret, answer.op.index());
            if answers.get(node).is_none_or(later) {
                answers.insert(node.to_owned(), answer);
            }
        }
    }

    fn mark(&self, gathered: &mut Gathered, event: &Event) {
        if self.keeps_trail {
            gathered.trail.mark(event);
            gathered.spread.mark(event);
        }
    }

    fn catch_up(&self, work: &mut CheckState<Gathered>, _: &[Operation<'_>]) -> Option<Vec<EarlyAnomaly>> {
        work.kept.answers.is_empty().then(Vec::new)
    }

    fn conclude(&self, work: CheckState<Gathered>) -> Finding {
        let finding = self.compare(&work.who, &work.kept);
        let (finding, lag) = work.kept.spread.judge(finding, &work.who, self.agree_ms);
        let notes = Vec::from_iter(work.kept.trail.time_to_agree(&work.phases).into_iter().chain(lag));
        if finding.verdict == Verdict::Valid && !notes.is_empty() {
            finding.with_remarks(Remark::Note, notes)
        } else {
            finding
        }
    }
}

impl Gathered {
    fn take_change(&mut self, op: &Operation<'_>, phases: &Phases) {
        let invoked_then = phases.is_final(op.invoke);
        // An operation without a completion runs until the end of the history.
        let ended_then =
            op.complete.map_or(phases.began(Phase::FinalReads).is_some(), |e| phases.is_final(e));
        if op.kind() != EventKind::Fail && (invoked_then || ended_then) {
            self.changed.insert(op.key().cloned());
        }
        if op.kind() == EventKind::Info {
            let written = match op.input() {
                // A compare-and-set: `[from, to]`.
                Value::Array(pair) if pair.len() == 2 => &pair[1],
                other => other,
            };
            self.unknown.entry(op.key().cloned()).or_default().insert(Atom::from(written));
        }
    }
}

impl Convergence {
    /// The form in which answers are compared.
    fn form(&self, answer: &Value) -> Form {
        match answer {
            Value::Array(elements) if self.as_sets => Form::Set(elements.iter().map(Atom::from).collect()),
            other => Form::Whole(Atom::from(other)),
        }
    }

    /// Whether the answers differ only by writes of unknown outcome.
    fn explained(&self, answers: &Answers, late: &BTreeSet<Atom>) -> bool {
        let settled = answers.values().filter_map(|answer| {
            let answer = &answer.value;
            match (self.form(answer), answer) {
                (Form::Set(elements), _) => Some(Form::Set(elements.difference(late).cloned().collect())),
                // `[version, value]`
                (Form::Whole(_), Value::Array(pair))
                    if pair.len() == 2 && late.contains(&Atom::from(&pair[1])) =>
                {
                    None
                }
                (Form::Whole(value), _) if late.contains(&value) => None,
                (Form::Whole(_), Value::Array(items)) => {
                    let others = items.iter().filter(|item| !holds(item, late)).cloned();
                    Some(Form::Whole(Atom::from(&Value::Array(others.collect()))))
                }
                (form, _) => Some(form),
            }
        });
        settled.collect::<BTreeSet<Form>>().len() <= 1
    }

    /// What the last answers of the nodes to one function on one key show.
    fn agreement(&self, key: &Option<Key>, answers: &Answers, gathered: &Gathered) -> Agreement {
        let mut values = answers.values().map(|answer| &answer.value);
        let first = values.next().unwrap_or(&Value::Null);
        if values.all(|value| value == first || self.form(value) == self.form(first)) {
            return Agreement::Reached;
        }
        let has_changed = |(node, answer): (&String, &Answer)| {
            gathered.trail.has_changed(answer.object, node, trail::digest(&answer.value, self.as_sets))
        };
        let explained = |late| self.computed || self.explained(answers, late);
        match answers.iter().map(has_changed).collect::<Option<Vec<bool>>>() {
            Some(changes) if changes.contains(&true) => Agreement::StillChanging,
            None if gathered.unknown.get(key).is_some_and(explained) => Agreement::PerhapsLate,
            _ => Agreement::Divergent,
        }
    }

    /// Whether a write may have changed what is read, so that a node could have missed it.
    fn is_written(&self, answers: &Answers, trail: &Trail) -> bool {
        answers
            .values()
            .any(|it| if self.keeps_trail { trail.has_varied(it.object) } else { !is_blank(&it.value) })
    }

    fn anomaly(
        &self,
        who: &Witnesses,
        key: Option<&Key>,
        f: &str,
        answers: &Answers,
        trail: &Trail,
    ) -> Anomaly {
        let mut groups: BTreeMap<Form, Vec<&str>> = BTreeMap::new();
        for (node, answer) in answers {
            groups.entry(self.form(&answer.value)).or_default().push(node);
        }
        let mut anomaly = divergence(who, key, f, answers, &groups);
        trail.cite_writes(&mut anomaly, &Vec::from_iter(answers.values().map(|answer| &answer.value)), who);
        anomaly
    }

    fn compare(&self, who: &Witnesses, gathered: &Gathered) -> Finding {
        let (mut compared, mut skipped, mut divergent) = (0, 0, 0);
        let (mut lonely, mut missing, mut late) = (Vec::new(), Vec::new(), Vec::new());
        let mut anomalies = Vec::new();
        let mut changing = Vec::new();
        let mut written = 0;
        let mut unsettled = Excuse::new(Ground::Undecidable("It may have changed during the final reads"));
        for ((key, f), answers) in &gathered.answers {
            let of = || of_key(key.as_ref());
            if gathered.changed.contains(key) {
                skipped += 1;
                if !matches!(self.agreement(key, answers, gathered), Agreement::Reached) {
                    unsettled.note(|| format!("{}the nodes differ on `{f}`", of()));
                }
                continue;
            }
            if answers.len() < 2 {
                let only: Vec<&str> = answers.keys().map(String::as_str).collect();
                lonely.push(format!("{}`{f}` by {} only", of(), only.join(", ")));
                continue;
            }
            let absent = gathered.nodes.iter().filter(|n| !answers.contains_key(*n));
            let absent: Vec<&str> = absent.map(String::as_str).collect();
            if !absent.is_empty() {
                missing.push(format!("{}`{f}` not by {}", of(), absent.join(", ")));
            }
            compared += 1;
            written += usize::from(self.is_written(answers, &gathered.trail));
            match self.agreement(key, answers, gathered) {
                Agreement::Reached => {}
                Agreement::PerhapsLate if self.ignores_unknown => {}
                Agreement::PerhapsLate => late.push(format!("{}`{f}`", of())),
                Agreement::StillChanging => changing.push(format!("{}`{f}`", of())),
                Agreement::Divergent => {
                    divergent += 1;
                    if anomalies.len() < REPORTED {
                        anomalies.push(self.anomaly(who, key.as_ref(), f, answers, &gathered.trail));
                    }
                }
            }
        }
        let answering: BTreeSet<&String> = gathered.answers.values().flat_map(BTreeMap::keys).collect();
        let (verdict, summary) = if divergent > 0 {
            let of = count(compared, "object");
            (Verdict::Invalid, format!("nodes disagree on {divergent} of {of}"))
        } else if !lonely.is_empty() {
            let lonely = listed(&lonely, 3, "; ");
            (Verdict::Vacuous, format!("fewer than two nodes answered: {lonely}"))
        } else if !missing.is_empty() {
            let missing = listed(&missing, 3, "; ");
            (Verdict::Unknown, format!("not every node answered every final read: {missing}"))
        } else if !changing.is_empty() {
            let why = "nodes were still changing during the final reads, so raise the manifest's `settle-ms`";
            (Verdict::Unknown, format!("{why}: {}", listed(&changing, 3, "; ")))
        } else if !late.is_empty() {
            let why = "the final reads differ only by writes of unknown outcome, which may have taken effect late, so \
                       raise the manifest's `settle-ms`";
            (Verdict::Unknown, format!("{why}: {}", listed(&late, 3, "; ")))
        } else if compared == 0 {
            let why = match (skipped, answering.len()) {
                (0, 0) => format!("no node answered a read in the phase `{}`", Phase::FinalReads.as_str()),
                _ => format!("all {} changed during the final reads", count(skipped, "object")),
            };
            (Verdict::Vacuous, why)
        } else {
            let nodes = count(answering.len(), "node");
            (Verdict::Valid, format!("{nodes} agree on {}", count(compared, "object")))
        };
        let mut finding = Finding::new(ABOUT.name, verdict, summary)
            .tested(&AGREE, written)
            .with("objects_compared", compared)
            .with("objects_changed_meanwhile", skipped)
            .with("objects_divergent", divergent)
            .with("nodes_answering", answering.len())
            .with("objects_not_answered_by_all", missing.len());
        if divergent > REPORTED {
            finding = finding.with_counts([("divergence", divergent)]);
        }
        Finding { anomalies, ..finding }.excusing(&RULES, &AGREE, &unsettled)
    }
}

/// Whether an item of a list is a written value, or a record that contains one.
fn holds(item: &Value, written: &BTreeSet<Atom>) -> bool {
    item.as_array().into_iter().flatten().chain([item]).any(|value| written.contains(&Atom::from(value)))
}

/// Whether an object that nobody has written may give this answer. No node can have missed a write of such an object.
fn is_blank(answer: &Value) -> bool {
    match answer {
        Value::Array(items) => items.iter().all(is_blank),
        Value::Object(fields) => fields.values().all(is_blank),
        other => other.is_null() || *other == 0,
    }
}

enum Agreement {
    Reached,
    /// The answers differ only by operations of unknown outcome.
    PerhapsLate,
    StillChanging,
    Divergent,
}
