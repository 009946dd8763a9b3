//! Tests `trades` on services other than the reference nodes.
