//! Do-nothing implementations of the traits that a run needs. None of them ever claims to have checked anything.

use crate::{
    Ask, BoxFuture, Checker, Client, ClusterSpec, Finding, Generator, History, Launch, Next, NodeSpec, Op,
    Outcome, Plan, Target, TargetError, Verdict, Workload,
};

/// A target without processes that answers every operation with its own argument.
#[derive(Clone, Copy, Debug, Default)]
pub struct NullTarget;

impl Target for NullTarget {
    fn name(&self) -> &str {
        "null"
    }

    fn workloads(&self) -> &[&'static str] {
        &["null"]
    }

    fn launch(&self, _node: &NodeSpec, _cluster: &ClusterSpec) -> Result<Option<Launch>, TargetError> {
        Ok(None)
    }

    fn ready<'a>(&'a self, _node: &'a NodeSpec) -> BoxFuture<'a, bool> {
        Box::pin(std::future::ready(true))
    }

    fn client(&self, _workload: &str, _node: &NodeSpec) -> Result<Box<dyn Client>, TargetError> {
        Ok(Box::new(NullClient))
    }
}

/// Returns each operation's argument as its result.
#[derive(Clone, Copy, Debug, Default)]
pub struct NullClient;

impl Client for NullClient {
    fn invoke<'a>(&'a mut self, op: &'a Op) -> BoxFuture<'a, Outcome> {
        Box::pin(std::future::ready(Outcome::Ok(op.value.clone())))
    }
}

/// A workload without operations. The verdict on a run of it is `Vacuous`.
#[derive(Clone, Copy, Debug, Default)]
pub struct NullWorkload;

impl Workload for NullWorkload {
    fn name(&self) -> &'static str {
        "null"
    }

    fn generator(&self, _plan: &Plan) -> Box<dyn Generator> {
        Box::new(NullGenerator)
    }

    fn final_generator(&self, _plan: &Plan) -> Box<dyn Generator> {
        Box::new(NullGenerator)
    }

    fn checkers(&self, _plan: &Plan) -> Vec<Box<dyn Checker>> {
        vec![Box::new(NullChecker)]
    }

    fn mutates(&self, _f: &str) -> bool {
        true
    }
}

/// A generator without operations.
#[derive(Clone, Copy, Debug, Default)]
pub struct NullGenerator;

impl Generator for NullGenerator {
    fn next(&mut self, _ask: Ask) -> Next {
        Next::Exhausted
    }
}

/// A checker that checks nothing, so its verdict is `Vacuous`.
#[derive(Clone, Copy, Debug, Default)]
pub struct NullChecker;

impl Checker for NullChecker {
    fn name(&self) -> String {
        "null".to_owned()
    }

    fn check(&self, _history: &History) -> Finding {
        Finding::new("null", Verdict::Vacuous, "checked nothing")
    }
}
