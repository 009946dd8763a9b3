//! Faults of disks. Each has a file in `faults`, and works through the nodes' FUSE file system in `file_system`.

pub(crate) mod faults;
pub(crate) mod file_system;

pub use self::file_system::{
    Attributes, CallClass, CallFailure, CallFault, CallKind, CallPoint, Change, Changes, ClassFilter,
    ClassScope, Classifier, EntryEdit, FileCall, FileId, Files, Hit, Losses, MountedFolder, Names, NewClass,
    Observers, POINTS_MAX, Part, Point, Probe, Recorded, Recorder, Recording, RecordingError, Replay, Verb,
    WantedClass, abridged, cut_power, masked, observe, set_model, sync_set_up,
};
