//! Leads from a negative balance in a snapshot to a transfer.

use ordeal_core::{Anomaly, Checker, EventKind, Finding, History, Limits, Operation};

use crate::report::with_input;

/// A checker of snapshots whose anomalies `negative-value` also cite a transfer.
pub(super) struct WithOverdrafts<C>(pub(super) C);

impl<C: Checker> Checker for WithOverdrafts<C> {
    fn name(&self) -> String {
        self.0.name()
    }

    fn check(&self, history: &History) -> Finding {
        let mut finding = self.0.check(history);
        if !finding.anomalies.is_empty()
            && let Ok(operations) = history.operations()
        {
            for anomaly in finding.anomalies.iter_mut().filter(|it| it.name == "negative-value") {
                cite_transfer(anomaly, &operations);
            }
        }
        finding
    }

    fn limit(&mut self, limits: &Limits) {
        self.0.limit(limits);
    }
}

fn balance(read: &Operation<'_>, account: &str) -> Option<i64> {
    read.output()?["balances"][account]["balance"].as_i64()
}

fn cite_transfer(anomaly: &mut Anomaly, operations: &[Operation<'_>]) -> Option<()> {
    let read = operations.iter().find(|op| anomaly.events.contains(&op.index()))?;
    let mut accounts = read.output()?["balances"].as_object()?.keys();
    let account = accounts.find(|id| balance(read, id).is_some_and(i64::is_negative))?;
    let covered = operations.iter().filter(|op| op.ret < read.call && balance(op, account) >= Some(0));
    let since = covered.map(|op| op.call).max().unwrap_or(0);
    let transfer = operations
        .iter()
        .filter(|op| op.input()["from"] == *account && op.kind() != EventKind::Fail)
        .filter(|op| op.ret >= since && op.call <= read.ret)
        .max_by_key(|op| op.input()["amount"].as_i64())?;
    let cited =
        format!(" The largest transfer that may have overdrawn {account} is {}.", with_input(transfer));
    anomaly.message.push_str(&cited);
    anomaly.events.splice(..0, transfer.events());
    Some(())
}
