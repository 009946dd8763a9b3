//! A node in an image: its container and its commands, from the image's configuration and the manifest's keys.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use ordeal_core::{Container, Launch, Mount, NodeSpec};
use ordeal_images::{Image, is_for_root};

use super::Manifest;
use super::commands::Values;
use super::entrypoint::{UserChange, user_change};
use super::volumes::{Places, Volume};

/// How long a node must run before it is ready, if nothing else shows that. A program that fails at once then fails the
/// start, not the run.
const UPTIME_MS: u64 = 1_000;
/// The variable with the image's digest. It proves an upgrade that changes nothing else.
const DIGEST: &str = "ORDEAL_IMAGE";
const FOLDER: &str = "{dir}";

impl Manifest {
    /// Whether no key says when a node is ready. The ports of a Compose file do not.
    pub(super) fn is_readiness_guessed(&self) -> bool {
        let is_of_service = |port| self.service.as_ref().is_some_and(|service| service.ports.contains(&port));
        self.ready.is_none() && self.port.is_none_or(is_of_service)
    }
}

pub(super) struct Contained<'a> {
    /// The manifest of the node's role.
    pub(super) role: &'a Manifest,
    pub(super) image: &'a Image,
    pub(super) node: &'a NodeSpec,
    pub(super) values: &'a Values,
}

impl Contained<'_> {
    /// The command line of the main program.
    pub(super) fn main_command(&self) -> Result<Vec<String>, String> {
        let Contained { role, image, values, .. } = self;
        if let Some(process) = role.process.first() {
            return values.fill_all(&process.command);
        }
        let program = role.program.as_ref().map(|program| values.fill(program)).transpose()?;
        let args = role.args.as_ref().map(|args| values.fill_all(args)).transpose()?;
        Ok(image.command(program.as_deref(), args.as_deref()))
    }

    /// Starts a command whose placeholders are filled in. `env`: the manifest's variables for it.
    pub(super) fn launch(&self, command: &[String], env: BTreeMap<String, String>) -> Result<Launch, String> {
        let (program, args) = command
            .split_first()
            .ok_or("its image has neither an entrypoint nor a command: set `program`")?;
        let (container, mut all) = self.base(&Volume::all_of(self.role, self.values)?)?;
        all.insert("HOSTNAME".to_owned(), container.hostname.unwrap_or_else(|| self.node.id.clone()));
        all.insert(DIGEST.to_owned(), self.image.digest());
        // Tini warns if it is not process 1.
        all.entry("TINI_SUBREAPER".to_owned()).or_insert_with(|| "1".to_owned());
        all.extend(env);
        Ok(Launch { program: program.into(), args: args.to_vec(), env: all.into_iter().collect() })
    }

    /// `templates`: those of the node's files.
    pub(super) fn container<'t>(
        &self,
        mut templates: impl Iterator<Item = &'t String>,
    ) -> Result<Container, String> {
        let Contained { role, image, node, values } = self;
        let mut volumes = Volume::all_of(role, values)?;
        let (mut container, _) = self.base(&volumes)?;
        let tmpfs = role.service.as_ref().map_or(&[][..], |service| &service.tmpfs);
        for own in image.volumes().map(Volume::own) {
            if !tmpfs.contains(&own.at) && volumes.iter().all(|volume| volume.at != own.at) {
                volumes.push(own);
            }
        }
        let places = Places::of(node, role, Some(image));
        container.mounts = places.mounts(&volumes)?;
        let has_data = container.mounts.iter().any(|mount| mount.source.starts_with(&node.data_dir))
            || !role.files.is_empty()
            || self.texts().any(|text| text.contains("data_dir}"));
        container.layer_on_disk = (!has_data).then(|| node.data_dir.join("%image"));
        // Only on demand, because it could hide a folder of the image.
        if self.texts().any(|text| text.contains(FOLDER)) || templates.any(|text| text.contains(FOLDER)) {
            let mut folder = Mount::new(&role.folder, &role.folder);
            folder.read_only = true;
            container.mounts.push(folder);
        }
        for (path, text) in &role.texts {
            container.files.push((Path::new("/").join(path), values.fill(text)?));
        }
        if let Some(workdir) = &role.workdir {
            container.workdir.push(values.fill(workdir)?);
        }
        if let Some(health) = &role.health {
            container.health = values.fill_all(health)?;
        }
        let details = &mut container.details;
        details.service.clone_from(&role.service);
        if let Some(service) = &mut details.service {
            details.first_check_ms = service.first_check_ms.unwrap_or(details.first_check_ms);
            // Mounts are ordered by their paths, and `/var/run` is often a link.
            for at in &mut service.tmpfs {
                let found = image.find(at);
                if let Some(real) = found.as_ref().and_then(|it| it.strip_prefix(&container.image).ok()) {
                    *at = Path::new("/").join(real);
                }
            }
        }
        details.is_health_of_root =
            details.gives_up_root && self.user_change(&container.health, &volumes).is_none();
        details.serves_dns |= role.service.as_ref().is_some_and(|service| service.serves_dns);
        details.is_health_inherited =
            role.health.is_none() && self.main_command()? != image.command(None, None);
        details.is_readiness_guessed = role.is_readiness_guessed();
        if details.is_readiness_guessed {
            let is_own = role.program.is_none() && role.process.is_empty();
            container.listens = is_own && image.listens(role.args.as_deref());
            container.uptime_ms =
                if container.listens || !container.health.is_empty() { 0 } else { UPTIME_MS };
        }
        (container.layer, container.once) = (Some(places.layer), role.once);
        Ok(container)
    }

    /// The texts of the manifest that the node's programs get.
    fn texts(&self) -> impl Iterator<Item = &String> {
        let Manifest { program, args, process, before, env, health, texts, workdir, .. } = self.role;
        let commands = args.iter().chain(health).chain(before).flatten().chain(program).chain(workdir);
        let others = process.iter().flat_map(|process| process.command.iter().chain(process.env.values()));
        commands.chain(others).chain(env.values()).chain(texts.values())
    }

    /// Whether this command gives up root, by the scripts in the image and in these volumes.
    fn user_change(&self, command: &[String], volumes: &[Volume]) -> Option<UserChange> {
        let (container, env) = self.image.container(Some("0"), &[]).ok()?;
        let workdir = container.workdir.join(self.role.workdir.as_deref().unwrap_or_default());
        let folders = self.role.env.get("PATH").or(env.get("PATH"))?.split(':').chain(["."]);
        let find = |path: PathBuf| {
            let mounted = volumes.iter().filter_map(|volume| {
                let mut file = volume.of_host(&self.role.folder)?;
                file.extend(path.strip_prefix(&volume.at).ok()?);
                file.exists().then_some(file)
            });
            mounted.chain(self.image.find(&path)).next()
        };
        user_change(command, &|word| {
            folders.clone().filter_map(|it| find(workdir.join(it).join(word))).collect()
        })
    }

    /// The container with its user and its host name, and the image's environment.
    fn base(&self, volumes: &[Volume]) -> Result<(Container, BTreeMap<String, String>), String> {
        let fill = |text: &Option<String>| text.as_ref().map(|text| self.values.fill(text)).transpose();
        let paths: Vec<&Path> = volumes.iter().map(|volume| &*volume.at).collect();
        let mut user = fill(&self.role.user)?;
        let starts_as_root =
            user.is_none() && self.role.service.as_ref().is_some_and(|it| it.root || is_for_root(self.image));
        if starts_as_root {
            let is_other =
                |name: &String| self.image.container(Some(name), &[]).is_ok_and(|(it, _)| it.user.0 != 0);
            user = match self.user_change(&self.main_command()?, volumes) {
                Some(change) => change.names.into_iter().find(is_other),
                None => Some("0".to_owned()),
            };
        }
        let (mut container, env) = self.image.container(user.as_deref(), &paths)?;
        container.details.gives_up_root = starts_as_root && container.user.0 != 0;
        container.hostname = fill(&self.role.hostname)?;
        Ok((container, env))
    }
}
