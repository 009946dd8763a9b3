//! Stacks, in O(n log n) plus the square of the number of concurrent calls.
//!
//! A value that can be pushed and popped at one instant never matters. Any other was certainly there between the end of
//! its push and the begin of its pop; these open intervals form runs of overlapping ones.
//!
//! 1. A legal order can be cut at every instant outside the runs, so that the stack is empty there: of the values that
//!    are there at that instant each is nested in the one below it, and can be pushed later, or popped earlier, at the
//!    cut, one of which its calls allow. So each run can be checked on its own, and pops that found nothing take effect
//!    at such instants ([`instants`]).
//! 2. During a run from `from` to `to` the stack is never empty, so some value is at the bottom all the time: its push
//!    began before `from` and its pop ended after `to`.
//! 3. Any such value will do. If the whole is legal, the rest is legal without it, since all calls about one value can
//!    be omitted; and if the rest is legal, so is the whole, with that value below it.
//!
//! So the monitor removes one such value after another, and continues with the runs that the others form, from left to
//! right (the third step is from Lee & Mathur, OOPSLA 2025). Candidates are those whose push is running at `from`. The
//! end of a run is found in a tree over the ends of pushes (+1) and begins of pops (-1) of the remaining values.
//!
//! Pops of unknown result: an order without them is also legal with them; if there is no order even without the values
//! that no known call popped, there is none at all. In between, the monitor makes two guesses at which of them popped
//! what, and gives no answer if neither leads to an order.

use ordeal_core::{Answer, Timed};

use super::container::{Container, NONE, instants};
use super::excess::Excess;
use crate::linearizability::models::ContainerCall;

/// Checks the calls of a stack.
pub(crate) fn monitor(calls: &[Timed<ContainerCall>]) -> Option<Answer> {
    let mut container = match Container::without_peeks(calls) {
        Ok(container) => container,
        Err(decided) => return decided.into(),
    };
    let answer = attempt(&container);
    let left = container.left();
    if matches!(answer, Answer::Legal(_)) || container.unknown.is_empty() || left.is_empty() {
        return Some(answer);
    }
    container.hide(&left);
    let without = attempt(&container);
    container.unhide(&left);
    if matches!(without, Answer::Illegal(_)) {
        return Some(without);
    }
    for guess in [last_in, Container::assign_in_order] {
        guess(&mut container, &left);
        let answer = attempt(&container);
        if matches!(answer, Answer::Legal(_)) {
            return Some(answer);
        }
        container.unassign();
    }
    None
}

/// Assigns to each pop of unknown result the value that was pushed last when it began, or else the one pushed next.
fn last_in(container: &mut Container, left: &[u32]) {
    let mut left = left.iter().copied().peekable();
    let mut there = Vec::new();
    for place in 0..container.unknown.len() {
        let call = container.unknown[place];
        let now = container.start[call as usize];
        there.extend(std::iter::from_fn(|| left.next_if(|&value| container.put_end(value) < now)));
        if let Some(value) = there.pop().or_else(|| left.next()) {
            container.assign(call, value);
        }
    }
}

/// Checks the calls, taking the assignments to calls of unknown result for granted.
fn attempt(container: &Container) -> Answer {
    let found = instants(container).map_err(|(call, values)| (Some(call), values)).and_then(|instants| {
        let nested = Nesting::of(container).find().map_err(|values| (None, values))?;
        Ok(merge(container, &nested, &instants))
    });
    match found {
        Ok(order) => Answer::Legal(order),
        Err((call, values)) => {
            let mut core: Vec<u32> = values.iter().flat_map(|&v| container.calls_of(v)).collect();
            core.extend(call);
            core.sort_unstable();
            Answer::Illegal(core)
        }
    }
}

/// The search for the nesting of values.
struct Nesting<'a> {
    container: &'a Container,
    /// The values that were certainly there at some time, by the end of their push and by the begin of their pop, in
    /// order of time; and for each value these two positions.
    ends: Vec<u32>,
    places: Vec<(u32, u32)>,
    /// Steps up and down at these positions, for the values that are not placed.
    excess: Excess,
    /// Values whose pushes are running.
    running: Vec<Candidate>,
    next_push: u32,
    /// The calls with the ranks at which they take effect.
    order: Vec<(u32, u32)>,
    /// The values on the stack, and when they are popped.
    there: Vec<(u32, u32)>,
}

/// A value that may be at the bottom of a run.
#[derive(Clone, Copy)]
struct Candidate {
    value: u32,
    push_end: u32,
    pop_end: u32,
}

impl<'a> Nesting<'a> {
    fn of(container: &'a Container) -> Self {
        let mut ends = Vec::new();
        let mut places = vec![(NONE, NONE); container.put.len()];
        let mut steps = Vec::new();
        for &event in &container.events {
            let ended = event & 1 == 1;
            let value = match ended {
                true => container.value_put(event >> 1),
                false => container.value_taken(event >> 1),
            };
            if value == NONE || container.put_end(value) >= container.take_start(value) {
                continue;
            }
            let place = &mut places[value as usize];
            *(if ended { &mut place.0 } else { &mut place.1 }) = ends.len() as u32;
            ends.push(value);
            steps.push(if ended { 1 } else { -1 });
        }
        Nesting {
            container,
            ends,
            places,
            excess: Excess::of(steps),
            running: Vec::new(),
            next_push: 0,
            order: Vec::new(),
            there: Vec::new(),
        }
    }

    /// The calls of all values that were certainly there at some time, in order, with the ranks at which they take
    /// effect; or values that cannot be nested.
    fn find(mut self) -> Result<Vec<(u32, u32)>, Vec<u32>> {
        let c = self.container;
        for place in 0..self.ends.len() {
            // The first value that is not placed starts a run of such values, up to `to`.
            while self.excess.rises(place) {
                let from = c.put_end(self.ends[place]);
                let to = self.excess.falls_back(place);
                let to = to.map_or(c.never(), |end| c.take_start(self.ends[end]));
                self.pop_until(from);
                self.begin_until(from);
                let Some(value) = self.bottom(to) else {
                    return Err(self.contradiction(place, to));
                };
                let (push, pop) = self.places[value as usize];
                self.excess.flatten(push as usize);
                if pop != NONE {
                    self.excess.flatten(pop as usize);
                }
                self.order.push((from, c.put[value as usize]));
                self.there.push((value, to));
            }
        }
        self.pop_until(c.never());
        Ok(self.order)
    }

    /// Pops the values that are due before `now`.
    fn pop_until(&mut self, now: u32) {
        while let Some((value, at)) = self.there.pop_if(|&mut (_, at)| at < now) {
            self.order.push((at, self.container.take[value as usize]));
        }
    }

    /// Processes the pushes that began before `now`.
    fn begin_until(&mut self, now: u32) {
        let c = self.container;
        while self.next_push < c.values().end && c.put_start(self.next_push) <= now {
            let value = self.next_push;
            self.next_push += 1;
            if self.places[value as usize].0 != NONE {
                let (push_end, pop_end) = (c.put_end(value), last_pop(c, value));
                self.running.push(Candidate { value, push_end, pop_end });
            }
        }
    }

    /// Takes the value that can stay longest, of those that can be at the bottom of the run up to `to`.
    fn bottom(&mut self, to: u32) -> Option<u32> {
        let fits = |(_, c): &(usize, &Candidate)| c.push_end < to && c.pop_end >= to;
        let longest = self.running.iter().enumerate().filter(fits).max_by_key(|(_, c)| c.pop_end);
        let at = longest?.0;
        Some(self.running.swap_remove(at).value)
    }

    /// A few values of a run without a bottom that have none either: as few as possible that form the run, and of these
    /// the fewest neighbours.
    fn contradiction(&self, place: usize, to: u32) -> Vec<u32> {
        let c = self.container;
        let first = self.ends[place];
        let mut chain = vec![first];
        let (mut covered_to, mut best) = (c.take_start(first), None);
        for at in place + 1..self.ends.len() {
            let value = self.ends[at];
            if covered_to >= to {
                break;
            }
            if !self.excess.rises(at) {
                continue;
            }
            if c.put_end(value) >= covered_to
                && let Some((taken, value)) = best.take()
            {
                chain.push(value);
                covered_to = taken;
            }
            let taken = c.take_start(value);
            if taken > best.map_or(covered_to, |(taken, _)| taken) {
                best = Some((taken, value));
            }
        }
        if covered_to < to {
            chain.extend(best.map(|(_, value)| value));
        }
        let bottomless = |part: &&[u32]| {
            let (from, to) = (c.put_end(part[0]), c.take_start(part[part.len() - 1]));
            !part.iter().any(|&v| c.put_start(v) <= from && last_pop(c, v) >= to)
        };
        let lengths = 2..chain.len().min(LONGEST);
        let shorter = lengths.into_iter().find_map(|length| chain.windows(length).find(bottomless));
        shorter.map_or_else(|| chain.clone(), <[u32]>::to_vec)
    }
}

/// Longer parts of a run are not searched for a contradiction of their own.
const LONGEST: usize = 64;

/// The time by which the value has certainly been popped. A pop of unknown result need not have taken effect.
fn last_pop(container: &Container, value: u32) -> u32 {
    match container.take_end(value) {
        end if end == container.forever() => container.never(),
        end => end,
    }
}

/// Adds the calls that need only an instant: values that are pushed and popped as soon as both calls have begun, and
/// pops that found nothing.
fn merge(container: &Container, nested: &[(u32, u32)], instants: &[u32]) -> Vec<u32> {
    let mut order = Vec::with_capacity(container.start.len());
    let mut nested = nested.iter().peekable();
    let mut empties = container.empty.iter().zip(instants).peekable();
    for (now, &event) in (0..).zip(&container.events) {
        order.extend(std::iter::from_fn(|| nested.next_if(|&&(at, _)| at <= now)).map(|&(_, call)| call));
        let value = container.value[(event >> 1) as usize];
        if value != NONE && now == container.take_start(value).max(container.put_start(value)) {
            let (put, take) = (container.put[value as usize], container.take[value as usize]);
            if container.put_end(value) > now {
                order.extend([put, take]);
            }
        }
        order.extend(std::iter::from_fn(|| empties.next_if(|&(_, &at)| at == now)).map(|(&call, _)| call));
    }
    order
}

#[cfg(test)]
mod tests {
    use ordeal_core::Model;

    use super::super::draw_containers::{
        common_violations, compare, compare_at_length, illegal, legal, put, take, unknown,
    };
    use crate::linearizability::models::Stack;

    #[test]
    fn violations_name_the_contradictory_calls() {
        common_violations(&Stack);
        let crossed = [put(1, 0, 1), put(2, 2, 3), put(3, 2, 9), take(1, 4, 5), take(2, 6, 7), take(3, 8, 9)];
        illegal(&Stack, &crossed, &[0, 1, 3, 4]);
        illegal(&Stack, &[put(1, 0, 1), put(2, 2, 3), take(1, 4, 5)], &[0, 1, 2]);
        // Any two of these can be nested.
        let three = [put(1, 0, 1), put(2, 2, 4), put(3, 3, 6), take(1, 5, 8), take(2, 7, 10), take(3, 9, 11)];
        illegal(&Stack, &three, &[0, 1, 2, 3, 4, 5]);
        let nested =
            [put(1, 0, 1), put(2, 2, 3), put(3, 4, 5), take(3, 6, 7), take(2, 8, 9), take(1, 10, 11)];
        legal(&Stack, &nested);
    }

    #[test]
    fn pops_of_unknown_result_may_have_removed_a_blocking_value() {
        legal(&Stack, &[put(1, 0, 1), put(2, 2, 3), unknown(3), take(1, 4, 5)]);
        legal(&Stack, &[put(1, 0, 1), put(2, 2, 3), take(2, 4, 5), unknown(6)]);
        let too_late = [put(1, 0, 1), put(2, 2, 3), take(1, 4, 5), unknown(6)];
        assert_eq!(Stack.monitor(&too_late), None, "the monitor gives no answer");
        let anyhow = [put(1, 0, 1), put(2, 2, 3), take(1, 4, 5), take(2, 6, 7), put(3, 8, 9), unknown(10)];
        illegal(&Stack, &anyhow, &[0, 1, 2, 3]);
    }

    #[test]
    #[ignore = "long"]
    fn it_agrees_with_brute_force() {
        compare(&Stack, false);
    }

    #[test]
    #[ignore = "long"]
    fn it_agrees_with_brute_force_on_many_histories() {
        compare_at_length(&Stack, false);
    }
}
