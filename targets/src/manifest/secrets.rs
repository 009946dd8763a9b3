//! The secrets of a manifest: its `headers`, and what is named like a secret in its variables, arguments and options.

use std::collections::BTreeMap;

use ordeal_os::secrets::{self, NamedValue};

use super::Manifest;
use crate::compose::secrets::Secrets;

impl Manifest {
    /// Has its secrets masked in all that a run records.
    pub(super) fn publish_secrets(&self) {
        for (name, value) in self.headers.iter().filter(|(name, _)| !secrets::is_harmless_header(name)) {
            let token = secrets::learn_header(name, value);
            let named = NamedValue { value: token.to_owned(), is_secret: !secrets::is_short(token) };
            secrets::add([(name.clone(), named)].into());
        }
        // The import knows better where the values of a Compose file come from.
        if self.imported.is_some() {
            return;
        }
        let mut found = Secrets::default();
        let roles = self.roles.values().map(|role| {
            let mut own = self.clone();
            role.merge_into(&mut own);
            own
        });
        for node in roles.chain([self.clone()]) {
            let processes = node.processes();
            let variables = node.env.iter().chain(processes.iter().flat_map(|process| &process.env));
            for (name, value) in variables.filter(|(_, value)| !value.starts_with('{')) {
                found.environment(name, value);
            }
            let commands = [&node.client, &node.setup, &node.node_setup].into_iter().flatten();
            for command in commands.chain(&node.before).chain(processes.iter().map(|it| &it.command)) {
                found.settings("ARGUMENT", &command.join(" "));
                command.iter().take(1).for_each(|program| found.name(program.clone()));
            }
            [node.image, node.user].into_iter().flatten().for_each(|name| found.name(name));
        }
        self.publish(found);
    }

    /// Has the secrets among the values of its options masked. A plan that lacks them must be given them again.
    pub(super) fn publish_secret_options(&self, options: &BTreeMap<String, String>) {
        let mut found = Secrets::default();
        options.iter().for_each(|(name, value)| found.environment(&format!("option-{name}"), value));
        self.publish(found);
    }

    fn publish(&self, mut found: Secrets) {
        found.name(self.name.clone());
        found.name(self.folder.display().to_string());
        self.roles.keys().for_each(|role| found.name(role.get_ref().clone()));
        found.publish();
    }
}
