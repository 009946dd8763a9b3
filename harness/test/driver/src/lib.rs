//! The driver of `ordeal test`: runs stacks and their suite, as [`ordeal_test_decisions`] says.

#![expect(missing_docs, reason = "fields and variants whose names say all have no comment")]

mod injector;
mod observer;
mod reply;
mod stack;
pub mod stacks;
