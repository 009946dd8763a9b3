//! Every fault that was asked for by name took effect, and had something to act on. The checker `faults` sees to the
//! kinds in the plan; this adds faults on request, single steps, disks without data, and links without traffic.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::{Condition, Event, FaultFields, FaultReport, Plan, Reach, RunEvent};
use ordeal_nemesis::{Feature, Registry};

use super::clauses::{self, Clause};
use super::tally::Tally;
use super::unmet::{Unmet, wrote_nothing};

/// The faults of a group or a default that this machine or target lacks, as a run lists them among what it left out.
pub fn skipped_faults(plan: &Plan) -> Vec<String> {
    let mut by_reason: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (fault, why) in &plan.faults_skipped {
        by_reason.entry(why).or_default().push(fault);
    }
    by_reason.into_iter().map(|(why, faults)| format!("{} ({why})", faults.join(", "))).collect()
}

/// Why it is not met. Unless the run has recorded the obligation, nothing tells which faults it had by name.
pub(super) fn unmet(plan: &Plan, events: &[Event], is_recorded: bool, tally: &mut Tally) -> Vec<Unmet> {
    let in_order = clauses::attempts(events);
    let attempts: Vec<&FaultReport> = in_order.iter().map(|attempt| &attempt.report).collect();
    let proved: BTreeSet<&str> = attempts.iter().filter(|it| it.proved).map(|it| &*it.fault).collect();
    tally.left_out.extend(skipped_faults(plan));
    let mut left_out = BTreeSet::new();
    let mut inapplicable = BTreeMap::new();
    for event in events.iter().filter_map(RunEvent::of) {
        match event {
            RunEvent::LeftOut { what } => _ = left_out.insert(what),
            RunEvent::NotApplicable { fault, why } if !proved.contains(&*fault) => {
                inapplicable.insert(fault, why);
            }
            _ => {}
        }
    }
    tally.left_out.extend(left_out);
    tally.left_out.extend(inapplicable.iter().map(|(kind, why)| format!("{kind} ({why})")));
    // A paced schedule has more steps than it needs.
    let skipped =
        attempts.iter().filter(|it| it.was_skipped() && proved.contains(&*it.fault) && !plan.is_paced());
    let skipped: BTreeSet<&str> = skipped.map(|it| &*it.fault).collect();
    tally.left_out.extend(skipped.iter().map(|kind| format!("some injections of {kind} (see `faults`)")));
    let named = plan.settings.named_steps.as_deref().unwrap_or_default();
    let planned = plan.all_fault_kinds();
    // A paced schedule has one clause of each kind.
    let mut clauses = clauses::clauses(plan, named, &in_order);
    clauses.retain(|clause| is_recorded && !plan.is_paced() && proved.contains(&*clause.first.fault));
    let unused = without_data(events);
    let is_named = |kind: &str| {
        named.iter().any(|steps| steps.fault == kind) || !planned.iter().any(|name| name == kind)
    };
    let was_down = |event| {
        matches!(RunEvent::of(event), Some(RunEvent::Waited { condition: Condition::Ready, met: false, .. }))
    };
    let advice = if events.iter().any(was_down) {
        "nodes were down, or had not recovered"
    } else {
        "raise `--rate`, or let it last longer"
    };
    let mut unmet = without_traffic(&attempts, &clauses, is_named, advice, tally);
    for kind in proved.iter().filter(|kind| Registry::BUILT_IN.spec(kind).is(Feature::NeedsData)) {
        let all = hit(attempts.iter().copied().filter(|it| it.fault == *kind));
        let lacks_data = |nodes: &BTreeSet<String>| !nodes.is_empty() && nodes.is_subset(&unused);
        let in_vain: Vec<(String, BTreeSet<String>)> = if is_recorded && is_named(kind) && lacks_data(&all) {
            vec![((*kind).to_owned(), all.clone())]
        } else {
            let own = clauses.iter().filter(|clause| clause.first.fault == *kind);
            own.map(|it| (it.name(), hit(it.reports.iter().copied())))
                .filter(|it| lacks_data(&it.1))
                .collect()
        };
        if in_vain.is_empty() && !all.is_disjoint(&unused) {
            tally.left_out.push(format!("{kind} ({})", wrote_nothing(&(&all & &unused))));
        }
        unmet.extend(in_vain.into_iter().map(|(what, nodes)| Unmet::NoData { what, nodes }));
    }
    if is_recorded {
        let failed =
            attempts.iter().filter(|it| !proved.contains(&*it.fault) && !planned.contains(&it.fault));
        let failed = failed.filter(|it| Reach::of(&it.seen).missed.is_none());
        let failed: BTreeMap<&str, &FaultReport> = failed.map(|it| (&*it.fault, *it)).collect();
        unmet.extend(failed.into_iter().map(|(kind, report)| Unmet::NoEffect {
            what: kind.to_owned(),
            is_requested: true,
            why: reason(report),
        }));
    }
    unmet.extend(clauses.iter().filter_map(unproved));
    for group in plan.settings.missing_groups.iter().flatten() {
        let of_group = |(kind, _): &(&String, &String)| Registry::BUILT_IN.spec(kind).group.name() == group;
        let why = plan.faults_skipped.iter().find(of_group).map(|(_, why)| why.clone());
        unmet.extend(why.map(|why| Unmet::MissingGroup { group: group.clone(), why }));
    }
    unmet
}

/// The faults on connections or a port that were asked for and never hit anything. Other faults of the network that
/// met no traffic are left out.
fn without_traffic(
    attempts: &[&FaultReport],
    clauses: &[Clause<'_>],
    is_named: impl Fn(&str) -> bool,
    advice: &str,
    tally: &mut Tally,
) -> Vec<Unmet> {
    let mut by_port: BTreeMap<(&str, Option<u64>), Vec<&FaultReport>> = BTreeMap::new();
    attempts
        .iter()
        .for_each(|it| by_port.entry((&it.fault, FaultFields(&it.installed).port())).or_default().push(it));
    // The reason of the last one, if each that was proved has one.
    let always = |reports: &[&FaultReport], reason: fn(Reach) -> Option<String>| {
        let reasons = reports.iter().filter(|it| it.proved).map(|it| reason(Reach::of(&it.seen)));
        reasons.collect::<Option<Vec<_>>>()?.pop()
    };
    let mut unmet = Vec::new();
    for ((kind, port), reports) in by_port {
        let own: Vec<_> = clauses
            .iter()
            .filter(|it| it.first.fault == kind && FaultFields(&it.first.args).port() == port)
            .collect();
        let missed = reports.iter().find_map(|it| Reach::of(&it.seen).missed);
        // A clause that was not proved is reported by itself.
        match missed.filter(|_| own.is_empty() && !reports.iter().any(|it| it.proved)) {
            Some(why) if port.is_some() || is_named(kind) => {
                unmet.push(Unmet::NoTraffic { what: kind.to_owned(), why });
            }
            missed => {
                tally.left_out.extend(missed.map(|_| format!("{kind} (it hit no connection; {advice})")));
            }
        }
        for reason in [|reach: Reach| reach.unused, |reach: Reach| reach.left_out] {
            let of_clause =
                |it: &&Clause<'_>| Some(format!("{} ({})", it.name(), always(&it.reports, reason)?));
            match always(&reports, reason) {
                Some(why) => tally.left_out.push(format!("{kind} ({why})")),
                None => tally.left_out.extend(own.iter().filter_map(of_clause)),
            }
        }
    }
    unmet
}

/// `None` if a step of the clause was proved.
fn unproved(clause: &Clause<'_>) -> Option<Unmet> {
    let why = clause.reports.first().copied().and_then(reason);
    let is_proved = clause.reports.iter().any(|report| report.proved);
    (!is_proved).then(|| Unmet::NoEffect { what: clause.name(), is_requested: false, why })
}

fn reason(report: &FaultReport) -> Option<String> {
    let error = report.error.as_deref().and_then(|error| error.lines().next());
    error.map(str::to_owned).or(Reach::of(&report.seen).missed)
}

/// The nodes on which these attempts took effect.
fn hit<'a>(reports: impl Iterator<Item = &'a FaultReport>) -> BTreeSet<String> {
    let proved = reports.filter(|report| report.proved);
    proved.flat_map(|report| FaultFields(&report.installed).nodes()).map(str::to_owned).collect()
}

/// The nodes that have no data.
fn without_data(events: &[Event]) -> BTreeSet<String> {
    let unused = |event| match RunEvent::of(event)? {
        RunEvent::VolumesUnused { nodes } => Some(nodes),
        _ => None,
    };
    events.iter().rev().find_map(unused).into_iter().flatten().collect()
}
