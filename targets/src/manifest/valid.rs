//! Checks a manifest, as far as this does not depend on the machine.

use std::collections::BTreeMap;
use std::path::Path;

use ordeal_core::Plan;
use ordeal_workloads::Service;

use super::Manifest;
use super::commands::Values;
use super::ready::Ready;
use super::tables::{ActionConfig, OptionConfig};
use super::volumes::Volume;
use crate::maelstrom;
use crate::names::is_plain_name;

const NO_WORKLOAD: &str = "`workload` is missing: what should the system be tested with? For `--requests`, a test suite \
                           or another command of your own, write `workload = \"command\"`";
/// The signals that can ask a program to exit.
const STOP_SIGNALS: [&str; 8] =
    ["SIGTERM", "SIGINT", "SIGQUIT", "SIGHUP", "SIGUSR1", "SIGUSR2", "SIGWINCH", "SIGKILL"];

/// An error in this text, with what cannot be seen in its line, or the key that was meant.
fn explained(error: &toml::de::Error, text: &str) -> String {
    let before = error.span().and_then(|span| text.get(..span.start));
    let line = before.and_then(|before| text.split('\n').nth(before.matches('\n').count()));
    match line.and_then(ordeal_os::text::invisible) {
        Some(hint) => format!("{}\n{hint}", error.to_string().trim_end()),
        None => {
            // Serde names the keys only in its message.
            let mut keys = error.message().split('`').skip(1).step_by(2);
            let unknown = keys.next().filter(|_| error.message().starts_with("unknown field"));
            let meant = unknown.map(|key| ordeal_core::names::meant(key, keys)).unwrap_or_default();
            error.to_string().replacen("`, expected ", &format!("`{meant}, expected "), 1)
        }
    }
}

impl Manifest {
    /// Reads the text of a manifest that is in this folder.
    pub(crate) fn parse(text: &str, folder: &Path) -> Result<Manifest, String> {
        let mut manifest: Manifest = toml::from_str(text).map_err(|error| explained(&error, text))?;
        let other = folder.join(&manifest.folder);
        manifest.folder = match manifest.folder.as_os_str().is_empty() {
            true => folder.to_path_buf(),
            false => other.canonicalize().unwrap_or(other),
        };
        manifest
            .check(|| toml::from_str::<toml::Table>(text).is_ok_and(|table| table.contains_key("nodes")))?;
        Ok(manifest)
    }

    /// Checks everything that does not depend on this machine. `has_nodes`: whether the file has the key `nodes`.
    fn check(&mut self, has_nodes: impl FnOnce() -> bool) -> Result<(), String> {
        if !is_plain_name(&self.name) {
            return Err("`name` must consist of letters, digits, `-`, `_` and `.`".to_owned());
        }
        self.check_custom()?;
        self.check_requests()?;
        if self.workload.is_empty() {
            let first = self.workloads.first();
            self.workload = first.ok_or(NO_WORKLOAD)?.clone();
        }
        if self.speaks_maelstrom() {
            self.translate_workloads()?;
        }
        match self.first_node {
            Some(_) if !self.speaks_maelstrom() => {
                return Err("`first-node` needs `protocol = \"maelstrom\"`".to_owned());
            }
            Some(first @ 2..) => return Err(format!("`first-node` must be 0 or 1, not {first}")),
            _ => {}
        }
        if self.client_routes && !self.has_client_program() {
            return Err("`client-routes` needs a `client`: built-in clients use one node each".to_owned());
        }
        if self.client_survives_info && !self.has_client_program() {
            return Err(
                "`client-survives-info` needs a `client`: built-in clients are not processes".to_owned()
            );
        }
        Service::new(&self.headers, BTreeMap::new()).map_err(|error| error.to_string())?;
        self.make_image_an_option();
        self.check_checks()?;
        self.check_options()?;
        self.check_actions()?;
        self.check_versions()?;
        if self.roles.is_empty() { self.check_node(true) } else { self.check_roles(has_nodes()) }
    }

    /// Checks the keys that describe a node.
    pub(super) fn check_node(&self, serves_clients: bool) -> Result<(), String> {
        if !self.read_only && !self.writable.is_empty() {
            return Err(
                "`writable` needs `read-only = true`; without it, nodes can write everywhere".to_owned()
            );
        }
        self.check_image()?;
        self.check_commands()?;
        self.check_lifecycle(serves_clients)?;
        self.check_placeholders()
    }

    /// The commands that the harness runs, with their keys.
    pub(super) fn own_commands(&self) -> impl Iterator<Item = (String, &Vec<String>)> {
        let single = [
            ("client", self.client.as_ref()),
            ("node-setup", self.node_setup.as_ref()),
            ("setup", self.setup.as_ref()),
            ("formed", self.formed.as_ref()),
            ("primary", self.primary.as_ref()),
            ("join", self.join.as_ref()),
            ("leave", self.leave.as_ref()),
            ("finalise", self.finalise.as_ref()),
            ("ready", self.ready.as_ref().and_then(Ready::command)),
        ];
        let single = single.into_iter().filter_map(|(key, command)| Some((format!("`{key}`"), command?)));
        let action = |(name, action)| {
            ActionConfig::commands(action)
                .map(move |(key, command)| (format!("`{key}` of [actions.{name}]"), command))
        };
        single.chain(self.actions.iter().flat_map(action))
    }

    /// Refuses misspelt placeholders in commands that run later; those of nodes are refused when a node is launched.
    fn check_placeholders(&self) -> Result<(), String> {
        let values = Values::unknown(self);
        values.fill_all(&self.writable).map_err(|why| format!("`writable`: {why}"))?;
        for volume in &self.volumes {
            values.fill(volume).map_err(|why| format!("`volumes`: {why}"))?;
            if !volume.contains('{') {
                Volume::parse(volume)?;
            }
        }
        self.own_commands().try_for_each(|(key, command)| {
            values.fill_all(command).map(drop).map_err(|why| format!("{key}: {why}"))
        })
    }

    fn check_commands(&self) -> Result<(), String> {
        match (&self.program, &self.process[..]) {
            (None, []) if self.image().is_none() => {
                return Err("`program` is missing: what does a node run? (An `image` needs none.)".to_owned());
            }
            (Some(_), [_, ..]) => {
                return Err(
                    "`program` and `[[process]]` exclude each other: the first process is the main program"
                        .to_owned(),
                );
            }
            _ => {}
        }
        if self.process.iter().any(|process| process.command.is_empty()) {
            return Err("a `[[process]]` needs a `command` of at least one word".to_owned());
        }
        match self.own_commands().find(|(_, command)| command.is_empty()) {
            Some((key, _)) => Err(format!("{key} needs at least one word: the program")),
            None => Ok(()),
        }
    }

    fn check_lifecycle(&self, serves_clients: bool) -> Result<(), String> {
        let has_clients = serves_clients && self.workload != Plan::COMMAND;
        if has_clients && self.port.is_none() && self.client.is_none() && self.protocol.is_none() {
            return Err(
                "`port` is missing: which port do clients use? (A `client` program needs none.)".to_owned()
            );
        }
        let needs_port =
            self.ready.as_ref().map_or(self.image().is_none(), |ready| matches!(ready, Ready::Path(_)));
        if self.port.is_none() && self.protocol.is_none() && needs_port {
            let how = "set `port`, or `ready = { port = … }`, `{ log = \"…\" }` or `{ command = […] }`";
            return Err(format!("when is a node ready? {how}"));
        }
        if let Some(signal) =
            self.stop_signal.as_ref().filter(|signal| !STOP_SIGNALS.contains(&signal.as_str()))
        {
            return Err(format!("`stop-signal` must be one of {}, not `{signal}`", STOP_SIGNALS.join(", ")));
        }
        Ok(())
    }

    fn check_options(&self) -> Result<(), String> {
        if let Some(name) = self.options.keys().find(|name| self.is_placeholder(name)) {
            return Err(format!(
                "an option cannot be called `{name}`: the placeholder {{{name}}} is reserved"
            ));
        }
        for (name, OptionConfig { values, vary, workloads, .. }) in &self.options {
            let is_served = |it: &&String| **it == self.workload || self.workloads.contains(it);
            if let Some(other) = workloads.iter().find(|it| !is_served(it)) {
                return Err(format!(
                    "[options.{name}]: `workloads` has `{other}`, which the system does not serve"
                ));
            }
            if let Some(value) = vary.iter().find(|value| !values.is_empty() && !values.contains(value)) {
                return Err(format!(
                    "[options.{name}]: `vary` has `{value}`, which is not among its `values`"
                ));
            }
        }
        Ok(())
    }

    /// Replaces Maelstrom's workloads with the corresponding standard objects.
    fn translate_workloads(&mut self) -> Result<(), String> {
        let others = [
            ("client", self.client.is_some()),
            ("port", self.port.is_some()),
            ("ready", self.ready.is_some()),
        ];
        if let Some((key, _)) = others.into_iter().find(|(_, given)| *given) {
            return Err(format!("`{key}` cannot be combined with `protocol`, which determines the clients"));
        }
        for name in std::iter::once(&mut self.workload).chain(&mut self.workloads) {
            let maelstrom = maelstrom::find(name).ok_or_else(|| {
                let all: Vec<&str> = maelstrom::WORKLOADS.iter().map(|w| w.name).collect();
                format!("Maelstrom has no workload `{name}`; it has {}", all.join(", "))
            })?;
            if let Some(other) = self.maelstrom.iter().find(|other| other.object == maelstrom.object) {
                return Err(format!(
                    "`{}` and `{name}` both test a {}: put them into separate manifests",
                    other.name, maelstrom.object
                ));
            }
            for (promise, value) in maelstrom.promise {
                self.promise.entry((*promise).to_owned()).or_insert_with(|| (*value).into());
            }
            maelstrom.object.clone_into(name);
            self.maelstrom.push(maelstrom);
        }
        Ok(())
    }
}
