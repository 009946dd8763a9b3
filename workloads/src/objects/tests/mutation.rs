//! Corrupts one answer of a valid run at a time, and expects a violation.

use ordeal_core::{Phase, Phases};

use super::*;

/// A number that no run writes.
const WRONG: i64 = 987_654_321;

/// Corrupts an answer, given the first one to the same function and key; `None` if it lacks the field.
type Mutation = fn(&mut Value, &Value) -> Option<()>;

fn replace(answer: &mut Value, pointer: &str, wrong: Value) -> Option<()> {
    let field = answer.pointer_mut(pointer).filter(|field| !field.is_null() && **field != wrong)?;
    *field = wrong;
    Some(())
}

/// What the first step of a transaction has read.
fn first_read(answer: &mut Value) -> Option<&mut Value> {
    (answer[0][0] == "r").then(|| &mut answer[0][2])
}

const INVENTED: Mutation = |answer, _| replace(answer, "", json!(WRONG));
const OLD: Mutation = |answer, first| replace(answer, "", first.clone());
const FORGOTTEN: Mutation = |answer, _| replace(answer, "", Value::Null);
const FIRST_INVENTED: Mutation = |answer, _| replace(answer, "/0", json!(WRONG));
const LAST_DROPPED: Mutation = |answer, _| answer.as_array_mut()?.pop().map(drop);
const DOUBLED: Mutation = |answer, _| {
    let element = answer.get(0)?.clone();
    answer.as_array_mut().map(|all| all.push(element))
};
const SWAPPED: Mutation =
    |answer, _| answer.as_array_mut().filter(|all| all.len() > 1).map(|all| all.swap(0, 1));
const SECOND_DROPPED: Mutation =
    |answer, _| answer.as_array_mut().filter(|all| all.len() > 2).map(|all| drop(all.remove(1)));
const OTHER_WRITTEN: Mutation = |answer, _| {
    *answer = json!([1, WRONG]);
    Some(())
};
const DENIED: Mutation = |answer, _| replace(answer, "", json!(false));
const READ_FORGOTTEN: Mutation = |answer, first| FORGOTTEN(first_read(answer)?, first);

const MUTATIONS: &[(&str, &str, &[Mutation])] = &[
    ("register", "read", &[INVENTED, OLD, FORGOTTEN]),
    ("register", "write", &[OTHER_WRITTEN]),
    ("register", "cas", &[OTHER_WRITTEN]),
    ("set", "read", &[FIRST_INVENTED, LAST_DROPPED, DOUBLED]),
    ("counter", "read", &[INVENTED, OLD]),
    ("queue", "dequeue", &[INVENTED, FORGOTTEN]),
    ("queue", "drain", &[FIRST_INVENTED, LAST_DROPPED]),
    ("log", "append", &[OLD]),
    ("log", "read", &[FIRST_INVENTED, LAST_DROPPED, DOUBLED, SWAPPED]),
    (
        "log",
        "poll",
        &[
            SWAPPED,
            DOUBLED,
            |answer, _| replace(answer, "/0/1", json!(WRONG)),
            |answer, _| replace(answer.as_array_mut()?.last_mut()?, "/0", json!(WRONG)),
            SECOND_DROPPED,
        ],
    ),
    ("lock", "acquire", &[OLD]),
    ("bank", "read", &[FIRST_INVENTED, |answer, _| answer.as_object_mut()?.remove("0").map(drop)]),
    (
        "append",
        "txn",
        &[
            READ_FORGOTTEN,
            |answer, first| FIRST_INVENTED(first_read(answer)?, first),
            |answer, first| LAST_DROPPED(first_read(answer)?, first),
            |answer, first| DOUBLED(first_read(answer)?, first),
            |answer, first| SWAPPED(first_read(answer)?, first),
        ],
    ),
    ("wr", "txn", &[READ_FORGOTTEN, |answer, first| INVENTED(first_read(answer)?, first)]),
    ("ids", "generate", &[OLD]),
    ("echo", "echo", &[INVENTED, OLD]),
    ("watch", "put", &[INVENTED, OLD]),
    ("watch", "delete", &[INVENTED, FORGOTTEN]),
    (
        "watch",
        "watch",
        &[
            SWAPPED,
            DOUBLED,
            SECOND_DROPPED,
            |answer, _| replace(answer, "/0/0", json!(WRONG)),
            |answer, _| replace(answer, "/0/1", json!(WRONG)),
            |answer, _| replace(answer, "/0/1", Value::Null),
        ],
    ),
    ("lease", "renew", &[DENIED]),
    ("lease", "observe", &[DENIED]),
    ("jobs", "take", &[INVENTED, |answer, _| replace(answer, "", json!(1))]),
    ("jobs", "ack", &[DENIED]),
];

fn verdict(plan: &Plan, history: &History) -> Verdict {
    ordeal_core::Judgement::of(check(plan, history)).verdict
}

/// The history in which the last answer to `f` that has the field is corrupted.
fn mutated(valid: &History, f: &str, mutation: Mutation) -> Option<History> {
    let phases = Phases::of(valid);
    // Without a lease, a grant after the healing only shows that the lock was freed.
    let is_judged = |event: &Event| f != "acquire" || phases.at(event) == Some(Phase::Load);
    let is_answer = |event: &Event| event.f == f && event.kind == EventKind::Ok && is_judged(event);
    let mut history = valid.clone();
    history.events.iter_mut().rev().filter(|event| is_answer(event)).find_map(|event| {
        let first = valid.events.iter().find(|first| is_answer(first) && first.key == event.key)?;
        mutation(&mut event.value, &first.value)
    })?;
    Some(history)
}

#[test]
fn every_corrupted_answer_is_a_violation() {
    let mut missed = Vec::new();
    for entry in objects() {
        let plan = plan(entry.name);
        let valid = record(&plan, None, 400);
        assert_eq!(verdict(&plan, &valid), Verdict::Valid, "{}", entry.name);
        // The others only report success.
        for call in entry.calls.iter().filter(|call| call.answer.missing != Missing::Repeated) {
            let listed = MUTATIONS.iter().find(|(name, f, _)| (*name, *f) == (entry.name, call.f));
            let (name, f, mutations) = listed.unwrap_or_else(|| panic!("no mutations for `{}`", call.f));
            for (number, mutation) in mutations.iter().enumerate() {
                let verdict = mutated(&valid, f, *mutation).map(|history| verdict(&plan, &history));
                if verdict != Some(Verdict::Invalid) {
                    missed.push(format!("{name} {f}, mutation {number}: {verdict:?}"));
                }
            }
        }
    }
    assert!(missed.is_empty(), "{missed:#?}");
}

#[test]
fn an_answer_that_was_not_understood_is_undecided_but_hides_no_violation() {
    for entry in objects() {
        let plan = plan(entry.name);
        let bug = memory::BUGS.iter().find(|bug| memory::workload_of(bug.name) == entry.name).unwrap();
        for (bug, expected) in [(None, Verdict::Unknown), (Some(bug.name), Verdict::Invalid)] {
            let mut history = record(&plan, bug, OPERATIONS);
            let answer = history.events.iter_mut().find(|event| event.kind == EventKind::Ok).unwrap();
            (answer.kind, answer.error) = (EventKind::Info, Some("client error".to_owned()));
            assert_eq!(verdict(&plan, &history), expected, "{} {bug:?}", entry.name);
        }
    }
}
