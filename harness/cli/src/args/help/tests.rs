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

/// The name of a command with those of its subcommands, such as `image add/list/clear`.
fn spelling(command: &Command) -> String {
    let name = command.get_name();
    let below = Vec::from_iter(visible(command).map(Command::get_name).filter(|name| *name != "help"));
    if below.is_empty() { name.to_owned() } else { format!("{name} {}", below.join("/")) }
}

#[test]
fn the_manual_has_every_command() {
    let all = built();
    let mut table = String::from("| command | purpose |\n|---|---|\n");
    for (task, names) in TASKS.into_iter().chain([UNLISTED]) {
        table += &format!("| **{task}** | |\n");
        for name in names.iter().filter(|name| **name != "help") {
            let command = all.find_subcommand(name).unwrap();
            table += &format!("| `{}` | {} |\n", spelling(command), command.get_about().unwrap());
        }
    }
    let page = Path::new(env!("CARGO_MANIFEST_DIR")).join("../manual/reference/commands.md");
    ordeal_testing::assert_generated(&page, "commands", &table);
}
