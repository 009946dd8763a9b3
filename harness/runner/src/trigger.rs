//! Waits for the trigger of a fault.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use ordeal_core::speed::in_real_time;
use ordeal_core::{Cluster, Trigger, names};
use ordeal_os::tail::GrowingLog;
use tokio::sync::watch;

use crate::operations::{Awaited, Operations};

/// Interval between two reads of the logs.
const LOG_POLL: Duration = Duration::from_millis(1);
/// Shortest interval between two queries for the primary.
const QUERY_INTERVAL_MIN: Duration = Duration::from_millis(10);
/// Queries for the primary may take one part in five of the time: a target may start a program for each.
const QUERY_SHARE: u32 = 5;
/// Longest interval between two queries for the primary.
const QUERY_INTERVAL_MAX: Duration = Duration::from_secs(1);

/// A cluster whose events can be waited for.
pub(crate) trait Watched: Cluster {
    fn operations(&self) -> &Operations;

    /// The files to which a node logs.
    fn logs(&self, node: usize) -> Vec<PathBuf>;
}

/// Whether the event occurs. Unlike [`wait`], it may be cancelled.
pub(crate) async fn occurs(trigger: Trigger, cluster: impl Watched + 'static) -> bool {
    struct StopOnDrop(watch::Sender<bool>);
    impl Drop for StopOnDrop {
        fn drop(&mut self) {
            self.0.send_replace(true);
        }
    }
    let guard = StopOnDrop(watch::Sender::new(false));
    let mut stop = guard.0.subscribe();
    matches!(tokio::spawn(async move { wait(&trigger, &cluster, &mut stop).await }).await, Ok(Ok(_)))
}

/// Waits until the event occurs, and returns the node where it did.
///
/// # Errors
/// Why it did not occur: the load ended, or the event cannot be observed.
pub(crate) async fn wait(
    trigger: &Trigger,
    cluster: &dyn Watched,
    stop: &mut watch::Receiver<bool>,
) -> Result<usize, String> {
    let node = trigger.node().and_then(names::index);
    let over = || format!("the load ended before {trigger}");
    let acknowledged = matches!(trigger, Trigger::Acknowledged { .. });
    match trigger {
        Trigger::Acknowledged { f, .. } | Trigger::During { f, .. } => {
            let count = if let Trigger::Acknowledged { count, .. } = trigger { *count } else { 1 };
            let awaited = Awaited { acknowledged, f: f.clone(), node, except: Vec::new() };
            let waited = cluster.operations().wait(awaited, count, stop).await;
            waited.map_err(|seen| if count > 1 { format!("{} ({seen} were)", over()) } else { over() })
        }
        Trigger::Primary { .. } => tokio::select! {
            biased;
            primary = new_primary(cluster, node) => primary,
            Ok(_) = stop.wait_for(|stopped| *stopped) => Err(over()),
        },
        Trigger::Logged { text, .. } => {
            let nodes = 0..cluster.spec().nodes.len();
            let watched = nodes.filter(|&index| node.is_none_or(|node| node == index));
            let logs = watched.flat_map(|node| cluster.logs(node).into_iter().map(move |log| (node, log)));
            let logs: Vec<(usize, GrowingLog)> =
                logs.map(|(node, path)| (node, GrowingLog::at_end(path))).collect();
            let (text, stopped) = (text.clone(), Arc::new(AtomicBool::new(false)));
            let is_stopped = Arc::clone(&stopped);
            let mut reading = tokio::task::spawn_blocking(move || find(logs, &text, &is_stopped));
            let read = tokio::select! {
                biased;
                read = &mut reading => read,
                true = async { stop.wait_for(|stopped| *stopped).await.is_ok() } => {
                    stopped.store(true, Ordering::Relaxed);
                    reading.await
                }
            };
            read.map_err(|e| e.to_string())??.ok_or_else(over)
        }
    }
}

/// Waits until a node becomes primary. One that was primary before and has restarted since also counts.
async fn new_primary(cluster: &dyn Cluster, wanted: Option<usize>) -> Result<usize, String> {
    let mut known: Option<Vec<(usize, Option<i32>)>> = None;
    loop {
        let begun = Instant::now();
        let primaries = cluster.primaries().await.ok_or("the target cannot say which node is primary")?;
        let now: Vec<(usize, Option<i32>)> =
            primaries.into_iter().map(|node| (node, cluster.init_pid(node))).collect();
        // Nodes that are primary at the first query do not count.
        let before = known.get_or_insert_with(|| now.clone());
        let mut new = now.iter().filter(|primary| !before.contains(primary)).map(|(node, _)| *node);
        if let Some(node) = new.find(|&node| wanted.is_none_or(|wanted| wanted == node)) {
            return Ok(node);
        }
        if !now.is_empty() {
            // A primary that does not answer once is still primary.
            *before = now;
        }
        pause_after(begun).await;
    }
}

/// Waits after a query for the primary that began then.
pub(crate) async fn pause_after(begun: Instant) {
    tokio::time::sleep(
        (begun.elapsed() * (QUERY_SHARE - 1)).clamp(QUERY_INTERVAL_MIN, in_real_time(QUERY_INTERVAL_MAX)),
    )
    .await;
}

/// Follows the logs until a new line contains the text, and returns the node that logged it.
fn find(
    mut logs: Vec<(usize, GrowingLog)>,
    text: &str,
    stopped: &AtomicBool,
) -> Result<Option<usize>, String> {
    while !stopped.load(Ordering::Relaxed) {
        for (node, log) in &mut logs {
            if log.fresh()?.iter().any(|line| line.contains(text)) {
                return Ok(Some(*node));
            }
        }
        std::thread::sleep(LOG_POLL);
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use std::fs::File;
    use std::io::Write;

    use super::*;

    #[test]
    fn only_new_lines_are_found() {
        let dir = tempfile::tempdir().unwrap();
        let path = |name: &str| dir.path().join(name);
        std::fs::write(path("first"), "it was elected\n").unwrap();
        let logs = ["first", "second"].map(|name| GrowingLog::at_end(path(name)));
        let (stopped, writing) = (AtomicBool::new(false), path("second"));
        let write = std::thread::spawn(move || {
            let mut file = File::create(writing).unwrap();
            file.write_all(b"another line\nn2 elec").unwrap();
            file.write_all(b"ted\n").unwrap();
        });
        let found = find(logs.into_iter().enumerate().collect(), "elected", &stopped);
        write.join().unwrap();
        assert_eq!(found, Ok(Some(1)));
        stopped.store(true, Ordering::Relaxed);
        assert_eq!(find(Vec::new(), "elected", &stopped), Ok(None));
    }
}
