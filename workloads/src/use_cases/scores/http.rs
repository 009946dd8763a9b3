//! The client of the `scores` contract (`openapi.yaml`).

use std::net::SocketAddr;

use ordeal_core::{Client, Outcome};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::op::{Score, ScoreOp};
use crate::checking::mismatch::Fields;
use crate::http::body::{or_empty, parse};
use crate::http::by_contract::outcome;
use crate::http::{Effect, HttpClient, HttpError, Method, Reply, endless};
use crate::load::typed_op::{client_with, perform};

/// The most pages of one stream that are read.
pub(super) const PAGES_MAX: usize = 10_000;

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
#[derive(Serialize, Deserialize)]
pub(super) struct ScoreBody {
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
#[serde(bound = "E: Deserialize<'de>")]
pub(super) struct Page<E> {
    #[serde(deserialize_with = "or_empty")]
    pub(super) events: Vec<E>,
    pub(super) next: Option<u64>,
}

#[derive(Deserialize)]
struct Event {
    sequence: u64,
    /// A service without idempotency keys has none.
    request_id: Option<String>,
    #[serde(flatten)]
    score: ScoreBody,
}

async fn ask(http: &mut HttpClient, of: &str, op: ScoreOp) -> Outcome {
    match op {
        ScoreOp::Goal(score) => outcome(Effect::Mutation, put_goal(http, of, &score).await, |body| {
            let Written { sequence, score: stored } = parse(body)?;
            let sent = ScoreBody { home: score.0, away: score.1, event: score.2.clone() };
            Ok(Fields::default().equal("score", json!(stored), json!(sent)).output((sequence, &score)))
        }),
        ScoreOp::Read => read_outcome(http.get(&format!("/matches/{of}")).await, true),
        ScoreOp::ReadDatabase => read_outcome(http.get(&format!("/matches/{of}?from=database")).await, false),
        ScoreOp::Events(from) => events(http, of, from).await.map_or_else(|failed| failed, Outcome::Ok),
    }
}

pub(super) async fn put_goal(http: &mut HttpClient, of: &str, score: &Score) -> Result<Reply, HttpError> {
    let body = NewScore { request_id: &score.2, home: score.0, away: score.1, event: &score.2 };
    http.json(Method::PUT, &format!("/matches/{of}/score"), &body).await
}

/// Reads the stream from this number on, page by page.
async fn events(http: &mut HttpClient, of: &str, first: u64) -> Result<Value, Outcome> {
    let mut events = Vec::new();
    let mut from = first;
    for _ in 0..PAGES_MAX {
        let page: Page<Event> = http.page(&format!("/matches/{of}/events?from={from}")).await?;
        for Event { sequence, request_id, score } in page.events {
            let request_id = request_id.unwrap_or_else(|| score.event.clone());
            events.push(json!([sequence, Score::from(score), request_id]));
        }
        match page.next {
            Some(next) => from = next,
            None => return Ok(Value::Array(events)),
        }
    }
    Err(endless(PAGES_MAX))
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
