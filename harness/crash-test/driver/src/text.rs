//! The results in words, for the terminal and for the report.

pub(crate) mod call;
pub(crate) mod cause;
mod findings;
pub(crate) mod obstacle;
pub(crate) mod phrases;
pub(crate) mod rules;
mod summary;
