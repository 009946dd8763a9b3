//! Tests `patients` on services other than the reference nodes.
