//! Follows a fault at a call from the moment at which the switch strikes until it is over.

use std::sync::Arc;
use std::time::Duration;

use ordeal_core::internal::suite::CallFault;
use ordeal_os::mutex::lock;
use tokio::time::{Instant, sleep, timeout};

use super::shared::Shared;
use super::trace::Hit;

/// How often a held call is looked at, and how long its callee gets to act on it.
const HOLD_POLL: Duration = Duration::from_millis(100);

pub(super) async fn follow(shared: Arc<Shared>) {
    let mut progress = shared.progress.subscribe();
    let hit = progress.wait_for(|it| it.hit.is_some() || it.is_called_off).await.ok().and_then(|it| it.hit);
    if let (Some(hit), Some((_, fault))) = (hit, shared.script.at_call()) {
        let strike = &shared.script.strikes[0];
        if matches!(fault, CallFault::Hold | CallFault::Silence) {
            let held = timeout(Duration::from_millis(strike.step.for_ms), until_overtaken(&shared, hit));
            shared.striker.at_call(strike, hit.link, hit.at, async { _ = held.await }).await;
            sleep(HOLD_POLL).await;
        } else {
            shared.striker.at_call(strike, hit.link, hit.at, async {}).await;
        }
    }
    shared.progress.send_modify(|progress| progress.ended = Some(Instant::now()));
}

/// Returns when holding the call can show no more: the requests beside its own have ended.
async fn until_overtaken(shared: &Shared, hit: Hit) {
    let finished = || {
        let seen = lock(&shared.seen);
        (seen.requests.len() - seen.open.len(), seen.open.len() <= 1)
    };
    let (at_first, _) = finished();
    let mut before = at_first;
    while !shared.progress.borrow().is_called_off {
        sleep(HOLD_POLL).await;
        let (now, is_alone) = finished();
        if hit.is_awaited && is_alone && now > at_first && now == before {
            return;
        }
        before = now;
    }
}
