//! `crash-at-line`: kills a node right after it logs a certain line, i.e. at a specific step of its program. Heal
//! restarts it.
//!
//! Mechanism: a thread reads new log lines every millisecond, and kills the node by [`crate::process::lifecycle::trigger`] at
//! the first complete line that contains the text. Of several nodes, only the first one that logs it is killed.
//! Proof: see [`crate::process::lifecycle`]. If the line never appears, that is an error.

use std::time::{Duration, Instant};

use ordeal_core::arguments::time_us;
use ordeal_core::{Effect, Words, names};
use ordeal_os::tail::GrowingLog;
use ordeal_os::threads;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::fault::args::ArgsError;
use crate::fault::kinds::{Group, Severity, Spec};
use crate::fault::point_wait::PointWait;
use crate::fault::selection::Selection;
use crate::fault::typed::{Draw, FaultError, Installed, Request, Site, TypedFault};
use crate::kernel::incarnations::some_running;
use crate::process::lifecycle::KilledNodes;
use crate::process::lifecycle::trigger::{Trigger, triggers};

const NAME: &str = "crash-at-line";
/// Poll interval for new lines.
const POLL: Duration = Duration::from_millis(1);
const WORDS: &str = "line=text (part of the line, without commas), stdout or stderr, within=time";
const EXPECTED: &str = r#"expected {"nodes": …, "line": "part of a line", "stream": "stdout" | "stderr" | "any", "within_ms": milliseconds or null}"#;

#[derive(Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Args {
    nodes: Selection,
    /// The text that the line must contain. It cannot be drawn.
    line: Option<String>,
    stream: Stream,
    /// The longest wait for the line; at most half the fault's duration.
    within_ms: Option<u64>,
}

#[derive(Clone, Copy, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
enum Stream {
    Stdout,
    Stderr,
    Any,
}

impl Stream {
    fn names(self) -> &'static [&'static str] {
        match self {
            Stream::Stdout => &["stdout"],
            Stream::Stderr => &["stderr"],
            Stream::Any => &["stdout", "stderr"],
        }
    }
}

pub(crate) struct CrashAtLine;

/// The line, and when it was seen.
struct Found {
    node: usize,
    stream: &'static str,
    line: String,
    after: Duration,
    /// From the moment it was read to the moment `SIGKILL` was pending everywhere.
    to_kill: Duration,
}

/// A node's trigger, and its logs by stream.
type Watched = (Trigger, Vec<(&'static str, GrowingLog)>);

/// Reads what is added to all logs until one has a line with the text, and kills that node.
fn read_logs(mut watched: Vec<Watched>, text: &str, wait: &PointWait) -> Result<Option<Found>, FaultError> {
    let start = Instant::now();
    loop {
        let is_over = wait.is_over();
        for (trigger, logs) in &mut watched {
            for (stream, log) in logs {
                let lines = log.fresh()?;
                let read_at = Instant::now();
                if let Some(line) = lines.into_iter().find(|line| line.contains(text)) {
                    trigger.pull();
                    let after = read_at - start;
                    let to_kill = read_at.elapsed();
                    return Ok(Some(Found { node: trigger.node(), stream, line, after, to_kill }));
                }
            }
        }
        if is_over {
            return Ok(None);
        }
        std::thread::sleep(POLL);
    }
}

impl TypedFault for CrashAtLine {
    type Args = Args;
    type Injection = KilledNodes;

    fn spec(&self) -> Spec {
        let about = "kill a node right after it logs a line that contains the given text";
        // The nodes of `ordeal fault test` log this line.
        let example = "n1, line=replaced the state";
        Spec {
            severity: Severity::OnRequest,
            example,
            ..Spec::new(NAME, about, Group::Process, &[Effect::Stopped])
        }
    }

    fn draw(&self, draw: &mut Draw<'_>) -> Args {
        Args { nodes: draw.selection(), line: None, stream: Stream::Any, within_ms: None }
    }

    fn read(&self, mut words: Words, draw: &mut Draw<'_>) -> Result<Args, ArgsError> {
        let mut args = self.draw(draw);
        args.line =
            words.value("line", "part of the line", |text| (!text.is_empty()).then(|| text.to_owned()))?;
        let mut streams = [Stream::Stdout, Stream::Stderr].into_iter();
        args.stream = streams.find(|stream| words.flag(stream.names()[0])).unwrap_or(Stream::Any);
        args.within_ms = words.value("within", "a time such as 500ms", time_us)?.map(|us| us.div_ceil(1_000));
        draw.finish(words, &mut args.nodes, WORDS)?;
        if args.line.is_none() {
            Err(format!("`line` is missing; expected {WORDS}").into())
        } else {
            Ok(args)
        }
    }

    fn parse(&self, json: &Value) -> Result<Args, ArgsError> {
        let expected = format!("{EXPECTED}, found {}", names::named(json));
        let args = Args::deserialize(json).map_err(|e| format!("{expected}: {e}"))?;
        match args.line.as_deref() {
            None | Some("") => {
                Err(format!("no text to wait for; write {NAME}(line=text), or {expected}").into())
            }
            Some(_) => Ok(args),
        }
    }

    async fn apply(
        &self,
        site: &Site<'_>,
        request: Request<Args>,
        killed_nodes: &mut KilledNodes,
    ) -> Installed {
        let cluster = site.cluster;
        let half = request.half();
        let Request { args, nodes, arming, .. } = request;
        let text = args.line.unwrap_or_default();
        let (alive, down) = some_running(cluster, &nodes, Duration::ZERO).await?;
        let streams = args.stream.names();
        let limit = args.within_ms.map_or(half, |ms| half.min(Duration::from_millis(ms)));
        let (triggers, watch) = triggers(alive);
        let file =
            |node: usize, stream: &'static str| (stream, GrowingLog::at_end(cluster.log_file(node, stream)));
        let watched: Vec<Watched> = triggers
            .into_iter()
            .map(|trigger| {
                let files = streams.iter().map(|&stream| file(trigger.node(), stream)).collect();
                (trigger, files)
            })
            .collect();
        let wait = PointWait::begin(limit, arming.as_ref());
        let reading = threads::blocking({
            let text = text.clone();
            let wait = wait.clone();
            move || read_logs(watched, &text, &wait)
        });
        // The reader drops all triggers by itself.
        watch.first(cluster, killed_nodes, &wait, drop).await?;
        let found = reading.await.map_err(|e| e.to_string())??;
        let found = found.ok_or_else(|| {
            format!(
                "within {} ms, no line with `{text}` was logged by {}",
                wait.allowed().as_millis(),
                names::list(&nodes)
            )
        })?;
        Ok(json!({
            "node": found.node, "stream": found.stream, "line": found.line, "down": down,
            "after_ms": found.after.as_millis() as u64, "line_to_kill_us": found.to_kill.as_micros() as u64,
        }))
    }
}
