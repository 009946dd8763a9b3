//! What a checker says about an anomaly beside its message.

use crate::Anomaly;

/// The field of an anomaly's details that marks it as time-bound.
const TIME_BOUND: &str = "time-bound";

/// Marks anomalies which mean that something did not happen in time. They only count if the machine has kept time.
pub trait TimeBound {
    /// Adds the mark. Call it after the details are set.
    #[must_use]
    fn time_bound(self) -> Self;

    /// Whether it has the mark.
    fn is_time_bound(&self) -> bool;
}

impl TimeBound for Anomaly {
    fn time_bound(mut self) -> Self {
        if !self.details.is_object() && !self.details.is_null() {
            self.details = serde_json::json!({ "value": self.details });
        }
        self.details[TIME_BOUND] = true.into();
        self
    }

    fn is_time_bound(&self) -> bool {
        self.details[TIME_BOUND] == true
    }
}
