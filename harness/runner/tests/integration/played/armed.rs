//! A run that arms built-in faults, acts, and asks whether they fired.

use std::sync::Arc;
use std::time::Duration;

use ordeal_core::{FaultStep, Rng};
use ordeal_runner::{CallError, LiveCluster, RunConfig, RunError, Summary};
use ordeal_testing::BOUND;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{sleep, timeout};

use super::system::PORT;

/// The kind of this run.
pub(crate) const ARMED: &str = "armed";
/// All but the last wait until n1 stores the file `point`.
const FAULTS: &str = "crash-point(n1, fsync, path=point, nth=1, no-power); crash-at-line(n1, line=/point); \
                      disk-error(n1, fsync, path=point, 100%); pause(n1)";
/// A fault that is not armed gives up after half of this time.
const FOR_MS: u64 = 20;

pub(super) async fn play(mut config: RunConfig) -> Result<Summary, RunError> {
    let context = Arc::default();
    let mut steps = Vec::new();
    for clause in ordeal_nemesis::parse(FAULTS).unwrap() {
        let fault = clause.kind.build(&context);
        let args = fault.read(clause.words, &mut Rng::new(1), config.plan.nodes, false).unwrap();
        steps.push(FaultStep::new(fault.name(), args, 0, FOR_MS));
        config.faults.push(Arc::new(fault));
    }
    let cluster = Arc::new(LiveCluster::create(config).await?);
    cluster.start().await?;
    cluster.begin_faults().await?;

    let pause = cluster.arm(steps.pop().unwrap()).await?;
    assert!(pause.has_fired() && pause.disarm().await?.is_some(), "it waits for no point");
    cluster.heal(None).await?;
    for step in &steps {
        timeout(BOUND, miss_and_hit(&cluster, step)).await.unwrap()?;
    }
    let forgotten = cluster.arm(steps.remove(0)).await?;
    timeout(BOUND, cluster.finish()).await.unwrap()?;
    assert_eq!(forgotten.disarm().await?, None);
    cluster.stop(Ok(())).await
}

async fn miss_and_hit(cluster: &Arc<LiveCluster>, step: &FaultStep) -> Result<(), CallError> {
    let armed = cluster.arm(step.clone()).await?;
    assert!(matches!(cluster.arm(step.clone()).await, Err(CallError::Conflict { .. })));
    store(cluster, "other").await;
    assert_eq!(armed.disarm().await?, None);
    cluster.wait_ready(vec![0], BOUND).await?;

    for delay_ms in [0, 5 * FOR_MS] {
        let armed = cluster.arm(step.clone()).await?;
        sleep(Duration::from_millis(delay_ms)).await;
        assert!(!armed.has_fired(), "{step:?}");
        store(cluster, "point").await;
        // A line may reach the log after the node has answered.
        while step.fault == "crash-at-line" && !armed.has_fired() {
            sleep(Duration::from_millis(1)).await;
        }
        let injected = armed.disarm().await?.expect(&step.fault);
        assert_eq!(cluster.heal(Some(injected.id)).await?.len(), 1);
        cluster.wait_ready(vec![0], BOUND).await?;
    }
    Ok(())
}

/// Has n1 store a file, and waits until it has done so or died.
async fn store(cluster: &LiveCluster, file: &str) {
    let node = &cluster.spec().nodes[0];
    let mut stream = tokio::net::TcpStream::connect((node.ip, PORT)).await.unwrap();
    stream.write_all(format!("{}\n", node.data_dir.join(file).display()).as_bytes()).await.unwrap();
    _ = stream.read_u8().await;
}
