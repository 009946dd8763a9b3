//! `ordeal show`: prints a recorded run as text.

use ordeal_core::{Event, History, RunEvent, Totals, VerdictFile};
use ordeal_engine::{Exit, file, resolve, saved};
use ordeal_judge::OPTIONS;
use ordeal_report::Judged;
use ordeal_runner::RunDir;

use crate::args::ShowArgs;
use crate::events::events;
use crate::excerpt::{Chosen, Excerpt, RunNames, UnknownName};
use crate::exit::{print, print_piece};
use crate::summaries;
use crate::terminal::eprint;

pub(crate) fn main(args: &ShowArgs) -> anyhow::Result<Exit> {
    let dir = RunDir::open(&args.dir);
    saved::expect_regular(&dir)?;
    if args.history || args.excerpt.is_asked() {
        show_history(&dir, &args.excerpt)?;
        return Ok(Exit::Valid);
    }
    let plan = resolve::read_plan(&dir.plan(), &events())?;
    let VerdictFile { mut judgement, totals, cut_off, .. } = saved::read_verdict(&dir)?;
    let (totals, truncated) = match totals {
        Some(totals) => (totals, cut_off),
        None => count(&dir)?,
    };
    let mut history = History { events: Vec::new(), truncated };
    ordeal_judge::add_cited(&dir.history(), &OPTIONS, &judgement, &mut history, false);
    // For the names of nodes.
    history.events.insert(0, Event { index: u64::MAX, ..RunEvent::Topology(dir.topology()).at(0) });
    ordeal_judge::internal::note_rules_of_run(&mut judgement, &history, &plan);
    let judged = Judged {
        dir: Some(dir.path()),
        file: None,
        plan: Some(&plan),
        history: &history,
        totals: Some(totals),
        judgement: &judgement,
        logs: &[],
    };
    print(&summaries::printed(&judged, args.json));
    Ok(Exit::Valid)
}

/// Counts the operations of an older run, whose verdict lacks the totals.
fn count(dir: &RunDir) -> anyhow::Result<(Totals, Option<String>)> {
    let path = dir.history();
    let summary = file::or_usage(&path, file::open(&path, &OPTIONS, &events())?.0.events(&mut |_| {}))?;
    let totals =
        Totals { ok: summary.ok, fail: summary.fail, info: summary.info, time_ns_max: summary.time_ns_max };
    Ok((totals, summary.truncated))
}

fn show_history(dir: &RunDir, excerpt: &Excerpt) -> anyhow::Result<()> {
    let path = dir.history();
    let findings = saved::read_verdict(dir).into_iter().flat_map(|saved| saved.judgement.findings);
    let run = RunNames {
        plan: ordeal_planner::read_plan(&dir.plan()).ok(),
        topology: dir.topology(),
        anomalies: findings.flat_map(|finding| finding.anomalies).collect(),
    };
    let mut chosen = match Chosen::new(excerpt, &run) {
        Ok(chosen) => chosen,
        Err(unknown) => {
            explain(&unknown);
            return Ok(());
        }
    };
    let mut text = String::new();
    let read = file::open(&path, &OPTIONS, &events())?.0.events(&mut |event| {
        chosen.add(event, &mut text);
        // Faults alone would bury the error about a mistyped key.
        if !chosen.lacks_key() {
            print_piece(&mut text);
        }
    });
    if read.is_ok()
        && let Err(unknown) = chosen.expect_key()
    {
        explain(&unknown);
        return Ok(());
    }
    print(&text);
    file::or_usage(&path, read)?;
    if chosen.lacks_operations() {
        eprint("ordeal: no operation matches these filters");
        for id in chosen.nodes.iter().flatten() {
            eprint(&format!(
                "ordeal: the logs of {id} are in {}",
                dir.path().join("nodes").join(id).display()
            ));
        }
    }
    Ok(())
}

/// A filter that matches nothing is not an error: scripts look for a key in many runs.
fn explain(UnknownName(message): &UnknownName) {
    eprint(&format!("ordeal: {message}"));
}
