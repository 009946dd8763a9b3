//! The checkers of `inventory`.

mod availability;
mod conflicts;
mod constants;
mod levels;
mod sessions;
mod updates;

pub(super) use availability::AVAILABILITY;
pub(super) use conflicts::CONFLICTS;
pub(super) use constants::constants;
pub(super) use levels::LEVELS;
pub(super) use sessions::SESSIONS;

#[cfg(test)]
mod tests;
