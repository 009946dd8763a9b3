//! The name of this release.

/// The version of the program and its packages. The libraries have their own, which only changes if their API breaks.
pub const RELEASE: &str = "0.6.0";
