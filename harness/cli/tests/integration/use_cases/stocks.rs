//! Tests `stocks` on services other than the reference nodes.
