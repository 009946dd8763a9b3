//! Finds out from its scripts whether a command in an image gives up root.
//!
//! A node has one user, so a change of user has no effect: as root, such a script would start itself for ever, or its
//! server would refuse to run. So the node gets the later user from the beginning.

use std::collections::BTreeSet;
use std::io::Read;
use std::path::PathBuf;

/// How scripts find out whether they are root, and how they change the user. Bitnami's have their own words.
const ASKS_FOR_USER: [&str; 6] = ["id -u", "EUID", "$UID", "${UID}", "whoami", "am_i_root"];
const CHANGES_USER: [&str; 7] =
    ["gosu", "su-exec", "setpriv", "runuser", "--userspec", "exec su ", "_as_user"];
/// The tools that also work without root here. `su-exec` counts as the first.
const TOOLS: [&str; 2] = ["gosu", "setpriv"];
/// The words after which the later user stands.
const BEFORE_USER: [&str; 5] = ["gosu", "su-exec", "su", "--reuid", "--userspec"];
const SCRIPT_BYTES_MAX: u64 = 1 << 18;
const SCRIPTS_MAX: usize = 20;

/// A command gives up root.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct UserChange {
    /// The words that may name the later user.
    pub(super) names: Vec<String>,
}

/// `find`: the files that a word of a command may stand for.
pub(super) fn user_change(command: &[String], find: &dyn Fn(&str) -> Vec<PathBuf>) -> Option<UserChange> {
    let line = command.join(" ");
    let mut texts = vec![format!("exec {line}")];
    let mut called: Vec<String> = words(&line).map(str::to_owned).collect();
    let mut seen = BTreeSet::new();
    while let Some(word) = called.pop().filter(|_| texts.len() <= SCRIPTS_MAX) {
        for script in find(&word).into_iter().filter(|file| seen.insert(file.clone())).filter_map(read) {
            // A wrapper hands over to the entrypoint of its base image.
            let others = words(&script).filter(|word| word.contains("entrypoint"));
            called.extend(after(&script, &["exec"]).chain(others).map(str::to_owned));
            texts.push(script);
        }
    }
    let text = texts.iter().find(|text| gives_up_root(text))?;
    Some(UserChange { names: after(text, &BEFORE_USER).map(str::to_owned).collect() })
}

fn gives_up_root(script: &str) -> bool {
    let has = |parts: &[&str]| parts.iter().any(|part| script.contains(part));
    // Earlier lines may be for other commands than the service's.
    let hand_over = |line: &str| Some(line.rsplit_once("exec ").or(line.split_once("set -- "))?.1.to_owned());
    let script = script.replace("su-exec", "gosu");
    let last = script.lines().rev().filter_map(hand_over).find(|command| words(command).ne(["$@"]));
    let runs_tool = last.is_some_and(|command| words(&command).any(|word| TOOLS.contains(&file_name(word))));
    (has(&ASKS_FOR_USER) && has(&CHANGES_USER)) || runs_tool
}

/// A script without its comments; `None` for other files.
fn read(file: PathBuf) -> Option<String> {
    file.metadata().ok().filter(|it| it.is_file() && it.len() <= SCRIPT_BYTES_MAX)?;
    let mut text = String::new();
    std::fs::File::open(file).ok()?.take(SCRIPT_BYTES_MAX).read_to_string(&mut text).ok()?;
    Some(text.split_inclusive('\n').filter(|line| !line.trim_start().starts_with('#')).collect())
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| c.is_whitespace() || "\"';&|=\\".contains(c)).filter(|word| !word.is_empty())
}

/// The words that follow one of these.
fn after<'t>(text: &'t str, firsts: &'t [&str]) -> impl Iterator<Item = &'t str> {
    let pairs = words(text).zip(words(text).skip(1));
    pairs.filter(|(first, _)| firsts.contains(&file_name(first))).map(|(_, second)| second)
}

fn file_name(word: &str) -> &str {
    word.rsplit('/').next().unwrap_or(word)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_of_user_is_found_through_wrappers() {
        let folder = tempfile::tempdir().unwrap();
        for (name, script) in [
            ("official", "[ $(id -u) != 0 ] || exec setpriv --reuid=db \"$0\""),
            ("wrapper", "prepare; exec official \"$@\""),
            ("always", "chown app .\nexec /sbin/su-exec app:app \"$@\""),
            ("mentions", "id -u\n  # exec gosu app\nexec mentions"),
            ("sail", "if [ $# -gt 0 ]; then\nexec gosu app \"$@\"\nelse\nexec supervisord\nfi"),
            ("step", "gosu app migrate; exec supervisord"),
        ] {
            std::fs::write(folder.path().join(name), script).unwrap();
        }
        for (command, user) in [
            ("official", Some("db")),
            ("sh -c 'true&&wrapper'", Some("db")),
            ("always", Some("app:app")),
            ("sh -c 'gosu app serve'", Some("app")),
            ("su app -c serve", None),
            ("mentions", None),
            ("sail", None),
            ("step", None),
        ] {
            let found = user_change(&[command.to_owned()], &|word| vec![folder.path().join(word)]);
            assert_eq!(found.map(|it| it.names.concat()).as_deref(), user, "{command}");
        }
    }
}
