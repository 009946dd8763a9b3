//! The client of the `scores` contract (`openapi.yaml`).

use std::net::SocketAddr;

use ordeal_core::{Client, Outcome};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::op::{Score, ScoreOp};
use crate::body::{or_empty, parse};
use crate::http::{Effect, HttpClient, HttpError, Method, Reply, endless, judge, outcome, result};
use crate::mismatch::Fields;
use crate::typed_op::{client_with, perform};

/// The most pages of one stream that are read.
const PAGES_MAX: usize = 10_000;
/// One in this many goals is sent again although it succeeded.
const SENT_AGAIN_ONE_IN: usize = 8;

/// A client of the node at `base`.
pub fn client(base: SocketAddr) -> Box<dyn Client> {
    client_with(HttpClient::new(base), |http, op| perform(ScoreOp::read(op), |(of, op)| ask(http, of, op)))
}

#[derive(Serialize)]
struct NewScore<'a> {
    request_id: &'a str,
    home: u32,
    away: u32,
    event: &'a str,
}

/// A score in a response.
#[derive(Deserialize)]
struct ScoreBody {
    home: u32,
    away: u32,
    event: String,
}

impl From<ScoreBody> for Score {
    fn from(body: ScoreBody) -> Score {
        Score(body.home, body.away, body.event)
    }
}

#[derive(Deserialize)]
struct Written {
    sequence: u64,
    score: ScoreBody,
}

#[derive(Deserialize)]
struct CurrentScore {
    sequence: u64,
    /// Null before the first goal.
    score: Option<ScoreBody>,
    hit: bool,
}

#[derive(Deserialize)]
struct Page {
    #[serde(deserialize_with = "or_empty")]
    events: Vec<Event>,
    next: Option<u64>,
}

#[derive(Deserialize)]
struct Event {
    sequence: u64,
    request_id: String,
    #[serde(flatten)]
    score: ScoreBody,
}

async fn ask(http: &mut HttpClient, of: &str, op: ScoreOp) -> Outcome {
    match op {
        ScoreOp::Goal(score) => send_goal(http, of, &score).await.map_or_else(|failed| failed, Outcome::Ok),
        ScoreOp::Read => read_outcome(http.get(&format!("/matches/{of}")).await, true),
        ScoreOp::ReadDatabase => read_outcome(http.get(&format!("/matches/{of}?from=database")).await, false),
        ScoreOp::Events(from) => events(http, of, from).await.map_or_else(|failed| failed, Outcome::Ok),
    }
}

/// Sends a goal. If the outcome is unknown, it is sent once more; sometimes also if it succeeded. The request id
/// prevents a second effect.
async fn send_goal(http: &mut HttpClient, of: &str, score: &Score) -> Result<Value, Outcome> {
    let path = format!("/matches/{of}/score");
    let body = NewScore { request_id: &score.2, home: score.0, away: score.1, event: &score.2 };
    let classified = http.json_with_retry(Method::PUT, &path, &body).await;
    let Written { sequence, score: stored } = result(Effect::Mutation, classified, parse)?;
    let mut fields = Fields::default();
    fields.equal("score", json!(Score::from(stored)), json!(score));
    if number(&score.2).is_some_and(|n| n % SENT_AGAIN_ONE_IN == 0)
        && let Ok(reply) = judge(http.json(Method::PUT, &path, &body).await)
    {
        let again: Written = result(Effect::Mutation, Ok(reply), parse)?;
        let expected = format_args!("{sequence}, as before the goal was sent again");
        fields.require(again.sequence == sequence, "sequence", again.sequence, expected);
        fields.equal("score", json!(Score::from(again.score)), json!(score));
    }
    Ok(fields.output((sequence, score)))
}

/// Reads the stream from this number on, page by page.
async fn events(http: &mut HttpClient, of: &str, first: u64) -> Result<Value, Outcome> {
    let mut events = Vec::new();
    let mut from = first;
    for _ in 0..PAGES_MAX {
        let page: Page = http.page(&format!("/matches/{of}/events?from={from}")).await?;
        for Event { sequence, request_id, score } in page.events {
            events.push(json!([sequence, Score::from(score), request_id]));
        }
        match page.next {
            Some(next) => from = next,
            None => return Ok(Value::Array(events)),
        }
    }
    Err(endless(PAGES_MAX))
}

/// The number in the name of a goal.
fn number(goal: &str) -> Option<usize> {
    goal.strip_prefix('g')?.parse().ok()
}

fn read_outcome(answer: Result<Reply, HttpError>, may_hit: bool) -> Outcome {
    outcome(Effect::Read, answer, |body| {
        let CurrentScore { sequence, score, hit } = parse(body)?;
        let mut fields = Fields::default();
        fields.require(may_hit || !hit, "hit", hit, "false for a read of the database");
        fields.require(
            score.is_none() == (sequence == 0),
            "sequence",
            sequence,
            "0 if and only if there is no score",
        );
        Ok(fields.output((sequence, score.map(Score::from), hit)))
    })
}

#[cfg(test)]
mod tests;
