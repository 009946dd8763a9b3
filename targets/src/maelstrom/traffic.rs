//! The record of a node's messages, in its folder of the run, where the judge reads it.
//!
//! ```text
//! name n0
//! messages 1520
//! dropped a message to "n7", which …
//! ```
//!
//! `messages` counts those to nodes, and those to and from services. The file is rewritten in place after each one,
//! because the node can be killed at any time. It never gets shorter.

use std::fs::{File, Permissions};
use std::os::unix::fs::{FileExt, PermissionsExt};
use std::path::Path;

const FILE: &str = "maelstrom.txt";

/// Creates the record in a node's folder, in which a node of another user cannot create files.
pub(crate) fn prepare(home: &Path, other_user: bool) -> std::io::Result<()> {
    std::fs::create_dir_all(home)?;
    let file = File::options().append(true).create(true).open(home.join(FILE))?;
    if other_user { file.set_permissions(Permissions::from_mode(0o666)) } else { Ok(()) }
}

/// The record of the node in whose folder this process runs.
pub(super) struct Traffic {
    /// `None` outside a run.
    file: Option<File>,
    name: String,
    messages: u64,
    /// The first message with an unknown destination.
    dropped: Option<String>,
}

impl Traffic {
    /// Continues the record of the node's earlier starts.
    pub(super) fn open(name: &str) -> Self {
        let before = std::fs::read_to_string(FILE).unwrap_or_default();
        let field = |name: &str| before.lines().find_map(|line| line.strip_prefix(name));
        let traffic = Traffic {
            file: File::options().write(true).open(FILE).ok(),
            name: name.to_owned(),
            messages: field("messages ").and_then(|count| count.parse().ok()).unwrap_or(0),
            dropped: field("dropped ").map(str::to_owned),
        };
        traffic.save();
        traffic
    }

    pub(super) fn count(&mut self, messages: u64) {
        self.messages += messages;
        self.save();
    }

    pub(super) fn note_dropped(&mut self, what: String) {
        self.dropped.get_or_insert(what);
        self.save();
    }

    fn save(&self) {
        let Some(file) = &self.file else { return };
        let dropped = self.dropped.as_ref().map(|what| format!("dropped {what}\n")).unwrap_or_default();
        let text = format!("name {}\nmessages {}\n{dropped}", self.name, self.messages);
        // A failure must not end the node; the next message saves everything again.
        let _ = file.write_all_at(text.as_bytes(), 0);
    }
}
