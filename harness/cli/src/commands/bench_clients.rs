//! `ordeal bench clients`: measures the latency that the harness adds to client programs. The same program gets the
//! same operations over pipes, once from a bare loop that only writes and reads lines, and once as in a run.

use std::io::{BufRead, BufReader, Write};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::Instant;

use anyhow::{Context, bail};
use ordeal_core::{Client, Key, Op, Outcome};
use ordeal_engine::Exit;
use ordeal_engine::run::signals;
use ordeal_planner::this_program;
use ordeal_report::Grid;
use ordeal_targets::manifest::client::{CommandClient, Program};
use serde_json::Value;

use crate::exit::print;
use crate::terminal::style;

/// Operations per round, and rounds. The fastest round counts, because other load on the machine only slows it down.
const OPERATIONS: u32 = 20_000;
const ROUNDS: usize = 5;
const ECHO: &str = "__echo-client";

pub(crate) fn main() -> anyhow::Result<Exit> {
    let mut best = [f64::MAX; 2];
    for _ in 0..ROUNDS {
        best[0] = best[0].min(bare()?);
        best[1] = best[1].min(as_in_a_run()?);
    }
    let [bare, run] = best;
    let mut grid = Grid::with_numbers(1..2);
    for (what, us) in [
        ("lines over pipes", bare),
        ("the same through the harness", run),
        ("added by the harness", run - bare),
    ] {
        grid.row(&[what, &format!("{us:.1} µs/operation")], "");
    }
    print(&grid.text(style()));
    Ok(Exit::Valid)
}

/// A client whose system answers at once.
pub(crate) fn echo() -> anyhow::Result<Exit> {
    let (stdin, mut stdout) = (std::io::stdin().lock(), std::io::stdout().lock());
    for line in stdin.lines() {
        line?;
        stdout.write_all(b"{\"type\":\"ok\",\"value\":7}\n")?;
        stdout.flush()?;
    }
    Ok(Exit::Valid)
}

fn bare() -> anyhow::Result<f64> {
    let mut child = Command::new(this_program()?)
        .arg(ECHO)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .context("cannot start this program")?;
    let (Some(mut stdin), Some(stdout)) = (child.stdin.take(), child.stdout.take()) else {
        bail!("the client has no pipes");
    };
    let (mut stdout, mut line) = (BufReader::new(stdout), String::new());
    let mut exchange = || -> anyhow::Result<()> {
        stdin.write_all(b"{\"f\":\"read\",\"key\":3}\n")?;
        line.clear();
        stdout.read_line(&mut line)?;
        Ok(())
    };
    exchange()?;
    let begun = Instant::now();
    (0..OPERATIONS).try_for_each(|_| exchange())?;
    let took = begun.elapsed();
    drop(stdin);
    child.wait()?;
    Ok(took.as_secs_f64() * 1e6 / f64::from(OPERATIONS))
}

fn as_in_a_run() -> anyhow::Result<f64> {
    let program = Program {
        path: this_program()?,
        args: vec![ECHO.to_owned()],
        env: Vec::new(),
        folder: std::env::current_dir()?,
        complaints: None,
    };
    let calls = ordeal_workloads::find("register").context("registers are a workload")?.calls;
    let runtime = signals::runtime()?;
    runtime.block_on(async {
        let mut client = CommandClient::new(Arc::new(program), calls);
        let op = Op::new("read", Key::Int(3), Value::Null);
        let mut begun = Instant::now();
        for n in 0..=OPERATIONS {
            if let Outcome::Fail(why) | Outcome::Info(why) = client.invoke(&op).await {
                bail!("{why}");
            }
            if n == 0 {
                // The first operation starts the program.
                begun = Instant::now();
            }
        }
        Ok(begun.elapsed().as_secs_f64() * 1e6 / f64::from(OPERATIONS))
    })
}
