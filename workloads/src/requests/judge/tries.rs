//! Decides from further tries whether a race goes wrong more often than its controls.

use std::collections::BTreeSet;
use std::time::Duration;

use ordeal_core::Share;

use super::evidence::{MissingEvidence, Need, Placement, Proof};
use super::rules::Flaw;
use super::spec::Specification;
use super::suspect::{LASTING_NS, Suspect, Symptom};
use crate::requests::trial::{Purpose, Trial, Trials};

/// For each key that has shown it, a race is tried again for about this long, within these bounds.
const TRYING_NS: u64 = 5_000_000_000;
const TRIES_PER_KEY_MIN: usize = 60;
const TRIES_PER_KEY_MAX: usize = 300;
/// So many keys earn tries.
const TRIED_KEYS_MAX: usize = 10;
/// What faults or the load may explain gets fewer tries.
const TRIES_OF_EXPLAINED: usize = 12;
/// The bounds of a batch of tries.
const BATCH_MIN: usize = 6;
const BATCH_MAX: usize = 200;
/// So many tries on one key at a time show whether a script can see a confirmed race.
pub(super) const TRIES_ALONE: usize = 12;
/// A race must go wrong again this often, and its excess over the controls must be this unlikely by chance.
const RECURRENCES: usize = 2;
const CHANCE_MAX: f64 = 0.001;
/// Each of its two requests may meet what the controls meet, so it must also go wrong this many times as often.
const EXCESS_MIN: f64 = 2.0;

/// A kind of suspect that was tried again.
pub(super) struct Retried {
    /// The position of a suspect with that race.
    pub(super) example: usize,
    /// `None` unless it is confirmed.
    pub(super) proof: Option<Proof>,
}

pub(super) struct Tries<'a, 't> {
    pub(super) spec: &'t Specification<'t>,
    pub(super) trials: &'t Trials,
    pub(super) has_faults: bool,
    pub(super) suspects: &'a [Suspect<'t>],
}

impl<'t> Tries<'_, 't> {
    /// How the race of the suspect at this position has fared again, and the tries that it still needs.
    pub(super) fn of(&self, witness: usize) -> (Retried, Option<MissingEvidence<'t>>) {
        let suspect = &self.suspects[witness];
        let sequence = suspect.case.trial.scenario();
        let hold = suspect.case.trial.hold();
        // A race that has failed lacks the requests after it.
        let is_same_race = |it: &&Trial| {
            let other = it.scenario();
            !(self.spec.needs_quiet && it.is_interleaved)
                && it.hold() == hold
                && other.lead == sequence.lead
                && other.writes.len() >= sequence.racing()
                && sequence.writes.starts_with(&other.writes)
        };
        let [tries, of_load] = [Purpose::Again, Purpose::Load]
            .map(|it| Vec::from_iter(self.trials.of_purpose(it).filter(is_same_race)));
        let mut wrong = self.alike(suspect.kind(), &tries);
        // A wrong state that a restart has repaired looks like a stale read. The tries show what it is.
        let is_repaired = suspect.flaw == Flaw::StaleRead && wrong.is_empty() && tries.len() >= 4 * BATCH_MIN;
        if is_repaired {
            wrong = self.alike((Flaw::WrongState, Some(sequence.pair())), &tries);
        }
        // Where keys disturb each other, a key of the load may show the requests of another, and so proves nothing.
        let example = match wrong.first() {
            Some(&tried) if is_repaired || self.spec.needs_quiet => tried,
            _ => witness,
        };
        let again = Share { hits: wrong.len() as u32, runs: tries.len() as u32 };
        let mut races = again;
        if !self.has_faults {
            races.hits += self.alike(suspect.kind(), &of_load).len() as u32;
            races.runs += of_load.len() as u32;
        }
        // A fault may have broken a request for good, so failed tries are compared with the controls beside them.
        let last_failed = wrong.last().map(|&at| &self.suspects[at]).filter(|it| !it.fits_no_order());
        let controls = self.controls(last_failed.unwrap_or(suspect));
        // Controls on other keys get repeated values too. What the replays show of such a field rules out chance.
        let is_significant = suspect.flaw == Flaw::RepeatedValue || exceeds(races, controls);
        let is_confirmed = is_significant && wrong.len() >= RECURRENCES;
        let is_alone = wrong.iter().any(|&at| !self.suspects[at].case.trial.is_interleaved);
        let lone_tries = tries.iter().filter(|it| !it.is_interleaved).count();
        let tries_left = self.tries_max(suspect, wrong.len(), controls).saturating_sub(tries.len());
        let (races, controls_per_race) = if is_confirmed {
            let is_open = !is_alone && suspect.has_script(self.spec);
            (if is_open { TRIES_ALONE.saturating_sub(lone_tries).min(BATCH_MIN / 2) } else { 0 }, 0)
        } else {
            (
                (tries.len() / 2).clamp(BATCH_MIN, BATCH_MAX).min(tries_left),
                if tries.is_empty() { 1 } else { 2 },
            )
        };
        let lack = (races > 0).then(|| {
            let writes = &suspect.case.trial.writes;
            let times_ns =
                writes.iter().filter(|it| it.is_decided()).map(|it| it.ended_ns.saturating_sub(it.began_ns));
            let time = Duration::from_nanos(times_ns.max().unwrap_or(0));
            let same_node = writes.iter().take(2).all(|write| write.node == writes[0].node);
            let pause = Duration::from_nanos(if suspect.symptom.is_blocked_write() { LASTING_NS } else { 0 });
            MissingEvidence {
                need: Need::Tries {
                    races,
                    controls: controls_per_race,
                    is_alone: is_confirmed || self.spec.needs_quiet || hold.is_some(),
                    placement: Placement { same_node, time, pause, hold },
                },
                sequence,
            }
        });
        let has_lasted =
            wrong.iter().filter(|&&at| self.suspects[at].read_lack(self.trials.now_ns).is_none()).count()
                >= RECURRENCES;
        let needs_load = !is_alone && lone_tries >= TRIES_ALONE;
        let proof = Proof::Recurred { tries: again, controls, needs_load };
        (
            Retried {
                example,
                proof: (is_confirmed && has_lasted && suspect.ambiguity.is_none()).then_some(proof),
            },
            lack,
        )
    }

    /// The positions of the suspects of a kind among these keys.
    fn alike(&self, kind: (Flaw, Option<[usize; 2]>), keys: &[&Trial]) -> Vec<usize> {
        let keys = BTreeSet::from_iter(keys.iter().map(|it| &it.key));
        let is_alike = |it: &Suspect<'t>| keys.contains(&it.case.trial.key) && it.kind() == kind;
        (0..self.suspects.len()).filter(|&at| is_alike(&self.suspects[at])).collect()
    }

    /// How often the same requests have gone wrong like this one at a time. For a failure, only the controls on its side
    /// of the healing count.
    pub(super) fn controls(&self, suspect: &Suspect<'t>) -> Share {
        let Symptom::Failure(failed) = suspect.symptom else {
            let all = suspect.case.orders().into_iter().filter_map(|order| self.spec.controls.get(&order));
            return all.fold(Share::default(), |sum, it| Share {
                hits: sum.hits + it.hits,
                runs: sum.runs + it.runs,
            });
        };
        let request = failed.step.request;
        let has_failed = |it: &Trial| it.failure == Some(request);
        let controls = self.trials.of_purpose(self.spec.control_purpose());
        let healed_ns = self.trials.healed_ns();
        let beside = controls.filter(|it| (it.began_ns < healed_ns) == (failed.ended_ns < healed_ns));
        beside.filter(|it| it.exchanges().any(|it| it.step.request == request)).map(has_failed).collect()
    }

    /// `recurrences`: how many of its tries have gone wrong.
    fn tries_max(&self, suspect: &Suspect<'t>, recurrences: usize, controls: Share) -> usize {
        if controls.interval().0 * EXCESS_MIN > 1.0 {
            return 0;
        }
        let is_strong =
            |it: &&Suspect<'t>| it.kind() == suspect.kind() && it.is_pursued(self.spec) && !it.is_weak;
        // One fault can damage many keys, so those earn tries only once the race has recurred without it.
        let may_be_of_fault = self.has_faults && recurrences == 0;
        let keys = if may_be_of_fault { 1 } else { self.suspects.iter().filter(is_strong).count().max(1) };
        let trial = suspect.case.trial;
        let affordable = TRYING_NS / trial.busy_until_ns.saturating_sub(trial.began_ns).max(1);
        let per_key = (affordable as usize).clamp(TRIES_PER_KEY_MIN, TRIES_PER_KEY_MAX);
        let may_be_legal = self.has_faults || suspect.symptom.is_blocked_write();
        let is_common = controls.hits > 0 || (may_be_legal && recurrences == 0);
        if self.spec.needs_quiet || (suspect.flaw == Flaw::FailedRequest && is_common) {
            return TRIES_OF_EXPLAINED * (1 + recurrences.min(TRIED_KEYS_MAX));
        }
        per_key * (keys + recurrences).min(TRIED_KEYS_MAX)
    }
}

fn exceeds(races: Share, controls: Share) -> bool {
    let rate = |it: Share| f64::from(it.hits) / f64::from(it.runs.max(1));
    races.chance_of_excess(controls) <= CHANCE_MAX && rate(races) >= EXCESS_MIN * rate(controls)
}
