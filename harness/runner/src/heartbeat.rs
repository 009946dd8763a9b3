//! Records stalls of the harness. While it is frozen or starved, clients neither send requests nor renew leases, which
//! looks like a failure of the system.

use std::convert::Infallible;
use std::time::Duration;

use ordeal_core::RunEvent;

use crate::Journal;

const BEAT_INTERVAL: Duration = Duration::from_millis(50);
/// The shortest gap between two beats that counts as a stall.
const STALL_MS: u64 = 500;

/// Records each stall of the clients' thread, until it is cancelled.
pub(crate) async fn watch(journal: &Journal) -> Infallible {
    let mut last_ns = journal.now();
    loop {
        tokio::time::sleep(BEAT_INTERVAL).await;
        let now_ns = journal.now();
        let for_ms = (now_ns - last_ns) / 1_000_000;
        if for_ms >= STALL_MS {
            // A failure of the journal ends the run elsewhere.
            let _ = journal.record(RunEvent::Stalled { for_ms }.at(now_ns)).await;
        }
        last_ns = now_ns;
    }
}
