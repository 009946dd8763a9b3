//! Measures which nodes work for a request, by what they send until its answer, and until the next request.

use std::collections::BTreeMap;

use ordeal_test_decisions::{Request, Work};
use tokio::time::Instant;

/// How many segments with data each node had sent at some time.
#[derive(Clone)]
pub(crate) struct Reading {
    at: Instant,
    segments: Vec<u64>,
}

impl Reading {
    /// With the present counters.
    pub(crate) fn new(segments: Vec<u64>) -> Self {
        Reading { at: Instant::now(), segments }
    }

    /// The nodes that have sent something since an earlier one.
    pub(crate) fn since(&self, earlier: &Reading) -> Vec<Work> {
        let within_us = self.at.saturating_duration_since(earlier.at).as_micros() as u64;
        let sent = self.segments.iter().zip(&earlier.segments).map(|(now, then)| now.saturating_sub(*then));
        sent.enumerate()
            .filter(|(_, segments)| *segments > 0)
            .map(|(node, segments)| Work { node, segments, within_us })
            .collect()
    }
}

/// The readings at the start of the requests that are still measured, by their places.
#[derive(Default)]
pub(super) struct Meter(BTreeMap<usize, Reading>);

impl Meter {
    pub(super) fn begin(&mut self, place: usize, now: Reading, requests: &mut [Request]) {
        self.close(&now, requests);
        self.0.insert(place, now);
    }

    pub(super) fn answered(&self, now: &Reading, request: &mut Request) {
        request.work.extend(self.0.get(&request.place).into_iter().flat_map(|start| now.since(start)));
    }

    /// Ends the measurement of the requests that have an answer.
    pub(super) fn close(&mut self, now: &Reading, requests: &mut [Request]) {
        self.0.retain(|place, start| {
            let Some(request) = requests.get_mut(*place) else { return false };
            let is_open = request.status.is_none() && request.ended_ms.is_none();
            if !is_open {
                request.work.extend(now.since(start));
            }
            is_open
        });
    }
}
