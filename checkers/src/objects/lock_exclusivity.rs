//! Mutual exclusion in real time: no lock has two certain holders at once.
//!
//! A client *certainly holds* a lock from the completion of its `acquire` until the first of:
//!
//! - the invocation of its `release` (or of a `release` with the same fencing token, if `acquire` returned one and
//!   `release` takes it), if that release may have taken effect;
//! - the invocation of an operation of the client whose outcome is unknown, since its session may have ended;
//! - the end of its [lease](LockExclusivity::lease_ms), counted from the *invocation* of `acquire`.
//!
//! A failed release ends nothing, nor does a release by a client that does not hold the lock: if the lock accepts that,
//! the resulting overlap shows the violation. Acquiring a lock again that one already holds does not count as a second
//! holder.
//!
//! Two certain holdings that overlap are a violation. Fencing tokens (whole numbers returned by `acquire`) must be
//! unique, and greater than those of all acquisitions that ended before theirs began.
//!
//! A fault may end a long hold. A grant during the rest of that hold is counted, and leaves the finding undecided unless
//! the lock [may be lost](LongHolds::may_be_lost).
//!
//! Sweeps in order of time: O(n log n) time, O(n) memory.

pub(crate) mod holdings;
#[cfg(test)]
mod tests;

use ordeal_core::rules::{Cause, CheckerRules, Ground, Rule};
use ordeal_core::{Anomaly, Event, EventKind, Finding, Key, Operation, Verdict};
use serde_json::{Value, json};

use self::holdings::{Act, Ends, Holding, Lock, LongHolds, RiskyPeriods, start_of};
use crate::finding::about::About;
use crate::finding::format::{ms, seconds};
use crate::finding::violation_counts::Reported;
use crate::history::contention::{Period, contested, is_decided};
use crate::history::recall::{Keyed, Witnesses, anomaly_of, with_quantiles};
use crate::history::streaming::{CheckState, Streaming, impl_checker};
use crate::history::value::Atom;
use crate::linearizability::models::was_declined;
use ordeal_core::sorting::{sort_by_number, sort_by_numbers};
use ordeal_core::text::count;

/// Registry entry.
pub(crate) const ABOUT: About = About {
    name: "lock-exclusivity",
    about: "no lock has two certain holders at once, and fencing tokens increase",
};

const TWO_HOLDERS: &str = "two-holders";
const LAPSED: &str = "lapsed-lock";
const UNREPORTED_LOSS: &str = "unreported-loss";
const OVERLAPS: [&str; 3] = [TWO_HOLDERS, LAPSED, UNREPORTED_LOSS];
const TOKEN_NOT_GROWING: &str = "token-not-growing";
const TOKEN_REPEATED: &str = "token-repeated";

const EXCLUSIVE: Rule = Rule {
    sentence: "A lock has one holder at a time",
    anomalies: &[TWO_HOLDERS],
    causes: &[Cause::Plain("checking and granting the lock is not atomic, or the holder is forgotten")],
    evidence: "attempt(s) on a lock that another client held",
};
const TOKENS: Rule = Rule {
    sentence: "Each holder gets a greater fencing token",
    anomalies: &[TOKEN_NOT_GROWING, TOKEN_REPEATED],
    causes: &[Cause::Plain("the counter of tokens is not durable, or not replicated")],
    evidence: "token(s) after the first of a lock",
};
const RENEWED: Rule = Rule {
    sentence: "Without faults, a lock is renewed until its holder releases it",
    anomalies: &[LAPSED],
    causes: &[Cause::Plain("the renewal comes too late, stops, or does not extend the lease")],
    evidence: "attempt(s) on a renewed lock",
};
const LOSS_REPORTED: Rule = Rule {
    sentence: "A client that has lost its lock cannot release it",
    anomalies: &[UNREPORTED_LOSS],
    causes: &[Cause::Plain("a lost lock is silently taken again, or a release checks no owner")],
    evidence: "release(s) of a lock that another client had got",
};
pub(crate) const RULES: CheckerRules = CheckerRules::new(ABOUT.name, &[EXCLUSIVE])
    .with_optional(&[TOKENS, RENEWED, LOSS_REPORTED])
    .with_main(&[EXCLUSIVE]);

const LOST_AS_PROMISED: Ground =
    Ground::Allowed("A fault may have ended that hold, which `may-be-lost` allows");
const MAYBE_LOST: Ground = Ground::Undecidable(
    "A fault may have ended that hold. If your lock allows that, put `may-be-lost = true` under `[promise]`",
);

/// Checks `acquire` and `release` of locks.
#[derive(Clone, Copy, Debug, Default)]
pub struct LockExclusivity {
    lease_ns: Option<u64>,
    /// Set if the load keeps some locks for long.
    long_holds: Option<LongHolds>,
}

impl LockExclusivity {
    /// The longest time that a lock can be held, from the invocation of `acquire`.
    #[must_use]
    pub fn lease_ms(mut self, lease_ms: Option<u64>) -> Self {
        self.lease_ns = lease_ms.map(|ms| ms.saturating_mul(1_000_000));
        self
    }

    /// Prepares it for a load that keeps some locks for long.
    #[must_use]
    pub fn with_long_holds(mut self, promises: LongHolds) -> Self {
        self.long_holds = Some(promises);
        self
    }
}

impl_checker!(LockExclusivity, ABOUT);

/// What is kept of a history.
#[derive(Default)]
pub(crate) struct Acts {
    locks: Keyed<Lock>,
    /// Operations of unknown outcome.
    gone: Vec<Act>,
    /// Those of the harness.
    events: Vec<Event>,
}

impl Streaming for LockExclusivity {
    type Kept = Acts;

    fn take(&self, work: &mut CheckState<Acts>, op: &Operation<'_>) {
        let mut act = |token| Act {
            op: work.who.remember(op),
            process: op.process(),
            token,
            answer: is_decided(op).then(|| op.kind()),
            has_client_failed: op.complete.is_some_and(|end| end.error_kind().is_of_client()),
        };
        if op.kind() == EventKind::Info {
            work.kept.gone.push(act(Atom::NULL));
        }
        if op.f() == "acquire" && is_decided(op) {
            let (from, to) = match (self.lease_ns, op.complete) {
                (Some(_), Some(end)) => (op.invoke.time, end.time),
                _ => (op.call, op.ret),
            };
            work.kept.locks.of(op.key()).attempts.push(Period { process: op.process(), from, to });
        }
        let token = match (op.f(), op.kind()) {
            ("acquire", EventKind::Ok) if !was_declined(op) => op.output().map_or(Atom::NULL, token_of),
            ("release", _) => token_of(op.input()),
            _ => return,
        };
        let act = act(token);
        let lock = work.kept.locks.of(op.key());
        if op.f() == "acquire" {
            return lock.acquired.push(act);
        }
        lock.asked_releases.push(act);
        if op.kind() != EventKind::Fail {
            lock.released.push(act);
        }
    }

    fn mark(&self, acts: &mut Acts, event: &Event) {
        acts.events.push(event.clone());
    }

    fn conclude(&self, work: CheckState<Acts>) -> Finding {
        let CheckState { who, kept: Acts { locks, gone, events }, .. } = work;
        let risky = RiskyPeriods::of(&events);
        let mut total = Total::default();
        let gone = Ends::of(&gone, |act| act.process);
        let mut locks = locks.sorted();
        for (key, lock) in &mut locks {
            sort_by_numbers(&mut lock.acquired, |act| (act.op.call, act.op.index()));
            let holdings = lock.holdings(self.lease_ns, self.long_holds, &gone, Some(&risky));
            let periods =
                holdings.iter().map(|it| Period { process: it.by.process, from: it.from, to: it.to });
            total.contested += contested(&Vec::from_iter(periods), lock.attempts.iter().copied());
            total.count_long_holds(&holdings, &lock.attempts, self.lease_ns);
            total.overlaps(&who, key.as_ref(), &holdings);
            total.tokens(&who, key.as_ref(), &lock.acquired);
        }
        let promised = LongHolds::promised(self.lease_ns, self.long_holds);
        let mut finding = total.conclude(promised);
        if finding.verdict != Verdict::Valid || risky.is_empty() {
            return finding;
        }
        // The overlaps of holds as their clients see them.
        let mut believed = Total::default();
        for (key, lock) in &locks {
            believed.overlaps(
                &who,
                key.as_ref(),
                &lock.believed_holdings(self.lease_ns, self.long_holds, &gone),
            );
        }
        let excuse =
            believed.reported.excuse(if promised.may_be_lost { LOST_AS_PROMISED } else { MAYBE_LOST });
        if excuse.count > 0 {
            finding.summary = format!("two holders only after faults: {}", count(believed.holdings, "hold"));
        }
        finding.excusing(&RULES, &EXCLUSIVE, &excuse)
    }
}

/// `null` and plain confirmations are not tokens.
fn token_of(value: &Value) -> Atom {
    match value {
        Value::Bool(_) => Atom::NULL,
        value => Atom::from(value),
    }
}

/// The totals of all locks.
#[derive(Default)]
struct Total {
    acquired: usize,
    holdings: usize,
    /// The attempts on a lock that another client certainly held.
    contested: usize,
    /// The attempts on a lock that only renewals kept.
    contested_renewals: usize,
    /// The answered releases that began after the grant to another client.
    late_releases: usize,
    tokens: usize,
    /// The tokens after the first of each lock.
    later_tokens: usize,
    held_ns: Vec<u64>,
    reported: Reported,
}

impl Total {
    fn count_long_holds(&mut self, holdings: &[Holding], attempts: &[Period], lease_ns: Option<u64>) {
        let renewed = holdings.iter().filter(|it| it.granted_to < it.renewed_to);
        let periods =
            renewed.map(|it| Period { process: it.by.process, from: it.granted_to, to: it.renewed_to });
        self.contested_renewals += contested(&Vec::from_iter(periods), attempts.iter().copied());
        let is_late = |pair: &&[Holding]| {
            pair[0].release.is_some_and(|it| it.answer.is_some() && pair[1].from < start_of(&it.op, lease_ns))
        };
        self.late_releases += holdings.windows(2).filter(is_late).count();
    }

    fn overlaps(&mut self, who: &Witnesses, key: Option<&Key>, holdings: &[Holding]) {
        self.holdings += holdings.len();
        // Of the holdings so far, the one that ends last, and the one that ends last among those of other clients.
        let (mut longest, mut other): (Option<&Holding>, Option<&Holding>) = (None, None);
        for holding in holdings {
            if let Some(end) = holding.end {
                self.held_ns.push(end.began_ns.saturating_sub(holding.by.op.ended_ns()));
            }
            let rival =
                if longest.is_some_and(|h| h.by.process == holding.by.process) { other } else { longest };
            if let Some(rival) = rival.filter(|rival| holding.from < rival.to) {
                self.reported.note(anomaly_at(rival, holding.from), || overlap(who, key, rival, holding));
            }
            match longest {
                Some(top) if top.by.process == holding.by.process => {
                    longest = Some(if top.to < holding.to { holding } else { top });
                }
                Some(top) if holding.to > top.to => (longest, other) = (Some(holding), longest),
                Some(_) if other.is_none_or(|other| other.to < holding.to) => other = Some(holding),
                Some(_) => {}
                None => longest = Some(holding),
            }
        }
    }

    /// Checks the fencing tokens of one lock. `acquired` is in order of invocation.
    fn tokens(&mut self, who: &Witnesses, key: Option<&Key>, acquired: &[Act]) {
        self.acquired += acquired.len();
        let act = |i: u32| &acquired[i as usize];
        let token = |i: u32| act(i).token.as_int();
        let op = |i: u32| &act(i).op;
        let with_token: Vec<u32> = (0..acquired.len() as u32).filter(|&i| token(i).is_some()).collect();
        self.tokens += with_token.len();
        self.later_tokens += with_token.len().saturating_sub(1);
        let mut order = with_token.clone();
        sort_by_numbers(&mut order, |&i| (op(i).ret, op(i).index()));
        let (mut ended, mut greatest): (usize, Option<u32>) = (0, None);
        for i in with_token {
            while let Some(&before) = order.get(ended).filter(|&&before| op(before).precedes(op(i))) {
                greatest = greatest.filter(|&g| token(g) >= token(before)).or(Some(before));
                ended += 1;
            }
            // Equal tokens are reported below, once, whether the acquisitions overlap or not.
            if let Some(before) = greatest.filter(|&before| token(before) > token(i)) {
                self.bad_token(who, key, TOKEN_NOT_GROWING, act(before), act(i));
            }
        }
        order.sort_unstable_by_key(|&i| (token(i), op(i).call, op(i).index()));
        for pair in order.windows(2).filter(|pair| token(pair[0]) == token(pair[1])) {
            self.bad_token(who, key, TOKEN_REPEATED, act(pair[0]), act(pair[1]));
        }
    }

    fn bad_token(&mut self, who: &Witnesses, key: Option<&Key>, name: &'static str, first: &Act, then: &Act) {
        let describe = |act: &Act| format!("got fencing token {}{}", act.token, who.asked(&act.op).at_time());
        self.reported.note(name, || {
            let one = who.asked(&first.op).client();
            let other = who.asked(&then.op).client();
            let message = format!("{other} {}, but {one} had {}.", describe(then), describe(first));
            let details = json!({ "tokens": [first.token.as_int(), then.token.as_int()] });
            anomaly_of(name, key, message, &[first.op, then.op], details)
                .marking(format!("not greater than {}", first.token))
        });
    }

    fn conclude(self, promised: LongHolds) -> Finding {
        let overlaps: usize = OVERLAPS.iter().map(|name| self.reported.count(name)).sum();
        let bad_tokens = self.reported.total() - overlaps;
        let checked = count(self.acquired, "acquisition");
        let (verdict, summary) = if overlaps + bad_tokens > 0 {
            let mut wrong = Vec::new();
            if overlaps > 0 {
                wrong.push(format!("a lock had two holders {}", count(overlaps, "time")));
            }
            if bad_tokens > 0 {
                wrong.push(format!("{} repeated or too low", count(bad_tokens, "fencing token")));
            }
            (Verdict::Invalid, format!("{} ({checked})", wrong.join("; ")))
        } else if self.acquired == 0 {
            (Verdict::Vacuous, "nothing was ever acquired".to_owned())
        } else if self.holdings == 0 && self.tokens == 0 {
            (Verdict::Vacuous, format!("no client certainly held a lock ({checked})"))
        } else {
            (Verdict::Valid, format!("never two holders at once: {checked}"))
        };
        let mut finding = Finding::new(ABOUT.name, verdict, summary)
            .tested(&EXCLUSIVE, self.contested)
            .with("acquisitions", self.acquired)
            .with("certain_holdings", self.holdings)
            .with("overlaps", overlaps)
            .with("fencing_tokens", self.tokens)
            .with("bad_fencing_tokens", bad_tokens);
        finding = with_quantiles(finding, "held", self.held_ns);
        if self.tokens > 0 {
            finding = finding.tested(&TOKENS, self.later_tokens).independent_of(&TOKENS, &OVERLAPS);
        }
        if promised.renews {
            finding = finding.tested(&RENEWED, self.contested_renewals);
        }
        if promised.reports_loss {
            finding = finding.tested(&LOSS_REPORTED, self.late_releases);
        }
        let mut finding = self.reported.add_to(finding);
        sort_by_number(&mut finding.anomalies, |a| u64::from(a.name != TWO_HOLDERS));
        finding
    }
}

/// The anomaly of a grant to another client at this time.
fn anomaly_at(holding: &Holding, time: u64) -> &'static str {
    if time < holding.granted_to {
        TWO_HOLDERS
    } else if time < holding.renewed_to {
        LAPSED
    } else {
        UNREPORTED_LOSS
    }
}

/// It is time-bound, because a lease ends if its holder does not renew it in time.
fn overlap(who: &Witnesses, key: Option<&Key>, first: &Holding, then: &Holding) -> Anomaly {
    let until = first.end.map_or_else(|| "on".to_owned(), |end| format!("to {}", seconds(end.began_ns)));
    let message = format!(
        "{}, while {} held it from {} {until}.",
        who.asked(&then.by.op).client_did("got the lock"),
        who.asked(&first.by.op).client(),
        seconds(first.by.op.ended_ns()),
    );
    let cited = Vec::from_iter([first.by.op, then.by.op].into_iter().chain(first.end).chain(then.end));
    let details = json!({ "holders": [holder(first), holder(then)] });
    anomaly_of(anomaly_at(first, then.from), key, message, &cited, details)
        .blaming(then.by.op.index())
        .marking(format!("{} still held it", who.asked(&first.by.op).client()))
        .time_bound()
}

fn holder(holding: &Holding) -> Value {
    json!({
        "process": holding.by.process,
        "from_ms": ms(holding.by.op.ended_ns()),
        "to_ms": holding.end.map(|end| ms(end.began_ns)),
        "token": (!holding.by.token.is_null()).then(|| holding.by.token.to_string()),
    })
}
