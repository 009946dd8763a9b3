//! Rules: the promises that checkers test, each in one sentence, and what a finding says about them.
//!
//! A rule stands beside its checker, which counts its chances to fail: the observations that could have broken it. A
//! rule is held only if it had such a chance, and if no violation of its checker may hide one of its own.

use std::collections::BTreeMap;

pub use crate::rule_result::{Cause, Chances, EarlierFaults, RuleOutcome, RuleResult, UsualCause};
use crate::text::thousands;
use crate::{Anomaly, Finding, Remark, Verdict};

/// Why a rule without a violation of its own is not held beside the violation of another.
pub const MAY_BE_HIDDEN: &str = "another violation may hide it; fix that first";

/// A promise that users would recognise as one of their system.
#[derive(Clone, Copy, Debug)]
pub struct Rule {
    /// One plain sentence without a full stop: "A confirmed trade keeps its details". Rules of several checkers with the
    /// same sentence are one rule.
    pub sentence: &'static str,
    /// The names of the anomalies that break it.
    pub anomalies: &'static [&'static str],
    /// Their usual causes, which reports join with ", or ". One that follows a cause with a fault must make sense alone.
    pub causes: &'static [Cause],
    /// The observations that could break it; "(s)" marks the plural: "read(s) after a write".
    pub evidence: &'static str,
}

/// The rules of one checker.
#[derive(Clone, Copy, Debug)]
pub struct CheckerRules {
    /// The name of its findings. Without parentheses, it stands for all its variants: `list-append`.
    pub checker: &'static str,
    /// What it always checks. A checker that only describes the run has no rules at all.
    pub always: &'static [Rule],
    /// What it only checks under some promises or options. These are listed if they are broken or have [`Chances`].
    pub optional: &'static [Rule],
    /// Those of both lists for which a workload has this checker. A verdict in which no main rule had a chance to fail
    /// is vacuous.
    pub main: &'static [Rule],
}

/// Observations that would break a rule, but that its checker does not count as violations.
#[derive(Clone, Debug)]
pub struct Excuse<Why = &'static str> {
    /// How many there are.
    pub count: usize,
    /// One of them, as a clause without a full stop.
    pub example: String,
    /// Why they do not count.
    pub ground: Ground<Why>,
}

/// The ground of an [`Excuse`], as a sentence without a full stop.
#[derive(Clone, Copy, Debug)]
pub enum Ground<Why = &'static str> {
    /// The specification or a promise of the user allows them, so the rule can be held.
    Allowed(Why),
    /// The history does not show whether they are wrong, so the rule is not held.
    Undecidable(Why),
}

impl<Why> Excuse<Why> {
    /// One that covers nothing yet.
    pub const fn new(ground: Ground<Why>) -> Self {
        Excuse { count: 0, example: String::new(), ground }
    }

    /// One that covers these violations.
    pub fn of<'a>(anomalies: impl IntoIterator<Item = &'a Anomaly>, ground: Ground<Why>) -> Self {
        let mut excuse = Excuse::new(ground);
        for anomaly in anomalies {
            excuse.note(|| anomaly.message.headline().to_owned());
        }
        excuse
    }

    /// Counts an observation, and describes it if it is the first.
    pub fn note(&mut self, describe: impl FnOnce() -> String) {
        if self.count == 0 {
            self.example = describe();
        }
        self.count += 1;
    }

    /// The example, and how many there are.
    pub fn cases(&self) -> String {
        match self.count {
            0 | 1 => self.example.clone(),
            count => format!("{} ({} such cases in all)", self.example, thousands(count as u64)),
        }
    }

    /// Unless its cases are allowed, notes that they may have broken the rule with this sentence.
    pub fn mark(&self, finding: &mut Finding, sentence: &str) {
        if self.count > 0 && matches!(self.ground, Ground::Undecidable(_)) {
            finding.remarks.entry(Remark::ExcusedRule).or_default().push(sentence.to_owned());
        }
    }
}

impl std::fmt::Display for Excuse {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (Ground::Allowed(why) | Ground::Undecidable(why)) = self.ground;
        write!(out, "{}. {why}", self.cases())
    }
}

impl CheckerRules {
    /// Without optional or main rules.
    pub const fn new(checker: &'static str, always: &'static [Rule]) -> Self {
        CheckerRules { checker, always, optional: &[], main: &[] }
    }

    /// Sets [`CheckerRules::optional`].
    #[must_use]
    pub const fn with_optional(self, optional: &'static [Rule]) -> Self {
        CheckerRules { optional, ..self }
    }

    /// Sets [`CheckerRules::main`].
    #[must_use]
    pub const fn with_main(self, main: &'static [Rule]) -> Self {
        CheckerRules { main, ..self }
    }

    /// The entry of a table for the findings with this name.
    pub fn find<'t>(table: &'t [CheckerRules], checker: &str) -> Option<&'t CheckerRules> {
        let family = checker.split('(').next().unwrap_or_default();
        let named = |name: &str| table.iter().find(|entry| entry.checker == name);
        named(checker).or_else(|| named(family))
    }

    /// All its rules.
    pub fn all(&self) -> impl Iterator<Item = &'static Rule> + use<> {
        self.always.iter().chain(self.optional)
    }

    /// The rules that apply to a finding.
    pub fn applied<'f>(&self, finding: &'f Finding) -> impl Iterator<Item = &'static Rule> + use<'f> {
        let applies =
            |rule: &&Rule| rule.is_recorded(finding) || broken(finding, rule.anomalies, &[]).is_some();
        self.always.iter().chain(self.optional.iter().filter(applies))
    }

    /// The main rules that apply to a finding.
    pub fn applied_main<'f>(&self, finding: &'f Finding) -> impl Iterator<Item = &'static Rule> + use<'f> {
        let rules = *self;
        self.applied(finding).filter(move |rule| rules.is_main(rule))
    }

    fn is_main(&self, rule: &Rule) -> bool {
        self.main.iter().any(|it| it.anomalies == rule.anomalies)
    }
}

impl Finding {
    /// This many observations could have broken the rule. With none, it was not tested.
    #[must_use]
    pub fn tested(mut self, rule: &Rule, count: usize) -> Self {
        rule.insert(&mut self.chances, Chances::Counted(count as u64));
        self
    }

    /// The rule was not tested. `reason` says why, and what would test it: "no lease is promised; set `lease-ms`".
    #[must_use]
    pub fn not_tested(mut self, rule: &Rule, reason: &str) -> Self {
        rule.insert(&mut self.chances, Chances::NotTested(reason.to_owned()));
        self
    }

    /// Says what was excused of one of these rules, if anything; call it after [`Finding::tested()`]. A main rule that is
    /// then not held leaves the finding undecided.
    #[must_use]
    pub fn excusing(mut self, rules: &CheckerRules, rule: &Rule, excuse: &Excuse) -> Self {
        let text = excuse.to_string();
        excuse.mark(&mut self, rule.sentence);
        match excuse.ground {
            _ if excuse.count == 0 => {}
            Ground::Allowed(_) => self.remarks.entry(Remark::Note).or_default().push(text),
            Ground::Undecidable(_) if rules.is_main(rule) && self.verdict == Verdict::Valid => {
                self = Finding { verdict: Verdict::Unknown, summary: text, ..self };
            }
            Ground::Undecidable(_) => self = self.not_tested(rule, &text),
        }
        self
    }

    /// The checker would have reported each violation of `rule` also beside violations of these `others`, and under
    /// the rule's own name. Without this, a rule is not held beside any violation of its checker.
    #[must_use]
    pub fn independent(self, rule: &Rule, others: &[Rule]) -> Self {
        self.independent_of(rule, &Vec::from_iter(others.iter().flat_map(|other| other.anomalies).copied()))
    }

    /// Like [`Finding::independent()`], for violations with these names.
    #[must_use]
    pub fn independent_of(mut self, rule: &Rule, anomalies: &[&str]) -> Self {
        if self.verdict == Verdict::Invalid {
            rule.insert(&mut self.independent, anomalies.iter().map(|&name| name.to_owned()).collect());
        }
        self
    }
}

impl Rule {
    /// Its usual causes in words.
    pub fn usual_cause(&self) -> UsualCause {
        UsualCause::of(self.causes)
    }

    /// Its result in a finding of its checker.
    pub fn outcome(&self, finding: &Finding) -> RuleOutcome {
        let not_tested = |reason: &str| RuleOutcome::NotTested { reason: reason.to_owned() };
        if let Some(broken) = broken(finding, self.anomalies, self.causes) {
            return broken;
        }
        if let Some(reason) = &finding.incomplete {
            return not_tested(reason);
        }
        match (finding.verdict, self.entry(&finding.chances)) {
            (Verdict::Vacuous | Verdict::Unknown, _) => not_tested(&finding.summary),
            (_, Some(Chances::NotTested(reason))) => not_tested(reason),
            (_, Some(Chances::Counted(0))) => not_tested(&format!("there were no {}", self.noun(0))),
            (Verdict::Invalid, _) if !self.is_independent_of_violations(finding) => not_tested(MAY_BE_HIDDEN),
            (_, Some(&Chances::Counted(count))) => {
                RuleOutcome::Held { evidence: format!("{} {}", thousands(count), self.noun(count)) }
            }
            (_, None) => not_tested("this verdict does not say whether it had a chance to fail"),
        }
    }

    /// How many observations could have broken it; `None` if the finding does not count them.
    pub fn chances(&self, finding: &Finding) -> Option<u64> {
        match self.entry(&finding.chances)? {
            Chances::Counted(count) => Some(*count),
            Chances::NotTested(_) => None,
        }
    }

    /// Whether the finding has a count of its chances, or says why it was not tested.
    pub fn is_recorded(&self, finding: &Finding) -> bool {
        self.entry(&finding.chances).is_some()
    }

    fn insert<T>(&self, by_anomaly: &mut BTreeMap<String, T>, value: T) {
        by_anomaly.extend(self.anomalies.first().map(|&name| (name.to_owned(), value)));
    }

    fn entry<'f, T>(&self, by_anomaly: &'f BTreeMap<String, T>) -> Option<&'f T> {
        self.anomalies.iter().find_map(|&name| by_anomaly.get(name))
    }

    fn is_independent_of_violations(&self, finding: &Finding) -> bool {
        let Some(names) = self.entry(&finding.independent) else { return false };
        let listed = finding.anomalies.iter().map(|anomaly| &anomaly.name);
        let counted = finding.counts.iter().flat_map(BTreeMap::keys);
        !finding.anomalies.is_empty() && listed.chain(counted).all(|found| names.contains(found))
    }

    fn noun(&self, count: u64) -> String {
        self.evidence.replace("(s)", if count == 1 { "" } else { "s" })
    }
}

/// `None` unless the finding has violations with these names.
fn broken(finding: &Finding, names: &[&str], causes: &'static [Cause]) -> Option<RuleOutcome> {
    let is_found = |name: &&&str| finding.anomalies.iter().any(|anomaly| anomaly.name == **name);
    let found = Vec::from_iter(names.iter().filter(is_found).map(|name| (*name).to_owned()));
    if finding.verdict != Verdict::Invalid || found.is_empty() {
        return None;
    }
    let count = found.iter().map(|name| violations(finding, name)).sum();
    Some(RuleOutcome::Broken { anomalies: found, count, cause: UsualCause::of(causes) })
}

fn violations(finding: &Finding, name: &str) -> u64 {
    let counted = finding.counts.as_ref().and_then(|counts| Some(*counts.get(name)? as u64));
    let listed = finding.anomalies.iter().filter(|anomaly| anomaly.name == name);
    counted.unwrap_or_else(|| listed.map(|anomaly| anomaly.total.unwrap_or(1)).sum())
}

/// The results of the rules of a finding. A checker without `rules` is the user's own, and is one rule.
pub fn rule_results(finding: &Finding, rules: Option<&CheckerRules>) -> Vec<RuleResult> {
    let mut other_names = Vec::from_iter(finding.anomalies.iter().map(|anomaly| anomaly.name.as_str()));
    other_names.sort_unstable();
    other_names.dedup();
    let own_rule = |outcome| RuleResult { rule: format!("The check `{}` passes", finding.checker), outcome };
    let nameless = || RuleOutcome::Broken { anomalies: Vec::new(), count: 1, cause: UsualCause::default() };
    let Some(rules) = rules else {
        return vec![own_rule(match finding.verdict {
            Verdict::Valid => RuleOutcome::Held { evidence: finding.summary.clone() },
            Verdict::Invalid => broken(finding, &other_names, &[]).unwrap_or_else(nameless),
            Verdict::Vacuous | Verdict::Unknown => RuleOutcome::NotTested { reason: finding.summary.clone() },
        })];
    };
    let result = |rule: &Rule| RuleResult { rule: rule.sentence.to_owned(), outcome: rule.outcome(finding) };
    let mut results = Vec::from_iter(rules.applied(finding).map(result));
    // No violation may be missing from the list, whatever its name.
    other_names.retain(|name| rules.all().all(|rule| !rule.anomalies.contains(name)));
    results.extend(broken(finding, &other_names, &[]).map(own_rule));
    if finding.verdict == Verdict::Invalid && finding.anomalies.is_empty() {
        results.push(own_rule(nameless()));
    }
    results
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn rule(anomalies: &'static [&'static str]) -> Rule {
        Rule { sentence: "", anomalies, causes: &[], evidence: "read(s) after a write" }
    }
    const FRESH: Rule = rule(&["stale"]);
    const KEPT: Rule = rule(&["lost"]);
    const ONCE: Rule = rule(&["duplicate"]);

    fn finding(anomalies: &[&str]) -> Finding {
        let verdict = if anomalies.is_empty() { Verdict::Valid } else { Verdict::Invalid };
        let anomaly = |name: &&str| Anomaly::new(*name, "", Vec::new());
        Finding { anomalies: anomalies.iter().map(anomaly).collect(), ..Finding::new("reads", verdict, "") }
    }

    fn is_held(finding: &Finding) -> bool {
        matches!(FRESH.outcome(finding), RuleOutcome::Held { .. })
    }

    #[test]
    fn a_rule_is_held_only_if_it_had_a_chance_to_fail() {
        assert!(is_held(&finding(&[]).tested(&FRESH, 1)));
        assert!(!is_held(&finding(&[]).tested(&FRESH, 0)));
        assert!(!is_held(&finding(&[]).tested(&KEPT, 1)));
    }

    #[test]
    fn an_excuse_leaves_a_rule_held_only_if_its_cases_are_allowed() {
        let plain = CheckerRules::new("reads", &[FRESH]);
        let excused = |rules: &CheckerRules, ground, examples: &[&str]| {
            let mut excuse = Excuse::new(ground);
            for example in examples {
                excuse.note(|| (*example).to_owned());
            }
            finding(&[]).tested(&FRESH, 9).excusing(rules, &FRESH, &excuse)
        };
        let text = "first (2 such cases in all). Why";
        let allowed = excused(&plain, Ground::Allowed("Why"), &["first", "second"]);
        assert!(is_held(&allowed));
        assert_eq!(allowed.remarks[&Remark::Note], [text]);
        for (rules, verdict) in [(plain, Verdict::Valid), (plain.with_main(&[FRESH]), Verdict::Unknown)] {
            let undecidable = excused(&rules, Ground::Undecidable("Why"), &["first", "second"]);
            assert_eq!(undecidable.verdict, verdict);
            assert_eq!(FRESH.outcome(&undecidable), RuleOutcome::NotTested { reason: text.to_owned() });
            assert_eq!(excused(&rules, Ground::Undecidable("Why"), &[]), finding(&[]).tested(&FRESH, 9));
        }
    }

    #[test]
    fn a_rule_is_held_beside_violations_only_if_it_is_independent_of_all() {
        let beside = |anomalies| finding(anomalies).tested(&FRESH, 1);
        assert!(!is_held(&beside(&["lost"])));
        assert!(is_held(&beside(&["lost"]).independent(&FRESH, &[KEPT])));
        assert!(!is_held(&beside(&["lost", "duplicate"]).independent(&FRESH, &[KEPT])));
        assert!(is_held(&beside(&["lost", "duplicate"]).independent(&FRESH, &[KEPT, ONCE])));
        let unlisted = beside(&["lost"]).with_counts([("lost", 1), ("duplicate", 1)]);
        assert!(!is_held(&unlisted.independent(&FRESH, &[KEPT])));
    }
}
