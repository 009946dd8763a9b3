//! SHA-256 digests.

use std::fmt;

use serde::Deserialize;
use sha2::{Digest as _, Sha256};

/// A digest. It is safe as the name of a file.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(try_from = "String")]
pub(crate) struct Digest(String);

impl Digest {
    pub(crate) fn of(bytes: &[u8]) -> Self {
        Digest::finish(Sha256::new_with_prefix(bytes))
    }

    pub(crate) fn finish(hasher: Sha256) -> Self {
        Digest(hasher.finalize().iter().map(|byte| format!("{byte:02x}")).collect())
    }

    /// Reads `sha256:HEX`.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        Digest::from_hex(text.strip_prefix("sha256:")?)
    }

    pub(crate) fn from_hex(hex: &str) -> Option<Self> {
        let is_hex = hex.len() == 64 && hex.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
        is_hex.then(|| Digest(hex.to_owned()))
    }

    pub(crate) fn hex(&self) -> &str {
        &self.0
    }

    /// Checks that `what` has this digest.
    pub(crate) fn verify(&self, what: &str, found: &Digest) -> Result<(), String> {
        match self == found {
            true => Ok(()),
            false => Err(format!(
                "{what} has the digest {found}, not {self}. It is damaged or was changed: get the image again"
            )),
        }
    }
}

impl TryFrom<String> for Digest {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        Digest::parse(&text).ok_or_else(|| format!("`{text:.80}` is not a SHA-256 digest"))
    }
}

impl fmt::Display for Digest {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(to, "sha256:{}", self.0)
    }
}

/// The digest of some bytes, as `sha256:…`.
pub fn digest_of(bytes: &[u8]) -> String {
    Digest::of(bytes).to_string()
}
