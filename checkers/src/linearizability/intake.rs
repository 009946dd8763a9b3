//! Takes operations one by one and groups their calls by object: by key, then by the model's partition.

use std::collections::HashMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::{Duration, Instant};

use ordeal_core::{EarlyAnomaly, Event, EventKind, Finding, Intake, Key, Model, Operation, Timed, Verdict};
use serde_json::Value;

use super::chances::{Answers, Locks};
use super::cite::Calls;
use super::finding::{Settings, name, report};
use super::object::Typed;
use super::rules;
use super::taken::{Subject, Taken};
use super::variants::{Hindsight, TypedVariants, Variants};
use super::window::{self, Past, RunningCalls, WindowVerdict};
use crate::finding::format::of_key;
use crate::history::hashing::FastMap;
use ordeal_core::sorting::sort_by_numbers;

/// The calls of one independent part of the history.
struct Part<M: Model> {
    /// The number of its key.
    key: u32,
    part: u64,
    calls: Calls<M::Call>,
    /// The calls that are forgotten.
    past: Option<Box<Past<M>>>,
    /// Whether it is among the changed ones.
    is_changed: bool,
}

/// The time for which one check during a run may search.
const WINDOW_TIME: Duration = Duration::from_secs(1);

/// An index of keys and their parts.
#[derive(Debug, Default)]
struct Keys {
    /// The numbers of the keys below [`SMALL_KEYS`], again, by position.
    small: Vec<Option<u32>>,
    ints: FastMap<i64, u32>,
    texts: HashMap<String, u32>,
    without: Option<u32>,
    /// For each key its first part, with the number of its object; most keys have only one.
    first: Vec<(u64, u32)>,
    /// All other parts.
    rest: FastMap<(u32, u64), u32>,
}

const SMALL_KEYS: i64 = 1 << 14;

/// No object yet.
const NO_OBJECT: u32 = u32::MAX;

impl Keys {
    /// The number of a key: its position in `keys`.
    #[inline]
    fn number(&mut self, key: Option<&Key>, keys: &mut Vec<Option<Key>>) -> u32 {
        let Some(&Key::Int(small @ 0..SMALL_KEYS)) = key else { return self.look_up(key, keys) };
        let at = small as usize;
        self.small.get(at).copied().flatten().unwrap_or_else(|| {
            let number = self.look_up(key, keys);
            self.small.resize(self.small.len().max(at + 1), None);
            self.small[at] = Some(number);
            number
        })
    }

    #[inline(never)]
    fn look_up(&mut self, key: Option<&Key>, keys: &mut Vec<Option<Key>>) -> u32 {
        let known = match key {
            Some(Key::Int(n)) => self.ints.get(n).copied(),
            Some(Key::Text(text)) => self.texts.get(text).copied(),
            None => self.without,
        };
        known.unwrap_or_else(|| {
            let number = keys.len() as u32;
            match key {
                Some(Key::Int(n)) => drop(self.ints.insert(*n, number)),
                Some(Key::Text(text)) => drop(self.texts.insert(text.clone(), number)),
                None => self.without = Some(number),
            }
            keys.push(key.cloned());
            self.first.push((0, NO_OBJECT));
            number
        })
    }

    /// The object of a part of a key; `next` if it is new.
    #[inline]
    fn object(&mut self, key: u32, part: u64, next: u32) -> u32 {
        let first = &mut self.first[key as usize];
        if first.1 == NO_OBJECT {
            *first = (part, next);
        }
        match *first {
            (first_part, object) if first_part == part => object,
            _ => *self.rest.entry((key, part)).or_insert(next),
        }
    }
}

/// Whether operations of a function are checked.
pub(super) type Filter = Box<dyn Fn(&str) -> bool + Send + Sync>;

/// Takes operations for one check.
pub(super) struct LinearizableIntake<'j, M: Model> {
    model: &'j M,
    pub(super) hindsight: Option<&'j dyn Hindsight<M>>,
    settings: Settings,
    only: Option<&'j Filter>,
    keys: Keys,
    taken: Taken,
    /// Only for a model of locks.
    locks: Option<Locks>,
    parts: Vec<Part<M>>,
    /// The parts that the next check during the run must look at.
    changed: Vec<u32>,
    /// What these checks have found. After anything but legal, there are no more of them.
    so_far: WindowVerdict,
}

impl<'j, M: Model> LinearizableIntake<'j, M> {
    pub(super) fn new(model: &'j M, settings: Settings, only: Option<&'j Filter>) -> Self {
        LinearizableIntake {
            model,
            hindsight: None,
            settings,
            only,
            keys: Keys::default(),
            taken: Taken::default(),
            locks: Locks::of(model.name()),
            parts: Vec::new(),
            changed: Vec::new(),
            so_far: WindowVerdict::Legal,
        }
    }

    fn is_checked(&self, op: &Operation<'_>) -> bool {
        self.only.is_none_or(|passes| passes(op.f()))
    }

    /// A part of a key, which is about to change.
    fn part(&mut self, key: u32, part: u64) -> &mut Part<M> {
        let next = self.parts.len() as u32;
        let object = self.keys.object(key, part, next);
        if object == next {
            self.parts.push(Part { key, part, calls: Calls::default(), past: None, is_changed: false });
        }
        let part = &mut self.parts[object as usize];
        if !std::mem::replace(&mut part.is_changed, true) {
            self.changed.push(object);
        }
        part
    }

    /// Checks the parts that have changed.
    fn check_changes(&mut self, operations: &[Operation<'_>]) -> WindowVerdict {
        let mut running: FastMap<u32, RunningCalls<M::Call>> = FastMap::default();
        for op in operations {
            if self.is_checked(op) {
                let key = self.keys.number(op.key(), &mut self.taken.keys);
                let Ok(call) = self.read(op) else { return WindowVerdict::Unknown };
                let running = running.entry(key).or_default();
                running.calls.extend(call.map(|(call, _)| Timed { call, start: op.call, end: op.ret }));
                running.since = running.since.min(op.call);
            }
        }
        let LinearizableIntake { model, settings, .. } = *self;
        for object in std::mem::take(&mut self.changed) {
            let Part { key, calls, past, is_changed, .. } = &mut self.parts[object as usize];
            let running = running.remove(key).unwrap_or_default();
            // A running call that explains a result may still fail.
            *is_changed = !running.calls.is_empty();
            self.changed.extend(is_changed.then_some(object));
            let deadline = Instant::now() + ordeal_core::speed::in_real_time(WINDOW_TIME);
            match window::check(model, past, calls, &running, (deadline, settings.budget.memory_bytes)) {
                WindowVerdict::Legal => {}
                other => return other,
            }
        }
        WindowVerdict::Legal
    }

    fn read(&self, op: &Operation<'_>) -> Result<Option<(M::Call, u64)>, String> {
        let model = self.model;
        let read = || {
            let call = match op.kind() {
                EventKind::Fail => model.refusal(op),
                _ => model.call(op),
            }?;
            Ok(call.map(|call| {
                let part = model.partition(&call);
                (call, part)
            }))
        };
        let panicked = |_| Err(format!("the model {} panicked", model.name()));
        if op.ret < op.call {
            return Err("the operation ends before it begins".to_owned());
        }
        catch_unwind(AssertUnwindSafe(read)).unwrap_or_else(panicked)
    }
}

impl<M: Model> Intake for LinearizableIntake<'_, M> {
    fn take(&mut self, op: &Operation<'_>) {
        if !self.is_checked(op) {
            return;
        }
        let key = self.keys.number(op.key(), &mut self.taken.keys);
        if let Some(locks) = &mut self.locks {
            locks.take(key as usize, op);
        }
        match self.read(op) {
            Ok(None) if op.f() == "read" && op.output().is_some_and(Value::is_null) => {
                self.taken.null_reads += 1;
            }
            Ok(None) => {
                if op.kind() == EventKind::Ok {
                    self.taken.function(op.f()).2 += 1;
                } else if op.kind() == EventKind::Fail {
                    self.taken.suspects.take_failed(key, op, &mut self.taken.citations);
                }
            }
            Ok(Some((call, part))) => {
                self.taken.function(op.f()).1 = true;
                let cite = self.taken.citations.cite(op);
                self.taken.ok += usize::from(op.kind() == EventKind::Ok);
                let Part { calls, past, .. } = self.part(key, part);
                calls.push(Timed { call, start: op.call, end: op.ret }, cite);
                if past.as_ref().is_some_and(|past| op.ret < past.latest_start) {
                    // Operations did not come in the order of their ends.
                    self.so_far = WindowVerdict::Unknown;
                }
            }
            Err(why) => {
                let why = || format!("{}event {}: {why}", of_key(op.key()), op.index());
                // What the model ignores without an answer has changed nothing.
                let unanswered = Operation { complete: None, ret: Operation::OPEN, ..*op };
                if !matches!(self.read(&unanswered), Ok(None)) {
                    self.taken.unread.entry(key).or_insert_with(why);
                } else if self.taken.skipped.as_ref().is_none_or(|(first, _)| op.index() < *first) {
                    self.taken.skipped = Some((op.index(), why()));
                }
            }
        }
    }

    fn mark(&mut self, event: &Event) {
        self.taken.suspects.mark(event);
    }

    fn catch_up(&mut self, running: &[Operation<'_>]) -> Option<Vec<EarlyAnomaly>> {
        self.model.resumable().filter(|_| self.taken.unread.is_empty())?;
        if self.so_far == WindowVerdict::Legal {
            self.so_far = self.check_changes(running);
        }
        match self.so_far {
            WindowVerdict::Legal => Some(Vec::new()),
            WindowVerdict::Illegal => Some(vec![EarlyAnomaly::certain(rules::NAME)]),
            WindowVerdict::Unknown => None,
        }
    }

    fn finish(self: Box<Self>) -> Finding {
        let LinearizableIntake { model, hindsight, settings, mut taken, locks, mut parts, so_far, .. } =
            *self;
        taken.forgotten = parts.iter().flat_map(|part| &part.past).map(|past| past.calls).sum();
        let needs_all = || {
            let why = "the beginning of the history is needed again";
            Finding { forgotten: taken.forgotten, ..Finding::new(name(model.name()), Verdict::Unknown, why) }
        };
        if taken.forgotten > 0 && so_far != WindowVerdict::Legal {
            return needs_all();
        }
        // The order must not depend on which operation was taken first.
        let ranks = taken.ranks();
        sort_by_numbers(&mut parts, |part| (ranks[part.key as usize], part.part));
        // Part 0, which comes first, is the whole object: then its parts are not checked separately.
        parts.dedup_by(|part, whole| {
            let joins = whole.part == 0 && whole.key == part.key;
            if joins {
                whole.calls.append(&mut part.calls);
            }
            joins
        });
        for part in &mut parts {
            part.calls.sort();
        }
        let answers = |Part { calls, past, .. }: &Part<M>| {
            let mut answers = past.as_ref().map_or_else(Answers::default, |past| past.answers.clone());
            answers.add(model, hindsight, calls.timed.iter());
            answers.count
        };
        taken.chances = locks.map_or_else(|| parts.iter().map(answers).sum(), Locks::contested);
        let objects = parts.iter().map(|Part { calls, past, .. }| {
            Typed::new(model, &calls.timed).from(past.as_ref().map(|past| &past.state))
        });
        let objects: Vec<Typed<'_, M>> = objects.collect();
        let subjects = parts.iter().zip(&objects).map(|(part, object)| {
            let &Part { key, part, calls: Calls { ref cites, .. }, .. } = part;
            Subject { key, part, cites, object }
        });
        let variants = |at: usize, deadline| {
            Box::new(TypedVariants::new(&objects[at], parts[at].part, hindsight, deadline))
                as Box<dyn Variants>
        };
        let finding = report(model.name(), settings, &taken, &subjects.collect::<Vec<_>>(), &variants);
        if taken.forgotten > 0 && finding.verdict != Verdict::Valid { needs_all() } else { finding }
    }
}
