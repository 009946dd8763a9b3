//! How programs run in a container image.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

/// The hidden command under which the harness runs a program of its own in an image:
/// `__in-image IMAGE FOLDER PROGRAM ARGS…`.
pub const IN_IMAGE_COMMAND: &str = "__in-image";

/// The harness's own executable, even if its file has been replaced by another build.
pub const THIS_PROGRAM: &str = "/proc/self/exe";

/// The command line that runs a command in the image that is unpacked at `image`. The command sees `folder`.
pub fn in_image(image: &Path, folder: &Path, command: &[String]) -> Vec<String> {
    [
        &[THIS_PROGRAM, IN_IMAGE_COMMAND, &image.to_string_lossy(), &folder.to_string_lossy()]
            .map(str::to_owned),
        command,
    ]
    .concat()
}

/// The program in the image, if these are the arguments of such a command line.
pub fn program_in_image(args: &[String]) -> Option<&str> {
    folder_and_program(args).map(|(_, program)| program)
}

/// The folder of this machine that the program sees, if these are the arguments of such a command line.
pub fn folder_in_image(args: &[String]) -> Option<&str> {
    folder_and_program(args).map(|(folder, _)| folder)
}

fn folder_and_program(args: &[String]) -> Option<(&str, &str)> {
    match args {
        [first, _image, folder, program, ..] if first == IN_IMAGE_COMMAND => Some((folder, program)),
        _ => None,
    }
}

/// The files and the user that the programs in an image see, and when a node in it is ready.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Container {
    /// The digest of the image, as hexadecimal digits.
    pub digest: String,
    /// The unpacked image, which is never written to.
    pub image: PathBuf,
    /// An empty folder, on which the container's root is put together.
    pub mount_point: PathBuf,
    /// The folder that keeps its changes to the image's files; `None`: they are in memory.
    pub layer: Option<PathBuf>,
    /// The user and the group that its programs appear to have.
    pub user: (u32, u32),
    /// Whether glibc loads its dynamic programs.
    pub has_glibc: bool,
    /// Their working directory.
    pub workdir: PathBuf,
    /// Its host name, if that is not the node's name.
    pub hostname: Option<String>,
    /// What it sees of this machine's files.
    pub mounts: Vec<Mount>,
    /// Files that are written into it at every start, with their contents.
    pub files: Vec<(PathBuf, String)>,
    /// A command in it that must succeed before it is ready; empty if there is none.
    pub health: Vec<String>,
    /// Whether it must listen on a TCP port before it is ready.
    pub listens: bool,
    /// How long it must have run before it is ready, in milliseconds.
    pub uptime_ms: u64,
    /// Whether its program is a job that runs once. The node is ready when that has succeeded, and then stays idle.
    pub once: bool,
    /// Where it keeps its changes to the image's files while it has a disk with faults; `None` if it has other data there.
    #[serde(default)]
    pub layer_on_disk: Option<PathBuf>,
    /// What only Ordeal's own crates use.
    #[serde(default)]
    pub details: ContainerDetails,
}

/// What an image and a Compose file say about a container, besides its files and its user.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ContainerDetails {
    /// The service of a Compose file that it runs.
    pub service: Option<ComposeService>,
    /// Whether the manifest leaves it to the runner to tell when it is ready.
    pub is_readiness_guessed: bool,
    /// The TCP ports that its image exposes.
    pub exposed: Vec<u16>,
    /// Whether its health check is that of its image, which was written for another command.
    pub is_health_inherited: bool,
    /// Whether it needs UDP port 53 itself.
    pub serves_dns: bool,
    /// Its `/etc/hosts`; `None`: that of the sandbox.
    pub hosts: Option<String>,
    /// Whether Docker would start it as root, although its user is another. Its entrypoint would give root up.
    pub gives_up_root: bool,
    /// Whether its health check runs as root nevertheless.
    pub is_health_of_root: bool,
    /// When Docker would check its health for the first time, in milliseconds.
    pub first_check_ms: u64,
    /// Whether `/etc/passwd` is among its files only to give its user a name.
    pub names_user: bool,
}

/// The table `service` of a manifest: the node runs as under Docker Compose, which does not demand that it listens, is
/// healthy, or keeps running.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct ComposeService {
    /// The name of its containers without their numbers, such as `shop-api`.
    pub container: Option<String>,
    /// The TCP ports at which it may listen.
    pub ports: Vec<u16>,
    /// Whether it must listen at one of them.
    pub needs_port: bool,
    /// Whether its health check must succeed.
    pub needs_health: bool,
    /// `true`: it is probably a job; `false`: it is none, so it must not exit.
    pub job: Option<bool>,
    /// Whether it runs as root, unless its entrypoint would change to another user.
    pub root: bool,
    /// Whether its standard input never ends.
    pub stdin_open: bool,
    /// Whether it needs UDP port 53 itself.
    pub serves_dns: bool,
    /// Further host names, each with its address or [`ComposeService::HOST_GATEWAY`].
    pub hosts: Vec<(String, String)>,
    /// The full names of its networks, such as `shop_default`.
    pub networks: Vec<String>,
    /// Replaces its image's time of the first health check, in milliseconds.
    pub first_check_ms: Option<u64>,
    /// The folders that are empty at each start.
    pub tmpfs: Vec<PathBuf>,
    /// Whether it cannot change the files of its image.
    pub read_only: bool,
    /// The permissions of files that are written into it.
    pub modes: BTreeMap<PathBuf, u32>,
    /// Soft and hard limits by names such as `nofile`. A negative one is none.
    pub ulimits: BTreeMap<String, (i64, i64)>,
    /// The limit of memory that its programs see.
    pub memory_bytes: Option<u64>,
    /// What it would have under Docker, and may fail without.
    pub lacks: Vec<MissingFeature>,
}

/// Something in a Compose file that a node does not get.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MissingFeature {
    /// The socket of a container engine.
    Engine,
    /// Capabilities, groups or settings of the kernel.
    Privileges,
    /// Options that change what a volume contains.
    VolumeOptions,
}

impl ContainerDetails {
    /// When Docker first runs a health check with these times. All are in milliseconds, and 0 if they are not set.
    pub fn first_check_of(interval_ms: u64, start_period_ms: u64, start_interval_ms: u64) -> u64 {
        match (start_period_ms, start_interval_ms, interval_ms) {
            (0, _, 0) => 30_000,
            (0, ..) => interval_ms,
            (_, 0, _) => 5_000,
            _ => start_interval_ms,
        }
    }
}

impl ComposeService {
    /// Stands for the address of the user's commands.
    pub const HOST_GATEWAY: &'static str = "host-gateway";
}

/// A file or folder of this machine in a container.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mount {
    /// Its path on this machine.
    pub source: PathBuf,
    /// Its path in the container.
    pub at: PathBuf,
    /// Whether the container cannot change it.
    pub read_only: bool,
    /// What is copied to `source` if that does not exist; `None`: it starts as an empty folder.
    pub seed: Option<PathBuf>,
}

impl Container {
    /// The folder with a node's layer, in its own directory.
    pub const LAYER: &'static str = "layer";
    /// The folder with the volumes that nodes share, in the run directory.
    pub const SHARED: &'static str = "shared";

    /// The prefix that hides a variable of the dynamic loader, such as `LD_PRELOAD`, from a node's init process. That is
    /// a program of this machine, and restores the name for those of the image.
    pub const HIDDEN: &'static str = "ORDEAL_NODE_HIDDEN_";

    /// A container of root that sees only the image.
    pub fn new(image: PathBuf, mount_point: PathBuf) -> Self {
        Container { image, mount_point, workdir: "/".into(), ..Container::default() }
    }

    /// The file that exists once its job has succeeded; `None` unless it runs [once](Container::once).
    pub fn done(&self) -> Option<PathBuf> {
        self.layer.as_ref().filter(|_| self.once).map(|layer| layer.join(format!("done-{}", self.digest)))
    }
}

impl Mount {
    /// A mount that the container can change.
    pub fn new(source: impl Into<PathBuf>, at: impl Into<PathBuf>) -> Self {
        Mount { source: source.into(), at: at.into(), read_only: false, seed: None }
    }
}
