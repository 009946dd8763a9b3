//! Container images without a daemon: gets them, verifies them, and unpacks them into a cache.
//!
//! ```text
//! reference ─► store (a layout, an archive, or what a tool has fetched) ─► layers ─► root in the cache ─► Image
//! ```
//!
//! An image is known by the digest of its configuration, which Docker calls its ID. That covers the contents of all
//! layers, however they are compressed. Source: the OCI image specification 1.1.

mod build;
mod cache;
mod digest;
mod engine;
mod error;
mod evict;
mod image;
mod layer;
mod listing;
mod named;
mod progress;
mod recipe;
mod reference;
mod root;
mod sources;
mod storage;
mod store;
mod stored;
#[cfg(test)]
mod tests;
mod time;
mod tools;
mod unpack;
mod user;

pub use cache::{Cache, Cached, Download, build, check_engines, evict_unused};
pub use digest::digest_of;
pub use error::ImageError;
pub use image::{Image, is_for_root, signal_name};
pub use progress::{report_progress_to, report_warnings_to};
pub use reference::absolute;
pub use tools::installed_tools;
