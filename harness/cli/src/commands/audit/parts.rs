//! Combines the parts of an audit that ran on several machines.

use std::path::{Path, PathBuf};
use std::time::Duration;

use ordeal_campaign::audit;
use serde_json::{Value, json};

use super::outcome;
use super::subject::candidates;
use crate::args::{AuditArgs, Summaries, shard};
use crate::exit::{Exit, print};

/// The file in the directory of an audit that has its settings.
pub(in crate::commands) const FILE: &str = "audit.json";

/// The settings of an audit, as stored in [`FILE`].
pub(super) fn settings(args: &AuditArgs, build: &str) -> Value {
    json!({
        "for_ms": args.load_time().map(|time| time.as_millis() as u64),
        "blind": args.blind,
        "speed": args.speed,
        "faults": args.faults,
        "build": build,
        "targets": args.targets,
        "bugs": args.bugs,
        "sound": args.sound,
        "seed": args.seed,
        "runs": args.runs,
        "all_runs": args.all_runs,
        "shard": args.shard.map(|shard| shard.to_string()),
    })
}

/// The arguments of an audit with these settings.
fn arguments(settings: &Value) -> Option<AuditArgs> {
    let texts = |name: &str| -> Option<Vec<String>> {
        settings[name].as_array()?.iter().map(|text| text.as_str().map(str::to_owned)).collect()
    };
    Some(AuditArgs {
        targets: texts("targets")?,
        bugs: texts("bugs")?,
        sound: settings["sound"].as_bool()?,
        faults: texts("faults")?,
        blind: settings["blind"] == true,
        duration: settings["for_ms"].as_u64().map(Duration::from_millis),
        runs: u32::try_from(settings["runs"].as_u64()?).ok()?,
        seed: settings["seed"].as_u64()?,
        all_runs: settings["all_runs"].as_bool()?,
        shard: settings["shard"].as_str().map(shard).transpose().ok()?,
        speed: settings["speed"].as_u64().and_then(|factor| u32::try_from(factor).ok()),
        jobs: None,
        out: None,
        table: None,
        summaries: Summaries { junit: None, markdown: None },
    })
}

/// The settings that all parts of an audit share; `None` if they cannot be read.
pub(in crate::commands) fn what(settings: &Value) -> Option<String> {
    let mut settings = settings.clone();
    arguments(&settings)?;
    // Each machine may have its own build.
    ["shard", "build"].iter().for_each(|name| settings[name] = Value::Null);
    // Earlier versions had no speed.
    settings["speed"] = settings["speed"].take();
    Some(settings.to_string())
}

/// Prints the table of all parts.
pub(in crate::commands) fn merge(dirs: &[&Path], settings: &Value) -> anyhow::Result<Exit> {
    let Some(args) = arguments(settings) else { anyhow::bail!("the settings of this audit cannot be read") };
    let mut rows = Vec::new();
    for candidate in candidates(&args)? {
        let ran = |seed: u64| {
            let places = dirs.iter().flat_map(|dir| {
                outcome::places(dir, &candidate, seed)
                    .take_while(|run: &PathBuf| run.exists())
                    .collect::<Vec<_>>()
            });
            places.filter_map(|run| outcome::read(&run, &candidate)).next()
        };
        let runs: Vec<_> = super::settings(&args).seeds().filter_map(ran).collect();
        rows.push((candidate.subject, runs));
    }
    print(&super::table(&args, &rows));
    Ok(Exit::of(audit::verdict(&rows), false))
}
