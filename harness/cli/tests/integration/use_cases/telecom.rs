//! Tests `telecom` on services other than the reference nodes.
