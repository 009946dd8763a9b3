//! Learns after which writes each write has an effect, and chooses the races from that.

use std::collections::{BTreeSet, VecDeque};

use ordeal_core::Rng;

use crate::load::races::pairs_of;
use crate::requests::file::{Kind, RequestFile};
use crate::requests::judge::spec::Specification;
use crate::requests::trial::{RequestStep, Sequence};

/// The `{{n}}` of the two writes of a race. The writes before it count from 1.
pub(super) const RACE_NS: [u32; 2] = [10, 20];
/// The most writes before a race, besides those that lead up to a limit.
const PREFIX_MAX: usize = 3;
/// The highest limit on the repeats of a write that is found.
const LIMIT_MAX: usize = 5;
/// All writes are tried after this many prefixes. Further ones, up to the maximum, only serve writes without an effect.
const PREFIXES_MIN: usize = 2;
const PREFIXES_MAX: usize = 16;
/// The most prefixes after which one pair races.
const PREFIXES_PER_PAIR: usize = 2;
/// A group of scenarios races several times before the next, so that a short load needs few replays for its keys.
const GROUP: usize = 32;
const PASSES: usize = 4;

/// Writes that prepare a key.
pub(super) struct Prefix {
    writes: Vec<usize>,
    /// The writes that can be sent after it, and those of them that have an effect.
    possible: Vec<usize>,
    effective: Vec<usize>,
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
    Sequence {
        lead,
        writes: last.iter().zip(RACE_NS).map(|(&request, n)| RequestStep { request, n }).collect(),
    }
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
        if visited >= PREFIXES_MIN
            && (idle.is_empty() || try_after(spec, &writes, &idle, wants)?.effective.is_empty())
        {
            continue;
        }
        let prefix = try_after(spec, &writes, &all, wants)?;
        // A write that has just become possible most likely opens the way for further ones.
        for &write in prefix.effective.iter().rev().filter(|_| writes.len() < PREFIX_MAX) {
            let longer = [&writes[..], &[write]].concat();
            if idle.contains(&write) { candidates.push_front(longer) } else { candidates.push_back(longer) }
        }
        idle.retain(|write| !prefix.effective.contains(write));
        found.push(prefix);
    }
    let mut last_places = Vec::new();
    for write in all {
        last_places.extend(before_limit(spec, &found, write, wants)?);
    }
    Ok(last_places.into_iter().chain(found).collect())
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
    Ok(Prefix { writes: earlier.to_vec(), possible, effective: those(&|it| spec.has_effect(it)) })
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
    file: &RequestFile,
    prefixes: &[Prefix],
    known: &[[usize; 2]],
    others: Vec<Sequence>,
    rng: &mut Rng,
) -> Vec<Sequence> {
    let mut ranked = Vec::from_iter(others.into_iter().map(|other| (0, other)));
    for pair in pairs_of(&file.of_kind(Kind::Write)) {
        let possible =
            Vec::from_iter(prefixes.iter().filter(|it| pair.iter().all(|write| it.possible.contains(write))));
        let effects = |prefix: &Prefix| pair.iter().filter(|write| prefix.effective.contains(write)).count();
        let most = possible.iter().map(|prefix| effects(prefix)).max().unwrap_or(0).max(1);
        for (rank, prefix) in
            possible.iter().filter(|it| effects(it) == most).take(PREFIXES_PER_PAIR).enumerate()
        {
            let race = sequence(file, &prefix.writes, if known.contains(&pair) { &pair[..1] } else { &pair });
            if pair[0] == pair[1] && race.writes.len() == 2 && file.requests[pair[0]].may_repeat() {
                ranked.push((rank, Sequence { writes: vec![race.writes[0]; 2], ..race.clone() }));
            }
            ranked.push((rank, race));
        }
    }
    rng.shuffle(&mut ranked);
    ranked.sort_by_key(|(rank, _)| *rank);
    let passes = ranked.chunks(GROUP).flat_map(|group| std::iter::repeat_n(group, PASSES));
    passes.flatten().map(|(_, race)| race.clone()).collect()
}
