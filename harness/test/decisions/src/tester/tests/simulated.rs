//! A stack whose repetitions a closure answers.

use std::pin::pin;
use std::task::{Context, Poll, Waker};

use super::*;
use crate::tests::observe;
use crate::{Baseline, FaultSpec, Observation, UnavailableFault};

/// What a simulated stack has been through since it was fresh.
#[derive(Default)]
pub(super) struct StackHistory {
    pub(super) repetitions: u32,
    pub(super) faults: u32,
}

/// It is boxed, so that the tester is compiled only once.
type Answer<'a> = Box<dyn FnMut(&Script, &StackHistory) -> Observation + 'a>;

pub(super) struct Simulated<'a> {
    answer: Answer<'a>,
    services: Services,
    history: StackHistory,
    /// Whether its last repetition had the answer `replaying`.
    is_progressing: bool,
    pub(super) now_ms: u64,
    pub(super) repetition_ms: u64,
    pub(super) events: Vec<Event>,
    pub(super) scripts: Vec<Script>,
    pub(super) sleeps_ms: Vec<u64>,
}

impl<'a> Simulated<'a> {
    /// `answer` returns the exit code of a repetition, and its traffic in the notation of [`observe`].
    pub(super) fn new<T: AsRef<str>>(
        services: Services,
        mut answer: impl FnMut(&Script, &StackHistory) -> (i32, T) + 'a,
    ) -> Self {
        let answer = Box::new(move |script: &Script, history: &StackHistory| {
            let (exit_code, sent) = answer(script, history);
            observe(script, exit_code, sent.as_ref())
        });
        Simulated {
            answer,
            services,
            history: StackHistory::default(),
            is_progressing: false,
            now_ms: 0,
            repetition_ms: 1_000,
            events: Vec::new(),
            scripts: Vec::new(),
            sleeps_ms: Vec::new(),
        }
    }

    /// The purposes of the repetitions since the last call, with `Fresh` for each new stack.
    pub(super) fn take_purposes(&mut self) -> String {
        let words = self.events.drain(..).filter_map(|event| match SuiteEvent::of(&event)? {
            SuiteEvent::Repetition(repetition) => Some(format!("{:?}", repetition.purpose)),
            SuiteEvent::FreshStack {} => Some("Fresh".to_owned()),
            _ => None,
        });
        Vec::from_iter(words).join(" ")
    }

    /// The repetitions that were examined, each with the result.
    pub(super) fn examined(&self) -> Vec<(u32, Examination)> {
        let results = self.events.iter().filter_map(|event| match SuiteEvent::of(event)? {
            SuiteEvent::Examined { repetition, result } => Some((repetition, result)),
            _ => None,
        });
        results.collect()
    }
}

pub(super) fn now<T>(work: impl Future<Output = T>) -> T {
    let ended = pin!(work).poll(&mut Context::from_waker(Waker::noop()));
    let Poll::Ready(result) = ended else { panic!("a simulated stack never waits") };
    result
}

pub(super) fn finish<T>(work: impl Future<Output = Result<T, ()>>) -> T {
    now(work).expect("a simulated stack never fails")
}

/// A tester that has recorded its baseline, for tests of single steps. The stack lists only what follows that.
pub(super) fn recorded<'a, T: AsRef<str>>(
    plan: Plan,
    answer: impl FnMut(&Script, &StackHistory) -> (i32, T) + 'a,
) -> Tester<'a, Simulated<'a>> {
    recorded_on(plan, api_and_store(), answer)
}

pub(super) fn recorded_on<'a, T: AsRef<str>>(
    plan: Plan,
    services: Services,
    answer: impl FnMut(&Script, &StackHistory) -> (i32, T) + 'a,
) -> Tester<'a, Simulated<'a>> {
    let stack = Box::leak(Box::new(Simulated::new(services, answer)));
    let tester = finish(record::record(stack, Box::leak(Box::new(plan)))).expect("the suite passes twice");
    tester.stack.events.clear();
    tester.stack.scripts.clear();
    tester
}

impl Stack for Simulated<'_> {
    type Error = ();

    async fn repeat(&mut self, _: u32, script: Script, _: Option<&Baseline>) -> Result<Observation, ()> {
        self.history.repetitions += 1;
        self.history.faults += script.faults.len() as u32;
        self.now_ms += self.repetition_ms;
        let observed = (self.answer)(&script, &self.history);
        self.is_progressing = observed.requests.iter().any(|request| request.body() == Some("replaying"));
        self.scripts.push(script);
        Ok(observed)
    }

    async fn renew(&mut self) -> Result<(), ()> {
        self.history = StackHistory::default();
        Ok(())
    }

    async fn record(&mut self, event: SuiteEvent) -> Result<(), ()> {
        self.events.push(event.at(0));
        Ok(())
    }

    fn save_plan(&mut self, _: u32, _: Vec<FaultStep>) -> Result<(), ()> {
        Ok(())
    }

    fn save_calls(&mut self, _: Vec<&Point>) -> Result<(), ()> {
        Ok(())
    }

    async fn sleep(&mut self, ms: u64) {
        self.now_ms += ms;
        self.sleeps_ms.push(ms);
    }

    async fn is_progressing(&mut self) -> bool {
        self.is_progressing
    }

    async fn begin_faults(&mut self) -> Result<Services, ()> {
        Ok(self.services.clone())
    }

    fn elapsed_ms(&self) -> u64 {
        self.now_ms
    }

    fn build_step(&self, spec: &FaultSpec) -> Result<FaultStep, UnavailableFault> {
        if spec.kind == "wipe" {
            return Err(UnavailableFault::new(spec, &"it has no disk"));
        }
        let name = spec.to_string();
        Ok(FaultStep::new(&name, json!({ "name": name }), 0, 0))
    }
}
