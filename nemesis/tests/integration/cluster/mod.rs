//! A small cluster of shell scripts in their own namespaces, for tests that need a real kernel.
//!
//! Each test starts its own program again under `unshare`. There, it is process 1 and has its own network, so it can't
//! affect the machine, and none of its processes outlives it.

mod namespace;
mod switch;

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, UdpSocket};
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};
use std::os::unix::fs::MetadataExt;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use nix::sched::{CloneFlags, unshare};
use ordeal_core::{
    BoxFuture, Cluster, ClusterSpec, End, Fabric, FaultStep, Launch, LaunchChange, LinkCounters, LinkRule,
    Machine, Nemesis, NodeSpec, Probe, names,
};
use ordeal_nemesis::{Fault, FaultContext, find};
use ordeal_testing::BOUND;
use serde_json::Value;

pub(crate) use self::namespace::inside;
use self::namespace::new_network;

pub(crate) const CLIENT: Ipv4Addr = Ipv4Addr::new(10, 78, 0, 254);

/// The script of a node that does nothing.
pub(crate) const IDLE: &str = "exec sleep 1000";

/// Process 1 of a node: starts the program, reaps orphans, and exits when the program does.
const INIT: &str = "\"$@\"; exit $?";

/// Runs the body of a test in new namespaces.
pub(crate) fn sandboxed(body: impl Future<Output = ()>) {
    ordeal_testing::need_program("ip", "iproute2");
    ordeal_testing::in_namespaces(|| tokio::runtime::Runtime::new().expect("a runtime").block_on(body));
}

/// Prints a line of test output.
#[expect(clippy::print_stdout, reason = "tests print their measurements")]
pub(crate) fn say(line: &str) {
    println!("{line}");
}

/// Builds a fault with a context of its own.
pub(crate) fn make(kind: &str) -> Fault {
    build_in(kind, &Arc::default())
}

/// The same for this machine.
pub(crate) fn build(kind: &str, machine: &Machine) -> Fault {
    let context = FaultContext { machine: machine.clone(), ..FaultContext::default() };
    build_in(kind, &Arc::new(context))
}

/// Builds a fault that shares this context with others.
pub(crate) fn build_in(kind: &str, context: &Arc<FaultContext>) -> Fault {
    find(kind).expect("registered").build(context)
}

/// Injects and probes, and prints how long each took. A fault waits for half of its duration at most, which
/// is [`BOUND`] here.
pub(crate) async fn inject(
    fault: &Fault,
    cluster: &TestCluster,
    args: Value,
) -> Result<(Value, Probe), String> {
    inject_for(fault, cluster, args, 2 * BOUND.as_millis() as u64).await
}

/// The same, with another duration.
pub(crate) async fn inject_for(
    fault: &Fault,
    cluster: &TestCluster,
    args: Value,
    for_ms: u64,
) -> Result<(Value, Probe), String> {
    let step = FaultStep::new(fault.name(), args, 0, for_ms);
    let start = Instant::now();
    let installed = fault.inject(cluster, &step, None).await.map_err(|error| error.to_string())?;
    let injected = start.elapsed();
    let start = Instant::now();
    let probe = fault.probe(cluster).await;
    say(&format!("  {} {}: inject {injected:.1?}, probe {:.1?}", fault.name(), step.args, start.elapsed()));
    say(&format!("    {installed} seen {}", probe.seen));
    Ok((installed, probe))
}

/// Like [`inject`], for a fault that must be proved.
pub(crate) async fn prove(fault: &Fault, cluster: &TestCluster, args: Value) -> (Value, Probe) {
    let (installed, probe) = inject(fault, cluster, args).await.unwrap();
    assert!(probe.proved, "{installed}: {}", probe.seen);
    (installed, probe)
}

/// Checks that an injection is refused with the expected arguments and those found, and returns the error.
pub(crate) async fn refuse(fault: &Fault, cluster: &TestCluster, args: Value) -> String {
    let found = names::named(&args).to_string();
    let error = inject(fault, cluster, args).await.unwrap_err();
    assert!(error.contains("expected") && error.contains(&found), "{}: {error}", fault.name());
    error
}

/// Probes and heals a fault that has not been injected.
pub(crate) async fn untouched(fault: &Fault, cluster: &TestCluster) {
    assert!(!fault.probe(cluster).await.proved, "nothing is injected yet");
    assert!(heal(fault, cluster).await.proved, "healing works without an injection");
}

/// The number of this process's threads with this name. The kernel lists a thread for a moment after it was joined, so
/// those that are exiting do not count.
pub(crate) fn threads(name: &str) -> usize {
    let counts = |stat: &String| {
        let Some((_, fields)) = stat.split_once(&format!(" ({name}) ")) else { return false };
        let flags: u32 = fields.split(' ').nth(6).expect("flags").parse().expect("a number");
        flags & nix::libc::PF_EXITING as u32 == 0
    };
    let tasks = std::fs::read_dir("/proc/self/task").expect("this process's threads");
    let stats = tasks.flatten().flat_map(|task| std::fs::read_to_string(task.path().join("stat")));
    stats.filter(counts).count()
}

/// Heals, and prints how long it took.
pub(crate) async fn heal(fault: &Fault, cluster: &TestCluster) -> Probe {
    let start = Instant::now();
    let probe = fault.heal(cluster).await.expect("healed");
    say(&format!("  {} heal {:.1?}: {}", fault.name(), start.elapsed(), probe.seen));
    probe
}

/// Waits for a condition.
pub(crate) async fn until(what: &str, condition: impl Fn() -> bool) {
    let start = Instant::now();
    while !condition() {
        assert!(start.elapsed() < BOUND, "waited {BOUND:?} for: {what}");
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}

fn ip(args: &str) {
    let output = Command::new("ip").args(args.split(' ')).output().expect("ip runs");
    assert!(output.status.success(), "ip {args}: {}", String::from_utf8_lossy(&output.stderr));
}

/// A state that a node reaches after its start.
#[derive(Clone, Copy)]
pub(crate) enum Milestone {
    Printed(&'static str),
    Exited,
}

pub(crate) struct TestCluster {
    spec: ClusterSpec,
    networks: Vec<OwnedFd>,
    /// The rules of the network's switch, if it is not the kernel's bridge.
    switch: Option<Arc<Mutex<switch::Rules>>>,
    children: Vec<Mutex<Option<Child>>>,
    script: String,
    /// Has a directory for each node, named by its ID, with its logs, and its data in `data`.
    pub(crate) home: tempfile::TempDir,
    changes: Mutex<BTreeMap<(usize, &'static str), LaunchChange>>,
    /// The events that faults have recorded by [`Cluster::note`].
    pub(crate) notes: Mutex<Vec<(&'static str, Value)>>,
    /// The result of [`Cluster::primaries`].
    pub(crate) primaries: Option<Vec<usize>>,
    /// The result of [`Cluster::joined`].
    joined: AtomicUsize,
    /// How many more times the system refuses to add a node.
    pub(crate) refusals: AtomicUsize,
    /// The nodes whose exit the cluster was told to expect, once per call.
    pub(crate) deaths_expected: Mutex<Vec<usize>>,
    start_awaits: Mutex<Option<Milestone>>,
}

impl TestCluster {
    /// Creates the nodes' networks, connected by a kernel bridge. Each node runs this shell script in its directory.
    /// Starts none of them.
    pub(crate) fn new(nodes: usize, script: &str) -> Self {
        ip("link add br0 type bridge");
        ip(&format!("addr add {CLIENT}/24 dev br0"));
        ip("link set br0 up");
        TestCluster::build(nodes, script, |node, fd| {
            ip(&format!("link add v{node} type veth peer name eth0 netns {fd}"));
            ip(&format!("link set v{node} master br0 up"));
        })
    }

    /// Like [`TestCluster::new`], but connected by a switch that applies link rules.
    pub(crate) fn switched(nodes: usize, script: &str) -> Self {
        let network = new_network();
        let mut ports = vec![("clients".to_owned(), End::Clients)];
        ports.extend((0..nodes).map(|node| (format!("v{node}"), End::Node(node))));
        let join = |name: &str, peer: &str, number: usize, fd: &str| {
            inside(network.as_fd(), || {
                let mac = format!("02:78:00:00:00:{number:02x}");
                ip(&format!("link add {name} type veth peer name {peer} address {mac} netns {fd}"));
                ip(&format!("link set {name} up"));
            });
        };
        join("clients", "eth0", 254, &std::process::id().to_string());
        ip(&format!("addr add {CLIENT}/24 dev eth0"));
        ip("link set eth0 up");
        let mut cluster = TestCluster::build(nodes, script, |node, fd| {
            join(&format!("v{node}"), "eth0", node + 1, fd);
        });
        cluster.switch = Some(switch::start(&network, ports));
        cluster
    }

    fn build(nodes: usize, script: &str, join: impl Fn(usize, &str)) -> Self {
        let home = tempfile::tempdir().expect("a directory");
        let networks: Vec<OwnedFd> = (0..nodes).map(|_| new_network()).collect();
        let nodes: Vec<NodeSpec> = (0..nodes)
            .map(|index| NodeSpec {
                index,
                id: format!("n{}", index + 1),
                ip: Ipv4Addr::new(10, 78, 0, index as u8 + 1),
                data_dir: home.path().join(format!("n{}/data", index + 1)),
            })
            .collect();
        for (node, network) in nodes.iter().zip(&networks) {
            let fd = format!("/proc/{}/fd/{}", std::process::id(), network.as_raw_fd());
            join(node.index, &fd);
            inside(network.as_fd(), || {
                ip(&format!("addr add {}/24 dev eth0", node.ip));
                ip("link set lo up");
                ip("link set eth0 up");
            });
        }
        let children = nodes.iter().map(|_| Mutex::new(None)).collect();
        let spec = ClusterSpec { founders: nodes.len(), nodes, clients: CLIENT };
        TestCluster {
            networks,
            switch: None,
            children,
            script: script.to_owned(),
            home,
            changes: Mutex::default(),
            notes: Mutex::default(),
            primaries: None,
            joined: AtomicUsize::new(spec.founders),
            refusals: AtomicUsize::new(0),
            deaths_expected: Mutex::default(),
            start_awaits: Mutex::default(),
            spec,
        }
    }

    /// Like [`TestCluster::new`], but also starts every node.
    pub(crate) fn started(nodes: usize, script: &str) -> Self {
        let cluster = TestCluster::new(nodes, script);
        (0..nodes).for_each(|node| cluster.spawn(node));
        cluster
    }

    /// Makes this number of nodes, the last ones, join later.
    pub(crate) fn joining(mut self, nodes: usize) -> Self {
        self.spec.founders -= nodes;
        self.joined = AtomicUsize::new(self.spec.founders);
        self
    }

    /// Makes [`Cluster::start`] wait for this from now on. Some faults give a node a fixed time after its start, which a
    /// busy machine may not meet.
    pub(crate) fn await_at_start(&self, milestone: Milestone) {
        *self.start_awaits.lock().expect("not poisoned") = Some(milestone);
    }

    pub(crate) fn spawn(&self, node: usize) {
        let mut child = self.children[node].lock().expect("not poisoned");
        if child.as_mut().is_some_and(is_running) {
            return;
        }
        std::fs::create_dir_all(&self.spec.nodes[node].data_dir).expect("a directory");
        let log = |stream| {
            let file =
                std::fs::OpenOptions::new().create(true).append(true).open(self.log_file(node, stream));
            file.expect("a log file")
        };
        let launch = self.launch(node).expect("a launch");
        *child = Some(inside(self.network(node), || {
            // The next child of this thread is process 1 of the new namespace.
            unshare(CloneFlags::CLONE_NEWPID).expect("unshare");
            ordeal_os::seccomp::suspend::install_offered();
            let mut program = Command::new("/bin/sh");
            program.args(["-c", INIT, "init"]).arg(&launch.program).args(&launch.args);
            program.envs(launch.env.iter().cloned());
            program.current_dir(self.home.path().join(&self.spec.nodes[node].id));
            program.stdin(Stdio::null()).stdout(log("stdout")).stderr(log("stderr"));
            // This forces a fork, as in the runner. After a vfork, the child would share the memory of this process, and a
            // clock fault that patches it then would skew the test's own clock.
            // SAFETY: the closure does nothing.
            unsafe { program.pre_exec(|| Ok(())) };
            program.spawn().expect("the node starts")
        }));
    }

    /// What the node has written to its standard output so far.
    pub(crate) fn stdout(&self, node: usize) -> String {
        std::fs::read_to_string(self.log_file(node, "stdout")).unwrap_or_default()
    }

    /// The processes of the node, except zombies; none while it is down.
    pub(crate) fn pids(&self, node: usize) -> Vec<i32> {
        let namespace = |pid: i32| std::fs::metadata(format!("/proc/{pid}/ns/pid")).ok().map(|m| m.ino());
        let Some(wanted) = self.init_pid(node).and_then(namespace) else {
            return Vec::new();
        };
        std::fs::read_dir("/proc")
            .expect("/proc")
            .filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok())
            .filter(|&pid| namespace(pid) == Some(wanted) && stat(pid).is_some_and(|s| s.0 != 'Z'))
            .collect()
    }

    /// The node's `sleep` processes.
    pub(crate) fn sleepers(&self, node: usize) -> Vec<i32> {
        let name = |pid: i32| std::fs::read_to_string(format!("/proc/{pid}/comm")).unwrap_or_default();
        self.pids(node).into_iter().filter(|&pid| name(pid) == "sleep\n").collect()
    }

    /// The processor time of each live process of the node, except its init, in clock ticks.
    pub(crate) fn usage(&self, node: usize) -> BTreeMap<i32, u64> {
        let init = self.init_pid(node);
        let ticks = |pid| Some((pid, stat(pid)?.1));
        self.pids(node).into_iter().filter(|&pid| Some(pid) != init).filter_map(ticks).collect()
    }

    /// Whether any process of the node is stopped.
    pub(crate) fn any_stopped(&self, node: usize) -> bool {
        self.pids(node).into_iter().filter_map(stat).any(|s| s.0 == 'T')
    }

    /// A UDP socket in the node's network.
    pub(crate) fn socket(&self, node: usize) -> UdpSocket {
        let ip = self.spec.nodes[node].ip;
        inside(self.network(node), || UdpSocket::bind((ip, 0)).expect("a socket"))
    }
}

/// The state and the processor time of a process.
fn stat(pid: i32) -> Option<(char, u64)> {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    let fields: Vec<&str> = stat.rsplit_once(')')?.1.split_whitespace().collect();
    Some((fields[0].chars().next()?, fields[11].parse::<u64>().ok()? + fields[12].parse::<u64>().ok()?))
}

/// Unlike the runner's process 1, this one starts under the clocks' filter, and is traced then. Waiting for it before
/// its end would take such a stop for an exit.
fn is_running(child: &mut Child) -> bool {
    let stat = std::fs::read_to_string(format!("/proc/{}/stat", child.id()));
    stat.is_ok_and(|stat| !stat.contains(") Z ")) || matches!(child.try_wait(), Ok(None))
}

/// Whether a datagram sent by one socket reaches the other within a tenth of a second.
pub(crate) fn arrives(from: &UdpSocket, to: &UdpSocket) -> bool {
    static SENT: AtomicU64 = AtomicU64::new(0);
    let sent = u128::from(SENT.fetch_add(1, Ordering::Relaxed)).to_be_bytes();
    if from.send_to(&sent, to.local_addr().expect("bound")).is_err() {
        return false;
    }
    to.set_read_timeout(Some(Duration::from_millis(100))).expect("settable");
    let mut received = [0; 16];
    // Ignores late datagrams of earlier calls.
    while let Ok(length) = to.recv(&mut received) {
        if received[..length] == sent {
            return true;
        }
    }
    false
}

impl Cluster for TestCluster {
    fn spec(&self) -> &ClusterSpec {
        &self.spec
    }

    fn init_pid(&self, node: usize) -> Option<i32> {
        let mut child = self.children[node].lock().expect("not poisoned");
        let child = child.as_mut()?;
        is_running(child).then(|| child.id() as i32)
    }

    fn network(&self, node: usize) -> BorrowedFd<'_> {
        self.networks[node].as_fd()
    }

    fn fabric(&self) -> &dyn Fabric {
        self
    }

    fn launch(&self, node: usize) -> Result<Launch, String> {
        let args = vec!["-c".to_owned(), self.script.clone()];
        let mut launch = Launch { program: "/bin/sh".into(), args, env: Vec::new() };
        for (_, change) in self.changes.lock().expect("not poisoned").iter().filter(|(key, _)| key.0 == node)
        {
            launch.change(change);
        }
        Ok(launch)
    }

    fn change_launch(&self, node: usize, owner: &'static str, change: LaunchChange) {
        self.changes.lock().expect("not poisoned").insert((node, owner), change);
    }

    fn log_file(&self, node: usize, stream: &str) -> PathBuf {
        self.home.path().join(&self.spec.nodes[node].id).join(format!("{stream}.log"))
    }

    fn note(&self, f: &'static str, value: Value) {
        self.notes.lock().expect("not poisoned").push((f, value));
    }

    fn last_acknowledged(&self) -> Option<usize> {
        None
    }

    fn expect_death(&self, node: usize) {
        self.deaths_expected.lock().expect("not poisoned").push(node);
    }

    fn expect_deaths(&self, node: usize) {
        self.expect_death(node);
    }

    fn gone(&self, node: usize) -> BoxFuture<'_, ()> {
        Box::pin(async move { until("the node is gone", || self.init_pid(node).is_none()).await })
    }

    fn start(&self, node: usize) -> BoxFuture<'_, Result<(), String>> {
        let was_down = self.init_pid(node).is_none();
        let printed_before = self.stdout(node).len();
        let milestone = *self.start_awaits.lock().expect("not poisoned");
        self.spawn(node);
        Box::pin(async move {
            match milestone {
                Some(Milestone::Printed(text)) if was_down => {
                    until(text, || self.stdout(node)[printed_before..].contains(text)).await;
                }
                Some(Milestone::Exited) => self.gone(node).await,
                _ => {}
            }
            Ok(())
        })
    }

    fn primaries(&self) -> BoxFuture<'_, Option<Vec<usize>>> {
        Box::pin(async { self.primaries.clone() })
    }

    fn ready(&self, node: usize) -> BoxFuture<'_, bool> {
        Box::pin(async move { self.init_pid(node).is_some() })
    }

    fn joined(&self) -> usize {
        self.joined.load(Ordering::Relaxed)
    }

    fn start_next(&self) -> BoxFuture<'_, Result<usize, String>> {
        let node = self.joined();
        if node == self.spec.nodes.len() {
            return Box::pin(async { Err("all nodes have joined".to_owned()) });
        }
        self.joined.store(node + 1, Ordering::Relaxed);
        self.spawn(node);
        Box::pin(async move { Ok(node) })
    }

    fn announce(&self, node: usize) -> BoxFuture<'_, Result<(), String>> {
        let refuse = |left: usize| left.checked_sub(1);
        let refused = self.refusals.fetch_update(Ordering::Relaxed, Ordering::Relaxed, refuse).is_ok();
        let answer = if refused { Err("no majority".to_owned()) } else { Ok(()) };
        assert!(self.init_pid(node).is_some(), "only a node that runs is announced");
        Box::pin(async move { answer })
    }
}

/// Cuts a link by a blackhole route at the sender, which then gets an error when it sends.
impl Fabric for TestCluster {
    fn cut(&self, from: usize, to: usize) -> Result<(), String> {
        let to = self.spec.nodes[to].ip;
        inside(self.network(from), || {
            ip(&format!("route replace blackhole {to}/32"));
        });
        Ok(())
    }

    fn mend(&self, from: usize, to: usize) -> Result<(), String> {
        let route = format!("blackhole {}/32", self.spec.nodes[to].ip);
        inside(self.network(from), || {
            // This fails if there is no such route, which is fine.
            let deleted = Command::new("ip").args(["route", "del"]).args(route.split(' ')).output();
            deleted.map(drop).map_err(|e| e.to_string())
        })
    }

    fn set(&self, owner: &'static str, from: End, to: End, rule: LinkRule) -> Result<(), String> {
        let switch = self.switch.as_ref().ok_or("this cluster has no switch")?;
        let mut rules = switch.lock().expect("not poisoned");
        rules.insert((owner, from, to), (rule, Instant::now()));
        Ok(())
    }

    fn clear(&self, owner: &'static str) -> Result<(), String> {
        if let Some(switch) = &self.switch {
            switch.lock().expect("not poisoned").retain(|key, _| key.0 != owner);
        }
        Ok(())
    }

    fn counters(&self, _: End, _: End) -> Option<LinkCounters> {
        None
    }
}
