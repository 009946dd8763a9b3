//! The checkers of `stocks`.

mod audit;
mod constants;
mod takeover;
mod tokens;

use ordeal_core::{Checker, Event, EventKind};

pub(super) use audit::audit_checker;
pub(super) use constants::constants;
pub(super) use takeover::Takeover;
pub(super) use tokens::FENCING_TOKENS;

use crate::adapter::Adapter;

/// Hides the tokens from a checker of registers, and leaves the prices.
pub(super) fn prices<C: Checker>(checker: C) -> Adapter<C> {
    Adapter { checker, adapt: without_token }
}

/// Reduces the `[token, price]` of updates and strong reads to the price.
fn without_token(event: &Event) -> Event {
    let mut event = event.clone();
    let paired = event.f == "update" || (event.f == "read" && event.kind == EventKind::Ok);
    if paired && let Some(price) = event.value.get_mut(1) {
        event.value = price.take();
    }
    event
}

#[cfg(test)]
mod tests;
