//! Client programs that gave more answers than they got requests.
//!
//! Answers are matched with operations by their order, and a surplus one may be noticed only some operations later. So
//! the history may have answers at the wrong operations.

use ordeal_core::{Finding, Plan, Verdict, names};
use ordeal_runner::RunDir;

use crate::records::record;

/// The finding.
pub(crate) const NAME: &str = "client-protocol";
/// The file in a node's folder that quotes such an answer.
const FILE: &str = "surplus-answer.txt";

/// The finding about such a client, if there was one.
pub(crate) fn find(dir: &RunDir, plan: &Plan) -> Option<Finding> {
    (0..plan.all_nodes()).map(names::node).find_map(|node| {
        let answer = record(dir, &node, FILE)?;
        let why = format!(
            "a client of {node} printed more answers than it got requests ({answer}), so answers may be attributed to \
             the wrong operations; print exactly one line for each"
        );
        Some(Finding::new(NAME, Verdict::Unknown, why))
    })
}
