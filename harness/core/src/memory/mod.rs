//! The `memory` target: every standard object in the harness's own memory, correct or with a planted bug.
//!
//! With it, the runner, workloads, checkers and reports can be tested, and the load path measured, without a cluster.
//! Registers are implemented here, with versions and sharded locks, because the load path is measured with them; all
//! other objects are in `objects`.

mod objects;

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

use serde_json::{Value, json};

use self::objects::{ObjectClient, Objects};
use crate::{
    BoxFuture, Bug, Client, ClusterSpec, Key, Launch, NodeSpec, Op, Outcome, Target, TargetError, names,
};

/// The target's name.
pub const NAME: &str = "memory";

/// The planted bugs of the memory target.
pub const BUGS: &[Bug] = &[
    bug("stale-read", &["nonlinearizable"], "every seventh read of a key returns the previous value"),
    bug("lost-write", &["nonlinearizable", "divergence"], "every 11th write is acknowledged but lost"),
    bug("forgotten-add", &["lost-element"], "every 13th element added to a set is acknowledged but lost"),
    bug(
        "double-count",
        &["read-too-high", "nonlinearizable"],
        "every 13th addition to a counter is counted twice",
    ),
    bug("lost-message", &["lost-value"], "every 13th value added to a queue is acknowledged but lost"),
    bug(
        "rewritten-log",
        &["log-fork", "lost-element", "missing-element"],
        "every 13th entry appended to a log overwrites the previous one",
    ),
    bug("shared-lock", &["two-holders"], "every 7th request for a lock that another client holds is granted"),
    bug(
        "vanishing-money",
        &["wrong-total"],
        "every 13th transfer between accounts is debited but not credited",
    ),
    bug(
        "stale-list",
        &["G-single-realtime", "G1b"],
        "every 13th transaction of appends and reads misses the newest element of the lists that it reads",
    ),
    bug(
        "stale-snapshot",
        &["G1b", "G-single-realtime"],
        "every 13th transaction of reads and writes reads the previous values",
    ),
    bug("repeated-id", &["duplicate-identifier"], "every 13th identifier repeats the previous one"),
    bug("old-echo", &["wrong-echo"], "every 13th echo repeats the previous one"),
    bug(
        "skipped-change",
        &["missed-change", "undelivered-change"],
        "every 13th change is delivered to no subscription",
    ),
    bug("dropped-lease", &["expired-early"], "every 13th renewal is acknowledged but ends its lease"),
    bug("no-redelivery", &["job-not-redelivered"], "a job that was taken is never delivered again"),
];

/// A bug with the anomalies that reveal it. None needs a fault.
const fn bug(name: &'static str, anomalies: &'static [&str], about: &'static str) -> Bug {
    Bug { name, about, anomalies, faults: "none" }
}

/// The supported workloads.
const WORKLOADS: &[&str] = &[
    "register", "set", "counter", "queue", "log", "lock", "bank", "append", "wr", "ids", "echo", "watch",
    "lease", "jobs",
];

/// The workload that reveals a bug of [`BUGS`].
pub fn workload_of(bug: &str) -> &'static str {
    match bug {
        "forgotten-add" => "set",
        "double-count" => "counter",
        "lost-message" => "queue",
        "rewritten-log" => "log",
        "shared-lock" => "lock",
        "vanishing-money" => "bank",
        "stale-list" => "append",
        "stale-snapshot" => "wr",
        "repeated-id" => "ids",
        "old-echo" => "echo",
        "skipped-change" => "watch",
        "dropped-lease" => "lease",
        "no-redelivery" => "jobs",
        _ => "register",
    }
}

/// The memory target. All nodes share one copy of each object.
#[derive(Clone, Debug)]
pub struct MemoryTarget {
    bug: Option<&'static str>,
    shards: Arc<[Mutex<HashMap<Key, Register>>; SHARDS]>,
    objects: Arc<Objects>,
}

/// The number of shards, each with a lock, so that clients rarely wait for one another.
const SHARDS: usize = 64;

#[derive(Clone, Debug, Default)]
struct Register {
    version: u64,
    value: Value,
    before: (u64, Value),
    reads: u64,
}

impl MemoryTarget {
    /// A correct target, or one with the named bug of [`BUGS`].
    ///
    /// # Errors
    /// [`TargetError::Unsupported`] for an unknown bug.
    pub fn new(bug: Option<&str>) -> Result<Self, TargetError> {
        let bug = match bug {
            None => None,
            Some(name) => Some(BUGS.iter().find(|b| b.name == name).map(|b| b.name).ok_or_else(|| {
                let meant = names::meant(name, BUGS.iter().map(|b| b.name));
                TargetError::Unsupported(format!(
                    "the memory target has no bug `{name}`{meant}; see `ordeal list bugs`"
                ))
            })?),
        };
        let shards = Arc::new(std::array::from_fn(|_| Mutex::default()));
        Ok(MemoryTarget { bug, shards, objects: Arc::new(Objects::new(bug)) })
    }
}

impl Target for MemoryTarget {
    fn name(&self) -> &str {
        NAME
    }

    fn workloads(&self) -> &[&'static str] {
        WORKLOADS
    }

    fn launch(&self, _node: &NodeSpec, _cluster: &ClusterSpec) -> Result<Option<Launch>, TargetError> {
        Ok(None)
    }

    fn ready<'a>(&'a self, _node: &'a NodeSpec) -> BoxFuture<'a, bool> {
        Box::pin(std::future::ready(true))
    }

    fn client(&self, workload: &str, _node: &NodeSpec) -> Result<Box<dyn Client>, TargetError> {
        match ObjectClient::new(workload, &self.objects) {
            Some(client) => Ok(Box::new(client)),
            None => Ok(Box::new(self.clone())),
        }
    }
}

impl MemoryTarget {
    fn apply(&self, op: &Op) -> Outcome {
        let Some(key) = &op.key else {
            return Outcome::Fail("an operation needs a key".into());
        };
        let shard = match key {
            Key::Int(n) => *n as usize % SHARDS,
            Key::Text(s) => s.len() % SHARDS,
        };
        let mut shard = self.shards[shard].lock().unwrap_or_else(PoisonError::into_inner);
        let register = shard.entry(key.clone()).or_default();
        match (&*op.f, &op.value) {
            ("read", _) => {
                register.reads += 1;
                let stale = self.bug == Some("stale-read") && register.reads.is_multiple_of(7);
                let (version, value) =
                    if stale { register.before.clone() } else { (register.version, register.value.clone()) };
                Outcome::Ok(json!([version, value]))
            }
            ("write", value) => self.write(register, value),
            ("delete", _) => self.write(register, &Value::Null),
            ("cas", Value::Array(pair)) if pair.len() == 2 => {
                if register.value == pair[0] {
                    self.write(register, &pair[1])
                } else {
                    Outcome::Fail("the current value is different".into())
                }
            }
            (f, _) => Outcome::Fail(format!("the memory target does not support `{f}`").into()),
        }
    }

    fn write(&self, register: &mut Register, value: &Value) -> Outcome {
        let version = register.version + 1;
        if self.bug == Some("lost-write") && version.is_multiple_of(11) && register.reads > 0 {
            register.reads = 0;
            return Outcome::Ok(json!([version, value]));
        }
        let before = std::mem::replace(&mut register.value, value.clone());
        register.before = (register.version, before);
        register.version = version;
        Outcome::Ok(json!([version, value]))
    }
}

impl Client for MemoryTarget {
    fn invoke<'a>(&'a mut self, op: &'a Op) -> BoxFuture<'a, Outcome> {
        Box::pin(std::future::ready(self.apply(op)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(target: &MemoryTarget, f: &'static str, value: Value) -> Outcome {
        target.apply(&Op::new(f, Key::Int(1), value))
    }

    #[test]
    fn a_correct_register_reads_what_was_written() {
        let target = MemoryTarget::new(None).unwrap();
        assert_eq!(run(&target, "read", Value::Null), Outcome::Ok(json!([0, null])));
        assert_eq!(run(&target, "write", json!(5)), Outcome::Ok(json!([1, 5])));
        assert_eq!(run(&target, "cas", json!([5, 6])), Outcome::Ok(json!([2, 6])));
        assert!(matches!(run(&target, "cas", json!([5, 7])), Outcome::Fail(_)));
        assert_eq!(run(&target, "read", Value::Null), Outcome::Ok(json!([2, 6])));
    }

    #[test]
    fn a_broken_register_returns_stale_values() {
        let target = MemoryTarget::new(Some("stale-read")).unwrap();
        run(&target, "write", json!(1));
        run(&target, "write", json!(2));
        let answers: Vec<_> = (0..7).map(|_| run(&target, "read", Value::Null)).collect();
        assert_eq!(answers[6], Outcome::Ok(json!([1, 1])));
    }

    #[test]
    fn an_unknown_bug_is_refused() {
        assert!(MemoryTarget::new(Some("no-such")).is_err());
    }
}
