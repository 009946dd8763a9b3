//! Traces a lasting change of the total to the transfer that has changed only one account.
//!
//! Amounts are unique, so the size of the change names the transfer. Its requests then show when the damage was done.

use ordeal_core::{Anomaly, History, Operation, Phases};

use super::super::answers::{Account, Transfer};
use super::{Facts, Request, Versions};
use crate::checking::report::{anomaly_of, which};

/// The reads of all accounts, each with how much more it has than they were opened with.
pub(super) struct Totals<'a>(Vec<(&'a Operation<'a>, i128)>);

impl<'a> Totals<'a> {
    pub(super) fn of(facts: &Facts<'a>, versions_of: &Versions<'_>, accounts: u64) -> Self {
        let gain = |it: &Account| {
            Some(i128::from(it.balance) - i128::from(versions_of.get(&it.id)?.get(&1)?.balance))
        };
        let complete = facts.seen.iter().filter(|seen| seen.accounts.len() as u64 == accounts);
        let totals =
            complete.filter_map(|it| Some((it.op, it.accounts.iter().map(gain).sum::<Option<i128>>()?)));
        Totals(totals.collect())
    }

    pub(super) fn is_wrong_in_the_end(&self, history: &History) -> bool {
        let phases = Phases::of(history);
        self.0.iter().any(|(op, gain)| phases.is_final(op.invoke) && *gain != 0)
    }

    /// An anomaly for each total that never returns, if the next one differs by a transfer of that time.
    pub(super) fn halves(&self, facts: &Facts<'_>) -> Vec<Anomaly> {
        let mut anomalies = Vec::new();
        let mut rest = &self.0[..];
        let mut gain = 0;
        loop {
            let last = rest.iter().rposition(|(_, own)| *own == gain);
            let before = last.map(|at| rest[at].0);
            rest = &rest[last.map_or(0, |at| at + 1)..];
            let Some(&(after, next_gain)) = rest.first() else { return anomalies };
            let change = next_gain - gain;
            let explains = |it: &&Request<'_>| {
                i128::from(it.transfer.amount) == change.abs()
                    && it.attempts.iter().any(|op| op.call < after.ret)
                    && it.attempts.iter().any(|op| before.is_none_or(|before| before.call < op.ret))
            };
            // After the first change, only the earlier read shows what the total was.
            let earlier = if gain == 0 { None } else { before };
            anomalies
                .extend(facts.requests.values().find(explains).map(|it| half(it, earlier, after, change)));
            gain = next_gain;
        }
    }
}

fn half(
    request: &Request<'_>,
    earlier: Option<&Operation<'_>>,
    read: &Operation<'_>,
    change: i128,
) -> Anomaly {
    let transfer = &request.transfer;
    let words = in_words(transfer, change > 0);
    let message = format!("{words}: from {} on, the total is off by {change:+}.", which(read));
    let mut shown_by = Vec::from_iter(earlier.into_iter().chain(request.first_call()));
    // A retry may have got the receipt, long after a fault had hit the first attempt.
    shown_by.extend(request.cited().filter(|op| shown_by.iter().all(|it| it.index() != op.index())));
    shown_by.push(read);
    let found = anomaly_of("half-transfer", Some(&transfer.to), message, &shown_by).blaming(read.index());
    Anomaly { is_root_cause: true, ..found.marking(format!("{words}: the total has changed by {change:+}")) }
}

/// What a transfer has done that has only credited, or else only debited.
pub(super) fn in_words(Transfer { request_id, from, to, amount }: &Transfer, has_credited: bool) -> String {
    if has_credited {
        format!("{request_id} gave {amount} to {to}, and {from} never paid it")
    } else {
        format!("{request_id} took {amount} from {from}, and {to} never got it")
    }
}
