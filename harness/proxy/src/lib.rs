//! Carries connections from outside the sandbox to the nodes, and lets a [`relay::Handler`] see their HTTP requests.

#![expect(missing_docs, reason = "fields and variants whose names say all have no comment")]

pub mod relay;
