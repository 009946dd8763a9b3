//! An unpacked image, and what its configuration says about running it.

use std::collections::BTreeMap;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use nix::sys::signal::Signal;
use ordeal_core::{Container, ContainerDetails};
use serde::de::{DeserializeOwned, IgnoredAny};
use serde::{Deserialize, Serialize};

use crate::digest::Digest;
use crate::error::at;
use crate::layer::Owners;
use crate::{root, user};

/// What the folder of an image has.
pub(crate) const ROOT: &str = "root";
pub(crate) const MOUNT_POINT: &str = "mnt";
pub(crate) const CONFIGURATION: &str = "config.json";
pub(crate) const SUMMARY: &str = "summary.json";

const DEFAULT_PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
const GLIBC_LOADERS: [&str; 2] = ["/lib64/ld-linux-x86-64.so.2", "/lib/ld-linux-aarch64.so.1"];
const MUSL_LOADERS: [&str; 2] = ["/lib/ld-musl-x86_64.so.1", "/lib/ld-musl-aarch64.so.1"];

/// An image in the cache. The cache cannot be cleared while this exists.
#[derive(Debug)]
pub struct Image {
    digest: Digest,
    folder: PathBuf,
    settings: Settings,
    summary: Summary,
    _in_use: Arc<File>,
}

#[derive(Deserialize)]
pub(crate) struct Configuration {
    #[serde(flatten)]
    pub(crate) platform: Platform,
    pub(crate) rootfs: Layers,
    config: Option<Settings>,
}

#[derive(Clone, Deserialize, PartialEq, Eq)]
pub(crate) struct Platform {
    pub(crate) os: String,
    architecture: String,
}

impl Platform {
    pub(crate) fn here() -> Self {
        let architecture = match std::env::consts::ARCH {
            "x86_64" => "amd64",
            "aarch64" => "arm64",
            other => other,
        };
        Platform { os: "linux".to_owned(), architecture: architecture.to_owned() }
    }

    fn name(&self) -> String {
        format!("{:.20}/{:.20}", self.os, self.architecture)
    }

    pub(crate) fn refusal(offered: &[Platform]) -> String {
        let offered: Vec<String> = offered.iter().map(Platform::name).collect();
        let here = Platform::here().name();
        format!(
            "it is for {}, but this machine is {here}: build or pull it with `--platform {here}`",
            offered.join(", ")
        )
    }
}

#[derive(Deserialize)]
pub(crate) struct Layers {
    pub(crate) diff_ids: Option<Vec<Digest>>,
}

/// Docker writes `null` for what is not set.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Settings {
    user: Option<String>,
    env: Option<Vec<String>>,
    entrypoint: Option<Vec<String>>,
    cmd: Option<Vec<String>>,
    volumes: Option<BTreeMap<String, IgnoredAny>>,
    exposed_ports: Option<BTreeMap<String, IgnoredAny>>,
    working_dir: Option<String>,
    stop_signal: Option<String>,
    healthcheck: Option<Health>,
    shell: Option<Vec<String>>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Health {
    test: Option<Vec<String>>,
    /// Like the other times, in nanoseconds.
    interval: Option<u64>,
    start_period: Option<u64>,
    start_interval: Option<u64>,
}

/// What was learned while unpacking.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct Summary {
    pub(crate) bytes: u64,
    pub(crate) owners: Owners,
}

impl Image {
    pub(crate) fn open(digest: Digest, folder: PathBuf, in_use: Arc<File>) -> Result<Self, String> {
        let settings = read::<Configuration>(&folder.join(CONFIGURATION))?.config.unwrap_or_default();
        Ok(Image { digest, summary: read(&folder.join(SUMMARY))?, folder, settings, _in_use: in_use })
    }

    /// The digest of its configuration, as `sha256:…`.
    pub fn digest(&self) -> String {
        self.digest.to_string()
    }

    /// Its folder in the cache.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    pub(crate) fn id(&self) -> &Digest {
        &self.digest
    }

    /// The size of the files in its layers.
    pub fn bytes(&self) -> u64 {
        self.summary.bytes
    }

    /// Its command line. `program` replaces its entrypoint and its command, and `args` its command.
    pub fn command(&self, program: Option<&str>, args: Option<&[String]>) -> Vec<String> {
        let Settings { entrypoint, cmd, .. } = &self.settings;
        // Docker takes `[""]` for none.
        let entrypoint = entrypoint.as_deref().filter(|words| *words != [""]);
        match program {
            Some(program) => [&[program.to_owned()], args.unwrap_or_default()].concat(),
            None => [entrypoint, args.or(cmd.as_deref())].map(Option::unwrap_or_default).concat(),
        }
    }

    /// Whether it exposes a TCP port, and these `args` still start the program that has it.
    pub fn listens(&self, args: Option<&[String]>) -> bool {
        let Settings { cmd, exposed_ports, .. } = &self.settings;
        let is_tcp = |port: &String| port.split_once('/').is_none_or(|(_, protocol)| protocol == "tcp");
        let is_own = |args: &[String]| {
            args.first().is_none_or(|first| first.starts_with('-'))
                || cmd.as_ref().is_some_and(|own| !own.is_empty() && args.starts_with(own))
        };
        exposed_ports.iter().flat_map(BTreeMap::keys).any(is_tcp) && args.is_none_or(is_own)
    }

    /// The paths of its volumes.
    pub fn volumes(&self) -> impl Iterator<Item = &Path> {
        self.settings.volumes.iter().flat_map(BTreeMap::keys).map(Path::new)
    }

    /// The name of the signal that asks it to exit; `None` if it has none, or one without a name.
    pub fn stop_signal(&self) -> Option<&'static str> {
        signal_name(self.settings.stop_signal.as_ref()?)
    }

    /// Where one of its paths is on this machine; `None` if it does not exist.
    pub fn find(&self, path: &Path) -> Option<PathBuf> {
        root::resolve(&self.folder.join(ROOT), path).ok().filter(|found| found.exists())
    }

    /// A container of it without mounts, and the environment of its programs. `user` replaces its own; `volumes` are
    /// those besides its own.
    ///
    /// # Errors
    /// If the image does not have that user or group.
    pub fn container(
        &self,
        user: Option<&str>,
        volumes: &[&Path],
    ) -> Result<(Container, BTreeMap<String, String>), String> {
        let Settings { user: own, working_dir, env, .. } = &self.settings;
        let workdir = Path::new("/").join(working_dir.as_deref().unwrap_or_default());
        let folders = self.volumes().chain(volumes.iter().copied()).chain([&*workdir]);
        let owner = folders.filter_map(|folder| self.owner(folder)).next();
        let read = |file: &str| std::fs::read_to_string(self.find(Path::new(file))?).ok();
        let user = user::choose(read, user, own.as_deref().unwrap_or_default(), owner)?;
        let mut container = Container::new(self.folder.join(ROOT), self.folder.join(MOUNT_POINT));
        (container.user, container.workdir, container.health) = (user.ids, workdir, self.health());
        self.digest.hex().clone_into(&mut container.digest);
        for port in self.settings.exposed_ports.iter().flat_map(BTreeMap::keys) {
            container.details.exposed.extend(port.trim_end_matches("/tcp").parse::<u16>());
            container.details.serves_dns |= port == "53/udp";
        }
        let times =
            self.settings.healthcheck.as_ref().map(|it| [it.interval, it.start_period, it.start_interval]);
        let [interval, period, start_interval] =
            times.unwrap_or_default().map(|ns| ns.unwrap_or(0) / 1_000_000);
        container.details.first_check_ms = ContainerDetails::first_check_of(interval, period, start_interval);
        container.details.names_user = user.passwd.is_some();
        container.files.extend(user.passwd);
        let has = |loaders: [&str; 2]| loaders.iter().any(|loader| self.find(Path::new(loader)).is_some());
        // Beside musl, a shim may have the name of glibc's loader.
        container.has_glibc = has(GLIBC_LOADERS) && !has(MUSL_LOADERS);
        let own = env.iter().flatten().filter_map(|variable| variable.split_once('='));
        let all = [("PATH", DEFAULT_PATH), ("HOME", &user.home)].into_iter().chain(own);
        Ok((container, all.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()))
    }

    fn owner(&self, folder: &Path) -> Option<(u32, u32)> {
        let found = self.find(folder)?;
        self.summary.owners.get(found.strip_prefix(self.folder.join(ROOT)).ok()?.to_str()?).copied()
    }

    fn health(&self) -> Vec<String> {
        let test = self.settings.healthcheck.as_ref().and_then(|health| health.test.as_deref());
        let shell =
            || self.settings.shell.clone().unwrap_or_else(|| vec!["/bin/sh".to_owned(), "-c".to_owned()]);
        match test.and_then(<[_]>::split_first) {
            Some((kind, command)) if kind == "CMD" => command.to_vec(),
            Some((kind, script)) if kind == "CMD-SHELL" => [&shell(), script].concat(),
            _ => Vec::new(),
        }
    }
}

/// Whether Docker starts the programs of this image as root.
pub fn is_for_root(image: &Image) -> bool {
    user::is_root(image.settings.user.as_deref().unwrap_or_default())
}

/// The usual name of a signal that is written like `15`, `term` or `SIGTERM`.
pub fn signal_name(text: &str) -> Option<&'static str> {
    let by_number = text.parse::<i32>().ok().and_then(|number| Signal::try_from(number).ok());
    let by_name = || format!("SIG{}", text.to_ascii_uppercase().trim_start_matches("SIG")).parse().ok();
    by_number.or_else(by_name).map(Signal::as_str)
}

fn read<T: DeserializeOwned>(file: &Path) -> Result<T, String> {
    let read = std::fs::read(file).and_then(|bytes| Ok(serde_json::from_slice(&bytes)?));
    read.map_err(|error| format!("{}; `ordeal image clear` empties the cache", at(file)(error)))
}
