//! Whether a fault of the network has met the system's traffic. That is only known when the fault is healed, so it is
//! among what the probe of the healing has seen.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// What an injection has not reached, each with the reason.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reach {
    /// It was aimed at connections or a port, and hit nothing. It does not count as tested.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub missed: Option<String>,
    /// It was aimed at whole links, which the system did not use. It counts: a system may have nothing to send.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unused: Option<String>,
    /// A part of it did not happen.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub left_out: Option<String>,
}

impl Reach {
    const FIELD: &str = "reach";

    /// Reads it from what the probe of a healing has seen.
    pub fn of(seen: &Value) -> Self {
        Reach::deserialize(&seen[Reach::FIELD]).unwrap_or_default()
    }

    /// Adds it there, unless the injection has reached everything.
    pub fn write(&self, seen: &mut Value) {
        if let Some(fields) = seen.as_object_mut().filter(|_| *self != Reach::default()) {
            fields.insert(Reach::FIELD.to_owned(), json!(self));
        }
    }
}
