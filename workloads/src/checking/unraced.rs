//! Names the pairs of writes that the load was to [race](crate::load::races), but that never overlapped.
//!
//! Two requests have raced if both were in progress on one key, both were answered, and at least one succeeded.

use std::collections::{HashMap, HashSet};

use ordeal_core::{
    Checker, EarlyAnomaly, EventKind, Finding, Intake, Key, Operation, Plan, Remark, Verdict, Workload,
};

use crate::checking::attempts::REQUEST_ID;
use crate::load::races::pairs_of;

pub(crate) const NAME: &str = "races";
/// The most pairs that a verdict names.
const NAMED_MAX: usize = 5;

/// The checker for these pairs of functions. It finds no violation.
pub(crate) struct Unraced {
    pairs: Vec<[String; 2]>,
    /// Whether a pair only counts if both have written the same key, because they may be for different things.
    needs_common_key: bool,
}

impl Unraced {
    pub(crate) fn new(pairs: Vec<[String; 2]>) -> Self {
        Unraced { pairs, needs_common_key: false }
    }
}

/// The checker of a workload whose drawn writes race, if it is one.
pub fn of_drawn_writes(workload: &dyn Workload, plan: &Plan) -> Option<Box<dyn Checker>> {
    let properties = workload.properties(plan);
    let mut writes = workload.functions();
    writes.retain(|f| workload.mutates(f));
    let mut pairs = pairs_of(&writes);
    // Only one client at a time can release a lock, for example.
    pairs.retain(|[a, b]| a != b || !properties.never_resent.contains(a));
    if !properties.races_drawn_writes || pairs.is_empty() || plan.concurrency < 2 {
        return None;
    }
    let pairs = pairs.into_iter().map(|pair| pair.map(str::to_owned)).collect();
    Some(Box::new(Unraced { pairs, needs_common_key: true }))
}

struct Write<'c> {
    f: &'c str,
    call: u64,
    ret: u64,
    is_ok: bool,
    request_id: Option<String>,
}

impl Write<'_> {
    /// Whether it has raced with a write that began while it was in progress.
    fn has_raced(&self, later: &Write<'_>) -> bool {
        (self.is_ok || later.is_ok) && !self.is_same_request(later)
    }

    fn is_same_request(&self, other: &Write<'_>) -> bool {
        self.request_id.is_some() && self.request_id == other.request_id
    }
}

struct Observed<'c> {
    checker: &'c Unraced,
    functions: HashSet<&'c str>,
    writes: HashMap<Option<Key>, Vec<Write<'c>>>,
}

impl Checker for Unraced {
    fn name(&self) -> String {
        NAME.to_owned()
    }

    fn intake(&self) -> Option<Box<dyn Intake + '_>> {
        let functions = self.pairs.iter().flatten().map(String::as_str).collect();
        Some(Box::new(Observed { checker: self, functions, writes: HashMap::new() }))
    }
}

impl Intake for Observed<'_> {
    fn take(&mut self, op: &Operation<'_>) {
        if let Some(&f) = self.functions.get(op.f())
            && matches!(op.kind(), EventKind::Ok | EventKind::Fail)
        {
            let request_id = op.input()[REQUEST_ID].as_str().map(str::to_owned);
            let write =
                Write { f, call: op.call, ret: op.ret, is_ok: op.kind() == EventKind::Ok, request_id };
            self.writes.entry(op.key().cloned()).or_default().push(write);
        }
    }

    fn catch_up(&mut self, _running: &[Operation<'_>]) -> Option<Vec<EarlyAnomaly>> {
        Some(Vec::new())
    }

    fn finish(self: Box<Self>) -> Finding {
        let mut raced = HashSet::new();
        let mut on_common_key = HashSet::new();
        for mut writes in self.writes.into_values() {
            writes.sort_unstable_by_key(|write| write.call);
            let mut firsts: HashMap<&str, &Write<'_>> = HashMap::new();
            for (at, write) in writes.iter().enumerate() {
                let others = firsts.values().filter(|first| !first.is_same_request(write));
                on_common_key.extend(others.map(|first| [first.f, write.f]));
                firsts.entry(write.f).or_insert(write);
                let overlapping = writes[at + 1..].iter().take_while(|later| later.call < write.ret);
                raced.extend(
                    overlapping.filter(|later| write.has_raced(later)).map(|later| [write.f, later.f]),
                );
            }
        }
        let has = |pairs: &HashSet<[&str; 2]>, [a, b]: &[String; 2]| {
            pairs.contains(&[a.as_str(), b]) || pairs.contains(&[b.as_str(), a])
        };
        let mut pairs = Vec::from_iter(&self.checker.pairs);
        pairs.retain(|pair| !self.checker.needs_common_key || has(&on_common_key, pair));
        let unraced = pairs.iter().filter(|pair| !has(&raced, pair));
        let mut names = Vec::from_iter(unraced.map(|[a, b]| format!("`{a}` with `{b}`")));
        let all = pairs.len();
        let finding = Finding::new(
            NAME,
            Verdict::Valid,
            format!("{} of {all} pairs of writes raced", all - names.len()),
        );
        if names.is_empty() {
            return finding;
        }
        if names.len() > NAMED_MAX {
            let more = names.split_off(NAMED_MAX).len();
            names.push(format!("{more} more"));
        }
        finding.with_remarks(
            Remark::LeftOut,
            [format!("races of {} (run longer, or with more clients)", names.join(", "))],
        )
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::checking::by_hand::{Line, history};

    #[test]
    fn only_answered_requests_that_overlap_on_a_key_have_raced() {
        let write = |from_ms, f, id| Line::new(from_ms, f, json!({ REQUEST_ID: id }), Value::Null).on("k");
        let checker = Unraced::new(vec![["pay".into(), "pay".into()], ["pay".into(), "cancel".into()]]);
        let both = "`pay` with `pay`, `pay` with `cancel`";
        for (other, unraced) in [
            (write(8, "cancel", "r2"), "`pay` with `pay`"),
            (write(12, "pay", "r2").refused(409), "`pay` with `cancel`"),
            (write(12, "pay", "r1"), both),
            (write(12, "pay", "r2").on("other"), both),
            (write(12, "pay", "r2").ended("info"), both),
            (write(20, "pay", "r2"), both),
        ] {
            let finding = checker.check(&history(&[write(10, "pay", "r1"), other], Vec::new()));
            let expected = format!("races of {unraced} (run longer, or with more clients)");
            assert_eq!(
                (finding.verdict, &finding.remarks[&Remark::LeftOut]),
                (Verdict::Valid, &vec![expected.to_owned()])
            );
        }
    }

    #[test]
    fn drawn_writes_are_only_named_if_two_requests_were_for_one_key() {
        let write =
            |from_ms, f, id, key| Line::new(from_ms, f, json!({ REQUEST_ID: id }), Value::Null).on(key);
        let pairs = pairs_of(&["open", "pay", "ship"]).into_iter().map(|pair| pair.map(str::to_owned));
        let checker = Unraced { pairs: pairs.collect(), needs_common_key: true };
        let lines = [
            write(10, "open", "r1", "k"),
            write(30, "open", "r1", "k"),
            write(50, "pay", "r2", "k"),
            write(70, "ship", "r3", "other"),
        ];
        let finding = checker.check(&history(&lines, Vec::new()));
        let expected = "races of `open` with `pay` (run longer, or with more clients)";
        assert_eq!(finding.remarks[&Remark::LeftOut], [expected]);
    }
}
