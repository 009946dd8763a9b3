//! A check that follows a run, and forgets, agrees with a check of the whole history so far, after every event.

use std::collections::BTreeSet;

use ordeal_checkers::{Budget, Options, SetFull, SetPromises, SetReads, judge_named};
use ordeal_core::{Checker, Event, EventKind, Finding, History, Intake, Operation, Rng, Verdict};
use ordeal_simulator::{Events, Object, Parameters, simulate};

/// What became of many histories.
#[derive(Debug, Default)]
struct Tally {
    histories: u32,
    invalid: u32,
    /// Those in which the check had forgotten something when it found a violation.
    invalid_after_forgetting: u32,
    /// Those in which it could not tell any more.
    given_up: u32,
}

/// A history in which operations fail and stay open, and which mostly has a violation in its second half.
fn draw(object: Object, seed: u64) -> Vec<Event> {
    let mut rng = Rng::new(seed);
    let violation = Some(*rng.pick(object.entry().violations)).filter(|_| rng.chance(0.6));
    let parameters = Parameters {
        operations: 240,
        clients: rng.between(1, 6),
        keys: *rng.pick(&[1, 1, 2]),
        gap: *rng.pick(&[10, 500]),
        open_per_million: *rng.pick(&[0, 0, 20_000]),
        fail_per_million: *rng.pick(&[0, 50_000]),
        values: *rng.pick(&[0, 0, 4]),
        read_every: 4,
        drop_write: violation.is_none() && rng.chance(0.5),
        at_percent: rng.between(50, 95),
        seed,
        ..Parameters::new(object)
    };
    let history =
        simulate(&Parameters { violation, ..parameters.clone() }).or_else(|_| simulate(&parameters));
    Events::new(object, history.unwrap()).collect()
}

fn names(finding: &Finding) -> BTreeSet<String> {
    finding.anomalies.iter().map(|anomaly| anomaly.name.clone()).collect()
}

/// Follows a history event by event. `one_in`: the check catches up after one of this many events.
fn follow(checker: &dyn Checker, events: &[Event], one_in: u64, tally: &mut Tally) {
    let (mut intake, mut rng) = (checker.intake().unwrap(), Rng::new(one_in));
    let (mut prefix, mut stays) = (History { events: Vec::new(), truncated: None }, BTreeSet::new());
    let mut has_given_up = false;
    for event in events {
        prefix.events.push(event.clone());
        let operations = prefix.operations().unwrap();
        let has_ended = |op: &&Operation<'_>| op.complete.is_some_and(|end| end.index == event.index);
        operations.iter().filter(has_ended).for_each(|op| intake.take(op));
        if rng.below(one_in) > 0 {
            continue;
        }
        let running: Vec<Operation<'_>> = operations.into_iter().filter(|op| op.complete.is_none()).collect();
        let Some(found) = intake.catch_up(&running) else {
            has_given_up = true;
            continue;
        };
        let expected = names(&checker.check(&prefix));
        assert_eq!(
            found.iter().map(|it| it.name.clone()).collect::<BTreeSet<_>>(),
            expected,
            "at {}",
            event.index
        );
        stays.extend(found.into_iter().filter(|it| it.is_final).map(|it| it.name));
        assert!(stays.is_subset(&expected), "at {}: {stays:?} were called final", event.index);
    }
    conclude(checker, intake, &prefix, has_given_up, tally);
}

fn conclude(
    checker: &dyn Checker,
    mut intake: Box<dyn Intake + '_>,
    all: &History,
    has_given_up: bool,
    tally: &mut Tally,
) {
    all.operations().unwrap().iter().filter(|op| op.complete.is_none()).for_each(|op| intake.take(op));
    let (followed, whole) = (intake.finish(), checker.check(all));
    let (is_invalid, needs_all) = (whole.verdict == Verdict::Invalid, followed.forgotten > 0);
    match needs_all {
        true => assert!(followed.verdict == Verdict::Unknown && (is_invalid || has_given_up), "{whole:?}"),
        false => assert_eq!((followed.verdict, &followed.summary), (whole.verdict, &whole.summary)),
    }
    if followed.verdict == Verdict::Valid {
        assert_eq!(followed.chances, whole.chances);
    }
    if checker.name() == "set-full" {
        assert_eq!(followed, whole);
    }
    tally.histories += 1;
    tally.invalid += u32::from(is_invalid);
    tally.invalid_after_forgetting += u32::from(is_invalid && needs_all && !has_given_up);
    tally.given_up += u32::from(has_given_up);
}

fn follow_many(checker: &dyn Checker, seeds: u64, draw: impl Fn(u64) -> Vec<Event>) -> Tally {
    let mut tally = Tally::default();
    for seed in 0..seeds {
        follow(checker, &draw(seed), [1, 7, 40][seed as usize % 3], &mut tally);
    }
    assert!(tally.invalid > tally.histories / 4 && tally.invalid < tally.histories, "{tally:?}");
    tally
}

fn linearizable(object: Object) -> Box<dyn Checker> {
    let budget = Budget { shrink_ms: 0, ..Budget::default() };
    (judge_named(object.entry().name).unwrap().judge)(&Options {
        budget,
        initial: object.initial(),
        ..Options::default()
    })
    .unwrap()
}

#[test]
#[ignore = "long"]
fn registers_and_sets_are_linearizable_after_the_same_prefixes() {
    for object in [Object::Register, Object::CasRegister, Object::VersionedRegister, Object::GrowSet] {
        let tally = follow_many(&*linearizable(object), 45, |seed| draw(object, seed));
        assert!(tally.invalid_after_forgetting >= tally.histories / 5, "{object:?}: {tally:?}");
        assert!(tally.given_up <= tally.histories / 5, "{object:?}: {tally:?}");
    }
}

#[test]
fn a_replica_that_lags_has_lost_nothing_before_the_final_reads() {
    let text = r#"{"index":0,"time":1,"process":"nemesis","type":"info","f":"phase","value":"start"}
{"index":1,"time":2,"process":0,"type":"invoke","f":"add","value":7}
{"index":2,"time":3,"process":0,"type":"ok","f":"add","value":7}
{"index":3,"time":4,"process":1,"type":"invoke","f":"read","value":null}
{"index":4,"time":5,"process":1,"type":"ok","f":"read","value":[]}
{"index":5,"time":6,"process":"nemesis","type":"info","f":"phase","value":"final-reads"}
{"index":6,"time":7,"process":1,"type":"invoke","f":"read","value":null}
{"index":7,"time":8,"process":1,"type":"ok","f":"read","value":[]}
"#;
    let all = History::parse(text).unwrap();
    let verdict = |checker: SetFull, events: &[Event]| {
        checker.check(&History { events: events.to_vec(), truncated: None }).verdict
    };
    assert_eq!(verdict(SetFull::default(), &all.events[..5]), Verdict::Unknown);
    assert_eq!(verdict(SetFull::default().linearizable(true), &all.events[..5]), Verdict::Invalid);
    assert_eq!(verdict(SetFull::default(), &all.events[..7]), Verdict::Unknown, "no final read succeeded");
    assert_eq!(verdict(SetFull::default(), &all.events), Verdict::Invalid);
    assert_eq!(verdict(SetFull::default(), &all.events[1..5]), Verdict::Invalid, "a history of another tool");
}

#[test]
#[ignore = "long"]
fn the_elements_of_sets_have_the_same_fates_after_every_prefix() {
    // Some reads lag, repeat an element or invent one, and some additions fail although they are seen.
    let damaged = |seed: u64| {
        let (mut events, mut rng) = (draw(Object::GrowSet, seed), Rng::fork(seed, "damage"));
        for event in events.iter_mut().filter(|event| event.kind == EventKind::Ok && !seed.is_multiple_of(4))
        {
            match (rng.below(150), event.value.as_array_mut()) {
                (0..8, Some(elements)) => elements.truncate(elements.len().saturating_sub(3)),
                (8, Some(elements)) => elements.extend(elements.first().cloned()),
                (9, Some(elements)) => elements.push(rng.below(1_000).into()),
                (0, None) => event.kind = EventKind::Fail,
                _ => {}
            }
        }
        events
    };
    for (reads, may_vanish, seeds) in [
        (SetReads::Stale, false, 45),
        (SetReads::Linearizable, false, 45),
        (SetReads::AfterWrite, true, 15),
        (SetReads::Linearizable, true, 15),
    ] {
        let tally = follow_many(&SetFull::promising(SetPromises { reads, may_vanish }), seeds, damaged);
        assert_eq!(tally.given_up, 0);
    }
}
