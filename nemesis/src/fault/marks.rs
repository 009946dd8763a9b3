//! What the [`Marks`] of a step say about its nodes.

use ordeal_core::{Marks, Rng};

use crate::fault::args::ArgsError;
use crate::fault::kinds::{Feature, Spec};
use crate::fault::selection;

/// Picks are drawn below this number, which any number of primaries up to six divides.
const PICKS: u64 = 60;

/// Checks that the marks of a planned step fit its fault, and that their nodes exist.
pub(crate) fn check(marks: &Marks, spec: &Spec, nodes: usize) -> Result<(), ArgsError> {
    let refuse = |why: &str| Err(ArgsError::Refused(why.to_owned()));
    if marks.adaptive.or(marks.optional).is_some() && !spec.is(Feature::Adaptive) {
        return refuse("this fault cannot be `adaptive` or `optional`");
    }
    if marks.primaries.is_some() {
        return refuse("each run finds the `primaries` itself; leave them out");
    }
    if marks.minority.iter().any(|limit| limit.most == 0) {
        return refuse("`most` must be at least 1");
    }
    if let Some(first_use) = &marks.first_use {
        selection::checked(&[first_use.node], nodes)?;
        selection::checked(&first_use.to, nodes)?;
    }
    for list in [&marks.crowded, &marks.leader_among].into_iter().filter(|list| !list.is_empty()) {
        selection::checked(list, nodes)?;
    }
    let mut lists = marks.among.iter().chain(marks.minority.iter().map(|limit| &limit.nodes));
    Ok(lists.try_for_each(|list| selection::checked(list, nodes).map(drop))?)
}

/// Draws which of several primaries a fault hits.
pub(crate) fn draw_pick(rng: &mut Rng) -> usize {
    rng.below(PICKS) as usize
}

/// Those of these primaries that a step is for.
pub(crate) fn choose(marks: &Marks, mut primaries: Vec<usize>) -> Vec<usize> {
    primaries.retain(|node| marks.among.as_ref().is_none_or(|among| among.contains(node)));
    match marks.pick {
        Some(pick) if !primaries.is_empty() => vec![primaries[pick % primaries.len()]],
        _ => primaries,
    }
}

#[cfg(test)]
mod tests {
    use ordeal_core::FaultStep;
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn primaries_are_narrowed_to_a_role_and_to_one() {
        let chosen = |args: Value| choose(&Marks::of(&args), vec![0, 2, 4]);
        assert_eq!(chosen(json!({ "nodes": "primary" })), [0, 2, 4]);
        assert_eq!(chosen(json!({ "pick": 4 })), [2]);
        assert_eq!(chosen(json!({ "among": [2, 3, 4] })), [2, 4]);
        assert_eq!(chosen(json!({ "among": [2, 3, 4], "pick": 3 })), [4]);
        assert!(chosen(json!({ "among": [1], "pick": 3 })).is_empty());
    }

    #[test]
    fn edited_marks_are_checked() {
        let limit = |node: usize, most: usize| json!({ "minority": [{ "nodes": [node], "most": most }] });
        let kill = crate::registry::find("kill").unwrap();
        let check = |args: Value| {
            check(&FaultStep::marked("kill", args, 0, 1).map_err(|e| e.to_string())?.marks, kill, 3)
        };
        assert!(check(json!({ "adaptive": true })).is_err() && check(json!({ "primaries": [0] })).is_err());
        assert_eq!(check(limit(2, 1)), Ok(()));
        for wrong in [json!({ "pick": "any" }), json!({ "among": [] }), limit(3, 1), limit(2, 0)] {
            assert!(check(wrong.clone()).is_err(), "{wrong}");
        }
    }
}
