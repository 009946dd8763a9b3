//! `ordeal run`: a run from the plan to the verdict.

mod brief;

use std::collections::BTreeMap;
use std::fs::OpenOptions;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::Context;
use nix::sys::resource::{Resource, getrlimit};
use ordeal_core::{Judgement, Plan, Verdict};
use ordeal_runner::sandbox::{self, Entered};
use ordeal_runner::{Audit, Progress, RunDir};

use crate::args::{Expect, RunArgs};
use crate::exit::{Exit, UsageError, eprint, print};
use crate::progress::Watcher;
use crate::resolve::{Resolved, resolve, this_program};
use crate::terminal::argument;
use crate::{early, index, judge, signals, summaries};

pub(crate) fn main(args: &RunArgs) -> anyhow::Result<Exit> {
    run(args).inspect_err(|error| summaries::write_error(&args.summaries, error))
}

fn run(args: &RunArgs) -> anyhow::Result<Exit> {
    let resolved = resolve(args)?;
    let plan = resolved.plan.to_json();
    if args.dry_run {
        print(&plan);
        return Ok(Exit::Valid);
    }
    if let Some(pcap) = &args.pcap {
        if !resolved.processes {
            return Err(UsageError("--pcap: the target has no network to capture".to_owned()).into());
        }
        if pcap.exists() {
            return Err(UsageError(format!("--pcap: {} exists already", pcap.display())).into());
        }
    }
    let dir = create_dir(args, &resolved)?;
    std::fs::write(dir.plan(), plan).with_context(|| dir.plan().display().to_string())?;
    eprint(&format!(
        "ordeal: {} on {}, seed {}, in {}",
        resolved.plan.workload,
        resolved.target.name(),
        resolved.plan.seed,
        dir.path().display()
    ));
    let mut without: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (fault, why) in &resolved.plan.faults_skipped {
        without.entry(why).or_default().push(fault);
    }
    for (why, faults) in without {
        eprint(&format!("ordeal: without {}: {why}", faults.join(", ")));
    }
    if resolved.processes {
        warn_of_few_files(&resolved.plan);
        let entered = sandbox::enter().inspect_err(|_| {
            // Nothing was started yet: remove the directory.
            let _ = std::fs::remove_file(dir.plan()).and_then(|()| std::fs::remove_dir(dir.path()));
        });
        match entered? {
            Entered::Inside => {}
            Entered::Outside(Ok(code)) => return Ok(Exit::from_code(code)),
            Entered::Outside(Err(signal)) => {
                let at = argument(dir.path());
                anyhow::bail!(
                    "the harness was killed by {signal}; check what it recorded with `ordeal check {at}`"
                )
            }
        }
    }
    let judgement = inside(resolved, &dir, args)?;
    Ok(Exit::of(judgement.verdict, args.expect == Expect::Invalid))
}

/// Injecting and verifying faults needs file descriptors.
fn warn_of_few_files(plan: &Plan) {
    let needed = 32 + 4 * plan.all_nodes() + plan.concurrency;
    let allowed = getrlimit(Resource::RLIMIT_NOFILE).map_or(u64::MAX, |(_, hard)| hard);
    if allowed < needed as u64 {
        eprint(&format!(
            "ordeal: this run needs about {needed} open files, but the limit is {allowed}: raise it (`ulimit -n`), or faults may fail"
        ));
    }
}

fn inside(resolved: Resolved, dir: &RunDir, args: &RunArgs) -> anyhow::Result<Judgement> {
    start_log(&dir.log())?;
    if args.out.is_none() {
        // Best effort: the file system may lack symbolic links.
        let _ = dir.mark_latest();
    }
    // All clients share one thread: waking each other across threads costs more than a second core brings, and the
    // system under test needs the other cores.
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_all().build().context("cannot start threads")?;
    let progress = Arc::new(Progress::default());
    let watcher = Watcher::start(Arc::clone(&progress));
    let (place, at_place) = (argument(dir.path()), dir.clone());
    let ran = runtime.block_on(async {
        let mut interrupt = signals::interrupted(move |again| on_signal(again, &place))?;
        if let Some(anomalies) = &args.stop_at_violation {
            let pause = if args.skip_final_reads.is_some() { brief::PAUSE } else { early::PAUSE };
            let watching =
                tokio::spawn(early::watch(at_place, anomalies.clone(), Arc::clone(&progress), pause));
            if let Some(skip) = args.skip_final_reads {
                interrupt = brief::end_early(interrupt, skip, watching, Arc::clone(&progress));
            }
        }
        let audit = Audit {
            plan: resolved.plan,
            target: resolved.target,
            workload: resolved.workload,
            faults: resolved.faults,
            dir: dir.clone(),
            harness: this_program()?,
            class: ordeal_nemesis::class,
            capture: args.pcap.clone(),
            progress,
            interrupt,
        };
        let (plan, interrupt) = (audit.plan.clone(), audit.interrupt.clone());
        match ordeal_runner::run(audit).await {
            // The verdict names the cause and its remedy.
            Err(ordeal_runner::RunError::NoContact(_))
                if ordeal_judge::has_misaddressed_messages(dir, &plan) =>
            {
                return Ok(());
            }
            ran => _ = ran?,
        }
        ordeal_runner::checks::run_finished(&plan, dir, &interrupt).await;
        Ok::<_, anyhow::Error>(())
    });
    watcher.finish();
    let at = dir.path().display();
    ran.with_context(|| format!("the run ended early; what it recorded is in {at}"))?;
    // Checked on another thread, while the runtime listens for Ctrl-C.
    JUDGING.store(true, Ordering::Relaxed);
    let judging = dir.clone();
    let judged = runtime.block_on(async {
        tokio::task::spawn_blocking(move || judge::judge_run(&judging, &ordeal_core::Limits::default())).await
    });
    let judged = judged.context("the checkers panicked")??;
    judge::save(dir, &judged);
    let shown = judged.judged(dir);
    print(&summaries::printed(&shown, args.json)?);
    summaries::write(&args.summaries, &shown, args.expect);
    let judgement = judged.judgement;
    if judgement.verdict == Verdict::Valid
        && !args.keep_data
        && let Err(error) = dir.drop_data()
    {
        eprint(&format!("ordeal: cannot delete the nodes' data in {at}: {error}"));
    }
    if args.out.is_none() {
        index::update_above(dir.path());
    }
    runtime.shutdown_background();
    Ok(judgement)
}

/// Whether the run is over and only the checkers are at work, so that nothing needs to be healed.
static JUDGING: AtomicBool = AtomicBool::new(false);

/// Creates the run directory: that of `--out`, or one named after target, workload, time and seed.
fn create_dir(args: &RunArgs, resolved: &Resolved) -> anyhow::Result<RunDir> {
    let plan = &resolved.plan;
    let refused = |path: &Path, e: std::io::Error| {
        UsageError(format!("cannot create the run directory {}: {e}", path.display()))
    };
    if let Some(out) = &args.out {
        return RunDir::create(out).map_err(|e| refused(out, e).into());
    }
    let kind = format!("{}-{}", resolved.target.name(), plan.workload);
    let name = format!("{}-{}", crate::stamp::now(), plan.seed);
    // Two runs may start in the same second with the same seed.
    let mut path = Path::new("results").join(&kind).join(&name);
    for again in 2.. {
        match RunDir::create(&path) {
            Err(e) if e.kind() == std::io::ErrorKind::AlreadyExists && again < 1_000 => {
                path.set_file_name(format!("{name}-{again}"));
            }
            created => return created.map_err(|e| refused(&path, e).into()),
        }
    }
    unreachable!("the loop ends by returning")
}

/// Sends the harness's own log to a file.
fn start_log(path: &Path) -> anyhow::Result<()> {
    let file = OpenOptions::new()
        .create(true)
        .append(true)
        .open(path)
        .with_context(|| path.display().to_string())?;
    tracing_subscriber::fmt()
        .with_max_level(tracing::Level::INFO)
        .with_writer(std::sync::Mutex::new(file))
        .with_ansi(false)
        .init();
    Ok(())
}

/// The first Ctrl-C (or TERM, or HUP) heals the faults and stops the nodes; a second one, or one while the checkers are
/// at work, ends the program at once.
fn on_signal(again: bool, dir: &str) {
    if JUDGING.load(Ordering::Relaxed) {
        eprint(&format!("ordeal: interrupted; the run is saved, check it with `ordeal check {dir}`"));
        std::process::exit(Exit::Harness as i32);
    }
    if again {
        eprint(&format!("ordeal: stopped at once; what was recorded is in {dir}"));
        std::process::exit(Exit::Harness as i32);
    }
    eprint("ordeal: interrupted; healing and stopping (again to stop at once)");
}
