//! Arranges the help: commands by task, options by topic, and a short form that fits on a screen.

#[cfg(test)]
mod tests;

use clap::{Arg, Command};

/// Every command, by task. The short help describes only the first group.
const TASKS: [(&str, &[&str]); 8] = [
    ("Start here", &["doctor", "test", "new", "run", "crash-test"]),
    ("Find rare bugs and their causes", &["search", "merge", "repeat", "shrink", "compare"]),
    ("Read runs and histories", &["show", "check", "report", "export"]),
    ("Inject faults by hand", &["up", "status", "inject", "heal", "logs", "exec", "invoke", "load"]),
    ("Prepare a system", &["target", "client", "image"]),
    ("Look things up", &["list", "schema", "help"]),
    ("Set up a shell", &["completions", "man"]),
    ("Test Ordeal itself", &["audit", "fault", "generate", "bench", "node"]),
];

/// The commands with so many options that these are grouped, and shortened for `-h`.
const LARGE: [&str; 6] = ["test", "run", "up", "search", "crash-test", "generate"];
/// Those of their options that `-h` shows.
const COMMON: &str = "target nodes option build load setup check for faults crash plan budget known out json operations \
                      violation format output io-errors";

/// The options of each topic. Others keep the heading that they have.
const TOPICS: [(&str, &str); 5] = [
    ("System", "target bug nodes join regions binary read-mode option ready-timeout latency topology"),
    ("Load", "load for warmup rate concurrency keys op-timeout"),
    ("Faults", "faults prepare disk clock-monotonic upgrade roll-back crash single-crash io-errors"),
    ("Verdict", "promise consistency-models max-outage availability check known expect"),
    ("Output", "out json junit markdown pcap keep-data"),
];

const TEMPLATE: &str = "{about-with-newline}\n{usage-heading} {usage}{after-help}\n\nOptions:\n{options}";

pub(super) fn arranged(all: Command) -> Command {
    let [short, long] = [false, true].map(|is_long| overview(&all, is_long));
    let arrange = |command: Command| match LARGE.contains(&command.get_name()) {
        true => command.mut_args(|option| shorten(by_topic(option))),
        false => command,
    };
    all.help_template(TEMPLATE).after_help(short).after_long_help(long).mut_subcommands(arrange)
}

/// The commands by task, and what follows them.
fn overview(all: &Command, is_long: bool) -> String {
    let line = |name: &&str| {
        let about = all.find_subcommand(name).and_then(Command::get_about).map(ToString::to_string);
        // The parser adds `help` later.
        format!("  {name:<12} {}\n", about.as_deref().unwrap_or("Print the help of a command"))
    };
    let mut text = String::new();
    for (place, (task, names)) in TASKS.iter().enumerate() {
        text += &match is_long || place == 0 {
            true => format!("{task}:\n{}\n", names.iter().map(line).collect::<String>()),
            false => format!("{task}: {}\n", names.join(", ")),
        };
    }
    format!("{}\n\n{}", text.trim_end(), all.get_after_help().map(ToString::to_string).unwrap_or_default())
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
fn shorten(option: Arg) -> Arg {
    let Some(whole) = option.get_help().map(ToString::to_string) else { return option };
    let ends = [". ", "; ", ": ", " [", " (", ", e.g.", ", such as", ", as for"];
    let end = ends.into_iter().filter_map(|end| whole.find(end)).min().unwrap_or(whole.len());
    let is_rare = !option.is_positional() && !is_among(&option, COMMON);
    option.help(whole[..end].to_owned()).long_help(whole).hide_short_help(is_rare)
}
