//! Makes a target of a manifest, with the options and the workloads of a run.

use std::collections::BTreeMap;

use ordeal_core::{Plan, Target, TargetError};
use ordeal_workloads::custom::Custom;
use ordeal_workloads::{Entry, requests};

use super::Manifest;
use super::described::ManifestTarget;
use super::tables::{OptionConfig, Process};
use crate::config::{BINARY, Config, VERSION};
use crate::names::{known, listed};

impl Manifest {
    /// Builds the target.
    ///
    /// # Errors
    /// If a workload cannot be served like this, a program or template is missing, or the configuration has a bug or an
    /// option that the manifest does not have.
    pub fn target(mut self, config: &Config) -> Result<Box<dyn Target>, TargetError> {
        if config.bug.is_some() {
            return Err(self.refuse("it has no planted bugs: only reference targets and `memory` have some"));
        }
        if config.joining > 0 && self.joining.is_none() {
            return Err(
                self.refuse("its manifest does not let nodes join at runtime; set `joining` if they can")
            );
        }
        self.accept_binary(&config.options).map_err(|why| self.refuse(why))?;
        let options = self.chosen(config)?;
        self.publish_secret_options(&options);
        let served = self.served()?;
        self.check_promise(&served)?;
        Ok(Box::new(ManifestTarget::new(self, config, options, served)?))
    }

    /// If these options set `binary` although the manifest has no such option, makes its program one.
    pub(super) fn accept_binary(&mut self, options: &BTreeMap<String, String>) -> Result<(), &'static str> {
        if !options.contains_key(BINARY) || self.options.contains_key(BINARY) {
            return Ok(());
        }
        if self.node_images().any(|image| !image.is_empty()) || !self.versions.is_empty() {
            return Err(
                "--binary cannot replace the program of an image or a version; use `-o image=` or `-o version=`",
            );
        }
        let of_roles = self.roles.values_mut().map(|role| {
            main_program(
                role.program.as_mut().and_then(Option::as_mut),
                role.process.as_deref_mut().unwrap_or_default(),
            )
        });
        let own = main_program(self.program.as_mut(), &mut self.process);
        let programs = Vec::from_iter([own].into_iter().chain(of_roles).flatten());
        let Some(default) = programs.first().map(|program| (**program).clone()) else { return Ok(()) };
        if programs.iter().any(|program| **program != default) {
            return Err(
                "its roles have different programs, so --binary cannot tell which to replace; add an option \
                        `binary`, and write `program = \"{binary}\"`",
            );
        }
        programs.into_iter().for_each(|program| *program = format!("{{{BINARY}}}"));
        self.options.insert(BINARY.to_owned(), OptionConfig::new("the program of the nodes", default));
        Ok(())
    }

    /// The workloads that it serves, the default first.
    fn served(&self) -> Result<Vec<&'static Entry>, TargetError> {
        let mut names = vec![&self.workload];
        names.extend(self.workloads.iter().filter(|name| **name != self.workload));
        // Such a system is only tested by the user's own command.
        names.retain(|name| *name != Plan::COMMAND);
        let own = self.operations.as_ref().map(|operations| Custom::new(operations).entry());
        let found = names.into_iter().map(|name| {
            let mut own = own.into_iter().chain([&requests::ENTRY]);
            ordeal_workloads::find(name).or(own.find(|own| own.name == name)).ok_or_else(|| {
                let all = ordeal_workloads::WORKLOADS.iter().map(|entry| entry.name);
                let meant = match ordeal_workloads::find_pattern(name) {
                    Some(pattern) => format!(", but the pattern of `{}`", pattern.workload),
                    None => ordeal_core::names::meant(name, all.clone()),
                };
                self.refuse(&format!(
                    "`{name}` is not a workload{meant}; there are: {}. For others, declare [operations]",
                    listed(all)
                ))
            })
        });
        found.collect()
    }

    /// All options with their values, and the settings of the version.
    fn chosen(&self, config: &Config) -> Result<BTreeMap<String, String>, TargetError> {
        let version = (!self.versions.is_empty()).then_some(VERSION);
        let is_known = |name: &str| {
            self.options.contains_key(name) || version == Some(name) || self.is_network_option(name)
        };
        if let Some(name) = config.options.keys().find(|name| !is_known(name)) {
            let known = known(name, self.options.keys().map(String::as_str).chain(version));
            return Err(self.refuse(&format!("its manifest has no option `{name}`{known}")));
        }
        let chosen = self.options.iter().map(|(name, option)| {
            let value = config.options.get(name).cloned().unwrap_or_else(|| Manifest::default_of(option));
            self.expect_found(name, option, &value)?;
            if !option.values.is_empty() && !option.values.contains(&value) {
                let values = option.values.join(", ");
                let about =
                    if option.about.is_empty() { String::new() } else { format!(" ({})", option.about) };
                return Err(
                    self.refuse(&format!("option `{name}`{about} must be one of {values}, not `{value}`"))
                );
            }
            Ok((name.clone(), value))
        });
        let chosen: BTreeMap<String, String> = chosen.collect::<Result<_, _>>()?;
        let of_version = self.version_values(config.option(VERSION))?;
        let of_network = config.options.clone().into_iter().filter(|(name, _)| self.is_network_option(name));
        Ok(chosen.into_iter().chain(of_version).chain(of_network).collect())
    }
}

fn main_program<'a>(program: Option<&'a mut String>, processes: &'a mut [Process]) -> Option<&'a mut String> {
    program.or_else(|| processes.first_mut()?.command.first_mut())
}
