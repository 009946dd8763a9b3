//! What is wrong with a key that no order explains, if that needs no fault and if it does.

use std::time::Duration;

use super::ambiguity::Ambiguity;
use super::case::{Case, Fit, SECOND_NS, shows};
use super::evidence::{MissingEvidence, Need};
use super::repeats::Repeat;
use super::rules::Flaw;
use super::spec::Specification;
use crate::requests::file::Kind;
use crate::requests::terms::Terms;
use crate::requests::trial::{Exchange, Purpose, Sequence};

/// A key that is only wrong after the healing, or that refuses a write, must stay so for this long. A queue may still be
/// draining.
pub(super) const LASTING_NS: u64 = 3_000_000_000;

/// What shows that a key is wrong.
pub(super) enum Symptom<'t> {
    /// Its reads and answers fit no order.
    NoOrder,
    Failure(&'t Exchange),
    Repeat(Repeat<'t>),
}

impl Symptom<'_> {
    pub(super) fn is_blocked_write(&self) -> bool {
        matches!(self, Symptom::Failure(failed) if failed.is_blocked())
    }
}

pub(super) struct Suspect<'t> {
    pub(super) case: Case<'t>,
    pub(super) symptom: Symptom<'t>,
    pub(super) ambiguity: Option<Ambiguity>,
    /// Its flaw if that needs no fault, and if it does.
    pub(super) flaw: Flaw,
    pub(super) flaw_with_fault: Flaw,
    /// Whether only the reads after the healing show it.
    pub(super) is_late: bool,
    /// Until when a job may still complete or undo its interrupted write, if one may.
    pub(super) repaired_ns: Option<u64>,
    /// The age of the key when it was first seen to be wrong.
    pub(super) age_ns: u64,
    /// Whether only times or the order of lists show it.
    pub(super) is_loose: bool,
    /// Whether it is loose or only blocked, or differs from an order only in fields that no write is known to change.
    /// Only controls can then show that it is no noise.
    pub(super) is_weak: bool,
    /// Whether it is of the load, or of a known race with another flaw than the accepted one.
    pub(super) counts: bool,
}

impl<'t> Suspect<'t> {
    pub(super) fn of(spec: &Specification<'t>, case: Case<'t>, symptom: Symptom<'t>, terms: &Terms) -> Self {
        let trial = case.trial;
        // A job may take so long to complete or undo an interrupted write.
        let repair_time = terms.interrupts_commits.then_some(terms.patience);
        let is_late = case.fit.is_wrong() && !case.fit_with(spec, &Vec::from_iter(&case.early)).is_wrong();
        let first_late = trial.late.iter().take(case.late.len()).next_back();
        let decisive = if is_late { first_late } else { trial.early.last().or(trial.writes.last()) };
        let flaw = match symptom {
            Symptom::NoOrder => flaw(spec, &case),
            Symptom::Failure(_) => Flaw::FailedRequest,
            Symptom::Repeat(_) => Flaw::RepeatedValue,
        };
        let is_constant =
            |fields: &Vec<_>| !fields.is_empty() && !fields.iter().any(|it| spec.is_changing(it));
        let is_loose = case.is_loosely_explained(spec);
        let interrupted = trial.writes.iter().filter(|it| !it.is_decided() && case.fit.is_wrong());
        let interrupted_ns = interrupted.map(|it| it.ended_ns).max();
        let counts = match (trial.purpose, flaw) {
            (Purpose::Known, Flaw::FailedRequest) => !terms.known_wholly.contains(&case.pair()),
            (Purpose::Load, Flaw::FailedRequest) => true,
            (Purpose::Load, _) => !terms.accepts_state(&trial.scenario()),
            _ => false,
        };
        Suspect {
            counts,
            flaw,
            repaired_ns: interrupted_ns.zip(repair_time).map(|(ns, time)| ns + time.as_nanos() as u64),
            flaw_with_fault: flaw_with_fault(spec, &case, flaw, is_late),
            is_late,
            age_ns: decisive.map_or(0, |it| trial.age_ns(it)).max(SECOND_NS),
            is_loose,
            ambiguity: case.ambiguity(spec),
            is_weak: is_loose
                || symptom.is_blocked_write()
                || (case.fit == Fit::WrongState && case.differences(spec).iter().any(is_constant)),
            case,
            symptom,
        }
    }

    /// Whether the same requests may show it again on the healed system.
    pub(super) fn may_recur(&self, has_faults: bool) -> bool {
        let trial = self.case.trial;
        let has_changed_in_faults =
            has_faults && self.is_late && !self.case.early.is_empty() && self.flaw != Flaw::StaleRead;
        let attempts = trial.writes.iter().filter(|it| !it.step.follows_race()).count();
        !self.fits_no_order()
            || ((!has_faults || trial.writes.iter().all(|it| it.status().is_some()))
                && (attempts == 2 || !has_faults || self.flaw == Flaw::StaleRead)
                && !has_changed_in_faults)
    }

    /// Whether it is a key of the load, the effects of all its writes are compared, and it is not ambiguous.
    pub(super) fn is_pursued(&self, spec: &Specification<'t>) -> bool {
        self.ambiguity.is_none() && self.gets_tries(spec)
    }

    /// A gap in a list is no violation, but the controls of its tries may show that it is noise.
    pub(super) fn gets_tries(&self, spec: &Specification<'t>) -> bool {
        self.counts
            && matches!(self.ambiguity, None | Some(Ambiguity::Skipped))
            && self.case.changes(spec).all(|it| spec.is_visible(it.exchange.step.request))
    }

    /// Another read, if only a late one shows it, or a job may repair it.
    pub(super) fn read_lack(&self, now_ns: u64) -> Option<MissingEvidence<'t>> {
        let Case { trial, late, .. } = &self.case;
        let lasting_ns = self.is_late.then_some(trial.late.first()?.ended_ns + LASTING_NS);
        let due_ns = lasting_ns.max(self.repaired_ns)?;
        let need = Need::Reread(trial, Duration::from_nanos(due_ns.saturating_sub(now_ns)));
        let has_lasted = late.iter().any(|read| read.exchange.ended_ns >= due_ns);
        (!has_lasted).then(|| MissingEvidence { need, sequence: self.case.trial.scenario() })
    }

    pub(super) fn fits_no_order(&self) -> bool {
        matches!(self.symptom, Symptom::NoOrder)
    }

    /// Whether `curl` can show it: on one key that is set up, and in answers that come.
    pub(super) fn has_script(&self, spec: &Specification<'t>) -> bool {
        match self.symptom {
            _ if self.case.trial.scenario().racing() < 2 => false,
            _ if spec.file.requests[self.case.pair()[0]].kind == Kind::Setup => false,
            Symptom::NoOrder => {
                self.flaw != Flaw::StaleRead
                    && self.case.reverted_name().is_none()
                    && self.case.decisive_mismatch(spec).is_none()
            }
            Symptom::Failure(failed) => failed.status().is_some() && !failed.is_busy(),
            Symptom::Repeat(_) => false,
        }
    }

    /// Suspects of one kind probably have one cause.
    pub(super) fn kind(&self) -> (Flaw, Option<[usize; 2]>) {
        match self.flaw {
            Flaw::StaleRead | Flaw::RepeatedValue => (self.flaw, None),
            Flaw::RepeatedEffect | Flaw::FailedRequest => (self.flaw, Some(self.case.pair())),
            _ => (Flaw::WrongState, Some(self.case.pair())),
        }
    }
}

/// What is wrong with a key, if that needs no fault.
fn flaw(spec: &Specification<'_>, case: &Case<'_>) -> Flaw {
    match case.fit {
        Fit::AnswerOnly => Flaw::WrongAnswer,
        _ if is_right_on_a_node(spec, case, false) => Flaw::StaleRead,
        _ if case.writes.iter().any(|it| it.is_repeated) => Flaw::RepeatedEffect,
        Fit::BothAccepted => Flaw::BothAccepted,
        Fit::RefusedButApplied => Flaw::RefusedButApplied,
        Fit::WrongAnswer => Flaw::WrongAnswer,
        _ => Flaw::WrongState,
    }
}

/// What that flaw is if it needs a fault.
fn flaw_with_fault(spec: &Specification<'_>, case: &Case<'_>, flaw: Flaw, is_late: bool) -> Flaw {
    match flaw {
        // If the later of two overwrites is lost, the key looks like their other order.
        Flaw::StaleRead if is_late && !is_right_on_a_node(spec, case, true) => Flaw::LostWrite,
        Flaw::WrongState | Flaw::RepeatedEffect
            if (is_late && !case.early.is_empty()) || has_earlier_state(spec, case) =>
        {
            Flaw::LostWrite
        }
        Flaw::WrongState
            if case.writes.iter().any(|it| !it.is_known) || case.trial.interruption().is_some() =>
        {
            Flaw::HalfApplied
        }
        Flaw::WrongState | Flaw::BothAccepted if case.trial.has_rested() => Flaw::LostWrite,
        other => other,
    }
}

/// Whether an order explains the late reads of one node, perhaps together with the early reads of all.
fn is_right_on_a_node(spec: &Specification<'_>, case: &Case<'_>, with_early_reads: bool) -> bool {
    let early = if with_early_reads { &case.early[..] } else { &[] };
    case.late.iter().any(|own| {
        let of_node = case.late.iter().filter(|read| read.exchange.node == own.exchange.node);
        !case.fit_with(spec, &Vec::from_iter(early.iter().chain(of_node))).is_wrong()
    })
}

/// Whether the key is now as it was before one of its acknowledged writes, or is gone.
fn has_earlier_state(spec: &Specification<'_>, case: &Case<'_>) -> bool {
    let own = case.trial.sequence([]);
    let due = case.writes.iter().filter(|it| it.is_due).count();
    let is_earlier = |other: &Sequence| {
        own.lead.starts_with(&other.lead)
            && (other.writes.len() < due || (other.writes.is_empty() && other.lead != own.lead))
    };
    let mut earlier =
        spec.samples.iter().filter(|(other, _)| is_earlier(other)).flat_map(|(_, all)| all.first());
    let late = Vec::from_iter(&case.late);
    late.iter().all(|read| read.exchange.status() == Some(404)) || earlier.any(|it| shows(spec, &late, it))
}
