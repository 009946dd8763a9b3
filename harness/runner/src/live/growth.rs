//! Tells a node that is stuck from one that is still catching up: the latter writes data, or is busy.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ordeal_core::{Cluster, ClusterSpec, RunEvent};
use ordeal_os::threads;
use tokio::time::Instant;

use crate::cluster::activity::Activity;

/// The most entries of a node's directories that are looked at.
const ENTRIES_MAX: usize = 20_000;
const SAMPLE_INTERVAL: Duration = Duration::from_millis(200);
/// A node that needs a CPU or a disk in this share of the samples is busy, as when it replays its log. One that only
/// answers its peers is far below.
const BUSY_SHARE: f64 = 0.5;

/// What was seen of the nodes since a moment.
struct Observation {
    since: Instant,
    sizes: Vec<Option<u64>>,
    samples: u32,
    /// For each node, the samples in which it needed a CPU or a disk.
    busy_samples: Vec<u32>,
}

/// Awaits `waits`. If they take longer than `after`, also returns which nodes have made no progress since.
pub(super) async fn watch<T>(
    spec: &ClusterSpec,
    processes: Option<&dyn Cluster>,
    after: Duration,
    waits: impl Future<Output = T>,
) -> (T, Option<RunEvent>) {
    let mut observation = None;
    let observe_later = async {
        tokio::time::sleep(after).await;
        let sizes = sizes(spec).await;
        let busy_samples = vec![0; spec.nodes.len()];
        let observation =
            observation.insert(Observation { since: Instant::now(), sizes, samples: 0, busy_samples });
        loop {
            observation.sample(processes).await;
            tokio::time::sleep(SAMPLE_INTERVAL).await;
        }
    };
    let result = tokio::select! {
        result = waits => result,
        never = observe_later => never,
    };
    match observation {
        Some(observation) => (result, Some(observation.finish(spec).await)),
        None => (result, None),
    }
}

impl Observation {
    async fn sample(&mut self, processes: Option<&dyn Cluster>) {
        let inits = Vec::from_iter((0..self.busy_samples.len()).map(|node| processes?.init_pid(node)));
        let is_busy = |init: Option<i32>| init.is_some_and(|init| Activity::of(init).is_runnable);
        let sample = threads::blocking(move || Vec::from_iter(inits.into_iter().map(is_busy))).await;
        for (count, is_busy) in self.busy_samples.iter_mut().zip(sample.unwrap_or_default()) {
            *count += u32::from(is_busy);
        }
        self.samples += 1;
    }

    async fn finish(self, spec: &ClusterSpec) -> RunEvent {
        let for_ms = self.since.elapsed().as_millis() as u64;
        let mut nodes = Vec::new();
        for (node, (before, now)) in self.sizes.into_iter().zip(sizes(spec).await).enumerate() {
            let is_busy = f64::from(self.busy_samples[node]) >= BUSY_SHARE * f64::from(self.samples);
            if before.is_some() && before == now && !is_busy {
                nodes.push(spec.nodes[node].id.clone());
            }
        }
        RunEvent::NoGrowth { nodes, for_ms }
    }
}

async fn sizes(spec: &ClusterSpec) -> Vec<Option<u64>> {
    let dirs: Vec<PathBuf> = spec.nodes.iter().map(|node| node.data_dir.clone()).collect();
    threads::blocking(move || dirs.iter().map(|dir| size(dir)).collect()).await.unwrap_or_default()
}

/// The lengths and blocks of all files, since either may be reserved in advance; `None` if there are too many. Blocks.
fn size(root: &Path) -> Option<u64> {
    let mut dirs = vec![root.to_owned()];
    let mut left = ENTRIES_MAX;
    let mut size: u64 = 0;
    while let Some(dir) = dirs.pop() {
        // The node may delete anything meanwhile.
        for entry in std::fs::read_dir(dir).into_iter().flatten().flatten() {
            left = left.checked_sub(1)?;
            match entry.metadata() {
                Ok(metadata) if metadata.is_dir() => dirs.push(entry.path()),
                Ok(metadata) => size = size.wrapping_add(metadata.len()).wrapping_add(metadata.blocks()),
                Err(_) => {}
            }
        }
    }
    Some(size)
}
