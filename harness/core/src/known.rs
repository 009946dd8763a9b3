//! Causes of violations that the user has named as known, so that a test fails only for others.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::Effect;
use crate::fatal_line::general_line;
use crate::symptom::{Impact, Symptom};

/// `ANOMALY`, `ANOMALY after IMPACT` or `ANOMALY: FATAL LINE`. A pair of requests, `A with B`, may stand for the line or
/// for the whole.
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema), schemars(inline))]
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct KnownCause {
    anomaly: String,
    /// One that its runs must have had before the violation.
    impact: Option<Impact>,
    /// A text that their fatal line must contain.
    line: Option<String>,
}

/// Why a text names no cause.
#[derive(Debug, PartialEq, Eq)]
pub enum KnownCauseError {
    /// It has another form.
    Form,
    /// It has this word after `after`.
    Impact(String),
}

fn name(impact: Impact) -> String {
    json!(impact).as_str().unwrap_or_default().to_owned()
}

/// Whether a line says more than numbers and paths do, which differ between runs.
fn has_words(line: &str) -> bool {
    general_line(line).contains(char::is_alphabetic)
}

/// The line without what a report would escape, and with single spaces. Lines are printed and compared in this form.
fn printable(line: &str) -> String {
    let is_visible = |c: char| c.is_ascii_graphic() || c.escape_debug().len() == 1;
    let words = line.split(|c: char| c.is_whitespace() || !is_visible(c)).filter(|word| !word.is_empty());
    // GitHub Actions takes `##[` for a command.
    Vec::from_iter(words).join(" ").replace("##[", "## [")
}

/// The same for the name of an anomaly, which a user's check may choose. It must not look like the other parts of a cause.
fn nameable(anomaly: &str) -> String {
    printable(&anomaly.replace(':', " ")).replace(" after", "-after")
}

/// The names in `A with B`, sorted and without their quotes.
fn pair_in(text: &str) -> Option<[&str; 2]> {
    let (first, second) = text.split_once(" with ")?;
    let mut names = [first, second].map(|name| name.trim_matches([' ', '`']));
    names.sort_unstable();
    names.iter().all(|name| !name.contains(' ')).then_some(names)
}

impl fmt::Display for KnownCauseError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            KnownCauseError::Form => {
                out.write_str("expected ANOMALY, 'ANOMALY after EFFECT' or 'ANOMALY: FATAL LINE'")?;
            }
            KnownCauseError::Impact(word) => {
                let names: Vec<String> = Impact::all().map(name).collect();
                write!(out, "there is no effect `{word}`; there are {}", names.join(", "))?;
            }
        }
        out.write_str(". A verdict has the text for each violation")
    }
}

impl std::error::Error for KnownCauseError {}

impl KnownCause {
    /// The runs with this symptom: those with its fatal line if it has one, and else those that had this impact.
    /// Its text can be printed and parsed again unchanged.
    pub fn after(Symptom { anomaly, fatal_line }: Symptom, impact: Option<Impact>) -> Self {
        let anomaly = nameable(&anomaly);
        match fatal_line.as_deref().map(printable).filter(|line| has_words(line)) {
            Some(line) => KnownCause { anomaly, impact: None, line: Some(line) },
            None => KnownCause { anomaly, impact, line: None },
        }
    }

    /// Whether it covers runs with this symptom, all of which had these impacts.
    pub fn covers(&self, symptom: &Symptom, impacts: &BTreeSet<Impact>) -> bool {
        let has_anomaly = nameable(&self.anomaly) == nameable(&symptom.anomaly);
        if self.pair().is_some() && self.pair() == symptom.fatal_line.as_deref().and_then(pair_in) {
            return has_anomaly || self.line.is_none();
        }
        has_anomaly && self.matches_line(symptom) && self.matches_impact(impacts)
    }

    /// Whether it covers runs with this symptom after the right faults.
    pub fn may_cover(&self, symptom: &Symptom) -> bool {
        self.covers(symptom, &Impact::all().collect())
    }

    /// The anomaly that it names; `None` if it is only a pair of requests.
    pub fn anomaly(&self) -> Option<&str> {
        if self.line.is_none() && self.pair().is_some() { None } else { Some(&self.anomaly) }
    }

    /// The names of its two requests, if it has that form.
    pub fn pair(&self) -> Option<[&str; 2]> {
        pair_in(self.line.as_ref().unwrap_or(&self.anomaly))
    }

    /// Whether it has a text after its anomaly.
    pub fn has_line(&self) -> bool {
        self.line.is_some()
    }

    fn matches_line(&self, symptom: &Symptom) -> bool {
        match (&self.line, &symptom.fatal_line) {
            (None, _) => true,
            (Some(_), None) => false,
            (Some(wanted), Some(line)) => {
                let line = printable(line);
                let wanted = printable(wanted);
                line.contains(&wanted) || line.contains(&general_line(&wanted))
            }
        }
    }

    fn matches_impact(&self, impacts: &BTreeSet<Impact>) -> bool {
        let Some(wanted) = self.impact else { return true };
        // A power loss also stops the node.
        let is_implied = wanted == Impact::Other(Effect::Stopped) && impacts.contains(&Impact::UnsyncedLost);
        impacts.contains(&wanted) || is_implied
    }
}

impl FromStr for KnownCause {
    type Err = KnownCauseError;

    fn from_str(text: &str) -> Result<Self, KnownCauseError> {
        let (head, line) = split_off(text, ": ");
        let (anomaly, impact) = split_off(head, " after ");
        let anomaly = anomaly.trim();
        let is_cut_short = anomaly.is_empty() || anomaly.ends_with(':') || anomaly.ends_with(" after");
        let has_line_and_impact = line.is_some() && impact.is_some();
        // Such a line would match nearly any other.
        let has_line_without_words = line.is_some_and(|line| !has_words(line));
        if is_cut_short || has_line_and_impact || has_line_without_words {
            return Err(KnownCauseError::Form);
        }
        Ok(KnownCause {
            anomaly: anomaly.to_owned(),
            impact: impact.map(parse_impact).transpose()?,
            line: line.map(str::to_owned),
        })
    }
}

/// The text before the separator, and the trimmed text after it if it occurs.
fn split_off<'a>(text: &'a str, separator: &str) -> (&'a str, Option<&'a str>) {
    match text.split_once(separator) {
        Some((before, after)) => (before, Some(after.trim())),
        None => (text, None),
    }
}

fn parse_impact(word: &str) -> Result<Impact, KnownCauseError> {
    Impact::all().find(|impact| name(*impact) == word).ok_or_else(|| KnownCauseError::Impact(word.to_owned()))
}

impl fmt::Display for KnownCause {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.line, self.impact) {
            (Some(line), _) => write!(out, "{}: {line}", self.anomaly),
            (None, Some(impact)) => write!(out, "{} after {}", self.anomaly, name(impact)),
            (None, None) => out.write_str(&self.anomaly),
        }
    }
}

impl TryFrom<String> for KnownCause {
    type Error = KnownCauseError;

    fn try_from(text: String) -> Result<Self, KnownCauseError> {
        text.parse()
    }
}

impl From<KnownCause> for String {
    fn from(cause: KnownCause) -> String {
        cause.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_known_cause_covers_only_its_anomaly_effect_and_line() {
        let covers = |text: &str, anomaly: &str, line: Option<&str>, impacts: &[Impact]| {
            let known: KnownCause = text.parse().unwrap();
            assert_eq!(known.to_string(), text);
            let symptom = Symptom { anomaly: anomaly.to_owned(), fatal_line: line.map(general_line) };
            known.covers(&symptom, &impacts.iter().copied().collect())
        };
        let stopped = Impact::Other(Effect::Stopped);
        let lost = Impact::UnsyncedLost;
        assert!(covers("lost-element", "lost-element", None, &[]));
        assert!(!covers("lost-element", "divergence", None, &[]));
        assert!(covers("divergence after unsynced-lost", "divergence", None, &[lost, stopped]));
        assert!(!covers("divergence after unsynced-lost", "divergence", None, &[stopped]));
        assert!(covers("divergence after stopped", "divergence", None, &[lost]));
        assert!(covers("crash: journal 7 is empty", "crash", Some("IndexError: journal 19 is empty"), &[]));
        assert!(!covers("crash: journal 7 is empty", "crash", Some("IndexError: list index"), &[]));
        assert!(!covers("crash: journal 7 is empty", "crash", None, &[]));
        for (text, is_covered) in [
            ("b with a", true),
            ("wrong-state: a with b", true),
            ("failed-request: a with b", false),
            ("a with a", false),
        ] {
            assert_eq!(covers(text, "wrong-state", Some("`a` with `b`"), &[]), is_covered, "{text}");
        }
    }

    #[test]
    fn a_text_that_could_hide_too_much_is_refused() {
        for text in ["", "crash:", "crash: ", "crash: 12", "crash after", "crash after stopped: line"] {
            assert_eq!(text.parse::<KnownCause>(), Err(KnownCauseError::Form), "{text}");
        }
        let error = "crash after kill".parse::<KnownCause>().unwrap_err().to_string();
        assert!(error.contains("no effect `kill`; there are") && error.contains("stopped"), "{error}");
    }
}
