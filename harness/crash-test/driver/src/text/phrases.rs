//! Small pieces of English that the other texts share.

use crate::protocol::recording::Paths;

/// The most items that a long list names.
const NAMED_MAX: usize = 3;

/// Joins items with commas and "and". A long list ends with the number of the others.
pub(crate) fn listed(items: impl IntoIterator<Item = String>) -> String {
    let mut items = Vec::from_iter(items);
    if items.len() > NAMED_MAX + 1 {
        let more = items.split_off(NAMED_MAX).len();
        items.push(format!("{more} more"));
    }
    ordeal_core::text::joined(&items)
}

/// Lists the files among these paths, or the directories if there are no files.
pub(crate) fn listed_paths(paths: &Paths) -> String {
    let (directories, files): (Vec<_>, Vec<_>) = paths.iter().partition(|path| path.ends_with('/'));
    let named = if files.is_empty() { directories } else { files };
    listed(named.into_iter().map(|path| format!("`{path}`")))
}

/// Words to follow a call, if its process is known.
pub(super) fn by_process(name: Option<&str>) -> String {
    name.map(|name| format!(" by `{name}`")).unwrap_or_default()
}

pub(crate) fn capitalised(sentence: &str) -> String {
    let mut sentence = sentence.to_owned();
    if let Some(first) = sentence.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    sentence
}
