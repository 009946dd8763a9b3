//! Tests `accounts` on services other than the reference nodes.
