//! Which parts of an answer are not compared, because they differ between replays of one sequence.
//!
//! Lists are compared without their order, and all items of a list share one mask.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::discriminant;

use serde_json::Value;

use crate::requests::exact;
use crate::requests::file::template::written_path;

/// What stands for a value that is not compared.
pub(super) const MASKED: &str = "*";
/// The step of a path that stands for all items of a list.
pub(super) const ITEMS: &str = "*";
/// A name of a field with this many characters, and with a digit, may be an id.
const ID_CHARS_MIN: usize = 8;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Compared {
    #[default]
    Wholly,
    /// An id or a time: only whether it is there.
    Presence,
    Not,
}

#[derive(Debug, Default, Hash)]
pub(in crate::requests) struct Mask {
    compared: Compared,
    /// Whether it is an object whose names are ids. It is then compared like the list of its values.
    is_keyed_by_ids: bool,
    /// Whether the fields of its items pair up differently, as after a random choice. Each field is then compared alone.
    is_by_columns: bool,
    children: BTreeMap<String, Mask>,
}

static EXACT: Mask = Mask {
    compared: Compared::Wholly,
    is_keyed_by_ids: false,
    is_by_columns: false,
    children: BTreeMap::new(),
};

impl Mask {
    pub(super) fn ignore(&mut self, path: &[String]) {
        let Some((step, rest)) = path.split_first() else { return self.compared = Compared::Not };
        self.child(if step.parse::<isize>().is_ok() { ITEMS } else { step }).ignore(rest);
    }

    fn child(&mut self, step: &str) -> &mut Mask {
        self.children.entry(step.to_owned()).or_default()
    }

    /// Masks what differs between the values that two answers have at one path.
    pub(in crate::requests) fn widen(&mut self, ours: &[&Value], theirs: &[&Value]) {
        if self.compared == Compared::Not || ours == theirs {
            return;
        }
        if !are_alike(ours, theirs, |it| (discriminant(it), it.as_array().map(Vec::len))) {
            self.compared = Compared::Not;
        } else if !are_alike(ours, theirs, |it| Some(it).filter(|it| !it.is_array() && !it.is_object())) {
            self.compared = Compared::Presence;
        } else {
            let [our_names, their_names] = [ours, theirs].map(names);
            let is_id =
                |name: &&str| name.len() >= ID_CHARS_MIN && name.contains(|c: char| c.is_ascii_digit());
            self.is_keyed_by_ids |= our_names.symmetric_difference(&their_names).any(is_id);
            let [our_items, their_items] =
                [ours, theirs].map(|all| Vec::from_iter(all.iter().flat_map(|it| self.items(it)).flatten()));
            if our_items.len() != their_items.len() {
                self.compared = Compared::Not;
            } else if !our_items.is_empty() {
                let child = self.child(ITEMS);
                child.widen(&our_items, &their_items);
                self.is_by_columns |= !are_alike(&our_items, &their_items, |it| child.apply(it));
            }
            for name in our_names.union(&their_names).filter(|_| our_items.is_empty()) {
                let [ours, theirs] =
                    [ours, theirs].map(|all| Vec::from_iter(all.iter().filter_map(|it| it.get(name))));
                self.child(name).widen(&ours, &theirs);
            }
        }
    }

    fn items<'v>(&self, value: &'v Value) -> Option<Vec<&'v Value>> {
        match value {
            Value::Array(items) => Some(items.iter().collect()),
            Value::Object(fields) if self.is_keyed_by_ids => Some(fields.values().collect()),
            _ => None,
        }
    }

    /// What is compared of a value.
    pub(in crate::requests) fn apply(&self, value: &Value) -> Value {
        let child = |step: &str| self.children.get(step).unwrap_or(&EXACT);
        match (self.compared, self.items(value), value) {
            (Compared::Presence, _, Value::Null) => Value::Null,
            (Compared::Presence | Compared::Not, ..) => MASKED.into(),
            (_, Some(items), _) => {
                let mut items = Vec::from_iter(items.into_iter().map(|item| child(ITEMS).apply(item)));
                if self.is_by_columns {
                    let columns = leaves(&items.into()).into_iter();
                    return columns.map(|(path, values)| (path.join("."), values.join(", "))).collect();
                }
                items.sort_by_cached_key(Value::to_string);
                items.into()
            }
            (.., Value::Object(fields)) => {
                let compared = fields.iter().filter(|(name, _)| child(name).compared != Compared::Not);
                compared.map(|(name, value)| (name.clone(), child(name).apply(value))).collect()
            }
            _ => value.clone(),
        }
    }

    /// The masked paths, in the syntax of `@ignore`.
    pub(super) fn paths(&self, own: &[String]) -> Vec<String> {
        if self.compared != Compared::Wholly {
            return vec![written_path(own)];
        }
        self.children
            .iter()
            .flat_map(|(step, child)| child.paths(&[own, std::slice::from_ref(step)].concat()))
            .collect()
    }
}

fn names<'v>(values: &[&'v Value]) -> BTreeSet<&'v str> {
    values
        .iter()
        .filter_map(|it| it.as_object())
        .flat_map(|fields| fields.keys().map(String::as_str))
        .collect()
}

/// Whether both have the same aspects, each as often.
fn are_alike<'v, T: Eq + std::hash::Hash>(
    ours: &[&'v Value],
    theirs: &[&'v Value],
    aspect: impl Fn(&'v Value) -> T,
) -> bool {
    let mut surplus = std::collections::HashMap::new();
    for (values, sign) in [(ours, 1), (theirs, -1)] {
        values.iter().for_each(|value| *surplus.entry(aspect(value)).or_insert(0) += sign);
    }
    surplus.values().all(|count| *count == 0)
}

/// The values at each path in a masked value. A list counts with its length.
pub(super) type Leaves = BTreeMap<Vec<String>, Vec<String>>;

pub(in crate::requests) fn leaves(value: &Value) -> Leaves {
    let mut leaves = Leaves::new();
    let mut pending = vec![(Vec::new(), value)];
    while let Some((path, value)) = pending.pop() {
        let below = |step: &str| [&path[..], &[step.to_owned()]].concat();
        let own = match value {
            Value::Object(fields) => {
                pending.extend(fields.iter().map(|(name, it)| (below(name), it)));
                "{}".to_owned()
            }
            Value::Array(items) => {
                pending.extend(items.iter().map(|it| (below(ITEMS), it)));
                format!("[{}]", items.len())
            }
            other => exact::text(other),
        };
        leaves.entry(path).or_default().push(own);
    }
    leaves.values_mut().for_each(|values| values.sort_unstable());
    leaves
}

/// The paths at which two values differ.
pub(super) fn differences(ours: &Leaves, theirs: &Leaves) -> BTreeSet<Vec<String>> {
    ours.keys().chain(theirs.keys()).filter(|path| ours.get(*path) != theirs.get(*path)).cloned().collect()
}

/// Whether both have as many numbers at this path, and nothing else, and ours have the smaller sum.
pub(super) fn is_less_at(path: &[String], ours: &Leaves, theirs: &Leaves) -> bool {
    let sum = |values: &Vec<String>| values.iter().map(|it| it.parse::<f64>().ok()).sum::<Option<f64>>();
    ours.get(path).zip(theirs.get(path)).is_some_and(|(ours, theirs)| {
        ours.len() == theirs.len() && sum(ours).zip(sum(theirs)).is_some_and(|(ours, theirs)| ours < theirs)
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn learnt(one: &Value, other: &Value) -> Mask {
        let mut mask = Mask::default();
        mask.widen(&[one], &[other]);
        assert_eq!(mask.apply(one), mask.apply(other));
        mask
    }

    #[test]
    fn only_what_differs_is_masked_and_lists_have_no_order() {
        let one = json!({ "id": "a", "items": [{ "id": 1, "n": 5 }, { "id": 2, "n": 6 }], "hint": 1 });
        let other = json!({ "id": "b", "items": [{ "id": 3, "n": 6 }, { "id": 4, "n": 5 }] });
        let mask = learnt(&one, &other);
        assert_eq!(mask.paths(&[]), ["$.hint", "$.id", "$.items[*].id"]);
        let without_an_item = json!({ "id": "c", "items": [{ "id": 1, "n": 5 }] });
        let without_an_id = json!({ "id": null, "items": one["items"] });
        assert_ne!(mask.apply(&without_an_item), mask.apply(&one));
        assert_ne!(mask.apply(&without_an_id), mask.apply(&one));
    }

    #[test]
    fn after_a_random_choice_only_the_number_of_chosen_items_counts() {
        let jobs = |a: bool, b: bool| json!([{ "name": "a", "taken": a }, { "name": "b", "taken": b }]);
        let mask = learnt(&jobs(true, false), &jobs(false, true));
        assert_ne!(mask.apply(&jobs(true, true)), mask.apply(&jobs(true, false)));
    }

    #[test]
    fn an_object_whose_names_are_ids_is_compared_by_its_values() {
        let mask = learnt(&json!({ "5f2a77c1": { "n": 1 } }), &json!({ "9b0e14d3": { "n": 1 } }));
        assert_ne!(
            mask.apply(&json!({ "00000001": { "n": 2 } })),
            mask.apply(&json!({ "00000002": { "n": 1 } }))
        );
    }

    #[test]
    fn an_ignored_path_applies_to_all_items() {
        let mut mask = Mask::default();
        mask.ignore(&["items", "0", "views"].map(str::to_owned));
        assert_eq!(
            mask.apply(&json!({ "items": [{ "views": 1, "n": 2 }] })),
            json!({ "items": [{ "n": 2 }] })
        );
    }
}
