//! Groups failing cases by their symptoms, and chooses the ones to keep.

use std::path::{Path, PathBuf};

use ordeal_campaign::KEPT_RUNS;
use ordeal_core::Symptom;
use ordeal_report::{Section, count};

use super::kept::broken_rule;
use super::report::{Finding, Signature, link};
use crate::pool::backend::Failure;
use crate::quote::argument;

/// In the order in which they were found.
#[derive(Default)]
pub struct Groups(Vec<Group>);

struct Group {
    /// That of the first case, with the impacts that all have in common.
    failure: Failure,
    cases: u64,
    examples: Vec<PathBuf>,
}

impl Groups {
    pub fn has(&self, symptom: &Symptom) -> bool {
        self.0.iter().any(|group| group.failure.symptom == *symptom)
    }

    /// Adds a case, whose directory is `place`. Returns whether it is an example, and must be kept.
    pub fn add(&mut self, failures: &[Failure], place: &Path) -> bool {
        let mut is_example = false;
        for failure in failures {
            if !self.has(&failure.symptom) {
                self.0.push(Group { failure: failure.clone(), cases: 0, examples: Vec::new() });
            }
            for group in self.0.iter_mut().filter(|group| group.failure.symptom == failure.symptom) {
                group.cases += 1;
                group.failure.impacts = &group.failure.impacts & &failure.impacts;
                if group.examples.len() < KEPT_RUNS {
                    group.examples.push(place.to_owned());
                    is_example = true;
                }
            }
        }
        is_example
    }

    /// `unit`: what a case is called. `dir`: where their places start.
    pub fn findings(&self, unit: &str, dir: &Path) -> Vec<Finding> {
        let finding = |Group { failure, cases, examples }: &Group| {
            let Failure { symptom, impacts, message, .. } = failure.clone();
            let paths = Vec::from_iter(examples.iter().map(|example| argument(dir.join(example))));
            let section = Section {
                title: format!(
                    "`{}` in {}, such as {}",
                    symptom.anomaly,
                    count(*cases, unit),
                    paths.join(" ")
                ),
                facts: symptom.fatal_line.iter().map(|line| format!("fatal line: {line}")).collect(),
                detail: message,
                link: examples.first().and_then(|example| link(dir, example)),
                ..Section::default()
            };
            let rule = examples.first().and_then(|example| broken_rule(&dir.join(example), &symptom));
            Finding { section, signatures: vec![Signature { symptom, impacts }], rule, cases: *cases }
        };
        self.0.iter().map(finding).collect()
    }
}
