//! `[[check]]`: the user's own checks.

use std::collections::BTreeSet;

use ordeal_core::{Check, CheckTime, Plan, TargetError};

use super::Manifest;
use super::tables::CheckConfig;
use crate::names::is_plain_name;

impl Manifest {
    /// Checks their keys.
    pub(super) fn check_checks(&self) -> Result<(), String> {
        let mut names = BTreeSet::from([Plan::LOAD]);
        for CheckConfig { name, command, when, within } in &self.check {
            if !is_plain_name(name) {
                return Err(format!(
                    "the name of a check must consist of letters, digits, `-`, `_` and `.`, not `{name}`"
                ));
            }
            if !names.insert(name) {
                return Err(format!(
                    "two checks cannot have the same name `{name}` (`load` is reserved for --load)"
                ));
            }
            if command.is_empty() {
                return Err(format!("the check `{name}` needs a command of at least one word"));
            }
            if within.is_some() && when.is_some_and(|when| when != CheckTime::Healed) {
                return Err(format!(
                    "the check `{name}`: `within` is the time after the healing, so remove its `when`"
                ));
            }
        }
        Ok(())
    }

    /// The user's own checks, for the plan.
    ///
    /// # Errors
    /// If a program is missing.
    pub fn checks(&self) -> Result<Vec<Check>, TargetError> {
        let check = |check: &CheckConfig| {
            let when = check.within.map(|_| CheckTime::Healed).or(check.when).unwrap_or_default();
            Ok(Check { name: check.name.clone(), command: self.in_folder(&check.command)?, when })
        };
        self.check.iter().map(check).collect()
    }

    /// The names of the checks that only have to hold eventually, each with its time in milliseconds.
    pub fn eventual_checks(&self) -> impl Iterator<Item = (&str, u64)> {
        self.check.iter().filter_map(|check| Some((&*check.name, check.within?.0)))
    }
}
