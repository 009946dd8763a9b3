//! The drivers of the commands that have no folder of their own. Only the CLI uses this crate. It may change in any
//! release.

#![expect(missing_docs, reason = "fields and variants whose names say all have no comment")]

pub mod audit;
pub mod check;
pub mod compare;
pub mod kinds;
pub mod recent;
pub mod rehearsal;
pub mod repeat;
pub mod store;
pub mod tryout;
