//! Recognises a `--model` that is a program of the user.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use ordeal_workloads::Program;

use crate::args::CheckArgs;
use crate::exit::usage;

/// The program, with the arguments that follow its path; `None` if `--model` is missing or a name.
pub(super) fn of(args: &CheckArgs) -> anyhow::Result<Option<Program>> {
    let Some(text) = args.model.as_deref().filter(|text| ordeal_checkers::judge_named(text).is_none()) else {
        return Ok(None);
    };
    let mut words = text.split_whitespace();
    let (path, words) = match Path::new(text).is_file() {
        true => (text, Vec::new()),
        false => (words.next().unwrap_or_default(), words.map(str::to_owned).collect()),
    };
    match Path::new(path).metadata() {
        Ok(file) if file.is_file() && file.permissions().mode() & 0o111 != 0 => {
            Ok(Some(Program::new(std::path::absolute(path)?, words, std::env::current_dir()?)))
        }
        Ok(file) if file.is_file() => {
            usage(format!("--model: {path} is not executable: run `chmod +x {path}`"))
        }
        _ if path.contains(['/', '.']) => usage(format!("--model: there is no program {path}")),
        _ => Ok(None),
    }
}
