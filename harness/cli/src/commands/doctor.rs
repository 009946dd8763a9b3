//! `ordeal doctor`: tries what this machine supports, and explains how to get what is missing.

mod apparmor;
mod trials;

use anyhow::Context;
use ordeal_engine::Exit;
use ordeal_images::{Cache, check_engines};
use ordeal_planner::{first_launch, this_program};
use ordeal_report::Grid;
use ordeal_runner::needs_apparmor_profile;
use ordeal_trial::MECHANISMS;

use self::trials::Answer;
pub(crate) use self::trials::trial;
use crate::exit::print;
use crate::terminal::style;

pub(crate) fn main() -> anyhow::Result<Exit> {
    let answers = trials::try_all()?;
    // Without the sandbox, no real processes can be tested.
    let exit = if matches!(answers[0], Answer::Yes(_)) { Exit::Valid } else { Exit::Harness };
    let needs_profile = answers.iter().any(|it| matches!(it, Answer::No(_))) && needs_apparmor_profile();
    let mut rows = Vec::from_iter(MECHANISMS.iter().map(|mechanism| mechanism.name).zip(answers));
    rows.push(("syncs", check_syncs()));
    rows.push(("engines", check_image_tools().map_or_else(Answer::No, Answer::Yes)));
    rows.extend(ordeal_targets::TARGETS.iter().filter_map(|entry| Some((entry.name, check_system(entry)?))));
    let mut grid = Grid::default();
    for (name, answer) in rows {
        let (mark, text) = match answer {
            Answer::Yes(text) => ("yes", text),
            Answer::No(text) => ("no", text),
            Answer::Unknown(text) => ("?", text),
        };
        // Scripts look for `yes NAME`.
        grid.row(&[&format!("{mark:<3} {name}")], &text);
    }
    print(&grid.text(style()));
    if needs_profile {
        print("\n");
        print_profile()?;
    }
    Ok(exit)
}

/// `ordeal doctor --apparmor`
pub(crate) fn print_profile() -> anyhow::Result<Exit> {
    print(&apparmor::profile(&std::env::current_exe().context("cannot find this program's file")?));
    Ok(Exit::Valid)
}

fn check_syncs() -> Answer {
    match ordeal_os::syncs::try_filter() {
        Ok(()) => Answer::Yes("disks see calls of sync and syncfs".to_owned()),
        Err(error) => Answer::No(format!(
            "{}. Needed to blame a system for what it loses with the power",
            ordeal_os::syncs::why_unseen(&error)
        )),
    }
}

fn check_image_tools() -> Result<String, String> {
    let engines = Cache::open().and_then(|cache| check_engines(&cache)).map_err(|e| e.to_string())?;
    let errors: Vec<String> = engines.iter().cloned().filter_map(Result::err).collect();
    if !errors.is_empty() {
        return Err(format!(
            "an engine does not answer, so its images cannot be tested; start it and let this user reach it, or set \
             ORDEAL_ENGINE to the other engine or to `none`. {}",
            errors.join("; ")
        ));
    }
    let remedy =
        "no tool gets images by name: `apt-get install skopeo`; until then use archives of `docker save`";
    let tool = ordeal_images::installed_tools().next().ok_or(remedy)?;
    Ok(match &*engines.into_iter().flatten().collect::<Vec<_>>().join(" and ") {
        "" => format!("{tool} gets container images by name; `--build` needs docker or podman"),
        engines => format!("{tool} gets container images by name; {engines} can build them"),
    })
}

/// Whether a third-party system is installed. Reference targets are part of the binary.
fn check_system(entry: &ordeal_targets::Entry) -> Option<Answer> {
    if entry.node_command().is_some() {
        return None;
    }
    let config = ordeal_targets::Config {
        bug: None,
        options: std::collections::BTreeMap::new(),
        nodes: entry.default_nodes,
        joining: 0,
        ordeal: this_program().ok()?,
    };
    let launch = entry.configure(&config).and_then(|target| first_launch(&*target, entry.default_nodes, 0));
    Some(match launch {
        Ok(launch) => Answer::Yes(launch?.program.display().to_string()),
        Err(e) => Answer::No(format!("{e}; until then it cannot be tested")),
    })
}
