//! `ordeal show`: prints the verdict or the history of a stored run, or the result of a campaign.

use std::io::IsTerminal;
use std::path::Path;

use ordeal_commands::recent::Stored;
use ordeal_core::{History, Judgement, Plan, Totals, VerdictFile};
use ordeal_engine::Exit;
use ordeal_engine::files::{file, saved};
use ordeal_engine::quote::argument;
use ordeal_engine::run::resolve;
use ordeal_judge::OPTIONS;
use ordeal_report::{Judged, RuleList};
use ordeal_runner::RunDir;

use crate::args::ShowArgs;
use crate::events::events;
use crate::excerpt::Periods;
use crate::exit::{print, print_verdict};
use crate::history::{self, HistoryRequest};
use crate::runs::{self, Named};
use crate::summaries;
use crate::terminal::{eprint, is_quiet, style};

pub(crate) fn main(args: &ShowArgs) -> anyhow::Result<Exit> {
    let named = Named::by(args.dir.as_deref());
    let is_filtered = args.history || args.excerpt.is_asked();
    if is_filtered || args.logs {
        let dir = named.run()?;
        // A run without a verdict has no violation.
        let is_around_key = !args.history && args.excerpt.is_only_key() && std::io::stdout().is_terminal();
        let run = if is_around_key || !is_filtered { Run::read(&dir).ok() } else { None };
        let periods = run.and_then(|run| run.first_violation(args.excerpt.key.as_deref()));
        if let Some(periods) = &periods {
            let periods = periods.in_words();
            eprint(&format!(
                "ordeal: around the first violation, {periods}; add --history for the whole run"
            ));
        }
        history::show(&dir, &HistoryRequest { excerpt: &args.excerpt, periods, has_logs: args.logs })?;
    } else if args.json {
        show_verdict(&named.run()?, true)?;
    } else {
        match &named {
            Named::One(dir) => show_result(dir)?,
            Named::Several { folder, stored } => show_newest(stored, *folder)?,
        }
    }
    Ok(Exit::Valid)
}

fn show_newest(stored: &[Stored], folder: Option<&Path>) -> anyhow::Result<()> {
    let Some((newest, others)) = stored.split_first() else { return runs::no_run(stored) };
    if newest.is_campaign() {
        eprint(&format!("ordeal: the newest campaign is {}", argument(&newest.dir)));
    }
    // The list helps most if the newest run has no verdict.
    let shown = show_result(&newest.dir);
    if !is_quiet() {
        print(&runs::list(others, folder));
    }
    shown
}

fn show_result(dir: &Path) -> anyhow::Result<()> {
    let stored = Stored::at(dir);
    if let Some(campaign) = stored.as_ref().filter(|stored| stored.is_campaign()) {
        print(&campaign.conclusion(&events())?.text(style()));
        return Ok(());
    }
    if let Some(shrunk) = stored.and_then(|stored| stored.shrunk()) {
        eprint(&format!("ordeal: the result of `ordeal shrink`: {shrunk}"));
    }
    show_verdict(&Named::One(dir).run()?, false)
}

fn show_verdict(dir: &RunDir, as_json: bool) -> anyhow::Result<()> {
    print_verdict(&summaries::printed(&Run::read(dir)?.judged(), as_json), as_json);
    Ok(())
}

/// A stored run with what its verdict needs of the history: the events of the harness, and the cited ones.
struct Run<'a> {
    dir: &'a RunDir,
    plan: Plan,
    history: History,
    totals: Totals,
    judgement: Judgement,
}

impl<'a> Run<'a> {
    fn read(dir: &'a RunDir) -> anyhow::Result<Run<'a>> {
        let plan = resolve::read_plan(&dir.plan(), &events())?;
        ordeal_planner::learn_secrets(&plan);
        let VerdictFile { mut judgement, totals, cut_off, .. } = saved::read_verdict(dir)?;
        let (totals, truncated) = match totals {
            Some(totals) => (totals, cut_off),
            None => count(dir)?,
        };
        let history = History { truncated, ..saved::history_of_verdict(dir, &plan, &mut judgement) };
        Ok(Run { dir, plan, history, totals, judgement })
    }

    fn judged(&self) -> Judged<'_> {
        Judged {
            dir: Some(self.dir.path()),
            file: None,
            plan: Some(&self.plan),
            history: &self.history,
            totals: Some(self.totals),
            judgement: &self.judgement,
            logs: &[],
        }
    }

    /// The times of the requests in the verdict's first example, or else of the first anomaly that cites events. With a
    /// key, only those of that key count.
    fn first_violation(&self, key: Option<&str>) -> Option<Periods> {
        let list = RuleList::of(&self.judged());
        let is_wanted = |own: Option<String>| key.is_none() || own.as_deref() == key;
        let example = list.rules.iter().flat_map(|rule| &rule.examples).find(|it| is_wanted(it.key.clone()));
        let mut spans =
            Vec::from_iter(example.iter().flat_map(|it| &it.requests).filter_map(|it| it.span_ns));
        if spans.is_empty() {
            let anomalies = self.judgement.findings.iter().flat_map(|finding| &finding.anomalies);
            let mut anomalies = anomalies.filter(|it| is_wanted(it.key.as_ref().map(ToString::to_string)));
            let cited = &anomalies.find(|anomaly| !anomaly.events.is_empty())?.events;
            spans.extend(
                cited.iter().filter_map(|index| self.history.event(*index)).map(|it| (it.time, it.time)),
            );
        }
        spans.sort_unstable();
        let mut periods = Periods::default();
        for &(from_ns, to_ns) in &spans {
            periods.add(from_ns, to_ns);
        }
        if spans.is_empty() { None } else { Some(periods) }
    }
}

/// Counts the operations of a run whose verdict has no totals.
fn count(dir: &RunDir) -> anyhow::Result<(Totals, Option<String>)> {
    let path = dir.history();
    let summary = file::or_usage(&path, file::open(&path, &OPTIONS, &events())?.0.events(&mut |_| {}))?;
    let totals =
        Totals { ok: summary.ok, fail: summary.fail, info: summary.info, time_ns_max: summary.time_ns_max };
    Ok((totals, summary.truncated))
}
