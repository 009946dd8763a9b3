//! Integration tests of the simulator. They form one program, so that they are linked once.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on may panic")]

mod certain;
mod suite;
