//! Selects and configures the checkers for a history file.

use std::collections::BTreeMap;
use std::path::PathBuf;

use ordeal_checkers::{
    Budget, Choice, Functions, JUDGES, JudgeEntry, MODELS, Options, Renamed, SetFull, SetPromises, SetReads,
    Understood, UnknownOperations,
};
use ordeal_core::{Checker, Finding, Limits, Plan, Settings, Workload, names};
use ordeal_engine::error::{Error, Result, usage};
use ordeal_formats::{Format, Profile, ReadOptions};
use ordeal_workloads::{Program, derived_availability, is_eventual, variant_of};
use serde_json::Value;

use super::echoes::{MISREAD_BY, WithoutEchoes};
use super::nil_reads::NilReads;
use super::request::CheckRequest;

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
pub(super) fn read_options(request: &CheckRequest) -> ReadOptions {
    ReadOptions { format: request.format, independent: request.independent || is_lin_kv(request) }
}

/// In this workload, values contain the keys, and registers begin empty.
fn is_lin_kv(request: &CheckRequest) -> bool {
    request.workload.as_deref() == Some("lin-kv")
}

/// The file to check of a stored test with this history. Only `history.txt` has the results of the final polls of
/// Maelstrom's `kafka`.
pub(super) fn stored_file(request: &CheckRequest, history: PathBuf) -> PathBuf {
    let text = history.with_file_name("history.txt");
    let is_kafka = request.workload.as_deref().or(request.model.as_deref()) == Some("kafka");
    if is_kafka && text.is_file() { text } else { history }
}

/// The name of the checker requested, else of the one that the format implies; `None` for a workload of Ordeal's.
fn model<'a>(request: &'a CheckRequest, profile: &Profile) -> Option<&'a str> {
    match &request.workload {
        Some(workload) => MAELSTROM.iter().find(|(name, _)| name == workload).map(|(_, model)| *model),
        None => request.model.as_deref().or(profile.model),
    }
}

/// Whether that checker is one of these, by its name or by an alias.
fn is_one_of(names: &[&str], request: &CheckRequest, profile: &Profile) -> bool {
    let entry = model(request, profile).and_then(ordeal_checkers::judge_named);
    entry.is_some_and(|entry| names.contains(&entry.about.name))
}

/// Refuses `--independent` if the reader or the checker would ignore it.
pub(super) fn refuse_unused_independent(request: &CheckRequest, profile: &Profile) -> Result<()> {
    use Format::{JepsenEdn, JepsenJson, JepsenText, PorcupineKv};
    if !request.independent {
        return Ok(());
    }
    if !matches!(profile.format, JepsenEdn | JepsenJson | JepsenText | PorcupineKv) {
        let format = profile.format.name();
        return usage(format!(
            "--independent does not apply to the format `{format}`; it is for Jepsen's formats"
        ));
    }
    if is_one_of(&["kafka"], request, profile) {
        return usage("--independent does not apply to `kafka`, whose steps name their logs");
    }
    Ok(())
}

/// Keeps the checkers from taking a completion that repeats its invocation for a result, if the file is Jepsen's.
pub(super) fn without_echoes(
    request: &CheckRequest,
    profile: &Profile,
    checkers: Vec<Box<dyn Checker>>,
) -> Result<Vec<Box<dyn Checker>>> {
    // Jepsen's appends to keys that are strings are detected as Porcupine's.
    let is_jepsens = profile.null_is_unknown || profile.format == Format::PorcupineKv;
    if !is_jepsens || !is_one_of(MISREAD_BY, request, profile) {
        return Ok(checkers);
    }
    let renamed = renamed(request)?;
    let wrap =
        |checker| -> Box<dyn Checker> { Box::new(WithoutEchoes { checker, renamed: renamed.clone() }) };
    Ok(checkers.into_iter().map(wrap).collect())
}

/// Whether floats in EDN differ from integers, as they do in the registers of Knossos.
pub(super) fn keeps_floats(request: &CheckRequest, profile: &Profile) -> bool {
    let is_edn = matches!(profile.format, Format::JepsenEdn | Format::JepsenText);
    is_edn && request.workload.is_none() && is_one_of(&["register"], request, profile)
}

/// The counter of nil reads, unless they certainly mean that a register was empty.
pub(super) fn nil_reads(request: &CheckRequest, profile: &Profile) -> Result<Option<NilReads>> {
    let is_ambiguous = profile.null_is_unknown
        && is_one_of(&["register", "multi-register"], request, profile)
        && !is_lin_kv(request)
        && request.initial != Some(Value::Null);
    if is_ambiguous { Ok(Some(NilReads { renamed: renamed(request)? })) } else { Ok(None) }
}

/// The checkers for the file.
pub(super) fn checkers(request: &CheckRequest, profile: &Profile) -> Result<Vec<Box<dyn Checker>>> {
    let checkers = match (model(request, profile), &request.workload) {
        (Some(name), _) => of_model(request, profile, name)?,
        (None, Some(name)) => of_workload(request, name)?,
        (None, None) => {
            let format = profile.format.name();
            return usage(format!("a history file in the format `{format}` needs --model or --workload"));
        }
    };
    Ok(limited(checkers, request))
}

/// The checkers that can settle a finding which an initial value may explain.
pub(super) fn rechecks(
    request: &CheckRequest,
    profile: &Profile,
    finding: &Finding,
) -> Result<Vec<Box<dyn Checker>>> {
    let Some(name) = model(request, profile) else { return Ok(Vec::new()) };
    let entry = find(name)?;
    Ok(limited(entry.rechecks(&judge_options(request, profile, entry), &renamed(request)?, finding), request))
}

/// The checker of transactions on registers that begin as null; `None` for other models.
pub(super) fn with_null_initial(
    request: &CheckRequest,
    profile: &Profile,
) -> Result<Option<Box<dyn Checker>>> {
    let Some(name) = model(request, profile) else { return Ok(None) };
    let entry = find(name)?;
    if !entry.takes.contains(&Choice::Level) {
        return Ok(None);
    }
    let options = Options { initial: Some(Value::Null), ..judge_options(request, profile, entry) };
    Ok(entry.held(&options, renamed(request)?).ok())
}

/// The checkers for a history of registers with a violation and ambiguous nil reads: one that leaves them out and, if an
/// initial value was given, one for which they show a register that was never written.
pub(super) fn nil_rechecks(request: &CheckRequest, profile: &Profile) -> Result<Vec<Box<dyn Checker>>> {
    let mut checkers = checkers(request, profile)?;
    if request.initial.is_some()
        && let Some(name) = model(request, profile)
    {
        let entry = find(name)?;
        let options = Options {
            initial: Some(Value::Null),
            null_is_unknown: false,
            ..judge_options(request, profile, entry)
        };
        checkers.push(entry.held(&options, renamed(request)?).or_else(usage)?);
    }
    Ok(checkers)
}

fn of_model(request: &CheckRequest, profile: &Profile, name: &str) -> Result<Vec<Box<dyn Checker>>> {
    let mut entries = vec![find(name)?];
    if entries[0].about.name == "set-full" && !request.promise.is_empty() {
        return Ok(vec![of_promised_set(request, entries[0])?]);
    }
    refuse_unused_options(request, &format!("`{}`", entries[0].about.name), entries[0].takes)?;
    if request.level.is_some_and(|isolation| isolation.has_stable_cursors) {
        entries.push(find("lost-update")?);
    }
    let make = |entry: &JudgeEntry| {
        let made = entry.held(&judge_options(request, profile, entry), renamed(request)?);
        made.or_else(|why| usage(format!("`{name}`: {why}")))
    };
    entries.into_iter().map(make).collect()
}

/// `set-full` with promises of the workload `set`.
fn of_promised_set(request: &CheckRequest, entry: &JudgeEntry) -> Result<Box<dyn Checker>> {
    refuse_choices(request, "`set-full`", entry.takes)?;
    let mut named = promises(request, &*ordeal_planner::find_workload("set")?)?;
    if let Some(other) = named.keys().find(|name| !SetPromises::NAMES.contains(&name.as_str())) {
        return usage(format!("`set-full` does not check the promise `{other}`; use --workload set"));
    }
    if request.strict {
        named.entry("reads".to_owned()).or_insert_with(|| "linearizable".to_owned());
    }
    let promises = SetPromises::of(&named);
    if request.strict && promises.reads != SetReads::Linearizable {
        return usage("--strict stands for --promise reads=linearizable; leave out one of them");
    }
    let checker: Box<dyn Checker> = Box::new(SetFull::promising(promises));
    Ok(Box::new(Understood::new((entry.about.name, checker), entry.functions(), renamed(request)?, true)))
}

/// The promises of `--promise`, which must be the workload's own.
fn promises(request: &CheckRequest, workload: &dyn Workload) -> Result<BTreeMap<String, String>> {
    let pair = |text: &String| match text.split_once('=') {
        Some((name, value)) => Ok((name.to_owned(), value.to_owned())),
        None => usage(format!("--promise takes NAME=VALUE, not `{text}`")),
    };
    let named = request.promise.iter().map(pair).collect::<Result<BTreeMap<_, _>>>()?;
    if let Some((name, _)) =
        named.iter().find(|(name, text)| Settings::default().set(name, text) != Ok(false))
    {
        return usage(format!("--promise: `{name}` is only for runs, not for history files"));
    }
    ordeal_planner::check_promise(workload, &named)?;
    Ok(named)
}

fn of_workload(request: &CheckRequest, name: &str) -> Result<Vec<Box<dyn Checker>>> {
    refuse_choices(request, &format!("the checkers of `{name}`"), &[])?;
    let workload = ordeal_planner::find_workload(name)?;
    let promise = promises(request, &*workload)?;
    let plan = Plan { promise, ..Plan::nothing(name, "") };
    let workload = if is_eventual(&plan) { variant_of(&plan).unwrap_or(workload) } else { workload };
    if derived_availability(&*workload, &plan).is_some() {
        return usage("--promise: `serve-ms` is only for runs, not for history files".to_owned());
    }
    let mut checkers = workload.checkers(&plan);
    checkers.push(Box::new(UnknownOperations::new(workload.functions())));
    with_renamed(checkers, request)
}

/// The checker for a model that is a program.
pub(super) fn of_program(request: &CheckRequest, program: Program) -> Result<Vec<Box<dyn Checker>>> {
    refuse_unused_options(request, "a model that is a program", &[Choice::Order])?;
    with_renamed(ordeal_workloads::model::checkers(program, &search_options(request)), request)
}

fn with_renamed(checkers: Vec<Box<dyn Checker>>, request: &CheckRequest) -> Result<Vec<Box<dyn Checker>>> {
    let renamed = renamed(request)?;
    let rename = |checker| -> Box<dyn Checker> {
        Box::new(Understood::new(("workload", checker), Functions::All, renamed.clone(), true))
    };
    Ok(if renamed.is_empty() { checkers } else { checkers.into_iter().map(rename).collect() })
}

fn find(name: &str) -> Result<&'static JudgeEntry> {
    ordeal_checkers::judge_named(name).ok_or_else(|| {
        let known: Vec<_> = MODELS.iter().chain(JUDGES).map(|entry| entry.about.name).collect();
        let meant = if MAELSTROM.iter().any(|(workload, _)| *workload == name) {
            format!(" (did you mean `--workload {name}`?)")
        } else {
            names::meant(name, known.iter().copied())
        };
        Error::Usage(format!(
            "there is no model `{name}`{meant}; there are: {}, and programs of your own, like ./model.py",
            known.join(", ")
        ))
    })
}

fn limited(mut checkers: Vec<Box<dyn Checker>>, request: &CheckRequest) -> Vec<Box<dyn Checker>> {
    for checker in &mut checkers {
        checker.limit(&request.limits);
    }
    checkers
}

/// The operations renamed with `--as`, or by the workload.
fn renamed(request: &CheckRequest) -> Result<Renamed> {
    let pair = |text: &String| match text.split_once('=') {
        Some((there, here)) if !there.is_empty() && !here.is_empty() => {
            Ok((there.to_owned(), here.to_owned()))
        }
        _ => usage(format!("--as takes THEIRS=OURS, like get=read, not `{text}`")),
    };
    let mut pairs = request.renamed.clone();
    if request.workload.as_deref() == Some("broadcast") {
        pairs.insert(0, "broadcast=add".to_owned());
    }
    pairs.iter().map(pair).collect()
}

/// Refuses options that the checker would silently ignore.
pub(super) fn refuse_unused_options(request: &CheckRequest, whom: &str, takes: &[Choice]) -> Result<()> {
    if !request.promise.is_empty() {
        return usage(format!(
            "--promise does not apply to {whom}; it is for a history file, with --workload or --model set-full"
        ));
    }
    refuse_choices(request, whom, takes)
}

fn refuse_choices(request: &CheckRequest, whom: &str, takes: &[Choice]) -> Result<()> {
    let given = [
        ("--initial", Choice::Initial, request.initial.is_some()),
        ("--order", Choice::Order, request.order.is_some()),
        ("--level", Choice::Level, request.level.is_some()),
        ("--strict", Choice::Strict, request.strict),
        ("--overdraft", Choice::Overdraft, request.overdraft),
        ("--max-versions", Choice::Staleness, request.max_versions.is_some()),
        ("--max-staleness", Choice::Staleness, request.max_staleness_ms.is_some()),
        ("--lease", Choice::Lease, request.lease_ms.is_some()),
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
fn search_options(request: &CheckRequest) -> Options {
    let Limits { time_ms, memory_bytes, all } = request.limits;
    let default = Budget::default();
    let budget = Budget {
        time_ms: time_ms.unwrap_or(default.time_ms),
        memory_bytes: memory_bytes.unwrap_or(default.memory_bytes),
        shrink_ms: request.shrink_limit_ms.unwrap_or(default.shrink_ms),
    };
    Options { budget, all, order: request.order.is_some(), ..Options::default() }
}

fn judge_options(request: &CheckRequest, profile: &Profile, entry: &JudgeEntry) -> Options {
    let implied = if is_lin_kv(request) { Some(Value::Null) } else { profile.initial(entry.about.name) };
    let mut initial = request.initial.clone().or(implied);
    if let Some(initial) = &mut initial
        && !keeps_floats(request, profile)
    {
        ordeal_core::whole_numbers(initial);
    }
    Options {
        level: request.level.unwrap_or_default().level,
        strict: request.strict,
        overdraft: request.overdraft,
        max_versions: request.max_versions,
        max_ms: request.max_staleness_ms,
        lease_ms: request.lease_ms,
        initial,
        null_is_unknown: profile.null_is_unknown,
        failed_cas_proves: profile.failed_cas_proves,
        ..search_options(request)
    }
}
