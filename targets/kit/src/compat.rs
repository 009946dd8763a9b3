//! Names of earlier releases.

use crate::ArgsError;

#[expect(non_snake_case, reason = "these were variants")]
impl ArgsError {
    /// Two peers share a name or an address.
    #[deprecated(note = "use `DuplicatePeer`")]
    pub fn Twice(peer: String) -> Self {
        ArgsError::DuplicatePeer(peer)
    }

    /// The node is not one of the peers.
    #[deprecated(note = "use `UnknownId`")]
    pub fn Stranger(id: String) -> Self {
        ArgsError::UnknownId(id)
    }
}
