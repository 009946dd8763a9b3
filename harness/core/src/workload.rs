//! Workloads: which operations clients send to a system, and which checkers examine the history.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use serde_json::Value;

use crate::{BoxFuture, Checker, Client, Consumer, Event, Generator, Op, Outcome, Phase, Plan, Properties};

/// A guarantee of the system that the user can configure, e.g. the isolation level.
#[derive(Clone, Copy, Debug)]
pub struct Promise {
    /// The name in plans and manifests.
    pub name: &'static str,
    /// What it means, in one line.
    pub about: &'static str,
    /// The default value.
    pub default: &'static str,
    /// Validates a value; the error says what is expected.
    pub check: fn(&str) -> Result<(), String>,
}

/// Follows a run, and tells when the final reads show its end state. Until then, a replica may only be late.
pub trait EndState: Send {
    /// Receives each operation of the run with its completion.
    fn observe(&mut self, op: &Op, completion: &Event);

    /// Begins a round of final reads, and returns them.
    fn next_round(&mut self) -> Box<dyn Generator>;

    /// How many acknowledged writes the current round lacks, plus the objects on which its nodes disagree. Rounds are
    /// repeated until this is 0 or has stopped falling.
    fn outstanding(&self) -> u64;

    /// Whether a node has answered differently than in the round before. That counts as progress too.
    fn has_changed(&self) -> bool {
        false
    }

    /// The operation that returns the own copy of the node at this place, if there is one. It changes nothing.
    fn copy_of(&self, _place: usize) -> Option<Op> {
        None
    }

    /// Whether any two of these answers to that operation differ, although neither node lags.
    fn are_divergent(&self, _copies: &[Value]) -> bool {
        false
    }

    /// Asked once for each client when the load has ended. `None`: it disconnects now. Otherwise, it sends these
    /// operations after the healing and, if they succeed, stays connected during the final reads.
    fn last_ops(&mut self, _process: u64) -> Option<Vec<Op>> {
        None
    }

    /// For how long rounds are repeated without progress, if not for the usual time.
    fn patience(&self) -> Option<Duration> {
        None
    }

    /// For a queue, the nodes that have delivered a job.
    fn consumers(&self) -> Vec<Consumer> {
        Vec::new()
    }
}

/// A workload: the operations, their mix, the final reads, and the checkers.
///
/// A workload defines its operations as an enum in its own module and converts it to and from [`crate::Op`]. The
/// harness only sees [`crate::Op`].
pub trait Workload: Send + Sync {
    /// The name on the command line and in plans.
    fn name(&self) -> &'static str;

    /// Operations that prepare the system before the load, e.g. opening accounts. Each is repeated until it succeeds,
    /// so it must be idempotent.
    fn opening(&self, _plan: &Plan) -> Vec<Op> {
        Vec::new()
    }

    /// The guarantees that users can configure in [`Plan::promise`].
    fn promises(&self) -> &'static [Promise] {
        &[]
    }

    /// The settings among [`Workload::promises`] that only shape the load, each with the values that a search tries.
    fn load_settings(&self) -> &'static [(&'static str, &'static [&'static str])] {
        &[]
    }

    /// The operations of the load. All randomness must come from the plan's seed.
    fn generator(&self, plan: &Plan) -> Box<dyn Generator>;

    /// The final reads, after all faults are healed. One thread runs per node, bound to that node, and repeats each
    /// operation until it succeeds or the time is up. They run at least twice: the first round makes half-finished
    /// writes visible, the last one records the end state.
    fn final_generator(&self, plan: &Plan) -> Box<dyn Generator>;

    /// Chooses the final reads in place of [`Workload::final_generator`], and how often they are repeated; `None`: they
    /// run twice.
    fn end_state(&self, _plan: &Plan) -> Option<Box<dyn EndState>> {
        None
    }

    /// A load that no fault disturbs, and that runs until it is exhausted: after the opening for [`Phase::WarmUp`], before
    /// the ordinary load of a run for [`Phase::Load`], and in place of the final reads for [`Phase::FinalReads`]. It has
    /// no rate, and a worker at each node.
    fn undisturbed_load(&self, _plan: &Plan, _phase: Phase) -> Option<Box<dyn Generator>> {
        None
    }

    /// How far its undisturbed load has come, in a few words.
    fn activity(&self) -> Option<String> {
        None
    }

    /// What its undisturbed load has to tell the user since the last call, in lines.
    fn take_news(&self) -> Vec<String> {
        Vec::new()
    }

    /// The probes that run beside the load of a run.
    fn probes(&self, _plan: &Plan) -> Option<Box<dyn Probes>> {
        None
    }

    /// A write that shows that the healed system works, to a fresh key if possible. It is tried after the final reads
    /// on one node after another, and the workload's checkers do not see it. `attempt` counts from 0.
    fn final_write(&self, _plan: &Plan, _attempt: u64) -> Option<Op> {
        None
    }

    /// How long a correct system may take, once all faults are healed and all nodes are ready, until final reads show
    /// its end state, in milliseconds. The runner waits this long once, before the first round.
    fn settle_ms(&self, _plan: &Plan) -> u64 {
        0
    }

    /// The checkers for its histories.
    fn checkers(&self, plan: &Plan) -> Vec<Box<dyn Checker>>;

    /// The functions of its operations. The verdict on a run with any other function is unknown, because no checker
    /// covers it. Empty: do not check this.
    fn functions(&self) -> Vec<&'static str> {
        Vec::new()
    }

    /// Whether the key and the value of an operation that a user wrote have the form that its function needs.
    fn is_well_formed(&self, _op: &Op) -> bool {
        true
    }

    /// Whether operations with this function can change the system's state. One that cannot and that times out is
    /// recorded as `fail`, because it certainly had no effect.
    fn mutates(&self, f: &str) -> bool;

    /// Whether this operation counts as a write. It differs from [`Workload::mutates`] where the input decides, as in
    /// transactions.
    fn is_write(&self, f: &str, _input: &Value) -> bool {
        self.mutates(f)
    }

    /// What else Ordeal knows about it under the promises of this plan.
    fn properties(&self, _plan: &Plan) -> Properties {
        Properties::default()
    }

    /// The default faults, in the syntax of `--faults`; `None` if the workload has no preference.
    fn usual_faults(&self) -> Option<&'static str> {
        None
    }

    /// For a workload that the user has declared: what a run must record, so that it can be checked without the
    /// declaration.
    fn declaration(&self) -> Option<Value> {
        None
    }

    /// Starts the user's programs that it needs, and tries them, so that a mistake shows before the system starts.
    ///
    /// # Errors
    /// Which program has failed, and how.
    fn try_programs(&self, _plan: &Plan) -> Result<(), String> {
        Ok(())
    }

    /// For a variant of a use case: the HTTP client of the node at `base`, in place of the usual one for its name.
    fn http_client(&self, _base: SocketAddr) -> Option<Box<dyn Client>> {
        None
    }
}

/// The function of the event of a probe.
pub const PROBE_EVENT: &str = "probe";

/// Short scripts of requests that run beside the load, on records of their own. Their requests are not operations of
/// the history, so no checker, trigger or statistic sees them. Each probe records one event instead.
pub trait Probes: Send {
    /// Runs the first round, for which the faults wait.
    fn begin(self: Box<Self>, host: Arc<dyn ProbeHost>) -> BoxFuture<'static, LaterProbes>;
}

/// What probes do after their first round.
pub struct LaterProbes {
    /// They run beside the faults, and are dropped when the load ends.
    pub rounds: BoxFuture<'static, ()>,
    /// They run after the healing, and end within a bound.
    pub rereads: BoxFuture<'static, ()>,
}

/// What probes need from a run. A *place* is a position among the initial nodes that serve clients.
pub trait ProbeHost: Send + Sync {
    /// The name of the node at each place.
    fn nodes(&self) -> Vec<String>;

    /// A new client of this workload for the node at a place; `None` if the target has none.
    fn connect(&self, workload: &dyn Workload, place: usize) -> Option<Box<dyn Client>>;

    /// Runs an operation; `None` if it times out.
    fn answer<'a>(&'a self, client: &'a mut dyn Client, op: &'a Op) -> BoxFuture<'a, Option<Outcome>>;

    /// The current time of the history.
    fn now_ns(&self) -> u64;

    /// Records a [`PROBE_EVENT`] with this value.
    fn record(&self, value: Value) -> BoxFuture<'_, ()>;
}
