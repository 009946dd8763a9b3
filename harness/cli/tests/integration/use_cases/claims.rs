//! Tests `claims` on services other than the reference nodes.
