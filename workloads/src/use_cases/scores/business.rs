//! The business core of `scores`, without caches and numbers of events.
//!
//! Promise: the score of each match is linearizable, and is that of its last event. The events have every acknowledged
//! goal once, in an order that never changes.
//!
//! In the history, goals and reads have null for their `sequence`, and events their position.

use std::net::SocketAddr;

use ordeal_checkers::models::RegisterNames;
use ordeal_checkers::{Linearizable, Register};
use ordeal_core::rules::CheckerRules;
use ordeal_core::{Checker, Client, EndState, Event, EventKind, Generator, Op, Outcome, Plan, Workload};
use serde::Deserialize;
use serde_json::{Value, json};

use super::checkers::{FEEDS, LINEARIZABLE_RULES, UNNUMBERED_FEED_RULES, constants};
use super::faults::LEASE;
use super::http::{PAGES_MAX, Page, ScoreBody, put_goal};
use super::load::Load;
use super::op::{Score, ScoreOp, match_name};
use super::{NAME, RETRIES, Scores};
use crate::checking::adapter::Adapter;
use crate::checking::responses::{self, with_shared_checkers};
use crate::http::body::{parse, parse_nullable};
use crate::http::by_contract::{judge, outcome};
use crate::http::{Effect, HttpClient, endless, result};
use crate::load::draw::{MIX, SKEW};
use crate::load::final_reads::{EveryKey, on_every_node};
use crate::load::typed_op::{client_with, perform};
use crate::promises::{IDEMPOTENCY_KEYS, PATTERN, PROBES, scope};
use crate::use_cases::parts::refusals::Refusals;

const RESPONSES: CheckerRules =
    responses::RULES.with_optional(&responses::with_constants("A goal keeps its score"));

pub(super) const RULES: &[CheckerRules] = &[UNNUMBERED_FEED_RULES, LINEARIZABLE_RULES, RESPONSES];

/// The workload.
pub(super) struct Business;

fn is_of_core(op: &Op) -> bool {
    matches!(ScoreOp::read(op), Ok((_, ScoreOp::Goal(_) | ScoreOp::Read | ScoreOp::Events(0))))
}

impl Workload for Business {
    business_core_of!(Scores, only: is_of_core);
    configured_by!(PATTERN, IDEMPOTENCY_KEYS, PROBES, LEASE; MIX, SKEW);

    fn generator(&self, plan: &Plan) -> Box<dyn Generator> {
        RETRIES.around(plan, Load::of_business(plan))
    }

    fn final_generator(&self, plan: &Plan) -> Box<dyn Generator> {
        let reads = |n| [ScoreOp::Read, ScoreOp::Events(0)].map(|read| read.on(match_name(n)));
        on_every_node((0..plan.keys).flat_map(reads))
    }

    fn end_state(&self, plan: &Plan) -> Option<Box<dyn EndState>> {
        Some(Box::new(EveryKey::new(&Business, plan)))
    }

    fn checkers(&self, _plan: &Plan) -> Vec<Box<dyn Checker>> {
        let names = RegisterNames { read: "read".into(), write: "goal".into(), cas: None };
        let checker = Linearizable::new(Register { names, ..Register::default() });
        let own: Vec<Box<dyn Checker>> =
            vec![Box::new(FEEDS), Box::new(Adapter::of_events(Box::new(checker), only_score))];
        let mut checkers = with_shared_checkers(own, RETRIES.functions, constants);
        checkers.push(Refusals::of_reused_ids(RETRIES.functions));
        checkers.push(scope("cache hits, reads of the database and the numbers of events"));
        checkers
    }

    fn functions(&self) -> Vec<&'static str> {
        vec!["goal", "read", "events"]
    }

    fn http_client(&self, base: SocketAddr) -> Option<Box<dyn Client>> {
        Some(client_with(HttpClient::new(base), |http, op| {
            perform(ScoreOp::read(op), |(of, op)| ask(http, of, op))
        }))
    }
}

/// Reduces an output to its score. A list of events is a read of the last one.
fn only_score(event: &Event) -> Event {
    let mut event = event.clone();
    if event.f == "events" {
        event.f = "read".into();
        event.value = event.value.as_array_mut().and_then(Vec::pop).unwrap_or_default();
    }
    if event.kind == EventKind::Ok && event.process.client().is_some() {
        event.value = event.value[1].clone();
    }
    event
}

#[derive(Deserialize)]
struct Standing {
    score: Option<ScoreBody>,
}

async fn ask(http: &mut HttpClient, of: &str, op: ScoreOp) -> Outcome {
    match op {
        ScoreOp::Goal(score) => {
            outcome(Effect::Mutation, put_goal(http, of, &score).await, |_| Ok(json!([null, score])))
        }
        ScoreOp::Read | ScoreOp::ReadDatabase => match http.get(&format!("/matches/{of}")).await {
            Ok(reply) if reply.status == 404 => Outcome::Ok(json!([null, null])),
            answer => outcome(Effect::Read, answer, |body| {
                let Standing { score } = parse_nullable(body, "score")?;
                Ok(json!([null, score.map(Score::from)]))
            }),
        },
        ScoreOp::Events(_) => events(http, of).await.map_or_else(|failed| failed, Outcome::Ok),
    }
}

/// Reads all events, page by page.
async fn events(http: &mut HttpClient, of: &str) -> Result<Value, Outcome> {
    let mut events = Vec::new();
    let mut from = 0;
    for _ in 0..PAGES_MAX {
        let page: Page<ScoreBody> = match http.get_page(&format!("/matches/{of}/events?from={from}")).await {
            Ok(reply) if reply.status == 404 => return Ok(Value::Array(events)),
            answer => result(Effect::Read, judge(answer), parse)?,
        };
        for score in page.events.into_iter().map(Score::from) {
            events.push(json!([events.len() + 1, score, score.2]));
        }
        match page.next {
            Some(next) => from = next,
            None => return Ok(Value::Array(events)),
        }
    }
    Err(endless(PAGES_MAX))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checking::by_hand::{Line, anomalies};

    /// The anomalies if goals 1 and 2 are followed by the score of this goal, and by these events.
    fn found(shown: u32, goals: &[u32]) -> Vec<String> {
        let score = |n: u32| Score(n, 0, format!("g{n}"));
        let goal = |at, n| Line::new(at, "goal", json!(score(n)), json!([null, score(n)]));
        let events = (1..).zip(goals).map(|(place, &n)| json!([place, score(n), score(n).2])).collect();
        let read = Line::new(20, "read", Value::Null, json!([null, score(shown)]));
        let lines = [goal(0, 1), goal(10, 2), read, Line::new(30, "events", json!(0), events)];
        anomalies(&Business, &Plan::nothing(NAME, "mine"), &lines.map(|line| line.on("m1")), Vec::new())
    }

    #[test]
    fn scores_and_events_are_checked_without_numbers() {
        assert!(found(2, &[1, 2]).is_empty());
        assert_eq!(found(1, &[1, 2]), ["nonlinearizable"]);
        assert_eq!(found(2, &[2, 1]), ["nonlinearizable"]);
        assert_eq!(found(2, &[2]), ["lost-goal"]);
        assert_eq!(found(2, &[1, 2, 2]), ["repeated-goal"]);
    }
}
