//! Finds the list of runs that a page belongs to, and links to it.

use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};

use maud::{Markup, html};

/// The file name of the page.
pub const INDEX_FILE: &str = "index.html";
/// The usual folder of runs, in the working directory.
pub const RESULTS: &str = "results";
/// The page's mark is within its first bytes.
const HEAD_BYTES: u64 = 1_000;
/// The page lists runs down to this depth.
const DEPTH: usize = 4;
/// Marks the page as written by Ordeal.
pub const INDEX_MARK: &str = "<meta name=\"generator\" content=\"ordeal\">";

/// The nearest folder above this one that has the page, and how many levels higher it is.
pub fn index_above(dir: &Path) -> Option<(PathBuf, usize)> {
    let dir = dir.canonicalize().ok()?;
    let mut above = dir.ancestors().zip(0..).skip(1).take(DEPTH);
    above.find(|(folder, _)| has_index(folder)).map(|(folder, levels)| (folder.to_owned(), levels))
}

fn has_index(folder: &Path) -> bool {
    let page = folder.join(INDEX_FILE);
    let mut head = Vec::new();
    // Opening a pipe would block.
    page.symlink_metadata().is_ok_and(|file| file.is_file())
        && File::open(&page).and_then(|file| file.take(HEAD_BYTES).read_to_end(&mut head)).is_ok()
        && String::from_utf8_lossy(&head).contains(INDEX_MARK)
}

/// The link from a page in this folder to the list of runs; empty if there is none.
pub(crate) fn link(dir: &Path) -> Markup {
    html! { @if let Some(address) = address(dir) { nav { a href=(address) { "All runs" } } } }
}

/// The page above the folder, or else that of the working directory, which also lists the runs of `--out`.
fn address(dir: &Path) -> Option<String> {
    if let Some((_, levels)) = index_above(dir) {
        return Some(format!("{}{INDEX_FILE}", "../".repeat(levels)));
    }
    let dir = dir.canonicalize().ok()?;
    let levels = dir.strip_prefix(std::env::current_dir().ok()?).ok()?.components().count();
    has_index(Path::new(RESULTS)).then(|| format!("{}{RESULTS}/{INDEX_FILE}", "../".repeat(levels)))
}
