//! Each premium adjustment is applied once, to all its policies or to none.
//!
//! In the final reads, the premium of a policy is its initial premium plus the adjustments that took effect: all
//! acknowledged ones, and a subset of those with an unknown outcome, which is the same for all policies. Amounts are
//! drawn so that no two sums are equal by chance.

use std::collections::BTreeMap;

use ordeal_core::{Anomaly, EventKind, Finding, History, Operation, Verdict};

use super::{Adjusted, Policy, PolicyAt, argument, final_reads_begin};
use crate::batch::Batch;
use crate::claims::op::{Adjustment, FIRST_PREMIUM};
use crate::report::{Report, anomaly_of, answered, name_of, place_at, result, which};

const NAME: &str = "premiums";
/// The most steps of the search for a subset of adjustments that explains the premiums.
const STEPS_MAX: u64 = 5_000_000;

pub(in crate::claims) const PREMIUMS: Batch = Batch::new(NAME, check);

/// All attempts at one adjustment.
struct Attempts<'a> {
    wanted: Adjustment,
    /// The acknowledged attempts.
    done: Vec<(Adjusted, &'a Operation<'a>)>,
    /// Whether any attempt may have taken effect.
    possible: bool,
    /// Whether there was more than one attempt.
    again: bool,
    first: &'a Operation<'a>,
}

impl Attempts<'_> {
    fn changes(&self, policy: &str) -> bool {
        self.wanted.policies.iter().any(|own| own == policy)
    }
}

/// A final read of the core.
struct FinalRead<'a> {
    version: u64,
    policy: Policy,
    op: &'a Operation<'a>,
}

fn check(history: &History, operations: &[Operation<'_>]) -> Finding {
    let began = final_reads_begin(history).unwrap_or(u64::MAX);
    let mut adjustments: BTreeMap<String, Attempts<'_>> = BTreeMap::new();
    let mut seen: BTreeMap<String, Vec<FinalRead<'_>>> = BTreeMap::new();
    let (mut unread, mut before) = (Vec::new(), BTreeMap::new());
    for op in operations {
        let taken = match op.f() {
            "adjust" => take_attempt(&mut adjustments, op),
            "read-policy" if op.invoke.time >= began => take_seen(&mut seen, op),
            "read-policy" => {
                before.extend(op.output().map(|output| (op.key(), output["policy"]["premium"].as_i64())));
                Ok(())
            }
            _ => Ok(()),
        };
        unread.extend(taken.err());
    }
    let done = adjustments.values().filter(|a| !a.done.is_empty()).count();
    let mut anomalies: Vec<Anomaly> = adjustments.values().flat_map(answers).collect();
    // Premiums only grow. So without versions, those that were read twice all held when the final reads began.
    let is_stable =
        |reads: &Vec<FinalRead<'_>>| before.get(&reads[0].op.key()) == Some(&Some(reads[0].policy.premium));
    let Some(cut) = cut(&seen).filter(|cut| *cut > 0 || seen.values().all(is_stable)) else {
        let why = "no final reads of all policies at one moment";
        return match anomalies.is_empty() {
            true => Finding::new(NAME, Verdict::Vacuous, why),
            false => Report::of(anomalies, &unread).finding(NAME, why.to_owned(), false),
        };
    };
    match sums(&adjustments, &seen, cut) {
        Ok(wrong) => anomalies.extend(wrong),
        Err(why) => unread.push(why),
    }
    let open = adjustments.values().filter(|a| a.done.is_empty() && a.possible).count();
    let summary =
        format!("{done} acknowledged adjustments of {}, and {open} of unknown outcome", policies(seen.len()));
    Report::of(anomalies, &unread).finding(NAME, summary, done == 0)
}

fn take_attempt<'a>(
    adjustments: &mut BTreeMap<String, Attempts<'a>>,
    op: &'a Operation<'a>,
) -> Result<(), String> {
    let wanted: Adjustment = argument(op)?;
    let new = || Attempts { wanted: wanted.clone(), done: vec![], possible: false, again: false, first: op };
    let attempts = adjustments.entry(wanted.id.clone()).or_insert_with(new);
    attempts.again = attempts.first.index() != op.index();
    attempts.possible |= op.kind() != EventKind::Fail;
    attempts.done.extend(result(op)?.map(|adjusted| (adjusted, op)));
    Ok(())
}

fn take_seen<'a>(
    seen: &mut BTreeMap<String, Vec<FinalRead<'a>>>,
    op: &'a Operation<'a>,
) -> Result<(), String> {
    if let Some(PolicyAt { version, policy: Some(policy), .. }) = result(op)? {
        seen.entry(name_of(op)).or_default().push(FinalRead { version, policy, op });
    }
    Ok(())
}

/// `1 policy`, `2 policies`.
fn policies(count: usize) -> String {
    if count == 1 { "1 policy".to_owned() } else { format!("{count} policies") }
}

/// Responses that do not list all policies, or differ between attempts.
fn answers(attempts: &Attempts<'_>) -> Vec<Anomaly> {
    let mut anomalies = Vec::new();
    let id = &attempts.wanted.id;
    let Some((first, by)) = attempts.done.first() else { return anomalies };
    let lacks_one = attempts.wanted.policies.iter().any(|policy| !first.premiums.contains_key(policy));
    if lacks_one || first.premiums.len() != attempts.wanted.policies.len() {
        let message = format!(
            "{} that adjustment {id} changed {}, though it is of {}.",
            answered(by),
            policies(first.premiums.len()),
            attempts.wanted.policies.len()
        );
        anomalies.push(anomaly_of("partial-adjustment", None, message, &[by]));
    }
    if let Some((other, again)) = attempts.done.iter().find(|(other, _)| other.version != first.version) {
        let message = format!(
            "adjustment {id} was made twice: at core version {} (answered by {}) and at version {} (answered \
             by {}).",
            first.version,
            place_at(by),
            other.version,
            place_at(again)
        );
        anomalies.push(anomaly_of("repeated-adjustment", None, message, &[by, again]));
    }
    anomalies
}

/// A core version at which the final reads show every policy, so that their premiums can be compared.
fn cut(seen: &BTreeMap<String, Vec<FinalRead<'_>>>) -> Option<u64> {
    let covers = |seen: &FinalRead<'_>, version| (seen.policy.changed..=seen.version).contains(&version);
    let everywhere =
        |version: &u64| seen.values().all(|reads| reads.iter().any(|read| covers(read, *version)));
    let mut versions: Vec<u64> = seen.values().flatten().map(|read| read.version).collect();
    versions.sort_unstable();
    versions.dedup();
    versions.into_iter().rev().find(everywhere)
}

/// Compares the premiums at the core version `cut` with the sums of the adjustments.
fn sums(
    adjustments: &BTreeMap<String, Attempts<'_>>,
    seen: &BTreeMap<String, Vec<FinalRead<'_>>>,
    cut: u64,
) -> Result<Vec<Anomaly>, String> {
    let mut rest: BTreeMap<&str, (i64, &Operation<'_>)> = BTreeMap::new();
    for (policy, reads) in seen {
        let at = reads.iter().find(|read| (read.policy.changed..=read.version).contains(&cut));
        if let Some(read) = at {
            rest.insert(policy, (read.policy.premium - FIRST_PREMIUM, read.op));
        }
    }
    let mut open: Vec<&Attempts<'_>> = Vec::new();
    for attempts in adjustments.values() {
        match attempts.done.first() {
            Some((adjusted, _)) if adjusted.version <= cut => {
                for policy in &attempts.wanted.policies {
                    if let Some((rest, _)) = rest.get_mut(policy.as_str()) {
                        *rest -= attempts.wanted.amount;
                    }
                }
            }
            // Applied after that version.
            Some(_) => {}
            None if attempts.possible => open.push(attempts),
            None => {}
        }
    }
    let mut anomalies = Vec::new();
    for (&policy, &(rest, op)) in &rest {
        let of_policy: Vec<&Attempts<'_>> = open.iter().filter(|a| a.changes(policy)).copied().collect();
        if !subset(&of_policy, &BTreeMap::from([(policy, rest)]))? {
            anomalies.push(unexplained(policy, rest, op, adjustments));
        }
    }
    let together: BTreeMap<&str, i64> = rest.iter().map(|(policy, (rest, _))| (*policy, *rest)).collect();
    if anomalies.is_empty() && !subset(&open, &together)? {
        let shown_by = rest.values().next().map_or_else(String::new, |(_, op)| which(op));
        let message = format!(
            "some adjustment changed only a part of its policies, as {shown_by} and the reads of the other \
             policies show. No choice of the {} adjustments whose outcome is unknown explains all premiums\
             {}, though one does for each policy alone.",
            open.len(),
            if cut > 0 { format!(" at core version {cut}") } else { String::new() }
        );
        let ops: Vec<&Operation<'_>> = open.iter().map(|a| a.first).collect();
        anomalies.push(anomaly_of("partial-adjustment", None, message, &ops));
    }
    Ok(anomalies)
}

/// The anomaly for a premium that does not match, with the adjustment that explains it if there is a single one.
fn unexplained(
    policy: &str,
    rest: i64,
    op: &Operation<'_>,
    adjustments: &BTreeMap<String, Attempts<'_>>,
) -> Anomaly {
    let of = || adjustments.values().filter(|a| a.changes(policy));
    let lost = of().find(|a| !a.done.is_empty() && a.wanted.amount == -rest);
    let again = of().find(|a| !a.done.is_empty() && a.wanted.amount == rest);
    let asked_again: Vec<&Attempts<'_>> = of().filter(|a| a.again).collect();
    let open = of().filter(|a| a.done.is_empty() && a.possible);
    let candidates: Vec<&Attempts<'_>> = open.chain(asked_again.iter().copied()).collect();
    let several = || subset(&candidates, &BTreeMap::from([(policy, rest)])) == Ok(true);
    let (name, what, those) = match (lost, again) {
        (Some(a), _) => {
            ("lost-adjustment", format!("{}, which was acknowledged, is missing", a.wanted.id), vec![a])
        }
        (_, Some(a)) => ("repeated-adjustment", format!("{} was made twice", a.wanted.id), vec![a]),
        _ if rest < 0 => ("lost-adjustment", "some that were acknowledged are missing".to_owned(), vec![]),
        _ if several() => {
            let what = "some that were asked for again were made twice".to_owned();
            ("repeated-adjustment", what, asked_again)
        }
        _ => ("unexplained-premium", "none that anybody asked for explains that".to_owned(), vec![]),
    };
    let message = format!(
        "{} with a premium that is {} too {} for the adjustments of this policy: {what}. Adjustments of \
         unknown outcome do not explain the difference.",
        answered(op),
        rest.abs(),
        if rest < 0 { "low" } else { "high" }
    );
    let ops: Vec<&Operation<'_>> = those.iter().map(|a| a.first).chain([op]).collect();
    anomaly_of(name, Some(policy), message, &ops)
}

/// Whether a subset of these adjustments, each applied to all its policies in `rest`, results in these sums.
///
/// # Errors
/// If the search takes too long.
fn subset(open: &[&Attempts<'_>], rest: &BTreeMap<&str, i64>) -> Result<bool, String> {
    let mut steps = 0;
    search(open, rest, &mut steps).ok_or_else(|| {
        format!("{} adjustments have an unknown outcome, which are too many to decide", open.len())
    })
}

fn search(open: &[&Attempts<'_>], rest: &BTreeMap<&str, i64>, steps: &mut u64) -> Option<bool> {
    *steps += 1;
    if *steps > STEPS_MAX {
        return None;
    }
    // Amounts are positive, so every remaining sum must be between 0 and the sum of the remaining adjustments.
    let reach = |policy: &str| open.iter().filter(|a| a.changes(policy)).map(|a| a.wanted.amount).sum();
    if rest.iter().any(|(policy, rest)| !(0..=reach(policy)).contains(rest)) {
        return Some(false);
    }
    let Some((first, others)) = open.split_first() else {
        return Some(true);
    };
    let mut taken = rest.clone();
    for policy in &first.wanted.policies {
        if let Some(rest) = taken.get_mut(policy.as_str()) {
            *rest -= first.wanted.amount;
        }
    }
    Some(search(others, &taken, steps)? || search(others, rest, steps)?)
}
