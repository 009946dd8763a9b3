//! What a plan changes in the races of a file, and in their verdict.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ordeal_core::{BrokenPair, FaultStep, INTERRUPTED_WRITES_STAGE, KnownCause, Plan, Symptom, URL_TARGET};

use super::api::Api;
use super::file::{Kind, RequestFile};
use super::judge::{FAILED_REQUEST, REPEATED_EFFECT, RULES};
use super::trial::Sequence;

pub(super) const LOSE_RESPONSE: &str = "lose-response";
/// A pass needs so many timed races of each pair.
pub(super) const RACES_MIN: usize = 15;

#[derive(Clone, Default)]
pub(super) struct Terms {
    /// Whether Ordeal has drafted the file in this run. It is then left out if it does not work.
    pub(super) is_draft: bool,
    /// The number of files that share the run.
    pub(super) objects: u32,
    /// Its share of the keys that may race in each phase.
    pub(super) keys: usize,
    pub(super) has_faults: bool,
    /// Whether a request can be held at its calls to a store.
    pub(super) steers: bool,
    /// Whether each write meets faults at its commits.
    pub(super) interrupts_commits: bool,
    /// How long the service may take to recover from faults.
    pub(super) patience: Duration,
    /// The service, if Ordeal has not started it.
    pub(super) url: Option<String>,
    /// The pairs that `--known` accepts. They race last, on keys of their own.
    pub(super) known: Vec<[usize; 2]>,
    /// The same for the races of a request with itself that have one request id.
    pub(super) known_repeats: Vec<[usize; 2]>,
    /// The pairs that it names without an anomaly. Of the others, a request that fails is another violation.
    pub(super) known_wholly: Vec<[usize; 2]>,
    /// The pairs of which it only accepts that their requests fail.
    pub(super) failing: Vec<[usize; 2]>,
    /// Its other causes, such as `lost-write`. The judge of the run accepts those, or else its campaign.
    pub(super) accepted: Vec<KnownCause>,
    /// With `--again`, the broken pairs, each with the timed and the steered races that it needs.
    pub(super) again: BTreeMap<[usize; 2], Needed>,
    /// The races of those pairs that went wrong.
    pub(super) witnesses: Vec<Sequence>,
    /// Whether `--again` also tries faults. Any pair may have met those, so all race.
    pub(super) has_tries: bool,
}

#[derive(Clone, Copy, Default)]
pub(super) struct Needed {
    pub(super) timed: usize,
    pub(super) steered: usize,
}

impl Terms {
    /// How often a pair must race for a pass; `None` if it does not race.
    pub(super) fn needed(&self, pair: [usize; 2]) -> Option<Needed> {
        let own = self.again.get(&pair).copied();
        let own = if self.is_again() { own? } else { own.unwrap_or_default() };
        // Its witnesses take turns.
        let turns = self.witnesses(pair).len().max(1);
        Some(Needed { timed: turns * own.timed.max(RACES_MIN), steered: turns * own.steered })
    }

    /// Whether `--known` accepts this race.
    pub(super) fn is_known(&self, race: &Sequence) -> bool {
        let known = if race.is_repeat() { &self.known_repeats } else { &self.known };
        known.contains(&race.pair())
    }

    /// Whether `--known` accepts that no order explains a key with these requests.
    pub(super) fn accepts_state(&self, race: &Sequence) -> bool {
        race.racing() == 2 && !race.is_repeat() && self.is_known(race)
    }

    /// Whether a pass needs no races of this pair, because it is known.
    pub(super) fn skips(&self, pair: [usize; 2]) -> bool {
        self.known.contains(&pair) && !self.again.contains_key(&pair)
    }

    /// The only races of this pair that count for `--again`. If there are none, any race counts.
    pub(super) fn witnesses(&self, pair: [usize; 2]) -> Vec<&Sequence> {
        self.witnesses.iter().filter(|it| it.pair() == pair).collect()
    }

    /// Whether only the broken pairs race.
    pub(super) fn is_again(&self) -> bool {
        !self.again.is_empty() && !self.has_tries
    }

    /// Whether a violation with this name and pair of requests may turn out not to fail the test.
    pub(super) fn may_accept(&self, anomaly: &str, pair: Option<String>) -> bool {
        let symptom = Symptom { anomaly: anomaly.to_owned(), fatal_line: pair };
        self.accepted.iter().any(|cause| cause.may_cover(&symptom))
    }

    /// The position and the terms of each file that races. Each pair of `--known` is written as a verdict prints it, with
    /// or without its anomaly.
    pub(super) fn of_all(plan: &Plan, api: &Api) -> Result<Vec<(usize, Self)>, String> {
        let known = api.known();
        let (races, others): (Vec<_>, Vec<_>) = plan.settings.accepted(&known).partition(|it| is_race(it));
        let of_file =
            |file: &Arc<RequestFile>| Terms { is_draft: api.is_draft(file), ..Terms::common(plan, &others) };
        let mut all = Vec::from_iter(api.files.iter().map(of_file).enumerate());
        for cause in races {
            let (at, pair) = find_pair(api, cause).ok_or_else(|| no_such_pair(api, cause))?;
            all[at].1.accept(cause, pair);
        }
        for broken in plan.settings.again.iter().flatten() {
            let gone = || format!("--again: {} no longer race in the files of this run", broken.pair);
            let (at, pair) = broken.pair.parse().ok().and_then(|it| find_pair(api, &it)).ok_or_else(gone)?;
            all[at].1.ask_again(broken, pair, &api.files[at]);
        }
        if all.iter().any(|(_, terms)| terms.is_again()) {
            all.retain(|(_, terms)| terms.is_again());
        }
        // The setups count as one more pair.
        let weight = |at: usize| api.files[at].pairs().len() + 1;
        let weights: usize = all.iter().map(|(at, _)| weight(*at)).sum();
        let objects = all.len() as u32;
        for (at, terms) in &mut all {
            terms.objects = objects;
            // A service that Ordeal did not start keeps the records.
            let share = (plan.keys as usize * weight(*at)).div_ceil(weights);
            terms.keys = if terms.url.is_some() { share } else { usize::MAX };
        }
        Ok(all)
    }

    fn common(plan: &Plan, accepted: &[&KnownCause]) -> Self {
        let steers = plan.settings.steers == Some(true);
        let interrupts = |step: &FaultStep| {
            step.marks.stage.as_deref() == Some(INTERRUPTED_WRITES_STAGE) && step.fault == LOSE_RESPONSE
        };
        let of_campaign = plan.settings.known_to_campaign.iter().flatten();
        Terms {
            has_faults: !plan.all_fault_kinds().is_empty(),
            steers,
            has_tries: plan.settings.tries.is_some(),
            interrupts_commits: steers && plan.faults.iter().any(interrupts),
            patience: plan.ready_timeout(),
            url: plan.options.get(URL_TARGET).filter(|_| plan.target == URL_TARGET).cloned(),
            accepted: of_campaign.chain(accepted.iter().copied()).cloned().collect(),
            ..Terms::default()
        }
    }

    fn accept(&mut self, cause: &KnownCause, pair: [usize; 2]) {
        match cause.anomaly() {
            Some(FAILED_REQUEST) => self.failing.push(pair),
            Some(REPEATED_EFFECT) => self.known_repeats.push(pair),
            Some(_) => self.known.push(pair),
            None => {
                self.known_wholly.push(pair);
                self.known.push(pair);
                self.known_repeats.push(pair);
            }
        }
    }

    fn ask_again(&mut self, broken: &BrokenPair, pair: [usize; 2], file: &RequestFile) {
        let needed = self.again.entry(pair).or_default();
        let count = if broken.is_steered { &mut needed.steered } else { &mut needed.timed };
        *count = (*count).max(broken.tries as usize);
        let witness = broken.requests.as_ref().and_then(|it| Sequence::of_names(file, it));
        self.witnesses.extend(witness.filter(|it| it.racing() == 2));
    }
}

/// Whether a known cause names a race. A file of requests judges those itself.
pub fn is_race(cause: &KnownCause) -> bool {
    let is_own = |anomaly: &str| RULES.all().any(|rule| rule.anomalies.contains(&anomaly));
    cause.anomaly().is_none_or(|anomaly| is_own(anomaly) && cause.has_line())
}

fn find_pair(api: &Api, cause: &KnownCause) -> Option<(usize, [usize; 2])> {
    api.files.iter().enumerate().find_map(|(at, file)| Some((at, pair_of(file, cause)?)))
}

fn no_such_pair(api: &Api, cause: &KnownCause) -> String {
    let example = api.files.iter().find_map(|file| Some(file.pair_name(*file.pairs().first()?)));
    let example = example.unwrap_or_default().replace('`', "");
    format!("--known '{cause}': expected two requests of one file that race, as in '{example}'")
}

fn pair_of(file: &RequestFile, cause: &KnownCause) -> Option<[usize; 2]> {
    let [first, second] = cause.pair()?.map(|name| file.find(name));
    let pair = [first?.min(second?), first?.max(second?)];
    let is_setup_twice = pair[0] == pair[1] && file.requests[pair[0]].kind == Kind::Setup;
    (is_setup_twice || file.pairs().contains(&pair)).then_some(pair)
}
