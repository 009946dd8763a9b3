//! The events that violations cite.

use std::collections::HashMap;

use ordeal_core::Anomaly;

#[derive(Clone, Copy)]
pub(super) struct Citation<'a> {
    /// If the operation is to blame: what is wrong with its result, or an empty string.
    pub(super) wrong: Option<&'a str>,
    /// Whether the violation is one of the key that is shown.
    is_of_key: bool,
}

/// By index.
pub(super) struct Citations<'a>(HashMap<u64, Vec<Citation<'a>>>);

impl<'a> Citations<'a> {
    pub(super) fn of(anomalies: &'a [Anomaly], key: Option<&str>) -> Self {
        let mut by_index: HashMap<u64, Vec<Citation<'a>>> = HashMap::new();
        for anomaly in anomalies {
            let is_of_key = anomaly.key.as_ref().is_some_and(|own| Some(&*own.to_string()) == key);
            for &index in &anomaly.events {
                if anomaly.is_shown_by(index) {
                    let is_blamed = anomaly.blamed == Some(index);
                    let wrong = is_blamed.then(|| anomaly.mark.as_deref().unwrap_or_default());
                    by_index.entry(index).or_default().push(Citation { wrong, is_of_key });
                }
            }
        }
        Citations(by_index)
    }

    pub(super) fn has(&self, index: u64) -> bool {
        self.0.contains_key(&index)
    }

    /// The most telling citation of an operation. If that only lists the key among others, their violations do not count.
    pub(super) fn of_operation(&self, index: u64, is_only_listed: bool) -> Option<Citation<'a>> {
        let citations = self.0.get(&index)?.iter().filter(|it| it.is_of_key || !is_only_listed);
        citations.min_by_key(|it| (it.wrong.is_none(), !it.is_of_key)).copied()
    }
}
