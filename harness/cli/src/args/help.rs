//! Arranges the help: commands by task, options by topic, and a short form that fits on a screen.

#[cfg(test)]
mod tests;

use clap::{Arg, Command};
use ordeal_report::{Grid, Style, wrapped};
use ordeal_workloads::PATTERNS;

/// The first commands to type.
const EXAMPLES: [(&str, &str); 4] = [
    ("ordeal run claims", "test a built-in insurance service under faults"),
    ("ordeal new mine", "create a system to adapt to yours"),
    ("ordeal run --target ./mine", "test that system"),
    ("ordeal test -- pytest tests", "run your tests while Compose services fail"),
];

/// The commands that the help lists, by task. The short help describes only the first group.
const TASKS: [(&str, &[&str]); 6] = [
    ("Test a system", &["run", "test", "crash-test", "new", "doctor"]),
    ("Find rare bugs and their causes", &["search", "merge", "repeat", "shrink", "compare"]),
    ("Read runs and histories", &["show", "check", "report", "export"]),
    ("Inject faults by hand", &["up", "status", "inject", "heal", "logs", "exec", "invoke", "load"]),
    ("Prepare a system", &["target", "client", "image"]),
    ("Look things up", &["list", "completions", "help"]),
];

/// The commands with so many options that these are grouped, and shortened for `-h`.
const LARGE: [&str; 6] = ["test", "run", "up", "search", "crash-test", "generate"];
/// Those of their options that `-h` shows.
const COMMON: &str = "target url nodes option build load requests setup check for faults crash plan budget known out \
                      json operations violation format output io-errors";
/// Those that `run -h` shows in their place, for the loop of editing and running.
const COMMON_OF_RUN: &str =
    "target url requests bug for faults stages plan again seed promise stop-at-violation";

/// The options of each topic. Others keep the heading that they have.
const TOPICS: [(&str, &str); 5] = [
    ("System", "target url bug nodes join regions binary read-mode option ready-timeout latency topology"),
    ("Load", "load requests for warmup rate concurrency keys op-timeout"),
    ("Faults", "faults stages prepare disk clock-monotonic upgrade roll-back crash single-crash io-errors"),
    ("Verdict", "promise consistency-models max-outage availability check known expect stop-at-violation"),
    ("Output", "out json junit markdown pcap keep-data"),
];

const TEMPLATE: &str = "{about}{after-help}\n\nOptions:\n{options}";

pub(super) fn arranged(all: Command, style: Style) -> Command {
    let [short, long] = [false, true].map(|is_long| overview(&all, is_long, style));
    let arrange = |command: Command| {
        if LARGE.contains(&command.get_name()) {
            let common = if command.get_name() == "run" { COMMON_OF_RUN } else { COMMON };
            command.mut_args(|option| shorten(by_topic(option), common))
        } else {
            command
        }
    };
    all.help_template(TEMPLATE).after_help(short).after_long_help(long).mut_subcommands(arrange)
}

/// Whether the help lists this command. The others are for work on Ordeal itself, and only the manual has them.
pub(super) fn is_listed(name: &str) -> bool {
    TASKS.iter().any(|(_, names)| names.contains(&name))
}

/// The names of the use cases.
pub(super) fn use_cases() -> String {
    Vec::from_iter(PATTERNS.iter().map(|pattern| pattern.workload)).join(", ")
}

/// The first steps, the commands by task, and what follows them.
fn overview(all: &Command, is_long: bool, style: Style) -> String {
    let mut examples = Grid::default();
    for (command, about) in EXAMPLES {
        examples.row(&[command], about);
    }
    let mut text = format!(
        "Start here:\n{}\nUse cases, each with a built-in service to run:\n  {}\n\nUsage: ordeal [OPTIONS] <COMMAND>\n\n",
        examples.text(style),
        use_cases()
    );
    for (place, (task, names)) in TASKS.iter().enumerate() {
        text += &if is_long || place == 0 {
            format!("{task}:\n{}\n", described(all, names).text(style))
        } else {
            format!("{task}: {}\n", names.join(", "))
        };
    }
    let after = all.get_after_help().map(ToString::to_string).unwrap_or_default();
    wrapped(&format!("{}\n\n{after}", text.trim_end()), style)
}

fn described(all: &Command, names: &[&str]) -> Grid {
    let mut grid = Grid::default();
    for name in names {
        let about = all.find_subcommand(name).and_then(Command::get_about).map(ToString::to_string);
        // The parser adds `help` later.
        grid.row(&[name], about.as_deref().unwrap_or("Print the help of a command"));
    }
    grid
}

fn is_among(option: &Arg, names: &str) -> bool {
    names.split(' ').any(|name| Some(name) == option.get_long())
}

fn by_topic(option: Arg) -> Arg {
    match TOPICS.iter().find(|(_, names)| is_among(&option, names)) {
        Some((topic, _)) if option.get_help_heading().is_none() => option.help_heading(*topic),
        _ => option,
    }
}

/// Leaves the first clause of its description to `-h`, or nothing.
fn shorten(option: Arg, common: &str) -> Arg {
    let Some(whole) = option.get_help().map(ToString::to_string) else { return option };
    let ends = [". ", "; ", ": ", " [", " (", ", e.g.", ", such as", ", as for"];
    let end = ends.into_iter().filter_map(|end| whole.find(end)).min().unwrap_or(whole.len());
    let is_rare = option.is_hide_short_help_set() || !option.is_positional() && !is_among(&option, common);
    option.help(whole[..end].to_owned()).long_help(whole).hide_short_help(is_rare)
}
