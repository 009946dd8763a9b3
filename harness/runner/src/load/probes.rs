//! Lends the nodes and the history to the probes of a workload.

use ordeal_core::{BoxFuture, Client, Op, Outcome, PROBE_EVENT, ProbeHost, Workload};
use serde_json::Value;

use super::{Clients, answer};

impl ProbeHost for Clients {
    fn nodes(&self) -> Vec<String> {
        self.serving[..self.serving_founders].iter().map(|&node| self.spec.nodes[node].id.clone()).collect()
    }

    fn connect(&self, workload: &dyn Workload, place: usize) -> Option<Box<dyn Client>> {
        self.target.client_for(workload, &self.spec.nodes[self.serving[place]]).ok()
    }

    fn answer<'a>(&'a self, client: &'a mut dyn Client, op: &'a Op) -> BoxFuture<'a, Option<Outcome>> {
        Box::pin(answer(client, op, self.op_timeout()))
    }

    fn now_ns(&self) -> u64 {
        self.journal.now()
    }

    fn record(&self, value: Value) -> BoxFuture<'_, ()> {
        let event = self.journal.event(PROBE_EVENT, value);
        // If the history cannot be written, the run ends with that error.
        Box::pin(async move { _ = self.journal.record(event).await })
    }
}
