//! The events of a flash sale, and the parts of responses that are kept in the history. The client writes them, the
//! checkers read them.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::http::body::or_empty;

/// An event at a source.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event {
    /// The id, which is also the request id.
    pub id: String,
    /// The source.
    pub source: String,
    /// The time by the clock of the source, in milliseconds.
    pub timestamp: u64,
    /// The events that must be processed before.
    #[serde(default, deserialize_with = "or_empty")]
    pub depends_on: Vec<String>,
    /// What happened.
    #[serde(flatten)]
    pub what: What,
}

/// What happened.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "lowercase")]
pub enum What {
    /// A discount for orders in a period.
    Promotion {
        /// The SKU.
        sku: String,
        /// The discount.
        percent: u64,
        /// The beginning of the period.
        from: u64,
        /// The end of the period, which is not part of it.
        until: u64,
    },
    /// An order.
    Order {
        /// The SKU.
        sku: String,
        /// The number of pieces.
        quantity: u64,
        /// The price of a piece without a promotion, in cents.
        price: u64,
    },
    /// A stock movement.
    Stock {
        /// The SKU.
        sku: String,
        /// The number of pieces; negative if they leave.
        delta: i64,
    },
}

impl Event {
    /// The SKU.
    pub fn sku(&self) -> &str {
        match &self.what {
            What::Promotion { sku, .. } | What::Order { sku, .. } | What::Stock { sku, .. } => sku,
        }
    }

    /// The key by which events are ordered: timestamp, source, id.
    pub(super) fn place(&self) -> (u64, &str, &str) {
        (self.timestamp, &self.source, &self.id)
    }
}

/// The response to an event.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Answer {
    pub(super) id: String,
    pub(super) status: Taken,
    /// The watermark when this was decided.
    pub(super) watermark: u64,
}

/// Whether an event will be processed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Taken {
    Accepted,
    Late,
}

/// The outcome of an event.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Outcome {
    pub(super) status: Status,
    pub(super) price: Option<u64>,
    pub(super) promotion: Option<String>,
    pub(super) reason: Option<Reason>,
}

/// `confirmed at price 900 with promotion p1`, or `rejected as sold-out`.
impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self.status {
            Status::None => "unknown",
            Status::Late => "late",
            Status::Buffered => "buffered",
            Status::Applied => "applied",
            Status::Confirmed => "confirmed",
            Status::Rejected => "rejected",
        })?;
        if let Some(price) = self.price {
            write!(f, " at price {price}")?;
        }
        if let Some(promotion) = &self.promotion {
            write!(f, " with promotion {promotion}")?;
        }
        match self.reason {
            Some(Reason::SoldOut) => f.write_str(" as sold-out"),
            Some(Reason::MissingDependency) => f.write_str(" for a missing-dependency"),
            None => Ok(()),
        }
    }
}

/// The status of an event; those from `Applied` on are processed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Status {
    None,
    Late,
    Buffered,
    Applied,
    Confirmed,
    Rejected,
}

/// Why an event was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Reason {
    SoldOut,
    MissingDependency,
}

/// The response to a read of an order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Order {
    pub(super) order: String,
    #[serde(flatten)]
    pub(super) outcome: Outcome,
    /// The position in the sequence.
    pub(super) position: Option<u64>,
}

/// The response to a read of a stock.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Stock {
    pub(super) sku: String,
    pub(super) level: i64,
    /// The number of events that had been processed.
    pub(super) processed: u64,
}

/// A processed event.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ProcessedEvent {
    pub(super) position: u64,
    pub(super) event: Event,
    pub(super) outcome: Outcome,
}

/// A part of a node's sequence.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Steps {
    pub(super) node: String,
    #[serde(deserialize_with = "or_empty")]
    pub(super) events: Vec<ProcessedEvent>,
}

/// The status of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct NodeStatus {
    pub(super) node: String,
    pub(super) watermark: u64,
    pub(super) buffered: u64,
    pub(super) capacity: u64,
    pub(super) window_ms: u64,
    pub(super) idle_ms: u64,
}
