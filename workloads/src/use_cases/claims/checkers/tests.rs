//! Small hand-written histories: valid ones, and one for every anomaly.

use ordeal_core::rules::CheckerRules;
use ordeal_core::{Anomaly, Checker, Event, Verdict};
use serde_json::{Value, json};

use super::*;
use crate::checking::by_hand::{self, Line, checked, history, outcomes, phase};

/// Builds a history of sequential operations, one every 10 ms.
#[derive(Default)]
struct Script {
    lines: Vec<Line>,
    phases: Vec<Event>,
}

impl Script {
    fn now_ms(&self) -> u64 {
        10 * self.lines.len() as u64
    }

    fn op(mut self, f: &str, key: &str, input: Value, kind: &str, output: Value) -> Self {
        let line = Line::new(self.now_ms(), f, input, output).ended(kind);
        self.lines.push(if key.is_empty() { line } else { line.on(key) });
        self
    }

    fn ok(self, f: &str, key: &str, input: Value, output: Value) -> Self {
        self.op(f, key, input, "ok", output)
    }

    fn final_reads(mut self) -> Self {
        self.phases.push(phase(self.now_ms(), "final-reads"));
        self
    }

    /// Adds a final read of the core that shows this premium.
    fn costs(self, policy: &str, version: u64, changed: u64, premium: i64) -> Self {
        self.ok("read-policy", policy, Value::Null, at(version, changed, "h1", premium))
    }

    fn adjust(self, id: &str, amount: i64, policies: &[&str], kind: &str, version: u64) -> Self {
        let input = json!({ "id": id, "amount": amount, "policies": policies });
        let premiums: BTreeMap<&str, i64> = policies.iter().map(|policy| (*policy, 0)).collect();
        let output = json!({ "version": version, "premiums": premiums });
        self.op("adjust", "", input, kind, output)
    }

    fn confirm(self, department: &str, verdict: &str, kind: &str, status: &str) -> Self {
        let request_id = format!("r{}", self.lines.len());
        let input = json!({ "request_id": request_id, "department": department, "verdict": verdict });
        self.op("confirm", "c1", input, kind, json!({ "status": status, "version": 1 }))
    }

    /// Adds a read at a data node that had to reach this version.
    fn copy(self, version: u64, answer: Value) -> Self {
        self.ok("read-copy", "p1", json!(version), answer)
    }

    fn reads(self, status: &str) -> Self {
        self.ok("read", "c1", Value::Null, json!({ "status": status, "version": 1 }))
    }
}

fn at(version: u64, changed: u64, holder: &str, premium: i64) -> Value {
    json!({ "version": version, "policy": { "holder": holder, "premium": premium, "changed": changed } })
}

fn terms(version: u64, changed: u64, holder: &str, premium: i64) -> Value {
    let mut at = at(version, changed, holder, premium);
    at["node"] = json!("n4");
    at
}

/// The verdict and the names of the anomalies.
fn check(checker: &dyn Checker, script: &Script) -> (Verdict, Vec<String>) {
    let finding = checked(checker, &history(&script.lines, script.phases.clone()));
    let names = finding.anomalies.iter().map(|a| a.name.clone()).collect();
    (finding.verdict, names)
}

fn accepts(checker: &dyn Checker, script: &Script) {
    assert_eq!(check(checker, script), (Verdict::Valid, Vec::new()));
}

fn finds(checker: &dyn Checker, script: &Script, anomaly: &str) {
    assert_eq!(check(checker, script), (Verdict::Invalid, vec![anomaly.to_owned()]));
}

#[test]
fn two_of_three_departments_decide() {
    let approved = Script::default()
        .confirm("finance", "approve", "ok", "submitted")
        .reads("submitted")
        .confirm("approval", "reject", "ok", "submitted")
        .confirm("policyholder", "approve", "ok", "approved")
        .reads("approved");
    accepts(&DECISIONS, &approved);
    // A verdict with an unknown outcome may count or not.
    for seen in ["submitted", "rejected"] {
        let open = Script::default()
            .confirm("finance", "reject", "ok", "submitted")
            .confirm("approval", "reject", "info", "")
            .reads(seen)
            .confirm("policyholder", "reject", "ok", "rejected");
        accepts(&DECISIONS, &open);
    }
    assert_eq!(check(&DECISIONS, &Script::default()).0, Verdict::Vacuous);
}

#[test]
fn a_decision_without_two_departments_is_found() {
    let one = Script::default().confirm("finance", "approve", "ok", "approved");
    finds(&DECISIONS, &one, "approved-without-two");
    let twice = Script::default()
        .confirm("finance", "reject", "ok", "submitted")
        .confirm("finance", "reject", "ok", "rejected");
    finds(&DECISIONS, &twice, "rejected-without-two");
    let failed = Script::default()
        .confirm("finance", "approve", "ok", "submitted")
        .confirm("approval", "approve", "fail", "")
        .reads("approved");
    finds(&DECISIONS, &failed, "approved-without-two");
}

#[test]
fn a_decision_that_was_forgotten_is_found() {
    let forgotten = Script::default()
        .confirm("finance", "approve", "ok", "submitted")
        .confirm("approval", "approve", "ok", "approved")
        .reads("submitted");
    finds(&DECISIONS, &forgotten, "decision-forgotten");
}

#[test]
fn a_claim_that_is_approved_and_rejected_is_found() {
    let both = Script::default()
        .confirm("finance", "approve", "info", "")
        .confirm("approval", "approve", "info", "")
        .reads("approved")
        .confirm("policyholder", "reject", "info", "")
        .confirm("finance", "reject", "info", "")
        .reads("rejected");
    finds(&DECISIONS, &both, "approved-and-rejected");
}

/// A policy that changed at versions 1 and 3, as returned by the core and by a data node.
fn told() -> Script {
    Script::default()
        .ok("put-policy", "p1", json!("h1"), at(1, 1, "h1", 100))
        .copy(0, json!({ "version": 0, "policy": null, "node": "n4" }))
        .copy(1, terms(2, 1, "h1", 100))
        .ok("put-policy", "p1", json!("h3"), at(3, 3, "h3", 100))
        .ok("read-policy", "p1", Value::Null, at(5, 3, "h3", 100))
        .copy(2, terms(2, 1, "h1", 100))
}

#[test]
fn responses_that_fit_into_the_order_of_versions_are_valid() {
    let adjusted = json!({ "version": 6, "premiums": { "p1": 105 } });
    let wanted = json!({ "id": "a1", "amount": 5, "policies": ["p1"] });
    let script = told()
        .ok("adjust", "", wanted.clone(), adjusted.clone())
        .ok("submit", "c1", json!({}), json!({ "version": 7, "status": "submitted" }))
        .ok("adjust", "", wanted, adjusted)
        .copy(6, terms(6, 6, "h3", 105))
        .ok("read-document", "p1", json!("d1"), json!({ "version": 3, "terms": terms(6, 6, "h3", 105) }))
        .ok("read", "c9", Value::Null, Value::Null)
        .final_reads()
        .copy(0, terms(7, 6, "h3", 105));
    accepts(&CORE_VERSIONS, &script);
}

#[test]
fn a_copy_that_misses_a_change_contradicts_the_core() {
    let gap = told().copy(0, terms(4, 1, "h1", 100));
    finds(&CORE_VERSIONS, &gap, "contradicts-core");
    let absent = told().copy(0, json!({ "version": 4, "policy": null, "node": "n4" }));
    finds(&CORE_VERSIONS, &absent, "contradicts-core");
}

#[test]
fn one_change_with_two_contents_contradicts_the_core() {
    let other = told().copy(0, terms(4, 3, "h3", 101));
    finds(&CORE_VERSIONS, &other, "contradicts-core");
    let early = told().copy(0, terms(4, 5, "h5", 100));
    assert_eq!(check(&CORE_VERSIONS, &early).0, Verdict::Invalid);
}

#[test]
fn a_core_that_goes_back_is_found() {
    let stale = told().ok("read-policy", "p1", Value::Null, at(4, 3, "h3", 100));
    finds(&CORE_VERSIONS, &stale, "stale-core");
    let claim = told().ok("read", "c1", Value::Null, json!({ "version": 4, "status": "submitted" }));
    finds(&CORE_VERSIONS, &claim, "stale-core");
}

#[test]
fn overlapping_responses_may_have_any_order() {
    let mut script = told();
    let read =
        |from, version| Line::new(from, "read-policy", Value::Null, at(version, 3, "h3", 100)).on("p1");
    script.lines.extend([read(100, 8).until(120), read(101, 9)]);
    accepts(&CORE_VERSIONS, &script);
}

#[test]
fn a_version_created_by_two_changes_is_found() {
    let reused = told().ok("put-policy", "p2", json!("h9"), at(5, 5, "h9", 100)).ok(
        "put-policy",
        "p3",
        json!("h8"),
        at(5, 5, "h8", 100),
    );
    finds(&CORE_VERSIONS, &reused, "version-reused");
}

#[test]
fn a_data_node_that_has_not_reached_the_required_version_is_found() {
    let copy = told().copy(3, terms(2, 1, "h1", 100));
    finds(&CORE_VERSIONS, &copy, "version-not-reached");
    let answer = json!({ "version": 3, "terms": terms(2, 1, "h1", 100) });
    let one = told().ok("read-document", "p1", json!("d1"), answer.clone());
    finds(&CORE_VERSIONS, &one, "version-not-reached");
    let added = told().ok("add-document", "p1", json!({ "document": "d1", "version": 3 }), answer);
    finds(&CORE_VERSIONS, &added, "version-not-reached");
    let list = json!({ "documents": [document("d1", 3)], "terms": terms(2, 1, "h1", 100) });
    let listed = told().ok("read-documents", "p1", Value::Null, list);
    finds(&CORE_VERSIONS, &listed, "version-not-reached");
}

#[test]
fn a_data_node_that_goes_back_or_never_catches_up_is_found() {
    let back = told().copy(0, terms(4, 3, "h3", 100)).copy(0, terms(3, 3, "h3", 100));
    finds(&CORE_VERSIONS, &back, "version-went-back");
    let behind = told().final_reads().copy(0, terms(4, 3, "h3", 100));
    finds(&CORE_VERSIONS, &behind, "never-caught-up");
}

#[test]
fn an_output_that_cannot_be_parsed_is_not_ignored() {
    let odd = told().copy(0, json!({ "version": "four" }));
    assert_eq!(check(&CORE_VERSIONS, &odd).0, Verdict::Unknown);
}

#[test]
fn premiums_are_the_sum_of_acknowledged_and_some_unknown_adjustments() {
    let asked = || {
        Script::default()
            .adjust("a1", 3, &["p1", "p2"], "ok", 5)
            .adjust("a2", 50, &["p1", "p2"], "info", 0)
            .adjust("a3", 700, &["p1"], "fail", 0)
            .adjust("a4", 9_000, &["p2"], "info", 0)
            .adjust("a4", 9_000, &["p2"], "ok", 6)
            .final_reads()
    };
    accepts(&PREMIUMS, &asked().costs("p1", 9, 5, 10_003).costs("p2", 9, 6, 19_003));
    accepts(&PREMIUMS, &asked().costs("p1", 9, 7, 10_053).costs("p2", 9, 7, 19_053));
    // An adjustment between two final reads: only the premiums at one common version are compared.
    let between = asked()
        .costs("p1", 9, 5, 10_003)
        .costs("p2", 11, 10, 19_053)
        .costs("p1", 12, 10, 10_053)
        .costs("p2", 13, 10, 19_053);
    accepts(&PREMIUMS, &between);
}

#[test]
fn a_reduction_lowers_a_premium() {
    let asked = || {
        Script::default()
            .adjust("a1", -30, &["p1"], "ok", 5)
            .adjust("a2", -7, &["p1"], "info", 0)
            .final_reads()
    };
    for premium in [9_970, 9_963] {
        accepts(&PREMIUMS, &asked().costs("p1", 9, 5, premium));
    }
    finds(&PREMIUMS, &asked().costs("p1", 9, 5, 10_000), "lost-adjustment");
    finds(&PREMIUMS, &asked().costs("p1", 9, 5, 9_940), "repeated-adjustment");
}

#[test]
fn lost_repeated_partial_and_unexplained_adjustments_are_found() {
    let asked = || {
        Script::default()
            .adjust("a1", 3, &["p1", "p2"], "ok", 5)
            .adjust("a2", 50, &["p1", "p2"], "info", 0)
            .final_reads()
    };
    finds(&PREMIUMS, &asked().costs("p1", 9, 5, 10_000).costs("p2", 9, 5, 10_003), "lost-adjustment");
    finds(&PREMIUMS, &asked().costs("p1", 9, 5, 10_006).costs("p2", 9, 5, 10_003), "repeated-adjustment");
    let retried = Script::default()
        .adjust("a1", 3, &["p1"], "info", 0)
        .adjust("a1", 3, &["p1"], "ok", 5)
        .adjust("a2", 50, &["p1"], "info", 0)
        .adjust("a2", 50, &["p1"], "info", 0)
        .final_reads();
    finds(&PREMIUMS, &retried.costs("p1", 9, 5, 10_106), "repeated-adjustment");
    finds(&PREMIUMS, &asked().costs("p1", 9, 5, 10_004).costs("p2", 9, 5, 10_003), "unexplained-premium");
    finds(&PREMIUMS, &asked().costs("p1", 9, 7, 10_053).costs("p2", 9, 5, 10_003), "partial-adjustment");
}

#[test]
fn responses_to_adjustments_must_be_complete_and_consistent() {
    let input = json!({ "id": "a1", "amount": 3, "policies": ["p1", "p2"] });
    let output = json!({ "version": 5, "premiums": { "p1": 10_003 } });
    let part = Script::default()
        .ok("adjust", "", input, output)
        .final_reads()
        .costs("p1", 9, 5, 10_003)
        .costs("p2", 9, 5, 10_003);
    finds(&PREMIUMS, &part, "partial-adjustment");
    let again = Script::default()
        .adjust("a1", 3, &["p1"], "ok", 5)
        .adjust("a1", 3, &["p1"], "ok", 6)
        .final_reads()
        .costs("p1", 9, 6, 10_003);
    finds(&PREMIUMS, &again, "repeated-adjustment");
}

#[test]
fn without_final_reads_premiums_are_not_checked() {
    let script = Script::default().adjust("a1", 3, &["p1"], "ok", 5);
    assert_eq!(check(&PREMIUMS, &script).0, Verdict::Vacuous);
}

fn document(name: &str, version: u64) -> Value {
    json!({ "document": name, "version": version })
}

fn listed(script: Script, documents: &[Value]) -> Script {
    let answer = json!({ "documents": documents, "terms": terms(9, 1, "h1", 100) });
    script.ok("read-documents", "p1", Value::Null, answer)
}

/// One acknowledged document, one with an unknown outcome, and one that was not added.
fn added() -> Script {
    let answer = json!({ "document": "d1", "version": 3, "terms": terms(9, 1, "h1", 100) });
    Script::default()
        .ok("read-document", "p1", json!("d1"), Value::Null)
        .ok("add-document", "p1", document("d1", 3), answer)
        .op("add-document", "p1", document("d2", 3), "info", Value::Null)
        .op("add-document", "p1", document("d3", 3), "fail", Value::Null)
}

#[test]
fn documents_that_are_returned_unchanged_are_valid() {
    let script = listed(added(), &[document("d1", 3)])
        .ok("read-document", "p1", json!("d1"), document("d1", 3))
        .ok("read-document", "p1", json!("d2"), Value::Null)
        .op("read-document", "p1", json!("d1"), "fail", Value::Null);
    accepts(&DOCUMENTS, &listed(script, &[document("d1", 3), document("d2", 3)]));
    assert_eq!(check(&DOCUMENTS, &added()).0, Verdict::Vacuous);
}

#[test]
fn a_document_that_is_lost_or_changed_is_found() {
    finds(&DOCUMENTS, &listed(added(), &[]), "lost-document");
    finds(&DOCUMENTS, &added().ok("read-document", "p1", json!("d1"), Value::Null), "lost-document");
    finds(&DOCUMENTS, &listed(added(), &[document("d1", 4)]), "changed-document");
    let other = json!({ "document": "d1", "version": 3, "other_text": "x" });
    finds(&DOCUMENTS, &added().ok("read-document", "p1", json!("d1"), other), "changed-document");
}

#[test]
fn confirmations_are_neither_lost_nor_invented() {
    let names = |confirmations: Value| {
        let input = json!({"request_id": "r1", "department": "finance", "verdict": "approve"});
        let claim = |listed| json!({"version": 3, "status": "submitted", "confirmations": listed});
        let confirm = Line::new(0, "confirm", input, claim(json!({"finance": "approve"}))).on("c1");
        let read = Line::new(10, "read", Value::Null, claim(confirmations)).on("c1");
        by_hand::check(&DECISIONS, &[confirm, read]).1
    };
    assert!(names(json!({"finance": "approve"})).is_empty());
    assert_eq!(names(json!({})), ["lost-confirmation"]);
    assert_eq!(
        names(json!({"finance": "approve", "approval": "reject"})),
        ["invented-confirmation", "lost-confirmation"]
    );
}

/// The first anomaly.
fn explained(checker: &dyn Checker, script: &Script) -> Anomaly {
    checked(checker, &history(&script.lines, script.phases.clone())).anomalies.remove(0)
}

#[test]
fn a_wrong_decision_cites_a_refused_verdict_and_no_later_one() {
    let script = Script::default()
        .confirm("finance", "approve", "ok", "submitted")
        .confirm("approval", "approve", "fail", "")
        .reads("approved")
        .confirm("policyholder", "approve", "ok", "approved");
    let found = explained(&DECISIONS, &script);
    assert_eq!(found.mark.as_deref(), Some("the verdict of `approval` was refused"));
    assert_eq!((&found.events[..], found.blamed), (&[0, 1, 2, 3, 4, 5][..], Some(4)));
}

#[test]
fn a_refused_verdict_that_is_listed_is_cited() {
    let claim = json!({"version": 3, "status": "submitted", "confirmations": {"finance": "approve"}});
    let after = |department| {
        let refused = Script::default().confirm(department, "approve", "fail", "");
        explained(&DECISIONS, &refused.ok("read", "c1", Value::Null, claim.clone()))
    };
    assert_eq!(after("finance").mark.as_deref(), Some("the verdict of `finance` was refused"));
    assert_eq!(after("finance").events, [0, 1, 2, 3]);
    assert_eq!(after("approval").mark.as_deref(), Some("finance had not sent approve"));
    assert_eq!(after("approval").events, [2, 3]);
}

#[test]
fn a_wrong_premium_names_the_adjustment_that_explains_it() {
    let asked = || {
        Script::default()
            .adjust("a1", 3, &["p1", "p2"], "ok", 5)
            .adjust("a2", 50, &["p1", "p2"], "info", 0)
            .adjust("a3", 700, &["p1"], "fail", 0)
            .final_reads()
    };
    let refused = explained(&PREMIUMS, &asked().costs("p1", 9, 5, 10_753).costs("p2", 9, 5, 10_053));
    assert_eq!(refused.mark.as_deref(), Some("premium: a3 is applied, though refused"));
    assert!(refused.events.contains(&4));
    let partial = explained(&PREMIUMS, &asked().costs("p1", 9, 5, 10_003).costs("p2", 9, 7, 10_053));
    assert_eq!(partial.mark.as_deref(), Some("the premium lacks a2, unlike p2"));
}

const UNTESTED: &str = "not tested";

fn evidence(checker: &dyn Checker, rules: &CheckerRules, script: &Script) -> Vec<String> {
    outcomes(&checked(checker, &history(&script.lines, script.phases.clone())), rules)
}

#[test]
fn responses_about_a_claim_count_if_they_could_have_had_a_wrong_decision() {
    let of = |script: &Script| evidence(&DECISIONS, &decisions::RULES, script);
    let votes = json!({"finance": "approve", "approval": "approve"});
    let read = Script::default()
        .confirm("finance", "approve", "ok", "submitted")
        .confirm("approval", "approve", "ok", "approved")
        .ok("read", "c1", Value::Null, json!({"version": 3, "status": "approved", "confirmations": votes}));
    assert_eq!(
        of(&read),
        [
            "1 response after a single vote",
            "1 response after a decision",
            "1 claim with several decided responses",
            "1 response",
            "1 response after a vote"
        ]
    );
    let unread = Script::default()
        .confirm("finance", "approve", "info", "")
        .confirm("approval", "approve", "ok", "approved");
    assert_eq!(of(&unread), [UNTESTED; 5]);
}

#[test]
fn versions_count_if_they_could_have_been_outdated() {
    let of = |script: &Script| evidence(&CORE_VERSIONS, &versions::RULES, script);
    assert_eq!(
        of(&told().final_reads().copy(0, terms(5, 3, "h3", 100))),
        [
            "4 responses with a known version of a policy",
            "1 response of the core after a change",
            "1 later change",
            "2 requests that needed a version",
            "2 responses of data nodes after a change",
            "1 data node"
        ]
    );
    let once = Script::default()
        .ok("put-policy", "p1", json!("h1"), at(1, 1, "h1", 100))
        .copy(0, json!({ "version": 0, "policy": null, "node": "n4" }));
    assert_eq!(of(&once), [UNTESTED; 6]);
}

#[test]
fn only_an_adjustment_of_several_policies_can_be_partial() {
    let of = |policies: &[&str], second| {
        let script = Script::default().adjust("a1", 3, policies, "ok", 5).final_reads();
        evidence(&PREMIUMS, &premiums::RULES, &script.costs("p1", 9, 5, 10_003).costs("p2", 9, 5, second))
    };
    let (done, premiums) = ("1 acknowledged adjustment", "2 final premiums");
    assert_eq!(of(&["p1", "p2"], 10_003), [done, done, "1 adjustment of several policies", premiums]);
    assert_eq!(of(&["p1"], 10_000), [done, done, UNTESTED, premiums]);
    assert_eq!(of(&["p1", "p2"], 10_000), ["broken × 1", UNTESTED, UNTESTED, UNTESTED]);
}
