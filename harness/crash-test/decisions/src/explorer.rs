//! Decides which state to try next, and traces the failing ones to their causes.
//!
//! The driver asks for a step of [listing](Explorer::list) or of [explaining](Explorer::explain), runs the trials that
//! these name, and [reports](Explorer::observe) each result. No state is named twice.

pub(crate) mod lone;

use std::collections::{BTreeSet, HashMap, HashSet, VecDeque};

use ordeal_core::DiskModel;
use ordeal_nemesis::disk::{FileCall, Recording};

use crate::cause::{Cause, CitedCall, SpanEnd};
use crate::crash::{Crash, CrashKind, CrashState, Loss, Moment, StateId};
use crate::drawing::draw;
use crate::enumerate::{CLASS_ROUND, CrashScope, Enumerator};
use crate::reduce::{reduce, span_end};
use crate::run::RecordedRun;
use crate::trial::{StateResult, TrialSymptom};

/// No further states are listed while this many failures wait for their explanation.
const UNEXPLAINED_MAX: usize = 16;
/// The load gets this many states for each state of all its recoveries together.
const LOAD_STATES_PER_RECOVERY_STATE: usize = 4;

/// What the driver is to do next.
pub enum ExplorerStep {
    /// Try this state, and report the result to [`Explorer::observe`].
    Try {
        /// The state.
        state: CrashState,
        /// Whether it stands for a class.
        is_first_of_class: bool,
    },
    /// This failing state is explained.
    Explained(StateId, Explanation),
    /// Ask again.
    Busy,
    /// There is nothing to do until another result arrives.
    Idle,
}

/// Why a state fails.
pub enum Explanation {
    /// The known cause with this index accounts for it.
    Known(usize),
    /// It was reduced to this cause, which may be like a known one.
    Reduced(Box<Cause>),
}

/// Which failures are worth explaining.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Symptoms {
    /// Every failure is.
    All,
    /// Only those with a symptom that no known cause has.
    OnlyNew,
}

/// An explanation cannot go on until the state of this crash has a result.
struct NeedsResult(Crash);

/// The crashes of a load and of its recoveries.
pub struct Explorer<'a> {
    scope: CrashScope,
    /// The load, and then its recoveries. [`Crash::run`] is an index into this and the next two lists.
    runs: Vec<RecordedRun<'a>>,
    enumerators: Vec<Enumerator>,
    /// How many states each run has contributed.
    turns: Vec<usize>,
    /// The crash before each recovery.
    origins: Vec<Crash>,
    /// The classes that have had a crash.
    classes: HashSet<u64>,
    listed: HashSet<StateId>,
    /// The prefixes of the load after which a state was listed.
    prefixes: HashSet<usize>,
    /// The states that were handed to the driver.
    started: HashSet<StateId>,
    results: HashMap<StateId, StateResult>,
    /// The listed states that have no result yet, or have failed and are not explained.
    open: VecDeque<(Crash, StateId)>,
    /// The crashes that the present explanation has asked about.
    asked: HashMap<Crash, StateId>,
    /// The state whose result the present explanation has asked for last.
    awaited: Option<StateId>,
}

impl<'a> Explorer<'a> {
    /// `acknowledged`: how much the load had acknowledged before each call, and at its end.
    pub fn new(recording: &'a Recording, acknowledged: &[u64], scope: CrashScope) -> Self {
        let run = RecordedRun::new(recording, [&[0], acknowledged].concat());
        Explorer {
            enumerators: vec![Enumerator::new(Crash::LOAD, &run, None, scope.clone())],
            runs: vec![run],
            turns: vec![0],
            scope,
            origins: Vec::new(),
            classes: HashSet::new(),
            listed: HashSet::new(),
            prefixes: HashSet::new(),
            started: HashSet::new(),
            results: HashMap::new(),
            open: VecDeque::new(),
            asked: HashMap::new(),
            awaited: None,
        }
    }

    /// Adds the calls with which the system has recovered from a crash of the load.
    pub fn add_recovery(&mut self, recovery: &'a Recording, after: Crash) {
        let acknowledged = self.runs[Crash::LOAD].acknowledged(after.moment);
        let run = RecordedRun::new(recovery, vec![acknowledged; recovery.calls.len() + 2]);
        // No other shard has this recovery, so this one tries all its crashes.
        let scope = CrashScope { shard: None, ..self.scope.clone() };
        self.enumerators.push(Enumerator::new(self.runs.len(), &run, after.loss.tear(), scope));
        self.runs.push(run);
        self.turns.push(1);
        self.origins.push(after);
    }

    /// Builds the state that a crash leaves.
    pub fn state(&mut self, crash: Crash) -> CrashState {
        self.runs[crash.run].state(crash)
    }

    /// Takes the result of a state, also one from before an interruption.
    pub fn observe(&mut self, state: StateId, result: StateResult) {
        if !matches!(result, StateResult::Failed(_)) {
            self.open.retain(|(_, id)| *id != state);
        }
        self.started.insert(state);
        self.results.insert(state, result);
    }

    /// Notes that a state was explained before an interruption.
    pub fn recall_explained(&mut self, state: StateId) {
        self.listed.insert(state);
    }

    /// Whether a crash fits the recorded runs. One from a damaged file may not.
    pub fn is_possible(&self, crash: &Crash) -> bool {
        let Some(run) = self.runs.get(crash.run) else { return false };
        let prefix = crash.moment.calls();
        let loses_only_earlier_calls = match &crash.loss {
            Loss::Calls(calls) => calls.iter().all(|call| *call < prefix),
            Loss::Torn { call, .. } => *call < prefix,
            Loss::Unsynced => true,
        };
        prefix <= run.shapes.len() && loses_only_earlier_calls
    }

    /// Lists a state out of turn, unless it is settled: one from before an interruption, or that of a failed lone start.
    /// If it has failed, it will be explained. If it has no result, it is returned, and the driver must try it.
    pub fn reopen(&mut self, state: StateId, crash: Crash) -> Option<CrashState> {
        if !self.needs_listing(state) {
            return None;
        }
        let state = self.state(crash);
        self.add_open(&state);
        if self.started.insert(state.id) { Some(state) } else { None }
    }

    /// Whether one state of each class was listed.
    pub fn has_listed_classes(&self) -> bool {
        self.enumerators.iter().all(|enumerator| enumerator.round() != Some(CLASS_ROUND))
    }

    /// After how many calls of the load a state was listed.
    pub fn crashed_calls(&self) -> usize {
        self.prefixes.iter().filter(|prefix| **prefix > 0).count()
    }

    /// Whether all states are tried, and all failures explained.
    pub fn is_complete(&self) -> bool {
        self.open.is_empty() && self.enumerators.iter().all(|enumerator| enumerator.round().is_none())
    }

    /// The files that were written through a mapping.
    pub fn mapped_files(&self) -> BTreeSet<String> {
        self.runs
            .iter()
            .flat_map(|run| &run.recording.calls)
            .filter(|recorded| matches!(recorded.call, FileCall::Write { is_mapped: true, .. }))
            .map(|recorded| recorded.path.clone())
            .collect()
    }

    /// Takes a step towards the next state that was not tried yet.
    pub fn list(&mut self) -> ExplorerStep {
        let Some((run, round)) = self.next_run() else { return ExplorerStep::Idle };
        if self.failures().count() >= UNEXPLAINED_MAX {
            return ExplorerStep::Idle;
        }
        let Some(crash) = self.enumerators[run].step(&mut self.runs[run], &mut self.classes) else {
            return ExplorerStep::Busy;
        };
        if !self.is_in_scope(&crash) {
            return ExplorerStep::Busy;
        }
        if run == Crash::LOAD {
            self.prefixes.insert(crash.moment.calls());
        }
        let state = self.state(crash);
        if !self.needs_listing(state.id) {
            return ExplorerStep::Busy;
        }
        self.add_open(&state);
        self.turns[run] += 1;
        if self.started.insert(state.id) {
            ExplorerStep::Try { state, is_first_of_class: round == CLASS_ROUND }
        } else {
            ExplorerStep::Busy
        }
    }

    /// The run whose turn it is, with its round: the one in the earliest round, and of those the furthest behind.
    fn next_run(&self) -> Option<(usize, usize)> {
        let recovery_weight = LOAD_STATES_PER_RECOVERY_STATE * self.origins.len();
        let rounds = self.enumerators.iter().enumerate();
        let unfinished = rounds.filter_map(|(run, enumerator)| Some((run, enumerator.round()?)));
        unfinished.min_by_key(|&(run, round)| {
            let weight = if run == Crash::LOAD { 1 } else { recovery_weight };
            (round, self.turns[run] * weight)
        })
    }

    /// Whether a state has yet to be tried or explained, and is not on its way to that.
    fn needs_listing(&self, state: StateId) -> bool {
        match self.results.get(&state) {
            Some(StateResult::Passed | StateResult::Undecided) => false,
            Some(StateResult::Failed(_)) | None => !self.listed.contains(&state),
        }
    }

    fn add_open(&mut self, state: &CrashState) {
        self.listed.insert(state.id);
        self.open.push_back((state.crash.clone(), state.id));
    }

    /// Takes a step towards the cause of the oldest failure that is worth explaining.
    pub fn explain(&mut self, known: &[&Cause], symptoms: Symptoms) -> ExplorerStep {
        let is_wanted = |symptom: &TrialSymptom| match symptoms {
            Symptoms::All => true,
            Symptoms::OnlyNew => known.iter().all(|cause| !cause.symptoms.contains(symptom)),
        };
        let Some((index, symptom)) = self.failures().find(|(_, symptom)| is_wanted(symptom)) else {
            return ExplorerStep::Idle;
        };
        let symptom = symptom.clone();
        let (crash, id) = self.open[index].clone();
        let run = &mut self.runs[crash.run];
        // If a kill leaves the same state, it is the simpler crash to start from.
        if self.asked.is_empty()
            && let Some(kill) = run.equal_kill(&crash)
        {
            self.open[index] = (kill, id);
            return ExplorerStep::Busy;
        }
        let lost = run.losses(&crash).calls();
        let shapes: Vec<u64> = lost.iter().map(|call| run.shapes[*call]).collect();
        let explanation = match known.iter().position(|cause| cause.covers(&crash, &shapes, &symptom)) {
            Some(known) => Explanation::Known(known),
            None => match self.find_cause(&crash, &lost, symptom) {
                Ok(cause) => Explanation::Reduced(Box::new(cause)),
                Err(NeedsResult(needed)) => return self.ask_for(needed),
            },
        };
        self.open.remove(index);
        self.asked.clear();
        self.awaited = None;
        ExplorerStep::Explained(id, explanation)
    }

    /// The state without whose result the present explanation cannot go on, if there is one.
    pub fn awaited(&self) -> Option<StateId> {
        self.awaited
    }

    /// Has the state of a crash tried, unless that is in progress.
    fn ask_for(&mut self, crash: Crash) -> ExplorerStep {
        let state = self.state(crash);
        self.awaited = Some(state.id);
        if self.started.insert(state.id) {
            ExplorerStep::Try { state, is_first_of_class: false }
        } else {
            ExplorerStep::Idle
        }
    }

    fn find_cause(
        &mut self,
        crash: &Crash,
        lost: &[usize],
        symptom: TrialSymptom,
    ) -> Result<Cause, NeedsResult> {
        let mut symptoms = BTreeSet::from([symptom.clone()]);
        let reduced = reduce(crash, lost, &mut |crash| {
            let Some(symptom) = self.symptom_of(crash)? else { return Ok(false) };
            symptoms.insert(symptom);
            Ok(true)
        })?;
        if let Some(kill) = self.runs[crash.run].equal_kill(&reduced) {
            return self.find_cause(&kill, &[], symptom);
        }
        let until = self.find_span_end(&reduced)?;
        let cause = Cause::of(&mut self.runs[crash.run], reduced);
        let earlier_rows = match self.origin(crash).cloned() {
            Some(origin) => draw(&mut self.runs[Crash::LOAD], &origin),
            None => Vec::new(),
        };
        Ok(Cause { disk: self.needed_disk(&cause.crash), until, earlier_rows, symptoms, ..cause })
    }

    fn find_span_end(&mut self, crash: &Crash) -> Result<SpanEnd, NeedsResult> {
        let calls = self.runs[crash.run].shapes.len();
        let end = span_end(crash, calls, &mut |crash| Ok(self.symptom_of(crash)?.is_some()))?;
        let Some(end) = end else { return Ok(SpanEnd::Never) };
        // A state that is undecided or out of scope has not failed either, but it ends no span.
        let state_at_end = self.asked.get(&crash.at(Moment::first_with(end)));
        let result_at_end = state_at_end.and_then(|id| self.results.get(id));
        match (result_at_end, CitedCall::of(&self.runs[crash.run], end - 1)) {
            (Some(StateResult::Passed), Some(call)) => Ok(SpanEnd::After(call)),
            _ => Ok(SpanEnd::Unknown),
        }
    }

    /// How a crash fails; `None` if it does not, or is not within the scope.
    fn symptom_of(&mut self, crash: &Crash) -> Result<Option<TrialSymptom>, NeedsResult> {
        if self.scope.crash == CrashKind::Kill {
            let kill = self.runs[crash.run].equal_kill(crash);
            if !self.is_in_scope(kill.as_ref().unwrap_or(crash)) {
                return Ok(None);
            }
        }
        let run = &mut self.runs[crash.run];
        let id = self.asked.entry(crash.clone()).or_insert_with(|| run.state(crash.clone()).id);
        match self.results.get(id) {
            Some(StateResult::Failed(symptom)) => Ok(Some(symptom.clone())),
            Some(StateResult::Passed | StateResult::Undecided) => Ok(None),
            None => Err(NeedsResult(crash.clone())),
        }
    }

    /// Whether the program claims to survive this crash.
    fn is_in_scope(&self, crash: &Crash) -> bool {
        match self.scope.crash {
            CrashKind::Power => true,
            CrashKind::Kill => self.needed_disk(crash).is_none(),
        }
    }

    /// The disk on which a power loss leaves this state; `None` if a kill is known to leave it.
    fn needed_disk(&self, crash: &Crash) -> Option<DiskModel> {
        let run = &self.runs[crash.run];
        let origin = self.origin(crash);
        // The recording of a recovery may end before its stores are written back.
        let may_lack_stores =
            || run.may_hide_stores(crash.moment) || (origin.is_some() && !self.mapped_files().is_empty());
        let needs_power_loss = !run.is_kill(crash) || may_lack_stores();
        let for_this_crash = needs_power_loss.then_some(crash.disk);
        let for_first_crash = origin.and_then(|origin| self.needed_disk(origin));
        for_this_crash.max(for_first_crash)
    }

    /// The crash of the load that precedes this one; `None` unless this one hits a recovery.
    fn origin(&self, crash: &Crash) -> Option<&Crash> {
        self.origins.get(crash.run.checked_sub(1)?)
    }

    /// The open states that have failed, each by its index in `open`, with its symptom.
    fn failures(&self) -> impl Iterator<Item = (usize, &TrialSymptom)> {
        self.open.iter().enumerate().filter_map(|(index, (_, id))| match self.results.get(id)? {
            StateResult::Failed(symptom) => Some((index, symptom)),
            StateResult::Passed | StateResult::Undecided => None,
        })
    }
}
