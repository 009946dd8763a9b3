//! Shows a checker requests instead of attempts, and outputs without their [mismatches](crate::mismatch).
//!
//! All attempts of a request have one effect, after the first one that was not refused began and before the first
//! acknowledgement. They become one operation with this interval. Attempts have the same function, key and input, and
//! never overlap, so they arrive in order whether operations are sorted by invocation or by completion.

use std::collections::HashMap;

use ordeal_core::{Checker, Event, EventKind, Finding, History, Intake, Limits, Operation, judge_operations};

use crate::mismatch::wrapped_result;

/// A checker that sees one operation for all attempts of a request.
pub(crate) struct Merged {
    pub(crate) checker: Box<dyn Checker>,
    pub(crate) requests: Requests,
}

/// The field of an input that identifies a request of the user's own operations.
pub(crate) const REQUEST_ID: &str = "request_id";

/// Whether an operation of the user's own names its request.
pub(crate) fn has_request_id(op: &Operation<'_>) -> bool {
    !op.input()[REQUEST_ID].is_null()
}

/// The operations whose attempts are merged.
#[derive(Clone, Copy)]
pub(crate) enum Requests {
    /// Those of these functions.
    Of(&'static [&'static str]),
    /// Those whose input has a [`REQUEST_ID`].
    WithId,
}

/// The first attempt of a request whose outcome is still unknown.
struct Unresolved {
    invoke: Event,
    complete: Option<Event>,
    call: u64,
}

struct Attempts {
    merged: Requests,
    /// `None` once the request is acknowledged.
    requests: HashMap<String, Option<Box<Unresolved>>>,
}

impl Attempts {
    fn take(&mut self, op: &Operation<'_>, emit: &mut dyn FnMut(&Operation<'_>)) {
        // The user's own results have no mismatches, whatever their fields are called.
        let unwrapped = op
            .complete
            .filter(|_| matches!(self.merged, Requests::Of(_)))
            .and_then(|end| Some(Event { value: wrapped_result(&end.value)?.clone(), ..end.clone() }));
        let op = Operation { complete: unwrapped.as_ref().or(op.complete), ..*op };
        let is_request = match self.merged {
            Requests::Of(functions) => functions.contains(&op.f()),
            Requests::WithId => has_request_id(&op),
        };
        if !is_request {
            return emit(&op);
        }
        let request = format!("{} {:?} {}", op.f(), op.key(), op.input());
        match (self.requests.get_mut(&request), op.kind()) {
            (None, EventKind::Fail) => emit(&op),
            (None, EventKind::Ok) => {
                self.requests.insert(request, None);
                emit(&op);
            }
            (None, _) => {
                let first =
                    Unresolved { invoke: op.invoke.clone(), complete: op.complete.cloned(), call: op.call };
                self.requests.insert(request, Some(Box::new(first)));
            }
            (Some(first), EventKind::Ok) => {
                if let (Some(first), Some(end)) = (first.take(), op.complete) {
                    // The process of the first attempt is free, because it ended with an unknown outcome.
                    let end = Event { process: first.invoke.process.clone(), ..end.clone() };
                    emit(&Operation {
                        invoke: &first.invoke,
                        complete: Some(&end),
                        call: first.call,
                        ret: op.ret,
                    });
                }
            }
            (Some(_), _) => {}
        }
    }

    /// Emits the requests that were never acknowledged.
    fn finish(self, emit: &mut dyn FnMut(&Operation<'_>)) {
        let mut unresolved: Vec<_> = self.requests.into_values().flatten().collect();
        unresolved.sort_by_key(|first| first.call);
        for first in unresolved {
            let Unresolved { invoke, complete, call } = &*first;
            emit(&Operation { invoke, complete: complete.as_ref(), call: *call, ret: Operation::OPEN });
        }
    }
}

impl Merged {
    fn attempts(&self) -> Attempts {
        Attempts { merged: self.requests, requests: HashMap::new() }
    }
}

impl Checker for Merged {
    fn name(&self) -> String {
        self.checker.name()
    }

    fn check(&self, history: &History) -> Finding {
        if let Some(intake) = self.intake() {
            return ordeal_core::check_operations(self.name(), intake, history);
        }
        if matches!(self.requests, Requests::Of([]))
            && history.events.iter().all(|event| wrapped_result(&event.value).is_none())
        {
            return self.checker.check(history);
        }
        judge_operations(self.name(), history, |operations| {
            let of_harness = history.events.iter().filter(|event| event.process.client().is_none());
            let mut events: Vec<Event> = of_harness.cloned().collect();
            let mut emit =
                |op: &Operation<'_>| events.extend([op.invoke].into_iter().chain(op.complete).cloned());
            let mut attempts = self.attempts();
            operations.iter().for_each(|op| attempts.take(op, &mut emit));
            attempts.finish(&mut emit);
            events.sort_by_key(|event| event.index);
            self.checker.check(&History { events, truncated: history.truncated.clone() })
        })
    }

    fn limit(&mut self, limits: &Limits) {
        self.checker.limit(limits);
    }

    fn intake(&self) -> Option<Box<dyn Intake + '_>> {
        Some(Box::new(Merging { inner: self.checker.intake()?, attempts: self.attempts() }))
    }
}

struct Merging<'c> {
    inner: Box<dyn Intake + 'c>,
    attempts: Attempts,
}

impl Intake for Merging<'_> {
    fn take(&mut self, op: &Operation<'_>) {
        self.attempts.take(op, &mut |op| self.inner.take(op));
    }

    fn mark(&mut self, event: &Event) {
        self.inner.mark(event);
    }

    fn finish(self: Box<Self>) -> Finding {
        let Merging { mut inner, attempts } = *self;
        attempts.finish(&mut |op| inner.take(op));
        inner.finish()
    }
}
