//! How rules and traps select calls: by their kind, and by a pattern for the paths of files.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

/// A kind of call, as programs make it. Creating anything but a directory is [`Call::Create`], including links;
/// fallocate is a write, and removing a directory is an unlink.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Call {
    Open,
    Create,
    Read,
    Write,
    Fsync,
    Rename,
    Unlink,
    Truncate,
    Mkdir,
}

/// Whether any of the names matches the pattern, if there is one.
pub(super) fn is_about(pattern: Option<&str>, names: &[PathBuf]) -> bool {
    let Some(pattern) = pattern else { return true };
    names.iter().any(|name: &PathBuf| matches(pattern.as_bytes(), bytes(name)))
}

fn bytes(name: &Path) -> &[u8] {
    name.as_os_str().as_encoded_bytes()
}

/// Matches a path against a pattern in which `*` stands for any bytes, including slashes, and `?` for one.
pub(crate) fn matches(pattern: &[u8], name: &[u8]) -> bool {
    let (mut p, mut n) = (0, 0);
    // The position of the last star, and where its match in the name ends so far.
    let mut star: Option<(usize, usize)> = None;
    while n < name.len() {
        match pattern.get(p) {
            Some(b'*') => {
                star = Some((p, n));
                p += 1;
            }
            Some(&byte) if byte == b'?' || byte == name[n] => {
                p += 1;
                n += 1;
            }
            _ => match star {
                Some((at, end)) => {
                    star = Some((at, end + 1));
                    p = at + 1;
                    n = end + 1;
                }
                None => return false,
            },
        }
    }
    pattern[p..].iter().all(|byte| *byte == b'*')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_match_whole_names() {
        for (pattern, name, expected) in [
            ("*", "", true),
            ("*.wal", "a.wal", true),
            ("*.wal", "member/wal/0.wal", true),
            ("*.wal", "a.wal.tmp", false),
            ("wal/*", "wal/0", true),
            ("wal/*", "old/wal/0", false),
            ("?.db", "a.db", true),
            ("?.db", ".db", false),
            ("a*b*c", "axxbxbxc", true),
            ("a*b*c", "axxbxbx", false),
            ("", "a", false),
            ("data", "data", true),
        ] {
            assert_eq!(matches(pattern.as_bytes(), name.as_bytes()), expected, "{pattern} {name}");
        }
    }
}
