//! The trivial node on which faults are tested. It does a little of everything that faults can disturb, and guarantees
//! nothing: it appends records to a log and syncs it, replaces a file by renaming, reads back, logs, and answers
//! connections.

use std::collections::BTreeSet;
use std::fs::{File, OpenOptions};
use std::io::{Read, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::unistd::{User, geteuid};
use ordeal_core::{
    BoxFuture, Client, ClusterSpec, Container, Home, Launch, Mount, NodeSpec, Target, TargetError,
};
use ordeal_runner::sandbox::THIS_PROGRAM;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

/// The command of `ordeal` that runs the node.
pub const COMMAND: &str = "__trivial-node";
/// The line that the node logs after every [`REPLACE_EVERY`] records; `crash-at-line` waits for it.
pub(crate) const LINE: &str = "replaced the state";
const OTHER_USER: &str = "nobody";
const PORT: u16 = 7000;
const PAUSE: Duration = Duration::from_millis(3);
/// Connections are served one at a time, so one that has gone silent must end.
const IDLE_TIMEOUT: Duration = Duration::from_secs(2);
const LOG_BYTES_MAX: u64 = 256 * 1024;
/// The state is replaced after this many records.
const REPLACE_EVERY: u64 = 4;

/// The target that starts such nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Trivial {
    Plain,
    /// As with `user` in a manifest.
    OtherUser,
    /// In an empty image, into which this program's libraries are mounted.
    InImage,
}

impl Target for Trivial {
    fn name(&self) -> &'static str {
        "trivial"
    }

    fn workloads(&self) -> &[&'static str] {
        &[]
    }

    fn launch(&self, node: &NodeSpec, _: &ClusterSpec) -> Result<Option<Launch>, TargetError> {
        let args = vec![COMMAND.to_owned(), node.ip.to_string(), node.data_dir.display().to_string()];
        let mut env = Vec::new();
        if *self == Trivial::InImage {
            let path = std::env::join_paths(library_folders()).unwrap_or_default();
            env.push(("LD_LIBRARY_PATH".to_owned(), path.display().to_string()));
        }
        Ok(Some(Launch { program: THIS_PROGRAM.into(), args, env }))
    }

    fn home(&self, _: &NodeSpec, _: &ClusterSpec) -> Result<Home, TargetError> {
        Ok(Home { user: (*self == Trivial::OtherUser).then(|| OTHER_USER.to_owned()), ..Home::default() })
    }

    fn container(&self, node: &NodeSpec, _: &ClusterSpec) -> Result<Option<Container>, TargetError> {
        if *self != Trivial::InImage {
            return Ok(None);
        }
        let folder = |name| {
            let path = node.data_dir.with_file_name(name);
            std::fs::create_dir_all(&path)
                .map_err(|e| TargetError::Unsupported(format!("cannot create {}: {e}", path.display())))?;
            Ok::<_, TargetError>(path)
        };
        // The node's own folder is mounted in the container, so the root is put together outside it.
        let mut container = Container::new(folder("../image")?, folder("../root")?);
        container.digest = "0".to_owned();
        container.layer = Some(folder(Container::LAYER)?);
        // The loader is found by a link in one of these.
        let loader = ["/lib", "/lib64"].map(PathBuf::from).into_iter().filter(|it| it.exists());
        for folder in loader.chain(library_folders()) {
            let mut mount = Mount::new(&folder, &folder);
            mount.read_only = true;
            container.mounts.push(mount);
        }
        Ok(Some(container))
    }

    fn ready<'a>(&'a self, node: &'a NodeSpec) -> BoxFuture<'a, bool> {
        Box::pin(async {
            // The kernel answers connections for a program that hangs: ask the program.
            let ask = async {
                let mut stream = tokio::net::TcpStream::connect((node.ip, PORT)).await?;
                stream.write_all(&[7]).await?;
                stream.read_u8().await
            };
            ask.await.is_ok_and(|byte| byte == 7)
        })
    }

    fn client(&self, _: &str, _: &NodeSpec) -> Result<Box<dyn Client>, TargetError> {
        Err(TargetError::Unsupported("the trivial target serves no workload".to_owned()))
    }
}

/// Why [`Trivial::OtherUser`] cannot start although other targets with a `user` might; `None` if it can.
pub(crate) fn no_other_user() -> Option<&'static str> {
    if !geteuid().is_root() {
        None
    } else if !matches!(User::from_name(OTHER_USER), Ok(Some(_))) {
        Some("there is no user `nobody`")
    } else {
        let is_private = std::fs::metadata(THIS_PROGRAM).is_ok_and(|it| it.mode() & 0o001 == 0);
        is_private.then_some("other users may not execute this program")
    }
}

/// The folders of the shared libraries that this process has loaded.
fn library_folders() -> BTreeSet<PathBuf> {
    let maps = std::fs::read("/proc/self/maps").unwrap_or_default();
    let folder = |line: &str| {
        let (folder, name) = line[line.find('/')?..].rsplit_once('/')?;
        (name.contains(".so") && !folder.is_empty()).then(|| PathBuf::from(folder))
    };
    String::from_utf8_lossy(&maps).lines().filter_map(folder).collect()
}

/// Runs the node until it fails.
///
/// # Errors
/// When it cannot listen, or its disk fails.
pub fn run_node(ip: Ipv4Addr, data_dir: &Path) -> std::io::Result<()> {
    let listener = TcpListener::bind((ip, PORT))?;
    std::thread::spawn(move || listener.incoming().flatten().for_each(echo));
    for number in 1.. {
        match record(data_dir, number) {
            // Out of descriptors or memory: try again later.
            Err(e) if matches!(e.raw_os_error(), Some(nix::libc::EMFILE | nix::libc::ENOMEM)) => {}
            done => done?,
        }
        if number % REPLACE_EVERY == 0 {
            writeln!(std::io::stderr(), "{LINE}")?;
        }
        std::thread::sleep(PAUSE);
    }
    Ok(())
}

fn record(dir: &Path, number: u64) -> std::io::Result<()> {
    let path = dir.join("log");
    let mut log = OpenOptions::new().create(true).append(true).open(&path)?;
    log.write_all(format!("{number:063}\n").as_bytes())?;
    log.sync_data()?;
    if log.metadata()?.len() > LOG_BYTES_MAX {
        log.set_len(0)?;
    }
    let mut first = [0; 64];
    let _ = File::open(&path)?.read(&mut first)?;
    if number.is_multiple_of(REPLACE_EVERY) {
        let new = dir.join("state.new");
        let mut state = File::create(&new)?;
        state.write_all(&first)?;
        state.sync_all()?;
        std::fs::rename(new, dir.join("state"))?;
    }
    Ok(())
}

fn echo(mut stream: TcpStream) {
    _ = stream.set_read_timeout(Some(IDLE_TIMEOUT));
    let mut byte = [0];
    while stream.read_exact(&mut byte).and_then(|()| stream.write_all(&byte)).is_ok() {}
}
