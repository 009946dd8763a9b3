//! How each pair of requests has fared: whether it has raced enough, and its row in the report.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::text::count;
use ordeal_core::{PairResult, Share};
use serde_json::{Value, json};

use super::analysis::Analysis;
use super::case::{Case, Fit};
use super::spec::Specification;
use super::words;
use crate::requests::file::Kind;
use crate::requests::trial::Sequence;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    Held,
    /// The states fit an order, but the answers do not.
    OddAnswers,
    Unconfirmed,
    /// The run has ended before a wrong key had its tries.
    Untried,
    Broken,
    /// The run has ended before all its keys were read and replayed.
    Unjudged,
    FewRaces,
    /// No state was found in which each of the two has an effect.
    NoState,
    Known,
}

#[derive(Clone)]
struct Row {
    /// The name of its file.
    object: String,
    requests: [String; 2],
    name: String,
    races: usize,
    held: usize,
    wrong_keys: usize,
    outcome: Outcome,
}

impl Outcome {
    fn in_words(self) -> &'static str {
        match self {
            Outcome::Held => "held",
            Outcome::OddAnswers => "only the answers fit no order",
            Outcome::Unconfirmed => "did not recur without faults",
            Outcome::Untried => "not confirmed in time",
            Outcome::Broken => "broken",
            Outcome::Unjudged => "not judged",
            Outcome::FewRaces => "too few races",
            Outcome::NoState => "no state in which both have an effect",
            Outcome::Known => "accepted by `--known`",
        }
    }
}

pub(super) struct Pairs(Vec<Row>);

/// Whether each write of this race would have an effect alone.
pub(in crate::requests) fn is_contested(spec: &Specification<'_>, race: &Sequence) -> bool {
    let has_effect = |request: usize| {
        spec.file.requests[request].kind != Kind::Write
            || spec.effects.contains(&(request, spec.earlier_writes(race)))
    };
    race.racing() == 2 && !race.is_repeat() && race.pair().into_iter().all(has_effect)
}

fn is_race(Analysis { spec, terms, .. }: &Analysis<'_>, case: &Case<'_>) -> bool {
    let race = case.trial.scenario();
    let witnesses = terms.witnesses(race.pair());
    let is_wanted = if witnesses.is_empty() { is_contested(spec, &race) } else { witnesses.contains(&&race) };
    case.trial.schedule.is_none() && case.has_raced(spec) && is_wanted
}

/// The number of races of each pair that needs some.
pub(in crate::requests) fn races(analysis: &Analysis<'_>) -> BTreeMap<[usize; 2], usize> {
    let spec = analysis.spec;
    let mut races = BTreeMap::new();
    let reads = spec.reads();
    for (write, earlier) in spec.effects.iter().filter(|(it, _)| spec.file.requests[*it].kind == Kind::Write)
    {
        let others = spec.effects.iter().filter(|(_, other)| other == earlier).map(|(other, _)| other);
        races.extend(others.chain(&reads).map(|other| ([*write.min(other), *write.max(other)], 0)));
    }
    races.retain(|pair, _| pair.iter().any(|&it| spec.file.requests[it].kind == Kind::Write));
    races.extend(spec.samples.keys().filter(|it| spec.is_race_of_setups(it)).map(|it| (it.pair(), 0)));
    races.retain(|pair, _| !analysis.terms.skips(*pair) && analysis.terms.needed(*pair).is_some());
    for case in analysis.cases_of_load().filter(|case| is_race(analysis, case)) {
        races.entry(case.pair()).and_modify(|count| *count += 1);
    }
    races
}

impl Pairs {
    /// `broken`: the pairs with a confirmed race. `unconfirmed`: those with another suspect.
    pub(super) fn of(analysis: &Analysis<'_>, broken: &[[usize; 2]], unconfirmed: &[[usize; 2]]) -> Self {
        let file = analysis.spec.file;
        let races = races(analysis);
        let mut by_pair: BTreeMap<[usize; 2], Vec<&Case<'_>>> = BTreeMap::new();
        for case in analysis.cases_of_load().filter(|case| case.trial.writes.len() > 1) {
            by_pair.entry(case.pair()).or_default().push(case);
        }
        let unjudged = analysis.unread.iter().chain(&analysis.unreplayed).filter(|it| it.writes.len() > 1);
        let unjudged = BTreeSet::from_iter(unjudged.map(|it| it.scenario().pair()));
        let suspected = BTreeSet::from_iter(analysis.suspects.iter().map(|it| &it.case.trial.key));
        let row = |pair: [usize; 2]| {
            let cases = by_pair.get(&pair).map_or(&[][..], Vec::as_slice);
            let needed = analysis.terms.needed(pair).unwrap_or_default();
            let held = cases.iter().filter(|it| it.trial.was_held()).count();
            let is_open = || analysis.lacks.iter().any(|lack| lack.sequence.pair() == pair);
            let outcome = match races.get(&pair) {
                _ if broken.contains(&pair) => Outcome::Broken,
                _ if analysis.terms.skips(pair) => Outcome::Known,
                _ if unconfirmed.contains(&pair) && is_open() => Outcome::Untried,
                _ if unconfirmed.contains(&pair) => Outcome::Unconfirmed,
                _ if unjudged.contains(&pair) => Outcome::Unjudged,
                None if !analysis.terms.again.contains_key(&pair) => Outcome::NoState,
                timed if timed < Some(&needed.timed) || held < needed.steered => Outcome::FewRaces,
                _ if cases.iter().any(|it| it.fit == Fit::AnswerOnly) => Outcome::OddAnswers,
                _ => Outcome::Held,
            };
            let wrong_keys =
                cases.iter().filter(|it| it.fit.is_wrong() || suspected.contains(&it.trial.key)).count();
            Row {
                object: file.name.clone(),
                requests: pair.map(|it| file.requests[it].name.clone()),
                name: file.pair_name(pair),
                races: races.get(&pair).copied().unwrap_or(0),
                held,
                wrong_keys,
                outcome,
            }
        };
        let reads = analysis.spec.reads();
        let is_compared = |it: &usize| file.requests[*it].kind == Kind::Write || reads.contains(it);
        let mut pairs = file.pairs();
        pairs.retain(|pair| pair.iter().all(is_compared));
        pairs.extend(
            races.keys().chain(&analysis.terms.known).filter(|it| file.requests[it[0]].kind == Kind::Setup),
        );
        pairs.retain(|pair| analysis.terms.needed(*pair).is_some());
        Pairs(pairs.into_iter().map(row).collect())
    }

    /// Those of several files.
    pub(super) fn together<'p>(all: impl Iterator<Item = &'p Pairs>) -> Self {
        Pairs(all.flat_map(|pairs| pairs.0.clone()).collect())
    }

    /// The names of the requests in the pairs that have raced.
    pub(super) fn raced_requests(&self) -> BTreeSet<&str> {
        let raced = self.0.iter().filter(|row| row.races + row.held > 0 || row.outcome == Outcome::Broken);
        raced.flat_map(|row| &row.requests).map(String::as_str).collect()
    }

    /// The first few with this outcome; `None` if there are none.
    pub(super) fn named(&self, outcome: Outcome) -> Option<String> {
        words::first_few(self.0.iter().filter(|row| row.outcome == outcome).map(|row| row.name.clone()))
    }

    /// What the run had no time for, with the reason in parentheses.
    pub(super) fn unfinished(&self) -> Vec<String> {
        let untried = self.0.iter().filter(|row| row.outcome == Outcome::Untried);
        let tries = |row: &Row| {
            format!(
                "further tries of {} ({}, not confirmed in time)",
                row.name,
                count(row.wrong_keys, "wrong key")
            )
        };
        let unjudged =
            self.named(Outcome::Unjudged).map(|names| format!("some races of {names} (not judged)"));
        untried.map(tries).chain(unjudged).collect()
    }

    pub(super) fn results(&self) -> Vec<PairResult> {
        let result = |row: &Row| PairResult {
            name: row.name.clone(),
            has_held: matches!(row.outcome, Outcome::Held | Outcome::OddAnswers),
            summary: format!("{}: {}", count(row.races, "race"), row.outcome.in_words()),
        };
        self.0.iter().map(result).collect()
    }

    pub(super) fn all_races(&self) -> usize {
        self.0.iter().map(|row| row.races).sum()
    }

    /// How many have raced, and which rate of failure that excludes; `None` if none has.
    pub(super) fn worth(&self) -> Option<String> {
        let races = Vec::from_iter(self.0.iter().map(|row| row.races).filter(|races| *races > 0));
        let fewest = *races.iter().min()?;
        Some(format!(
            "{} of {} pairs raced, each at least {fewest} times. The share of a pair's races that go wrong is {}",
            races.len(),
            self.0.len(),
            Share { hits: 0, runs: fewest as u32 }.in_words()
        ))
    }

    /// For `--again`, which rate of failure the steered races exclude; `None` if a pair had none.
    pub(super) fn worth_of_holds(&self) -> Option<String> {
        let fewest = self.0.iter().map(|row| row.held).min().filter(|held| *held > 0)?;
        let share = Share { hits: 0, runs: fewest as u32 }.in_words();
        Some(format!(
            "each pair also raced at least {fewest} times with a held request. That share is {share}"
        ))
    }

    /// `has_objects`: whether its first column names their files.
    pub(super) fn table(&self, has_objects: bool) -> Vec<Vec<Value>> {
        let cells = |Row { object, name, races, wrong_keys, outcome, .. }: &Row| {
            [json!(object), json!(name), json!(races), json!(wrong_keys), json!(outcome.in_words())]
        };
        let headings = ["object", "pair of requests", "races", "wrong keys", "result"].map(Value::from);
        let rows = [headings].into_iter().chain(self.0.iter().map(cells));
        rows.map(|row| row[usize::from(!has_objects)..].to_vec()).collect()
    }
}
