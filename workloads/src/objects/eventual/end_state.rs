//! Recognises the end state of a system that only promises to converge, and whether it is still on its way there.

use std::borrow::Cow;
use std::collections::HashMap;

use ordeal_checkers::Expectations;
use ordeal_core::{EndState, Event, EventKind, Generator, Key, Op};
use serde_json::Value;

/// What a read asks for: its key, function and input.
type Question = (Option<Key>, Cow<'static, str>, Value);
/// The answer of each node.
type Answers = HashMap<Option<Cow<'static, str>>, Value>;

pub(crate) struct Converging {
    /// Chooses the reads of each round.
    reads: Box<dyn EndState>,
    /// What the answers must contain, if that is known.
    expectations: Option<Expectations>,
    as_sets: bool,
    /// The latest answers, from the first round on.
    answers: Option<HashMap<Question, Answers>>,
    /// The changes that the answers of this round lack.
    lacking: u64,
    has_changed: bool,
}

impl Converging {
    pub(crate) fn new(reads: Box<dyn EndState>, expectations: Option<Expectations>, as_sets: bool) -> Self {
        Converging { reads, expectations, as_sets, answers: None, lacking: 0, has_changed: false }
    }
}

impl EndState for Converging {
    fn observe(&mut self, op: &Op, completion: &Event) {
        self.reads.observe(op, completion);
        let Some(answers) = &mut self.answers else {
            return self.expectations.iter_mut().for_each(|it| it.observe(op, completion));
        };
        if completion.kind != EventKind::Ok {
            return;
        }
        let mut answer = completion.value.clone();
        if self.as_sets
            && let Value::Array(elements) = &mut answer
        {
            elements.sort_unstable_by_key(Value::as_i64);
            elements.dedup();
        }
        self.lacking += self.expectations.as_mut().map_or(0, |it| it.lacking(op.key.as_ref(), &answer));
        let of_nodes = answers.entry((op.key.clone(), op.f.clone(), op.value.clone())).or_default();
        self.has_changed |= of_nodes.get(&completion.node).is_some_and(|previous| *previous != answer);
        of_nodes.insert(completion.node.clone(), answer);
    }

    fn next_round(&mut self) -> Box<dyn Generator> {
        self.answers.get_or_insert_default();
        self.lacking = 0;
        self.has_changed = false;
        self.reads.next_round()
    }

    fn outstanding(&self) -> u64 {
        let differ = |answers: &&Answers| answers.values().any(|one| Some(one) != answers.values().next());
        self.lacking + self.answers.iter().flat_map(HashMap::values).filter(differ).count() as u64
    }

    fn has_changed(&self) -> bool {
        self.has_changed
    }
}
