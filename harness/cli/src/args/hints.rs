//! Explains a refused command line whose meaning is clear, and says what to type instead.

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Arg, Command, Error};
use ordeal_core::names;
use ordeal_report::shell_word;

use super::help;

/// The options that limit the time of a command.
const TIME_OPTIONS: [&str; 2] = ["--for", "--budget"];

/// A better message than clap's, if there is one. `all` is the built parser, and `words` follow the program's name.
pub(super) fn hint(all: &Command, words: &[String], error: &Error) -> Option<String> {
    let at = words.iter().position(|word| !word.starts_with('-'))?;
    let name = &words[at];
    let Some(command) = all.find_subcommand(name) else {
        return (error.kind() == ErrorKind::InvalidSubcommand).then(|| unknown_command(all, name));
    };
    match (error.kind(), error.get(ContextKind::InvalidArg)?) {
        (ErrorKind::UnknownArgument, ContextValue::String(flag)) => {
            let run = all.find_subcommand("run")?;
            other_time_option(command, run, flag).or_else(|| option_of_run(command, run, flag, words, at))
        }
        (ErrorKind::MissingRequiredArgument, ContextValue::Strings(missing))
            if *missing == ["<WORKLOAD>"] =>
        {
            Some(nothing_to_test(name))
        }
        (ErrorKind::InvalidValue, _) if name == "list" && words.iter().any(|word| word == "runs") => {
            Some("`list` shows what Ordeal has built in. To see your runs, use `ordeal show`.".to_owned())
        }
        _ => None,
    }
}

/// Clap would suggest hidden commands too.
fn unknown_command(all: &Command, name: &str) -> String {
    let known = all.get_subcommands().filter(|command| !command.is_hide_set()).map(Command::get_name);
    let known = Vec::from_iter(known);
    let meant = names::meant(name, known.iter().copied());
    let listed = Vec::from_iter(known.into_iter().filter(|name| help::is_listed(name)));
    format!("there is no command `{name}`{meant}; there are: {}", listed.join(", "))
}

fn nothing_to_test(name: &str) -> String {
    format!(
        "a workload or a target is required. Try `ordeal {name} claims`, which tests a built-in insurance service, or \
         `ordeal {name} --target ./mine` for a system of your own. The use cases are {}.",
        help::use_cases()
    )
}

/// The command's own option for its time, if `flag` is another name for that.
fn other_time_option(command: &Command, run: &Command, flag: &str) -> Option<String> {
    if !means_time(run, flag) {
        return None;
    }
    let own = TIME_OPTIONS.into_iter().find(|own| option(command, own).is_some())?;
    Some(format!("`ordeal {}` has no option `{flag}`. Set its time with `{own}`.", command.get_name()))
}

fn means_time(run: &Command, flag: &str) -> bool {
    flag == "--duration" || option(run, flag).is_some_and(|option| option.get_long() == Some("for"))
}

/// The corrected command, if `flag` is an option of `run` and the command takes those after `--`. Its name is
/// `words[at]`.
fn option_of_run(
    command: &Command,
    run: &Command,
    flag: &str,
    words: &[String],
    at: usize,
) -> Option<String> {
    command.get_positionals().find(|it| it.is_last_set() && it.get_id() == "run")?;
    let meant = if flag == "--duration" { "--for" } else { flag };
    option(run, meant)?;
    let mut own = words[..=at].to_vec();
    let mut moved = Vec::new();
    let mut rest = words[at + 1..].iter().map(|word| match word.strip_prefix(flag) {
        Some(value) if value.is_empty() || value.starts_with('=') => format!("{meant}{value}"),
        _ => word.clone(),
    });
    while let Some(word) = rest.next().filter(|word| word != "--") {
        let (found, list) = match (option(command, &word), option(run, &word)) {
            (None, Some(found)) => (Some(found), &mut moved),
            (found, _) => (found, &mut own),
        };
        let has_next_word = found.is_some_and(|found| takes_next_word(found, &word));
        list.push(word);
        if has_next_word {
            list.extend(rest.next());
        }
    }
    let corrected = own.into_iter().chain(["--".to_owned()]).chain(moved).chain(rest);
    Some(format!(
        "`{meant}` is an option of `ordeal run`, and `ordeal {}` takes those after `--`:\n  ordeal {}",
        command.get_name(),
        Vec::from_iter(corrected.map(|word| shell_word(&word))).join(" ")
    ))
}

/// The option that a word such as `--nodes`, `--nodes=3`, `-o` or `-oa=b` names.
fn option<'a>(command: &'a Command, word: &str) -> Option<&'a Arg> {
    let mut options = command.get_arguments();
    if let Some(long) = word.strip_prefix("--") {
        let name = long.split('=').next()?;
        let is_alias = |option: &Arg| option.get_all_aliases().is_some_and(|aliases| aliases.contains(&name));
        return options.find(|option| option.get_long() == Some(name) || is_alias(option));
    }
    let short = word.strip_prefix('-')?.chars().next()?;
    options.find(|option| option.get_short() == Some(short))
}

fn takes_next_word(option: &Arg, word: &str) -> bool {
    let has_value = if word.starts_with("--") { word.contains('=') } else { word.len() > "-o".len() };
    option.get_action().takes_values() && !option.is_require_equals_set() && !has_value
}
