//! Isolation of transactions that read and write registers, and sequential consistency of registers.
//!
//! Values identify the writer of what was read (`versions`), but nothing shows the order of blind writes; finding one
//! is NP-hard in general. `search` executes transactions one after another as far as possible, without overwriting a
//! value that still has to be read, and learns a missing order constraint from each dead end. The resulting order is
//! executed once more from the recorded steps (`replay`): the verdict is `valid` only if every read returns the
//! recorded result. It is `invalid` only if the known constraints have a cycle, or if every alternative led to one. Out
//! of time: unknown.
//!
//! Transactions of unknown outcome are in the order if another one read what they wrote, and can be omitted otherwise.
//! Values that were read must be written only once per key; if one is not, violations that do not depend on it stand,
//! otherwise the verdict is unknown.
//!
//! For snapshot isolation every transaction is split into one that reads and one that writes (`halves`); weaker levels
//! need no search (`weak`).
//!
//! For levels without real-time order, a history may be a part of a longer one: a value that nobody wrote is then taken
//! to be the initial value of its key, if nothing contradicts that.

mod case;
mod explain;
mod halves;
mod problem;
mod search;
#[cfg(test)]
mod tests;
mod textbook;

use std::time::{Duration, Instant};

use ordeal_core::rules::{Cause, CheckerRules, Rule};
use ordeal_core::{Checker, Finding, Intake, Limits, Operation, Verdict};

use super::Level;
use super::chances::Chances;
use super::cycles::titles;
use super::level::{LevelResult, OTHER_LEVELS_TIME, StrongestLevel};
use super::rules::{COMMITTED, WRITTEN, of_levels, with_kept_levels, with_level};
use super::versions::Raw;
use crate::finding::about::About;
use crate::history::streaming::{CheckState, Streaming, start};
use crate::history::value::Atom;
use crate::linearizability::Budget;
use crate::options::Options;
pub(super) use case::Case;
use ordeal_core::text::count;

/// Registry entry.
pub(crate) const ABOUT: About = About {
    name: "rw-register",
    about: "transactions of reads and writes are serializable (strictly, or see --level)",
};
/// Registry entry.
pub(crate) const SEQUENTIAL: About = About {
    name: "sequential",
    about: "one order of all operations on all registers, consistent with each process, explains every answer",
};

pub(crate) const RULES: CheckerRules = of_levels(ABOUT.name);

const SEQUENCE: Rule = Rule {
    sentence: "One order of all operations explains what each client saw",
    anomalies: &[
        "nonserializable",
        "internal",
        "G0",
        "G1c",
        "G-single",
        "G-nonadjacent",
        "G2-item",
        "G0-process",
        "G1c-process",
        "G-single-process",
        "G-nonadjacent-process",
        "G2-item-process",
    ],
    causes: &[Cause::Plain("a client reads from a copy that lags behind what it has seen")],
    evidence: "read(s) after other steps on shared keys",
};
pub(crate) const SEQUENTIAL_RULES: CheckerRules =
    CheckerRules::new(SEQUENTIAL.name, &[SEQUENCE, WRITTEN, COMMITTED]).with_main(&[SEQUENCE]);

const NO_REAL_TIME: &str = "the file has no real time, so only the order of each session was checked";

/// If a longer history satisfies the requested level, stronger ones are not checked: they cost many times as much.
const STRONGER_LEVELS_TXNS_MAX: usize = 20_000;

/// Checks transactions that read and write registers.
#[derive(Clone, Debug)]
pub struct RwRegister {
    about: About,
    level: Level,
    initial: Option<Atom>,
    budget: Budget,
}

impl RwRegister {
    /// Checks this isolation level.
    pub fn new(level: Level) -> Self {
        RwRegister { about: ABOUT, level, initial: None, budget: Budget::default() }
    }

    /// Checks sequential consistency.
    pub fn sequential() -> Self {
        RwRegister { about: SEQUENTIAL, ..RwRegister::new(Level::StrongSession) }
    }

    /// Applies user-configurable options.
    #[must_use]
    pub fn with_options(mut self, options: &Options) -> Self {
        if self.about == ABOUT {
            self.level = options.level;
        }
        self.initial = options.initial.as_ref().map(Atom::from);
        self.budget = options.budget;
        self
    }
}

impl Checker for RwRegister {
    fn name(&self) -> String {
        self.about.name.to_owned()
    }

    fn limit(&mut self, limits: &Limits) {
        self.budget.limit(limits);
    }

    fn intake(&self) -> Option<Box<dyn Intake + '_>> {
        start(self)
    }
}

impl Streaming for RwRegister {
    type Kept = Raw;

    fn take(&self, work: &mut CheckState<Raw>, op: &Operation<'_>) {
        work.kept.take(op);
    }

    fn conclude(&self, work: CheckState<Raw>) -> Finding {
        match work.kept.error {
            Some(why) => Finding::new(self.name(), Verdict::Unknown, why),
            None => work.kept.skipped.qualify(self.check_levels(&work.kept)),
        }
    }
}

impl RwRegister {
    fn check_levels(&self, raw: &Raw) -> Finding {
        let what = format!("{} on {}", count(raw.txns.len(), "transaction"), count(raw.keys.len(), "key"));
        let chances = raw.chances(self.initial.unwrap_or(Atom::NULL));
        let conclude = |verdict, summary| self.finding(raw, &chances, verdict, summary);
        if raw.reads == 0 {
            return conclude(Verdict::Vacuous, format!("no read succeeded ({what})"));
        }
        let is_untimed = raw.is_untimed();
        let is_unknowable = |level: Level| is_untimed && level != level.without_real_time();
        if is_unknowable(self.level) {
            let mut finding =
                RwRegister { level: self.level.without_real_time(), ..self.clone() }.check_levels(raw);
            finding.summary += &format!("; {NO_REAL_TIME}");
            return finding;
        }
        let begun = Instant::now();
        let mut case = Case::new(raw, self.initial, self.budget);
        case.try_recorded_order();
        let result = case.check_level(self.level);
        let has_enough = matches!(result, LevelResult::Holds) && raw.txns.len() > STRONGER_LEVELS_TXNS_MAX;
        let (direct, dead_ends, choices) = (case.direct, case.dead_ends, case.choices);
        let strongest = (self.about == ABOUT).then(|| {
            StrongestLevel::of(self.level, &result, false, |level| {
                if is_unknowable(level) {
                    return LevelResult::Unclear(NO_REAL_TIME.to_owned());
                }
                if has_enough && !case.has_proved(level) {
                    return LevelResult::GaveUp("the history is long".to_owned());
                }
                let limit = Duration::from_millis(self.budget.time_ms);
                let left = limit.saturating_sub(begun.elapsed()).min(OTHER_LEVELS_TIME);
                case.budget.time_ms = left.as_millis() as u64;
                match case.check_level(level) {
                    // It may be the initial value.
                    LevelResult::Broken(_, anomalies)
                        if self.initial.is_none()
                            && anomalies.iter().all(|it| it.name == "unwritten-read") =>
                    {
                        LevelResult::Unclear("the initial values of the registers are not known".to_owned())
                    }
                    result => result,
                }
            })
        });
        let others = strongest.as_ref().map_or_else(String::new, |strongest| strongest.describe(self.level));
        let mut finding = match result {
            LevelResult::Holds => conclude(Verdict::Valid, format!("{} ({what}){others}", self.promise())),
            LevelResult::Broken(_, anomalies) => {
                let names = titles(&anomalies).join(", ");
                let summary = format!("not {} ({what}): {names}{others}", self.promise());
                let mut finding = conclude(Verdict::Invalid, summary);
                if direct > 0 {
                    finding = finding.with("anomalies_direct", direct);
                    finding.skipped_search = Some("cycles");
                }
                Finding { anomalies, ..finding }
            }
            LevelResult::Unclear(why) | LevelResult::GaveUp(why) => {
                conclude(Verdict::Unknown, format!("{why} ({what})"))
            }
        };
        if let Some(strongest) = strongest {
            finding = with_kept_levels(finding, &strongest, &chances);
        }
        finding.with("dead_ends", dead_ends).with("choices", choices)
    }

    fn promise(&self) -> &'static str {
        if self.about == SEQUENTIAL { "sequentially consistent" } else { self.level.name() }
    }

    fn finding(&self, raw: &Raw, chances: &Chances, verdict: Verdict, summary: String) -> Finding {
        let ok = raw.txns.iter().filter(|t| !t.is_open()).count();
        let mut finding = Finding::new(self.name(), verdict, summary);
        if self.about == SEQUENTIAL {
            finding = finding
                .tested(&SEQUENCE, chances.with_dependencies())
                .tested(&WRITTEN, chances.reads)
                .tested(&COMMITTED, chances.after_uncommitted_write);
        } else {
            finding = with_level(finding, self.level, chances);
        }
        finding
            .with("level", self.level.name())
            .with("transactions", raw.txns.len())
            .with("transactions_ok", ok)
            .with("keys", raw.keys.len())
            .with("reads", raw.reads)
    }
}
