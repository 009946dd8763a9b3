//! Tells the violations of a search apart by their likely cause, and chooses the failing runs to keep.
//!
//! A fatal log line is a cause of its own. The other runs with an anomaly are explained by as few impacts of faults as
//! possible (a greedy set cover), because most faults of a failing run have nothing to do with its bug.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::sorting::sort_by_key;
use ordeal_core::{DiskModel, Effect, Impact, Symptom};
use serde::{Deserialize, Serialize};

use crate::Example;
use ordeal_campaign::KEPT_RUNS;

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
    /// The impacts of the faults before the violation. It is `None` with a fatal line, or if they are not known.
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
    pub smallest: Example,
    /// The directories of those that are kept.
    pub kept: Vec<String>,
}

impl Variant {
    /// A name that no other variant has. Without a line and without impacts, it is that of the anomaly.
    pub fn name(&self) -> String {
        let Symptom { anomaly, fatal_line } = &self.symptom;
        match (fatal_line, &self.impacts) {
            (Some(line), _) => format!("{anomaly}: {line}"),
            (None, Some(impacts)) if !impacts.is_empty() => {
                format!("{anomaly} after {}", serde_json::json!(impacts))
            }
            (None, _) => anomaly.clone(),
        }
    }

    fn has(&self, impact: Impact) -> bool {
        self.impacts.as_ref().is_some_and(|impacts| impacts.contains(&impact))
    }

    fn shared_impacts(&self, other: &Variant) -> usize {
        self.impacts.iter().flatten().filter(|impact| other.has(**impact)).count()
    }

    fn needs_no_fault(&self) -> bool {
        self.impacts.as_ref().is_some_and(BTreeSet::is_empty)
    }

    /// The impacts that each of its runs had before the violation.
    pub fn certain_impacts(&self) -> BTreeSet<Impact> {
        self.common_impacts.as_ref().or(self.impacts.as_ref()).cloned().unwrap_or_default()
    }

    /// Counts the runs of another variant with this one.
    fn absorb(&mut self, other: Variant) {
        let common = &self.certain_impacts() & &other.certain_impacts();
        let are_fewer = self.impacts.as_ref().is_some_and(|own| *own != common);
        self.common_impacts = are_fewer.then_some(common);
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
#[serde(default)]
pub struct Variants {
    /// In the order in which they were found.
    #[serde(rename = "variants")]
    pub all: Vec<Variant>,
    #[serde(rename = "failures")]
    together: Vec<AnomaliesOfRuns>,
}

/// The anomalies that some runs had together.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct AnomaliesOfRuns {
    anomalies: BTreeSet<String>,
    runs: u32,
}

impl Variants {
    /// Adds the variants of one run. Returns the anomalies that are new, or point to a new cause.
    pub fn add_run(&mut self, variants: Vec<Variant>) -> BTreeSet<String> {
        let anomalies = BTreeSet::from_iter(variants.iter().map(|it| it.symptom.anomaly.clone()));
        let mut news = BTreeSet::from_iter(anomalies.iter().filter(|name| !self.has(name)).cloned());
        for variant in variants {
            let anomaly = variant.symptom.anomaly.clone();
            // Beside a fatal line, an anomaly without one is probably a consequence of that failure.
            let is_side_effect = variant.runs_with_line > 0 && variant.symptom.fatal_line.is_none();
            if self.add(variant) && !is_side_effect {
                news.insert(anomaly);
            }
        }
        if !anomalies.is_empty() {
            self.add_together(AnomaliesOfRuns { anomalies, runs: 1 });
        }
        news
    }

    fn add_together(&mut self, new: AnomaliesOfRuns) {
        match self.together.iter_mut().find(|known| known.anomalies == new.anomalies) {
            Some(known) => known.runs = known.runs.saturating_add(new.runs),
            None => self.together.push(new),
        }
    }

    /// Whether a run had this anomaly.
    pub fn has(&self, anomaly: &str) -> bool {
        self.all.iter().any(|variant| variant.symptom.anomaly == anomaly)
    }

    /// Returns whether the variant points to a new cause.
    fn add(&mut self, mut new: Variant) -> bool {
        if self.has_no_room_for_line(&new.symptom) {
            new.symptom.fatal_line = None;
        }
        if new.symptom.fatal_line.is_some() {
            new.impacts = None;
        }
        let mut alike: Vec<&mut Variant> =
            self.all.iter_mut().filter(|known| known.symptom == new.symptom).collect();
        let Some(place) = place_to_absorb(&alike, &new) else {
            let is_new_cause = !alike.iter().any(|known| may_share_cause(known, &new));
            self.all.push(new);
            return is_new_cause;
        };
        let keeps_enough = alike.iter().map(|known| known.kept.len()).sum::<usize>() >= KEPT_RUNS;
        let is_smallest = alike.iter().all(|known| new.smallest.size() < known.smallest.size());
        if keeps_enough && !is_smallest {
            new.kept.clear();
        }
        alike[place].absorb(new);
        false
    }

    /// Whether the symptom is new, and its anomaly has [`LINES_MAX`] fatal lines already.
    fn has_no_room_for_line(&self, symptom: &Symptom) -> bool {
        let mut known = self.all.iter().map(|variant| &variant.symptom);
        let lines =
            known.clone().filter(|known| known.anomaly == symptom.anomaly && known.fatal_line.is_some());
        lines.count() >= LINES_MAX && known.all(|known| known != symptom)
    }

    /// Adds those of another search.
    pub fn merge(&mut self, other: Variants) {
        other.together.into_iter().for_each(|new| self.add_together(new));
        for new in other.all {
            match self
                .all
                .iter_mut()
                .find(|known| known.symptom == new.symptom && known.impacts == new.impacts)
            {
                Some(known) => known.absorb(new),
                None => self.all.push(new),
            }
        }
    }

    /// Whether this run is kept.
    pub fn keeps(&self, run: &str) -> bool {
        self.all.iter().flat_map(|variant| &variant.kept).any(|kept| kept == run)
    }

    /// The causes, in the order in which they were found.
    pub fn causes(&self) -> Vec<Cause<'_>> {
        let mut causes = Vec::new();
        for names in self.groups() {
            for mut variants in self.split_by_cause(&names) {
                sort_by_key(&mut variants, |variant| variant.smallest.size());
                let others =
                    names.iter().copied().filter(|name| *name != variants[0].symptom.anomaly).collect();
                causes.push(Cause { variants, others });
            }
        }
        sort_by_key(&mut causes, Cause::first_s);
        causes
    }

    /// The anomalies in groups that probably have one cause each, the most frequent of a group first. An anomaly joins a
    /// group if at least half of its runs also have one of the group's.
    fn groups(&self) -> Vec<Vec<&str>> {
        let mut by_frequency = Vec::from_iter(&self.all);
        sort_by_key(&mut by_frequency, |variant| {
            let anomaly = &*variant.symptom.anomaly;
            (Reverse(self.runs_with(anomaly, &[anomaly])), variant.first_s, anomaly)
        });
        let mut groups: Vec<Vec<&str>> = Vec::new();
        for anomaly in by_frequency.into_iter().map(|variant| &*variant.symptom.anomaly) {
            if groups.iter().any(|group| group.contains(&anomaly)) {
                continue;
            }
            let runs = self.runs_with(anomaly, &[anomaly]).max(1);
            match groups.iter_mut().find(|group| 2 * self.runs_with(anomaly, group) >= runs) {
                Some(group) => group.push(anomaly),
                None => groups.push(vec![anomaly]),
            }
        }
        groups
    }

    /// The number of runs with this anomaly and one of these.
    fn runs_with(&self, anomaly: &str, one_of: &[&str]) -> u64 {
        let with_it = self.together.iter().filter(|it| it.anomalies.contains(anomaly));
        let with_both = with_it.filter(|it| one_of.iter().any(|other| it.anomalies.contains(*other)));
        with_both.map(|it| u64::from(it.runs)).sum()
    }

    /// Splits the variants of anomalies that occur together, of which the most frequent comes first.
    fn split_by_cause(&self, anomalies: &[&str]) -> Vec<Vec<&Variant>> {
        let mut by_line: BTreeMap<&str, Vec<&Variant>> = BTreeMap::new();
        let mut without_line = Vec::new();
        for variant in self.all.iter().filter(|variant| anomalies.contains(&variant.symptom.anomaly.as_str()))
        {
            match &variant.symptom.fatal_line {
                Some(line) => by_line.entry(line).or_default().push(variant),
                None => without_line.push(variant),
            }
        }
        if !by_line.is_empty() {
            // A fatal line explains the other anomalies of its run.
            without_line.retain(|variant| variant.runs > variant.runs_with_line);
        }
        let mut parts: Vec<Vec<&Variant>> = by_line.into_values().collect();
        // The first anomaly that is left stands for the others.
        let is_left = |anomaly: &str| without_line.iter().any(|variant| variant.symptom.anomaly == anomaly);
        if let Some(&anomaly) = anomalies.iter().find(|anomaly| is_left(anomaly)) {
            without_line.retain(|variant| variant.symptom.anomaly == anomaly);
            parts.extend(split_by_impact(without_line));
        }
        parts
    }
}

/// Which of the variants with its symptom a new one is counted with, if any. That is the one with the same impacts or,
/// once there are too many, the one that shares most impacts with it.
fn place_to_absorb(alike: &[&mut Variant], new: &Variant) -> Option<usize> {
    if let Some(same) = alike.iter().position(|known| known.impacts == new.impacts) {
        return Some(same);
    }
    if alike.len() < VARIANTS_MAX {
        return None;
    }
    let shared = |place: &usize| alike[*place].shared_impacts(new);
    (0..alike.len()).filter(|place| shared(place) > 0).max_by_key(shared)
}

/// Whether one bug could explain two variants with the same symptom.
fn may_share_cause(a: &Variant, b: &Variant) -> bool {
    a.shared_impacts(b) > 0 || a.needs_no_fault() || b.needs_no_fault()
}

/// Splits the variants of one anomaly into few parts, in each of which all have one impact.
fn split_by_impact(mut left: Vec<&Variant>) -> Vec<Vec<&Variant>> {
    if left.iter().any(|variant| variant.needs_no_fault()) {
        return vec![left];
    }
    // If stopping a node is enough, it also explains the disk faults that stop one.
    let stop = Impact::Other(Effect::Stopped);
    let has_disk_impact =
        |variant: &Variant| variant.impacts.iter().flatten().any(|impact| impact.is_of_disk());
    let is_stop_enough = left.iter().any(|variant| variant.has(stop) && !has_disk_impact(variant));
    let explains = |impact: Impact, variant: &Variant| {
        let is_stopped_by_disk_fault =
            variant.has(Impact::UnsyncedLost) || variant.has(Impact::Other(Effect::DataDamaged));
        let is_implied = impact == stop && is_stop_enough && is_stopped_by_disk_fault;
        variant.impacts.is_none() || variant.has(impact) || is_implied
    };
    let mut parts = Vec::new();
    while !left.is_empty() {
        let impacts = left.iter().flat_map(|variant| variant.impacts.iter().flatten().copied());
        let explained_runs = |impact| runs(left.iter().copied().filter(|variant| explains(impact, variant)));
        let Some(best) = impacts.min_by_key(|impact| (Reverse(explained_runs(*impact)), *impact)) else {
            // The impacts of the rest are unknown.
            parts.push(left);
            break;
        };
        parts.push(left.extract_if(.., |variant| explains(best, variant)).collect());
    }
    parts
}

#[cfg(test)]
mod tests;
