//! Measures what a test waits for: `cargo bench -p ordeal --bench control`. A cluster of three trivial nodes is started,
//! and each call is timed beside the time that its fault took by itself.

#![expect(clippy::print_stdout, reason = "a benchmark prints its results")]

use std::time::{Duration, Instant};

use ordeal_client::Cluster;
use serde_json::{Value, json};

const ORDEAL: &str = env!("CARGO_BIN_EXE_ordeal");
const STARTS: usize = 21;
const CALLS: usize = 101;

fn median_ms(mut times: Vec<Duration>) -> f64 {
    times.sort_unstable();
    times[times.len() / 2].as_secs_f64() * 1e3
}

fn main() -> anyhow::Result<()> {
    let dir = tempfile::tempdir()?;
    let manifest = format!(
        "name = 'trivial'\nworkload = 'command'\nport = 7000\nprogram = {ORDEAL:?}\nargs = ['__trivial-node', '{{ip}}', '{{data_dir}}']"
    );
    std::fs::write(dir.path().join("target.toml"), manifest)?;
    let start = |name: &str, prepare: &str| {
        let builder = Cluster::builder(dir.path()).program(ORDEAL).args(["--prepare", prepare, "--out"]);
        builder.args([dir.path().join(name)]).start()
    };
    println!("medians in ms\n{:<24}{:>10}{:>10}", "cluster", "ready", "stopped");
    for prepare in ["link", "none"] {
        let (mut ready, mut stopped) = (Vec::new(), Vec::new());
        for round in 0..STARTS {
            let begun = Instant::now();
            let cluster = start(&format!("{prepare}-{round}"), prepare)?;
            ready.push(begun.elapsed());
            cluster.stop()?;
            stopped.push(begun.elapsed() - ready[round]);
        }
        println!("--prepare {prepare:<14}{:>10.1}{:>10.1}", median_ms(ready), median_ms(stopped));
    }
    let cluster = start("calls", "none")?;
    println!("{:<24}{:>10}{:>10}", "call", "fault", "added");
    for fault in ["pause(n1)", "partition(n1)", "kill(n1)"] {
        let calls = [json!({ "call": "inject", "fault": fault }), json!({ "call": "heal" })];
        let mut times = [(); 2].map(|()| (Vec::new(), Vec::new()));
        for _ in 0..CALLS {
            for (call, (own, added)) in calls.iter().zip(&mut times) {
                let begun = Instant::now();
                let reply: Value = cluster.call(call.clone())?;
                let (all, took) =
                    (begun.elapsed(), Duration::from_micros(reply["took_us"].as_u64().unwrap_or(0)));
                own.push(took);
                added.push(all - took);
            }
            cluster.wait_ready()?;
        }
        for (verb, (own, added)) in ["inject", "heal"].into_iter().zip(times) {
            println!("{:<24}{:>10.2}{:>10.2}", format!("{verb} {fault}"), median_ms(own), median_ms(added));
        }
    }
    Ok(())
}
