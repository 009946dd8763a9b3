//! Container images without a daemon: gets them, verifies them, and unpacks them into a cache.
//!
//! ```text
//! reference ─► store (a layout, an archive, or what a tool has fetched) ─► layers ─► root in the cache ─► Image
//! ```
//!
//! An image is known by the digest of its configuration, which Docker calls its ID. That covers the contents of all
//! layers, however they are compressed. Source: the OCI image specification 1.1.

mod cache;
mod digest;
mod image;
mod layer;
mod listing;
mod progress;
mod reference;
mod root;
mod store;
#[cfg(test)]
mod tests;
mod tools;
mod unpack;
mod user;

pub use cache::{Cache, Cached, Download};
pub use digest::digest_of;
pub use image::{Image, signal_name};
pub use progress::report_progress_to;
pub use reference::absolute;
pub use tools::installed_tools;

/// The most bytes of an image's layers, uncompressed.
const BYTES_MAX: u64 = 32 << 30;
/// The most entries of all its layers.
const ENTRIES_MAX: u64 = 2_000_000;

/// Why an image cannot be used. The message says what to do.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ImageError {
    /// It cannot be found, read or unpacked.
    #[error("the image {reference}: {why}")]
    Refused {
        /// How it was named.
        reference: String,
        /// What is wrong.
        why: String,
    },
    /// The cache cannot be used.
    #[error("the cache of images: {0}")]
    Cache(String),
}

/// Adds a path to an error of the file system.
fn at(path: &std::path::Path) -> impl FnOnce(std::io::Error) -> String + '_ {
    move |error| format!("{}: {error}", path.display())
}
