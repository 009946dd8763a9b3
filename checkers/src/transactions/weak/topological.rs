//! Sorts transactions by their constraints without building a graph, which only the description of a cycle needs.

use super::super::versions::{NONE, Rows};
use super::edges::{Case, Derived};

#[derive(Clone, Copy)]
enum Visit {
    New,
    OnPath,
    Done,
}

/// An order of all transactions that respects sessions, reads-from and these constraints; `None` if there is none.
pub(super) fn order(case: &Case<'_>, derived: &[Derived]) -> Option<Vec<u32>> {
    if derived.iter().any(|edge| edge.to == NONE) {
        return None;
    }
    let txns = case.raw.txns.len();
    let earlier = Rows::grouped(txns, derived.iter().map(|edge| (edge.to, edge.from)));
    let mut visits = vec![Visit::New; txns];
    let mut order = Vec::with_capacity(txns);
    let mut stack = Vec::new();
    for root in 0..txns as u32 {
        stack.push(root);
        while let Some(txn) = stack.pop() {
            match visits[txn as usize] {
                Visit::New => {
                    visits[txn as usize] = Visit::OnPath;
                    stack.push(txn);
                    let mut has_cycle = false;
                    let mut follow = |cause: u32| match visits[cause as usize] {
                        Visit::New => stack.push(cause),
                        // As in a graph, an edge from a transaction to itself is no cycle.
                        Visit::OnPath => has_cycle |= cause != txn,
                        Visit::Done => {}
                    };
                    case.causes(txn, &mut follow);
                    earlier.of(txn).iter().copied().for_each(follow);
                    if has_cycle {
                        return None;
                    }
                }
                Visit::OnPath => {
                    visits[txn as usize] = Visit::Done;
                    order.push(txn);
                }
                Visit::Done => {}
            }
        }
    }
    Some(order)
}
