use std::collections::BTreeSet;
use std::path::Path;

use super::*;
use crate::args::command;

/// The columns and lines of a screen.
const SCREEN: (usize, usize) = (100, 40);

/// The commands that only the manual lists.
const UNLISTED: (&str, &[&str]) =
    ("Work on Ordeal itself", &["audit", "fault", "generate", "bench", "node", "man", "schema"]);

fn built() -> Command {
    let mut all = command(Style::default()).term_width(SCREEN.0);
    all.build();
    all
}

fn visible(command: &Command) -> impl Iterator<Item = &Command> {
    command.get_subcommands().filter(|command| !command.is_hide_set())
}

#[test]
fn the_tables_have_every_command_once_and_only_options_that_exist() {
    let all = built();
    let mut listed =
        Vec::from_iter(TASKS.iter().chain([&UNLISTED]).flat_map(|(_, names)| names.iter().copied()));
    listed.sort_unstable();
    assert_eq!(listed, Vec::from_iter(BTreeSet::from_iter(visible(&all).map(Command::get_name))));
    let options = LARGE.iter().flat_map(|name| all.find_subcommand(name).unwrap().get_arguments());
    let options = BTreeSet::from_iter(options.filter_map(Arg::get_long));
    for name in TOPICS.iter().map(|(_, names)| *names).chain([COMMON]).flat_map(|names| names.split(' ')) {
        assert!(options.contains(name), "there is no --{name}");
    }
}

#[test]
fn the_short_help_of_every_command_fits_on_a_screen() {
    let all = built();
    let helps = visible(&all).chain([&all]).map(|command| command.clone().render_help().to_string());
    let long = Vec::from_iter(helps.filter(|help| help.lines().count() > SCREEN.1));
    assert!(long.is_empty(), "{}", long.join("\n"));
}

#[test]
fn the_help_begins_with_a_use_case_and_leaves_out_the_work_on_ordeal() {
    for help in [built().render_help(), built().render_long_help()].map(|help| help.to_string()) {
        let first = help.lines().find(|line| line.starts_with(' ')).unwrap();
        assert!(first.starts_with("  ordeal run claims  "), "{help}");
        assert!(PATTERNS.iter().all(|pattern| help.contains(pattern.workload)), "{help}");
        // A command is the first word of a row, or an item of a list.
        let rows = help.lines().filter_map(|line| line.split_whitespace().next());
        let listed = BTreeSet::from_iter(rows.chain(help.split([':', ',', '\n']).map(str::trim)));
        assert!(listed.contains("doctor") && listed.contains("merge"), "{help}");
        assert!(!UNLISTED.1.iter().any(|name| listed.contains(name)), "{help}");
    }
}

fn describe(option: &Arg) -> String {
    let values = option.get_value_names().filter(|_| option.get_action().takes_values());
    let words = option.get_short().map(|short| format!("-{short},")).into_iter();
    let words = words.chain(option.get_long().map(|long| format!("--{long}")));
    let words = Vec::from_iter(words.chain(values.into_iter().flatten().map(ToString::to_string)));
    let mut text = option.get_long_help().or(option.get_help()).map(ToString::to_string).unwrap_or_default();
    if option.get_action().takes_values() {
        let possible = option.get_possible_values();
        let possible = Vec::from_iter(possible.iter().map(|value| value.get_name()));
        text.extend((!possible.is_empty()).then(|| format!(" [one of: {}]", possible.join(", "))));
        text.extend(option.get_default_values().iter().map(|it| format!(" [default: {}]", it.display())));
    }
    format!("- `{}`: {text}\n", words.join(" "))
}

/// The sections of a command and of those below it.
fn sections(command: &Command, above: &str) -> String {
    let name = format!("{above} {}", command.get_name());
    let is_own =
        |option: &&Arg| !option.is_hide_set() && !option.is_global_set() && option.get_id() != "help";
    let options: String = command.get_arguments().filter(is_own).map(describe).collect();
    let below = visible(command).filter(|command| command.get_name() != "help");
    match command.has_subcommands() {
        true => below.map(|command| sections(command, &name)).collect(),
        false => {
            format!("### {name}\n\n{}.\n\n{options}", command.get_about().unwrap()).trim_end().to_owned()
                + "\n\n"
        }
    }
}

#[test]
fn the_manual_has_every_command_and_option() {
    let all = built();
    let mut wanted = String::from("\n");
    for (task, names) in TASKS.into_iter().chain([UNLISTED]) {
        wanted += &format!("## {task}\n\n");
        let commands = names.iter().filter(|name| **name != "help");
        wanted.extend(commands.map(|name| sections(all.find_subcommand(name).unwrap(), "ordeal")));
    }
    let page = Path::new(env!("CARGO_MANIFEST_DIR")).join("../manual/reference/commands.md");
    ordeal_testing::assert_generated(&page, "commands", &wanted);
}
