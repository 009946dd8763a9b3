//! Puts the table of an audit into a file, between two marks.

use std::fs;
use std::path::Path;

use anyhow::Context;
use ordeal_engine::Error;

use crate::exit::usage;

/// These lines enclose the table in a file.
const BEGIN: &str = "<!-- audit: begin -->";
const END: &str = "<!-- audit: end -->";

/// Refuses a file without the marks before anything is run.
pub(super) fn is_in(file: &Path) -> anyhow::Result<()> {
    with_table(file, "").map(drop)
}

/// Puts the table between the marks of a file.
pub(super) fn put(file: &Path, table: &str) -> anyhow::Result<()> {
    fs::write(file, with_table(file, table)?).with_context(|| file.display().to_string())
}

fn with_table(file: &Path, table: &str) -> anyhow::Result<String> {
    let text =
        fs::read_to_string(file).map_err(|e| Error::Usage(format!("--table: {}: {e}", file.display())))?;
    match replaced(&text, table) {
        Some(text) => Ok(text),
        None => usage(format!("--table: {} has no lines `{BEGIN}` and `{END}`", file.display())),
    }
}

fn replaced(text: &str, table: &str) -> Option<String> {
    let (before, rest) = text.split_once(BEGIN)?;
    let (_, after) = rest.split_once(END)?;
    Some(format!("{before}{BEGIN}\n\n{table}\n{END}{after}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_previous_table_is_replaced() {
        let text = format!("above\n{BEGIN}\nold\n{END}\nbelow\n");
        let new = replaced(&text, "| new |\n").unwrap_or_default();
        assert_eq!(new, format!("above\n{BEGIN}\n\n| new |\n\n{END}\nbelow\n"));
        assert_eq!(replaced(&new, "| new |\n"), Some(new.clone()));
        assert_eq!(replaced("no marks", "x"), None);
    }
}
