//! Answers the requests on the control socket: those of one connection in order, and connections side by side.

use std::sync::Arc;
use std::time::Duration;

use ordeal_core::Judgement;
use ordeal_planner::FaultParser;
use ordeal_runner::LiveCluster;
use serde_json::json;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::{Mutex, watch};

use crate::calls::{Caller, Context};
use crate::protocol::{self, Code, Reply, Request};
use crate::{ControlError, Endpoint, VERSION};

/// The longest request.
const LINE_BYTES_MAX: u64 = 1 << 20;
/// The pause after a failure to accept, such as too many open files.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);
/// How long callers of `stop` get to take their reply.
const REPLY_TIMEOUT: Duration = Duration::from_secs(5);

/// The server of one cluster. It answers as long as its runtime runs.
pub struct Server {
    pub(crate) context: Arc<Context>,
    stop: Arc<Stop>,
}

/// The calls of `stop`.
struct Stop {
    is_allowed: bool,
    is_requested: watch::Sender<bool>,
    /// Each caller has a receiver until its reply is sent.
    reply: watch::Sender<Option<Reply>>,
}

impl Server {
    /// Starts answering. `can_stop`: whether callers may end the cluster, which they cannot if it follows a plan.
    ///
    /// # Errors
    /// If the socket cannot be used.
    pub fn start(
        endpoint: Endpoint,
        cluster: Arc<LiveCluster>,
        faults: Option<FaultParser>,
        can_stop: bool,
    ) -> Result<Server, ControlError> {
        let listen = || {
            endpoint.listener.set_nonblocking(true)?;
            UnixListener::from_std(endpoint.listener.try_clone()?)
        };
        let listener = listen().map_err(ControlError::Socket)?;
        cluster.set_command_env(endpoint.environment());
        let context = Arc::new(Context { cluster, faults, endpoint, traps: Mutex::default() });
        let stop = Arc::new(Stop {
            is_allowed: can_stop,
            is_requested: watch::Sender::new(false),
            reply: watch::Sender::new(None),
        });
        tokio::spawn(accept(listener, Arc::clone(&context), Arc::clone(&stop)));
        Ok(Server { context, stop })
    }

    /// The line with which `ordeal up --serve` tells its owner that the cluster is ready.
    pub fn greeting(&self) -> String {
        let (socket, run) = (self.context.endpoint.socket(), self.context.cluster.config().dir.path());
        protocol::line(&Ok(
            json!({ "version": VERSION, "socket": socket.to_string_lossy(), "run": run.to_string_lossy() }),
        ))
    }

    /// Waits for a call of `stop`.
    pub(crate) async fn stop_requested(&self) {
        // The sender is in `self`, so waiting cannot fail.
        let _ = self.stop.is_requested.subscribe().wait_for(|is_requested| *is_requested).await;
    }

    /// Answers the calls of `stop` with the verdict, or with why there is none.
    pub async fn answer_stop(&self, judgement: Result<&Judgement, String>) {
        let dir = self.context.cluster.config().dir.path();
        let reply = judgement.map_err(|why| Code::Failed.because(why)).map(|judgement| {
            json!({
                "verdict": judgement.verdict,
                "headline": ordeal_report::headline(judgement),
                "undecided": ordeal_judge::is_undecided(judgement),
                "left_out": ordeal_judge::left_out(judgement),
                "run": dir.to_string_lossy(),
                "report": dir.join("report.html").to_string_lossy(),
            })
        });
        self.stop.reply.send_replace(Some(reply));
        let _ = tokio::time::timeout(REPLY_TIMEOUT, self.stop.reply.closed()).await;
    }
}

async fn accept(listener: UnixListener, context: Arc<Context>, stop: Arc<Stop>) {
    loop {
        match listener.accept().await {
            Ok((stream, _)) => drop(tokio::spawn(serve(stream, Arc::clone(&context), Arc::clone(&stop)))),
            Err(_) => tokio::time::sleep(ACCEPT_PAUSE).await,
        }
    }
}

/// Serves one connection until it is closed. A call that has begun is completed even then.
async fn serve(stream: UnixStream, context: Arc<Context>, stop: Arc<Stop>) -> std::io::Result<()> {
    let peer = stream.peer_cred()?;
    if peer.uid() != nix::unistd::geteuid().as_raw() {
        return Ok(());
    }
    // A process outside the sandbox has no id in here.
    let caller = if peer.pid().is_some_and(|pid| pid > 0) { Caller::Inside } else { Caller::Outside };
    let mut stream = BufReader::new(stream);
    loop {
        let mut line = Vec::new();
        if (&mut stream).take(LINE_BYTES_MAX).read_until(b'\n', &mut line).await? == 0 {
            return Ok(());
        }
        let is_too_long = line.len() as u64 == LINE_BYTES_MAX && !line.ends_with(b"\n");
        if line.trim_ascii().is_empty() && !is_too_long {
            continue;
        }
        let mut stopped = None;
        let reply = match Request::parse(&line) {
            _ if is_too_long => Err(Code::Invalid.because("a request must be shorter than 1 MiB")),
            Err(refusal) => Err(refusal),
            Ok(Request::Stop {}) if stop.is_allowed => {
                stop.is_requested.send_replace(true);
                let reply = stopped.insert(stop.reply.subscribe()).wait_for(Option::is_some).await;
                reply
                    .ok()
                    .and_then(|reply| reply.clone())
                    .unwrap_or_else(|| Err(Code::Ending.because("the cluster has ended")))
            }
            Ok(request) => {
                let context = Arc::clone(&context);
                // In its own task, so that a panic becomes a reply.
                let call = tokio::spawn(async move { context.call(request, caller).await });
                call.await.unwrap_or_else(|panic| Err(Code::Failed.because(panic)))
            }
        };
        stream.write_all(protocol::line(&reply).as_bytes()).await?;
        drop(stopped);
        if is_too_long {
            return Ok(());
        }
    }
}
