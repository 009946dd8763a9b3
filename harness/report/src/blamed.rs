//! The operations that an anomaly blames, and those that prove it.

use ordeal_core::Anomaly;
use serde_json::Value;

/// The operation whose result is wrong, by its index. Verdicts of earlier versions only name the one that fits into no
/// order.
pub(crate) fn blamed(anomaly: &Anomaly) -> Option<u64> {
    anomaly.blamed().or_else(|| anomaly.details["cannot_be_placed"]["invoked"].as_u64())
}

/// Whether this operation is among those that prove or explain the violation. If the anomaly does not list these, every
/// operation counts.
pub(crate) fn is_proof(anomaly: &Anomaly, index: Option<u64>) -> bool {
    if let Some(proof) = anomaly.details["example"].as_array() {
        return proof.iter().any(|invoked| invoked.as_u64() == index);
    }
    // Verdicts of earlier versions.
    let core: Vec<&Value> = anomaly.details["core"]["operations"].as_array().into_iter().flatten().collect();
    let changed = anomaly.details["legal_with"].as_array().into_iter().flatten();
    let changed = changed.chain(anomaly.details.get("failed_write"));
    let changed = changed.chain(anomaly.details["origins"].as_array().into_iter().flatten());
    core.is_empty() || core.into_iter().chain(changed).any(|op| op["invoked"].as_u64() == index)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::testing::anomaly;

    #[test]
    fn the_blamed_operation_comes_from_the_details() {
        let stored = anomaly("", &[0, 2, 4], json!({ "cannot_be_placed": { "invoked": 2 } }));
        assert_eq!(blamed(&stored), Some(2));
        assert_eq!(blamed(&stored.blaming(4)), Some(4));
        assert_eq!(blamed(&anomaly("n1 answered `read` at 0.004 s.", &[0], Value::Null)), None);
    }
}
