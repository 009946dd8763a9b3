//! Tells the violations of a search apart by their likely cause, and chooses the failing runs to keep.
//!
//! A fatal log line is a cause of its own. The other runs with an anomaly are explained by as few impacts of faults as
//! possible (a greedy set cover), because most faults of a failing run have nothing to do with its bug.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use ordeal_core::Effect;
use ordeal_core::internal::DiskModel;
use ordeal_core::sorting::sort_by_key;
use serde::{Deserialize, Serialize};

use crate::symptom::{Impact, KEPT_RUNS, Symptom};
use crate::{Example, Failures, Violations};

/// The most fatal lines of one anomaly that are told apart.
const LINES_MAX: usize = 10;
/// The most sets of impacts of one anomaly that are told apart, without those that show a new cause.
const VARIANTS_MAX: usize = 8;

/// The failing runs with one symptom and, unless that has a fatal line, the same impacts.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Variant {
    /// How they fail.
    #[serde(flatten)]
    pub symptom: Symptom,
    /// Those of the faults before the violation; `None` with a fatal line, and for runs of earlier versions.
    pub impacts: Option<BTreeSet<Impact>>,
    /// The impacts that all of them had, if that is fewer, because runs with similar ones were counted with them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub common_impacts: Option<BTreeSet<Impact>>,
    /// The kinds of fault that all of them had.
    pub faults: BTreeSet<String>,
    /// The disk that loses least among theirs; `None` if one of them had no crash on a disk.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk: Option<DiskModel>,
    /// How many they are.
    pub runs: u32,
    /// How many of them also had a fatal line, which may explain this symptom.
    pub runs_with_line: u32,
    /// When the first was found, in seconds from the start of the search.
    pub first_s: u64,
    /// The smallest of those that are kept.
    #[serde(with = "StoredExample")]
    pub smallest: Example,
    /// The directories of those that are kept.
    pub kept: Vec<String>,
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "Example")]
struct StoredExample {
    run: String,
    headline: String,
    faults: u64,
    load_ms: u64,
}

impl Variant {
    /// A name that no other variant has. Without a line and without impacts, it is that of the anomaly.
    pub fn name(&self) -> String {
        let Symptom { anomaly, fatal_line } = &self.symptom;
        match (fatal_line, self.impacts.as_ref().filter(|impacts| !impacts.is_empty())) {
            (Some(line), _) => format!("{anomaly}: {line}"),
            (None, Some(impacts)) => format!("{anomaly} after {}", serde_json::json!(impacts)),
            (None, None) => anomaly.clone(),
        }
    }

    fn has(&self, impact: Impact) -> bool {
        self.impacts.iter().flatten().any(|own| *own == impact)
    }

    fn needs_no_fault(&self) -> bool {
        self.impacts.as_ref().is_some_and(BTreeSet::is_empty)
    }

    /// The impacts that each of its runs had before the violation.
    pub fn certain_impacts(&self) -> BTreeSet<Impact> {
        self.common_impacts.as_ref().or(self.impacts.as_ref()).cloned().unwrap_or_default()
    }

    fn absorb(&mut self, other: Variant) {
        let common = &self.certain_impacts() & &other.certain_impacts();
        self.common_impacts =
            Some(common).filter(|common| self.impacts.as_ref().is_some_and(|own| own != common));
        self.runs = self.runs.saturating_add(other.runs);
        self.runs_with_line = self.runs_with_line.saturating_add(other.runs_with_line);
        self.first_s = self.first_s.min(other.first_s);
        self.faults = &self.faults & &other.faults;
        self.disk = self.disk.min(other.disk);
        if !other.kept.is_empty() && other.smallest.size() < self.smallest.size() {
            self.smallest = other.smallest;
        }
        self.kept.extend(other.kept);
    }
}

/// The variants that probably have one cause.
#[derive(Debug)]
pub struct Cause<'a> {
    /// The one with the smallest run comes first.
    pub variants: Vec<&'a Variant>,
    /// The other anomalies that occur together with it.
    pub others: Vec<&'a str>,
}

impl Cause<'_> {
    /// The number of its runs.
    pub fn runs(&self) -> u64 {
        runs(self.variants.iter().copied())
    }

    /// When it was first found.
    pub fn first_s(&self) -> u64 {
        self.variants.iter().map(|variant| variant.first_s).min().unwrap_or(0)
    }

    /// The disk that loses least among those of its runs, if all had a crash on one.
    pub fn disk(&self) -> Option<DiskModel> {
        self.variants.iter().map(|variant| variant.disk).min().flatten()
    }

    /// The impacts that all its runs had.
    pub fn impacts(&self) -> BTreeSet<Impact> {
        let each = self.variants.iter().map(|variant| variant.certain_impacts());
        each.reduce(|common, impacts| &common & &impacts).unwrap_or_default()
    }

    /// The kinds of fault that all its runs had.
    pub fn faults(&self) -> BTreeSet<String> {
        let each = self.variants.iter().map(|variant| variant.faults.clone());
        each.reduce(|common, faults| &common & &faults).unwrap_or_default()
    }
}

fn runs<'a>(variants: impl Iterator<Item = &'a Variant>) -> u64 {
    variants.map(|variant| u64::from(variant.runs)).sum()
}

/// All failing runs of a search. A run that is kept once stays.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Variants(pub Vec<Variant>);

impl Variants {
    /// Adds a variant of one run. Returns whether it points to a new cause.
    pub fn add(&mut self, mut new: Variant) -> bool {
        let of_anomaly = self.0.iter().filter(|known| known.symptom.anomaly == new.symptom.anomaly);
        let lines = of_anomaly.filter(|known| known.symptom.fatal_line.is_some()).count();
        if lines >= LINES_MAX && self.0.iter().all(|known| known.symptom != new.symptom) {
            new.symptom.fatal_line = None;
        }
        new.impacts = new.impacts.filter(|_| new.symptom.fatal_line.is_none());
        let mut alike: Vec<&mut Variant> = self.0.iter_mut().filter(|it| it.symptom == new.symptom).collect();
        let shared = |known: &Variant| new.impacts.iter().flatten().filter(|it| known.has(**it)).count();
        let same = alike.iter().position(|known| known.impacts == new.impacts);
        let nearest =
            (0..alike.len()).filter(|at| shared(alike[*at]) > 0).max_by_key(|at| shared(alike[*at]));
        let is_explained = same.or(nearest).is_some() || alike.iter().any(|known| known.needs_no_fault());
        let Some(at) = same.or(nearest.filter(|_| alike.len() >= VARIANTS_MAX)) else {
            let is_new = alike.is_empty() || !(is_explained || new.needs_no_fault());
            self.0.push(new);
            return is_new;
        };
        let is_early = alike.iter().map(|known| known.kept.len()).sum::<usize>() < KEPT_RUNS;
        if !is_early && alike.iter().any(|known| known.smallest.size() <= new.smallest.size()) {
            new.kept.clear();
        }
        alike[at].absorb(new);
        false
    }

    /// Adds those of another search.
    pub fn merge(&mut self, other: Variants) {
        for new in other.0 {
            match self.0.iter_mut().find(|it| (&it.symptom, &it.impacts) == (&new.symptom, &new.impacts)) {
                Some(known) => known.absorb(new),
                None => self.0.push(new),
            }
        }
    }

    /// Adds the violations of an earlier version, which knew only their names.
    pub fn complete(&mut self, violations: &Violations, failures: &Failures) {
        for violation in &violations.found {
            if self.0.iter().all(|known| known.symptom.anomaly != violation.anomaly) {
                self.0.push(Variant {
                    symptom: Symptom { anomaly: violation.anomaly.clone(), fatal_line: None },
                    impacts: None,
                    common_impacts: None,
                    faults: failures.common_faults(&violation.anomaly).unwrap_or_default(),
                    disk: None,
                    runs: violation.runs,
                    runs_with_line: 0,
                    first_s: violation.first_s,
                    smallest: violation.smallest.clone(),
                    kept: vec![violation.smallest.run.clone()],
                });
            }
        }
    }

    /// Whether this run is kept.
    pub fn keeps(&self, run: &str) -> bool {
        self.0.iter().flat_map(|variant| &variant.kept).any(|kept| kept == run)
    }

    /// The causes, in the order in which they were found.
    pub fn causes<'a>(&'a self, violations: &'a Violations, failures: &Failures) -> Vec<Cause<'a>> {
        let mut causes = Vec::new();
        for group in failures.group(violations) {
            let names: Vec<&str> = group.iter().map(|violation| &*violation.anomaly).collect();
            let of_group = self.0.iter().filter(|variant| names.contains(&&*variant.symptom.anomaly));
            let (lined, plain): (Vec<_>, Vec<_>) = of_group.partition(|it| it.symptom.fatal_line.is_some());
            let lines: BTreeSet<_> = lined.iter().map(|variant| &variant.symptom.fatal_line).collect();
            let with_line = |line| lined.iter().copied().filter(|it| it.symptom.fatal_line == line).collect();
            let mut parts: Vec<Vec<&Variant>> = lines.into_iter().cloned().map(with_line).collect();
            let unexplained = |name: &&str| -> Vec<&Variant> {
                let of_name = plain.iter().copied().filter(|variant| variant.symptom.anomaly == *name);
                of_name.filter(|variant| lined.is_empty() || variant.runs > variant.runs_with_line).collect()
            };
            parts
                .extend(names.iter().map(unexplained).find(|it| !it.is_empty()).map_or_else(Vec::new, cover));
            for mut variants in parts {
                sort_by_key(&mut variants, |variant| variant.smallest.size());
                let others =
                    names.iter().copied().filter(|name| *name != variants[0].symptom.anomaly).collect();
                causes.push(Cause { variants, others });
            }
        }
        sort_by_key(&mut causes, Cause::first_s);
        causes
    }
}

/// Splits the variants of one anomaly into few parts, in each of which all have one impact.
fn cover(mut left: Vec<&Variant>) -> Vec<Vec<&Variant>> {
    if left.iter().any(|variant| variant.needs_no_fault()) {
        return vec![left];
    }
    // If stopping a node is enough, it also explains the disk faults that stop one.
    let stop = Impact::Other(Effect::Stopped);
    let is_stop_enough =
        left.iter().any(|it| it.has(stop) && !it.impacts.iter().flatten().any(|impact| impact.is_of_disk()));
    let explains = |impact: Impact, variant: &Variant| {
        let is_stopped = variant.has(Impact::UnsyncedLost) || variant.has(Impact::Other(Effect::DataDamaged));
        variant.impacts.is_none() || variant.has(impact) || (impact == stop && is_stop_enough && is_stopped)
    };
    let mut parts = Vec::new();
    while !left.is_empty() {
        let impacts = left.iter().flat_map(|variant| variant.impacts.iter().flatten().copied());
        let explained = |impact: Impact| runs(left.iter().copied().filter(|it| explains(impact, it)));
        let best = impacts.min_by_key(|impact| (Reverse(explained(*impact)), *impact));
        parts.push(left.extract_if(.., |it| best.is_none_or(|impact| explains(impact, it))).collect());
    }
    parts
}

#[cfg(test)]
mod tests;
