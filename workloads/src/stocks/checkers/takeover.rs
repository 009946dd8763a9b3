//! How long it takes until another node takes over the lease when the holder of a symbol is killed or paused.
//!
//! Promise: within the duration of a lease plus one renewal period. The time is measured for every verified kill and
//! pause. It is a violation only if nothing else explains it: the fault affected a single node, no other fault was in
//! force, and long after the promised time, lookups show that the lease is still the old one or stays free. A refused
//! acquisition proves nothing, because a third node may have taken over.

use std::collections::BTreeMap;

use ordeal_checkers::format::count;
use ordeal_core::internal::TimeBound;
use ordeal_core::{
    Anomaly, Checker, Effect, Finding, History, Injection, Key, Operation, Timeline, judge_operations,
};

use crate::report::{Report, anomaly, answered, ended_ns, node};
use crate::stocks::op::two_numbers;

const NAME: &str = "takeover";
/// Extra time for a busy machine, an election, and recovery.
const ALLOWANCE_MS: u64 = 2_000;
/// How many times the promised time must have passed before a missing takeover is reported.
const TIMES_LATE_MIN: u64 = 3;

#[derive(Clone, Copy, Debug)]
pub(in super::super) struct Takeover {
    /// The duration of a lease.
    pub(in super::super) lease_ms: u64,
    pub(in super::super) price_nodes: usize,
}

/// An operation on a symbol that used a token, or found no lease.
struct Act<'h> {
    op: Operation<'h>,
    /// `None` if no node held the lease.
    token: Option<u64>,
    /// Whether it shows that the node held the lease.
    holds: bool,
}

fn act<'h>(op: Operation<'h>) -> Option<Act<'h>> {
    let (token, holds) = match (op.f(), op.output()) {
        ("acquire" | "renew", Some(token)) => (token.as_u64(), true),
        ("update", Some(written)) => (two_numbers(written).map(|(token, _)| token), true),
        ("lookup", Some(lease)) if lease.is_null() => (None, false),
        ("read" | "lookup", Some(shown)) => (Some(shown.get(0)?.as_u64()?), false),
        _ => return None,
    };
    Some(Act { op, token, holds })
}

impl Checker for Takeover {
    fn name(&self) -> String {
        NAME.to_owned()
    }

    fn check(&self, history: &History) -> Finding {
        judge_operations(NAME, history, |operations| {
            self.check_operations(operations, &Timeline::of(&history.events).injections)
        })
    }
}

impl Takeover {
    fn check_operations(&self, operations: Vec<Operation<'_>>, windows: &[Injection]) -> Finding {
        let mut symbols: BTreeMap<Option<&Key>, Vec<Act<'_>>> = BTreeMap::new();
        for op in operations {
            if let Some(act) = act(op) {
                symbols.entry(op.key()).or_default().push(act);
            }
        }
        let (mut took_ms, mut report) = (Vec::new(), Report::default());
        for (at, window) in windows.iter().enumerate() {
            if !window.proved
                || !(window.effects.has(Effect::Stopped) || window.effects.has(Effect::Suspended))
            {
                continue;
            }
            let others = windows.iter().enumerate().filter(|(other, _)| *other != at);
            let alone = window.effects.all_nodes().len() == 1
                && !window.effects.has(Effect::Restarted)
                && !others.map(|(_, other)| other).any(|other| other.overlaps(window));
            for (key, acts) in &symbols {
                if let Some(holding) = holding(acts, window) {
                    took_ms.extend(next_holder(acts, holding, window.from_ns));
                    if alone {
                        report.add_all(self.late(*key, acts, holding, window));
                    }
                }
            }
        }
        conclude(took_ms, report)
    }
}

/// The operation with the newest token before the fault, if it shows that a node affected by the fault held the lease.
fn holding<'a, 'h>(acts: &'a [Act<'h>], window: &Injection) -> Option<&'a Act<'h>> {
    let before = acts.iter().filter(|act| ended_ns(&act.op) < window.from_ns);
    let last = before.filter(|act| act.token.is_some()).max_by_key(|act| (act.token, act.holds))?;
    (last.holds && window.effects.all_nodes().contains(node(&last.op))).then_some(last)
}

/// How long after this time, in milliseconds, a newer token was first used.
fn next_holder(acts: &[Act<'_>], holding: &Act<'_>, from_ns: u64) -> Option<f64> {
    let newer = acts.iter().filter(|act| act.token > holding.token);
    let after = newer.map(|act| ended_ns(&act.op)).filter(|ended_ns| *ended_ns >= from_ns);
    after.min().map(|ended_ns| (ended_ns - from_ns) as f64 / 1e6)
}

impl Takeover {
    /// The anomaly if another node should have got the lease by then.
    fn late(
        &self,
        key: Option<&Key>,
        acts: &[Act<'_>],
        holding: &Act<'_>,
        window: &Injection,
    ) -> Option<Anomaly> {
        let promised_ms = self.lease_ms + self.lease_ms / 3;
        let clearly_ns = (TIMES_LATE_MIN * promised_ms + ALLOWANCE_MS) * 1_000_000;
        let late_ns = window.in_force_ns.saturating_add(clearly_ns);
        if late_ns >= window.healing_ns {
            return None;
        }
        let newer = acts.iter().filter(|act| act.token > holding.token);
        let taken_ns = newer.map(|act| act.op.invoke.time).min().unwrap_or(u64::MAX);
        let lookups = acts.iter().filter(|act| {
            act.op.f() == "lookup" && act.op.invoke.time > late_ns && ended_ns(&act.op) < taken_ns
        });
        // A lease is free for a moment between two holders, and no node can take it without a majority.
        let stays_free = || {
            let mut free =
                lookups.clone().filter(|act| act.token.is_none() && ended_ns(&act.op) < window.healing_ns);
            let since_ns = ended_ns(&free.next().filter(|_| self.price_nodes > 2)?.op);
            free.find(|act| act.op.invoke.time > since_ns + promised_ms * 1_000_000)
        };
        let lookup = lookups.clone().find(|act| act.token == holding.token).or_else(stays_free)?;
        let after_ms = (lookup.op.invoke.time - window.in_force_ns) / 1_000_000;
        let message = format!(
            "{} with {} lease {after_ms} ms after the {} of its holder {}, though another node had to get it \
             within {promised_ms} ms.",
            answered(&lookup.op),
            if lookup.token.is_some() { "the old" } else { "a free" },
            window.fault,
            node(&holding.op)
        );
        Some(anomaly("no-takeover", key, &[&holding.op, &lookup.op], message).time_bound())
    }
}

fn conclude(mut took_ms: Vec<f64>, report: Report) -> Finding {
    took_ms.sort_by(f64::total_cmp);
    let checked = match took_ms.len() {
        0 => "no holder of a lease was killed or paused".to_owned(),
        n => format!("another node took over {}", count(n, "time")),
    };
    let mut finding = report.finding(NAME, checked, false).with("takeovers", took_ms.len());
    if let (Some(median), Some(most)) = (took_ms.get(took_ms.len() / 2), took_ms.last()) {
        finding = finding.with("takeover_ms_p50", *median).with("takeover_ms_max", *most);
    }
    finding
}
