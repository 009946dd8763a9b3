//! Decides which state to try next, and traces the failing ones to their causes.

use std::collections::{BTreeSet, HashMap, HashSet, VecDeque};

use ordeal_core::internal::DiskModel;
use ordeal_nemesis::internal::disk::{FileCall, Recording};
use serde::{Deserialize, Serialize};

use super::cause::{Call, Cause, SpanEnd};
use super::crash::{Crash, CrashKind, Moment, State, StateId};
use super::drawing::rows;
use super::enumerate::{Enumerator, Scope};
use super::explain::{reduce, span_end};
use super::run::Run;

/// No further states are listed while this many failures wait for their explanation.
const UNEXPLAINED_MAX: usize = 16;
/// The recorded run gets this many states for one of all its recoveries.
const RUN_PER_RECOVERIES: usize = 4;

/// What has come of a state.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Tried {
    /// The system has recovered.
    Passed,
    /// With the symptom.
    Failed(String),
    /// Neither is known.
    Undecided,
}

/// What to do next.
pub enum Next {
    /// Try this state, and report the result to [`Explorer::observe`].
    Try {
        /// The state.
        state: State,
        /// Whether it stands for a class.
        is_first_of_class: bool,
    },
    /// This failing state is explained.
    Explained(StateId, Explained),
    /// Ask again.
    Busy,
    /// Nothing, until there is another result.
    Idle,
}

/// Why a state fails.
pub enum Explained {
    /// The known cause with this index accounts for it.
    Known(usize),
    /// It was reduced to this, which may be like a known cause.
    Reduced(Box<Cause>),
}

/// The crashes of a run and of its recoveries.
pub struct Explorer<'a> {
    scope: Scope,
    runs: Vec<Run<'a>>,
    /// By run.
    enumerators: Vec<Enumerator>,
    /// By run, how many turns it has had.
    started: Vec<usize>,
    /// The crash before each recovery.
    origins: Vec<Crash>,
    classes: HashSet<u64>,
    listed: HashSet<StateId>,
    /// The prefixes of the recorded run after which a state was listed.
    prefixes: HashSet<usize>,
    /// `None` while it is being tried.
    results: HashMap<StateId, Option<Tried>>,
    /// The listed states that have failed, or have no result yet.
    open: VecDeque<(Crash, StateId)>,
    /// The crashes that the present explanation has asked about.
    asked: HashMap<Crash, StateId>,
}

impl<'a> Explorer<'a> {
    /// `acknowledged`: how much was, before each call and at the end.
    pub fn new(recording: &'a Recording, acknowledged: &[u64], scope: Scope) -> Self {
        let run = Run::new(recording, [&[0], acknowledged].concat());
        Explorer {
            enumerators: vec![Enumerator::new(0, &run, None, scope.clone())],
            runs: vec![run],
            started: vec![0],
            scope,
            origins: Vec::new(),
            classes: HashSet::new(),
            listed: HashSet::new(),
            prefixes: HashSet::new(),
            results: HashMap::new(),
            open: VecDeque::new(),
            asked: HashMap::new(),
        }
    }

    /// Adds the calls with which the system has recovered from a crash of the recorded run.
    pub fn add_recovery(&mut self, recovery: &'a Recording, after: Crash) {
        let acknowledged = self.runs[0].acknowledged(after.moment);
        let run = Run::new(recovery, vec![acknowledged; recovery.calls.len() + 2]);
        // No other part has this recovery.
        self.enumerators.push(Enumerator::new(
            self.runs.len(),
            &run,
            after.loss.tear(),
            Scope { shard: None, ..self.scope.clone() },
        ));
        self.runs.push(run);
        self.started.push(1);
        self.origins.push(after);
    }

    /// What a crash leaves.
    pub fn state(&mut self, crash: Crash) -> State {
        self.runs[crash.run].state(crash)
    }

    /// Takes a result, also one from before an interruption.
    pub fn observe(&mut self, state: StateId, tried: Tried) {
        if !matches!(tried, Tried::Failed(_)) {
            self.open.retain(|(_, id)| *id != state);
        }
        self.results.insert(state, Some(tried));
    }

    /// Notes that a state was explained before an interruption.
    pub fn recall_explained(&mut self, state: StateId) {
        self.listed.insert(state);
    }

    /// Whether one state of each class was listed.
    pub fn has_listed_classes(&self) -> bool {
        self.enumerators.iter().all(|enumerator| enumerator.round() != Some(0))
    }

    /// After how many calls of the recorded run a state was listed.
    pub fn crashed_calls(&self) -> usize {
        self.prefixes.iter().filter(|prefix| **prefix > 0).count()
    }

    /// Whether all states are tried, and all failures explained.
    pub fn is_complete(&self) -> bool {
        self.open.is_empty() && self.enumerators.iter().all(|enumerator| enumerator.round().is_none())
    }

    /// The files that were written through a mapping.
    pub fn mapped_files(&self) -> BTreeSet<String> {
        let calls = self.runs.iter().flat_map(|run| &run.recording.calls);
        let mapped = calls.filter(|it| matches!(it.call, FileCall::Write { is_mapped: true, .. }));
        mapped.map(|it| it.path.clone()).collect()
    }

    /// The disk on which a power loss leaves this state; `None` if a kill is known to leave it.
    fn needed_disk(&self, crash: &Crash) -> Option<DiskModel> {
        let origin = self.origin(crash);
        // The recording of a recovery may end before its stores are written back.
        let needs_power = !self.runs[crash.run].is_kill(crash)
            || self.runs[crash.run].may_hide_stores(crash.moment)
            || (origin.is_some() && !self.mapped_files().is_empty());
        needs_power.then_some(crash.disk).max(origin.and_then(|origin| self.needed_disk(origin)))
    }

    /// A step towards the next state that was not tried yet.
    pub fn list(&mut self) -> Next {
        let turns = |run: usize| {
            self.started[run] * if run == 0 { 1 } else { RUN_PER_RECOVERIES * self.origins.len() }
        };
        let ranks =
            self.enumerators.iter().enumerate().filter_map(|(run, it)| Some((it.round()?, turns(run), run)));
        let Some((round, _, run)) = ranks.min() else { return Next::Idle };
        if self.open.len() >= UNEXPLAINED_MAX && self.failures().count() >= UNEXPLAINED_MAX {
            return Next::Idle;
        }
        let Some(crash) = self.enumerators[run].step(&mut self.runs[run], &mut self.classes) else {
            return Next::Busy;
        };
        if self.scope.crash == CrashKind::Kill && self.needed_disk(&crash).is_some() {
            return Next::Busy;
        }
        self.prefixes.extend((run == 0).then(|| crash.moment.calls()));
        let state = self.state(crash);
        let has_not_failed =
            matches!(self.results.get(&state.id), Some(Some(Tried::Passed | Tried::Undecided)));
        if has_not_failed || !self.listed.insert(state.id) {
            return Next::Busy;
        }
        self.open.push_back((state.crash.clone(), state.id));
        self.started[run] += 1;
        self.start(state, round == 0).unwrap_or(Next::Busy)
    }

    /// A step towards the cause of the oldest failure. `only_new`: of one with a symptom that no known cause has.
    pub fn explain(&mut self, known: &[&Cause], only_new: bool) -> Next {
        let is_new = |symptom: &str| known.iter().all(|cause| !cause.symptoms.contains(symptom));
        let Some((at, symptom)) = self.failures().find(|(_, symptom)| !only_new || is_new(symptom)) else {
            return Next::Idle;
        };
        let symptom = symptom.to_owned();
        let (crash, id) = self.open[at].clone();
        let run = &mut self.runs[crash.run];
        if self.asked.is_empty()
            && let Some(kill) = run.equal_kill(&crash)
        {
            self.open[at].0 = kill;
            return Next::Busy;
        }
        let lost = run.losses(&crash).calls();
        let shapes: Vec<u64> = lost.iter().map(|call| run.shapes[*call]).collect();
        let explained = match known.iter().position(|cause| cause.covers(&crash, &shapes, &symptom)) {
            Some(known) => Explained::Known(known),
            None => match self.cause(&crash, &lost, symptom) {
                Ok(cause) => Explained::Reduced(Box::new(cause)),
                Err(unknown) => {
                    let state = self.state(unknown);
                    return self.start(state, false).unwrap_or(Next::Idle);
                }
            },
        };
        self.open.remove(at);
        self.asked.clear();
        Next::Explained(id, explained)
    }

    /// Fails with a crash whose result is needed first.
    fn cause(&mut self, crash: &Crash, lost: &[usize], symptom: String) -> Result<Cause, Crash> {
        let mut symptoms = BTreeSet::from([symptom.clone()]);
        let reduced = reduce(crash, lost, &mut |crash| {
            let symptom = self.symptom_of(crash)?;
            symptoms.extend(symptom.clone());
            Ok(symptom.is_some())
        })?;
        if let Some(kill) = self.runs[crash.run].equal_kill(&reduced) {
            return self.cause(&kill, &[], symptom);
        }
        let until = self.until(&reduced)?;
        let cause = Cause::of(&mut self.runs[crash.run], reduced);
        let origin = self.origin(crash).cloned();
        let earlier_rows = origin.map(|origin| rows(&mut self.runs[0], &origin)).unwrap_or_default();
        Ok(Cause { disk: self.needed_disk(&cause.crash), until, earlier_rows, symptoms, ..cause })
    }

    fn until(&mut self, crash: &Crash) -> Result<SpanEnd, Crash> {
        let calls = self.runs[crash.run].shapes.len();
        let end = span_end(crash, calls, &mut |crash| self.symptom_of(crash).map(|it| it.is_some()))?;
        let Some(end) = end else { return Ok(SpanEnd::Never) };
        let asked = self.asked.get(&crash.at(Moment::first_with(end)));
        let has_passed = asked.is_some_and(|id| self.results.get(id) == Some(&Some(Tried::Passed)));
        Ok(Call::of(&self.runs[crash.run], end - 1)
            .filter(|_| has_passed)
            .map_or(SpanEnd::Unknown, SpanEnd::After))
    }

    /// `None` if it does not fail, or is not within the scope. Fails with a crash that has no result yet.
    fn symptom_of(&mut self, crash: &Crash) -> Result<Option<String>, Crash> {
        if self.scope.crash == CrashKind::Kill {
            let kill = self.runs[crash.run].equal_kill(crash);
            if self.needed_disk(kill.as_ref().unwrap_or(crash)).is_some() {
                return Ok(None);
            }
        }
        let id =
            self.asked.entry(crash.clone()).or_insert_with(|| self.runs[crash.run].state(crash.clone()).id);
        match self.results.get(id) {
            Some(Some(Tried::Failed(symptom))) => Ok(Some(symptom.clone())),
            Some(Some(_)) => Ok(None),
            _ => Err(crash.clone()),
        }
    }

    fn origin(&self, crash: &Crash) -> Option<&Crash> {
        self.origins.get(crash.run.checked_sub(1)?)
    }

    /// The places in `open` of the states that have failed, with their symptoms.
    fn failures(&self) -> impl Iterator<Item = (usize, &str)> {
        self.open.iter().enumerate().filter_map(|(at, (_, id))| match self.results.get(id)? {
            Some(Tried::Failed(symptom)) => Some((at, symptom.as_str())),
            _ => None,
        })
    }

    /// `None` if the state was started before.
    fn start(&mut self, state: State, is_first_of_class: bool) -> Option<Next> {
        (!self.results.contains_key(&state.id)).then(|| {
            self.results.insert(state.id, None);
            Next::Try { state, is_first_of_class }
        })
    }
}
