//! A single bit that is turned on and off: an element of a set, or a lock. Near-linear if few calls overlap.
//!
//! There are no conditions on values. Calls *turn* the bit (possible only if that changes it), *see* it, or *put* it
//! (blind: like a turn if that changes the bit, else like seeing it). The monitor processes ends of calls in order of
//! time, with all configurations that explain the past: the bit, and which running calls have been placed. A call is
//! placed at the latest when it ends (just-in-time linearization, Lowe 2017), which needs at most two turns. These
//! rules keep the number of configurations very small:
//!
//! - Calls that see the bit cost nothing: each is answered as soon as the bit matches.
//! - Of running turns in one direction only the one that ends first need be tried: if an order uses another now and
//!   this one later, they can be swapped. The same goes for puts; between a turn and a put that ends later the turn
//!   goes first; the open ones of both come last, and only their number counts.
//! - A configuration is dropped if another one with the same bit has placed only some of its calls, with as many left
//!   in each direction: the other can make those turns at any time, and so answer every call that sees the bit.
//!
//! A violation may depend on every turn in the history, since a released turn could explain anything; its core is
//! therefore found by releasing calls, with this same monitor.

use ordeal_core::{Answer, Timed};

use super::shrink::{release, shrink};
use super::slots::Slots;

/// The effect of a call on the bit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    /// Changes it to this value.
    Turn(bool),
    /// Finds this value.
    See(bool),
    /// Sets this value, whatever it was.
    Put(bool),
}

/// The number of configurations kept before the monitor gives up.
const CONFIGURATIONS: usize = 1 << 12;
/// The total number of calls processed, over all attempts to shrink a core.
const SHRINK_CALLS: usize = 400_000;

/// Checks a bit that is initially off. The calls are sorted by begin time.
pub(crate) fn monitor(calls: &[Timed<Action>]) -> Option<Answer> {
    if let Some(order) = run(calls)? {
        return Some(Answer::Legal(order));
    }
    let everything: Vec<u32> = (0..calls.len() as u32).collect();
    let tries = SHRINK_CALLS / calls.len().max(1);
    Some(Answer::Illegal(shrink(everything, tries, |kept| run(&release(calls, kept, is_read)) == Some(None))))
}

fn is_read(action: Action) -> bool {
    matches!(action, Action::See(_))
}

/// A legal order if there is one; the outer `None` if too many calls are concurrent.
fn run(calls: &[Timed<Action>]) -> Option<Option<Vec<u32>>> {
    match Run::<1>::new(calls).decide() {
        Err(TooMany) => Run::<16>::new(calls).decide().ok(),
        Ok(order) => Some(order),
    }
}

/// There are more running calls, or configurations, than fit.
struct TooMany;

/// One way to explain the past.
#[derive(Clone, Copy, Debug)]
struct Config<const W: usize> {
    on: bool,
    /// The running calls that turned the bit.
    placed: Slots<W>,
    /// The running calls, except turns, that have seen the value they need.
    seen: Slots<W>,
    /// The number of open calls that turned it off, and on.
    used: [u32; 2],
    /// The last turn.
    trail: u32,
}

/// A turn, when it was placed, and the previous one.
struct PlacedTurn {
    call: u32,
    time: u64,
    before: u32,
}

const NO_STEP: u32 = u32::MAX;

/// The call that turns the bit.
#[derive(Clone, Copy)]
enum Turner {
    Slot(u32),
    Open,
}

struct Run<'c, const W: usize> {
    calls: &'c [Timed<Action>],
    slots: Slots<W>,
    call_of: Vec<u32>,
    /// The running turns and puts in each direction, sorted by end.
    turns: [Vec<u32>; 2],
    puts: [Vec<u32>; 2],
    /// The running calls that can turn the bit in each direction, and those that can be answered by it.
    movers: [Slots<W>; 2],
    content: [Slots<W>; 2],
    /// The open calls in each direction that have begun.
    open: [Vec<u32>; 2],
    configs: Vec<Config<W>>,
    /// The configurations of the next moment, under construction.
    spare: Vec<Config<W>>,
    trail: Vec<PlacedTurn>,
    now: u64,
}

impl<'c, const W: usize> Run<'c, W> {
    fn new(calls: &'c [Timed<Action>]) -> Self {
        let start = Config {
            on: false,
            placed: Slots::default(),
            seen: Slots::default(),
            used: [0; 2],
            trail: NO_STEP,
        };
        Run {
            calls,
            slots: Slots::default(),
            call_of: Vec::new(),
            turns: Default::default(),
            puts: Default::default(),
            movers: [Slots::default(); 2],
            content: [Slots::default(); 2],
            open: Default::default(),
            configs: vec![start],
            spare: Vec::new(),
            trail: Vec::new(),
            now: 0,
        }
    }

    fn decide(mut self) -> Result<Option<Vec<u32>>, TooMany> {
        let calls = self.calls;
        let known = (0..calls.len() as u32).filter(|&at| !calls[at as usize].is_open());
        let mut ends: Vec<(u64, u32)> = known.map(|at| (calls[at as usize].end, at)).collect();
        ends.sort_unstable();
        let mut slot_of = vec![0; calls.len()];
        let mut begun = 0;
        for (end, at) in ends {
            while let Some(call) = calls.get(begun).filter(|call| call.start <= end) {
                if let Some(slot) = self.begin(begun as u32, call)? {
                    slot_of[begun] = slot;
                }
                begun += 1;
            }
            self.now = end;
            self.end(at, slot_of[at as usize])?;
            if self.configs.is_empty() {
                return Ok(None);
            }
        }
        Ok(self.configs.first().map(|config| self.order(config.trail)))
    }

    fn begin(&mut self, at: u32, call: &Timed<Action>) -> Result<Option<u32>, TooMany> {
        let (Action::Turn(to) | Action::Put(to) | Action::See(to)) = call.call;
        let side = usize::from(to);
        if call.is_open() {
            if !matches!(call.call, Action::See(_)) {
                self.open[side].push(at);
            }
            return Ok(None);
        }
        let slot = self.slots.first_free().ok_or(TooMany)?;
        self.slots.insert(slot);
        if self.call_of.len() <= slot as usize {
            self.call_of.resize(slot as usize + 1, 0);
        }
        self.call_of[slot as usize] = at;
        let by_end = |&other: &u32| {
            let other = self.call_of[other as usize];
            (self.calls[other as usize].end, other) < (call.end, at)
        };
        match call.call {
            Action::Turn(_) => {
                let place = self.turns[side].partition_point(by_end);
                self.turns[side].insert(place, slot);
            }
            Action::Put(_) => {
                let place = self.puts[side].partition_point(by_end);
                self.puts[side].insert(place, slot);
            }
            Action::See(_) => {}
        }
        if !matches!(call.call, Action::See(_)) {
            self.movers[side].insert(slot);
        }
        if !matches!(call.call, Action::Turn(_)) {
            self.content[side].insert(slot);
            self.configs.iter_mut().filter(|c| c.on == to).for_each(|c| c.seen.insert(slot));
        }
        Ok(Some(slot))
    }

    /// Places the call that ends in every configuration.
    fn end(&mut self, at: u32, slot: u32) -> Result<(), TooMany> {
        let action = self.calls[at as usize].call;
        let blind = matches!(action, Action::Put(_));
        if blind || !self.configs.iter().all(|c| c.placed.has(slot) || c.seen.has(slot)) {
            let mut before = std::mem::take(&mut self.configs);
            let mut after = std::mem::take(&mut self.spare);
            before.drain(..).for_each(|config| self.settle(config, action, slot, &mut after));
            self.configs = before;
            self.spare = after;
        } else {
            std::mem::swap(&mut self.configs, &mut self.spare);
        }
        self.slots.remove(slot);
        let (Action::Turn(to) | Action::Put(to) | Action::See(to)) = action;
        let side = usize::from(to);
        self.movers[side].remove(slot);
        self.content[side].remove(slot);
        match action {
            Action::Turn(_) => self.turns[side].retain(|&other| other != slot),
            Action::Put(_) => self.puts[side].retain(|&other| other != slot),
            Action::See(_) => {}
        }
        self.prune(slot)
    }

    /// All continuations of one configuration when the call in `slot` ends.
    fn settle(&mut self, config: Config<W>, action: Action, slot: u32, after: &mut Vec<Config<W>>) {
        let served = config.seen.has(slot);
        if config.placed.has(slot) || served {
            after.push(config);
        }
        if config.placed.has(slot) || (served && !matches!(action, Action::Put(_))) {
            return;
        }
        let turners = self.turners(&config).into_iter().flatten();
        match action {
            Action::See(_) => turners.for_each(|by| after.push(self.turn(config, by))),
            Action::Turn(to) | Action::Put(to) if config.on == to => {
                for by in turners {
                    let turned = self.turn(config, by);
                    after.push(self.turn(turned, Turner::Slot(slot)));
                }
            }
            Action::Turn(_) | Action::Put(_) => {
                after.push(self.turn(config, Turner::Slot(slot)));
                if matches!(action, Action::Put(_)) && !served {
                    turners.for_each(|by| after.push(self.turn(config, by)));
                }
            }
        }
    }

    /// The calls that may turn the bit next.
    fn turners(&self, config: &Config<W>) -> [Option<Turner>; 2] {
        let side = usize::from(!config.on);
        let end_of = |&slot: &u32| self.calls[self.call_of[slot as usize] as usize].end;
        let first = |slots: &[u32]| slots.iter().copied().find(|&slot| !config.placed.has(slot));
        match (first(&self.turns[side]), first(&self.puts[side])) {
            (None, None) => {
                let left = (config.used[side] as usize) < self.open[side].len();
                [left.then_some(Turner::Open), None]
            }
            (Some(turn), put) => {
                let put = put.filter(|put| end_of(put) < end_of(&turn));
                [Some(Turner::Slot(turn)), put.map(Turner::Slot)]
            }
            (None, put) => [put.map(Turner::Slot), None],
        }
    }

    fn turn(&mut self, mut config: Config<W>, by: Turner) -> Config<W> {
        config.on = !config.on;
        let side = usize::from(config.on);
        let call = match by {
            Turner::Slot(slot) => {
                config.placed.insert(slot);
                self.call_of[slot as usize]
            }
            Turner::Open => {
                config.used[side] += 1;
                self.open[side][config.used[side] as usize - 1]
            }
        };
        config.seen = config.seen.or(&self.content[side]);
        self.trail.push(PlacedTurn { call, time: self.now, before: config.trail });
        config.trail = self.trail.len() as u32 - 1;
        config
    }

    /// Keeps the spare configurations that no other one makes superfluous, and frees `slot`.
    fn prune(&mut self, slot: u32) -> Result<(), TooMany> {
        let mut after = std::mem::take(&mut self.spare);
        let mut kept = std::mem::take(&mut self.configs);
        for mut config in after.drain(..) {
            config.placed.remove(slot);
            config.seen.remove(slot);
            if !kept.iter().any(|other| self.covers(other, &config)) {
                kept.retain(|other| !self.covers(&config, other));
                kept.push(config);
            }
        }
        (self.configs, self.spare) = (kept, after);
        let full = self.configs.len() > CONFIGURATIONS || self.trail.len() >= NO_STEP as usize;
        if full { Err(TooMany) } else { Ok(()) }
    }

    /// Whether `a` can explain everything that `b` can. See the module header.
    fn covers(&self, a: &Config<W>, b: &Config<W>) -> bool {
        let fewer = a.used.iter().zip(&b.used).all(|(a, b)| a <= b);
        if a.on != b.on || !fewer || !a.placed.within(&b.placed) {
            return false;
        }
        let more = b.placed.minus(&a.placed);
        let turns = |side: usize| more.and(&self.movers[side]).len() + b.used[side] - a.used[side];
        match (turns(0), turns(1)) {
            (0, 0) => b.seen.within(&a.seen),
            (off, on) => off == on,
        }
    }

    /// The order that ends with the turn `last`: every other call goes where the bit has the value it needs.
    fn order(&self, last: u32) -> Vec<u32> {
        let mut turns = Vec::new();
        let mut step = last;
        while let Some(this) = self.trail.get(step as usize) {
            turns.push((this.time, this.call));
            step = this.before;
        }
        turns.reverse();
        let mut placed = vec![false; self.calls.len()];
        // Sorted by the number of preceding turns, turns first; then by time.
        let mut order: Vec<(u32, u64, u32)> = Vec::with_capacity(self.calls.len());
        for (n, &(time, call)) in (1..).zip(&turns) {
            placed[call as usize] = true;
            order.push((2 * n, time, call));
        }
        for (at, call) in (0_u32..).zip(self.calls) {
            let (Action::See(as_it_is) | Action::Put(as_it_is) | Action::Turn(as_it_is)) = call.call;
            if call.is_open() || placed[at as usize] {
                continue;
            }
            let before = turns.partition_point(|turn| turn.0 < call.start) as u32;
            let before = before + u32::from((before % 2 == 1) != as_it_is);
            let since = before.checked_sub(1).and_then(|last| turns.get(last as usize));
            order.push((2 * before + 1, call.start.max(since.map_or(0, |turn| turn.0)), at));
        }
        order.sort_unstable();
        order.into_iter().map(|(_, _, call)| call).collect()
    }
}

#[cfg(test)]
mod tests {
    use ordeal_core::{Model, Operation, Rng};

    use super::super::draw::history;
    use super::*;
    use crate::history::value::Atom;
    use crate::linearizability::models::lock::LockCall;
    use crate::linearizability::models::set::SetCall;
    use crate::linearizability::models::{Lock, Set};
    use crate::linearizability::monitors::mapped;
    use crate::testing::{brute_force, differential, intervals, timed};

    /// Calls on one element: `p_put` of them blind.
    fn draw(rng: &mut Rng, most: u64) -> Vec<Timed<SetCall>> {
        let element = Atom::int(7);
        let mut there = false;
        let p_spoilt = *rng.pick(&[0.0, 0.03, 0.1, 0.3]);
        let p_put = *rng.pick(&[0.0, 0.0, 0.2, 0.6]);
        let p_see = *rng.pick(&[0.1, 0.3, 0.6]);
        history(rng, most, |rng, turn| {
            let spoilt = rng.chance(p_spoilt);
            let silent = turn.open || rng.chance(p_put);
            if !turn.open && rng.chance(p_see) {
                return SetCall::Contains(element, there != spoilt);
            }
            let adds = if rng.chance(0.7) { !there } else { rng.chance(0.5) };
            let changes = adds != there;
            if turn.effect {
                there = adds;
            }
            match adds {
                true => SetCall::Add(element, (!silent).then_some(changes != spoilt)),
                false => SetCall::Remove(element, (!silent).then_some(changes != spoilt)),
            }
        })
    }

    fn draw_lock(rng: &mut Rng, most: u64) -> Vec<Timed<LockCall>> {
        let mut held = false;
        let p_spoilt = *rng.pick(&[0.0, 0.03, 0.1]);
        history(rng, most, |rng, turn| {
            let acquires = held == rng.chance(p_spoilt);
            if turn.effect {
                held = acquires;
            }
            if acquires { LockCall::Acquire } else { LockCall::Release }
        })
    }

    #[test]
    #[ignore = "long"]
    fn agrees_with_brute_force() {
        let tally = differential(&Set, 150_000, |rng| draw(rng, 9));
        assert_eq!(tally.outside, 0);
        let tally = differential(&Lock, 50_000, |rng| draw_lock(rng, 9));
        assert_eq!(tally.outside, 0);
    }

    #[test]
    #[ignore = "long"]
    fn agrees_with_brute_force_on_many_histories() {
        differential(&Set, ordeal_testing::cases(8_000_000), |rng| draw(rng, 12));
        differential(&Lock, ordeal_testing::cases(2_000_000), |rng| draw_lock(rng, 12));
    }

    /// Random calls, most of them concurrent: histories that a well-behaved object would never produce.
    #[test]
    #[ignore = "long"]
    fn agrees_with_brute_force_on_arbitrary_results() {
        let draw = |rng: &mut Rng| {
            let n = rng.between(2, 8) as usize;
            let element = Atom::int(7);
            let width = rng.between(2, 8) as usize;
            let times = intervals(rng, n, width, 0.15);
            let call = |(start, end): (u64, u64)| {
                let reported = (end != Operation::OPEN && rng.chance(0.8)).then(|| rng.chance(0.7));
                let call = match rng.below(3) {
                    0 => SetCall::Add(element, reported),
                    1 => SetCall::Remove(element, reported),
                    _ if end == Operation::OPEN => SetCall::Add(element, None),
                    _ => SetCall::Contains(element, rng.chance(0.5)),
                };
                Timed { call, start, end }
            };
            times.into_iter().map(call).collect::<Vec<_>>()
        };
        let tally = differential(&Set, 50_000, draw);
        assert_eq!(tally.outside, 0);
    }

    #[test]
    fn agrees_with_brute_force_on_released_calls() {
        for seed in 0..20_000 {
            let mut rng = Rng::fork(seed, "release");
            let calls: Vec<Timed<SetCall>> = draw(&mut rng, 7);
            let actions = mapped(&calls, |call| call.action().unwrap());
            let kept: Vec<u32> = (0..calls.len() as u32).filter(|_| rng.chance(0.6)).collect();
            let free = |at: u32| kept.binary_search(&at).is_err();
            let mut released: Vec<Timed<SetCall>> = (0..)
                .zip(&calls)
                .filter(|(at, call)| !free(*at) || !Set.reads_only(&call.call))
                .map(|(at, call)| match free(at) {
                    true => Timed { call: call.call.clone(), start: 0, end: Operation::OPEN },
                    false => call.clone(),
                })
                .collect();
            released.sort_by_key(|call| call.start);
            let legal = matches!(run(&release(&actions, &kept, is_read)), Some(Some(_)));
            assert_eq!(legal, brute_force(&Set, &released), "seed {seed}");
        }
    }

    fn checked(calls: &[(Action, u64, u64)]) -> Option<Answer> {
        monitor(&timed(calls))
    }

    #[test]
    fn violations_have_small_cores() {
        use Action::{See, Turn};
        let illegal = |core: &[u32]| Some(Answer::Illegal(core.to_vec()));
        assert_eq!(checked(&[(See(true), 0, 1), (See(false), 0, 1)]), illegal(&[0]), "never turned on");
        assert_eq!(
            checked(&[(See(true), 0, 1), (Turn(true), 2, 3)]),
            illegal(&[0, 1]),
            "seen on before it was turned on"
        );
        let calls = [(Turn(true), 0, 1), (See(true), 2, 3), (See(false), 4, 5)];
        assert_eq!(checked(&calls), illegal(&[1, 2]), "nobody turned it off");
        let calls = [(Turn(true), 0, 9), (Turn(true), 1, 8), (See(false), 2, 7)];
        assert_eq!(checked(&calls), illegal(&[0, 1]), "turned on twice, never off");
    }

    #[test]
    fn more_concurrent_calls_than_one_word_holds_are_supported() {
        let both =
            |n: u64| (0..n).flat_map(|i| [(Action::Turn(true), i, 10_000), (Action::Turn(false), i, 10_000)]);
        let calls: Vec<_> = both(300).collect();
        assert!(matches!(checked(&calls), Some(Answer::Legal(order)) if order.len() == 600));
        let calls: Vec<_> = both(600).collect();
        assert_eq!(checked(&calls), None);
    }
}
