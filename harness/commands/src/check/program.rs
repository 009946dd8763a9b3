//! Recognises a `--model` that is a program of the user.

use std::path::Path;

use ordeal_engine::error::{Result, usage};
use ordeal_workloads::Program;

use super::request::CheckRequest;

/// The program, with the arguments that follow its path; `None` if `--model` is missing or a name.
pub(super) fn of(request: &CheckRequest) -> Result<Option<Program>> {
    let Some(text) = request.model.as_deref().filter(|text| ordeal_checkers::judge_named(text).is_none())
    else {
        return Ok(None);
    };
    let mut words = text.split_whitespace();
    let (path, words) = if Path::new(text).is_file() {
        (text, Vec::new())
    } else {
        (words.next().unwrap_or_default(), words.map(str::to_owned).collect())
    };
    match Path::new(path) {
        file if ordeal_os::program::is_executable(file) => {
            Ok(Some(Program::new(std::path::absolute(path)?, words, std::env::current_dir()?)))
        }
        file if file.is_file() => usage(format!("--model: {path} is not executable: run `chmod +x {path}`")),
        _ if path.contains(['/', '.']) => usage(format!("--model: there is no program {path}")),
        _ => Ok(None),
    }
}
