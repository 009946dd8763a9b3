//! Every reason to doubt a violation or a pass, in one table, and the one function that applies it. The README has the
//! same table. `detect` finds the doubts of a run, and `words` says them.

pub(crate) mod detect;
#[cfg(test)]
mod guard_tests;
#[cfg(test)]
pub(crate) mod tests;
mod words;

use ordeal_core::Verdict::{Invalid, Unknown, Vacuous, Valid};
use ordeal_core::rules::{CheckerRules, Excuse, Ground, RuleOutcome, rule_results};
use ordeal_core::{Anomaly, Finding, History, TestablePromise, Verdict};
use ordeal_workloads::ORPHAN_LOCK;

use crate::findings::Subject::{
    Answers, Cause, Check, Crashes, Deadline, End, Faults, Load, Logs, Other, Recovery, Service,
};
use crate::findings::{
    COMPLETE, EVIDENCE, Findings, NODE_NAMES, OPERATIONS, PROMISES, PROTOCOL, SERVICES, Subject,
};
use crate::stalls::{self, Stall};
use crate::timing::is_about_time;
use crate::{failover, leaders};

#[derive(Debug)]
pub(crate) enum Doubt {
    NoOperations,
    Session,
    CrashTest,
    SurplusAnswer { node: String, answer: String },
    Machine,
    NoFinalReads,
    Unfinished(Unfinished),
    Unconfirmed { anomaly: String },
    Misaddressed { node: String, what: String },
    Caveat { why: String },
    UnseenSyncs { why: String },
    NotImplemented { functions: Vec<String> },
    Speed,
    Stall(Vec<Stall>),
    Excused { why: String },
    Unreadable(Unreadable),
    NoChance { checkers: Vec<String>, lacking: Vec<String> },
    UntestedPromise { promise: TestablePromise, why: String },
}

/// Finds the rules of the findings with a name.
pub(crate) type RulesOf<'a> = &'a dyn Fn(&str) -> Option<&'static CheckerRules>;

/// How a run has missed its end.
#[derive(Debug)]
pub(crate) enum Unfinished {
    Interrupted,
    /// It did not wait for its end state, because it had this anomaly.
    Stopped(String),
    Failed(String),
    CutShort,
}

#[derive(Debug)]
pub(crate) enum Unreadable {
    Event { index: u64, f: String },
    LastLine,
    SavedResult { check: String },
}

/// What is in doubt.
#[derive(Clone, Copy, Debug)]
enum Scope {
    /// The run as a whole, which gets a finding with this name.
    Run(Subject, &'static str),
    Findings(&'static [Subject]),
    Passes(&'static [Subject]),
    Violations(&'static [Subject]),
    /// The violations that depend on time; for a stall, only those that overlap it.
    TimeViolations(&'static [Subject]),
    VacuousFindings,
    /// The findings to which main rules apply.
    MainRules,
}

/// What becomes of a finding in the scope, unless it keeps other violations.
#[derive(Clone, Copy, Debug)]
enum Effect {
    Dropped,
    Becomes(Verdict),
}

const UNKNOWN: Effect = Effect::Becomes(Unknown);
/// The subjects that can have a violation.
const ANY: &[Subject] = &[Answers, Service, Crashes, Logs, Recovery, Check, Deadline, Load, Other];

/// Whether it breaks a promise that only holds after faults that the system claims to survive.
fn needs_claim(anomaly: &Anomaly) -> bool {
    [failover::LATE, leaders::SEVERAL, ORPHAN_LOCK].contains(&&*anomaly.name)
}

impl Doubt {
    /// The table.
    fn rows(&self) -> &'static [(Scope, Effect)] {
        use Effect::{Becomes, Dropped};
        use Scope::{Findings, MainRules, Passes, Run, TimeViolations, VacuousFindings, Violations};
        match self {
            Doubt::NoOperations => &[(Findings(&[Answers, Service]), Dropped)],
            Doubt::Session => &[(Findings(&[Load]), Dropped)],
            Doubt::CrashTest => &[
                (Findings(&[Faults]), Dropped),
                (VacuousFindings, Dropped),
                (TimeViolations(&[Answers, Service, Check, Deadline, Load]), Dropped),
            ],
            Doubt::SurplusAnswer { .. } => {
                &[(Violations(&[Answers]), UNKNOWN), (Run(Cause, PROTOCOL), UNKNOWN)]
            }
            Doubt::Machine => &[(Violations(&[Crashes, Logs, Recovery]), UNKNOWN)],
            Doubt::NoFinalReads => &[(Passes(&[Recovery]), Dropped)],
            Doubt::Unfinished(_) | Doubt::Unconfirmed { .. } => &[(Run(End, COMPLETE), UNKNOWN)],
            Doubt::Misaddressed { .. } => &[(Violations(ANY), UNKNOWN), (Run(Cause, NODE_NAMES), UNKNOWN)],
            Doubt::Caveat { .. } => &[(Violations(ANY), UNKNOWN), (Run(Cause, SERVICES), UNKNOWN)],
            Doubt::UnseenSyncs { .. } => &[(Violations(ANY), UNKNOWN)],
            Doubt::NotImplemented { .. } => {
                &[(TimeViolations(&[Answers, Service]), UNKNOWN), (Run(Cause, OPERATIONS), UNKNOWN)]
            }
            Doubt::Speed => &[(TimeViolations(ANY), UNKNOWN), (Violations(&[Deadline]), UNKNOWN)],
            Doubt::Stall(_) | Doubt::Excused { .. } => &[(TimeViolations(ANY), UNKNOWN)],
            Doubt::Unreadable(_) => &[(Run(End, EVIDENCE), UNKNOWN)],
            Doubt::NoChance { .. } => &[(MainRules, Becomes(Vacuous))],
            Doubt::UntestedPromise { .. } => &[(Run(Cause, PROMISES), Becomes(Vacuous))],
        }
    }

    /// Whether it matters, given what the doubts before it have left.
    fn matters(&self, findings: &Findings) -> bool {
        let verdict = findings.iter().map(|(_, finding)| finding.verdict).max();
        match self {
            Doubt::Caveat { .. } => verdict == Some(Invalid),
            Doubt::Unconfirmed { .. } => verdict != Some(Invalid),
            // Any other reason says more, such as the error of the reads that are missing.
            _ => !self.yields_to_violations() || verdict == Some(Valid),
        }
    }

    /// Whether it does not matter beside a violation.
    pub(crate) fn yields_to_violations(&self) -> bool {
        matches!(
            self,
            Doubt::Unconfirmed { .. }
                | Doubt::NoChance { .. }
                | Doubt::UntestedPromise { .. }
                | Doubt::Unreadable(Unreadable::LastLine)
        )
    }

    fn covers_anomaly(&self, scope: Scope, anomaly: &Anomaly, history: &History) -> bool {
        match (scope, self) {
            (_, Doubt::Stall(all)) if !stalls::overlap(all, anomaly, history) => false,
            (_, Doubt::Excused { .. }) => needs_claim(anomaly),
            (Scope::TimeViolations(_), _) => is_about_time(anomaly),
            _ => true,
        }
    }

    fn covers(&self, scope: Scope, subject: Subject, finding: &Finding, history: &History) -> bool {
        let is_invalid = finding.verdict == Invalid;
        let has_anomaly = || finding.anomalies.iter().any(|it| self.covers_anomaly(scope, it, history));
        match (scope, self) {
            (Scope::Findings(of), _) => of.contains(&subject),
            (Scope::Passes(of), _) => of.contains(&subject) && finding.verdict == Valid,
            (Scope::Violations(of), _) => of.contains(&subject) && is_invalid,
            (Scope::TimeViolations(of), _) => of.contains(&subject) && is_invalid && has_anomaly(),
            (Scope::VacuousFindings, _) => finding.verdict == Vacuous,
            (Scope::MainRules, Doubt::NoChance { checkers, .. }) => {
                subject == Answers && checkers.contains(&finding.checker)
            }
            (Scope::MainRules | Scope::Run(..), _) => false,
        }
    }

    /// The excuse for the violations that it has withdrawn from a finding.
    fn excuse(&self, finding: &Finding, withdrawn: &[Anomaly]) -> Excuse<&Doubt> {
        let ground = match self {
            // Time is only promised at normal speed, under a whole load, and after faults that the system claims.
            Doubt::Speed | Doubt::CrashTest | Doubt::Excused { .. } => Ground::Allowed(self),
            _ => Ground::Undecidable(self),
        };
        let mut excuse = Excuse::of(withdrawn, ground);
        if withdrawn.is_empty() {
            excuse.note(|| finding.summary.clone());
        }
        // A checker may count more violations than it lists.
        if let Some(counts) = finding.counts.as_ref().filter(|_| finding.anomalies.is_empty()) {
            excuse.count = excuse.count.max(counts.values().sum());
        }
        excuse
    }

    /// Applies its rows, and returns the violations that it has withdrawn. `history` has the events that they cite.
    pub(crate) fn apply(
        &self,
        findings: &mut Findings,
        history: &History,
        rules_of: RulesOf<'_>,
    ) -> Vec<Anomaly> {
        let mut withdrawn = Vec::new();
        if !self.matters(findings) {
            return withdrawn;
        }
        for &(scope, effect) in self.rows() {
            if let (Scope::Run(subject, name), Effect::Becomes(verdict)) = (scope, effect) {
                findings.push((subject, Finding::new(name, verdict, self.to_string())));
            }
            findings.retain_mut(|(subject, finding)| {
                if !self.covers(scope, *subject, finding, history) {
                    return true;
                }
                let rules =
                    if matches!(subject, Check | Deadline) { None } else { rules_of(&finding.checker) };
                let mut broken = rule_results(finding, rules);
                broken.retain(|result| matches!(result.outcome, RuleOutcome::Broken { .. }));
                let first = withdrawn.len();
                withdrawn
                    .extend(finding.anomalies.extract_if(.., |it| self.covers_anomaly(scope, it, history)));
                let mut summary = self.to_string();
                if finding.verdict == Invalid {
                    let excuse = self.excuse(finding, &withdrawn[first..]);
                    broken.iter().for_each(|result| excuse.mark(finding, &result.rule));
                    summary = format!("{}, but {summary}", excuse.cases());
                }
                match effect {
                    // The rules of the withdrawn ones must not count as held.
                    _ if !finding.anomalies.is_empty() => finding.incomplete = Some(summary),
                    Effect::Dropped => return false,
                    Effect::Becomes(verdict) => {
                        finding.summary = summary;
                        finding.verdict = verdict;
                    }
                }
                true
            });
        }
        withdrawn
    }
}
