//! `scores`: live scores of matches, written and read through any cache (write-through cache with coherence).
//!
//! A goal is written through a cache, or at the database, and becomes the next event of its match. Promise: each match
//! has one linearizable score, whichever node is asked; every acknowledged goal is in the stream of events once, at its
//! place and without gaps; the caches agree with the database after healing; and caches answer most reads on their own.
//!
//! Every goal is unique in a run. Some are sent twice, like in a feed with at-least-once delivery. The contract is
//! `openapi.yaml` in this folder, and [`client`] is its client.

mod checkers;
mod http;
mod load;

pub use http::client;

use ordeal_checkers::models::RegisterNames;
use ordeal_checkers::{Convergence, Linearizable, VersionedRegister};
use ordeal_core::{Checker, EachThread, Generator, Key, Op, Plan, Sequence, Workload};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::NotMine;
use crate::draw::{MIX, SKEW, fresh_id};
use crate::responses::with_shared_checkers;
use crate::retries::Retries;
use checkers::{Feeds, Hits, Viewers, answered};
use load::Load;

/// The workload's name.
pub const NAME: &str = "scores";

/// A one-line description.
pub const ABOUT: &str = "live scores of matches: goals and scores through any cache, streams of events";

/// A score: home, away, and the goal that led to it, which is unique in a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Score(pub u32, pub u32, pub String);

/// The name of a goal, which is also its request id.
fn goal(n: u64) -> String {
    format!("g{n}")
}

/// An operation on a match.
#[derive(Clone, Debug, PartialEq)]
pub enum ScoreOp {
    /// Report a goal; returns `[sequence, [home, away, goal]]`.
    Goal(Score),
    /// Read the score; returns `[sequence, [home, away, goal], whether a copy answered]`. The score is null before the
    /// first goal.
    Read,
    /// Read the score from the database; returns the same as `Read`.
    ReadDatabase,
    /// Read the events from this number on; returns `[[sequence, [home, away, goal], request id], …]`.
    Events(u64),
}

impl ScoreOp {
    /// The operation on this match, as an [`Op`].
    pub fn on(self, of: String) -> Op {
        let (f, value) = match self {
            ScoreOp::Goal(score) => ("goal", json!(score)),
            ScoreOp::Read => ("read", Value::Null),
            ScoreOp::ReadDatabase => ("read-database", Value::Null),
            ScoreOp::Events(from) => ("events", json!(from)),
        };
        Op::new(f, Key::Text(of), value)
    }

    /// Parses an operation; returns the match and what to do with it.
    ///
    /// # Errors
    /// If it does not belong to this workload.
    pub fn read(op: &Op) -> Result<(&str, ScoreOp), NotMine> {
        match (&op.key, ScoreOp::parts(&op.f, &op.value)) {
            (Some(Key::Text(of)), Some(asked)) => Ok((of, asked)),
            _ => Err(NotMine::new(NAME, op)),
        }
    }

    /// The operation with this function and this input.
    fn parts(f: &str, value: &Value) -> Option<ScoreOp> {
        match f {
            "goal" => Score::deserialize(value).ok().map(ScoreOp::Goal),
            "read" => Some(ScoreOp::Read),
            "read-database" => Some(ScoreOp::ReadDatabase),
            "events" => value.as_u64().map(ScoreOp::Events),
            _ => None,
        }
    }
}

/// The name of a match.
fn match_name(n: u64) -> String {
    format!("m{n}")
}

/// The requests that the load retries.
const RETRIES: Retries = Retries::at_any_node(&["goal"]);

/// The `scores` workload.
#[derive(Clone, Copy, Debug, Default)]
pub struct Scores;

impl Workload for Scores {
    named_by_constants!();
    configured_by!(; MIX, SKEW);

    fn is_well_formed(&self, op: &Op) -> bool {
        ScoreOp::read(op).is_ok()
    }

    fn generator(&self, plan: &Plan) -> Box<dyn Generator> {
        RETRIES.around(Load::new(plan))
    }

    fn final_generator(&self, plan: &Plan) -> Box<dyn Generator> {
        let matches = plan.keys;
        Box::new(EachThread::new(move || {
            // Twice, so that the second read is answered from the copy that the first one left in the cache.
            let reads = [ScoreOp::Read, ScoreOp::Read, ScoreOp::ReadDatabase, ScoreOp::Events(0)];
            let all = (0..matches).flat_map(move |n| reads.clone().map(|read| read.on(match_name(n))));
            Sequence::new(all.collect())
        }))
    }

    fn final_write(&self, _plan: &Plan, attempt: u64) -> Option<Op> {
        let id = fresh_id(attempt);
        Some(ScoreOp::Goal(Score(1, 0, id.clone())).on(id))
    }

    fn checkers(&self, _plan: &Plan) -> Vec<Box<dyn Checker>> {
        let names = RegisterNames { read: "read".into(), write: "goal".into(), cas: None };
        let register = VersionedRegister { names };
        let own: Vec<Box<dyn Checker>> = vec![
            Box::new(answered(Linearizable::new(register).only(|f| matches!(f, "goal" | "read")))),
            Box::new(answered(Convergence::new(["read", "read-database", "events"]))),
            Box::new(Feeds),
            Box::new(Viewers),
            Box::new(Hits),
        ];
        with_shared_checkers(own, RETRIES.functions, checkers::constants)
    }

    fn functions(&self) -> Vec<&'static str> {
        vec!["goal", "read", "read-database", "events"]
    }

    fn mutates(&self, f: &str) -> bool {
        f == "goal"
    }
}
