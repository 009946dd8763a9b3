//! Which final read shows which write. The final reads use this to cover every key that anybody wrote, and the verdict
//! to see that they did.

use std::collections::HashMap;

use ordeal_core::{Key, Plan, Workload};
use serde_json::Value;

/// The writes of a workload, and the final reads that show each of them. One that is not listed stores nothing that
/// could be read.
type Row = (&'static str, &'static [(&'static [&'static str], &'static [&'static str])]);

const READS: &[Row] = &[
    ("register", &[(&["write", "cas", "delete"], &["read"])]),
    ("set", &[(&["add", "remove"], &["read"])]),
    ("counter", &[(&["add"], &["read"])]),
    ("queue", &[(&["enqueue"], &["drain"])]),
    ("log", &[(&["append"], &["read"])]),
    ("bank", &[(&["open", "transfer"], &["read"])]),
    ("append", &[(&[TXN], &[TXN])]),
    ("wr", &[(&[TXN], &[TXN])]),
    ("watch", &[(&["put", "delete"], &["watch"])]),
    ("lease", &[(&["grant", "renew"], &["observe"])]),
    ("jobs", &[(&["put"], &["take"])]),
    ("patients", &[(&["append-entry"], &["read-entries"]), (&["write-summary"], &["read-summary"])]),
    (
        "claims",
        &[
            (&["put-policy", "adjust"], &["read-policy"]),
            (&["add-document"], &["read-documents"]),
            (&["submit", "confirm"], &["read"]),
        ],
    ),
    ("iot", &[(&["reading", "reset"], &["read"])]),
    // Only the holder of a lease can read its price.
    ("stocks", &[(&["acquire", "renew", "release"], &["lookup"]), (&["update"], &["audit"])]),
    ("inventory", &[(&["move", "count"], &["read"])]),
    ("scores", &[(&["goal"], &["read", "read-database", "events"])]),
    ("accounts", &[(&["open", "transfer"], &["read"])]),
    ("orders", &[(&["send"], &["stock"])]),
    ("telecom", &[(&["put", "put-again"], &["final-read"])]),
    ("trades", &[(&["submit"], &["copies"])]),
];

/// The function whose input is a list of steps, each with its key.
const TXN: &str = "txn";

/// Where the operations of a function name their keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Keys {
    /// In their own key, and at these JSON pointers into the input.
    At(Vec<String>),
    /// In the steps of a transaction.
    Steps,
    /// Nowhere: a read returns all that was written.
    All,
}

impl Keys {
    fn of(workload: &str, f: &str) -> Keys {
        let at = |pointers: &[&str]| Keys::At(pointers.iter().map(|pointer| (*pointer).to_owned()).collect());
        match (workload, f) {
            (_, TXN) => Keys::Steps,
            ("bank", "read") | ("trades", "copies") => Keys::All,
            ("claims", "adjust") => at(&["/policies"]),
            ("accounts", "transfer") => at(&["/from", "/to"]),
            _ => at(&[]),
        }
    }

    /// The keys that an operation writes, or those that it reads.
    fn in_operation(&self, key: Option<&Key>, input: &Value, writes: bool) -> Vec<Key> {
        match self {
            Keys::At(pointers) => {
                let named = pointers.iter().filter_map(|pointer| input.pointer(pointer));
                let named =
                    named.flat_map(|one| one.as_array().map_or(std::slice::from_ref(one), Vec::as_slice));
                key.cloned().into_iter().chain(named.filter_map(key_in)).collect()
            }
            Keys::Steps => {
                let steps = input.as_array().into_iter().flatten();
                steps.filter(|step| (step[0] != "r") == writes).filter_map(|step| key_in(&step[1])).collect()
            }
            Keys::All => Vec::new(),
        }
    }
}

/// The key that a part of an input names.
pub(crate) fn key_in(value: &Value) -> Option<Key> {
    value.as_i64().map(Key::Int).or_else(|| Some(Key::Text(value.as_str()?.to_owned())))
}

/// A function, with the places of its keys.
pub(crate) type Function = (String, Keys);

/// A final read: its function, and its key unless it returns everything.
pub type FinalRead = (String, Option<Key>);

/// The final reads that the writes of a run call for.
#[derive(Clone, Debug, Default)]
pub struct ReadBack {
    reads: Vec<Function>,
    /// Each write, with the positions of its reads.
    writes: Vec<(Function, Vec<usize>)>,
    /// The positions of the reads that each key is owed.
    owed: HashMap<Option<Key>, Vec<usize>>,
    /// The functions that have written what no final read returns.
    unreadable: Vec<String>,
}

impl ReadBack {
    /// That of a standard object or a use case. A business core keeps those reads of a row that it has, or else
    /// takes its `read`.
    pub(crate) fn new(workload: &dyn Workload, plan: &Plan) -> Self {
        let name = workload.name();
        let functions = workload.functions();
        let without = plan.promise.get("without").map_or("", String::as_str);
        let lacks_drain = without.split(',').any(|f| f.trim() == "drain");
        let variant = |read: &'static str| if read == "drain" && lacks_drain { "dequeue" } else { read };
        let function = |f: &str| (f.to_owned(), Keys::of(name, f));
        let mut read_back = ReadBack::default();
        for (writes, reads) in READS.iter().filter(|row| row.0 == name).flat_map(|(_, rows)| *rows) {
            let mut reads = reads.to_vec();
            reads.retain(|read| functions.contains(read));
            if reads.is_empty() {
                reads.push("read");
            }
            read_back.add(writes.iter().map(|f| function(f)), reads.iter().map(|f| function(variant(f))));
        }
        read_back
    }

    /// Says that each of these reads shows each of these writes.
    pub(crate) fn add(
        &mut self,
        writes: impl Iterator<Item = Function>,
        reads: impl Iterator<Item = Function>,
    ) {
        let first = self.reads.len();
        self.reads.extend(reads);
        let positions = first..self.reads.len();
        self.writes.extend(writes.map(|write| (write, positions.clone().collect())));
    }

    /// Takes an operation that may have had an effect.
    pub fn take(&mut self, f: &str, key: Option<&Key>, input: &Value) {
        let Some(((_, keys), reads)) = self.writes.iter().find(|((write, _), _)| write == f) else { return };
        let written = keys.in_operation(key, input, true);
        let mut is_shown = *keys == Keys::Steps;
        for &read in reads {
            let mut owe = |key: Option<Key>| {
                let reads = self.owed.entry(key).or_default();
                reads.extend((!reads.contains(&read)).then_some(read));
                is_shown = true;
            };
            match self.reads[read].1 {
                Keys::All => owe(None),
                _ => written.iter().cloned().map(Some).for_each(owe),
            }
        }
        if !is_shown && !self.unreadable.iter().any(|known| known == f) {
            self.unreadable.push(f.to_owned());
        }
    }

    /// The final reads that the writes so far call for, by key.
    pub fn owed(&self) -> Vec<FinalRead> {
        let mut owed: Vec<_> =
            self.owed.iter().flat_map(|(key, reads)| reads.iter().map(move |read| (key, *read))).collect();
        owed.sort_unstable();
        owed.into_iter().map(|(key, read)| (self.reads[read].0.clone(), key.clone())).collect()
    }

    /// The keys among them, in order.
    pub(crate) fn keys(&self) -> Vec<Key> {
        let mut keys: Vec<Key> = self.owed.keys().flatten().cloned().collect();
        keys.sort_unstable();
        keys
    }

    /// The final reads that an operation stands for.
    pub fn reads_in(&self, f: &str, key: Option<&Key>, input: &Value) -> Vec<FinalRead> {
        let keys = match self.reads.iter().find(|(read, _)| read == f) {
            Some((_, Keys::All)) | None => vec![key.cloned()],
            Some((_, keys)) => keys.in_operation(key, input, false).into_iter().map(Some).collect(),
        };
        keys.into_iter().map(|key| (f.to_owned(), key)).collect()
    }

    /// The functions that have written what no final read returns.
    pub fn unreadable(&self) -> &[String] {
        &self.unreadable
    }
}
