//! Groups the requests of a repetition that have the same name, such as the polls for one result.

use std::collections::BTreeMap;

use ordeal_core::suite::Call;

use crate::observation::request::{NodeTraffic, Request};

/// Equal requests of one repetition, in order. There is at least one.
pub(crate) struct Series<'a> {
    pub(crate) call: Call,
    pub(crate) requests: Vec<&'a Request>,
    /// Whether the suite has paused before it, probably to wait for a job.
    pub(crate) follows_pause: bool,
}

impl<'a> Series<'a> {
    pub(crate) fn last(&self) -> &'a Request {
        self.requests[self.requests.len() - 1]
    }

    /// How many of the last answers are equal.
    pub(crate) fn unchanged(&self) -> usize {
        self.requests.iter().rev().take_while(|request| request.has_same_answer(self.last())).count()
    }

    pub(super) fn has_changed(&self) -> bool {
        self.unchanged() < self.requests.len()
    }

    /// What the nodes sent for all its requests.
    pub(super) fn traffic(&self) -> Vec<NodeTraffic> {
        self.requests.iter().flat_map(|request| request.traffic.iter().copied()).collect()
    }
}

/// How far the suite has come since it last paused. A pause counts up to the first write that follows a read.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Pause {
    Over,
    BeforeFirstRead,
    AfterRead,
}

/// Groups named requests. A gap of `pause_ms` before the first of a series is a pause.
pub(super) fn group(named: Vec<(Call, &Request)>, pause_ms: u64) -> Vec<Series<'_>> {
    let mut all = Vec::<Series<'_>>::new();
    let mut places = BTreeMap::new();
    let mut pause = Pause::Over;
    let mut previous = None;
    for (call, request) in named {
        let place = *places.entry(call.clone()).or_insert(all.len());
        if place == all.len() {
            let gap_ms = previous.and_then(|previous| request.gap_ms_after(previous));
            if gap_ms.is_some_and(|gap_ms| gap_ms >= pause_ms) {
                pause = Pause::BeforeFirstRead;
            }
            all.push(Series { call, requests: Vec::new(), follows_pause: pause != Pause::Over });
        }
        all[place].requests.push(request);
        pause = match pause {
            Pause::BeforeFirstRead if request.is_read() => Pause::AfterRead,
            Pause::AfterRead if !request.is_read() => Pause::Over,
            unchanged => unchanged,
        };
        previous = Some(request);
    }
    all
}
