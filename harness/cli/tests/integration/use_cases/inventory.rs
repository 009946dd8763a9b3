//! Tests `inventory` on services other than the reference nodes.
