//! The model of an amount whose changes return the new amount, such as a premium or a stock level.

use ordeal_checkers::{Linearizable, Unanswered, WithHindsight};
use ordeal_core::{Checker, Model, Operation};

/// The model.
pub(crate) struct Amount {
    pub(crate) name: &'static str,
    pub(crate) initial: i64,
    /// What an operation does; `None` leaves it out. Its output must be the amount after it.
    pub(crate) change: fn(&Operation<'_>) -> Option<Change>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Change {
    None,
    Add(i64),
    Set(i64),
}

#[derive(Clone, Debug)]
pub(crate) struct Call {
    f: Box<str>,
    change: Change,
    /// `None` if the outcome is unknown.
    after: Option<i64>,
}

impl Amount {
    /// The checker of linearizability.
    pub(crate) fn checker(self) -> impl Checker {
        let unanswered = |call: &Call| match (call.change, call.after) {
            (Change::Add(_), Some(_)) => Some(Call { after: None, ..call.clone() }),
            _ => None,
        };
        WithHindsight(Linearizable::new(self), Unanswered(unanswered))
    }
}

impl Model for Amount {
    type State = i64;
    type Call = Call;
    type Next = Option<i64>;

    fn name(&self) -> &'static str {
        self.name
    }

    fn init(&self) -> i64 {
        self.initial
    }

    fn call(&self, op: &Operation<'_>) -> Result<Option<Call>, String> {
        let Some(change) = (self.change)(op) else { return Ok(None) };
        let after =
            op.output().map(|after| after.as_i64().ok_or_else(|| format!("{after} is not a whole number")));
        let call = Call { f: op.f().into(), change, after: after.transpose()? };
        Ok((call.after.is_some() || change != Change::None).then_some(call))
    }

    fn step(&self, state: &i64, call: &Call) -> Option<i64> {
        let after = match call.change {
            Change::None => *state,
            Change::Add(more) => state.checked_add(more)?,
            Change::Set(amount) => amount,
        };
        call.after.is_none_or(|returned| returned == after).then_some(after)
    }

    fn describe(&self, Call { f, change, after }: &Call) -> String {
        let after = after.map(|after| format!(": {} {after}", self.name)).unwrap_or_default();
        match change {
            Change::None => format!("{f}{after}"),
            Change::Add(more) => format!("{f} {more:+}{after}"),
            Change::Set(amount) => format!("{f} {amount}{after}"),
        }
    }

    fn state_noun(&self) -> &'static str {
        self.name
    }

    fn due(&self, state: &i64, call: &Call) -> Vec<String> {
        Vec::from_iter(self.step(state, &Call { after: None, ..call.clone() }).map(|after| after.to_string()))
    }

    fn reads_only(&self, call: &Call) -> bool {
        call.change == Change::None
    }

    fn needs(&self, call: &Call) -> Option<i64> {
        match call.change {
            Change::None => call.after,
            Change::Add(more) => call.after?.checked_sub(more),
            Change::Set(_) => None,
        }
    }

    fn leaves(&self, call: &Call) -> Option<i64> {
        match call.change {
            Change::None => None,
            Change::Add(_) => call.after,
            Change::Set(amount) => Some(amount),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::checking::by_hand::{Line, history};

    fn add(from_ms: u64, amount: i64, level: i64) -> Line {
        Line::new(from_ms, "add", json!(amount), json!(level)).on("m1")
    }

    /// The mark of the violation, and the inputs of the operations that it cites.
    fn explained(lines: &[Line]) -> (String, Vec<Value>) {
        let change = |op: &Operation<'_>| op.input().as_i64().map(Change::Add);
        let history = history(lines, Vec::new());
        let anomaly =
            Amount { name: "level", initial: 0, change }.checker().check(&history).anomalies.remove(0);
        let cited =
            history.operations().unwrap().into_iter().filter(|op| anomaly.events.contains(&op.index()));
        (anomaly.mark.as_deref().unwrap().to_owned(), cited.map(|op| op.input().clone()).collect())
    }

    #[test]
    fn a_wrong_answer_is_shown_with_the_level_before_it_and_the_one_that_was_due() {
        let (doubled, _) = explained(&[add(0, 46, 46), add(10, 8674, 17_394)]);
        assert_eq!(doubled, "the level was 46, so 8720 was due; as if it took effect twice");
        let (lost, _) = explained(&[add(0, 5, 5), add(10, 20, 25), add(20, 300, 305), add(30, 1, 306)]);
        assert!(lost.starts_with("the level was 25, so 325 was due"), "{lost}");
    }

    #[test]
    fn a_race_cites_the_other_write() {
        let (mark, cited) = explained(&[add(0, 5, 5), add(10, 20, 25), add(11, 300, 305).until(30)]);
        assert!(mark.starts_with("the level could be 25; then 325 was due"), "{mark}");
        assert!(cited.contains(&json!(20)), "{cited:?}");
    }
}
