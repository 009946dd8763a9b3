//! Checks whether a node is ready. The runner limits the time of each check.

use std::io::{Read, Seek, SeekFrom};
use std::net::SocketAddr;
use std::path::Path;

use ordeal_core::{HttpStatus, NodeSpec};
use ordeal_workloads::http::{HttpClient, Method};
use serde::Deserialize;
use tokio::net::TcpStream;

/// How much of a log is in memory at a time.
const PIECE_BYTES: u64 = 1 << 20;
/// The logs of a node that are searched for a text.
const LOGS: [&str; 2] = ["stdout.log", "stderr.log"];

/// When a node is ready.
#[derive(Clone, Debug, Deserialize)]
#[serde(
    untagged,
    expecting = "expected a path like \"/health\", { port = 6379 }, { log = \"ready\" } or { command = [\"./is-ready\"] }"
)]
pub(super) enum Ready {
    /// When this path answers 2xx at the clients' port.
    Path(String),
    /// When another condition holds.
    Condition(Condition),
}

impl Ready {
    pub(super) fn command(&self) -> Option<&Vec<String>> {
        if let Ready::Condition(Condition::Command(command)) = self { Some(command) } else { None }
    }
}

#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub(super) enum Condition {
    /// This port accepts connections.
    Port(u16),
    /// One of these does.
    Ports(Vec<u16>),
    /// The node has printed this text since it was started.
    Log(String),
    /// This command succeeds.
    Command(Vec<String>),
}

/// Whether the port accepts connections.
///
/// # Errors
/// The address or request, and how it failed.
pub(super) async fn port(address: SocketAddr) -> Result<(), String> {
    let connected = TcpStream::connect(address).await;
    connected.map(drop).map_err(|e| format!("connecting to {address}: {e}"))
}

/// Whether one of the node's ports accepts connections.
///
/// # Errors
/// As [`port`].
pub(super) async fn any_port(node: &NodeSpec, ports: &[u16]) -> Result<(), String> {
    let mut refusals = Vec::new();
    for number in ports {
        match port(SocketAddr::from((node.ip, *number))).await {
            Ok(()) => return Ok(()),
            Err(why) => refusals.push(why),
        }
    }
    Err(refusals.join(", "))
}

/// Whether the path answers 2xx, or 501 if the server may lack it.
///
/// # Errors
/// As [`port`].
pub(super) async fn path(
    mut http: HttpClient,
    address: SocketAddr,
    path: &str,
    may_lack_it: bool,
) -> Result<(), String> {
    let asked = format!("GET http://{address}{path}");
    match crate::probe::send(&mut http, Method::GET, path, &[]).await {
        Ok(reply) if (200..=299).contains(&reply.status) => Ok(()),
        Ok(reply) if may_lack_it && HttpStatus(reply.status) == HttpStatus::NOT_IMPLEMENTED => Ok(()),
        Ok(reply) => Err(format!("{asked}: {}", reply.quote())),
        Err(e) => Err(format!("{asked}: {e}")),
    }
}

/// The lengths of a node's logs.
pub(super) fn log_lengths(node: &NodeSpec) -> [u64; 2] {
    LOGS.map(|name| home(node).join(name).metadata().map_or(0, |metadata| metadata.len()))
}

/// Whether the node has printed this text since its logs had these lengths.
///
/// # Errors
/// If it has not.
pub(super) fn log(node: &NodeSpec, text: &str, since: [u64; 2]) -> Result<(), String> {
    let mut logs = LOGS.iter().zip(since);
    let printed = logs.any(|(name, from)| contains(&home(node).join(name), from, text).unwrap_or(false));
    if printed { Ok(()) } else { Err(format!("{} has not printed `{text}`", node.id)) }
}

/// Whether the file has this text after its first `from` bytes.
fn contains(path: &Path, from: u64, text: &str) -> std::io::Result<bool> {
    let mut file = ordeal_os::beneath::open_log(path)?;
    for start in (from..=file.metadata()?.len()).step_by(PIECE_BYTES as usize) {
        let mut piece = Vec::new();
        file.seek(SeekFrom::Start(start))?;
        // Pieces overlap, because the text may cross their border.
        (&file).take(PIECE_BYTES + text.len() as u64).read_to_end(&mut piece)?;
        if String::from_utf8_lossy(&piece).contains(text) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The directory of a node's logs.
pub(super) fn home(node: &NodeSpec) -> &Path {
    node.data_dir.parent().unwrap_or(&node.data_dir)
}
