//! The checkers of `inventory`.

mod availability;
mod conflicts;
mod constants;
mod levels;
mod sessions;
mod updates;

pub(super) use availability::Availability;
pub(super) use conflicts::Conflicts;
pub(super) use constants::constants;
pub(super) use levels::Levels;
pub(super) use sessions::Sessions;

#[cfg(test)]
mod tests;
