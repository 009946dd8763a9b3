//! The calls to a running cluster.

use std::io::{self, BufRead, BufReader, Write};
use std::net::SocketAddr;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};

use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::{Value, json};

use crate::{
    Anomaly, CommandOutput, Completion, Error, ErrorCode, Injection, LogFile, Operations, Status, VERSION,
};

/// The control socket of a running cluster. Nodes are named as in faults: `n1`, `db-1`, or a role with one node.
///
/// Every call fails if the cluster has ended, and with [`Error::Refused`] if the request is wrong or impossible.
#[derive(Clone, Debug)]
pub struct Control {
    socket: PathBuf,
}

/// A line from the cluster.
#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Reply<T> {
    Ok(T),
    Error { code: ErrorCode, message: String },
}

/// The result in a line from the cluster.
pub(crate) fn parse<T: DeserializeOwned>(line: &str) -> Result<T, Error> {
    match serde_json::from_str(line)? {
        Reply::Ok(result) => Ok(result),
        Reply::Error { code, message } => Err(Error::Refused { code, message }),
    }
}

impl Control {
    /// The cluster with this socket.
    pub fn new(socket: impl Into<PathBuf>) -> Self {
        Control { socket: socket.into() }
    }

    /// The cluster in which this process runs, under `ordeal up` or `ordeal run --load`.
    pub fn from_env() -> Result<Self, Error> {
        std::env::var_os("ORDEAL_CONTROL")
            .filter(|path| !path.is_empty())
            .map(Control::new)
            .ok_or(Error::NoCluster)
    }

    /// The path of the socket.
    pub fn socket(&self) -> &Path {
        &self.socket
    }

    /// The nodes and the active faults.
    pub fn status(&self) -> Result<Status, Error> {
        self.call(json!({ "call": "status" }))
    }

    /// The nodes that consider themselves primary.
    pub fn primaries(&self) -> Result<Vec<String>, Error> {
        self.field("nodes", json!({ "call": "primary" }))
    }

    /// Injects a fault, written as for `--faults` but without a time, and returns when it is proved.
    pub fn inject(&self, fault: &str) -> Result<Injection, Error> {
        self.call(json!({ "call": "inject", "fault": fault }))
    }

    /// Heals a fault, and returns when that is proved. Its nodes may not be [ready](Control::wait_ready) yet.
    pub fn heal(&self, injection: &Injection) -> Result<(), Error> {
        self.heal_by_id(Some(injection.id)).map(drop)
    }

    /// Heals the fault with this id, or all that were injected on request. Returns those that were still active.
    pub fn heal_by_id(&self, id: Option<u64>) -> Result<Vec<Injection>, Error> {
        self.field("healed", json!({ "call": "heal", "id": id }))
    }

    /// Waits until all nodes are ready, except those that an active fault on request has stopped or affects.
    pub fn wait_ready(&self) -> Result<(), Error> {
        self.call(json!({ "call": "wait-ready" })).map(|IgnoredAny| ())
    }

    /// An address at which this process reaches a TCP port of a node. From outside the sandbox it is on the loopback
    /// interface, and its connections go through the clients' network, with its faults.
    pub fn address(&self, node: &str, port: u16) -> Result<SocketAddr, Error> {
        self.field("address", json!({ "call": "address", "node": node, "port": port }))
    }

    /// Runs and records an operation of the workload. `key` and `value` are null where it has none.
    pub fn invoke(
        &self,
        node: &str,
        f: &str,
        key: impl Into<Value>,
        value: impl Into<Value>,
    ) -> Result<Completion, Error> {
        self.call(json!({ "call": "invoke", "node": node, "f": f, "key": key.into(), "value": value.into() }))
    }

    /// Starts the workload's load in the background.
    pub fn start_load(&self) -> Result<(), Error> {
        self.call(json!({ "call": "start-load" })).map(|IgnoredAny| ())
    }

    /// Stops it, and returns the numbers of all operations so far.
    pub fn stop_load(&self) -> Result<Operations, Error> {
        self.field("operations", json!({ "call": "stop-load" }))
    }

    /// Runs a command inside a node, for at most a minute.
    pub fn exec(&self, node: &str, command: &[impl AsRef<str>]) -> Result<CommandOutput, Error> {
        let command: Vec<&str> = command.iter().map(AsRef::as_ref).collect();
        self.call(json!({ "call": "exec", "node": node, "command": command }))
    }

    /// The last lines of each of a node's logs.
    pub fn logs(&self, node: &str, lines: usize) -> Result<Vec<LogFile>, Error> {
        self.field("files", json!({ "call": "logs", "node": node, "lines": lines }))
    }

    /// The violations in what was recorded so far. Some, such as lost data, only show when the cluster stops.
    pub fn check(&self) -> Result<Vec<Anomaly>, Error> {
        self.field("anomalies", json!({ "call": "check" }))
    }

    fn field<T: DeserializeOwned>(&self, name: &str, request: Value) -> Result<T, Error> {
        Ok(T::deserialize(&self.call::<Value>(request)?[name])?)
    }

    /// Sends any request of the protocol, a JSON object, and returns its result. Each call has its own connection, so
    /// that threads do not wait for one another.
    pub fn call<T: DeserializeOwned>(&self, mut request: Value) -> Result<T, Error> {
        if let Some(fields) = request.as_object_mut() {
            fields.entry("version").or_insert(VERSION.into());
        }
        let exchange = || {
            let (mut stream, mut line) = (UnixStream::connect(&self.socket)?, String::new());
            stream.write_all(format!("{request}\n").as_bytes())?;
            match BufReader::new(stream).read_line(&mut line)? {
                0 => Err(io::ErrorKind::UnexpectedEof.into()),
                _ => Ok(line),
            }
        };
        parse(&exchange().map_err(|error| Error::Connection { socket: self.socket.clone(), error })?)
    }
}
