//! The obligations of a run: the evidence that it must have to be valid. One that is not met leaves it undecided. What
//! was left out on purpose changes nothing, and is listed beside the verdict.
//!
//! A stored run has only the obligations that its history records. Without them, only what its files show counts.

pub(crate) mod clauses;
mod faults;
mod files;
mod read_back;
mod tally;
mod tries;
pub(crate) mod unmet;

use ordeal_core::text::listed;
use ordeal_core::{
    Checker, Event, Finding, History, Intake, Obligation, Operation, Plan, Remark, Verdict, Workload,
    finding_names,
};
use ordeal_runner::RunDir;

pub use self::faults::skipped_faults;
use self::files::Indexes;
use self::read_back::FinalReads;
use self::tally::Tally;
use self::unmet::Unmet;
use crate::checking::streaming;
use crate::doubts::Doubt;
use crate::doubts::detect::{
    Stage, {self},
};
use crate::findings::{Findings, Subject};
use crate::{assertions, crash_test};

/// The most reasons in its summary.
const REASONS_MAX: usize = 3;

/// Checks the obligations of a run.
pub(crate) fn checker(dir: &RunDir, plan: &Plan, workload: &dyn Workload) -> Box<dyn Checker> {
    let read_back = ordeal_workloads::read_back(workload, plan);
    // No checker of this workload compares the nodes.
    let on_each_node = workload.name() == ordeal_workloads::custom::NAME && !plan.only_primary_answers();
    let dir = dir.clone();
    let plan = plan.clone();
    streaming(finding_names::OBLIGATIONS, move || Evidence {
        dir: dir.clone(),
        plan: plan.clone(),
        of_harness: History::default(),
        indexes: Indexes::default(),
        reads: FinalReads::new(read_back.clone(), on_each_node),
        tries: plan.settings.tries.clone().map(tries::Counter::new),
    })
}

struct Evidence {
    dir: RunDir,
    plan: Plan,
    of_harness: History,
    indexes: Indexes,
    reads: FinalReads,
    tries: Option<tries::Counter>,
}

impl Intake for Evidence {
    fn take(&mut self, op: &Operation<'_>) {
        std::iter::once(op.invoke).chain(op.complete).for_each(|event| self.indexes.take(event));
        self.reads.take(op);
        self.tries.iter_mut().for_each(|tries| tries.take(op));
    }

    fn mark(&mut self, event: &Event) {
        self.indexes.take(event);
        self.reads.mark(event);
        self.of_harness.events.push(event.clone());
    }

    fn finish(self: Box<Self>) -> Finding {
        let Evidence { dir, plan, of_harness: History { events, .. }, .. } = &*self;
        let mut tally = Tally::default();
        let mut all = Vec::new();
        let reached_its_end =
            !detect::of_end(events, Stage::Ended).iter().any(|it| matches!(it, Doubt::Unfinished(_)));
        for obligation in Obligation::ALL {
            let is_recorded = obligation.is_recorded(events);
            let unmet = match obligation {
                // A run that ended early has no final reads, and the finding `complete` says why.
                Obligation::ReadBack if reached_its_end => self.reads.unmet(events, is_recorded, &mut tally),
                Obligation::Faults if crash_test::is_recovery(events) => Vec::new(),
                Obligation::Faults => faults::unmet(plan, events, is_recorded, &mut tally),
                Obligation::Assertions => assertions::not_understood(&self.of_harness)
                    .cloned()
                    .map(Box::new)
                    .map(Unmet::Assertion)
                    .collect(),
                Obligation::History => Vec::from_iter(self.indexes.unmet()),
                Obligation::Logs if is_recorded => files::unmet_in_logs(dir, events),
                Obligation::ReadBack | Obligation::Logs => Vec::new(),
            };
            all.extend(unmet.into_iter().map(|why| (obligation, why)));
        }
        let few_tries = self.tries.as_ref().and_then(|tries| tries.unmet(events, &mut tally));
        all.extend(few_tries.map(|why| (Obligation::Faults, why)));
        tally.left_out.extend(ordeal_workloads::untested_retries(plan));
        let (mut obligations, unmet): (Vec<Obligation>, Vec<Unmet>) = all.into_iter().unzip();
        obligations.dedup();
        let verdict = if unmet.is_empty() { Verdict::Valid } else { Verdict::Unknown };
        let mut finding = Finding::new(finding_names::OBLIGATIONS, verdict, summary(&unmet, &tally.met));
        finding.run.unmet = Some(obligations);
        if let Some(tries) = tally.tries {
            finding = finding.with_remarks(Remark::Note, [tries]);
        }
        finding.with_remarks(Remark::LeftOut, tally.left_out)
    }
}

fn summary(unmet: &[Unmet], met: &[String]) -> String {
    match (unmet, met) {
        ([], []) => "all met: no evidence is missing".to_owned(),
        ([], _) => format!("all met: {}", met.join("; ")),
        _ => listed(&Vec::from_iter(unmet.iter().map(Unmet::to_string)), REASONS_MAX, "; "),
    }
}

/// Completes the finding with what the others show: those that judge an obligation themselves, and what any of them has
/// left out. It becomes the last, because another one may name the cause.
pub(crate) fn conclude(findings: &mut Findings) {
    let Some((_, mut own)) = findings.extract_if(.., |(subject, _)| *subject == Subject::Obligations).next()
    else {
        return;
    };
    if findings.iter().any(|(_, finding)| finding.verdict > Verdict::Valid) {
        // Its note says which rate the tries exclude.
        own.remarks.remove(&Remark::Note);
    }
    for (subject, finding) in findings.iter_mut() {
        for phrase in finding.remarks.remove(&Remark::LeftOut).unwrap_or_default() {
            append(own.remarks.get_mut(&Remark::LeftOut), phrase);
        }
        let obligation = match subject {
            _ if matches!(finding.verdict, Verdict::Valid | Verdict::Invalid) => continue,
            Subject::End => Obligation::History,
            Subject::Faults => Obligation::Faults,
            Subject::Logs => Obligation::Logs,
            _ => continue,
        };
        append(own.run.unmet.as_mut(), obligation);
        if finding.verdict > own.verdict {
            own.verdict = finding.verdict;
            own.summary = format!("not all are met: see `{}`", finding.checker);
        }
    }
    findings.push((Subject::Obligations, own));
}

fn append<T: PartialEq>(list: Option<&mut Vec<T>>, item: T) {
    if let Some(list) = list
        && !list.contains(&item)
    {
        list.push(item);
    }
}
