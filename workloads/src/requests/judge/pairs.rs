//! How each pair of writes has fared: the table of the report, and what the verdict says about it.

use std::collections::BTreeMap;

use ordeal_core::text::listed;
use serde_json::{Value, json};

use super::case::{Case, Fit};
use super::words::{self, NAMED_MAX};
use crate::load::races::pairs_of;
use crate::requests::file::{Kind, RequestFile};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    Held,
    /// The states fit an order, but the answers do not.
    OddAnswers,
    Unconfirmed,
    Broken,
    Unraced,
    Known,
}

struct Row {
    name: String,
    races: usize,
    wrong_keys: usize,
    outcome: Outcome,
}

pub(super) struct Pairs(Vec<Row>);

impl Pairs {
    /// `broken`: the pairs with a confirmed race.
    pub(super) fn of(
        file: &RequestFile,
        cases: &[&Case<'_>],
        broken: &[[usize; 2]],
        known: &[[usize; 2]],
    ) -> Self {
        let mut by_pair: BTreeMap<[usize; 2], Vec<&Case<'_>>> = BTreeMap::new();
        for case in cases.iter().filter(|case| case.trial.writes.len() > 1) {
            by_pair.entry(case.pair()).or_default().push(case);
        }
        let row = |pair: [usize; 2]| {
            let cases = by_pair.get(&pair).map_or(&[][..], Vec::as_slice);
            let races = cases.iter().filter(|case| case.has_raced()).count();
            let wrong_keys = cases.iter().filter(|case| case.fit.is_wrong()).count();
            let outcome = match (races, wrong_keys) {
                _ if known.contains(&pair) => Outcome::Known,
                _ if broken.contains(&pair) => Outcome::Broken,
                (0, _) => Outcome::Unraced,
                (_, 1..) => Outcome::Unconfirmed,
                _ if cases.iter().any(|case| case.fit == Fit::AnswerOnly) => Outcome::OddAnswers,
                _ => Outcome::Held,
            };
            Row { name: words::pair(file, pair), races, wrong_keys, outcome }
        };
        Pairs(pairs_of(&file.of_kind(Kind::Write)).into_iter().map(row).collect())
    }

    /// The first few with this outcome; `None` if there are none.
    pub(super) fn named(&self, outcome: Outcome) -> Option<String> {
        let names = Vec::from_iter(self.0.iter().filter(|row| row.outcome == outcome).map(|row| &row.name));
        (!names.is_empty()).then(|| listed(&names, NAMED_MAX, ", "))
    }

    /// Which have raced; `None` if none has.
    pub(super) fn raced(&self) -> Option<String> {
        let names = Vec::from_iter(self.0.iter().filter(|row| row.races > 0).map(|row| &row.name));
        let all = self.0.len();
        (!names.is_empty())
            .then(|| format!("{} of {all} pairs raced: {}", names.len(), listed(&names, NAMED_MAX, ", ")))
    }

    pub(super) fn table(&self) -> Vec<Vec<Value>> {
        let cells = |row: &Row| {
            let result = match row.outcome {
                Outcome::Held => "held",
                Outcome::OddAnswers => "only the answers fit no order",
                Outcome::Unconfirmed => "did not recur without faults",
                Outcome::Broken => "broken",
                Outcome::Unraced => "did not race",
                Outcome::Known => "accepted by `--known`",
            };
            vec![json!(row.name), json!(row.races), json!(row.wrong_keys), json!(result)]
        };
        let headings = ["pair of writes", "races", "wrong keys", "result"].map(Value::from).to_vec();
        [headings].into_iter().chain(self.0.iter().map(cells)).collect()
    }
}
