//! Quotes text for a shell and for Markdown.

use std::path::Path;

use ordeal_report::{plain, shell_word};

/// A path as an argument of a command that the user may copy.
pub fn argument(path: impl AsRef<Path>) -> String {
    shell_word(&path.as_ref().to_string_lossy())
}

/// A Markdown code block that the text cannot end.
pub fn code_block(text: &str) -> String {
    format!("```text\n{}\n```\n", plain(text.trim_end()).replace("```", "'''"))
}
