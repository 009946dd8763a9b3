//! What a run records of the user's operations.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::declared::{Fields, Functions};
use crate::load::read_back::{Keys, ReadBack};

#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Declaration {
    pub(super) functions: Vec<String>,
    pub(super) reads: Vec<String>,
    pub(super) retried: Vec<String>,
    pub(super) has_model: bool,
    /// The pairs of functions that the load races.
    pub(super) races: Vec<[String; 2]>,
    /// `None` if the run has not recorded them.
    finals: Option<Vec<String>>,
    keyless: Vec<String>,
    /// JSON pointers to the keys in the values of each function.
    keys_in_values: BTreeMap<String, Vec<String>>,
}

impl Declaration {
    pub(super) fn of(functions: &Functions, has_model: bool) -> Self {
        let names = |is_wanted: fn(&Fields) -> bool| -> Vec<String> {
            functions.iter().filter(|(_, fields)| is_wanted(fields)).map(|(f, _)| (*f).to_owned()).collect()
        };
        let pointers = functions.iter().map(|(f, fields)| ((*f).to_owned(), fields.key_pointers()));
        Declaration {
            functions: names(|_| true),
            reads: names(|fields| fields.read),
            retried: names(|fields| fields.retry),
            has_model,
            races: Vec::new(),
            finals: Some(names(|fields| fields.is_final)),
            keyless: names(|fields| !fields.key),
            keys_in_values: pointers.filter(|(_, pointers)| !pointers.is_empty()).collect(),
        }
    }

    /// Every final read shows every write.
    pub(super) fn read_back(&self) -> ReadBack {
        let pointers = |f: &String| self.keys_in_values.get(f).cloned().unwrap_or_default();
        let read = |f: &String| match pointers(f) {
            pointers if pointers.is_empty() && self.keyless.contains(f) => (f.clone(), Keys::All),
            pointers => (f.clone(), Keys::At(pointers)),
        };
        let writes = self.functions.iter().filter(|f| !self.reads.contains(f));
        let mut read_back = ReadBack::default();
        read_back.add(
            writes.map(|f| (f.clone(), Keys::At(pointers(f)))),
            self.finals.as_ref().unwrap_or(&self.reads).iter().map(read),
        );
        read_back
    }
}
