//! All responses of all nodes fit into one order of core versions, each of which makes one change.
//!
//! The first three rules together mean that the core is linearizable, with the versions as the order. Time: O(n log n).

use std::collections::{BTreeMap, HashMap};

use ordeal_core::rules::{Cause, CheckerRules, Rule};
use ordeal_core::{Anomaly, Finding, History, Operation};
use serde::Deserialize;
use serde_json::Value;

use super::{Adjusted, Policy, PolicyAt, argument, final_reads_begin};
use crate::checking::real_time::{after_a_rise, went_back};
use crate::checking::report::{Report, anomaly_of, answered, name_of, output_of, which};
use crate::checking::whole_history::Batch;
use crate::use_cases::claims::op::{Adjustment, Document};

const NAME: &str = "core-versions";

pub(in crate::use_cases::claims) const CORE_VERSIONS: Batch = Batch::new(NAME, check);

const SAME_POLICY: Rule = Rule {
    sentence: "Nodes at the same core version show the same policy",
    anomalies: &["contradicts-core"],
    causes: &[Cause::Plain("a data node skips a change, or the core loses one that it had committed")],
    evidence: "response(s) with a known version of a policy",
};
const CORE_IS_CURRENT: Rule = Rule {
    sentence: "The core never answers a new request from an older version",
    anomalies: &["stale-core"],
    causes: &[Cause::Plain("a follower or a deposed leader answers, or a committed change was lost")],
    evidence: "response(s) of the core after a change",
};
const ONE_CHANGE: Rule = Rule {
    sentence: "No two changes of policies get the same core version",
    anomalies: &["version-reused"],
    causes: &[Cause::Plain("two leaders assign versions, or a change is acknowledged before it is durable")],
    evidence: "later change(s)",
};
const WAITS: Rule = Rule {
    sentence: "A data node waits for the core version that a request needs",
    anomalies: &["version-not-reached"],
    causes: &[],
    evidence: "request(s) that needed a version",
};
const NEVER_BACK: Rule = Rule {
    sentence: "The version of a data node never decreases",
    anomalies: &["version-went-back"],
    causes: &[Cause::AfterCrash("a data node serves a version that is not on its disk, and then restarts")],
    evidence: "response(s) of data nodes after a change",
};
const CATCHES_UP: Rule = Rule {
    sentence: "A data node catches up with the core in the end",
    anomalies: &["never-caught-up"],
    causes: &[Cause::AfterFault("a data node stops following the core after a fault or a change of leader")],
    evidence: "data node(s)",
};

pub(super) const RULES: CheckerRules =
    CheckerRules::new(NAME, &[SAME_POLICY, CORE_IS_CURRENT, ONE_CHANGE, WAITS, NEVER_BACK, CATCHES_UP]);

/// The policy in a response.
struct ObservedPolicy<'a> {
    at: PolicyAt,
    policy: String,
    op: &'a Operation<'a>,
}

/// A change of a policy, with the operation that first showed it.
struct Known<'a> {
    /// With the operation that first showed it, because an adjustment does not.
    holder: Option<(String, &'a Operation<'a>)>,
    premium: i64,
    op: &'a Operation<'a>,
}

/// What the history reveals about versions.
#[derive(Default)]
struct Facts<'a> {
    observed: Vec<ObservedPolicy<'a>>,
    /// The changes of each policy, by core version.
    changes: BTreeMap<String, BTreeMap<u64, Known<'a>>>,
    /// The responses of the core, each with its version, and whether it may be the response to an earlier attempt.
    core: Vec<(u64, bool, &'a Operation<'a>)>,
    /// The responses of data nodes: node, version.
    copies: Vec<(String, u64, &'a Operation<'a>)>,
    /// The change that created each version.
    made: HashMap<u64, (String, &'a Operation<'a>)>,
    /// How many responses of data nodes needed a version above 0.
    waited: usize,
    anomalies: Vec<Anomaly>,
}

fn check(history: &History, operations: &[Operation<'_>]) -> Finding {
    let mut facts = Facts::default();
    let unread: Vec<String> = operations.iter().filter_map(|op| facts.take(op).err()).collect();
    let compared = facts.misses();
    let later_of_core = facts.real_time();
    let later_of_nodes = facts.backwards();
    let final_nodes = final_reads_begin(history).map_or(0, |began| facts.caught_up(began));
    let core = facts.core.len();
    let copies = facts.copies.len();
    let changes: usize = facts.changes.values().map(BTreeMap::len).sum();
    let summary =
        format!("{core} answers of the core and {copies} of data nodes, {changes} changes of policies");
    let finding = Report::of(facts.anomalies, &unread)
        .finding(NAME, summary, core.min(copies) == 0)
        .with("core_answers", core)
        .with("copy_answers", copies)
        .tested(&SAME_POLICY, compared)
        .tested(&CORE_IS_CURRENT, later_of_core)
        .tested(&ONE_CHANGE, facts.made.len().saturating_sub(1))
        .tested(&WAITS, facts.waited)
        .tested(&NEVER_BACK, later_of_nodes);
    if final_nodes == 0 {
        finding.not_tested(&CATCHES_UP, "no data node answered a final read")
    } else {
        finding.tested(&CATCHES_UP, final_nodes)
    }
}

/// The parsers of responses are shared with the business core, so they read a missing version as 0.
fn require_versions(op: &Operation<'_>, output: &Value) -> Result<(), String> {
    let at = match op.f() {
        "put-policy" | "read-policy" | "read-copy" | "adjust" => output,
        _ => &output["terms"],
    };
    let lacks = |object: &Value, field: &str| object.is_object() && object.get(field).is_none();
    match lacks(at, "version") || lacks(&at["policy"], "changed") {
        true => Err(format!(
            "the output of {} lacks a core version; a run with `pattern=false` must be checked as a directory",
            which(op)
        )),
        false => Ok(()),
    }
}

impl<'a> Facts<'a> {
    fn take(&mut self, op: &'a Operation<'a>) -> Result<(), String> {
        #[derive(Deserialize)]
        struct Version {
            version: u64,
        }
        #[derive(Deserialize)]
        struct WithTerms {
            version: u64,
            terms: PolicyAt,
        }
        #[derive(Deserialize)]
        struct List {
            documents: Vec<Version>,
            terms: PolicyAt,
        }
        let Some(output) = op.output() else { return Ok(()) };
        require_versions(op, output)?;
        match op.f() {
            "put-policy" | "read-policy" => {
                let at: PolicyAt = output_of(op)?;
                if op.f() == "put-policy" {
                    self.made_by(at.version, &format!("{} #{}", op.f(), op.index()), op);
                }
                self.core.push((at.version, false, op));
                self.policy(at, name_of(op), op);
            }
            "adjust" => {
                let Adjusted { version, premiums } = output_of(op)?;
                let Adjustment { id, .. } = argument(op)?;
                self.made_by(version, &id, op);
                self.core.push((version, true, op));
                for (policy, premium) in premiums {
                    self.change(&policy, version, None, premium, op);
                }
            }
            "submit" | "confirm" | "read" if !output.is_null() => {
                let Version { version } = output_of(op)?;
                self.core.push((version, false, op));
            }
            "read-copy" => self.copy(output_of(op)?, argument(op)?, op),
            "add-document" => {
                let WithTerms { terms, .. } = output_of(op)?;
                let Document { version, .. } = argument(op)?;
                self.copy(terms, version, op);
            }
            "read-documents" => {
                let List { documents, terms } = output_of(op)?;
                let newest = documents.iter().map(|document| document.version).max();
                self.copy(terms, newest.unwrap_or(0), op);
            }
            "read-document" if !output.is_null() => {
                let WithTerms { version, terms } = output_of(op)?;
                self.copy(terms, version, op);
            }
            _ => {}
        }
        Ok(())
    }

    /// Records the response of a data node that had to reach this version.
    fn copy(&mut self, at: PolicyAt, wanted: u64, op: &'a Operation<'a>) {
        let node = at.node.clone().unwrap_or_default();
        self.waited += usize::from(wanted > 0);
        if at.version < wanted {
            let message = format!(
                "{node} answered {} with core version {}, though it was to wait until it had version \
                 {wanted}.",
                which(op),
                at.version
            );
            let found = anomaly_of("version-not-reached", Some(&name_of(op)), message, &[op]);
            self.anomalies.push(found.marking(format!("version {}, not {wanted} or later", at.version)));
        }
        self.copies.push((node, at.version, op));
        self.policy(at, name_of(op), op);
    }

    fn policy(&mut self, at: PolicyAt, policy: String, op: &'a Operation<'a>) {
        if let Some(Policy { holder, premium, changed }) = &at.policy {
            self.change(&policy, *changed, Some(holder), *premium, op);
        }
        self.observed.push(ObservedPolicy { at, policy, op });
    }

    /// Records that the policy changed at this version, according to this operation.
    fn change(
        &mut self,
        policy: &str,
        version: u64,
        holder: Option<&String>,
        premium: i64,
        op: &'a Operation<'a>,
    ) {
        let new = || Known { holder: None, premium, op };
        let changes = self.changes.entry(policy.to_owned()).or_default();
        let known = changes.entry(version).or_insert_with(new);
        let known_holder = holder.map(|holder| &*known.holder.get_or_insert_with(|| (holder.clone(), op)));
        let (field, shown, due, by) = match (holder, known_holder) {
            _ if known.premium != premium => {
                ("premium", premium.to_string(), known.premium.to_string(), known.op)
            }
            (Some(holder), Some((due, by))) if holder != due => ("holder", holder.clone(), due.clone(), *by),
            _ => return,
        };
        let message = format!(
            "{} with the {field} {shown} as of core version {version}, but {} showed {due} as of that version.",
            answered(op),
            which(by)
        );
        let found = anomaly_of("contradicts-core", Some(policy), message, &[by, op]);
        self.anomalies.push(found.marking(format!("{field} {shown}, not {due}")));
    }

    fn made_by(&mut self, version: u64, name: &str, op: &'a Operation<'a>) {
        let (first, by) = self.made.entry(version).or_insert_with(|| (name.to_owned(), op));
        if first != name {
            let message =
                format!("two changes made core version {version}: {} and {}.", which(by), which(op));
            let found = anomaly_of("version-reused", None, message, &[by, op]);
            self.anomalies.push(found.marking(format!("version {version} is made twice")));
        }
    }

    /// Responses that miss a change up to their version, or contain a later one. Returns how many were compared with a
    /// change that another response had shown.
    fn misses(&mut self) -> usize {
        let mut compared = 0;
        for ObservedPolicy { at, policy, op } in &self.observed {
            let shown = at.policy.as_ref().map_or(0, |policy| policy.changed);
            let last = self.changes.get(policy).and_then(|changes| changes.range(..=at.version).next_back());
            compared += usize::from(last.is_some_and(|(_, known)| known.op.index() != op.index()));
            let later = last.filter(|(version, _)| **version > shown);
            if let Some((version, known)) = later {
                let policy_shown = match at.policy {
                    Some(_) => format!("with the policy of version {shown}"),
                    None => "without the policy".to_owned(),
                };
                let message = format!(
                    "{} {policy_shown} at core version {}, though version {version} had changed it, as {} shows.",
                    answered(op),
                    at.version,
                    which(known.op)
                );
                let found = anomaly_of("contradicts-core", Some(policy), message, &[known.op, op]);
                let mark = format!("lacks the change of version {version}");
                self.anomalies.push(found.blaming(op.index()).marking(mark));
            } else if shown > at.version {
                let message = format!(
                    "{} with the policy of version {shown} at core version {}, which is older.",
                    answered(op),
                    at.version
                );
                let found = anomaly_of("contradicts-core", Some(policy), message, &[op]);
                self.anomalies
                    .push(found.marking(format!("changed {shown} is after version {}", at.version)));
            }
        }
        compared
    }

    /// The versions of the core must not decrease in real time. Returns how many could have.
    fn real_time(&mut self) -> usize {
        let older = went_back(&self.core, |(.., op)| op, |(version, ..)| *version);
        // The response to an earlier attempt may be old.
        for ((newest, _, earlier), (version, _, op)) in older.into_iter().filter(|(_, (_, late, _))| !late) {
            let message = format!(
                "{} from core version {version}, after {} had shown version {newest}.",
                answered(op),
                which(earlier)
            );
            let found = anomaly_of("stale-core", None, message, &[earlier, op]);
            self.anomalies.push(found.marking(format!("version {version}, after {newest}")));
        }
        let later = after_a_rise(&self.core, |(.., op)| op, |(version, ..)| *version);
        later.iter().filter(|(_, late, _)| !late).count()
    }

    /// The versions of a data node must not decrease in real time. Returns how many could have.
    fn backwards(&mut self) -> usize {
        let mut nodes: BTreeMap<&str, Vec<(u64, &'a Operation<'a>)>> = BTreeMap::new();
        for (node, version, op) in &self.copies {
            nodes.entry(node).or_default().push((*version, op));
        }
        let mut later = 0;
        for (node, answers) in nodes {
            later += after_a_rise(&answers, |(_, op)| op, |(version, _)| *version).len();
            for ((newest, earlier), (version, op)) in
                went_back(answers, |(_, op)| op, |(version, _)| *version)
            {
                let message = format!(
                    "{node} answered {} from core version {version}, after it had answered {} from version \
                     {newest}.",
                    which(op),
                    which(earlier)
                );
                let found = anomaly_of("version-went-back", None, message, &[earlier, op]);
                self.anomalies.push(found.marking(format!("version {version}, after {newest}")));
            }
        }
        later
    }

    /// In the final reads, each data node that responds has every version that existed before. Returns how many
    /// of them were compared.
    fn caught_up(&mut self, began_ns: u64) -> usize {
        let before = self.core.iter().filter(|(_, _, op)| op.complete.is_some_and(|e| e.time < began_ns));
        let Some((newest, _, core)) = before.max_by_key(|(version, _, _)| *version) else { return 0 };
        let mut last: BTreeMap<&str, (u64, &Operation<'_>)> = BTreeMap::new();
        for (node, version, op) in self.copies.iter().filter(|(_, _, op)| op.invoke.time >= began_ns) {
            let known = last.entry(node).or_insert((*version, op));
            if *version > known.0 {
                *known = (*version, op);
            }
        }
        let nodes = last.len();
        for (node, (version, op)) in last.into_iter().filter(|(_, (version, _))| version < newest) {
            let message = format!(
                "{node} still answered {} from core version {version} in the end, though version {newest} \
                 had been there before, as {} shows.",
                which(op),
                which(core)
            );
            let found = anomaly_of("never-caught-up", None, message, &[core, op]);
            self.anomalies.push(found.marking(format!("{node} ends at version {version}, not {newest}")));
        }
        nodes
    }
}
