//! Runs the load: to record it, with a call that fails, or once more after a crash.

use std::collections::BTreeSet;
use std::fs;
use std::future::{pending, ready};
use std::io::PipeWriter;
use std::process::Stdio;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use ordeal_core::internal::TimeLimit;
use ordeal_engine::error::{Context, Error, Result, usage};
use ordeal_engine::stored::outcome::discard;
use ordeal_nemesis::internal::disk::{Observers, Probe, Recorder};
use ordeal_os::mutex::lock;

use super::shell::{Ran, Shell, Step, data, noting_background};
use crate::results::outside::Paths;
use crate::text::cause::listed;
use crate::worker::printed::{self, Printed, last_line};
use crate::worker::system::{Disruption, FailingCall, RECORDING_BYTES_MAX, Reaction, Recorded, TrialResult};

/// In the directory of a trial: the end of the load's standard error.
const LOG: &str = "load.log";
/// The interval at which the load's output is read between calls.
const POLL: Duration = Duration::from_millis(5);

/// A load that has not begun.
struct Load {
    printed: Arc<Mutex<Printed>>,
    writer: PipeWriter,
}

pub(super) struct Loaded {
    pub(super) ran: Ran,
    /// If it has not succeeded, only the whole lines.
    pub(super) printed: Vec<u8>,
    /// What to report instead of running the check.
    pub(super) result: Option<TrialResult>,
}

impl Load {
    fn new() -> Result<Load> {
        let (printed, writer) = Printed::new()?;
        Ok(Load { printed: Arc::new(Mutex::new(printed)), writer })
    }

    /// A hook that tells how much it has printed.
    fn mark(&self) -> impl Fn() -> u64 + use<> {
        let printed = Arc::clone(&self.printed);
        move || lock(&printed).catch_up()
    }

    async fn run(
        self,
        shell: &Shell<'_>,
        step: Step,
        script: &str,
        is_over: impl Fn() -> bool,
        timed: impl Future<Output = TimeLimit>,
    ) -> Result<Loaded> {
        let Load { printed, writer } = self;
        let stop = async {
            while !is_over() && !lock(&printed).is_too_long() {
                tokio::time::sleep(POLL).await;
                lock(&printed).catch_up();
            }
        };
        let mut ran = shell.run(step, script, (Stdio::null(), Some(writer.into())), stop, timed).await?;
        let mut printed = lock(&printed);
        let whole = printed.catch_up() as usize;
        if ran.log.is_empty() {
            ran.log = String::from_utf8_lossy(&printed.bytes).into_owned();
        } else {
            fs::write(shell.dir.join(LOG), &ran.log).at(shell.dir)?;
        }
        let mib = printed::BYTES_MAX >> 20;
        let why = format!("--load prints more than {mib} MiB: let it print only what --check needs");
        let result = printed.is_too_long().then_some(TrialResult::Undecided { why });
        let length = if ran.code == Some(0) { printed.bytes.len() } else { whole };
        Ok(Loaded { ran, printed: printed.bytes[..length].to_vec(), result })
    }
}

impl Loaded {
    fn expect_end(&mut self, when: &str) {
        if let Some(overdue) = &self.ran.overdue {
            self.result.get_or_insert(overdue.result("--load", when, &self.ran.quoted()));
        }
    }
}

pub(super) async fn record(mut shell: Shell<'_>, script: &str) -> Result<Recorded> {
    let dir = shell.dir;
    let load = Load::new()?;
    let recorder = Recorder::new(RECORDING_BYTES_MAX, load.mark());
    let probe = Probe::new(None, load.mark());
    shell.watch()?;
    let disk = shell.mount(Observers { probe: Arc::clone(&probe), recorder: Some(Arc::clone(&recorder)) })?;
    let began = Instant::now();
    let Loaded { ran, printed, result } =
        load.run(&shell, Step::Load, &noting_background(script), || recorder.has_failed(), pending()).await?;
    let load_time = began.elapsed();
    let unmounted = disk.unmount();
    discard(&data(dir));
    let recording = recorder.finish().or_else(|why| usage(why.to_string()))?;
    if let Some(TrialResult::Undecided { why }) = result {
        return usage(why);
    }
    fs::write(dir.join(printed::FILE), &printed).at(dir)?;
    ran.expect_success("--load", script)?;
    unmounted.map_err(Error::Aborted)?;

    let acknowledged =
        Vec::from_iter(recording.calls.iter().map(|call| call.mark).chain([printed.len() as u64]));
    let outside = shell.finish(&Paths::new());
    let crossing = outside.crossing.map(|[from, to]| {
        format!(
            "The rename of `{from}` to `{to}` crosses file systems here, so it fails with EXDEV, and programs copy \
             instead. If both are always on one, put them into the same directory for this test, as with `TMPDIR=.`."
        )
    });
    Ok(Recorded {
        notes: note_on_output(&printed, &acknowledged)
            .into_iter()
            .chain(note_on_background(&ran))
            .chain(crossing)
            .collect(),
        recording,
        acknowledged,
        first_write: 1,
        points: probe.points(),
        load_time,
        outside: outside.changed,
    })
}

fn note_on_output(printed: &[u8], acknowledged: &[u64]) -> Option<String> {
    if printed.is_empty() {
        return Some(
            "--load has printed nothing, so --check cannot tell whether acknowledged data is lost."
                .to_owned(),
        );
    }
    let lines = |marks: &[u64]| {
        printed[marks[0] as usize..marks[1] as usize].split_inclusive(|byte| *byte == b'\n').count()
    };
    let at_once = acknowledged.windows(2).map(lines).max().filter(|lines| *lines > 1)?;
    Some(format!(
        "--load has printed {at_once} lines at once. If it buffers them, they come late, and lost data can go \
         unnoticed: flush each line, or use `stdbuf -oL`."
    ))
}

fn note_on_background(ran: &Ran) -> Option<String> {
    let names = listed(BTreeSet::from_iter(ran.background.iter().map(|name| format!("`{name}`"))));
    (!names.is_empty()).then(|| {
        format!(
            "Background processes were killed at the end of --load ({names}), so what they would have written is not \
             tested. Let the load wait for them."
        )
    })
}

/// `None` if it has not reached the call.
pub(super) async fn disrupt(
    shell: &Shell<'_>,
    script: &str,
    call: &FailingCall,
    limit: TimeLimit,
) -> Result<Option<(Loaded, Disruption)>> {
    let load = Load::new()?;
    let probe = Probe::new(Some(call.fault.clone()), load.mark());
    let disk = shell.mount(Observers { probe: Arc::clone(&probe), recorder: None })?;
    let began = Instant::now();
    let is_over =
        || probe.awaits_kill() || (probe.since_hit().is_none() && began.elapsed() >= call.load_timeout);
    let timed = async {
        while call.time_without_errors(&probe).is_none() {
            tokio::time::sleep(POLL).await;
        }
        limit
    };
    let mut loaded = load.run(shell, Step::Load, script, is_over, timed).await?;
    if probe.power_loss().is_some() {
        disk.cut_power()?;
    }
    disk.unmount().map_err(Error::Aborted)?;
    let Some(hit) = probe.hit() else { return Ok(None) };
    loaded.expect_end(" after the errors had ended");
    let later = loaded.printed.get(hit.point.mark as usize..).unwrap_or_default();
    let reaction = Reaction::Load { printed: last_line(later), code: loaded.ran.code };
    Ok(Some((loaded, Disruption { hit, reaction })))
}

pub(super) async fn repeat(shell: &Shell<'_>, script: &str, limit: TimeLimit) -> Result<Loaded> {
    let mut loaded = Load::new()?.run(shell, Step::LoadAgain, script, || false, ready(limit)).await?;
    loaded.expect_end(" when it ran again");
    Ok(loaded)
}
