//! The HTTP API of the standard objects: `POST /op` with an operation in the [wire](super::wire) format. The response
//! has status 200 and a result in the same format.

use std::net::SocketAddr;

use ordeal_core::{BoxFuture, Client, Op, Outcome};

use super::{Call, wire};
use crate::http::{HttpClient, Method, judge};

/// The path of all requests.
pub(crate) const OP_PATH: &str = "/op";

/// A client of the node at `base`, for an object with these operations.
pub fn client(base: SocketAddr, calls: &'static [Call]) -> Box<dyn Client> {
    Box::new(ObjectClient { http: HttpClient::new(base), calls, decoder: wire::Decoder::default() })
}

struct ObjectClient {
    http: HttpClient,
    calls: &'static [Call],
    decoder: wire::Decoder,
}

impl Client for ObjectClient {
    fn invoke<'a>(&'a mut self, op: &'a Op) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            let answer = self.http.send(Method::POST, OP_PATH, wire::request(op)).await;
            match judge(answer) {
                Ok(reply) => self.decoder.outcome(self.calls, op, &reply.body),
                Err(failure) => failure.outcome(wire::effect(self.calls, op)),
            }
        })
    }
}
