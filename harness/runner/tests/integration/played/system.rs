//! The system of played runs: its nodes, its target and its workload.

use std::io::{BufRead, BufReader, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::PathBuf;
use std::process::ExitCode;

use ordeal_core::null::{NullClient, NullWorkload};
use ordeal_core::{
    BoxFuture, Client, ClusterSpec, Launch, Membership, NodeSpec, Plan, Primary, Target, TargetError,
};
use ordeal_runner::sandbox::INIT_COMMAND;

use super::faults::TRIGGERED;

pub(super) const PORT: u16 = 7000;
/// The request that makes a node exit.
pub(super) const EXIT: &str = "exit";

/// A workload of endless pings.
pub(super) struct Idle;

impl ordeal_core::Workload for Idle {
    fn name(&self) -> &'static str {
        "idle"
    }

    fn generator(&self, _plan: &Plan) -> Box<dyn ordeal_core::Generator> {
        let ping = ordeal_core::Op::new("ping", ordeal_core::Key::Int(0), serde_json::Value::Null);
        Box::new(ordeal_core::Endless(move || ping.clone()))
    }

    fn final_generator(&self, plan: &Plan) -> Box<dyn ordeal_core::Generator> {
        NullWorkload.final_generator(plan)
    }

    fn checkers(&self, plan: &Plan) -> Vec<Box<dyn ordeal_core::Checker>> {
        NullWorkload.checkers(plan)
    }

    fn mutates(&self, _f: &str) -> bool {
        false
    }
}

/// Nodes that accept connections. Those of some kinds exit at once.
pub(super) struct Trivial {
    pub(super) kind: String,
}

impl Target for Trivial {
    fn name(&self) -> &str {
        "trivial"
    }

    fn workloads(&self) -> &[&'static str] {
        &["idle"]
    }

    fn launch(&self, node: &NodeSpec, _cluster: &ClusterSpec) -> Result<Option<Launch>, TargetError> {
        let program: PathBuf = std::env::current_exe().unwrap();
        let lives = !(self.kind == "never-starts" && node.index == 1);
        let role = match self.kind.as_str() {
            "disks" => "node-with-disk",
            "daemon" => "daemon",
            _ => "node",
        };
        let args = [role, &node.ip.to_string(), &lives.to_string(), node.data_dir.to_str().unwrap()];
        let env = vec![("NODE".to_owned(), node.id.clone())];
        Ok(Some(Launch { program, args: args.map(str::to_owned).to_vec(), env }))
    }

    fn ready<'a>(&'a self, node: &'a NodeSpec) -> BoxFuture<'a, bool> {
        Box::pin(async { tokio::net::TcpStream::connect((node.ip, PORT)).await.is_ok() })
    }

    fn client(&self, _workload: &str, _node: &NodeSpec) -> Result<Box<dyn Client>, TargetError> {
        Ok(Box::new(NullClient))
    }

    fn membership(&self) -> Option<&dyn Membership> {
        Some(self)
    }

    fn primary(&self) -> Option<&dyn Primary> {
        (self.kind == TRIGGERED).then_some(self as &dyn Primary)
    }
}

impl Primary for Trivial {
    /// The second node, while it runs.
    fn primaries<'a>(&'a self, cluster: &'a ClusterSpec, _down: &'a [usize]) -> BoxFuture<'a, Vec<usize>> {
        Box::pin(async { if self.ready(&cluster.nodes[1]).await { vec![1] } else { Vec::new() } })
    }
}

impl Membership for Trivial {
    fn join<'a>(&'a self, node: &'a NodeSpec, cluster: &'a ClusterSpec) -> BoxFuture<'a, Result<(), String>> {
        let (all, founders) = (cluster.nodes.len(), cluster.founders);
        std::fs::write(node.data_dir.join("told"), format!("{} of {all}, {founders} founders", node.id))
            .unwrap();
        Box::pin(async { Ok(()) })
    }
}

/// Prints the mounted disks and the limit of open files.
pub(super) fn say_disks() {
    let mounts = std::fs::read_to_string("/proc/self/mounts").unwrap();
    let disks: Vec<&str> = mounts.lines().filter(|line| line.contains(" fuse.ordeal ")).collect();
    println!("disks {}", disks.len());
    disks.iter().for_each(|line| println!("{}", line.split(' ').nth(1).unwrap()));
    let files = nix::sys::resource::getrlimit(nix::sys::resource::Resource::RLIMIT_NOFILE).unwrap();
    println!("files {}", files.0);
}

/// A node: prints its environment, then accepts connections until one says [`EXIT`]. It stores the file that any
/// other connection names.
pub(super) fn serve(ip: &str, lives: bool) -> ExitCode {
    if !lives {
        eprintln!("cannot live like this");
        return ExitCode::from(1);
    }
    let ip: Ipv4Addr = ip.parse().unwrap();
    let first = std::fs::read_to_string("/proc/1/cmdline").unwrap_or_default().contains(INIT_COMMAND);
    let host = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    println!("pid {} init {first} host {} env {}", std::process::id(), host.trim(), std::env::vars().count());
    let listener = TcpListener::bind(SocketAddr::from((ip, PORT))).unwrap();
    for connection in listener.incoming().flatten() {
        match BufReader::new(&connection).lines().next() {
            Some(Ok(request)) if request == EXIT => break,
            Some(Ok(path)) => println!("stored {path}: {:?}", store(&path)),
            _ => {}
        }
    }
    eprintln!("{} has had enough", std::env::var("NODE").unwrap_or_default());
    ExitCode::from(7)
}

fn store(path: &str) -> std::io::Result<()> {
    let mut file = std::fs::File::create(path)?;
    file.write_all(b"data")?;
    file.sync_all()
}
