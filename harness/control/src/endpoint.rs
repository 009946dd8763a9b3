//! The control socket of one cluster, in a temporary folder that only its owner can enter.

use std::fs::{DirBuilder, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::os::unix::net::UnixListener;
use std::path::{Path, PathBuf};

use ordeal_planner::Scratch;

use crate::ControlError;
use crate::forward::Forwarder;

/// The address of a Unix socket has room for about 100 bytes, so a longer directory for temporary files is not used.
const TEMP_DIR_BYTES_MAX: usize = 64;

/// Where a cluster is controlled. It must be made outside the sandbox, and is removed when it is dropped there.
#[derive(Debug)]
pub struct Endpoint {
    folder: PathBuf,
    pub(crate) listener: UnixListener,
    pub(crate) forwarder: Forwarder,
    _scratch: Scratch,
}

impl Endpoint {
    /// Creates the socket. Callers wait until a [`crate::Server`] answers.
    ///
    /// # Errors
    /// The file system's error.
    pub fn new() -> Result<Self, ControlError> {
        Endpoint::create().map_err(ControlError::Socket)
    }

    fn create() -> io::Result<Self> {
        let temp_dir = Some(std::path::absolute(std::env::temp_dir())?)
            .filter(|dir| dir.as_os_str().len() <= TEMP_DIR_BYTES_MAX);
        let scratch = Scratch::new_in(temp_dir.as_deref().unwrap_or(Path::new("/tmp")))?;
        let folder = scratch.path().join("ordeal");
        DirBuilder::new().mode(0o700).create(&folder)?;
        let listener = UnixListener::bind(socket_in(&folder))?;
        std::fs::set_permissions(socket_in(&folder), Permissions::from_mode(0o600))?;
        // Commands inside must find this build, wherever it is installed.
        std::fs::create_dir(folder.join("bin"))?;
        std::os::unix::fs::symlink(std::env::current_exe()?, folder.join("bin/ordeal"))?;
        Ok(Endpoint { folder, listener, forwarder: Forwarder::new(), _scratch: scratch })
    }

    /// The path of the socket.
    pub fn socket(&self) -> PathBuf {
        socket_in(&self.folder)
    }

    /// The environment with which a command finds the socket, and the program `ordeal`.
    pub fn environment(&self) -> Vec<(String, String)> {
        let path = format!("{}:{}", self.bin().display(), std::env::var("PATH").unwrap_or_default());
        vec![("ORDEAL_CONTROL".to_owned(), self.socket().display().to_string()), ("PATH".to_owned(), path)]
    }

    pub(crate) fn folder(&self) -> &Path {
        &self.folder
    }

    pub(crate) fn bin(&self) -> PathBuf {
        self.folder.join("bin")
    }
}

fn socket_in(folder: &Path) -> PathBuf {
    folder.join("control")
}
