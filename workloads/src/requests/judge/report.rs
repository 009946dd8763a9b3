//! What a verdict says about one file: its violations, its doubt, its excuses, and how much its rules were tested.

use std::collections::BTreeSet;

use ordeal_core::rules::Rule;
use ordeal_core::{Anomaly, FaultWindow, Key, Message};

use super::analysis::{Analysis, Conclusion, Violation};
use super::case::{Case, Fit};
use super::commits::Damage;
use super::doubt::Doubt;
use super::evidence::Proof;
use super::excuses::Excused;
use super::limits::{self, Tally};
use super::pairs::{Outcome, Pairs};
use super::rules::{
    ANSWERED, BROKEN_REQUEST, DURABLE, FRESH, Flaw, LIMITED, ONCE, PASSED_LIMIT, SERIAL, WHOLE, anomaly_name,
};
use super::script::{Address, Script};
use super::suspect::{Suspect, Symptom};
use super::{commits, words};
use crate::requests::file::Kind;
use crate::requests::trial::{Exchange, Purpose, Trial, Trials, is_failure};

/// What all files of a run have in common.
pub(super) struct Circumstances {
    pub(super) windows: Vec<FaultWindow>,
    /// From when to when each of those lasted, and each fault at a commit.
    pub(super) faults: Vec<(u64, u64)>,
    address: Address,
}

impl Circumstances {
    pub(super) fn of(windows: Vec<FaultWindow>, trials: &[Trials], address: Address) -> Self {
        let interruptions = trials.iter().flat_map(|it| &it.all).filter_map(Trial::interruption);
        let mut faults = Vec::from_iter(interruptions.map(|(_, write)| (write.began_ns, write.ended_ns)));
        faults.extend(windows.iter().map(|it| (it.from_ns, it.to_ns)));
        Circumstances { windows, faults, address }
    }
}

pub(super) struct Report<'a, 't> {
    pub(super) analysis: &'a Analysis<'t>,
    pub(super) circumstances: &'a Circumstances,
    pub(super) pairs: Pairs,
    conclusion: Conclusion<'a, 't>,
    limits: Vec<Tally<'t>>,
}

impl<'a, 't> Report<'a, 't> {
    pub(super) fn of(analysis: &'a Analysis<'t>, circumstances: &'a Circumstances) -> Self {
        let conclusion = analysis.conclude(&circumstances.faults);
        let races = conclusion.violations.iter().filter(|it| matches!(it.proof, Proof::Recurred { .. }));
        let broken = Vec::from_iter(races.filter_map(|it| it.example.kind().1));
        let unconfirmed = Vec::from_iter(conclusion.unconfirmed.iter().map(|it| it.case.pair()));
        let pairs = Pairs::of(analysis, &broken, &unconfirmed);
        let limits = limits::tallies(analysis.spec.file, analysis.trials);
        Report { analysis, circumstances, pairs, conclusion, limits }
    }

    pub(super) fn cases(&self) -> impl Iterator<Item = &Case<'t>> {
        self.analysis.cases_of_load()
    }

    pub(super) fn anomalies(&self) -> Vec<Anomaly> {
        let mut anomalies = Vec::from_iter(self.conclusion.violations.iter().map(|it| self.anomaly(it)));
        anomalies.extend(self.limits.iter().filter_map(|tally| self.passed_limit(tally)));
        anomalies.extend(self.broken_request());
        anomalies
    }

    pub(super) fn doubt(&self) -> Option<Doubt<'a, 't>> {
        Doubt::first(self.analysis, &self.conclusion.unconfirmed, &self.pairs)
    }

    /// Each kind of excuse, with its count and an example.
    pub(super) fn excuses(&self) -> Vec<(Excused, usize, String)> {
        let Analysis { spec, terms, trials, .. } = self.analysis;
        let mut excuses = Vec::new();
        let held = Vec::from_iter(trials.all.iter().filter(|it| it.was_held()).filter_map(|it| it.failure));
        if let Some(&first) = held.first() {
            let name = &spec.file.requests[first].name;
            let example = format!("`{name}` failed while a request was held at a call to the store");
            excuses.push((Excused::FailureInHold, held.len(), example));
        }
        let further = trials
            .all
            .iter()
            .filter(|it| matches!(it.purpose, Purpose::Control | Purpose::Again) && !it.was_held());
        let calm = self.calm_writes().filter(|it| is_failure(it.status())).map(|it| it.step.request);
        let failed = Vec::from_iter(calm.chain(further.filter_map(|it| it.failure)));
        if let Some(&first) = failed.first() {
            let why =
                if terms.failing.is_empty() { Excused::FailureWithoutRace } else { Excused::KnownFailure };
            let example = format!("`{}` failed while other requests ran", spec.file.requests[first].name);
            excuses.push((why, failed.len(), example));
        }
        for (&why, all) in &self.conclusion.excused {
            excuses.push((why, all.len(), words::sentence(spec.file, all[0].flaw, all[0])));
        }
        let damaged = Damage::all(self.analysis);
        if let (Some(first), None) = (damaged.first(), Damage::repeated(&damaged)) {
            excuses.push((Excused::DamagedOnce, damaged.len(), first.describe(spec.file)));
        }
        if let Some(odd) = self.pairs.named(Outcome::OddAnswers) {
            let example =
                format!("{odd} left a right state, but a request got an answer that it gets in no order");
            excuses.push((
                Excused::OddAnswer,
                self.cases().filter(|it| it.fit == Fit::AnswerOnly).count(),
                example,
            ));
        }
        if let [first, rest @ ..] = &Vec::from_iter(self.cases().filter(|it| it.has_skipped))[..] {
            let example = format!("key {} has greater numbers than its replays", first.trial.key);
            excuses.push((Excused::SkippedNumbers, 1 + rest.len(), example));
        }
        excuses
    }

    fn anomaly(&self, violation: &Violation<'_, 't>) -> Anomaly {
        let spec = self.analysis.spec;
        let Violation { flaw, proof, example, keys } = *violation;
        let case = &example.case;
        let mut lines = words::comparison(spec, example);
        lines.push(words::recurrence(spec, violation));
        let mut cited = Vec::from_iter(&case.trial.writes);
        match &example.symptom {
            Symptom::NoOrder => match case.wrong_read(spec) {
                Some(read) => cited.push(read.exchange),
                // Each read fits an order, but not the same one.
                None if example.is_late => {
                    cited.extend(case.early.last().into_iter().chain(case.late.last()).map(|it| it.exchange));
                }
                None => {}
            },
            Symptom::Failure(failed) => cited.push(failed),
            Symptom::Repeat(repeat) => {
                cited.extend(&repeat.answers[1].0.writes);
                cited.extend(repeat.answers.map(|(_, answer)| answer));
            }
        }
        let mut anomaly = anomaly(
            anomaly_name(flaw),
            &words::sentence(spec.file, flaw, example),
            lines,
            &case.trial.key,
            &cited,
            keys,
        );
        anomaly.fault_at_commit = commits::cause(spec.file, case.trial);
        if flaw != Flaw::StaleRead {
            anomaly.alternatives.extend(words::way_to_accept(spec, example));
        }
        if example.repaired_ns.is_some() {
            let seconds = self.analysis.terms.patience.as_secs();
            anomaly
                .alternatives
                .push(format!("If a job repairs that after more than {seconds} s, raise `--ready-timeout`."));
        }
        if flaw == Flaw::StaleRead {
            anomaly
                .alternatives
                .push("If reads may lag, say by how much, as in `# @settle 200ms`.".to_owned());
            return if spec.file.settle_ms > 0 { anomaly.time_bound() } else { anomaly };
        }
        if let Proof::Recurred { tries, .. } = proof {
            anomaly.recurred = Some([tries.hits, tries.runs]);
            anomaly.race_requests = Some(case.trial.scenario().named(spec.file));
            anomaly.known_as = example.kind().1.map(|pair| spec.file.pair_name(pair));
            // A script can only time its requests.
            let is_timed = |it: &Suspect<'_>| it.kind() == example.kind() && !it.case.trial.was_held();
            let has_script = example.has_script(spec) && self.analysis.suspects.iter().any(is_timed);
            anomaly.script = has_script.then(|| {
                let script = Script::of(self.analysis, violation, &self.circumstances.address);
                ordeal_core::Script {
                    text: script.text(),
                    variables: script.variables().into_keys().collect(),
                    argument: self.analysis.terms.url.is_none().then(|| "URL-OF-YOUR-SERVICE".to_owned()),
                }
            });
        }
        anomaly
    }

    /// The example is a key without a race if there is one, and has the fewest requests.
    fn passed_limit(&self, Tally { limit, passed, .. }: &Tally<'t>) -> Option<Anomaly> {
        let (trial, read) =
            passed.iter().min_by_key(|(it, _)| (it.purpose.is_race(), it.exchanges().count()))?;
        let (sentence, lines) = words::passed_limit(self.analysis.spec, limit, trial, read);
        let cited = Vec::from_iter(trial.lead.iter().chain(&trial.writes).chain([*read]));
        Some(anomaly(PASSED_LIMIT, &sentence, lines, &trial.key, &cited, passed.len()))
    }

    fn broken_request(&self) -> Option<Anomaly> {
        let Analysis { spec, terms, breakdown, .. } = self.analysis;
        let breakdown = breakdown.as_ref().filter(|it| it.lack(terms.patience).is_none())?;
        let (trial, failed) = *breakdown.failures.last()?;
        let sentence = words::breakdown(spec.file, breakdown);
        let keys = breakdown.failures.len();
        let mut anomaly = anomaly(BROKEN_REQUEST, &sentence, Vec::new(), &trial.key, &[failed], keys);
        anomaly
            .alternatives
            .push("If the service needs longer to recover, raise `--ready-timeout`.".to_owned());
        Some(anomaly.time_bound())
    }

    /// The rules that it could have broken, each with the number of its chances.
    pub(super) fn chances(&self) -> Vec<(&'static Rule, usize)> {
        let Analysis { spec, trials, .. } = self.analysis;
        let mut chances = vec![
            (&SERIAL, self.pairs.all_races()),
            (&ANSWERED, self.pairs.all_races()),
            (&FRESH, self.cases().map(|case| case.early.len()).sum()),
            (&ONCE, self.cases().flat_map(|case| &case.writes).filter(|it| it.is_repeated).count()),
        ];
        chances.extend(self.limits.iter().map(|tally| (&LIMITED, tally.answers)));
        let Some(last_ns) = self.circumstances.faults.iter().map(|(from_ns, _)| *from_ns).max() else {
            return chances;
        };
        let reread = BTreeSet::from_iter(trials.read_after_faults().map(|it| &it.key));
        let is_exposed = |case: &&Case<'_>| {
            let mut due = case.writes.iter().filter(|it| it.is_due).map(|it| it.exchange);
            reread.contains(&case.trial.key)
                && due.any(|it| it.ended_ns < last_ns && spec.is_lasting(it.step.request))
        };
        let at_commits = self.cases().filter_map(|it| it.trial.interruption()).count();
        chances.push((&DURABLE, self.cases().filter(is_exposed).count()));
        chances.push((&WHOLE, self.interrupted().count().max(at_commits)));
        chances
    }

    /// The requests of races without a hold that have ended before the first fault.
    fn calm_writes(&self) -> impl Iterator<Item = &Exchange> {
        let writes = self.cases().filter(|case| !case.trial.was_held()).flat_map(|case| &case.trial.writes);
        writes.filter(|it| self.circumstances.faults.iter().all(|(from_ns, _)| it.ended_ns < *from_ns))
    }

    /// The writes that got no decision.
    fn interrupted(&self) -> impl Iterator<Item = &Exchange> {
        let is_write = |it: &&Exchange| self.analysis.spec.file.requests[it.step.request].kind != Kind::Read;
        self.cases().flat_map(|case| &case.trial.writes).filter(is_write).filter(|it| !it.is_decided())
    }

    /// The names of the writes that none of these faults has interrupted.
    pub(super) fn spared(&self, windows: &[&FaultWindow]) -> Vec<String> {
        let file = self.analysis.spec.file;
        let was_hit = |it: &Exchange| {
            windows.iter().any(|window| window.from_ns <= it.ended_ns && it.began_ns <= window.to_ns)
        };
        let mut spared = file.of_kind(Kind::Write);
        spared.retain(|&write| !self.interrupted().any(|it| it.step.request == write && was_hit(it)));
        spared.into_iter().map(|write| file.quoted(write)).collect()
    }

    /// The errors that its writes have got in the load, but never alone.
    pub(super) fn errors_in_load(&self) -> Vec<String> {
        words::unusual_errors(self.analysis.spec, self.calm_writes())
    }

    /// The errors that interrupted writes have got when they were repeated with their ids.
    pub(super) fn errors_of_repeats(&self) -> Vec<String> {
        words::unusual_errors(self.analysis.spec, self.cases().filter_map(Case::repeat_of_unknown))
    }
}

fn anomaly(
    name: &str,
    sentence: &str,
    lines: Vec<String>,
    key: &String,
    cited: &[&Exchange],
    keys: usize,
) -> Anomaly {
    let mut events = Vec::new();
    for exchange in cited {
        if !events.contains(&exchange.events[0]) {
            events.extend(exchange.events);
        }
    }
    Anomaly {
        name: name.to_owned(),
        message: Message::new(format!("{sentence}.")).and_lines(&lines).of_key(Some(key)),
        key: Some(Key::Text(key.clone())),
        events,
        total: Some(keys as u64),
        explanation: lines,
        ..Anomaly::default()
    }
}
