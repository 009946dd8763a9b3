//! Violations of objects whose elements are added and taken one by one.

use super::scene::{Change, Scene};
use crate::objects::Object;
use crate::operation::{Answer, Ended, Function};

/// Two takes, one certainly after the other, swap their elements, where that is certainly the wrong order. For a queue
/// or a stack, both elements were added one after the other before the first take; for a priority queue, the greater
/// one was added before the first take.
pub(super) fn reorder(scene: &mut Scene<'_>) -> Change {
    let producers = scene.producers();
    for first in scene.places() {
        let key = scene.ops[first].key;
        let Some(early) = scene.ops[first].taken() else { continue };
        let Some(&put_early) = producers.get(&(key, early)) else { continue };
        if scene.ops[put_early].ended == Ended::Open {
            continue;
        }
        for second in scene.after(first) {
            let Some(late) = scene.ops[second].taken().filter(|_| scene.ops[second].key == key) else {
                continue;
            };
            if !scene.precedes(first, second) {
                continue;
            }
            let Some(&put_late) = producers.get(&(key, late)) else { continue };
            let wrong = match scene.object {
                Object::Stack => scene.precedes(put_late, put_early) && scene.precedes(put_early, first),
                Object::PriorityQueue => early > late && scene.precedes(put_early, first),
                _ => scene.precedes(put_early, put_late) && scene.precedes(put_late, first),
            };
            if !wrong {
                continue;
            }
            scene.ops[first].answer = Answer::Number(late);
            scene.ops[second].answer = Answer::Number(early);
            let what = format!(
                "operation {first} takes {late} and operation {second} takes {early}, in the wrong order"
            );
            return Some((vec![first, second], what));
        }
    }
    None
}

/// A take finds nothing, although an element had been added before it began and was taken after it ended.
pub(super) fn lost(scene: &mut Scene<'_>) -> Change {
    let producers = scene.producers();
    for empty in scene.places() {
        let key = scene.ops[empty].key;
        let Some(gone) = scene.ops[empty].taken() else { continue };
        let there = scene.after(empty).find_map(|taker| {
            let element = scene.ops[taker].taken().filter(|_| scene.ops[taker].key == key)?;
            let producer = *producers.get(&(key, element))?;
            let all_along = scene.precedes(producer, empty) && scene.precedes(empty, taker);
            all_along.then_some((producer, taker, element))
        });
        let Some((producer, taker, element)) = there else { continue };
        scene.ops[empty].answer = Answer::Number(0);
        let what = format!(
            "operation {empty} finds nothing instead of {gone}, although {element} was there: added by \
             operation {producer}, taken by operation {taker}"
        );
        return Some((vec![empty, producer, taker], what));
    }
    None
}

/// A take returns an element that an earlier one took. Since none is added twice, only one can have it.
pub(super) fn duplicate(scene: &mut Scene<'_>) -> Change {
    for second in scene.places() {
        let key = scene.ops[second].key;
        if scene.ops[second].taken().is_none() {
            continue;
        }
        let taken = |i: usize| scene.ops[i].taken().filter(|_| scene.ops[i].key == key);
        let found = scene.before(second).rev().find_map(|i| taken(i).map(|element| (i, element)));
        let Some((first, element)) = found else { continue };
        scene.ops[second].answer = Answer::Number(element);
        let what = format!("operations {first} and {second} both take {element}");
        return Some((vec![second, first], what));
    }
    None
}

/// A set denies an element that had been added before the question, while every removal of it that may have taken
/// effect ended before that addition, or began after the answer.
pub(super) fn absent(scene: &mut Scene<'_>) -> Change {
    for question in scene.places() {
        let op = &scene.ops[question];
        if op.function != Function::Contains || op.answer != Answer::Number(1) || !op.is_ok() {
            continue;
        }
        let (key, element, ends) = (op.key, op.args[0], op.ret);
        let about = |i: usize, function| {
            let op = &scene.ops[i];
            op.function == function && op.key == key && op.args[0] == element
        };
        let mut additions = scene.before(question).rev();
        let addition = additions.find(|&i| about(i, Function::AddNew) && scene.precedes(i, question));
        let Some(addition) = addition else { continue };
        let begun = (0..scene.ops.len()).take_while(|&i| Some(scene.ops[i].call) < ends);
        let mut removals = begun.filter(|&i| about(i, Function::Remove) && scene.ops[i].ended != Ended::Fail);
        if !removals.all(|i| scene.ops[i].precedes(&scene.ops[addition])) {
            continue;
        }
        scene.ops[question].answer = Answer::Number(0);
        let what = format!(
            "operation {question} denies {element}, which operation {addition} had added and nobody removed"
        );
        return Some((vec![question, addition], what));
    }
    None
}
