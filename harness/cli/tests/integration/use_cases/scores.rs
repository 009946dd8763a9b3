//! Tests `scores` on services other than the reference nodes.
