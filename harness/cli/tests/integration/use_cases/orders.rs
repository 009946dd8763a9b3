//! Tests `orders` on services other than the reference nodes.
