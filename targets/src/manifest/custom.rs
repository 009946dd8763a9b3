//! The keys that describe a workload of the user's own: `[operations]`, `model`, `generator` and `operations-per-key`.

use ordeal_core::TargetError;
use ordeal_workloads::Program;
use ordeal_workloads::custom::{self, Custom};

use super::Manifest;
use crate::names::is_plain_name;

/// Whether more clients can come for a moment. A client program would need a process for each, and the user's generator
/// or model may not be made for so many.
pub fn allows_burst(manifest: &Manifest) -> bool {
    let has_own_programs =
        manifest.has_client_program() || manifest.generator.is_some() || manifest.model.is_some();
    !has_own_programs && !manifest.speaks_maelstrom()
}

impl Manifest {
    /// Makes `custom` the default workload if the manifest has operations and names no other, and checks their keys.
    pub(super) fn check_custom(&mut self) -> Result<(), String> {
        let Some(operations) = &self.operations else {
            let given = [
                ("`model`", self.model.is_some()),
                ("`generator`", self.generator.is_some()),
                ("`operations-per-key`", self.operations_per_key.is_some()),
                (
                    "the workload `custom`",
                    self.workloads.iter().chain([&self.workload]).any(|w| w == custom::NAME),
                ),
            ];
            return given.into_iter().find(|(_, is_given)| *is_given).map_or(Ok(()), |(key, _)| {
                Err(format!(
                    "{key} needs a table [operations], with a line like `get = {{ read = true }}` for each"
                ))
            });
        };
        if operations.is_empty() {
            return Err("[operations] is empty: add a line like `get = { read = true }` for each".to_owned());
        }
        if self.speaks_maelstrom() {
            return Err(
                "[operations] cannot be combined with `protocol`, which determines the operations".to_owned()
            );
        }
        if let Some(name) = operations.keys().find(|name| !is_plain_name(name)) {
            return Err(format!(
                "[operations]: a name must consist of letters, digits, `-`, `_` and `.`, not `{name}`"
            ));
        }
        if self.generator.is_none() && !Custom::new(operations).has_weights() {
            return Err(
                "[operations]: every `weight` is 0, so none can be drawn; raise one, or add a `generator`"
                    .to_owned(),
            );
        }
        if self.operations_per_key == Some(0) {
            return Err(
                "`operations-per-key` must be at least 1; leave it out for keys that are never replaced"
                    .to_owned(),
            );
        }
        let commands = [("model", &self.model), ("generator", &self.generator)];
        if let Some((key, _)) =
            commands.into_iter().find(|(_, command)| command.as_ref().is_some_and(Vec::is_empty))
        {
            return Err(format!("`{key}` needs at least one word: the program"));
        }
        if self.workload.is_empty() {
            custom::NAME.clone_into(&mut self.workload);
        } else if self.workload != custom::NAME && ordeal_workloads::find(&self.workload).is_none() {
            return Err(format!(
                "there is no workload `{}`; remove the key `workload` to run the manifest's [operations]",
                self.workload
            ));
        } else if !self.workloads.iter().any(|name| name == custom::NAME) {
            self.workloads.push(custom::NAME.to_owned());
        }
        Ok(())
    }

    /// The workload of its own operations, if it has some.
    ///
    /// # Errors
    /// If a program is missing.
    pub fn custom(&self) -> Result<Option<Custom>, TargetError> {
        let Some(operations) = &self.operations else { return Ok(None) };
        let program = |command: &Vec<String>| {
            let mut command = self.in_folder(command)?;
            Ok::<_, TargetError>(Program::new(command.remove(0).into(), command, self.folder.clone()))
        };
        let custom = Custom::new(operations)
            .with_operations_per_key(self.operations_per_key)
            .with_generator(self.generator.as_ref().map(program).transpose()?)
            .with_model(self.model.as_ref().map(program).transpose()?);
        Ok(Some(custom))
    }
}
