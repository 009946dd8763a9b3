//! Records the responses that a client receives, or replays them without a network.

use std::cell::RefCell;

use ordeal_core::{Client, Op, Outcome};

use crate::http::{HttpError, Reply};

/// Responses, each with the first segment of its request's path.
pub(super) type Responses = Vec<(String, Reply)>;

struct Tape {
    replays: bool,
    responses: RefCell<Responses>,
}

tokio::task_local! {
    static TAPE: Tape;
}

/// Called for every request. Awaiting `live` sends it.
pub(crate) async fn intercept(
    path: &str,
    live: impl Future<Output = Result<Reply, HttpError>>,
) -> Result<Reply, HttpError> {
    let Ok(replays) = TAPE.try_with(|tape| tape.replays) else { return live.await };
    let resource = path.split(['/', '?']).nth(1).unwrap();
    if replays {
        return TAPE.with(|tape| {
            let mut left = tape.responses.borrow_mut();
            let at = left.iter().position(|(recorded, _)| recorded == resource);
            at.map(|at| left.remove(at).1).ok_or_else(|| HttpError::NotSent("not recorded".to_owned()))
        });
    }
    let reply = live.await?;
    TAPE.with(|tape| tape.responses.borrow_mut().push((resource.to_owned(), reply.clone())));
    Ok(reply)
}

pub(super) async fn record(client: &mut dyn Client, op: &Op) -> (Outcome, Responses) {
    let tape = Tape { replays: false, responses: RefCell::default() };
    TAPE.scope(tape, async { (client.invoke(op).await, TAPE.with(|tape| tape.responses.take())) }).await
}

pub(super) async fn replay(client: &mut dyn Client, op: &Op, responses: Responses) -> Outcome {
    TAPE.scope(Tape { replays: true, responses: RefCell::new(responses) }, client.invoke(op)).await
}
