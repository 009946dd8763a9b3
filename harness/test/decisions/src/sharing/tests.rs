mod machine;

use std::collections::BTreeSet;

use ordeal_core::internal::suite::{CallResult, Purpose, SuiteEvent};
use ordeal_core::{Plan, Verdict};

use self::machine::{Execution, Machine, OWN, Outcome};
use super::MachineUsage;
use super::growth::tests::IDLE;

const BUSY: MachineUsage = MachineUsage { idle_cores: 0.0, ..IDLE };
/// The simulated suite has one trial at each of its calls.
const TRIALS: usize = 82;

struct Tested {
    verdict: Verdict,
    events: Vec<SuiteEvent>,
    executions: Vec<Execution>,
    notes: String,
}

impl Tested {
    fn stacks(&self) -> BTreeSet<u32> {
        self.executions.iter().map(|execution| execution.stack).collect()
    }

    /// The id and the result of each trial in the history.
    fn results(&self) -> Vec<(u64, &CallResult)> {
        let mut results = Vec::new();
        for event in &self.events {
            if let SuiteEvent::CallTried { trial, result, .. } = event {
                results.push((*trial, result));
            }
        }
        results
    }

    fn has_passed_each_trial_once(&self) -> bool {
        let results = self.results();
        let ids = BTreeSet::from_iter(results.iter().map(|(id, _)| id));
        let have_passed = results.iter().all(|(_, result)| **result == CallResult::Passed);
        have_passed && ids.len() == TRIALS && results.len() == TRIALS
    }
}

fn test(seconds: u64, usage: MachineUsage, behaviour: impl FnMut(&Execution) -> Outcome + 'static) -> Tested {
    let fault_kinds = vec!["end-connections".to_owned()];
    let plan = Plan { duration_ms: seconds * 1_000, fault_kinds, ..Plan::nothing("suite", "") };
    let machine = Machine::test(&plan, usage, Box::new(behaviour));
    let history = machine.history.take();
    Tested {
        verdict: crate::verdict::finding(&plan, &history).verdict,
        events: history.iter().filter_map(SuiteEvent::of).collect(),
        executions: machine.executions.take(),
        notes: machine.notes.take().join("\n"),
    }
}

/// Applies `outcome` to each repetition with the fault of the first trial that `is_chosen`.
fn at_one_call(
    is_chosen: fn(&Execution) -> bool,
    outcome: fn(&Execution) -> Outcome,
) -> impl FnMut(&Execution) -> Outcome {
    let mut chosen = Vec::new();
    move |execution| {
        if chosen.is_empty() && is_chosen(execution) {
            chosen.clone_from(&execution.script.faults);
        }
        if !chosen.is_empty() && execution.script.faults == chosen {
            outcome(execution)
        } else {
            Outcome::Passes
        }
    }
}

fn is_on_further_stack(execution: &Execution) -> bool {
    execution.stack != OWN
}

fn is_on_own_stack_beside_others(execution: &Execution) -> bool {
    execution.stack == OWN && !execution.is_alone
}

#[test]
fn idle_cores_try_more_and_each_trial_is_in_the_history_once() {
    let alone = test(60, BUSY, |_| Outcome::Passes);
    assert_eq!((alone.stacks().len(), alone.results().len()), (1, 30));

    let shared = test(60, IDLE, |_| Outcome::Passes);
    assert!(shared.stacks().len() > 3 && shared.has_passed_each_trial_once());
    assert_eq!(shared.verdict, Verdict::Valid);
    let mut numbers = Vec::new();
    for event in &shared.events {
        match event {
            SuiteEvent::Repetition(repetition) => numbers.push(repetition.number),
            SuiteEvent::CallTried { repetition, .. } => assert_eq!(numbers.last(), Some(repetition)),
            _ => {}
        }
    }
    assert_eq!(numbers, Vec::from_iter(1..=numbers.len() as u32));
}

#[test]
fn a_short_test_gets_no_further_stack() {
    assert_eq!(test(15, IDLE, |_| Outcome::Passes).stacks().len(), 1);
}

#[test]
fn tests_that_cannot_run_side_by_side_go_on_alone_and_accuse_nobody() {
    for is_disturbed in [is_on_further_stack, is_on_own_stack_beside_others] {
        let outcome = move |execution: &Execution| {
            if is_disturbed(execution) { Outcome::CannotBegin } else { Outcome::Passes }
        };
        let tested = test(600, IDLE, outcome);
        assert_eq!((tested.verdict, tested.stacks().len()), (Verdict::Valid, 2));
        assert!(tested.has_passed_each_trial_once() && tested.notes.contains("going on with one stack"));
    }
}

#[test]
fn a_violation_is_confirmed_by_the_own_stack_alone_wherever_it_was_met() {
    for is_chosen in [is_on_further_stack, is_on_own_stack_beside_others] {
        let tested = test(600, IDLE, at_one_call(is_chosen, |_| Outcome::Wrong));
        assert_eq!((tested.verdict, tested.results().len()), (Verdict::Invalid, TRIALS));
        let own = tested.executions.iter().filter(|execution| execution.stack == OWN);
        let from_control = own.skip_while(|execution| execution.script.purpose != Purpose::Control);
        let confirmation = Vec::from_iter(
            from_control.filter(|it| matches!(it.script.purpose, Purpose::Control | Purpose::Recurrence)),
        );
        assert!(confirmation.len() > 2 && confirmation.iter().all(|execution| execution.is_alone));
    }
}

#[test]
fn a_failure_that_needs_other_stacks_is_no_violation() {
    for is_chosen in [is_on_further_stack, is_on_own_stack_beside_others] {
        let outcome =
            |execution: &Execution| if execution.is_alone { Outcome::Passes } else { Outcome::Wrong };
        let tested = test(600, IDLE, at_one_call(is_chosen, outcome));
        assert_eq!((tested.verdict, tested.results().len()), (Verdict::Valid, TRIALS));
    }
}

#[test]
fn a_question_is_only_open_if_it_is_so_alone() {
    let only_once = |execution: &Execution| match execution.script.purpose {
        Purpose::Faults => Outcome::Wrong,
        _ => Outcome::MissesCall,
    };
    assert_eq!(
        test(600, IDLE, at_one_call(is_on_own_stack_beside_others, only_once)).verdict,
        Verdict::Unknown
    );

    let only_beside_others = |execution: &Execution| match execution.script.purpose {
        _ if execution.is_alone => Outcome::Passes,
        Purpose::Faults => Outcome::Wrong,
        _ => Outcome::MissesCall,
    };
    let tested = test(600, IDLE, at_one_call(is_on_own_stack_beside_others, only_beside_others));
    assert_eq!((tested.verdict, tested.results().len()), (Verdict::Valid, TRIALS + 1));
}

#[test]
fn a_failure_is_handed_back_even_after_the_time_is_over() {
    let mut wrong = at_one_call(|_| true, |_| Outcome::Wrong);
    let mut own_trials = 0;
    let mut is_met = false;
    let tested = test(30, IDLE, move |execution| {
        own_trials += u32::from(execution.stack == OWN && execution.script.purpose == Purpose::Faults);
        is_met |= own_trials >= 14 && is_on_further_stack(execution) && !execution.script.faults.is_empty();
        if is_met { wrong(execution) } else { Outcome::Passes }
    });
    assert_eq!(tested.verdict, Verdict::Invalid);
}

#[test]
fn a_crash_on_a_further_stack_is_tried_again_and_else_stays_open() {
    let open_questions = |outcome: fn(&Execution) -> Outcome| {
        let tested = test(600, IDLE, at_one_call(is_on_further_stack, outcome));
        assert_eq!(BTreeSet::from_iter(tested.results().iter().map(|(id, _)| *id)).len(), TRIALS);
        let is_open = |result: &CallResult| matches!(result, CallResult::NotJudged { why, is_open: true } if why.contains("`crash`"));
        let open = tested.results().iter().filter(|(_, result)| is_open(result)).count();
        assert!(open == 0 || tested.verdict == Verdict::Unknown);
        open
    };
    assert_eq!(open_questions(|it| if it.stack == OWN { Outcome::Passes } else { Outcome::Crashes }), 1);
    // The own stack's crash is in its history.
    assert_eq!(open_questions(|_| Outcome::Crashes), 0);
}
