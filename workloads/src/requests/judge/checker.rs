//! The checker of the workload: from the history to the analysis, and from that to a finding.

use std::collections::BTreeSet;
use std::sync::Arc;

use ordeal_core::rules::Excuse;
use ordeal_core::text::count;
use ordeal_core::{
    Anomaly, Checker, Event, FaultWindow, Finding, Intake, Key, Message, Operation, Remark, RunEvent,
    Timeline, Verdict, schedules_in_words,
};
use serde::Deserialize;
use serde_json::Value;

use super::analysis::{Analysis, Conclusion, Violation};
use super::case::{Case, Fit};
use super::commits::Damage;
use super::doubt::Doubt;
use super::evidence::Proof;
use super::excuses::Excused;
use super::limits::{self, Tally};
use super::pairs::{Outcome, Pairs};
use super::rules::{
    ANSWERED, BROKEN_REQUEST, DURABLE, FRESH, Flaw, LIMITED, NAME, ONCE, PASSED_LIMIT, RULES, SERIAL, WHOLE,
    anomaly_name,
};
use super::schedules::Schedules;
use super::script::{Address, Script};
use super::spec::Specification;
use super::suspect::{Suspect, Symptom};
use super::{commits, known, words};
use crate::http::local_host;
use crate::requests::answer::Received;
use crate::requests::file::{Kind, RequestFile};
use crate::requests::terms::{LOSE_RESPONSE, Terms};
use crate::requests::trial::{Exchange, Invocation, Purpose, Trial, Trials, is_failure};

pub(in crate::requests) struct RequestChecker {
    pub(in crate::requests) file: Arc<RequestFile>,
    pub(in crate::requests) terms: Terms,
}

impl Checker for RequestChecker {
    fn name(&self) -> String {
        NAME.to_owned()
    }

    fn intake(&self) -> Option<Box<dyn Intake + '_>> {
        Some(Box::new(Observed { checker: self, operations: Vec::new(), events: Vec::new() }))
    }
}

struct Observed<'c> {
    checker: &'c RequestChecker,
    /// The input of each, the index and the time of its invocation, its completion without the value, and its answer.
    operations: Vec<(Invocation, (u64, u64), Event, Received)>,
    /// Those of the harness.
    events: Vec<Event>,
}

impl Intake for Observed<'_> {
    fn take(&mut self, op: &Operation<'_>) {
        let end = op.complete.unwrap_or(op.invoke);
        let input =
            Invocation { body: Value::Null, ..Invocation::deserialize(&op.invoke.value).unwrap_or_default() };
        let completion = Event { value: Value::Null, ..end.clone() };
        self.operations.push((input, (op.invoke.index, op.invoke.time), completion, Received::of(end)));
    }

    fn mark(&mut self, event: &Event) {
        self.events.push(event.clone());
    }

    fn finish(self: Box<Self>) -> Finding {
        let Observed { checker, mut operations, events } = *self;
        let mut trials = Trials::default();
        operations.sort_by_key(|(_, _, end, _)| end.index);
        for (input, invocation, end, answer) in operations {
            trials.add(&checker.file, &input, invocation, &end, answer);
        }
        events.iter().for_each(|event| trials.add_schedule(event));
        let spec = Specification::of(&checker.file, &trials);
        let analysis = Analysis::of(&spec, &trials, &checker.terms);
        let windows = Timeline::of(&events).faults;
        let interruptions = trials.all.iter().filter_map(Trial::interruption);
        let mut faults = Vec::from_iter(interruptions.map(|(_, write)| (write.began_ns, write.ended_ns)));
        faults.extend(windows.iter().map(|it| (it.from_ns, it.to_ns)));
        let conclusion = analysis.conclude(&faults);
        let given = checker.terms.url.clone().map(|url| Address { url, host: None });
        let address = given.or_else(|| events.iter().find_map(first_node)).unwrap_or_default();
        let limits = limits::tallies(&checker.file, &trials);
        Report { analysis: &analysis, conclusion, limits, windows, faults, address }.finding()
    }
}

/// A node in a shell of `ordeal up`.
fn first_node(event: &Event) -> Option<Address> {
    let RunEvent::HttpPorts(ports) = RunEvent::of(event)? else { return None };
    let (node, &port) = ports.first_key_value()?;
    Some(Address { url: format!("http://{node}:{port}"), host: Some(local_host(port)) })
}

struct Report<'a, 't> {
    analysis: &'a Analysis<'t>,
    conclusion: Conclusion<'a, 't>,
    limits: Vec<Tally<'t>>,
    windows: Vec<FaultWindow>,
    /// From when to when each of those lasted, and each fault at a commit.
    faults: Vec<(u64, u64)>,
    address: Address,
}

impl<'t> Report<'_, 't> {
    fn cases(&self) -> impl Iterator<Item = &Case<'t>> {
        self.analysis.cases_of_load()
    }

    fn finding(&self) -> Finding {
        let Conclusion { violations, unconfirmed, .. } = &self.conclusion;
        let races = violations.iter().filter(|it| matches!(it.proof, Proof::Recurred { .. }));
        let broken = Vec::from_iter(races.filter_map(|it| it.example.kind().1));
        let pairs =
            Pairs::of(self.analysis, &broken, &Vec::from_iter(unconfirmed.iter().map(|it| it.case.pair())));
        let doubt = Doubt::first(self.analysis, unconfirmed, &pairs);
        let mut anomalies = Vec::from_iter(violations.iter().map(|violation| self.anomaly(violation)));
        anomalies.extend(self.limits.iter().filter_map(|tally| self.passed_limit(tally)));
        anomalies.extend(self.broken_request());
        // A run that has found a bug does not go on until each pair has raced enough.
        let has_failed =
            anomalies.iter().any(|it| !self.analysis.terms.may_accept(&it.name, it.known_as.clone()));
        let doubt = doubt.filter(|it| !has_failed || !matches!(it, Doubt::FewRaces(_)));
        let doubt = doubt.map(|doubt| doubt.describe(self.analysis));
        let mut notes = self.notes();
        notes.extend(known::notes(self.analysis));
        let finding = if !anomalies.is_empty() {
            let keys = count(anomalies.iter().filter_map(|it| it.total).sum::<u64>() as usize, "key");
            notes.extend(doubt.clone());
            Finding {
                anomalies,
                incomplete: doubt,
                ..Finding::new(NAME, Verdict::Invalid, format!("{keys} went wrong"))
            }
        } else if let Some(doubt) = doubt {
            Finding::new(NAME, Verdict::Unknown, doubt)
        } else {
            let keys = count(self.cases().count(), "key");
            let of_holds = pairs.worth_of_holds().filter(|_| self.analysis.terms.is_again());
            notes.splice(
                ..0,
                pairs
                    .worth()
                    .into_iter()
                    .chain(of_holds)
                    .chain(self.steered())
                    .chain(commits::count(self.analysis)),
            );
            Finding::new(NAME, Verdict::Valid, format!("an order of its requests explains each of {keys}"))
        };
        let finding = self.with_pairs(self.with_chances(finding, pairs.all_races()), &pairs, notes);
        self.excuses(&pairs).into_iter().fold(finding, |finding, (why, count, example)| {
            let (rule, ground) = why.rule_and_ground();
            finding.excusing(&RULES, rule, &Excuse { count, example, ground })
        })
    }

    /// Each kind of excuse, with its count and an example.
    fn excuses(&self, pairs: &Pairs) -> Vec<(Excused, usize, String)> {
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
        if let Some(odd) = pairs.named(Outcome::OddAnswers) {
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
        if anomaly.fault_at_commit.is_some() {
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
            anomaly.alternatives.extend(words::way_to_accept(spec, example));
            anomaly.known_as = example.kind().1.map(|pair| spec.file.pair_name(pair));
            // A script can only time its requests.
            let is_timed = |it: &Suspect<'_>| it.kind() == example.kind() && !it.case.trial.was_held();
            let has_script = example.has_script(spec) && self.analysis.suspects.iter().any(is_timed);
            anomaly.script = has_script.then(|| {
                let script = Script::of(self.analysis, violation, &self.address);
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

    fn with_chances(&self, finding: Finding, races: usize) -> Finding {
        let Analysis { spec, terms, trials, .. } = self.analysis;
        let file = spec.file;
        let writes = || self.cases().flat_map(|case| &case.writes);
        let mut finding = finding
            .tested(&SERIAL, races)
            .tested(&ANSWERED, races)
            .tested(&FRESH, self.cases().map(|case| case.early.len()).sum())
            .tested(&ONCE, writes().filter(|it| it.is_repeated).count());
        if !self.limits.is_empty() {
            finding = finding.tested(&LIMITED, self.limits.iter().map(|it| it.answers).sum());
        }
        if !file.requests.iter().any(|it| it.kind == Kind::Write && it.may_repeat()) {
            finding = finding.not_tested(&ONCE, "no write has a {{request_id}}");
        }
        let Some(last_ns) = self.faults.iter().map(|(from_ns, _)| *from_ns).max() else {
            let why = match terms.url {
                Some(_) => {
                    "faults need a service that Ordeal starts; give `--target` with its Compose file or manifest in place of `--url`"
                }
                None => "the run had no faults",
            };
            return finding.not_tested(&DURABLE, why).not_tested(&WHOLE, why);
        };
        let reread = BTreeSet::from_iter(trials.read_after_faults().map(|it| &it.key));
        let is_exposed = |case: &&Case<'_>| {
            let mut due = case.writes.iter().filter(|it| it.is_due).map(|it| it.exchange);
            reread.contains(&case.trial.key)
                && due.any(|it| it.ended_ns < last_ns && spec.is_lasting(it.step.request))
        };
        finding.tested(&DURABLE, self.cases().filter(is_exposed).count()).tested(
            &WHOLE,
            self.interrupted().count().max(self.cases().filter_map(|it| it.trial.interruption()).count()),
        )
    }

    /// How many schedules were tried, if any.
    fn steered(&self) -> Option<String> {
        let Analysis { spec, trials, .. } = self.analysis;
        let schedules = Schedules::of(spec, trials, Purpose::Load);
        let (tried @ 1.., all) = schedules.count() else { return None };
        Some(schedules_in_words(tried, all, schedules.has_unread_calls))
    }

    /// The requests of races without a hold that have ended before the first fault.
    fn calm_writes(&self) -> impl Iterator<Item = &Exchange> {
        let writes = self.cases().filter(|case| !case.trial.was_held()).flat_map(|case| &case.trial.writes);
        writes.filter(|it| self.faults.iter().all(|(from_ns, _)| it.ended_ns < *from_ns))
    }

    /// The writes that got no decision.
    fn interrupted(&self) -> impl Iterator<Item = &Exchange> {
        let is_write = |it: &&Exchange| self.analysis.spec.file.requests[it.step.request].kind != Kind::Read;
        self.cases().flat_map(|case| &case.trial.writes).filter(is_write).filter(|it| !it.is_decided())
    }

    /// Names the writes that no fault of this kind has interrupted, if the run had such a fault.
    fn spared(&self, kind: &str, noun: &str) -> Option<String> {
        let file = self.analysis.spec.file;
        let windows = Vec::from_iter(self.windows.iter().filter(|window| window.fault == kind));
        let was_hit = |it: &Exchange| {
            windows.iter().any(|window| window.from_ns <= it.ended_ns && it.began_ns <= window.to_ns)
        };
        let mut spared = file.of_kind(Kind::Write);
        spared.retain(|&write| !self.interrupted().any(|it| it.step.request == write && was_hit(it)));
        let names = words::first_few(spared.iter().map(|&write| format!("`{}`", file.requests[write].name)))?;
        let why = words::downtime(self.analysis.trials).unwrap_or_else(|| "try a longer `--for`".to_owned());
        (!windows.is_empty()).then(|| format!("{noun} that interrupts {names} ({why})"))
    }

    /// What is no violation, but may interest the owner of the service.
    fn notes(&self) -> Vec<String> {
        let spec = self.analysis.spec;
        let mut notes =
            Vec::from_iter(words::not_compared(spec).into_iter().chain(words::skipped_reads(spec)));
        notes.extend(spec.file.notes.clone());
        if let Some(errors) = words::unusual_errors(spec, self.calm_writes()) {
            notes.push(format!("only in the load, never alone: {errors}"));
        }
        let repeats = self.cases().filter_map(Case::repeat_of_unknown);
        if let Some(errors) = words::unusual_errors(spec, repeats) {
            notes.push(format!(
                "after the healing, an interrupted request still failed with its id: {errors}"
            ));
        }
        notes
    }

    /// Adds the table of all pairs, and names those that have not held.
    fn with_pairs(&self, finding: Finding, pairs: &Pairs, notes: Vec<String>) -> Finding {
        let mut left_out = Vec::new();
        if let Some(few) = pairs.named(Outcome::FewRaces).filter(|_| finding.verdict == Verdict::Invalid) {
            left_out.push(format!("enough races of {few} (the report has all pairs)"));
        }
        if self.analysis.terms.steers && self.steered().is_none() {
            left_out.push(
                "races that are held at a call to the store (no call of a request has arrived there)"
                    .to_owned(),
            );
        }
        if let Some(stateless) = pairs.named(Outcome::NoState) {
            left_out.push(format!("races of {stateless} (no state was found in which both have an effect)"));
        }
        if self.analysis.terms.is_again() {
            left_out.push("the other pairs (`--again` only races those that were broken)".to_owned());
        }
        left_out.extend(pairs.unfinished());
        if let Some(known) = pairs.named(Outcome::Known) {
            left_out.push(format!("races of {known} (accepted by `--known`)"));
        }
        let Analysis { spec, terms, .. } = self.analysis;
        let repeats = terms.known_repeats.iter().filter(|pair| !terms.known.contains(pair));
        if let Some(known) = words::first_few(repeats.map(|pair| spec.file.pair_name(*pair))) {
            left_out.push(format!("races of {known} with one request id (accepted by `--known`)"));
        }
        if self.analysis.terms.interrupts_commits {
            left_out.extend(commits::spared(self.analysis));
        } else {
            left_out.extend(self.spared("kill", "a kill"));
            left_out.extend(self.spared(LOSE_RESPONSE, "a lost response"));
        }
        Finding { table: pairs.table(), pairs: pairs.results(), ..finding }
            .with_remarks(Remark::Note, notes)
            .with_remarks(Remark::LeftOut, left_out)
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
