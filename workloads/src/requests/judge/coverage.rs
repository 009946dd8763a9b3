//! Which writes of an OpenAPI document have raced, and why the others have not.

use std::collections::BTreeMap;

use ordeal_core::text::{count, listed};
use serde_json::{Value, json};

use super::pairs::Pairs;
use crate::requests::draft::{Write, share};

/// The most routes that a verdict names for one reason. The report has all.
const ROUTES_MAX: usize = 3;

pub(super) struct Coverage<'w> {
    all: &'w [Write],
    /// The writes that have not raced, by their reasons.
    others: BTreeMap<String, Vec<&'w Write>>,
}

impl<'w> Coverage<'w> {
    pub(super) fn of(all: &'w [Write], pairs: &Pairs) -> Self {
        let raced = pairs.raced_requests();
        let mut others = BTreeMap::<_, Vec<_>>::new();
        for write in all.iter().filter(|it| !it.requests.iter().any(|name| raced.contains(&**name))) {
            others.entry(write.outcome.reason()).or_default().push(write);
        }
        Coverage { all, others }
    }

    /// `None` without a document.
    pub(super) fn in_words(&self) -> Option<String> {
        let raced = self.all.len() - self.others.values().map(Vec::len).sum::<usize>();
        (!self.all.is_empty()).then(|| share(self.all, raced, "raced"))
    }

    pub(super) fn left_out(&self) -> Vec<String> {
        let named = |writes: &[&Write]| {
            let routes = listed(&Vec::from_iter(writes.iter().map(|it| &it.route)), ROUTES_MAX, ", ");
            format!("{}: {routes}", count(writes.len(), "write"))
        };
        let mut lines = Vec::from_iter(
            self.others.iter().map(|(reason, writes)| format!("{} ({reason})", named(writes))),
        );
        let split = Vec::from_iter(self.all.iter().filter(|it| it.is_split));
        if !split.is_empty() {
            lines.push(format!(
                "some pairs of {} (their object has too many writes for one file)",
                named(&split)
            ));
        }
        lines
    }

    /// Those of the table of objects and pairs.
    pub(super) fn rows(&self) -> impl Iterator<Item = Vec<Value>> {
        self.others.values().flatten().map(|Write { route, outcome, .. }| {
            let error = outcome.error().map(|it| format!(": {it}")).unwrap_or_default();
            vec![json!(""), json!(route), json!(0), json!(0), json!(outcome.reason() + &error)]
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::requests::draft::Outcome;

    #[test]
    fn the_writes_of_an_object_with_several_files_are_listed() {
        let write = |route: &str, is_split| Write {
            route: route.to_owned(),
            outcome: Outcome::Drafted,
            requests: Vec::new(),
            is_split,
        };
        let coverage =
            Coverage { all: &[write("PUT /a", true), write("PUT /b", false)], others: BTreeMap::new() };
        assert_eq!(
            coverage.left_out(),
            ["some pairs of 1 write: PUT /a (their object has too many writes for one file)"]
        );
    }
}
