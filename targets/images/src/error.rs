//! Why an image cannot be used.

/// Why an image cannot be used. The message says what to do.
#[derive(Debug, thiserror::Error)]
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
pub(crate) fn at(path: &std::path::Path) -> impl FnOnce(std::io::Error) -> String + '_ {
    move |error| format!("{}: {error}", path.display())
}
