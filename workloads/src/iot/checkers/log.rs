//! The nodes' logs of transitions.
//!
//! - `log-disorder`: the indices on a page do not increase, or are outside its range;
//! - `log-fork`: two pages differ at one index;
//! - `log-shrunk`: a node had applied less than the same node had before, even if it restarted in between;
//! - `applied-twice`: one request is in the log twice;
//! - `invented-transition`: nobody sent the request, it certainly failed, or it was sent with other content;
//! - `contradicted-answer`: the log has the request at another index, or with another state, than the response;
//! - `lost-transition`: a request was acknowledged before a whole log was read, but no whole log contains it, nor any
//!   other page that covers its index;
//! - `stale-log`: a whole log lacks something that had been acknowledged, or was in another whole log, before this log
//!   was requested;
//! - `wrong-transition`: a state does not follow from the previous one by the rules;
//! - `unequal-end`: the last whole logs of two nodes, read after every request had ended, differ by more than requests
//!   with an unknown outcome.

use std::collections::{BTreeMap, HashMap, HashSet};

use ordeal_checkers::Machine;
use ordeal_checkers::models::machine::{MachineAction, MachineCall, MachineState};
use ordeal_core::internal::LEFT_OUT;
use ordeal_core::{EventKind, Finding, History, Key, Model, Operation, Verdict};
use serde_json::json;

use super::agreed::Agreed;
use super::observed::{Observed, Page, Request, Transition};
use crate::batch::Batch;
use crate::iot::op::{READING, RESET};
use crate::real_time::went_back;
use crate::report::{Report, acknowledged, answered, node, which};

const NAME: &str = "transition-log";

pub(in crate::iot) const TRANSITION_LOG: Batch = Batch::new(NAME, check);

fn check(_: &History, operations: &[Operation<'_>]) -> Finding {
    let seen = match Observed::of(operations) {
        Ok(seen) => seen,
        Err(why) => return Finding::new(NAME, Verdict::Unknown, why),
    };
    let agreed = Agreed::of(&seen.log);
    let evidence = LogEvidence { seen: &seen, agreed: &agreed };
    let mut report = Report::default();
    evidence.order(&mut report);
    evidence.forks(&mut report);
    evidence.shrunk(&mut report);
    evidence.requests(&mut report);
    evidence.whole_logs(&mut report);
    evidence.dropped(&mut report);
    evidence.rules(&mut report);
    evidence.unequal_end(&mut report);
    let acknowledged = seen.requests.iter().filter(|request| request.answer.is_some()).count();
    if acknowledged > 0 && !seen.log.iter().any(|page| page.whole) {
        report.undecided("no whole log was read; without `GET /log`, use `--promise pattern=false`");
    }
    let checked = format!(
        "{} transitions on {} pages, {acknowledged} requests acknowledged",
        agreed.entries.len(),
        seen.log.len()
    );
    report
        .finding(NAME, checked, agreed.entries.is_empty())
        .with(LEFT_OUT, ["alerts to operators after a failed replay"])
}

struct LogEvidence<'o> {
    seen: &'o Observed<'o>,
    agreed: &'o Agreed<'o>,
}

impl LogEvidence<'_> {
    fn order(&self, report: &mut Report) {
        for page in &self.seen.log {
            let mut least = page.from;
            for transition in &page.items {
                let index = transition.index;
                if index < least || index >= page.next {
                    let message = format!(
                        "{} with index {index} of the log where {least} or more must come. It was asked \
                         for {} to {}.",
                        answered(&page.op),
                        page.from,
                        page.next
                    );
                    report.note("log-disorder", None, &[&page.op], message);
                    break;
                }
                least = index + 1;
            }
        }
    }

    fn forks(&self, report: &mut Report) {
        for page in &self.seen.log {
            let held: HashMap<u64, &Transition> = page.items.iter().map(|t| (t.index, t)).collect();
            // All known entries in the page's range, and its own entries outside of it.
            let inside = self.agreed.entries.range(page.from..page.next.max(page.from));
            let forked = inside.map(|(index, _)| *index).chain(held.keys().copied()).find(|index| {
                held.get(index).copied() != self.agreed.entries.get(index).map(|shown| shown.transition)
            });
            if let Some(index) = forked
                && let Some(other) = self.agreed.entries.get(&index)
            {
                let first = &self.seen.log[other.page].op;
                let here = held.get(&index).copied();
                let message = format!(
                    "{} with {} at index {index} of the log, where {} has {}. They are {} and {}.",
                    answered(&page.op),
                    here.map_or("nothing".to_owned(), request_of),
                    which(first),
                    request_of(other.transition),
                    here.map_or("nothing".to_owned(), described),
                    described(other.transition)
                );
                report.note("log-fork", None, &[first, &page.op], message);
            }
        }
    }

    fn shrunk(&self, report: &mut Report) {
        let of_log = self.seen.log.iter().map(|page| (&page.op, page.applied));
        let of_events = self.seen.events.iter().map(|page| (&page.op, page.applied));
        let mut nodes: BTreeMap<&str, Vec<_>> = BTreeMap::new();
        for (op, applied) in of_log.chain(of_events) {
            nodes.entry(node(op)).or_default().extend(applied.map(|applied| (op, applied)));
        }
        for pages in nodes.into_values() {
            for ((before, more), (after, less)) in went_back(pages, |(op, _)| op, |(_, applied)| *applied) {
                let message = format!(
                    "{} with {less} in `applied`, after {} had shown {more}.",
                    answered(after),
                    which(before)
                );
                report.note("log-shrunk", None, &[before, after], message);
            }
        }
    }

    /// Compares each transition in the log with the request that caused it.
    fn requests(&self, report: &mut Report) {
        let sent: HashMap<&str, &Request<'_>> = self.seen.requests.iter().map(|r| (r.id, r)).collect();
        let mut first: HashMap<&str, u64> = HashMap::new();
        for (index, shown) in &self.agreed.entries {
            let (transition, page) = (shown.transition, &self.seen.log[shown.page].op);
            let machine = Some(&transition.machine);
            if let Some(before) = first.insert(&transition.request_id, *index) {
                let message = format!(
                    "{} with {} twice in the log, at index {before} and at index {index}.",
                    answered(page),
                    request_of(transition)
                );
                report.note("applied-twice", machine, &[page], message);
                continue;
            }
            let Some(request) = sent.get(&*transition.request_id) else {
                let message = format!(
                    "{} with {} in the log, which nobody sent. It is {}.",
                    answered(page),
                    request_of(transition),
                    described(transition)
                );
                report.note("invented-transition", machine, &[page], message);
                continue;
            };
            let refused = request.op.kind() == EventKind::Fail;
            if refused || !is_what_was_sent(request, transition) {
                let why = if refused { "had certainly failed" } else { "had been sent otherwise" };
                let message = format!(
                    "{} with {} in the log, which {why}. It is {}.",
                    answered(page),
                    request_of(transition),
                    described(transition)
                );
                report.note("invented-transition", machine, &[&request.op, page], message);
            }
            if let Some(answer) = &request.answer {
                let done = &answer.done;
                if (done.index, done.term, &done.state) != (*index, transition.term, &transition.after) {
                    let message = format!(
                        "{} with `{}` at index {} for {}, but the log has `{}` at index {index}. That is \
                         {}; the answer named term {}.",
                        answered(&request.op),
                        done.state,
                        done.index,
                        request_of(transition),
                        transition.after,
                        described(transition),
                        done.term
                    );
                    report.note("contradicted-answer", machine, &[&request.op, page], message);
                }
            }
        }
    }

    /// A whole log must contain everything that was acknowledged, or in another whole log, before it was requested.
    fn whole_logs(&self, report: &mut Report) {
        let whole: Vec<&Page<'_, Transition>> = self.seen.log.iter().filter(|page| page.whole).collect();
        let somewhere: HashSet<&str> =
            whole.iter().flat_map(|page| &page.items).map(|t| &*t.request_id).collect();
        for page in &whole {
            let held: HashSet<&str> = page.items.iter().map(|t| &*t.request_id).collect();
            for request in self.seen.requests.iter().filter(|request| request.op.ret < page.op.call) {
                let Some(answer) = &request.answer else { continue };
                if answer.done.index < page.from || held.contains(request.id) {
                    continue;
                }
                let name = if somewhere.contains(request.id) { "stale-log" } else { "lost-transition" };
                let message = format!(
                    "{} for request {}, but {} shows the whole log without it.",
                    acknowledged(&request.op),
                    request.id,
                    which(&page.op)
                );
                report.note(name, Some(&request.machine), &[&request.op, &page.op], message);
            }
        }
        for (before, after) in went_back(whole, |page| &page.op, |page| page.applied) {
            let message = format!(
                "{} with a whole log up to index {}, after {} had shown {}.",
                answered(&after.op),
                after.applied.unwrap_or(0),
                which(&before.op),
                before.applied.unwrap_or(0)
            );
            report.note("stale-log", None, &[&before.op, &after.op], message);
        }
    }

    /// Entries that nodes no longer keep when whole logs are read are only known from consumers.
    fn dropped(&self, report: &mut Report) {
        let whole_from = self.seen.log.iter().filter(|page| page.whole).map(|page| page.from).min();
        let kept: HashSet<&str> =
            self.agreed.entries.values().map(|shown| &*shown.transition.request_id).collect();
        for request in &self.seen.requests {
            let index = request.answer.as_ref().map(|answer| answer.done.index);
            let Some(index) = index.filter(|index| whole_from.is_some_and(|from| *index < from)) else {
                continue;
            };
            if !self.agreed.covers(index, index) {
                report.undecided("no read covers a part of the log that nodes no longer keep");
            } else if !kept.contains(request.id) {
                let message = format!(
                    "{} for request {}, but the log that all readers saw never had it.",
                    acknowledged(&request.op),
                    request.id
                );
                report.note("lost-transition", Some(&request.machine), &[&request.op], message);
            }
        }
    }

    /// Every transition must follow from the previous one by the rules.
    fn rules(&self, report: &mut Report) {
        let model = Machine::default();
        let mut machines: HashMap<&Key, String> = HashMap::new();
        let mut whole_from = None;
        for (index, shown) in &self.agreed.entries {
            // After an unknown part of the log, the states of all machines are unknown.
            if whole_from.is_none_or(|from| !self.agreed.covers(from, *index)) {
                machines.clear();
                whole_from = Some(*index);
            }
            let transition = shown.transition;
            // Before the first index, all machines are running.
            let first =
                || if self.agreed.covers(0, *index) { "running" } else { &transition.before }.to_owned();
            let before = machines.remove(&transition.machine).unwrap_or_else(first);
            let after = after(&model, &before, transition);
            if before != transition.before || after.as_ref() != Ok(&transition.after) {
                let after = after.unwrap_or_else(|why| why);
                let page = &self.seen.log[shown.page].op;
                let message = format!(
                    "{} that {} led from `{}` to `{}`, but the rules lead from `{before}` to \
                     `{after}`. It is {}.",
                    answered(page),
                    request_of(transition),
                    transition.before,
                    transition.after,
                    described(transition)
                );
                report.note("wrong-transition", Some(&transition.machine), &[page], message);
            }
            machines.insert(&transition.machine, transition.after.clone());
        }
    }

    fn unequal_end(&self, report: &mut Report) {
        let ends = self.seen.requests.iter().filter(|request| !request.is_open()).map(|r| r.op.ret);
        let settled = ends.max().unwrap_or(0);
        let mut last: BTreeMap<&str, &Page<'_, Transition>> = BTreeMap::new();
        for page in self.seen.log.iter().filter(|page| page.whole && page.op.call > settled) {
            last.insert(page.op.invoke.node.as_deref().unwrap_or_default(), page);
        }
        let Some(longest) = last.values().max_by_key(|page| page.next) else { return };
        let open: HashSet<&str> = self.seen.requests.iter().filter(|r| r.is_open()).map(|r| r.id).collect();
        for page in last.values() {
            let late = |t: &&Transition| t.index >= page.next && !open.contains(&*t.request_id);
            if let Some(lacks) = longest.items.iter().find(late) {
                let message = format!(
                    "{}, in the end, without {} at index {} of the log, which {} has.",
                    answered(&page.op),
                    request_of(lacks),
                    lacks.index,
                    which(&longest.op)
                );
                report.note("unequal-end", Some(&lacks.machine), &[&longest.op, &page.op], message);
            }
        }
    }
}

fn request_of(t: &Transition) -> String {
    format!("request {}", t.request_id)
}

fn described(t: &Transition) -> String {
    let what = match (&t.kind, t.value) {
        (Some(kind), Some(value)) => format!("{kind} {value}"),
        _ => t.action.clone(),
    };
    format!(
        "{} ({what} of {}, `{}` to `{}`, index {}, term {})",
        t.request_id, t.machine, t.before, t.after, t.index, t.term
    )
}

fn is_what_was_sent(request: &Request<'_>, logged: &Transition) -> bool {
    let sent = request.op.input();
    let text = |field: &str| sent.get(field).and_then(serde_json::Value::as_str);
    let number = |field: &str| sent.get(field).and_then(serde_json::Value::as_f64);
    request.machine == logged.machine
        && request.op.f() == logged.action
        && text("sensor") == logged.sensor.as_deref()
        && text("kind") == logged.kind.as_deref()
        && number("value") == logged.value
}

/// The next state by the rules.
fn after(model: &Machine, before: &str, transition: &Transition) -> Result<String, String> {
    let action = match &*transition.action {
        READING => model.reading(&json!({ "kind": transition.kind, "value": transition.value }))?,
        RESET => MachineAction::Reset,
        other => return Err(format!("an unknown action, {other}")),
    };
    let states = [MachineState::Running, MachineState::Alert, MachineState::Slowed, MachineState::Shutdown];
    let word = |state: &MachineState| format!("{state:?}").to_lowercase();
    let state = states.iter().find(|state| word(state) == before).ok_or("an unknown state")?;
    let after = model.step(state, &MachineCall { action, state: None });
    after.map(|state| word(&state)).ok_or_else(|| "nothing".to_owned())
}
