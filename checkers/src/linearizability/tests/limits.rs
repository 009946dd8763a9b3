//! Monitors that answer wrongly, hard histories, and budgets.

use super::*;

/// A register whose monitor always gives the same answer.
#[derive(Clone, Debug)]
struct Stubborn {
    says: Option<Answer>,
}

impl Model for Stubborn {
    type State = Atom;
    type Call = RegisterAction;
    type Next = Option<Atom>;

    fn name(&self) -> &'static str {
        "stubborn"
    }

    fn init(&self) -> Atom {
        Atom::NULL
    }

    fn call(&self, _op: &Operation<'_>) -> Result<Option<RegisterAction>, String> {
        Ok(None)
    }

    fn step(&self, state: &Atom, call: &RegisterAction) -> Option<Atom> {
        Register::default().step(state, call)
    }

    fn describe(&self, call: &RegisterAction) -> String {
        format!("{call:?}")
    }

    fn monitor(&self, _calls: &[Timed<RegisterAction>]) -> Option<Answer> {
        match &self.says {
            None => panic!("the monitor is broken (this panic is part of a test)"),
            says => says.clone(),
        }
    }
}

#[test]
fn wrong_answers_of_a_monitor_are_rejected() {
    let call = |action, start, end| Timed { call: action, start, end };
    let (write, read) = (|n| RegisterAction::Write(Atom::int(n)), |n| RegisterAction::Read(Atom::int(n)));
    let right = [call(write(1), 0, 1), call(write(2), 2, 5), call(read(1), 3, 4)];
    let wrong = [call(write(1), 0, 1), call(write(2), 2, 3), call(read(1), 4, 5)];
    let answers = [
        None,
        Some(Answer::Legal(vec![0, 1, 2])),
        Some(Answer::Legal(vec![0, 2])),
        Some(Answer::Legal(vec![9])),
        Some(Answer::Illegal(vec![2])),
        Some(Answer::Illegal(vec![9])),
        Some(Answer::Illegal(vec![])),
    ];
    for says in answers {
        let model = Stubborn { says };
        let found = decide_object(&Typed::new(&model, &right), &LIMITS);
        assert_eq!(found.monitor, Monitor::Rejected, "{model:?}");
        assert!(
            matches!(found.result, Ok(DecidedResult::Legal(Some(ref order))) if *order == [0, 2, 1]),
            "{found:?}"
        );
        let found = decide_object(&Typed::new(&model, &wrong), &LIMITS);
        assert_eq!(found.monitor, Monitor::Rejected, "{model:?}");
        assert!(matches!(found.result, Ok(DecidedResult::Illegal { .. })), "{found:?}");
    }
    // A right answer is accepted, and shrunk.
    let model = Stubborn { says: Some(Answer::Illegal(vec![0, 1, 2])) };
    let found = decide_object(&Typed::new(&model, &wrong), &LIMITS);
    assert_eq!((found.monitor, found.explored), (Monitor::Proven, 0));
}

/// Sixteen concurrent additions; a read may have seen any subset of them.
fn subset_sum(seen: i64, easy: u64) -> Vec<Timed<Count>> {
    let mut calls = Vec::new();
    for at in 0..easy {
        calls.push(Timed { call: Count::Read(0), start: 2 * at, end: 2 * at + 1 });
    }
    for at in 0..16 {
        calls.push(Timed { call: Count::Add(1 << at), start: 1_000 + at, end: 3_000 });
    }
    calls.push(Timed { call: Count::Read(seen), start: 1_100, end: 1_200 });
    calls
}

#[test]
#[ignore = "long"]
fn racing_searches_find_the_right_answer() {
    let model = Counter { hints: false };
    let legal = judge_calls(&model, &subset_sum(0xABCD, 10), &Budget::default());
    assert!(matches!(legal, Decision::Legal(Some(_))), "{legal:?}");
    let illegal = judge_calls(&model, &subset_sum(1 << 16, 10), &Budget::default());
    let Decision::Illegal(violation) = illegal else { panic!("{illegal:?}") };
    assert_eq!(violation.failing, Some(26));
    assert_eq!(violation.states_total, 1 << 16);
}

#[test]
fn an_exhausted_budget_reports_the_progress() {
    let model = Counter { hints: false };
    let calls = subset_sum(1 << 16, 100);
    let starved = |memory_bytes, time_ms| {
        let budget = Budget { memory_bytes, time_ms, shrink_ms: 0 };
        match judge_calls(&model, &calls, &budget) {
            Decision::Undecided { why, after } => (why, after),
            other => panic!("{other:?}"),
        }
    };
    assert_eq!(starved(1 << 20, 60_000), ("out of memory budget".to_owned(), Some((100, 117))));
    assert_eq!(starved(0, 60_000), ("out of memory budget".to_owned(), Some((0, 117))));
    assert_eq!(starved(1 << 30, 0), ("out of time".to_owned(), Some((0, 117))));
}

#[test]
fn a_call_that_ends_before_it_begins_is_undecided() {
    let calls = [Timed { call: Count::Add(1), start: 5, end: 4 }];
    let decision = judge_calls(&Counter { hints: true }, &calls, &Budget::default());
    assert!(matches!(decision, Decision::Undecided { .. }), "{decision:?}");
}

#[test]
fn the_first_violation_ends_the_check_unless_all_are_requested() {
    let model = Counter { hints: true };
    let read = |n, start| Timed { call: Count::Read(n), start, end: start + 1 };
    let good: Vec<Timed<Count>> = (0..500).map(|at| read(0, 2 * at)).collect();
    // The third largest and the smallest have no order.
    let bad =
        |n: u64| -> Vec<Timed<Count>> { (0..n).map(|at| read(i64::from(at + 1 == n), 2 * at)).collect() };
    let objects = [bad(10), good[..400].to_vec(), good.clone(), bad(450), good[..440].to_vec(), good.clone()];
    let objects = objects.each_ref().map(|calls| Typed::new(&model, calls));
    let objects = objects.each_ref().map(|object| Some(object as &dyn Object));
    let checked = |all| {
        let plan = Plan { deadline: None, memory_bytes: 1 << 28, all };
        let found = check_all(&objects, plan);
        let violates = |found: &Found| matches!(found.result, Ok(DecidedResult::Illegal { .. }));
        found.iter().map(|found| found.as_ref().map(violates)).collect::<Vec<_>>()
    };
    let (yes, no) = (Some(true), Some(false));
    for _ in 0..20 {
        assert_eq!(checked(false), [None, None, no, yes, None, no]);
        assert_eq!(checked(true), [yes, no, no, yes, no, no]);
    }
}

/// The hard object is checked first, since it is the largest, and would take forever.
#[test]
fn a_hard_object_leaves_time_for_the_others() {
    let model = Counter { hints: false };
    let mut hard = subset_sum(1 << 30, 100);
    hard.extend((16..30).map(|at| Timed { call: Count::Add(1 << at), start: 1_001 + at, end: 3_000 }));
    hard.sort_by_key(|call| call.start);
    let easy = [Timed { call: Count::Read(1), start: 0, end: 1 }];
    let plan = Plan { deadline: None, memory_bytes: 1 << 26, all: false };
    let found = check_all(&[Some(&Typed::new(&model, &hard)), Some(&Typed::new(&model, &easy))], plan);
    assert!(found[0].is_none(), "skipped");
    assert!(matches!(found[1].as_ref().map(|f| &f.result), Some(Ok(DecidedResult::Illegal { .. }))));
}

#[test]
fn more_than_128_concurrent_operations_are_supported() {
    let mut calls = vec![Timed { call: Count::Add(1), start: 150, end: 160 }];
    calls.extend((0..300).map(|at| Timed { call: Count::Read(at % 2), start: 0, end: 200 + at as u64 }));
    let legal = judge_calls(&Counter { hints: true }, &calls, &Budget::default());
    assert!(matches!(legal, Decision::Legal(Some(ref order)) if order.len() == 301), "{legal:?}");
    calls.push(Timed { call: Count::Read(0), start: 900, end: 901 });
    let illegal = judge_calls(&Counter { hints: true }, &calls, &Budget::default());
    assert!(matches!(illegal, Decision::Illegal(ref v) if v.failing == Some(301)), "{illegal:?}");
}

#[test]
#[ignore = "long"]
fn a_long_history_gets_a_complete_order() {
    // Each write runs while the previous one is read, so there are always several configurations.
    let mut calls = Vec::new();
    for at in 0..20_000_u64 {
        calls.push(Timed { call: Count::Add(at as i64 % 3), start: 4 * at, end: 4 * at + 7 });
        let sum: i64 = (0..at).map(|n| n as i64 % 3).sum();
        calls.push(Timed { call: Count::Read(sum), start: 4 * at + 1, end: 4 * at + 3 });
    }
    let model = Bare(Counter { hints: true });
    let decision = judge_calls(&model, &calls, &Budget::default());
    let Decision::Legal(Some(order)) = decision else { panic!("no order") };
    assert_eq!(order.len(), calls.len());
}
