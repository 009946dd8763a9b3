//! Describes a violation in words and as data.

use ordeal_core::{Anomaly, Key};
use serde_json::{Value, json};

use super::cite::{Citations, Cite};
use super::decide::Violation;
use super::object::States;
use super::taken::Subject;
use super::verify::{Gone, gone};
use crate::format::{Asked, cut, listed, of_key, quoted, seconds};
use crate::models::members::change;
use crate::recall::distinct;

/// The name of the anomaly.
pub(super) const NAME: &str = "nonlinearizable";

/// The number of operations of the core that a message lists.
const IN_MESSAGE: usize = 6;
/// The number of operations that fit into one sentence.
const IN_LEAD: usize = 4;
/// The length to which an operation is shortened, in characters.
const SHORT: usize = 60;
/// The number of operations that the details list.
const IN_DETAILS: usize = 50;
/// A core of more operations than this is not worth showing.
const READABLE: usize = 40;
/// The number of operations shown from the end of the longest order.
const LAST: usize = 10;
/// The number of states kept while an order is replayed.
const STATES: usize = 1_000;

/// An object without a valid order.
pub(super) struct Case<'a> {
    pub(super) key: Option<&'a Key>,
    pub(super) subject: &'a Subject<'a>,
    pub(super) citations: &'a Citations,
    /// States are as the object [keeps](super::Object::kept) them.
    pub(super) violation: &'a Violation<u32>,
}

impl Case<'_> {
    fn describe(&self, at: u32) -> String {
        self.subject.object.describe(at)
    }

    fn in_words(&self, at: u32) -> String {
        format!("`{}` ({})", self.describe(at), self.asked(at).client_when())
    }

    fn datum(&self, at: u32) -> Value {
        self.citations.as_data(self.cite(at), &self.describe(at))
    }

    fn data(&self, calls: impl IntoIterator<Item = u32>) -> Value {
        calls.into_iter().take(IN_DETAILS).map(|at| self.datum(at)).collect()
    }

    /// The core, if it is small enough to read.
    fn core(&self) -> Option<&[u32]> {
        self.violation.core.as_deref().filter(|core| core.len() <= READABLE)
    }

    /// For a core that is too long to read: a call that needs a state which had been replaced, if there is one.
    fn gone(&self) -> Option<Gone> {
        let core = self.violation.core.as_deref().filter(|core| core.len() > READABLE)?;
        gone(self.subject.object, core)
    }

    /// The last operations of the longest order, oldest first.
    fn last(&self) -> &[u32] {
        let prefix = self.violation.prefix.as_deref().unwrap_or_default();
        &prefix[prefix.len().saturating_sub(LAST)..]
    }

    /// The shown part of the longest order: the state before its last operations, and each of them with the state after
    /// it.
    fn longest_order(&self) -> Option<Value> {
        let prefix = self.violation.prefix.as_deref()?;
        let last = self.last();
        let object = self.subject.object;
        let states = self.states_from(prefix, prefix.len() - last.len());
        let before = states.first().map(|&state| object.kept(state));
        let row = |(&at, states): (&u32, &[u32])| {
            let mut datum = self.datum(at);
            datum["state"] = object.kept(states[1]).into();
            if let Some(change) = change(&object.kept_in_full(states[0]), &object.kept_in_full(states[1])) {
                datum["change"] = change;
            }
            datum
        };
        let shown: Vec<Value> = last.iter().zip(states.windows(2)).map(row).collect();
        Some(json!({ "total": prefix.len(), "before": before, "last": shown }))
    }

    /// The state before the operation at position `from` of an order, and the state after each one from there on; one
    /// of them if there are several.
    fn states_from(&self, order: &[u32], from: usize) -> Vec<u32> {
        let object = self.subject.object;
        let mut states = object.states();
        let mut current = vec![states.init()];
        let mut shown = Vec::new();
        let mut show = |states: &dyn States, current: &[u32]| {
            shown.extend(current.first().map(|&state| states.keep(state)));
        };
        for (place, &at) in order.iter().enumerate() {
            if place >= from {
                show(&*states, &current);
            }
            let mut next = Vec::new();
            current.iter().for_each(|&state| states.step(state, at, &mut next));
            next.sort_unstable();
            next.dedup();
            current = next;
            // States may be large, and only the latest are needed.
            if states.len() > STATES {
                let renamed = states.keep_only(&mut current.iter().copied());
                current.iter_mut().for_each(|state| *state = renamed[*state as usize]);
            }
        }
        show(&*states, &current);
        shown
    }

    /// The calls that ran at the same time as this one.
    fn around(&self, failing: u32) -> impl Iterator<Item = u32> {
        let object = self.subject.object;
        let this = object.time(failing);
        (0..object.len() as u32).filter(move |&at| {
            let call = object.time(at);
            at != failing && call.start <= this.end && this.start <= call.end
        })
    }

    fn states(&self) -> Vec<String> {
        self.violation.states.iter().map(|&state| self.subject.object.kept(state)).collect()
    }

    fn cite(&self, at: u32) -> &Cite {
        &self.subject.cites[at as usize]
    }

    fn asked(&self, at: u32) -> Asked<'_> {
        self.citations.asked(self.cite(at))
    }

    /// `` n2 answered `read 1` at 1.204 s ``; of a write, that it was acknowledged.
    fn did(&self, at: u32) -> String {
        self.asked(at).did(self.verb(at), self.describe(at))
    }

    fn verb(&self, at: u32) -> &'static str {
        if self.subject.object.reads_only(at) { "answered" } else { "acknowledged" }
    }

    /// One answer contradicts an earlier one.
    fn contradiction(&self, then: u32, first: u32) -> String {
        let object = self.subject.object;
        let (answer, earlier) = (self.describe(then), self.describe(first));
        let long_before = self.cite(then).after(self.cite(first));
        if answer.chars().count() > SHORT && object.contradict(first, then) {
            // The answer is too long to quote, so only say what it lacks.
            let answered = self.asked(then).did("answered", answer.split(' ').next().unwrap_or_default());
            let place = self.asked(first).place();
            return match object.reads_only(first) {
                true => format!(
                    "{answered} and left out or moved something that {place} had shown {long_before} it was \
                     asked"
                ),
                false => format!(
                    "{answered} without {}, which {place} had acknowledged {long_before} it was asked",
                    quoted(earlier)
                ),
            };
        }
        let had = self.asked(first).had(self.verb(first), &earlier);
        format!("{}, although {had} {long_before} it was asked", self.did(then))
    }

    /// What is wrong, in one sentence, and the call to blame.
    fn lead(&self, gone: Option<&Gone>) -> (String, Option<u32>) {
        let object = self.subject.object;
        if let Some(&Gone { needy, other }) = gone {
            let nothing = "and nothing that happened in between brings that back";
            return (format!("{}, {nothing}", self.contradiction(needy, other)), Some(needy));
        }
        let core = self.core().filter(|core| core.len() <= IN_LEAD).unwrap_or_default();
        if let [one] = *core {
            return (format!("{}, which nothing in the history can explain", self.did(one)), Some(one));
        }
        // A read that comes after all the others of the core contradicts them.
        let contradicts = |&at: &u32| core.len() == 2 || object.reads_only(at);
        let last = core.iter().copied().max_by_key(|&at| object.time(at).start).filter(contradicts);
        let failing = self.violation.failing.filter(|at| core.contains(at)).or(last);
        if let Some(then) = failing.filter(|&at| !self.cite(at).is_open()) {
            let earlier = core.iter().copied().filter(|&at| object.time(at).end < object.time(then).start);
            if let Some(first) = earlier.max_by_key(|&at| object.time(at).end) {
                return (self.contradiction(then, first), Some(then));
            }
        }
        let one = |&at: &u32| {
            let unknown = if self.cite(at).is_open() { " (outcome unknown)" } else { "" };
            format!("{}{unknown}", self.asked(at).named(cut(&self.describe(at), 2 * SHORT / core.len())))
        };
        if !core.is_empty() {
            let from_ns = core.iter().map(|&at| self.asked(at).from_ns).min().unwrap_or(0);
            let has_times = core.iter().any(|&at| self.asked(at).to_ns.unwrap_or(self.asked(at).from_ns) > 0);
            let since = if has_times { format!("from {} on ", seconds(from_ns)) } else { String::new() };
            let core: Vec<String> = core.iter().map(one).collect();
            return (
                format!("{since}no order allows these answers: {}", core.join(", ")),
                self.violation.failing,
            );
        }
        let lead = match self.violation.failing {
            Some(at) => format!("{}, which no order of the operations before it allows", self.did(at)),
            None => {
                format!("no order of all operations explains what was answered to these {}", object.len())
            }
        };
        (lead, self.violation.failing)
    }

    fn message(&self, lead: &str, gone: Option<&Gone>) -> String {
        let mut sentences = vec![of_key(self.key) + lead];
        if let Some(failing) = self.violation.failing {
            let states = self.states();
            let more = match self.violation.states_total - states.len() {
                0 => String::new(),
                more => format!(" and {more} more"),
            };
            sentences.push(format!(
                "{} cannot be placed in any order: when it ended, the only possible states were {}{more}",
                self.in_words(failing),
                states.join("; "),
            ));
        }
        if let Some(&Gone { needy, other }) = gone {
            let (needy, other) = (self.in_words(needy), self.in_words(other));
            sentences.push(format!(
                "{needy} found what was certainly gone: {other} shows something else and ended before, \
                 and everything that could have brought it back ended before that one began, or began later"
            ));
        } else if let Some(core) = self.core() {
            let (these, prove) = match core.len() {
                1 => ("This operation".to_owned(), "proves"),
                n => (format!("These {n} operations"), "prove"),
            };
            let core: Vec<String> = core.iter().map(|&at| self.in_words(at)).collect();
            sentences.push(format!(
                "{these} alone {prove} the violation, whatever else took effect and when: {}",
                listed(&core, IN_MESSAGE, "; "),
            ));
        }
        sentences.join(". ") + "."
    }

    /// The indices of the events that the anomaly cites.
    fn events(&self, gone: Option<&Gone>) -> Vec<u64> {
        let failing = self.violation.failing;
        let cited = match (self.core(), gone) {
            (Some(core), _) => core.to_vec(),
            (None, Some(&Gone { needy, other })) => vec![other, needy],
            (None, None) => self.last().to_vec(),
        };
        let mut cited: Vec<u32> = cited.into_iter().chain(failing).take(IN_DETAILS).collect();
        if cited.is_empty() {
            // All that is known is that there is no order: cite the first operation.
            cited.push(0);
        }
        distinct(cited.into_iter().flat_map(|at| self.citations.events(self.cite(at))))
    }

    /// The anomaly.
    pub(super) fn anomaly(&self) -> Anomaly {
        let (violation, gone) = (self.violation, self.gone());
        let gone = gone.as_ref();
        let core = self.core().map(|core| {
            json!({
                "operations": self.data(core.iter().copied()),
                "total": core.len(),
                "minimal": violation.minimal,
                "proven": violation.proven,
                "meaning": "no order exists even if every other operation may take effect at any time or \
                 never",
            })
        });
        let (lead, blamed) = self.lead(gone);
        let anomaly = Anomaly {
            name: NAME.to_owned(),
            message: self.message(&lead, gone),
            key: self.key.cloned(),
            events: self.events(gone),
            details: json!({
                "cannot_be_placed": violation.failing.map(|at| self.datum(at)),
                "possible_states": self.states(),
                "possible_states_total": violation.states_total,
                "longest_order": self.longest_order(),
                "at_the_same_time": violation.failing.map(|at| self.data(self.around(at))),
                "core": core,
            }),
        };
        match blamed {
            Some(at) => anomaly.blaming(self.cite(at).index()),
            None => anomaly,
        }
    }
}
