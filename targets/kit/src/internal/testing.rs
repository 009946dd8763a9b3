//! Values and assertions for the tests of nodes.

use reqwest::StatusCode;
use serde_json::Value;

use crate::Id;

/// Parses an id that must be valid.
pub fn id(text: &str) -> Id {
    text.parse().expect("a valid id")
}

/// Checks that an answer has the status 200, and returns its body.
#[track_caller]
pub fn assert_ok((status, body): (StatusCode, Value)) -> Value {
    assert_eq!(status, StatusCode::OK, "{body}");
    body
}

/// Checks that an answer is a definite error with this status.
#[track_caller]
pub fn assert_definite((status, body): (StatusCode, Value), expected: StatusCode) {
    assert_eq!((status, &body["definite"]), (expected, &Value::Bool(true)), "{body}");
}

/// Checks that an answer reports an unknown outcome, with a reason that contains this text.
#[track_caller]
pub fn assert_maybe_done((status, body): (StatusCode, Value), reason: &str) {
    assert_eq!((status, &body["definite"]), (StatusCode::GATEWAY_TIMEOUT, &Value::Bool(false)), "{body}");
    assert!(body["error"].as_str().is_some_and(|error| error.contains(reason)), "{body}");
}

/// A deterministic random number generator (SplitMix64), from its seed.
pub struct TestRng(pub u64);

impl TestRng {
    /// A number in `0..bound`.
    pub fn below(&mut self, bound: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (z ^ (z >> 31)) % bound
    }

    /// An index into a list of this length.
    pub fn index(&mut self, length: usize) -> usize {
        self.below(length as u64) as usize
    }

    /// Puts the items into a random order.
    pub fn shuffle<T>(&mut self, items: &mut [T]) {
        for last in (1..items.len()).rev() {
            items.swap(last, self.index(last + 1));
        }
    }
}
