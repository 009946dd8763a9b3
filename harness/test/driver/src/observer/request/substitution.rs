//! Gives the suite the answer that a request gets without faults, in place of that of the stack.

use super::ProxiedRequest;

impl ProxiedRequest<'_> {
    /// Answers a request that uses an id which Ordeal has handed over, and which the stack may not know. Returns whether
    /// this is such a request.
    pub(super) async fn answer_as_dependent(&mut self) -> bool {
        let Some(write) = self.state.observations().substituted.clone() else { return false };
        let baseline = self.state.baseline.as_ref();
        if !baseline.is_some_and(|baseline| baseline.depends_on(&self.name, &write)) {
            return false;
        }
        self.state.observations().aftermath.has_simulated_answers = true;
        self.answer_from_baseline().await
    }

    /// Returns false if the baseline has no whole answer to this request, or the suite has left.
    pub(super) async fn answer_from_baseline(&mut self) -> bool {
        let predict = || {
            let observations = self.state.observations();
            self.state.baseline.as_ref()?.predict_answer(observations.requests.get(..=self.index)?)
        };
        let Some((status, reply)) = predict() else { return false };
        let (Some(head), Some(body)) = (reply.head.clone(), reply.body.clone()) else { return false };
        if self.exchange.is_abandoned() {
            return false;
        }
        self.state.observations().open_requests.remove(&self.index);
        self.state.update_request(self.index, |request| request.status = Some(status));
        self.state.finish_request(self.index, Some(reply));
        self.exchange.substitute(&head, &body).await;
        true
    }
}
