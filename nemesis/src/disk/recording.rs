//! Records the calls on disks, and builds the files that a crash after any of them may leave.

mod encoding;
mod files;
mod folder;
mod recorded;
mod recorder;
mod replay;

pub use files::{Attributes, Files};
pub(super) use folder::attributes_at;
pub use recorded::{Recorded, Recording};
pub(super) use recorder::Track;
pub use recorder::{Recorder, RecordingError};
pub use replay::Replay;
