//! The options that enlarge the data. Some work only happens with enough of it, such as a vacuum that shortens a file.

use serde::{Deserialize, Serialize};

use crate::explore::system::Space;

/// An option of the target with a large value.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(in crate::explore) struct LargeData {
    pub(in crate::explore) option: String,
    pub(in crate::explore) value: String,
}

/// The largest number or size of each option that is not a threshold. Such an option has none below its default.
pub(super) fn all(space: &Space) -> Vec<LargeData> {
    let mut all = Vec::new();
    for (option, values) in space.options.iter().filter(|(name, _)| !space.thresholds.contains_key(*name)) {
        if let Some((_, value)) = values.iter().filter_map(|value| Some((size(value)?, value))).max() {
            all.push(LargeData { option: option.clone(), value: value.clone() });
        }
    }
    all
}

/// The value of a plain number, or the bytes of a size.
fn size(value: &str) -> Option<u64> {
    let is_whole = value.trim_end_matches(char::is_alphabetic).parse::<u64>().is_ok();
    let is_minutes = value.ends_with('m');
    if is_whole && !is_minutes {
        parse_size::Config::new().with_binary().parse_size(value).ok()
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_numbers_and_sizes_enlarge_the_data() {
        for (values, expected) in [
            (&["10", "9"][..], Some("10")),
            (&["2M", "4096kB"], Some("4096kB")),
            (&["5m", "30s", "always"], None),
        ] {
            let values = Vec::from_iter(values.iter().map(|value| (*value).to_owned()));
            let mut space = Space { options: [("a".to_owned(), values)].into(), ..Space::default() };
            assert_eq!(all(&space).pop().map(|it| it.value).as_deref(), expected);
            space.thresholds.insert("a".to_owned(), "9".to_owned());
            assert!(all(&space).is_empty());
        }
    }
}
