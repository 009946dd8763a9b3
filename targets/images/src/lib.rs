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
mod error;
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
pub use error::ImageError;
pub use image::{Image, signal_name};
pub use progress::report_progress_to;
pub use reference::absolute;
pub use tools::installed_tools;
