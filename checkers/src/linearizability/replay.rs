//! Replays an order call by call, to verify it independently of the search that found it.

use ordeal_core::{Model, Timed};

/// Replays an order from the state `first`.
///
/// # Errors
///
/// Describes why it is not a valid linearization.
pub(super) fn replay<M: Model>(
    model: &M,
    first: M::State,
    calls: &[Timed<M::Call>],
    order: &[u32],
) -> Result<(), String> {
    let mut placed = vec![false; calls.len()];
    // Only a nondeterministic model can be in other states too.
    let mut state = first;
    let mut others: Vec<M::State> = Vec::new();
    let mut latest_start = 0;
    for &at in order {
        let call = calls.get(at as usize).ok_or_else(|| format!("there is no call {at}"))?;
        if std::mem::replace(&mut placed[at as usize], true) {
            return Err(format!("call {at} is placed twice"));
        }
        if call.end < latest_start {
            return Err(format!("call {at} ended before one that is placed before it began"));
        }
        latest_start = latest_start.max(call.start);
        let mut one = None;
        let mut more = Vec::new();
        for before in std::iter::once(&state).chain(&others) {
            for next in model.step(before, &call.call) {
                match &one {
                    None => one = Some(next),
                    Some(known) if *known == next || more.contains(&next) => {}
                    Some(_) => more.push(next),
                }
            }
        }
        let Some(one) = one else {
            return Err(format!(
                "call {at}, {}, is impossible at its place in the order",
                model.describe(&call.call)
            ));
        };
        (state, others) = (one, more);
    }
    match (0..calls.len()).find(|&i| !placed[i] && !calls[i].is_open()) {
        Some(left) => Err(format!("call {left} is not placed")),
        None => Ok(()),
    }
}
