//! Decides which of the keys that no order explains are violations, and what is lacking to decide the others.
//!
//! The run sends what is lacking, and asks again. The checker asks once, so a history is judged as its run was. The
//! README has the table of the guards.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ordeal_core::{Schedule, Share};

use super::breakdown::Breakdown;
use super::case::{Case, Fit, SECOND_NS, Write, is_judged};
use super::evidence::{MissingEvidence, Need, Proof};
use super::excuses::Excused;
use super::repeats;
use super::rules::{Flaw, anomaly_name};
use super::spec::{REPLAYS_OF_DISTURBED, Sample, Specification};
use super::suspect::{Suspect, Symptom};
use super::tries::{Retried, Tries};
use crate::requests::file::Kind;
use crate::requests::terms::Terms;
use crate::requests::trial::{Exchange, Purpose, Sequence, Trial, Trials};

/// Each order is replayed this often, over a second, before a fault is blamed. A field may have few possible values.
const REPLAYS_MIN: usize = 4;
/// So many keys must show what needs a fault.
pub(in crate::requests) const KEYS_MIN: usize = 2;
/// A fault may still cause errors for this long after its healing.
const AFTERMATH_NS: u64 = 5_000_000_000;

pub(super) struct Violation<'a, 't> {
    pub(super) flaw: Flaw,
    pub(super) proof: Proof,
    pub(super) example: &'a Suspect<'t>,
    /// The number of keys of the load that show it.
    pub(super) keys: usize,
}

pub(in crate::requests) struct Analysis<'t> {
    pub(in crate::requests) spec: &'t Specification<'t>,
    pub(in crate::requests) lacks: Vec<MissingEvidence<'t>>,
    pub(super) explained: Vec<Case<'t>>,
    pub(super) suspects: Vec<Suspect<'t>>,
    pub(super) unread: Vec<&'t Trial>,
    /// The keys with an order that was not replayed.
    pub(super) unreplayed: Vec<&'t Trial>,
    pub(super) breakdown: Option<Breakdown<'t>>,
    retried: Vec<Retried>,
    pub(in crate::requests) trials: &'t Trials,
    pub(in crate::requests) terms: &'t Terms,
}

/// What the suspects of the load have turned out to be.
pub(super) struct Conclusion<'a, 't> {
    pub(super) violations: Vec<Violation<'a, 't>>,
    pub(super) unconfirmed: Vec<&'a Suspect<'t>>,
    pub(super) excused: BTreeMap<Excused, Vec<&'a Suspect<'t>>>,
}

impl<'t> Analysis<'t> {
    pub(in crate::requests) fn of(spec: &'t Specification<'t>, trials: &'t Trials, terms: &'t Terms) -> Self {
        Analysis::of_keys(spec, trials, terms, &|_| true)
    }

    /// Only of the pair whose races have gone wrong most often, because its proof takes the fewest requests.
    pub(in crate::requests) fn of_likeliest_pair(&self) -> Option<Self> {
        let mut shares = BTreeMap::<_, Share>::new();
        let wrong = self.suspects.iter().map(|it| it.case.trial).chain(self.unreplayed.iter().copied());
        let right = self.explained.iter().map(|it| (it.trial, 0));
        for (trial, hit) in wrong.map(|it| (it, 1)).chain(right) {
            let share = shares.entry(trial.scenario().pair()).or_default();
            share.hits += hit;
            share.runs += 1;
        }
        let lowest_rate = |share: &Share| share.interval().0;
        let suspected = shares.into_iter().filter(|(_, share)| share.hits > 0);
        let (pair, _) =
            suspected.max_by(|(_, one), (_, other)| lowest_rate(one).total_cmp(&lowest_rate(other)))?;
        Some(Analysis::of_keys(self.spec, self.trials, self.terms, &|it| it.scenario().pair() == pair))
    }

    fn of_keys(
        spec: &'t Specification<'t>,
        trials: &'t Trials,
        terms: &'t Terms,
        is_wanted: &dyn Fn(&Trial) -> bool,
    ) -> Self {
        let mut analysis = Analysis {
            spec,
            lacks: Vec::new(),
            explained: Vec::new(),
            suspects: Vec::new(),
            unread: Vec::new(),
            unreplayed: Vec::new(),
            breakdown: Breakdown::find(spec, trials),
            retried: Vec::new(),
            trials,
            terms,
        };
        let mut wanted = BTreeSet::new();
        let mut repeats = repeats::find(spec, trials);
        for trial in trials.all.iter().filter(|it| is_judged(spec, it) && is_wanted(it)) {
            let is_exposed = terms.has_faults && trial.purpose == Purpose::Load;
            let Some(case) = Case::of(spec, trial, is_exposed) else {
                if trial.purpose != Purpose::Known {
                    analysis.unread.push(trial);
                }
                continue;
            };
            let symptom = if case.fit.is_wrong() || case.ambiguity(spec).is_some() {
                Some(Symptom::NoOrder)
            } else {
                let counts = |failed: &&Exchange| {
                    !terms.failing.contains(&case.pair()) && (failed.is_blocked() || !trial.was_held())
                };
                let failure = case.failure(spec, trials).filter(counts);
                failure.map(Symptom::Failure).or(repeats.remove(&*trial.key).map(Symptom::Repeat))
            };
            let missing = analysis.missing_order(&case, symptom.is_some());
            match (symptom, &missing) {
                (None, _) => analysis.explained.push(case),
                (Some(_), Some(_)) if trial.purpose == Purpose::Known => {}
                (Some(_), Some(_)) => analysis.unreplayed.push(trial),
                (Some(symptom), None) => {
                    analysis.suspects.push(Suspect::of(spec, case, symptom, terms));
                }
            }
            wanted.extend(missing);
        }
        analysis
            .lacks
            .extend(wanted.into_iter().map(|sequence| MissingEvidence { need: Need::First, sequence }));
        analysis.lacks.extend(analysis.breakdown.as_ref().and_then(|it| it.lack(terms.patience)));
        if let Some(disturbance) = &spec.disturbance {
            let sequence = disturbance.sequence.clone();
            let done = spec.samples(&sequence).len();
            if done < REPLAYS_OF_DISTURBED {
                analysis
                    .lacks
                    .push(MissingEvidence { need: Need::More(3 * done, disturbance.delay), sequence });
            }
        }
        analysis.pursue();
        analysis
    }

    /// An order that must be replayed before the key is judged.
    fn missing_order(&self, case: &Case<'t>, is_suspect: bool) -> Option<Sequence> {
        let is_unclear = |it: &Write<'_>| !it.is_due && it.exchange.is_success();
        if !is_suspect && case.fit == Fit::Explained && !case.writes.iter().any(is_unclear) {
            return None;
        }
        let mut orders = case.orders();
        // Only the shorter orders show which answers come with an effect. Nothing can be read without a setup.
        let is_write = |it: &Write<'_>| self.spec.file.requests[it.exchange.step.request].kind != Kind::Setup;
        if case.racing().count() == case.writes.len() && case.writes.iter().all(is_write) {
            orders.extend(case.orders_with(&|_| false));
        }
        orders.into_iter().find(|it| self.spec.samples(it).is_empty())
    }

    /// Chooses witnesses among the suspects, and notes what they lack.
    fn pursue(&mut self) {
        let mut frequency = BTreeMap::new();
        let mut of_load =
            Vec::from_iter((0..self.suspects.len()).filter(|&at| self.suspects[at].gets_tries(self.spec)));
        // The replays of a request whose status varies prove nothing.
        let is_stable = |it: &Exchange| !self.spec.unstable.contains_key(&it.step.request);
        of_load.retain(|&at| self.suspects[at].case.trial.exchanges().all(is_stable));
        of_load
            .iter()
            .for_each(|&at| *frequency.entry(self.suspects[at].case.trial.scenario()).or_insert(0) += 1);
        // A witness whose race has recurred keeps its place when later keys show the same.
        let race_of = |it: &Suspect<'t>| (it.kind(), it.case.trial.scenario(), it.case.trial.hold());
        let tried = self.suspects.iter().filter(|it| it.case.trial.purpose == Purpose::Again);
        let recurred = BTreeSet::from_iter(tried.map(race_of));
        of_load.sort_by_cached_key(|&at| {
            let suspect = &self.suspects[at];
            (
                suspect.ambiguity.is_some(),
                !recurred.contains(&race_of(suspect)),
                suspect.is_weak,
                Need::Aged(Duration::from_nanos(suspect.age_ns)).is_slow(),
                !suspect.case.trial.was_held() && suspect.case.trial.interruption().is_none(),
                !suspect.case.trial.schedule.as_ref().is_some_and(Schedule::has_outdated_read),
                suspect.age_ns,
                suspect.case.writes.len() > 2,
                Reverse(frequency[&suspect.case.trial.scenario()]),
            )
        });
        let rereads = Vec::from_iter(self.suspects.iter().filter_map(|it| it.read_lack(self.trials.now_ns)));
        let mut witnesses = Vec::new();
        let mut kinds = BTreeSet::new();
        let mut with_fault = BTreeMap::new();
        for at in of_load {
            let suspect = &self.suspects[at];
            let count = with_fault.entry(suspect.flaw_with_fault).or_insert(0);
            if !suspect.may_recur(self.terms.has_faults) {
                *count += 1;
                if *count <= KEYS_MIN {
                    witnesses.push(at);
                }
            } else if kinds.insert(suspect.kind()) {
                // Without faults, the controls have aged like the races, so further replays come last.
                let (retried, lack) = self.tries().of(at);
                if retried.proof.is_none()
                    && (self.terms.has_faults || (lack.is_none() && rereads.is_empty()))
                {
                    witnesses.push(at);
                }
                let outdated = self.outdated_orders(suspect);
                self.retried.push(retried);
                self.lacks.extend(lack.into_iter().chain(outdated));
            }
        }
        let witnesses = witnesses.into_iter().map(|at| &self.suspects[at]);
        let unvetted = witnesses.filter(|it| it.fits_no_order());
        let mut lacks = Vec::from_iter(unvetted.flat_map(|it| self.replay_lacks(it)));
        // One replay serves all witnesses with its order, if it gets as old as the oldest. A slow one may be left out.
        lacks.sort_by_key(|it| (it.need.rank(), it.sequence.clone(), Reverse(it.need.age())));
        lacks.dedup_by_key(|it| (it.need.rank(), it.need.is_slow(), it.sequence.clone()));
        lacks.extend(rereads);
        self.lacks.extend(lacks);
    }

    fn tries(&self) -> Tries<'_, 't> {
        Tries {
            spec: self.spec,
            trials: self.trials,
            has_faults: self.terms.has_faults,
            suspects: &self.suspects,
        }
    }

    /// A replay of each order that has had none since the key began. The date may have changed meanwhile, or what the
    /// keys of another file have in common with it.
    fn outdated_orders(&self, suspect: &Suspect<'t>) -> Vec<MissingEvidence<'t>> {
        let is_newer = |it: &Sample<'_>| it.trial.began_ns > suspect.case.trial.began_ns;
        let mut orders = suspect.case.orders();
        orders.retain(|order| suspect.fits_no_order() && !self.spec.samples(order).iter().any(is_newer));
        orders.into_iter().map(|sequence| MissingEvidence { need: Need::Second, sequence }).collect()
    }

    fn replay_lacks(&self, suspect: &Suspect<'t>) -> Vec<MissingEvidence<'t>> {
        let lack = |sequence: Sequence| {
            let samples = self.spec.samples(&sequence);
            let is_aged = |it: &Sample<'_>| {
                it.trial.late.iter().any(|read| read.is_decided() && it.trial.age_ns(read) >= suspect.age_ns)
            };
            let stall = suspect.case.early_age();
            let is_as_slow =
                |it: &Sample<'_>| it.trial.early.iter().any(|read| it.trial.age_max(read) >= stall);
            let span_ns = samples.last()?.trial.began_ns.saturating_sub(samples.first()?.trial.began_ns);
            let need = match samples.len() {
                ..2 => Need::Second,
                _ if !samples.iter().any(is_aged) => Need::Aged(Duration::from_nanos(suspect.age_ns)),
                _ if stall.as_secs() > 0 && !samples.iter().any(is_as_slow) => Need::More(2, stall),
                count if count < REPLAYS_MIN || span_ns < SECOND_NS => {
                    Need::More(REPLAYS_MIN.saturating_sub(count).max(1), Duration::ZERO)
                }
                _ => return None,
            };
            Some(MissingEvidence { need, sequence })
        };
        suspect.case.orders().into_iter().filter_map(lack).collect()
    }

    /// Whether a race is confirmed, and `--known` cannot accept it.
    pub(in crate::requests) fn has_failed(&self) -> bool {
        self.retried.iter().any(|it| it.proof.is_some() && !self.may_accept(&self.suspects[it.example]))
    }

    /// The pairs whose race is confirmed, so that further races can add nothing.
    pub(in crate::requests) fn broken_pairs(&self) -> Vec<[usize; 2]> {
        let confirmed = self.retried.iter().filter(|it| it.proof.is_some());
        let examples = confirmed.map(|it| &self.suspects[it.example]).filter(|it| !self.may_accept(it));
        examples
            .map(Suspect::kind)
            .filter(|kind| kind.0 == Flaw::WrongState)
            .filter_map(|kind| kind.1)
            .collect()
    }

    fn may_accept(&self, example: &Suspect<'_>) -> bool {
        let pair = example.kind().1.map(|pair| self.spec.file.pair_name(pair));
        self.terms.may_accept(anomaly_name(example.flaw), pair)
    }

    /// Whether the service is a specification of itself, so that further races can be judged.
    pub(in crate::requests) fn is_sound(&self) -> bool {
        self.breakdown.is_none() && self.spec.unstable.is_empty() && self.spec.disturbance.is_none()
    }

    pub(super) fn cases_of_load(&self) -> impl Iterator<Item = &Case<'t>> {
        let all = self.explained.iter().chain(self.suspects.iter().map(|it| &it.case));
        all.filter(|case| case.trial.purpose == Purpose::Load)
    }

    fn is_known(&self, flaw: Flaw) -> bool {
        self.terms.accepted.iter().any(|it| it.to_string() == anomaly_name(flaw))
    }

    /// Whether no mask is left to learn that would explain it.
    fn is_vetted(&self, suspect: &Suspect<'t>) -> bool {
        self.replay_lacks(suspect).is_empty() && suspect.read_lack(self.trials.now_ns).is_none()
    }

    /// Whether each refused write has an id, and has got the status of a request that is sent twice with one id.
    fn is_refused_as_repeat(&self, suspect: &Suspect<'t>) -> bool {
        let is_answer_to_repeat = |own: &Exchange| {
            self.trials.all.iter().any(|trial| match &trial.writes[..] {
                [one, other] if one.step == other.step && one.step.request == own.step.request => {
                    [one, other].iter().any(|it| it.is_success())
                        && [one, other].iter().any(|it| it.status() == own.status())
                }
                _ => false,
            })
        };
        suspect.case.writes.iter().map(|it| it.exchange).filter(|it| it.is_refusal()).all(is_answer_to_repeat)
    }

    /// Why a suspect does not count, if it does not. `is_disturbed`: whether a fault came near its key.
    fn excuse(&self, suspect: &Suspect<'t>, faults: &[(u64, u64)], is_disturbed: bool) -> Option<Excused> {
        let may_lag = self.spec.file.settle_ms > 0 && suspect.flaw == Flaw::StaleRead && !suspect.is_late;
        let has_applied_error = suspect.case.fit == Fit::RefusedButApplied
            && suspect.case.writes.iter().all(|it| it.exchange.is_success() || !it.exchange.is_refusal());
        Some(match suspect.symptom {
            _ if has_applied_error && is_disturbed => Excused::ErrorInFault,
            _ if suspect.case.fit == Fit::RefusedButApplied
                && is_disturbed
                && self.is_refused_as_repeat(suspect) =>
            {
                Excused::RefusedAsRepeat
            }
            _ if may_lag && is_disturbed => Excused::Lag,
            Symptom::Failure(failed) if faults.iter().any(|(from_ns, _)| *from_ns <= failed.ended_ns) => {
                if is_disturbed {
                    Excused::FailureInFault
                } else {
                    Excused::FailureAfterFault
                }
            }
            Symptom::Failure(failed) if failed.is_blocked() || self.tries().controls(suspect).hits > 0 => {
                Excused::FailureWithoutRace
            }
            Symptom::NoOrder if is_disturbed && !suspect.case.fit.is_wrong() => Excused::AnswerInFault,
            _ if suspect.is_loose && is_disturbed => Excused::Loose,
            Symptom::NoOrder if is_disturbed && suspect.case.may_report_failure(self.spec) => {
                if self.is_known(Flaw::HalfApplied) { Excused::KnownPart } else { Excused::PartInFault }
            }
            _ => return None,
        })
    }

    /// `faults`: from when to when each was in force.
    pub(super) fn conclude(&self, faults: &[(u64, u64)]) -> Conclusion<'_, 't> {
        let mut rest = Vec::from_iter(self.suspects.iter().filter(|it| it.counts));
        let mut violations = Vec::new();
        let mut confirmed = Vec::new();
        for Retried { example, proof } in &self.retried {
            let example = &self.suspects[*example];
            let Some(proof) = proof.filter(|_| !confirmed.contains(&example.kind())) else { continue };
            let keys = rest.iter().filter(|it| it.kind() == example.kind()).count().max(1);
            violations.push(Violation { flaw: example.flaw, proof, example, keys });
            confirmed.push(example.kind());
        }
        // A race that needs no fault also explains what its pair did during one.
        let has_raced_wrongly = |it: &Suspect<'_>| {
            let explains = |flaw: Flaw| flaw != Flaw::FailedRequest || !it.fits_no_order();
            it.case.trial.writes.len() > 1
                && confirmed.iter().any(|(flaw, pair)| *pair == Some(it.case.pair()) && explains(*flaw))
        };
        // A race that may be accepted must not hide what its keys have lost afterwards.
        let is_any_accepted = violations.iter().any(|it| self.may_accept(it.example));
        let may_be_hidden = |it: &Suspect<'_>| {
            is_any_accepted && !it.may_recur(self.terms.has_faults) && it.is_late && !it.case.early.is_empty()
        };
        rest.retain(|it| may_be_hidden(it) || (!confirmed.contains(&it.kind()) && !has_raced_wrongly(it)));
        let is_disturbed = |it: &Suspect<'_>| {
            let Trial { began_ns, early, late, .. } = it.case.trial;
            let seen_ns = if it.is_late { late.last() } else { early.last().or(late.last()) }
                .map_or(0, |it| it.ended_ns);
            faults.iter().any(|(from_ns, to_ns)| {
                *from_ns <= seen_ns && *began_ns <= to_ns.saturating_add(AFTERMATH_NS)
            })
        };
        let mut excused = BTreeMap::<_, Vec<_>>::new();
        rest.retain(|it| {
            let Some(why) = self.excuse(it, faults, is_disturbed(it)) else { return true };
            excused.entry(why).or_default().push(*it);
            false
        });
        for flaw in
            BTreeSet::from_iter(rest.iter().filter(|it| it.fits_no_order()).map(|it| it.flaw_with_fault))
        {
            let all =
                Vec::from_iter(rest.iter().copied().filter(|it| it.flaw_with_fault == flaw && !it.is_weak));
            // What is known to happen needs no confirmation.
            let is_known = self.is_known(flaw);
            let is_proved = |it: &&&Suspect<'t>| is_known || (it.is_pursued(self.spec) && self.is_vetted(it));
            let proved = Vec::from_iter(all.iter().filter(is_proved));
            if proved.len() >= if is_known { 1 } else { KEYS_MIN }
                && self.spec.unstable.is_empty()
                && !self.spec.needs_quiet
                && all.iter().all(|it| is_disturbed(it))
            {
                violations.push(Violation {
                    flaw,
                    proof: Proof::Faults,
                    example: proved[0],
                    keys: all.len(),
                });
                rest.retain(|it| it.flaw_with_fault != flaw);
            }
        }
        // The tries of one suspect may have shown another.
        if violations.is_empty() && rest.is_empty() {
            rest.extend(self.suspects.iter().filter(|it| {
                it.case.trial.purpose == Purpose::Again
                    && !self.terms.is_known(&it.case.trial.scenario())
                    && (it.fits_no_order() || it.symptom.is_blocked_write())
            }));
        }
        Conclusion { violations, unconfirmed: rest, excused }
    }
}
