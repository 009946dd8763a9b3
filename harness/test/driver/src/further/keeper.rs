//! The process outside the sandbox that measures the machine, and starts and ends the workers.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ordeal_core::Verdict;
use ordeal_core::internal::suite::{STACKS, WORKLOAD};
use ordeal_engine::error::Result;
use ordeal_engine::pool::limits::cores;
use ordeal_engine::pool::usage::Meter;
use ordeal_engine::run::signals;
use ordeal_engine::stored::outcome::{RunOutcome, discard, log, why_not_run};
use ordeal_os::{beneath, threads};
use ordeal_runner::internal::free_bytes;
use ordeal_test_decisions::sharing::{MachineUsage, Order, StackEnd};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::task::JoinSet;

use super::worker::WORKER_COMMAND;
use crate::channel::{self, News, running_folder};

const TICK: Duration = Duration::from_millis(250);
/// The processes of a killed worker may write for a moment longer, so its run is deleted until it is gone.
const DELETE_ATTEMPTS: u32 = 20;

/// Serves the own stack of this run until that closes the socket.
pub fn keep(program: &Path, run: &Path) -> Result<()> {
    signals::runtime()?.block_on(async {
        let (mut sender, mut orders) = channel::open(channel::to_parent()?)?;
        let (news, mut unsent) = unbounded_channel::<News>();
        // Orders are read even while the own stack does not read.
        tokio::spawn(async move {
            while let Some(news) = unsent.recv().await {
                sender.send(&news).await;
            }
        });
        // The parent is the ancestor of all stacks.
        let mut meter = Meter::of(std::os::unix::process::parent_id());
        let mut workers = BTreeMap::<u32, UnboundedSender<Order>>::new();
        let mut tasks = JoinSet::new();
        loop {
            match tokio::time::timeout(TICK, orders.receive()).await {
                Ok(None) => break,
                Ok(Some(Order::Start(number))) => {
                    let (sender, orders) = unbounded_channel();
                    workers.insert(number, sender);
                    let worker = Worker {
                        program: program.to_owned(),
                        run: run.to_owned(),
                        number,
                        news: news.clone(),
                    };
                    tasks.spawn(worker.run(orders));
                }
                Ok(Some(ref order @ (Order::Answer(number, _) | Order::Kill(number)))) => {
                    // An error means that it has just ended.
                    let _ = workers.get(&number).map(|worker| worker.send(order.clone()));
                }
                Ok(Some(Order::Note(_))) | Err(_) => {}
            }
            workers.retain(|_, worker| !worker.is_closed());
            if let Some(usage) = measure(&mut meter, 1 + workers.len(), run) {
                let _ = news.send(News::Usage(usage));
            }
        }
        drop(workers);
        tasks.join_all().await;
        let _ = beneath::remove(run, &running_folder(run));
        Ok(())
    })
}

fn measure(meter: &mut Meter, stacks: usize, run: &Path) -> Option<MachineUsage> {
    let usage = meter.read(stacks)?;
    Some(MachineUsage {
        stacks,
        cores: cores(),
        used_cores: usage.used_cores,
        idle_cores: usage.idle_cores,
        used_bytes: usage.used_bytes,
        available_bytes: usage.available_bytes,
        free_disk_bytes: free_bytes(run).map_or(0, |bytes| bytes.try_into().unwrap_or(u64::MAX)),
    })
}

struct Worker {
    program: PathBuf,
    /// The directory of the own stack.
    run: PathBuf,
    number: u32,
    news: UnboundedSender<News>,
}

impl Worker {
    fn out(&self) -> PathBuf {
        running_folder(&self.run).join(self.number.to_string())
    }

    async fn run(self, mut orders: UnboundedReceiver<Order>) {
        let end = match self.follow(&mut orders).await {
            Ok(end) => end,
            Err(error) => StackEnd::Aborted(error.to_string()),
        };
        for _ in 0..DELETE_ATTEMPTS {
            let out = self.out();
            let _ = threads::blocking(move || discard(&out)).await;
            if !self.out().exists() {
                break;
            }
            tokio::time::sleep(TICK).await;
        }
        let _ = self.news.send(News::Ended(self.number, end));
    }

    /// Starts the process, and passes its messages on until it has ended.
    async fn follow(&self, orders: &mut UnboundedReceiver<Order>) -> io::Result<StackEnd> {
        let out = self.out();
        beneath::create_dir_all(&self.run, &running_folder(&self.run))?;
        let (mut command, socket) = channel::connected_command(&self.program)?;
        command.arg(WORKER_COMMAND).arg(&self.run).arg(&out).stderr(File::create(log(&out))?);
        let mut child = tokio::process::Command::from(command).kill_on_drop(true).spawn()?;
        let (mut sender, mut reports) = channel::open(socket)?;
        loop {
            tokio::select! {
                report = reports.receive() => {
                    let Some(report) = report else { break };
                    let _ = self.news.send(News::Report(self.number, report));
                }
                order = orders.recv() => {
                    if let Some(Order::Answer(_, answer)) = order {
                        sender.send(&answer).await;
                    } else {
                        // The kernel removes everything that it has started.
                        child.kill().await?;
                        return Ok(StackEnd::Aborted("it was killed".to_owned()));
                    }
                }
            }
        }
        // It still has to tidy its run.
        tokio::select! {
            status = child.wait() => status.map(drop)?,
            _ = orders.recv() => child.kill().await?,
        }
        self.keep_if_anomalous(&out)
    }

    fn keep_if_anomalous(&self, out: &Path) -> io::Result<StackEnd> {
        let Some(outcome) = RunOutcome::read(out) else { return Ok(StackEnd::Aborted(why_not_run(out))) };
        // What the suite says is for the own stack to judge.
        let findings = outcome.judgement.findings.iter().filter(|finding| finding.checker != WORKLOAD);
        let invalid = findings.filter(|finding| finding.verdict == Verdict::Invalid);
        let Some(anomaly) = invalid.flat_map(|finding| &finding.anomalies).next() else {
            return Ok(StackEnd::Clean);
        };
        let folder = format!("{STACKS}/further-{}", self.number);
        // The anomaly counts even if its run cannot be kept.
        let _ = beneath::rename(&self.run, out, &self.run.join(&folder));
        Ok(StackEnd::Anomaly { name: anomaly.name.clone(), folder })
    }
}
