//! Transactions on a few registers with recurring values: finds an order for most histories that have one.
//!
//! Whether an order exists is NP-hard to decide, and a complete search soon has too many configurations. This one keeps
//! only some after each event: a *beam search*. It works because the whole history is known: a value that a transaction
//! must read must be present, or be written by a transaction that is running and not placed, or that begins in time. A
//! configuration in which none of this holds can be dropped immediately, however far away the end of the reading
//! transaction is. Of the others, those are kept that have placed the hardest transactions, spread over different
//! states. If the beam becomes empty, the search goes back and retries with more configurations.
//!
//! It never reports that there is no order.

use std::cmp::Reverse;
use std::collections::{HashMap, HashSet, VecDeque};
use std::hash::BuildHasherDefault;

use ordeal_core::{Answer, Timed};

use super::slots::{occupy, slot_of};
use crate::history::hashing::WordHasher;
use crate::history::value::Atom;

/// A step of a transaction.
#[derive(Clone, Copy, Debug)]
pub(crate) enum RegisterAccess {
    /// The register has this value.
    Read(Atom, Atom),
    /// The register gets this value.
    Write(Atom, Atom),
}

/// The number of registers that fit into a state, and the number of bits for each.
const REGISTERS: usize = 8;
const BITS: usize = 16;
/// The number of configurations kept after an event, and explored in total: first a few, which is often enough, then
/// more.
const ROUNDS: [(usize, usize); 2] = [(100, 1_000_000), (1_000, usize::MAX)];
/// The number of configurations explored per event, for each one kept.
const EXPLORED_PER_KEPT: usize = 5;
/// The greatest factor by which both may grow after going back.
const WIDER_MAX: usize = 16;
/// The number of events between two checkpoints, and the greatest number of checkpoints to go back by.
const PLACE_EVERY: usize = 20;
const BACK_MAX: usize = 32;
/// The number of upcoming transactions whose needs are considered.
const AHEAD: usize = 64;

/// All registers, in one word.
type State = u128;

/// The registers that a transaction reads and writes, with their values before and after it.
#[derive(Clone, Copy, Default)]
struct Access {
    needs: (State, State),
    leaves: (State, State),
    /// The positions of its begin and end among all events.
    begin: usize,
    end: usize,
    /// Whether it contradicts itself, and so took no effect.
    never: bool,
}

impl Access {
    fn reads_only(&self) -> bool {
        self.leaves.0 == 0
    }

    fn fits(&self, state: State) -> bool {
        state & self.needs.0 == self.needs.1
    }
}

#[derive(Clone, Copy)]
struct Config {
    state: State,
    /// The placed running transactions, by slot.
    placed: u128,
    /// The transaction placed last.
    link: u32,
}

/// A value that must be present, or be written by one of these, unless its reader is placed.
struct Critical {
    value: (State, State),
    writers: u128,
    reader: u128,
}

/// A checkpoint to go back to.
struct Place {
    event: usize,
    beam: Vec<Config>,
    slots: Vec<Option<u32>>,
    links: usize,
}

const NOTHING: u32 = u32::MAX;

/// Searches for an order of transactions on registers with these initial values, or else `null`. The calls are sorted
/// by begin time; `steps` returns the steps of each.
pub(crate) fn monitor<C>(
    calls: &[Timed<C>],
    steps: impl Fn(&C) -> Vec<RegisterAccess>,
    initial: &[(Atom, Atom)],
    enough: &dyn Fn() -> bool,
) -> Option<Answer> {
    let mut codes = Codes::default();
    let mut first = 0;
    for (register, value) in initial {
        first |= codes.place(*register, *value)?.1;
    }
    let mut events: Vec<(u64, bool, u32)> = Vec::with_capacity(2 * calls.len());
    for (at, call) in (0..).zip(calls) {
        events.push((call.start, false, at));
        if !call.is_open() {
            events.push((call.end, true, at));
        }
    }
    events.sort_unstable();
    let mut access = Vec::with_capacity(calls.len());
    for (at, call) in (0..).zip(calls) {
        match codes.access(&steps(&call.call))? {
            Ok(found) => access.push(Access { end: usize::MAX, ..found }),
            Err(Contradiction) if call.is_open() => access.push(Access { never: true, ..Access::default() }),
            Err(Contradiction) => return Some(Answer::Illegal(vec![at])),
        }
    }
    events.retain(|(.., call)| !access[*call as usize].never);
    for (at, &(_, ends, call)) in events.iter().enumerate() {
        let access = &mut access[call as usize];
        if ends { access.end = at } else { access.begin = at }
    }
    let events: Vec<(bool, u32)> = events.into_iter().map(|(_, ends, call)| (ends, call)).collect();
    // A value that nobody writes cannot be read in any order.
    let written: HashSet<(State, State)> = access.iter().flat_map(|access| each(access.leaves)).collect();
    let unwritten = |access: &Access| {
        each(access.needs).any(|value| first & value.0 != value.1 && !written.contains(&value))
    };
    if let Some(at) = access.iter().position(|access| access.end != usize::MAX && unwritten(access)) {
        return Some(Answer::Illegal(vec![at as u32]));
    }
    let mut rounds = ROUNDS.iter().map_while(|&(kept, work)| (!enough()).then_some((kept, work)));
    rounds.find_map(|(kept, work)| Run::new(&access, &events, kept).order(first, work, enough))
}

/// A transaction reads another value than it has just written or read.
struct Contradiction;

/// Numbers for registers and their values; `null` is 0.
#[derive(Default)]
struct Codes {
    registers: HashMap<Atom, usize>,
    values: HashMap<(Atom, Atom), State>,
}

impl Codes {
    /// The bits of a register, and their content if it has this value.
    fn place(&mut self, register: Atom, value: Atom) -> Option<(State, State)> {
        let next = self.registers.len();
        let at = *self.registers.entry(register).or_insert(next);
        let next = self.values.len() as State + 1;
        let code = if value.is_null() { 0 } else { *self.values.entry((register, value)).or_insert(next) };
        let fits = at < REGISTERS && code < 1 << BITS;
        fits.then_some((((1 << BITS) - 1) << (at * BITS), code << (at * BITS)))
    }

    /// The registers that a transaction reads and writes; `None` if something does not fit.
    fn access(&mut self, steps: &[RegisterAccess]) -> Option<Result<Access, Contradiction>> {
        let mut access = Access::default();
        for step in steps {
            match *step {
                RegisterAccess::Read(register, value) => {
                    let (bits, held) = self.place(register, value)?;
                    let known = if access.leaves.0 & bits != 0 { access.leaves } else { access.needs };
                    if known.0 & bits == 0 {
                        access.needs = (access.needs.0 | bits, access.needs.1 | held);
                    } else if known.1 & bits != held {
                        return Some(Err(Contradiction));
                    }
                }
                RegisterAccess::Write(register, value) => {
                    let (bits, held) = self.place(register, value)?;
                    access.leaves = (access.leaves.0 | bits, access.leaves.1 & !bits | held);
                }
            }
        }
        Some(Ok(access))
    }
}

struct Run<'a> {
    access: &'a [Access],
    events: &'a [(bool, u32)],
    kept: usize,
    /// The transactions, sorted by begin time.
    begins: Vec<u32>,
    /// For each value of each register, where transactions begin that write it.
    writers: HashMap<(State, State), Vec<usize>>,
    slots: Vec<Option<u32>>,
    links: Vec<(u32, u32)>,
    looked_at: usize,
}

/// Splits registers and their values into one pair per register.
fn each((bits, held): (State, State)) -> impl Iterator<Item = (State, State)> {
    let register = |at: usize| ((1 << BITS) - 1) << (at * BITS);
    (0..REGISTERS).map(register).filter(move |one| bits & one != 0).map(move |one| (one, held & one))
}

impl<'a> Run<'a> {
    fn new(access: &'a [Access], events: &'a [(bool, u32)], kept: usize) -> Self {
        let begins: Vec<u32> = events.iter().filter(|(ends, _)| !ends).map(|(_, call)| *call).collect();
        let mut writers: HashMap<(State, State), Vec<usize>> = HashMap::new();
        for &call in &begins {
            let access = &access[call as usize];
            each(access.leaves).for_each(|value| writers.entry(value).or_default().push(access.begin));
        }
        Run { access, events, kept, begins, writers, slots: Vec::new(), links: Vec::new(), looked_at: 0 }
    }

    fn order(mut self, first: State, work: usize, enough: &dyn Fn() -> bool) -> Option<Answer> {
        let mut beam = vec![Config { state: first, placed: 0, link: NOTHING }];
        let mut places: Vec<Place> = Vec::new();
        let (mut at, mut farthest, mut back, mut wider) = (0, 0, 1, 1);
        while let Some(&(ends, call)) = self.events.get(at) {
            if at.is_multiple_of(PLACE_EVERY) && places.last().is_none_or(|place| place.event < at) {
                let (slots, links) = (self.slots.clone(), self.links.len());
                places.push(Place { event: at, beam: beam.clone(), slots, links });
            }
            if !ends {
                self.begin(&mut beam, call)?;
                at += 1;
                continue;
            }
            if enough() {
                return None;
            }
            let next = self.end(&beam, call, at, wider);
            if !next.is_empty() {
                beam = next;
                at += 1;
                if at > farthest + 2 * PLACE_EVERY {
                    wider = 1;
                }
                continue;
            }
            let begins_again = places.len() == 1 && wider == WIDER_MAX;
            if self.looked_at > work || begins_again {
                return None;
            }
            (back, wider) = if at > farthest { (1, 2) } else { (2 * back, 2 * wider) };
            (back, wider) = (back.min(BACK_MAX), wider.min(WIDER_MAX));
            farthest = farthest.max(at);
            places.truncate(places.len().saturating_sub(back).max(1));
            let place = places.last()?;
            (at, beam) = (place.event, place.beam.clone());
            self.slots.clone_from(&place.slots);
            self.links.truncate(place.links);
        }
        let mut order = Vec::with_capacity(self.access.len());
        let mut link = beam.first()?.link;
        while let Some(&(before, call)) = self.links.get(link as usize) {
            order.push(call);
            link = before;
        }
        order.reverse();
        Some(Answer::Legal(order))
    }

    /// `None` if too many run at once.
    fn begin(&mut self, beam: &mut [Config], call: u32) -> Option<()> {
        let slot = occupy(&mut self.slots, call)?;
        let access = &self.access[call as usize];
        for config in beam.iter_mut().filter(|config| access.reads_only() && access.fits(config.state)) {
            config.placed |= 1 << slot;
            config.link = link(&mut self.links, config.link, call);
        }
        Some(())
    }

    /// Configurations in which a transaction that ends now is placed; empty if none was found.
    fn end(&mut self, beam: &[Config], call: u32, now: usize, wider: usize) -> Vec<Config> {
        let Some(slot) = slot_of(&self.slots, call) else {
            return Vec::new();
        };
        let goal = 1_u128 << slot;
        let all = self.access;
        let mut running: Vec<(u128, u32)> =
            self.slots.iter().enumerate().filter_map(|(slot, call)| Some((1 << slot, (*call)?))).collect();
        running.sort_by_key(|&(_, call)| all[call as usize].end);
        let critical = self.critical(&running, now);
        let lives = |config: &Config| {
            critical.iter().all(|Critical { value, writers, reader }| {
                config.state & value.0 == value.1
                    || writers & !config.placed != 0
                    || reader & config.placed != 0
            })
        };
        let (mut done, mut ahead) = (Vec::new(), VecDeque::new());
        let mut seen: HashSet<(State, u128), BuildHasherDefault<WordHasher>> = HashSet::default();
        let mut offer = |config: Config, ahead: &mut VecDeque<Config>| {
            if lives(&config) && seen.insert((config.state, config.placed)) {
                if config.placed & goal != 0 { done.push(config) } else { ahead.push_back(config) }
            }
            done.len()
        };
        let mut found = 0;
        beam.iter().for_each(|config| found = offer(*config, &mut ahead));
        let (readers, others): (Vec<_>, Vec<_>) =
            running.iter().copied().partition(|&(_, call)| all[call as usize].reads_only());
        let mut looked_at = 0;
        while let Some(config) = ahead.pop_front() {
            looked_at += 1;
            if looked_at > EXPLORED_PER_KEPT * self.kept * wider * if found > 0 { 1 } else { BACK_MAX } {
                break;
            }
            for &(bit, call) in others.iter().filter(|(bit, _)| config.placed & bit == 0) {
                let access = &all[call as usize];
                if !access.fits(config.state) {
                    continue;
                }
                let mut next = Config {
                    state: config.state & !access.leaves.0 | access.leaves.1,
                    placed: config.placed | bit,
                    link: link(&mut self.links, config.link, call),
                };
                for &(bit, call) in readers.iter().filter(|(_, call)| all[*call as usize].fits(next.state)) {
                    if next.placed & bit == 0 {
                        next.placed |= bit;
                        next.link = link(&mut self.links, next.link, call);
                    }
                }
                found = offer(next, &mut ahead);
            }
        }
        self.looked_at += looked_at;
        let mut kept = best(done, &running, all, now, self.kept * wider);
        if !kept.is_empty() {
            self.slots[slot] = None;
            kept.iter_mut().for_each(|config| config.placed &= !goal);
        }
        kept
    }

    /// Values that will be read, and that no transaction which has yet to begin writes in time.
    fn critical(&self, running: &[(u128, u32)], now: usize) -> Vec<Critical> {
        let coming = self.begins.partition_point(|&call| self.access[call as usize].begin <= now);
        let coming = self.begins[coming..].iter().take(AHEAD).map(|&call| (0, call));
        let mut critical: Vec<Critical> = Vec::new();
        for (reader, call) in running.iter().copied().chain(coming) {
            let access = &self.access[call as usize];
            if access.end == usize::MAX {
                continue;
            }
            for value in each(access.needs) {
                let begins = self.writers.get(&value).map_or(&[][..], Vec::as_slice);
                let next = begins.get(begins.partition_point(|&begin| begin <= now));
                if next.is_some_and(|&begin| begin < access.end) {
                    continue;
                }
                let writes = |call: u32| {
                    let leaves = self.access[call as usize].leaves;
                    leaves.0 & value.0 != 0 && leaves.1 & value.0 == value.1
                };
                let writers = running.iter().filter(|&&(bit, call)| bit != reader && writes(call));
                critical.push(Critical {
                    value,
                    writers: writers.fold(0, |all, (bit, _)| all | bit),
                    reader,
                });
            }
        }
        critical
    }
}

/// The most promising configurations: those with the fewest hard transactions left to place, spread over the states.
fn best(done: Vec<Config>, running: &[(u128, u32)], all: &[Access], now: usize, kept: usize) -> Vec<Config> {
    // An estimate of the risk that a transaction never finds the state it needs: it grows with the number of registers,
    // and as its end approaches.
    let hard = |&(bit, call): &(u128, u32)| {
        let access = &all[call as usize];
        let registers = each(access.needs).count() as i32;
        let misses = (-0.2_f64.powi(registers) * access.end.saturating_sub(now) as f64 / 2.0).exp();
        // A transaction without requirements is useful as long as it is not placed.
        (bit, if registers == 0 { -20 } else { (1_000.0 * misses) as i64 })
    };
    let hard: Vec<(u128, i64)> = running.iter().map(hard).collect();
    let cost = |config: &Config| {
        let left = |&&(bit, _): &&(u128, i64)| config.placed & bit == 0;
        hard.iter().filter(left).map(|(_, cost)| cost).sum::<i64>()
    };
    let mut ranked: Vec<(i64, Config)> = done.into_iter().map(|config| (cost(&config), config)).collect();
    ranked.sort_by_key(|(cost, config)| (*cost, Reverse(config.placed), config.state));
    let mut of_state: HashMap<State, usize> = HashMap::new();
    let mut spread: Vec<(usize, usize)> = Vec::with_capacity(ranked.len());
    for (at, (_, config)) in ranked.iter().enumerate() {
        let before = of_state.entry(config.state).or_default();
        spread.push((*before, at));
        *before += 1;
    }
    spread.sort_unstable();
    spread.into_iter().take(kept).map(|(_, at)| ranked[at].1).collect()
}

fn link(links: &mut Vec<(u32, u32)>, before: u32, call: u32) -> u32 {
    links.push((before, call));
    links.len() as u32 - 1
}
