//! Faults: how to inject them, verify that they have taken effect, and heal them.

use std::os::fd::BorrowedFd;
use std::path::PathBuf;

use serde_json::{Value, json};

use crate::{
    ActionPart, Aim, BoxFuture, ClusterSpec, Effect, Fabric, FaultStep, HarnessEvent, Launch, LaunchChange,
    Rng, Trigger, Words,
};

/// What this machine offers to faults, determined once before planning.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Machine {
    /// The path of `iptables-restore`, if installed.
    pub iptables_restore: Option<PathBuf>,
    /// Why file systems in user space (FUSE) are unavailable, and the remedy; `None` if they work.
    pub no_fuse: Option<String>,
    /// Why clocks cannot be skewed, and the remedy; `None` if they can.
    pub no_skew: Option<String>,
    /// Why the user-space switch between nodes is unavailable, and the remedy; `None` if it works.
    pub no_switch: Option<String>,
}

/// The running cluster as a fault sees it.
pub trait Cluster: Send + Sync {
    /// The nodes.
    fn spec(&self) -> &ClusterSpec;

    /// The process id, as the harness sees it, of the init process of the node's PID namespace; `None`
    /// while the node is down. Everything the node ever started lives in that namespace.
    fn init_pid(&self, node: usize) -> Option<i32>;

    /// The node's network namespace.
    fn network(&self, node: usize) -> BorrowedFd<'_>;

    /// The links between nodes.
    fn fabric(&self) -> &dyn Fabric;

    /// How the node would be started now, including all changes.
    ///
    /// # Errors
    /// Why it could not be started.
    fn launch(&self, node: usize) -> Result<Launch, String>;

    /// Changes how the node is started, from its next start on. Replaces the previous change by the same `owner` (a
    /// fault); an empty change removes it.
    fn change_launch(&self, node: usize, owner: &'static str, change: LaunchChange);

    /// The file to which the node's standard output (`"stdout"`) or error (`"stderr"`) is appended.
    fn log_file(&self, node: usize, stream: &str) -> PathBuf;

    /// The signal for a graceful shutdown; `None`: `SIGTERM`.
    fn stop_signal(&self) -> Option<&str> {
        None
    }

    /// The same for one node, if roles differ in it.
    fn stop_signal_of(&self, _node: usize) -> Option<&str> {
        self.stop_signal()
    }

    /// The node's container, if it has one. The paths of its [launch](Cluster::launch) are then those of an image.
    fn container(&self, _node: usize) -> Option<crate::Container> {
        None
    }

    /// The files and folders that the harness has written for the node, such as its configuration.
    fn given_files(&self, _node: usize) -> Vec<PathBuf> {
        Vec::new()
    }

    /// Records an observation in the history, as an `info` event of the nemesis.
    fn note(&self, f: &'static str, value: Value);

    /// Records a warning about something that may weaken the run's result.
    fn warn(&self, text: &str) {
        self.note("warning", json!(text));
    }

    /// Records a harness event of type `info`. `invoke` events, which start an injection or a healing, belong to the
    /// runner.
    fn record(&self, event: &HarnessEvent) {
        let (_, f, value) = event.parts();
        self.note(f, value);
    }

    /// Marks the node's exit as intended, until it is started again.
    fn expect_death(&self, node: usize);

    /// Like [`expect_death`](Cluster::expect_death), for a node that may exit by itself. Its restart policy still
    /// applies.
    fn tolerate_exit(&self, node: usize) {
        self.expect_death(node);
    }

    /// Marks every exit of the node as intended, from now on and across restarts, because its data or environment is
    /// damaged.
    fn expect_deaths(&self, node: usize);

    /// Waits until no process of the node is running.
    fn gone(&self, node: usize) -> BoxFuture<'_, ()>;

    /// Restarts the node on its existing data. Does nothing if it is running. Does not wait until it is ready.
    ///
    /// # Errors
    /// The operating system's error.
    fn start(&self, node: usize) -> BoxFuture<'_, Result<(), String>>;

    /// The indices of the nodes that consider themselves primary; `None` if the target cannot tell.
    fn primaries(&self) -> BoxFuture<'_, Option<Vec<usize>>>;

    /// The node that last acknowledged a write; `None` before the first one.
    fn last_acknowledged(&self) -> Option<usize>;

    /// The node where the fault's trigger occurred; `None` if it has no trigger.
    fn trigger_node(&self) -> Option<usize> {
        None
    }

    /// Waits for an event, from the first poll on, and returns whether it has occurred. May be cancelled.
    #[doc(hidden)]
    fn occurs(&self, _trigger: Trigger) -> BoxFuture<'static, bool> {
        Box::pin(std::future::ready(false))
    }

    /// Whether the node can serve clients now.
    fn ready(&self, node: usize) -> BoxFuture<'_, bool>;

    /// How many nodes have been started so far. They are always the first ones.
    fn joined(&self) -> usize {
        self.spec().nodes.len()
    }

    /// Starts the next node that has not joined, and returns its index. Does not wait until it is ready.
    ///
    /// # Errors
    /// If all have joined, or the operating system's error.
    fn start_next(&self) -> BoxFuture<'_, Result<usize, String>> {
        Box::pin(std::future::ready(Err("all nodes have joined".to_owned())))
    }

    /// Whether this node can be removed at runtime.
    fn can_leave(&self, _node: usize) -> bool {
        false
    }

    /// Removes the node from the system's membership.
    ///
    /// # Errors
    /// Why this attempt failed.
    fn dismiss(&self, _node: usize) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(std::future::ready(Err("the target does not support removing nodes at runtime".to_owned())))
    }

    /// Deletes the data of a node that is not running. `stays_away`: it is the last node that joined, and counts as not
    /// joined from now on.
    ///
    /// # Errors
    /// The operating system's error.
    fn discard(&self, _node: usize, _stays_away: bool) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(std::future::ready(Err("the target does not support removing nodes at runtime".to_owned())))
    }

    /// Runs a part of an operator action on a node. Returns whether the action has such a part.
    ///
    /// # Errors
    /// What went wrong.
    fn act<'a>(
        &'a self,
        _action: &'a str,
        _part: ActionPart,
        _node: usize,
    ) -> BoxFuture<'a, Result<bool, String>> {
        Box::pin(std::future::ready(Err("the target has no actions".to_owned())))
    }

    /// The version that the node runs; `None` if the target has only one.
    fn version(&self, _node: usize) -> Option<String> {
        None
    }

    /// Sets the node's version from its next start on.
    ///
    /// # Errors
    /// Why this is impossible.
    fn set_version(&self, _node: usize, _version: &str) -> Result<(), String> {
        Err("the target has only one version".to_owned())
    }

    /// Tells the system that all its nodes now run this version.
    ///
    /// # Errors
    /// Why this attempt failed.
    fn finalise<'a>(&'a self, _version: &'a str) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(std::future::ready(Ok(())))
    }

    /// Adds the node to the system's membership. Afterwards, clients send requests to it.
    ///
    /// # Errors
    /// Why this attempt failed.
    fn announce(&self, _node: usize) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(std::future::ready(Err("the target does not support adding nodes at runtime".to_owned())))
    }
}

/// Whether a fault is available, decided at planning time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Applies {
    /// It is available.
    Yes,
    /// It is unavailable. The reason says what to do.
    No(String),
}

/// The result of a probe.
#[derive(Clone, Debug, PartialEq)]
pub struct Probe {
    /// Whether the probe observed that the fault is active (after injection) or completely gone (after healing).
    pub proved: bool,
    /// What was observed, for the history.
    pub seen: Value,
}

impl Probe {
    /// A probe that failed, and therefore proves nothing.
    pub fn failed(why: &str) -> Self {
        Probe { proved: false, seen: json!({ "error": why }) }
    }
}

/// A kind of fault. One object serves a whole run, with one injection at a time; injections that overlap use
/// [`Fault::another`].
pub trait Fault: Send + Sync {
    /// The name on the command line and in plans.
    fn name(&self) -> &'static str;

    /// What it does, in one line.
    fn about(&self) -> &'static str;

    /// Whether the fault is available on this machine and for a cluster of this size.
    fn applies(&self, _machine: &Machine, _nodes: usize) -> Applies {
        Applies::Yes
    }

    /// Whether it needs the user-space switch ([`Fabric::set`]), which is slower than the kernel's bridge and used only
    /// if a fault needs it.
    fn needs_switch(&self) -> bool {
        false
    }

    /// Whether it stays active for its planned duration. Otherwise, it is healed directly after its injection, and
    /// conflicting faults can follow at once.
    fn lasts(&self) -> bool {
        true
    }

    /// The complete schedule of a fault that plans its own injections; `None`: injections are drawn one by one. `words`
    /// as for [`Fault::read`].
    ///
    /// # Errors
    /// As [`Fault::read`].
    fn course(
        &self,
        _words: Words,
        _rng: &mut Rng,
        _duration_ms: u64,
        _nodes: usize,
    ) -> Result<Option<Vec<FaultStep>>, String> {
        Ok(None)
    }

    /// Draws the arguments of one injection, such as its nodes, at random. `has_primary`: the target can name its
    /// primary.
    fn draw(&self, rng: &mut Rng, nodes: usize, has_primary: bool) -> Value;

    /// Parses the arguments in parentheses after the fault's name. What they leave open is drawn at random; without
    /// any, this is [`Fault::draw`].
    ///
    /// # Errors
    /// The argument that is wrong, and what is expected.
    fn read(&self, words: Words, rng: &mut Rng, nodes: usize, has_primary: bool) -> Result<Value, String>;

    /// Validates arguments, which users may have edited, before anything is started. `nodes`: the number of nodes.
    ///
    /// # Errors
    /// Why [`Fault::inject`] would always reject them.
    fn check(&self, _args: &Value, _nodes: usize) -> Result<(), String> {
        Ok(())
    }

    /// Prepares for injections, before the first node is started. Only called if the plan contains this fault.
    ///
    /// # Errors
    /// Why the fault can't be injected in this run, which then fails.
    fn prepare<'a>(&'a self, _cluster: &'a dyn Cluster) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(std::future::ready(Ok(())))
    }

    /// Called once after [`Fault::prepare`], when the system has started and is set up.
    ///
    /// # Errors
    /// As [`Fault::prepare`].
    fn started<'a>(&'a self, _cluster: &'a dyn Cluster) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(std::future::ready(Ok(())))
    }

    /// Reverts [`Fault::prepare`], after the last node has stopped. Idempotent, and safe without a preceding `prepare`.
    ///
    /// # Errors
    /// What could not be removed, and why.
    fn dismantle<'a>(&'a self, _cluster: &'a dyn Cluster) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(std::future::ready(Ok(())))
    }

    /// What an injection with these arguments does to its nodes or links. [`Fault::inject`] returns those in the field
    /// `nodes` or `links`.
    fn effects(&self, args: &Value) -> Vec<Effect> {
        Effect::derive(self.name(), args)
    }

    /// Finds the target that `args` select now, and changes nothing. `None`: the arguments stay as they are, and the
    /// injection locks its exclusion group in the whole cluster.
    ///
    /// # Errors
    /// Why there is no such target now, e.g. no primary.
    fn aim<'a>(
        &'a self,
        _cluster: &'a dyn Cluster,
        _args: &'a Value,
    ) -> BoxFuture<'a, Result<Option<Aim>, String>> {
        Box::pin(std::future::ready(Ok(None)))
    }

    /// Another object of this kind, for an injection while this one is in use. It shares this one's preparations.
    /// `None` if the fault's locks allow only one injection at a time.
    fn another(&self) -> Option<Box<dyn Fault>> {
        None
    }

    /// Injects the fault as `step.args` say, and returns what it actually did, e.g. which node was the primary. A fault
    /// that acts step by step, e.g. on one node after another, may take up to half of `step.for_ms`; the other half is
    /// for the effects.
    ///
    /// # Errors
    /// Why it could not be injected.
    fn inject<'a>(
        &'a self,
        cluster: &'a dyn Cluster,
        step: &'a FaultStep,
    ) -> BoxFuture<'a, Result<Value, String>>;

    /// Observes whether the injected fault has taken effect.
    fn probe<'a>(&'a self, cluster: &'a dyn Cluster) -> BoxFuture<'a, Probe>;

    /// Reverts everything that the fault did, and verifies that it is gone. Idempotent.
    ///
    /// # Errors
    /// Why it could not be reverted.
    fn heal<'a>(&'a self, cluster: &'a dyn Cluster) -> BoxFuture<'a, Result<Probe, String>>;
}
