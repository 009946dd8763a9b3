//! Reductions: each function proposes plans that are smaller in one way, the largest reduction first.
//!
//! Proposals may be impossible: a refused run costs next to nothing, and the proposal is rejected.

mod faults;
mod scenarios;
mod suspects;

use std::ops::Range;

use ordeal_core::suite::Placement;
use ordeal_core::{DiskModel, FaultStep, Plan, Trigger, names};
use ordeal_nemesis::{Registry, Selection};

pub use self::faults::{can_aim_at_a_write, close_gaps, end_load, end_load_at};
pub use self::suspects::Clues;
use super::{Candidate, Moment};

/// The smallest plan so far, from which reductions start.
pub(super) struct Best {
    pub(super) candidate: Candidate,
    /// The latest moment at which one of its runs failed.
    pub(super) seen: Moment,
    pub(super) is_original: bool,
    /// Whether earlier reductions have left only a few faults.
    pub(super) is_small: bool,
    /// Those of the original run.
    pub(super) clues: Clues,
    pub(super) registry: Registry,
}

/// A smaller plan.
pub(super) struct Proposal {
    /// The reduction, in words.
    pub(super) words: String,
    pub(super) candidate: Candidate,
    /// The new value, if the reduction lowers a number. If it is too small, smaller ones need not be tried.
    pub(super) number: Option<u64>,
}

pub(super) type Reduction = fn(&Best) -> Vec<Proposal>;

/// The reductions in their order. The first ones follow the clues, and shorten all later runs most.
pub(super) const REDUCTIONS: &[Reduction] = &[
    without_faults,
    only_what_led_to_it,
    only_the_suspects,
    only_one_scenario,
    only_until_seen,
    the_suspects_many_times,
    only_one_fault,
    one_fault_after_a_write,
    half_of_the_scenarios,
    on_ext4,
    half_of_the_faults,
    without_one_fault,
    simpler_load,
    without_warm_up,
    fewer_keys,
    fewer_requests_hit,
    fewer_nodes_hit,
    shorter_faults,
    less_quiet,
    fewer_writes_first,
    shorter_load,
    fewer_clients,
    lower_rate,
    // Again, because the plan is smaller by now.
    without_one_fault,
    the_fault_after_a_write,
    fewer_writes_first,
];

/// A plan with at most so many faults is easy to understand.
pub(super) const FEW_FAULTS: usize = 3;
/// How much later a violation may occur in another run.
const MARGIN_MS: u64 = 1_000;
/// The load to keep before the first fault, and after the last one, so that a bug still shows.
const LEAD_MS: u64 = 500;
const TAIL_MS: u64 = 2_000;
/// A violation later than this after a fault is not attributed to it alone.
const TAIL_MS_MAX: u64 = 5_000;
/// Smaller savings are not worth a run.
const WORTH_MS: u64 = 300;
/// The shortest fault to try.
const FAULT_MS_MIN: u64 = 100;
/// The lowest rate to try, in operations per second; below it, short runs show little.
const RATE_MIN: u64 = 20;

fn with(best: &Best, words: impl Into<String>, change: impl FnOnce(&mut Plan)) -> Proposal {
    let mut candidate = best.candidate.clone();
    change(&mut candidate.plan);
    faults::tidy(&mut candidate.plan, best.registry);
    Proposal { words: words.into(), candidate, number: None }
}

/// The same with fewer faults. The load ends soon after the last one that is left, so that further runs are shorter.
fn with_fewer(best: &Best, words: impl Into<String>, remove: impl FnOnce(&mut Vec<FaultStep>)) -> Proposal {
    with(best, words, |plan| {
        remove(&mut plan.faults);
        let end_ms = plan.faults.iter().map(|fault| fault.end_ms() + TAIL_MS_MAX).max();
        if plan.faults.iter().all(|fault| fault.trigger.is_none()) {
            plan.duration_ms = plan.duration_ms.min(end_ms.unwrap_or(u64::MAX));
        }
    })
}

/// Ends the run after the violation: without final reads, or with a shorter load.
fn only_until_seen(best: &Best) -> Vec<Proposal> {
    let Candidate { plan, whole } = &best.candidate;
    if !whole {
        return Vec::new();
    }
    let end_ms = plan.duration_ms.min(best.seen.ms + MARGIN_MS);
    let ended = |words: &str| with(best, words, |plan| end_load(plan, end_ms, best.registry));
    let mut brief = ended("no final reads");
    brief.candidate.whole = false;
    let worth_it = end_ms < plan.duration_ms / 5 * 4;
    std::iter::once(brief).chain(worth_it.then(|| ended("no load after the violation"))).collect()
}

/// No fault at all: many bugs only need concurrent clients. The load is short, so that a miss costs little.
fn without_faults(best: &Best) -> Vec<Proposal> {
    let mut proposal = with(best, "no faults", |plan| {
        plan.faults.clear();
        plan.duration_ms = plan.duration_ms.min(best.seen.ms + MARGIN_MS).min(TAIL_MS_MAX);
    });
    proposal.candidate.whole &= best.seen.ms > best.candidate.plan.duration_ms;
    if best.candidate.plan.faults.is_empty() { Vec::new() } else { vec![proposal] }
}

/// The disk that loses less.
fn on_ext4(best: &Best) -> Vec<Proposal> {
    let is_strict = best.candidate.plan.settings.disk == Some(DiskModel::Strict);
    let change = |plan: &mut Plan| plan.settings.disk = Some(DiskModel::Ext4);
    Vec::from_iter(is_strict.then(|| with(best, "the disk `ext4`", change)))
}

/// One of the most likely scenarios alone, soon after the start.
fn only_one_scenario(best: &Best) -> Vec<Proposal> {
    const SUSPECTS: usize = 3;
    let mut numbers = scenarios::by_relevance(&best.candidate.plan, best.seen.ms);
    numbers.truncate(if numbers.len() > 1 { SUSPECTS } else { 0 });
    numbers
        .into_iter()
        .map(|number| with_scenarios(best, format!("only scenario {number}"), &[number]))
        .collect()
}

/// Each half of the scenarios, and then all but one quarter of them.
fn half_of_the_scenarios(best: &Best) -> Vec<Proposal> {
    let mut numbers = scenarios::by_relevance(&best.candidate.plan, best.seen.ms);
    numbers.sort_unstable();
    let without = |part: &[u32]| {
        let words = format!("without the scenarios {} to {}", part[0], part[part.len() - 1]);
        with_scenarios(best, words, &Vec::from_iter(numbers.iter().copied().filter(|it| !part.contains(it))))
    };
    let sizes =
        [2, 4].into_iter().filter(|parts| *parts <= numbers.len()).map(|parts| numbers.len().div_ceil(parts));
    sizes.flat_map(|size| numbers.chunks(size)).map(without).collect()
}

fn with_scenarios(best: &Best, words: String, numbers: &[u32]) -> Proposal {
    with(best, words, |plan| scenarios::keep(plan, numbers, TAIL_MS))
}

/// How the faults that are kept are run.
#[derive(Clone, Copy)]
struct Setting {
    /// How many times. One fault may rarely hit the right moment.
    rounds: u64,
    /// Whether they keep their times, because the load before them may matter.
    is_late: bool,
    is_dense: bool,
}

impl Setting {
    fn soon(rounds: u64) -> Self {
        Setting { rounds, is_late: false, is_dense: false }
    }

    fn late(rounds: u64) -> Self {
        Setting { rounds, is_late: true, is_dense: false }
    }

    fn dense(self) -> Self {
        Setting { is_dense: true, ..self }
    }
}

/// The faults that `--again` repeats.
fn only_what_led_to_it(best: &Best) -> Vec<Proposal> {
    let plan = &best.candidate.plan;
    let places = &best.clues.steps;
    if !best.is_original || plan.is_suite() || places.is_empty() {
        return Vec::new();
    }
    let settings = [Setting::soon(1), Setting::soon(3).dense(), Setting::soon(6)];
    settings.into_iter().filter_map(|setting| only_if_fewer(best, places, setting)).collect()
}

/// The few faults that the violation points to. One unlucky run rejects a plan, so the first suspect gets several.
fn only_the_suspects(best: &Best) -> Vec<Proposal> {
    let choices = [
        (0..1, Setting::soon(1)),
        (0..1, Setting::soon(3).dense()),
        (0..2, Setting::soon(1).dense()),
        (0..1, Setting::late(3).dense()),
        (0..2, Setting::soon(1)),
        (0..1, Setting::late(3)),
        (1..2, Setting::soon(3).dense()),
        (0..3, Setting::late(1)),
        (2..3, Setting::soon(3).dense()),
    ];
    with_suspects(best, &choices)
}

/// For a violation that stays rare with a few faults.
fn the_suspects_many_times(best: &Best) -> Vec<Proposal> {
    with_suspects(
        best,
        &[(0..2, Setting::soon(6)), (0..1, Setting::soon(8).dense()), (0..3, Setting::soon(4))],
    )
}

/// For each choice, a plan with the suspects of these ranks, if it has fewer faults than the original.
fn with_suspects(best: &Best, choices: &[(Range<usize>, Setting)]) -> Vec<Proposal> {
    let plan = &best.candidate.plan;
    if !best.is_original || plan.is_suite() {
        return Vec::new();
    }
    let ranked = best.clues.suspects(plan, best.seen.ms);
    choices
        .iter()
        .filter_map(|(ranks, setting)| only_if_fewer(best, ranked.get(ranks.clone())?, *setting))
        .collect()
}

fn only_if_fewer(best: &Best, places: &[usize], setting: Setting) -> Option<Proposal> {
    let faults = &best.candidate.plan.faults;
    let is_repeatable = |place: &usize| suspects::is_repeatable(&faults[*place], best.registry);
    let is_possible = setting.rounds == 1 || places.iter().all(is_repeatable);
    is_possible
        .then(|| only(best, places, setting))
        .filter(|new| new.candidate.plan.faults.len() < faults.len())
}

/// Each fault alone, in case the clues have misled.
fn only_one_fault(best: &Best) -> Vec<Proposal> {
    let plan = &best.candidate.plan;
    let mut places = faults::by_relevance(plan, best.seen.ms);
    places
        .retain(|place| !best.is_small && plan.faults.len() > 1 && plan.faults[*place].at_ms <= best.seen.ms);
    // Each costs a run, and a load with scenarios has dozens.
    places.truncate(if plan.has_scenarios() { 5 } else { usize::MAX });
    places.into_iter().map(|place| only(best, &[place], Setting::soon(1))).collect()
}

fn only(best: &Best, places: &[usize], setting: Setting) -> Proposal {
    let named =
        Vec::from_iter(places.iter().map(|place| faults::in_words(&best.candidate.plan.faults[*place])));
    let is_denser = setting.is_dense && !best.clues.is_about_time;
    let when = if setting.is_late { "as planned" } else { "soon after the start" };
    let times = if setting.rounds > 1 { format!(", {} times", setting.rounds) } else { String::new() };
    let load = if is_denser { ", under a denser load" } else { "" };
    keeping(best, places, format!("only {}, {when}{times}{load}", named.join(" and ")), |plan| {
        if !setting.is_late {
            close_gaps(plan, LEAD_MS);
        }
        suspects::repeat(plan, setting.rounds);
        if is_denser {
            best.clues.concentrate(plan);
        }
    })
}

/// Removes all other faults, and ends the load when the violation should have shown.
fn keeping(best: &Best, places: &[usize], words: String, change: impl FnOnce(&mut Plan)) -> Proposal {
    let mut proposal = with(best, words, |plan| {
        let mut all = 0..;
        plan.faults.retain(|_| all.next().is_some_and(|place| places.contains(&place)));
        let end_ms = plan.faults.iter().map(FaultStep::end_ms).max().unwrap_or(0);
        let seen_later_ms = best.seen.ms.saturating_sub(end_ms) + MARGIN_MS;
        let load_ms = plan.duration_ms.min(end_ms + seen_later_ms.clamp(TAIL_MS, TAIL_MS_MAX));
        end_load(plan, load_ms, best.registry);
        change(plan);
    });
    // A violation seen during the load needs no final reads.
    proposal.candidate.whole &= best.seen.ms > best.candidate.plan.duration_ms;
    proposal
}

/// One of several faults alone, right after a write. Tried after no single fault reproduced the violation at a fixed
/// time.
fn one_fault_after_a_write(best: &Best) -> Vec<Proposal> {
    if best.candidate.plan.faults.len() > 1 && !best.is_small { after_a_write(best) } else { Vec::new() }
}

/// The original plan's only fault, right after a write. Tried only if no smaller plan was accepted.
fn the_fault_after_a_write(best: &Best) -> Vec<Proposal> {
    if best.candidate.plan.faults.len() == 1 && best.is_original { after_a_write(best) } else { Vec::new() }
}

/// One fault alone, with a trigger instead of a fixed time: right after a write, on the node that acknowledged it or on
/// the fault's original nodes.
fn after_a_write(best: &Best) -> Vec<Proposal> {
    const SUSPECTS: usize = 3;
    let plan = &best.candidate.plan;
    let Moment { ms: seen_ms, writes } = best.seen;
    if writes == 0 {
        return Vec::new();
    }
    let mut suspects = faults::by_relevance(plan, seen_ms);
    suspects.retain(|place| plan.faults[*place].at_ms <= seen_ms && plan.faults[*place].trigger.is_none());
    let after_a_write = |place: usize| {
        let fault = &plan.faults[place];
        // Writes end with the load, even if the violation only shows later.
        let count = (writes * fault.at_ms / seen_ms.clamp(1, plan.duration_ms.max(1))).max(1);
        let trigger = Trigger::Acknowledged { count, f: None, node: None };
        let injected = |nodes: Option<Selection>| {
            let there = if nodes.is_some() { " and where" } else { "" };
            let words = format!("only {} when{there} {trigger}", fault.fault);
            keeping(best, &[place], words, |plan| {
                let fault = &mut plan.faults[0];
                (fault.at_ms, fault.trigger) = (0, Some(trigger.clone()));
                if let Some(nodes) = &nodes {
                    best.registry.select(fault, nodes);
                }
            })
        };
        let there = can_aim_at_a_write(fault, best.registry).then(|| injected(Some(Selection::ThatNode)));
        there.into_iter().chain([injected(None)])
    };
    suspects.into_iter().take(SUSPECTS).flat_map(after_a_write).collect()
}

/// The earlier or the later half of many faults.
fn half_of_the_faults(best: &Best) -> Vec<Proposal> {
    let count = best.candidate.plan.faults.len();
    if count < 4 {
        return Vec::new();
    }
    let later =
        with_fewer(best, "only the later half of the faults", |faults| drop(faults.drain(..count / 2)));
    let earlier =
        with_fewer(best, "only the earlier half of the faults", |faults| faults.truncate(count / 2));
    vec![later, earlier]
}

fn without_one_fault(best: &Best) -> Vec<Proposal> {
    let plan = &best.candidate.plan;
    let least_relevant_first = faults::by_relevance(plan, best.seen.ms).into_iter().rev();
    let without = |place: usize| {
        let words = faults::in_words(&plan.faults[place]);
        with_fewer(best, format!("without {words}"), |faults| drop(faults.remove(place)))
    };
    least_relevant_first.map(without).collect()
}

/// Reduces several numbers at once, which saves the runs to reduce each of them.
fn simpler_load(best: &Best) -> Vec<Proposal> {
    const PART: u64 = 4;
    if best.candidate.plan.warmup_ms == 0 {
        return Vec::new();
    }
    let words = "a quarter of the clients and keys, no warm-up, and little time between faults";
    vec![with(best, words, |plan| {
        plan.warmup_ms = 0;
        plan.keys = plan.keys.div_ceil(PART);
        plan.concurrency = plan.concurrency.div_ceil(PART as usize).max(2);
        close_gaps(plan, LEAD_MS);
    })]
}

fn without_warm_up(best: &Best) -> Vec<Proposal> {
    match best.candidate.plan.warmup_ms {
        0 => Vec::new(),
        _ => vec![with(best, "no warm-up", |plan| plan.warmup_ms = 0)],
    }
}

fn fewer_nodes_hit(best: &Best) -> Vec<Proposal> {
    let plan = &best.candidate.plan;
    let mut proposals = Vec::new();
    for (place, fault) in plan.faults.iter().enumerate() {
        for args in best.registry.narrowed(fault, plan.all_nodes()) {
            let narrowed = FaultStep { args, ..fault.clone() };
            let words = format!("{} with {}", faults::in_words(fault), names::named(&narrowed.marked_args()));
            proposals.push(with(best, words, |plan| plan.faults[place] = narrowed));
        }
    }
    proposals
}

/// Proposals that reduce one number to each of these.
fn reduced(
    best: &Best,
    to: impl IntoIterator<Item = u64>,
    words: impl Fn(u64) -> String,
    change: impl Fn(&mut Plan, u64),
) -> Vec<Proposal> {
    let proposal =
        |number| Proposal { number: Some(number), ..with(best, words(number), |plan| change(plan, number)) };
    to.into_iter().map(proposal).collect()
}

/// The least, a quarter and a half of a number, as far as these are smaller.
fn smaller(number: u64, least: u64) -> Vec<u64> {
    let mut smaller = vec![least, number / 4, number / 2];
    smaller.retain(|smaller| (least..number).contains(smaller));
    smaller.dedup();
    smaller
}

/// Ends the faults of a test suite after fewer of its requests.
fn fewer_requests_hit(best: &Best) -> Vec<Proposal> {
    let during = |fault: &FaultStep| match fault.marks.placement.clone() {
        Some(Placement::During { call, requests }) => Some((call, requests)),
        _ => None,
    };
    let most = best.candidate.plan.faults.iter().filter_map(during).map(|(_, requests)| requests).max();
    let limit = |plan: &mut Plan, most: u64| {
        for fault in &mut plan.faults {
            if let Some((call, requests)) = during(fault) {
                let placement = Placement::During { call, requests: requests.min(most as u32) };
                fault.marks.placement = Some(placement);
            }
        }
    };
    reduced(
        best,
        smaller(most.unwrap_or(0).into(), 1),
        |most| format!("requests under a fault: {most}"),
        limit,
    )
}

fn shorter_faults(best: &Best) -> Vec<Proposal> {
    let longest_ms = best.candidate.plan.faults.iter().map(|fault| fault.for_ms).max().unwrap_or(0);
    let to = smaller(longest_ms, FAULT_MS_MIN).into_iter().filter(|ms| longest_ms - ms >= FAULT_MS_MIN);
    reduced(best, to, |ms| format!("faults of at most {ms} ms"), faults::shorten)
}

/// Less time without faults before and between them.
fn less_quiet(best: &Best) -> Vec<Proposal> {
    let load_ms = best.candidate.plan.duration_ms;
    let closed = reduced(
        best,
        [LEAD_MS / 5, LEAD_MS],
        |gap_ms| format!("at most {gap_ms} ms before and between faults"),
        close_gaps,
    );
    closed.into_iter().filter(|new| new.candidate.plan.duration_ms + WORTH_MS <= load_ms).collect()
}

/// Fewer writes before a fault that waits for them.
fn fewer_writes_first(best: &Best) -> Vec<Proposal> {
    let count_of = |fault: &FaultStep| match fault.trigger {
        Some(Trigger::Acknowledged { count, .. }) => Some(count),
        _ => None,
    };
    let most = best.candidate.plan.faults.iter().filter_map(count_of).max().unwrap_or(0);
    let end_ms = best.candidate.plan.duration_ms;
    reduced(
        best,
        smaller(most, 1),
        |count| format!("at most {count} writes before a fault"),
        |plan, most_writes| {
            for fault in &mut plan.faults {
                if let Some(Trigger::Acknowledged { count, .. }) = &mut fault.trigger {
                    *count = most_writes.min(*count);
                }
            }
            // The load that these writes took is no longer needed, but the time after the fault is.
            let saved_ms = match best.seen.writes {
                0 => 0,
                writes => best.seen.ms.min(end_ms) * (most - most_writes) / writes.max(most),
            };
            plan.duration_ms = end_ms.saturating_sub(saved_ms).max(FAULT_MS_MIN);
        },
    )
}

/// Less load after the last fault, or, without faults, less of it at all.
fn shorter_load(best: &Best) -> Vec<Proposal> {
    let plan = &best.candidate.plan;
    let least_ms = plan.faults.iter().map(FaultStep::end_ms).max().unwrap_or(0);
    let tail_ms = plan.duration_ms.saturating_sub(least_ms);
    let possible =
        least_ms.max(WORTH_MS)..=plan.duration_ms.saturating_sub(WORTH_MS.max(plan.duration_ms / 6));
    let ends_ms = [least_ms + tail_ms / 8, least_ms + tail_ms / 2];
    reduced(
        best,
        ends_ms.into_iter().filter(|end_ms| possible.contains(end_ms)),
        |end_ms| format!("{end_ms} ms of load"),
        |plan, end_ms| plan.duration_ms = end_ms,
    )
}

fn fewer_clients(best: &Best) -> Vec<Proposal> {
    let to = smaller(best.candidate.plan.concurrency as u64, 2);
    reduced(best, to, |count| format!("clients: {count}"), |plan, count| plan.concurrency = count as usize)
}

fn fewer_keys(best: &Best) -> Vec<Proposal> {
    let to = smaller(best.candidate.plan.keys, 1);
    reduced(best, to, |count| format!("keys: {count}"), |plan, count| plan.keys = count)
}

fn lower_rate(best: &Best) -> Vec<Proposal> {
    let to = best.candidate.plan.rate.map(|rate| smaller(rate as u64, RATE_MIN)).unwrap_or_default();
    reduced(
        best,
        to,
        |rate| format!("{rate} operations per second"),
        |plan, rate| plan.rate = Some(rate as f64),
    )
}
