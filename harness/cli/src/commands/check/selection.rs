//! Selects and configures the checkers for a history file.

use std::path::PathBuf;

use ordeal_checkers::{
    Budget, Choice, Functions, JUDGES, JudgeEntry, MODELS, Options, Renamed, Understood, UnknownOperations,
};
use ordeal_core::{Checker, Finding, Limits, Plan, names};
use ordeal_formats::{Format, Profile, ReadOptions, whole_numbers};
use ordeal_workloads::Program;
use serde_json::Value;

use super::nil_reads::NilReads;
use crate::args::CheckArgs;
use crate::exit::{UsageError, usage};

/// Maelstrom's workloads, with the checkers of the histories that it stores. `echo` is one of Ordeal's own.
const MAELSTROM: &[(&str, &str)] = &[
    ("unique-ids", "unique-ids"),
    ("broadcast", "set-full"),
    ("g-set", "set-full"),
    ("g-counter", "eventual-counter"),
    ("pn-counter", "eventual-counter"),
    ("lin-kv", "register"),
    ("txn-list-append", "list-append"),
    ("txn-rw-register", "rw-register"),
    ("kafka", "kafka"),
];

/// How to read the file.
pub(super) fn read_options(args: &CheckArgs) -> ReadOptions {
    ReadOptions { format: args.format, independent: args.independent || is_lin_kv(args) }
}

/// In this workload, values contain the keys, and registers begin empty.
fn is_lin_kv(args: &CheckArgs) -> bool {
    args.workload.as_deref() == Some("lin-kv")
}

/// The file to check of a stored test with this history. Only `history.txt` has the results of the final polls of
/// Maelstrom's `kafka`.
pub(super) fn stored_file(args: &CheckArgs, history: PathBuf) -> PathBuf {
    let text = history.with_file_name("history.txt");
    let is_kafka = args.workload.as_deref().or(args.model.as_deref()) == Some("kafka");
    if is_kafka && text.is_file() { text } else { history }
}

/// The name of the checker requested, else of the one that the format implies; `None` for a workload of Ordeal's.
fn model<'a>(args: &'a CheckArgs, profile: &Profile) -> Option<&'a str> {
    match &args.workload {
        Some(workload) => MAELSTROM.iter().find(|(name, _)| name == workload).map(|(_, model)| *model),
        None => args.model.as_deref().or(profile.model),
    }
}

fn is_register(args: &CheckArgs, profile: &Profile) -> bool {
    let entry = model(args, profile).and_then(ordeal_checkers::judge_named);
    entry.is_some_and(|entry| entry.about.name == "register")
}

/// Whether floats in EDN differ from integers, as they do in the registers of Knossos.
pub(super) fn keeps_floats(args: &CheckArgs, profile: &Profile) -> bool {
    let is_edn = matches!(profile.format, Format::JepsenEdn | Format::JepsenText);
    is_edn && args.workload.is_none() && is_register(args, profile)
}

/// The counter of nil reads, unless they certainly mean that a register was empty.
pub(super) fn nil_reads(args: &CheckArgs, profile: &Profile) -> anyhow::Result<Option<NilReads>> {
    let is_ambiguous = profile.null_is_unknown
        && is_register(args, profile)
        && !is_lin_kv(args)
        && args.initial != Some(Value::Null);
    is_ambiguous.then(|| Ok(NilReads { renamed: renamed(args)? })).transpose()
}

/// The checkers for the file.
pub(super) fn checkers(args: &CheckArgs, profile: &Profile) -> anyhow::Result<Vec<Box<dyn Checker>>> {
    let checkers = match (model(args, profile), &args.workload) {
        (Some(name), _) => of_model(args, profile, name)?,
        (None, Some(name)) => of_workload(args, name)?,
        (None, None) => {
            let format = profile.format.name();
            return usage(format!("a history file in the format `{format}` needs --model or --workload"));
        }
    };
    Ok(limited(checkers, args))
}

/// The checkers that can settle a finding which an initial value may explain.
pub(super) fn rechecks(
    args: &CheckArgs,
    profile: &Profile,
    finding: &Finding,
) -> anyhow::Result<Vec<Box<dyn Checker>>> {
    let Some(name) = model(args, profile) else { return Ok(Vec::new()) };
    let entry = find(name)?;
    Ok(limited(entry.rechecks(&judge_options(args, profile, entry), &renamed(args)?, finding), args))
}

/// The checkers for a register history with a violation and ambiguous nil reads: one that leaves them out and, if an
/// initial value was given, one for which they show a register that was never written.
pub(super) fn nil_rechecks(args: &CheckArgs, profile: &Profile) -> anyhow::Result<Vec<Box<dyn Checker>>> {
    let mut checkers = checkers(args, profile)?;
    if args.initial.is_some() {
        let entry = find("register")?;
        let options = Options {
            initial: Some(Value::Null),
            null_is_unknown: false,
            ..judge_options(args, profile, entry)
        };
        checkers.push(entry.held(&options, renamed(args)?).or_else(usage)?);
    }
    Ok(checkers)
}

fn of_model(args: &CheckArgs, profile: &Profile, name: &str) -> anyhow::Result<Vec<Box<dyn Checker>>> {
    let mut entries = vec![find(name)?];
    refuse_unused_options(args, &format!("`{}`", entries[0].about.name), entries[0].takes)?;
    if args.level.is_some_and(|isolation| isolation.has_stable_cursors) {
        entries.push(find("lost-update")?);
    }
    let make = |entry: &JudgeEntry| {
        let made = entry.held(&judge_options(args, profile, entry), renamed(args)?);
        made.or_else(|why| usage(format!("`{name}`: {why}")))
    };
    entries.into_iter().map(make).collect()
}

fn of_workload(args: &CheckArgs, name: &str) -> anyhow::Result<Vec<Box<dyn Checker>>> {
    refuse_unused_options(args, &format!("the checkers of `{name}`"), &[])?;
    let workload = ordeal_planner::find_workload(name)?;
    let mut checkers = workload.checkers(&Plan::nothing(name, ""));
    checkers.push(Box::new(UnknownOperations::new(workload.functions())));
    with_renamed(checkers, args)
}

/// The checker for a model that is a program.
pub(super) fn of_program(args: &CheckArgs, program: Program) -> anyhow::Result<Vec<Box<dyn Checker>>> {
    refuse_unused_options(args, "a model that is a program", &[Choice::Order])?;
    with_renamed(ordeal_workloads::model::checkers(program, &search_options(args)), args)
}

fn with_renamed(checkers: Vec<Box<dyn Checker>>, args: &CheckArgs) -> anyhow::Result<Vec<Box<dyn Checker>>> {
    let renamed = renamed(args)?;
    let rename = |checker| -> Box<dyn Checker> {
        Box::new(Understood::new(("workload", checker), Functions::All, renamed.clone(), true))
    };
    Ok(if renamed.is_empty() { checkers } else { checkers.into_iter().map(rename).collect() })
}

fn find(name: &str) -> Result<&'static JudgeEntry, UsageError> {
    ordeal_checkers::judge_named(name).ok_or_else(|| {
        let known: Vec<_> = MODELS.iter().chain(JUDGES).map(|entry| entry.about.name).collect();
        let meant = match MAELSTROM.iter().any(|(workload, _)| *workload == name) {
            true => format!(" (did you mean `--workload {name}`?)"),
            false => names::meant(name, known.iter().copied()),
        };
        UsageError(format!(
            "there is no model `{name}`{meant}; there are: {}, and programs of your own, like ./model.py",
            known.join(", ")
        ))
    })
}

fn limited(mut checkers: Vec<Box<dyn Checker>>, args: &CheckArgs) -> Vec<Box<dyn Checker>> {
    checkers.iter_mut().for_each(|checker| checker.limit(&limits(args)));
    checkers
}

pub(super) fn limits(args: &CheckArgs) -> Limits {
    Limits {
        time_ms: args.time_limit.map(|limit| limit.as_millis() as u64),
        memory_bytes: args.memory_limit,
        all: args.all,
    }
}

/// The operations renamed with `--as`, or by the workload.
fn renamed(args: &CheckArgs) -> anyhow::Result<Renamed> {
    let pair = |text: &String| match text.split_once('=') {
        Some((there, here)) if !there.is_empty() && !here.is_empty() => {
            Ok((there.to_owned(), here.to_owned()))
        }
        _ => usage(format!("--as takes THEIRS=OURS, like get=read, not `{text}`")),
    };
    let implied = (args.workload.as_deref() == Some("broadcast")).then(|| "broadcast=add".to_owned());
    implied.iter().chain(&args.renamed).map(pair).collect()
}

/// Refuses options that the checker would silently ignore.
pub(super) fn refuse_unused_options(args: &CheckArgs, whom: &str, takes: &[Choice]) -> anyhow::Result<()> {
    let given = [
        ("--initial", Choice::Initial, args.initial.is_some()),
        ("--order", Choice::Order, args.order.is_some()),
        ("--level", Choice::Level, args.level.is_some()),
        ("--strict", Choice::Strict, args.strict),
        ("--overdraft", Choice::Overdraft, args.overdraft),
        ("--max-versions", Choice::Staleness, args.max_versions.is_some()),
        ("--max-staleness", Choice::Staleness, args.max_staleness.is_some()),
        ("--lease", Choice::Lease, args.lease.is_some()),
    ];
    for (flag, choice, is_given) in given {
        if is_given && !takes.contains(&choice) {
            let takers = MODELS.iter().chain(JUDGES).filter(|other| other.takes.contains(&choice));
            let takers: Vec<_> = takers.map(|other| other.about.name).collect();
            return usage(format!("{flag} does not apply to {whom}; it is for {}", takers.join(", ")));
        }
    }
    Ok(())
}

/// The options of every search.
fn search_options(args: &CheckArgs) -> Options {
    let Limits { time_ms, memory_bytes, all } = limits(args);
    let usual = Budget::default();
    let budget = Budget {
        time_ms: time_ms.unwrap_or(usual.time_ms),
        memory_bytes: memory_bytes.unwrap_or(usual.memory_bytes),
        shrink_ms: args.shrink_limit.map_or(usual.shrink_ms, |limit| limit.as_millis() as u64),
    };
    Options { budget, all, order: args.order.is_some(), ..Options::default() }
}

fn judge_options(args: &CheckArgs, profile: &Profile, entry: &JudgeEntry) -> Options {
    let implied = if is_lin_kv(args) { Some(Value::Null) } else { profile.initial(entry.about.name) };
    let mut initial = args.initial.clone().or(implied);
    if !keeps_floats(args, profile) {
        initial.iter_mut().for_each(whole_numbers);
    }
    Options {
        level: args.level.unwrap_or_default().level,
        strict: args.strict,
        overdraft: args.overdraft,
        max_versions: args.max_versions,
        max_ms: args.max_staleness.map(|bound| bound.as_millis() as u64),
        lease_ms: args.lease.map(|bound| bound.as_millis() as u64),
        initial,
        null_is_unknown: profile.null_is_unknown,
        failed_cas_proves: profile.failed_cas_proves,
        ..search_options(args)
    }
}
