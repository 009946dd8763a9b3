//! Learns after which writes each write has an effect, and chooses the races from that.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use ordeal_core::Rng;

use crate::load::races::pairs_of;
use crate::requests::file::{Kind, RequestFile};
use crate::requests::judge::spec::Specification;
use crate::requests::trial::{RequestStep, Sequence};

/// The most writes before a race, besides those that lead up to a limit.
const PREFIX_MAX: usize = 3;
/// The highest limit on the repeats of a write that is found.
const LIMIT_MAX: usize = 5;
/// All writes are tried after each single one, up to so many. Further prefixes only serve writes without an effect.
const PREFIXES_MIN: usize = 12;
const PREFIXES_MAX: usize = 24;
/// A pair races after its first prefixes, and after further ones in which its writes change other fields.
const PREFIXES_PER_PAIR_MIN: usize = 2;
const PREFIXES_PER_PAIR_MAX: usize = 5;
/// Besides one of its own, so many other writes take turns in following the race of a pair.
const OTHER_NEXT_WRITES: usize = 2;
/// A group of scenarios races several times before the next, so that a short load needs few replays for its keys.
const GROUP: usize = 32;
const PASSES: usize = 4;

/// Writes that prepare a key.
pub(super) struct Prefix {
    writes: Vec<usize>,
    /// The writes that can be sent after it, and those of them that have an effect.
    possible: Vec<usize>,
    effective: Vec<usize>,
    /// Whether it was made for these writes.
    is_aimed: bool,
}

/// The setup, these earlier writes, and then the last ones. Each comes after the reads from which it takes values.
pub(super) fn sequence(file: &RequestFile, earlier: &[usize], last: &[usize]) -> Sequence {
    let mut lead = Vec::new();
    let setup = file.of_kind(Kind::Setup).into_iter().map(|request| RequestStep { request, n: 0 });
    for step in setup.chain(earlier.iter().zip(1..).map(|(&request, n)| RequestStep { request, n })) {
        lead.extend(source_reads(file, vec![step.request]));
        lead.push(step);
    }
    lead.extend(source_reads(file, [last, &file.of_kind(Kind::Read)].concat()));
    Sequence { lead, writes: RequestStep::racing(last.iter().copied()).collect() }
}

fn source_reads(file: &RequestFile, mut pending: Vec<usize>) -> impl Iterator<Item = RequestStep> + use<> {
    let mut reads = BTreeSet::new();
    while let Some(request) = pending.pop() {
        let sources = file.sources(request).into_iter();
        pending.extend(sources.filter(|&it| file.requests[it].kind == Kind::Read && reads.insert(it)));
    }
    reads.into_iter().map(|request| RequestStep { request, n: 0 })
}

/// The prefixes, or else the sequences that must be replayed next. `wants` says if a sequence lacks so many replays.
pub(super) fn prefixes(
    spec: &Specification<'_>,
    wants: &dyn Fn(&Sequence, usize) -> bool,
) -> Result<Vec<Prefix>, Vec<Sequence>> {
    let all = spec.file.of_kind(Kind::Write);
    let mut found: Vec<Prefix> = Vec::new();
    let mut idle = all.clone();
    let mut candidates = VecDeque::from([Vec::new()]);
    for visited in 0..PREFIXES_MAX {
        let Some(writes) = candidates.pop_front() else { break };
        if (visited >= PREFIXES_MIN || writes.len() > 1)
            && (idle.is_empty() || try_after(spec, &writes, &idle, wants)?.effective.is_empty())
        {
            continue;
        }
        let prefix = try_after(spec, &writes, &all, wants)?;
        // A write that has just become possible most likely opens the way for further ones.
        let mut accepted = prefix.effective.clone();
        accepted.retain(|&write| spec.is_accepted(&sequence(spec.file, &writes, &[write])));
        for &write in accepted.iter().rev().filter(|_| writes.len() < PREFIX_MAX) {
            let longer = [&writes[..], &[write]].concat();
            if idle.contains(&write) { candidates.push_front(longer) } else { candidates.push_back(longer) }
        }
        idle.retain(|write| !accepted.contains(write));
        found.push(prefix);
    }
    let last_places = together(all.into_iter().map(|write| before_limit(spec, &found, write, wants)))?;
    let joined = joined(spec, &found, wants)?;
    let aimed = last_places.into_iter().flatten().chain(joined).map(|it| Prefix { is_aimed: true, ..it });
    Ok(aimed.chain(found).collect())
}

/// For two writes that each need earlier ones, the prefixes that have those of both, as with two checkouts.
fn joined(
    spec: &Specification<'_>,
    found: &[Prefix],
    wants: &dyn Fn(&Sequence, usize) -> bool,
) -> Result<Vec<Prefix>, Vec<Sequence>> {
    let mut candidates: BTreeMap<Vec<usize>, BTreeSet<usize>> = BTreeMap::new();
    for pair in pairs_of(&spec.file.of_kind(Kind::Write)) {
        let first_prefix =
            |write| found.iter().find(|it| it.effective.contains(&write)).filter(|it| !it.writes.is_empty());
        let [Some(one), Some(other)] = pair.map(first_prefix) else { continue };
        let mut add = |writes: Vec<usize>| candidates.entry(writes).or_default().extend(pair);
        if pair[0] == pair[1] && one.effective.contains(&one.writes[0]) {
            add(one.writes.repeat(2));
        } else if !found.iter().any(|it| pair.iter().all(|write| it.effective.contains(write))) {
            for [first, second] in [[&one.writes, &other.writes], [&other.writes, &one.writes]] {
                add(first.iter().chain(second.iter().filter(|it| !first.contains(it))).copied().collect());
            }
        }
    }
    candidates.retain(|writes, _| found.iter().all(|it| it.writes != *writes));
    let tried = candidates
        .iter()
        .map(|(earlier, writes)| try_after(spec, earlier, &Vec::from_iter(writes.clone()), wants));
    together(tried)
}

/// All results, or else all that they lack, which then shares one batch and its waits.
fn together<T>(all: impl Iterator<Item = Result<T, Vec<Sequence>>>) -> Result<Vec<T>, Vec<Sequence>> {
    let (results, lacking): (Vec<_>, Vec<_>) = all.partition(Result::is_ok);
    if lacking.is_empty() {
        return results.into_iter().collect();
    }
    Err(lacking.into_iter().filter_map(Result::err).flatten().collect())
}

/// For each setup that writes, the sequence that sends it twice, and then the later ones.
pub(super) fn double_setups(file: &RequestFile) -> Vec<Sequence> {
    let setups = file.of_kind(Kind::Setup);
    let twice = |(at, &request): (usize, &usize)| {
        let mut lead = sequence(file, &[], &[]).lead;
        lead.truncate(lead.iter().position(|step| step.request == request).unwrap_or(0));
        let later = setups[at + 1..].iter().map(|&setup| RequestStep::after_race(setup));
        Sequence { lead, writes: RequestStep::racing([request; 2]).chain(later).collect() }
    };
    setups.iter().enumerate().filter(|(_, it)| file.requests[**it].method != "GET").map(twice).collect()
}

/// If a write is refused after a few repeats, the prefix that leaves room for just one.
fn before_limit(
    spec: &Specification<'_>,
    found: &[Prefix],
    write: usize,
    wants: &dyn Fn(&Sequence, usize) -> bool,
) -> Result<Option<Prefix>, Vec<Sequence>> {
    let Some(first) = found.iter().find(|prefix| prefix.effective.contains(&write)) else { return Ok(None) };
    let repeats =
        (first.writes.len() as u32 + 1..).take(LIMIT_MAX + 1).map(|n| RequestStep { request: write, n });
    let repeated = Sequence { writes: repeats.collect(), ..sequence(spec.file, &first.writes, &[write]) };
    if wants(&repeated, 1) {
        return Err(vec![repeated]);
    }
    match spec.accepted_writes(&repeated) {
        Some(limit @ 2..) => {
            try_after(spec, &[first.writes.clone(), vec![write; limit - 1]].concat(), &[write], wants)
                .map(Some)
        }
        _ => Ok(None),
    }
}

fn try_after(
    spec: &Specification<'_>,
    earlier: &[usize],
    writes: &[usize],
    wants: &dyn Fn(&Sequence, usize) -> bool,
) -> Result<Prefix, Vec<Sequence>> {
    let with = |write: usize| sequence(spec.file, earlier, &[write]);
    // Two replays without a write show which fields vary anyway.
    let mut lacking = Vec::from_iter(Some(sequence(spec.file, earlier, &[])).filter(|it| wants(it, 2)));
    lacking.extend(writes.iter().map(|&write| with(write)).filter(|it| wants(it, 1)));
    if !lacking.is_empty() {
        return Err(lacking);
    }
    let those = |is_such: &dyn Fn(&Sequence) -> bool| {
        Vec::from_iter(writes.iter().copied().filter(|&it| is_such(&with(it))))
    };
    let possible = those(&|it| !spec.samples(it).is_empty());
    let effective = those(&|it| spec.has_effect(it));
    Ok(Prefix { writes: earlier.to_vec(), possible, effective, is_aimed: false })
}

/// For each write that has an effect after another, a sequence that rests between the two.
pub(super) fn with_rests(file: &RequestFile, prefixes: &[Prefix], reads: &[usize]) -> Vec<Sequence> {
    let with_rest = |write: usize| {
        let mut possible = prefixes.iter().filter(|it| !it.writes.is_empty() && it.possible.contains(&write));
        // Without an effect after others, a write must still be refused after a restart.
        let prefix = possible.clone().find(|it| it.effective.contains(&write)).or(possible.next())?;
        let mut rested = sequence(file, &prefix.writes, &[write]);
        let last_write = rested.lead.iter().rposition(|step| step.n > 0)?;
        rested.lead.insert(last_write + 1, RequestStep::after_rest(*reads.first()?));
        Some(rested)
    };
    file.of_kind(Kind::Write).into_iter().filter_map(with_rest).collect()
}

/// The races of one round through all pairs, in the order of the load. Of a `known` pair, only one write is sent.
/// `others` take turns with them.
pub(super) fn scenarios(
    spec: &Specification<'_>,
    prefixes: &[Prefix],
    reads: &[usize],
    known: &[[usize; 2]],
    others: Vec<Sequence>,
    rng: &mut Rng,
) -> Vec<Sequence> {
    let file = spec.file;
    let mut ranked = Vec::from_iter(others.into_iter().map(|other| (0, other)));
    for pair in file.pairs() {
        let (writes, read): (Vec<usize>, Vec<_>) =
            pair.iter().partition(|&&it| file.requests[it].kind == Kind::Write);
        if read.iter().any(|it| !reads.contains(it) || known.contains(&pair)) {
            continue;
        }
        let possible = Vec::from_iter(
            prefixes.iter().filter(|it| writes.iter().all(|write| it.possible.contains(write))),
        );
        let effects =
            |prefix: &Prefix| writes.iter().filter(|write| prefix.effective.contains(write)).count();
        let most = possible.iter().map(|prefix| effects(prefix)).max().unwrap_or(0).max(1);
        let mut kinds = BTreeSet::new();
        let is_worthwhile = |(at, prefix): &(usize, &&Prefix)| {
            let changes =
                writes.iter().map(|&write| spec.changed_fields(&sequence(file, &prefix.writes, &[write])));
            kinds.insert(Vec::from_iter(changes)) || prefix.is_aimed || *at < PREFIXES_PER_PAIR_MIN
        };
        let chosen = possible.iter().filter(|it| effects(it) == most).enumerate().filter(is_worthwhile);
        for (rank, (_, prefix)) in chosen.take(PREFIXES_PER_PAIR_MAX).enumerate() {
            let race = sequence(file, &prefix.writes, if known.contains(&pair) { &pair[..1] } else { &pair });
            if pair[0] == pair[1] && file.requests[pair[0]].may_repeat() {
                ranked.push((rank, Sequence { writes: vec![race.writes[0]; 2], ..race.clone() }));
            }
            // Some damage only shows in the next write. That may also hide other damage, so not all races have one.
            if rank == 0 && read.is_empty() && race.writes.len() == 2 {
                let mut others = prefix.possible.clone();
                others.retain(|write| !pair.contains(write));
                rng.shuffle(&mut others);
                for next in others.into_iter().take(OTHER_NEXT_WRITES).chain([pair[rng.below(2) as usize]]) {
                    let mut longer = sequence(file, &prefix.writes, &[pair[0], pair[1], next]);
                    longer.writes.push(RequestStep::after_race(next));
                    ranked.push((2, longer));
                }
            }
            ranked.push((rank + read.len(), race));
        }
    }
    rng.shuffle(&mut ranked);
    ranked.sort_by_key(|(rank, _)| *rank);
    let passes = ranked.chunks(GROUP).flat_map(|group| std::iter::repeat_n(group, PASSES));
    passes.flatten().map(|(_, race)| race.clone()).collect()
}
