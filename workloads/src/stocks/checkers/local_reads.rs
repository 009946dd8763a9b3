//! Local reads return prices that were written, and none that is older than the system promises.

use ordeal_checkers::Staleness;
use ordeal_core::internal::LEFT_OUT;
use ordeal_core::{Checker, Finding, History};

use super::{prices, register_names};

pub(in crate::stocks) struct LocalReads {
    pub(in crate::stocks) staleness_ms: Option<u64>,
}

impl Checker for LocalReads {
    fn name(&self) -> String {
        Staleness::default().name()
    }

    fn check(&self, history: &History) -> Finding {
        let checker = Staleness::new(register_names("read-local")).max_ms(self.staleness_ms);
        let mut finding = prices(checker).check(history);
        for anomaly in &mut finding.anomalies {
            // Only what is quoted as the history has it gets the terms of the contract.
            anomaly.message = anomaly.message.replace("`read-local the initial value`", "`read-local null`");
        }
        let Some(staleness_ms) = self.staleness_ms else {
            return finding.with(LEFT_OUT, ["the age of local reads (no `--promise staleness-ms=N`)"]);
        };
        let promise = format!(" That breaks the promise `staleness-ms={staleness_ms}`.");
        for anomaly in &mut finding.anomalies {
            if matches!(&*anomaly.name, "stale-too-long" | "not-in-time") {
                anomaly.message.push_str(&promise);
            }
        }
        finding
    }
}
