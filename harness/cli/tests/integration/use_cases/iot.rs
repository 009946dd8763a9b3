//! Tests `iot` on services other than the reference nodes.
