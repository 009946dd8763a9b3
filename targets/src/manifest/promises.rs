//! What a manifest promises about its system: `[promise]`, `without`, `answers` and `disk`.

use std::collections::BTreeMap;

use ordeal_core::{DiskModel, Plan, Promise, Settings, TargetError, Workload};
use ordeal_workloads::Entry;
use serde_json::Value;

use super::Manifest;
use super::tables::Answers;
use crate::names::{known, listed};

/// The disk that a manifest names.
pub fn disk_of(manifest: &Manifest) -> Option<DiskModel> {
    manifest.disk
}

/// The default of one of a manifest's options.
pub fn option_default<'a>(manifest: &'a Manifest, name: &str) -> Option<&'a str> {
    manifest.options.get(name).map(|option| option.default.as_str())
}

impl Manifest {
    /// The promises that concern this workload, for its plan.
    pub fn promised_for(&self, workload: &dyn Workload) -> BTreeMap<String, String> {
        let mut promised = self.promised();
        let mut without = workload.functions();
        without.retain(|f| self.without.iter().any(|name| name == f));
        if !without.is_empty() {
            promised.insert("without".to_owned(), without.join(","));
        }
        if self.answers == Answers::Primary {
            promised.insert(Plan::ANSWERS.to_owned(), "primary".to_owned());
        }
        // Several workloads have `reads`, each with values of its own.
        promised.retain(|name, value| {
            let is_own = |promise: &Promise| {
                promise.name == name && (name != "reads" || (promise.check)(value).is_ok())
            };
            Settings::PROMISED.contains(&name.as_str()) || workload.promises().iter().any(is_own)
        });
        promised
    }

    /// The time that its key `failover` promises.
    pub fn failover_ms(&self) -> Option<u64> {
        self.failover.map(|time| time.0)
    }

    /// The table `[promise]`, as text.
    pub fn promised(&self) -> BTreeMap<String, String> {
        let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        self.promise.iter().map(|(name, value)| (name.clone(), text(value))).collect()
    }

    /// Checks that one of the workloads has each promise that is made here.
    pub(super) fn check_promise(&self, served: &[&'static Entry]) -> Result<(), TargetError> {
        let workloads: Vec<Box<dyn Workload>> = served.iter().map(|entry| (entry.build)()).collect();
        let promises: Vec<_> = workloads.iter().flat_map(|workload| workload.promises()).collect();
        for (name, value) in self.promised() {
            if Settings::PROMISED.contains(&name.as_str()) {
                let checked = Settings::default().set(&name, &value);
                checked.map_err(|e| self.refuse(&format!("[promise] {name}: {}", e.expected)))?;
                continue;
            }
            let mut named = promises.iter().filter(|promise| promise.name == name);
            let Some(promise) = named.clone().find(|it| (it.check)(&value).is_ok()).or(named.next()) else {
                let known = listed(promises.iter().map(|promise| promise.name).chain(Settings::PROMISED));
                return Err(
                    self.refuse(&format!("its workloads have no promise `{name}`; they have {known}"))
                );
            };
            (promise.check)(&value).map_err(|why| self.refuse(&format!("[promise] {name}: {why}")))?;
        }
        let functions = served.iter().flat_map(|entry| entry.calls).map(|call| call.f);
        if functions.clone().next().is_none() && (self.answers != Answers::All || !self.without.is_empty()) {
            return Err(self.refuse("`without` and `answers` need a standard object as the workload"));
        }
        match self.without.iter().find(|name| !functions.clone().any(|f| f == *name)) {
            Some(name) => {
                let known = known(name, functions);
                Err(self.refuse(&format!("`without`: the system has no operation `{name}`{known}")))
            }
            None => Ok(()),
        }
    }
}
