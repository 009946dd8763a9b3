//! What the page says about a selected operation, as far as a violation knows it.

use std::collections::BTreeMap;

use ordeal_core::{Anomaly, NodeNames};

use crate::format::unquoted;

/// Lines of text, by the index of an invocation.
pub(crate) fn notes(anomaly: &Anomaly, names: &NodeNames) -> BTreeMap<u64, Vec<String>> {
    let mut notes: BTreeMap<u64, Vec<String>> = BTreeMap::new();
    let order = &anomaly.details["longest_order"];
    let mut before = &order["before"];
    for op in order["last"].as_array().into_iter().flatten() {
        let after = &op["state"];
        if let Some(index) = op["invoked"].as_u64()
            && !after.is_null()
        {
            let states = format!("{} before it, and {} after it", unquoted(before), unquoted(after));
            notes
                .entry(index)
                .or_default()
                .push(format!("In the longest valid order, the state was {states}."));
        }
        before = after;
    }
    if let Some(index) = anomaly.blamed {
        let wrong = anomaly
            .mark
            .as_deref()
            .map_or_else(|| anomaly.sentence().to_owned(), |mark| names.in_message(mark));
        notes.entry(index).or_default().push(format!("Wrong: {wrong}"));
    }
    for (index, command) in &anomaly.commands {
        notes.entry(*index).or_default().push(command.clone());
    }
    notes
}
