//! What a plan changes in the races of a file, and in their verdict.

use std::collections::BTreeMap;
use std::time::Duration;

use ordeal_core::{BrokenPair, FaultStep, INTERRUPTED_WRITES_STAGE, Plan, URL_TARGET};

use super::file::{Kind, RequestFile};
use super::judge::{FAILED_REQUEST, RULES};

pub(super) const LOSE_RESPONSE: &str = "lose-response";
/// A pass needs so many timed races of each pair.
pub(super) const RACES_MIN: usize = 15;

#[derive(Clone, Default)]
pub(super) struct Terms {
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
    /// The pairs of which it only accepts that their requests fail.
    pub(super) failing: Vec<[usize; 2]>,
    /// Its other causes, such as `lost-write`. The judge of the run accepts those.
    pub(super) accepted: Vec<String>,
    /// With `--again`, the broken pairs, each with the timed and the steered races that it needs.
    pub(super) again: BTreeMap<[usize; 2], Needed>,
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
        Some(Needed { timed: own.timed.max(RACES_MIN), ..own })
    }

    /// Whether only the broken pairs race.
    pub(super) fn is_again(&self) -> bool {
        !self.again.is_empty() && !self.has_tries
    }

    /// Each pair of `--known` is written as a verdict prints it, with or without its anomaly.
    pub(super) fn of(plan: &Plan, file: &RequestFile) -> Result<Self, String> {
        let steers = plan.settings.steers == Some(true);
        let interrupts = |step: &FaultStep| {
            step.marks.stage.as_deref() == Some(INTERRUPTED_WRITES_STAGE) && step.fault == LOSE_RESPONSE
        };
        let mut terms = Terms {
            has_faults: !plan.all_fault_kinds().is_empty(),
            steers,
            has_tries: plan.settings.tries.is_some(),
            interrupts_commits: steers && plan.faults.iter().any(interrupts),
            patience: plan.ready_timeout(),
            url: plan.options.get(URL_TARGET).filter(|_| plan.target == URL_TARGET).cloned(),
            ..Terms::default()
        };
        for text in plan.settings.known.iter().flatten().chain(&file.known) {
            let (anomaly, names) = text.rsplit_once(':').unwrap_or(("", text));
            let is_own = RULES.all().any(|rule| rule.anomalies.contains(&anomaly.trim()));
            if !(is_own || anomaly.is_empty() && names.contains(" with ")) {
                terms.accepted.push(text.clone());
                continue;
            }
            let pair = parse_pair(file, names).ok_or_else(|| {
                format!(
                    "--known '{text}': expected two requests of {} that race, as in 'pay with cancel'",
                    file.name
                )
            })?;
            if anomaly.trim() == FAILED_REQUEST { terms.failing.push(pair) } else { terms.known.push(pair) }
        }
        for BrokenPair { pair, tries, is_steered } in plan.settings.again.iter().flatten() {
            let gone = || format!("--again: {pair} no longer race in {}", file.name);
            let needed = terms.again.entry(parse_pair(file, pair).ok_or_else(gone)?).or_default();
            let count = if *is_steered { &mut needed.steered } else { &mut needed.timed };
            *count = (*count).max(*tries as usize);
        }
        terms.known.retain(|pair| !terms.again.contains_key(pair));
        Ok(terms)
    }
}

fn parse_pair(file: &RequestFile, text: &str) -> Option<[usize; 2]> {
    let (first, second) = text.split_once(" with ")?;
    let [first, second] = [first, second].map(|name| file.find(name.trim_matches([' ', '`'])));
    let pair = [first?.min(second?), first?.max(second?)];
    let is_setup_twice = pair[0] == pair[1] && file.requests[pair[0]].kind == Kind::Setup;
    (is_setup_twice || file.pairs().contains(&pair)).then_some(pair)
}
