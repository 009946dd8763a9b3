//! Measures which nodes work for a request: by what they send until its answer, and until the next request.

use std::collections::BTreeMap;

use ordeal_test_decisions::{NodeTraffic, Request};
use tokio::time::Instant;

/// How many TCP segments with data each node had sent at some time.
#[derive(Clone)]
pub(crate) struct Reading {
    at: Instant,
    segments: Vec<u64>,
}

impl Reading {
    /// Takes the present counters of the nodes.
    pub(crate) fn new(segments: Vec<u64>) -> Self {
        Reading { at: Instant::now(), segments }
    }

    /// The nodes that have sent something since an earlier reading.
    pub(crate) fn since(&self, earlier: &Reading) -> Vec<NodeTraffic> {
        let within_us = self.at.saturating_duration_since(earlier.at).as_micros() as u64;
        let mut active = Vec::new();
        for (node, (now, then)) in self.segments.iter().zip(&earlier.segments).enumerate() {
            if now > then {
                active.push(NodeTraffic { node, segments: now - then, within_us });
            }
        }
        active
    }
}

/// Whether a request has neither got an answer nor ended without one.
pub(super) fn is_pending(request: &Request) -> bool {
    request.status.is_none() && request.ended_ms.is_none()
}

#[derive(Default)]
pub(super) struct ActivityMeter {
    /// The reading at the start of each request that is still measured, by its index.
    starts: BTreeMap<usize, Reading>,
}

impl ActivityMeter {
    /// Begins to measure a request, which ends the measurement of those that have their answers.
    pub(super) fn begin(&mut self, index: usize, now: Reading, requests: &mut [Request]) {
        self.close(&now, requests);
        self.starts.insert(index, now);
    }

    pub(super) fn note_answer(&self, now: &Reading, request: &mut Request) {
        if let Some(start) = self.starts.get(&request.place) {
            request.traffic.extend(now.since(start));
        }
    }

    /// Ends the measurement of the requests that are no longer pending.
    pub(super) fn close(&mut self, now: &Reading, requests: &mut [Request]) {
        for (index, start) in std::mem::take(&mut self.starts) {
            let Some(request) = requests.get_mut(index) else { continue };
            if is_pending(request) {
                self.starts.insert(index, start);
            } else {
                request.traffic.extend(now.since(&start));
            }
        }
    }
}
