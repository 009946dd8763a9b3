//! Descriptions of violations.

use ordeal_core::{Anomaly, Message};

use super::direct::Direct;
use super::edges::last_writer;
use super::lists::{NONE, OddRead, StepEffect};
use super::{Analysis, REPORTED};
use crate::finding::format::quoted;
use crate::history::value::Atom;
use crate::history::violations::marked;
use crate::transactions::cycles::{Cycle, NO_ORDER};
use crate::transactions::graph::{Edge, Kind};
use crate::transactions::level::Visibility;
use crate::transactions::steps::Txn;
use crate::transactions::versions::anomaly;

/// The number of elements shown before the relevant one.
const SHOWN: usize = 3;

impl Analysis {
    /// The number of contradictions that need no graph, and descriptions of some of each kind.
    pub(super) fn direct_anomalies(&self, visibility: Visibility) -> (usize, Vec<Anomaly>) {
        let mut described: Vec<Anomaly> = Vec::new();
        let mut found = 0;
        if visibility >= Visibility::Committed {
            found += self.lists.odd.len();
            described.extend(self.lists.odd.iter().take(REPORTED).map(|odd| self.incompatible(odd)));
        } else if !self.lists.odd.is_empty() {
            let impossible = self.impossible_whatever_was_undone();
            found += impossible.len();
            described.extend(impossible.into_iter().take(REPORTED).map(|odd| self.incompatible(odd)));
        }
        found += self.places.repeated.len();
        described.extend(
            self.places.repeated.iter().take(REPORTED).map(|&(key, place)| self.repeated(key, place)),
        );
        let unwritten = self.places.unwritten.iter().filter(|&&(key, place)| {
            visibility >= Visibility::Committed
                || !self.lists.failed.contains_key(&(key, self.element(key, place)))
        });
        found += unwritten.clone().count();
        described.extend(unwritten.take(REPORTED).map(|&(key, place)| self.unwritten(key, place)));
        let mut by_kind: [usize; 5] = [0; 5];
        for direct in &self.walk.found {
            let (kind, excluded_by) = match direct {
                Direct::Internal { .. } => (0, Visibility::Uncommitted),
                Direct::Unrepeatable { .. } => (1, Visibility::Atomic),
                Direct::OutOfOrder { .. } => (2, Visibility::Uncommitted),
                Direct::Lost { .. } => (3, Visibility::Uncommitted),
                Direct::Intermediate { .. } => (4, Visibility::Committed),
            };
            if visibility >= excluded_by {
                found += 1;
                by_kind[kind] += 1;
                if by_kind[kind] <= REPORTED {
                    described.push(self.direct(direct));
                }
            }
        }
        (found, described)
    }

    /// Why the verdict is unknown.
    pub(super) fn explain_unclear(&self) -> String {
        match self.places.ambiguous.first() {
            Some(&(key, element, one, other)) => format!(
                "key {}: {element} was appended more than once, by {} and {}, and read: nobody can say \
                 whose it is",
                self.key(key),
                self.txn(one).name(),
                self.txn(other).name()
            ),
            None => "the order found does not reproduce the recorded results".to_owned(),
        }
    }

    /// Why one transaction must precede another.
    pub(super) fn why(&self, edge: &Edge) -> String {
        let (from, to) = (self.txn(edge.from).name(), self.txn(edge.to).name());
        let place = edge.label;
        let key = self.places.key(place);
        let name = self.key(key);
        let list = &self.lists.keys[key as usize];
        let at = (place - self.places.base[key as usize]) as usize;
        let reader = if list.reader == NONE { "nobody".to_owned() } else { self.txn(list.reader).name() };
        match (edge.kind, list.list.get(at)) {
            (Kind::Wr, Some(element)) => format!("{to} read {element} in key {name}, which {from} appended"),
            (Kind::Ww, Some(element)) => format!(
                "{to} appended {element} to key {name} after {from}'s {}, as {reader} read {}",
                self.element_of(edge.from, key, at),
                shown(&list.list[..=at])
            ),
            (Kind::Ww, None) if edge.from != last_writer(&self.places, key) => {
                format!("both appended to key {name}, which only one of two that overlap can")
            }
            (Kind::Ww, None) => format!(
                "{to} appended to key {name} what is not in {}, which ends with or after {from}'s and was \
                 read by {reader}",
                shown(&list.list)
            ),
            (Kind::Rw, Some(element)) => {
                format!("{from} read key {name} as {} without {to}'s {element}", shown(&list.list[..at]))
            }
            _ => format!("{from} read key {name} as {} without {to}'s", shown(&list.list)),
        }
    }

    /// The last element before `at` that a transaction appended.
    fn element_of(&self, txn: u32, key: u32, at: usize) -> String {
        let base = self.places.base[key as usize] as usize;
        let own = (0..at).rev().find(|&i| self.places.writer[base + i] == txn);
        own.map_or_else(|| "elements".to_owned(), |i| self.lists.keys[key as usize].list[i].to_string())
    }

    /// A transaction with its steps.
    pub(super) fn did(&self, txn: u32) -> String {
        let steps: Vec<String> = self
            .lists
            .steps_of(txn)
            .map(|step| {
                let step = &self.lists.steps[step];
                let name = self.key(step.key);
                match step.what {
                    StepEffect::Append(element) => format!("append {name} {element}"),
                    StepEffect::Read(len) => {
                        let list = &self.lists.keys[step.key as usize].list;
                        format!("r {name} {}", shown(list.get(..len as usize).unwrap_or(list)))
                    }
                    StepEffect::Odd => format!("r {name} […]"),
                }
            })
            .collect();
        let of = self.txn(txn);
        format!("{} ({}): {}", of.name(), of.client(), steps.join(", "))
    }

    fn txn(&self, txn: u32) -> &Txn {
        &self.lists.txns[txn as usize]
    }

    fn key(&self, key: u32) -> Atom {
        self.lists.keys[key as usize].key
    }

    fn anomaly(&self, name: &str, key: u32, message: impl Into<Message>, of: &[Txn]) -> Anomaly {
        anomaly(name, self.key(key), message, of)
    }

    pub(super) fn describe_cycle(&self, cycle: &Cycle) -> Anomaly {
        let known_as = cycle.known_as(|e| self.key_of(e));
        cycle.anomaly(NO_ORDER, cycle.name(), known_as, &self.lists.txns, &|e| self.why(e), &|t| self.did(t))
    }

    fn incompatible(&self, odd: &OddRead) -> Anomaly {
        let list = &self.lists.keys[odd.key as usize].list;
        let read = [&list[..odd.at], &odd.rest].concat();
        let (txn, other) = (self.txn(odd.txn), self.txn(odd.other));
        let mut message = Message::new(format!(
            "{} read `{}`{}, but {} read `{}`, and neither list begins with the other.",
            txn.full_name(),
            until(&read, odd.at),
            txn.at_time(),
            other.full_name(),
            until(list, odd.at),
        ));
        let mut cited = vec![*other, *txn];
        // What the earlier read has where the two differ.
        let (earlier, later) = if other.end <= txn.end { (list, &read) } else { (&read, list) };
        let element = earlier[odd.at];
        if let Some((writer, outcome)) = self.append_of(odd.key, element) {
            let fate = if later.contains(&element) { "has moved" } else { "has vanished" };
            message.push(format!(
                "{}, which {fate}, was appended by {}{outcome}.",
                quoted(element),
                writer.full_name()
            ));
            if cited.iter().all(|it| it.index != writer.index) {
                cited.insert(0, writer);
            }
        }
        self.anomaly("incompatible-order", odd.key, message, &cited)
    }

    /// The transaction that appended an element, and the words for its outcome unless it succeeded.
    fn append_of(&self, key: u32, element: Atom) -> Option<(Txn, &'static str)> {
        let is_append = |step: usize| {
            let step = &self.lists.steps[step];
            step.key == key && matches!(step.what, StepEffect::Append(own) if own == element)
        };
        match (0..self.lists.txns.len() as u32).find(|&txn| self.lists.steps_of(txn).any(is_append)) {
            Some(txn) if self.txn(txn).is_open() => Some((*self.txn(txn), ", whose outcome is unknown")),
            Some(txn) => Some((*self.txn(txn), "")),
            None => self.lists.failed.get(&(key, element)).map(|txn| (*txn, ", which failed")),
        }
    }

    fn element(&self, key: u32, place: u32) -> Atom {
        let at = place - self.places.base[key as usize];
        self.lists.keys[key as usize].list[at as usize]
    }

    fn repeated(&self, key: u32, place: u32) -> Anomaly {
        let reader = self.txn(self.lists.keys[key as usize].reader);
        let element = self.element(key, place);
        let message = format!(
            "{} read {element} twice in one list{}, but it was appended once.",
            reader.full_name(),
            reader.at_time(),
            element = quoted(element)
        );
        self.anomaly("duplicate-elements", key, message, &[*reader])
    }

    fn unwritten(&self, key: u32, place: u32) -> Anomaly {
        let reader = self.txn(self.lists.keys[key as usize].reader);
        let element = self.element(key, place);
        let read = format!("{} read {}{}", reader.full_name(), quoted(element), reader.at_time());
        match self.lists.failed.get(&(key, element)) {
            Some(failed) => {
                let message = format!("{read}, which {} failed to append.", failed.full_name());
                self.anomaly("G1a", key, message, &[*failed, *reader])
                    .marking(format!("the append of {} failed", marked(element)))
            }
            None => {
                let message = format!("{read}, which nobody appended.");
                self.anomaly("unwritten-read", key, message, &[*reader])
                    .marking(format!("nobody appended {}", marked(element)))
            }
        }
    }

    fn direct(&self, direct: &Direct) -> Anomaly {
        match *direct {
            Direct::Unrepeatable { txn, step } | Direct::Internal { txn, step } => {
                let who = self.txn(txn).full_name();
                let at = self.txn(txn).at_time();
                let (what, lead) = match direct {
                    Direct::Internal { .. } => (
                        format!("what {who} read{at} contradicts what it had appended itself."),
                        "Its steps:",
                    ),
                    _ => (format!("{who} read two different lists{at}: a non-repeatable read."), "It did"),
                };
                let message = Message::new(what).and(format!("{lead} {}.", self.did(txn)));
                self.anomaly("internal", self.lists.steps[step].key, message, &[*self.txn(txn)])
            }
            Direct::OutOfOrder { txn, step } | Direct::Lost { txn, step } => {
                let key = self.lists.steps[step].key;
                let longest = &self.lists.keys[key as usize];
                let reader = self.txn(longest.reader);
                let writer = self.txn(txn).full_name();
                let (name, why, lead) = match direct {
                    Direct::Lost { .. } => (
                        "lost-append",
                        format!("with a later append of {writer} but not an earlier one"),
                        "That did",
                    ),
                    _ => (
                        "out-of-order-appends",
                        format!("which is not the order in which {writer} appended"),
                        "Its steps:",
                    ),
                };
                let read =
                    format!("{} read `{}`{}", reader.full_name(), shown(&longest.list), reader.at_time());
                let message =
                    Message::new(format!("{read}, {why}.")).and(format!("{lead} {}.", self.did(txn)));
                self.anomaly(name, key, message, &[*self.txn(txn), *reader])
            }
            Direct::Intermediate { txn, place } => {
                let key = self.places.key(place);
                let writer = self.places.writer[place as usize];
                let message = Message::new(format!("{} read a list that ends with {}{}, although {} appended more behind it in the same transaction.", self.txn(txn).full_name(), quoted(self.element(key, place)), self.txn(txn).at_time(), self.txn(writer).full_name())).and(format!("Its steps: {}.", self.did(writer)));
                self.anomaly("G1b", key, message, &[*self.txn(writer), *self.txn(txn)])
            }
        }
    }
}

/// `[.. 4 5 6]`: the end of a list.
fn shown(list: &[Atom]) -> String {
    until(list, list.len())
}

/// `[.. 4 5 6 ..]`: a list up to this position, and whether it continues.
fn until(list: &[Atom], at: usize) -> String {
    let end = list.len().min(at + 1);
    let from = end.saturating_sub(SHOWN);
    let elements: Vec<String> = list[from..end].iter().map(Atom::to_string).collect();
    let before = if from > 0 { ".. " } else { "" };
    let after = if end < list.len() { " .." } else { "" };
    format!("[{before}{}{after}]", elements.join(" "))
}
