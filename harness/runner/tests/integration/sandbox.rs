//! Integration tests of the sandbox and the cluster: real namespaces, networks and processes.
//!
//! The test program runs itself again for every run (only a process with one thread can enter a sandbox), as a node's
//! init process, and as a node.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::io::{BufRead, BufReader};
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use ordeal_core::null::{NullClient, NullWorkload};
use ordeal_core::{
    BoxFuture, Client, Cluster, ClusterSpec, Decision, Event, EventKind, Fault, FaultStep, History, Launch,
    Membership, NodeSpec, Observation, Order, Plan, Primary, Probe, Rng, Scheduler, Target, TargetError,
    Timeline, Words,
};
use ordeal_runner::sandbox::{self, INIT_COMMAND};
use ordeal_runner::{LiveCluster, Progress, RunConfig, RunDir, run, run_on};
use ordeal_testing::{need_namespaces, skip};
use serde_json::json;
use tokio::sync::watch;

const PORT: u16 = 7000;
const CAPTURE: &str = "packets.pcap";
/// A run in which a node joins, and the fault that starts it.
const JOINING: &str = "joining";
/// A run in which each fault has a trigger.
const TRIGGERED: &str = "triggered";
/// A run whose faults a [`Reactive`] chooses.
const REACTIVE: &str = "reactive";

/// Plays the part that the command line names, if any: a run, a node, or the init process of a node.
pub(crate) fn play_part() -> Option<ExitCode> {
    let argv: Vec<OsString> = std::env::args_os().collect();
    let words: Vec<&str> = argv.iter().filter_map(|a| a.to_str()).collect();
    Some(match words.get(1).copied() {
        Some(INIT_COMMAND) => ExitCode::from(sandbox::init_main(&argv[2..]) as u8),
        Some("node-with-disk") => {
            say_disks();
            serve(words[2], words[3].parse().unwrap())
        }
        Some("node") => serve(words[2], words[3].parse().unwrap()),
        Some("run") => inside(Path::new(words[2]), words[3]),
        _ => return None,
    })
}

fn this(args: &[&str]) -> Command {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args(args);
    command
}

// ---- the cases ----

#[test]
fn five_nodes_run_and_leave_nothing() {
    need_namespaces();
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let run_dir = dir.join("run");
    let before = host_interfaces();
    let out = this(&["run", run_dir.to_str().unwrap(), "good"]).output().unwrap();
    assert!(out.status.success(), "{}", String::from_utf8_lossy(&out.stderr));
    assert_eq!(host_interfaces(), before, "the host's interfaces are unchanged");
    assert_eq!(survivors(&run_dir), Vec::<String>::new());
    let history = read(&run_dir);
    let phases: Vec<&str> =
        history.events.iter().filter(|e| e.f == "phase").map(|e| e.value.as_str().unwrap()).collect();
    assert_eq!(phases, ["start", "warm-up", "load", "heal", "settle", "stop"]);
    for i in 1..=5 {
        let printed = std::fs::read_to_string(run_dir.join(format!("nodes/n{i}/stdout.log"))).unwrap();
        // It has its own PID namespace with an init process, host name and /proc, and inherits no variables.
        // The target's variable, and two for assertions.
        assert_eq!(printed, format!("pid 2 init true host n{i} env 3\n"));
    }
}

#[test]
fn an_unexpected_exit_of_a_node_is_recorded() {
    need_namespaces();
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let run_dir = dir.join("run");
    let out = this(&["run", run_dir.to_str().unwrap(), "exits"]).output().unwrap();
    assert!(out.status.success(), "{}", String::from_utf8_lossy(&out.stderr));
    let history = read(&run_dir);
    let death = history.events.iter().find(|e| e.f == "node-exited").expect("the exit is recorded");
    assert_eq!(death.value["node"], "n2");
    assert!(death.value["status"].as_str().unwrap().contains('7'), "{}", death.value);
    let log: Vec<&str> =
        death.value["log"].as_array().unwrap().iter().filter_map(|line| line.as_str()).collect();
    assert_eq!((log.first(), log.last()), (Some(&"stdout:"), Some(&"n2 has had enough")), "{log:?}");
    let after = history.events.iter().filter(|e| e.f == "phase" && e.value == "settle").count();
    assert_eq!(after, 1, "the node was restarted, and the run continued");
}

#[test]
fn a_node_that_never_starts_is_an_error_with_its_output() {
    need_namespaces();
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let run_dir = dir.join("run");
    let out = this(&["run", run_dir.to_str().unwrap(), "never-starts"]).output().unwrap();
    assert!(!out.status.success());
    let printed = String::from_utf8_lossy(&out.stderr);
    assert!(printed.contains("did not start") && printed.contains("cannot live like this"), "{printed}");
    assert_eq!(survivors(&run_dir), Vec::<String>::new());
}

#[test]
fn a_node_sees_no_disk_but_its_own() {
    need_namespaces();
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    if let Err(e) = std::fs::File::options().read(true).write(true).open("/dev/fuse") {
        skip(format!("/dev/fuse cannot be opened: {e}"));
    }
    let run_dir = dir.join("run");
    let out = this(&["run", run_dir.to_str().unwrap(), "disks"]).output().unwrap();
    assert!(out.status.success(), "{}", String::from_utf8_lossy(&out.stderr));
    for i in 1..=5 {
        let printed = std::fs::read_to_string(run_dir.join(format!("nodes/n{i}/stdout.log"))).unwrap();
        // The harness has raised its own limit of open files, but the node gets the original one.
        let own = run_dir.join(format!("nodes/n{i}/disk"));
        let disks = if i <= 2 { format!("{}\n", own.display()) } else { String::new() };
        let expected = format!("disks {}\n{disks}files {FILES_MAX}\n", u8::from(i <= 2));
        assert!(printed.starts_with(&expected), "{printed}");
    }
}

/// Mounts a disk without a server for each of two nodes, and raises the limit of open files.
fn mount_disks(dir: &RunDir) {
    for id in ["n1", "n2"] {
        let point = dir.node(id).join("disk");
        std::fs::create_dir_all(&point).unwrap();
        let device = std::fs::File::options().read(true).write(true).open("/dev/fuse").unwrap();
        let fd = std::os::fd::IntoRawFd::into_raw_fd(device);
        let (uid, gid) = (nix::unistd::geteuid(), nix::unistd::getegid());
        let options = format!("fd={fd},rootmode=40000,user_id={uid},group_id={gid}");
        let flags = nix::mount::MsFlags::empty();
        nix::mount::mount(Some("test"), &point, Some("fuse.ordeal"), flags, Some(options.as_str())).unwrap();
    }
    limit_files(FILES_MAX + 1);
}

/// The limit of open files of nodes in the test of disks.
const FILES_MAX: u64 = 300;

fn limit_files(soft: u64) {
    let files = nix::sys::resource::Resource::RLIMIT_NOFILE;
    let (_, hard) = nix::sys::resource::getrlimit(files).unwrap();
    nix::sys::resource::setrlimit(files, soft, hard).unwrap();
}

#[test]
fn killing_the_harness_leaves_nothing() {
    need_namespaces();
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let run_dir = dir.join("run");
    let before = host_interfaces();
    let mut harness =
        this(&["run", run_dir.to_str().unwrap(), "long"]).stderr(Stdio::null()).spawn().unwrap();
    wait_for("the load to begin", || {
        std::fs::read_to_string(run_dir.join("history.jsonl")).is_ok_and(|text| text.contains("\"load\""))
    });
    assert!(!survivors(&run_dir).is_empty(), "the nodes run before the harness is killed");
    harness.kill().unwrap();
    harness.wait().unwrap();
    wait_for("everything to be gone", || survivors(&run_dir).is_empty());
    assert_eq!(host_interfaces(), before);
    let mounts = std::fs::read_to_string("/proc/self/mounts").unwrap();
    assert!(!mounts.contains(run_dir.to_str().unwrap()));
    assert!(read(&run_dir).operations().is_ok(), "the recorded history is usable");
}

#[test]
fn a_captured_run_goes_through_the_switch() {
    need_namespaces();
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let run_dir = dir.join("run");
    let out = this(&["run", run_dir.to_str().unwrap(), "captured"]).output().unwrap();
    assert!(out.status.success(), "{}", String::from_utf8_lossy(&out.stderr));
    let capture = std::fs::read(run_dir.join(CAPTURE)).unwrap();
    // Readiness checks, sent from the clients' address to the first and to the last node.
    for node in [1, 5] {
        let addresses = [10, 78, 0, 254, 10, 78, 0, node];
        assert!(capture.windows(8).any(|bytes| bytes == addresses), "nothing to node {node} was captured");
    }
}

#[test]
fn clients_use_their_node_once_it_has_joined() {
    need_namespaces();
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let run_dir = dir.join("run");
    let out = this(&["run", run_dir.to_str().unwrap(), JOINING]).output().unwrap();
    assert!(out.status.success(), "{}", String::from_utf8_lossy(&out.stderr));
    assert_eq!(std::fs::read_to_string(run_dir.join("nodes/n5/data/told")).unwrap(), "n5 of 5, 4 founders");
    let history = read(&run_dir);
    let joined = |e: &Event| e.f == "inject" && e.kind == EventKind::Info && e.value["proved"] == true;
    let joined = history.events.iter().find(|e| joined(e)).expect("it has joined");
    let of_n5 = |e: &&Event| e.node.as_deref() == Some("n5") && e.kind == EventKind::Invoke;
    let asked: Vec<&Event> = history.events.iter().filter(of_n5).collect();
    assert!(asked.iter().filter(|e| e.f == "ping").count() > 0, "its clients send requests to it");
    let begun = history.events.iter().find(|e| e.f == "inject").unwrap();
    assert!(begun.time < joined.time && asked.iter().all(|e| e.time > begun.time), "no earlier requests");
    let before = |e: &&Event| e.f == "ping" && e.time < begun.time && e.kind == EventKind::Invoke;
    let clients: BTreeSet<Option<u64>> =
        history.events.iter().filter(before).map(|e| e.process.client()).collect();
    assert!(clients.len() >= 5, "until then, its clients used another node");
    assert!(!asked.iter().any(|e| clients.contains(&e.process.client())), "then, new clients use it");
}

#[test]
fn faults_are_injected_when_their_triggers_occur() {
    need_namespaces();
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let run_dir = dir.join("run");
    let out = this(&["run", run_dir.to_str().unwrap(), TRIGGERED]).output().unwrap();
    assert!(out.status.success(), "{}", String::from_utf8_lossy(&out.stderr));
    let history = read(&run_dir);
    let place = |f: &str, fault: &str| {
        let is_it = |e: &&Event| e.f == f && e.kind == EventKind::Info && e.value["fault"] == fault;
        history.events.iter().find(is_it).unwrap_or_else(|| panic!("no {f} of {fault}"))
    };
    for (fault, event, at) in [
        (RESTART, "20 `ping` operations were acknowledged", None),
        ("pause", "a `ping` was sent to n3", Some("n3")),
        ("loss", "a node logged `host n2`", Some("n2")),
        ("partition", "a node became primary", Some("n2")),
    ] {
        let (triggered, injected) = (place("triggered", fault), place("inject", fault));
        assert_eq!(triggered.value["event"], event);
        assert!(at.is_none_or(|at| triggered.value["node"] == at), "{}", triggered.value);
        assert!(triggered.index < injected.index);
        assert_eq!(injected.value["installed"]["node"], triggered.value["node"], "the trigger's node");
    }
    let load = history.events.iter().find(|e| e.f == "phase" && e.value == "load").unwrap().index;
    let restart = place("triggered", RESTART).index;
    let answered =
        |e: &&Event| e.f == "ping" && e.kind == EventKind::Ok && (load..restart).contains(&e.index);
    assert!(history.events.iter().filter(answered).count() >= 20);
    let never = place("inject", "kill").value["error"].as_str().unwrap();
    assert!(never.starts_with("the load ended before 1000000 writes were acknowledged (0 were)"), "{never}");
    let begun = Timeline::of(&history.events).faults;
    assert_eq!(begun.iter().filter(|fault| fault.fault == "kill").count(), 0, "it was skipped");
}

fn wait_for(what: &str, condition: impl Fn() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(30);
    while !condition() {
        assert!(Instant::now() < deadline, "timed out waiting for {what}");
        std::thread::sleep(Duration::from_millis(10));
    }
}

fn read(run_dir: &Path) -> History {
    History::parse(&std::fs::read_to_string(run_dir.join("history.jsonl")).unwrap()).unwrap()
}

fn host_interfaces() -> Vec<String> {
    let mut names: Vec<String> = std::fs::read_dir("/sys/class/net")
        .unwrap()
        .map(|e| e.unwrap().file_name().into_string().unwrap())
        .collect();
    names.sort();
    names
}

/// The command lines of running processes that mention the run directory, as every process of a run does.
fn survivors(run_dir: &Path) -> Vec<String> {
    let me = std::process::id().to_string();
    let processes = std::fs::read_dir("/proc").unwrap().flatten();
    let lines = processes.filter(|e| e.file_name().to_str() != Some(&me)).filter_map(|e| {
        let line = std::fs::read(e.path().join("cmdline")).ok()?;
        Some(String::from_utf8_lossy(&line).replace('\0', " "))
    });
    lines.filter(|line| line.contains(run_dir.to_str().unwrap())).collect()
}

#[test]
fn a_scheduler_decides_by_what_it_observes() {
    need_namespaces();
    let dir = tempfile::tempdir().unwrap();
    let run_dir = dir.path().join("run");
    let out = this(&["run", run_dir.to_str().unwrap(), REACTIVE]).output().unwrap();
    assert!(out.status.success(), "{}", String::from_utf8_lossy(&out.stderr));
    let events = read(&run_dir).events;
    let injection = events.iter().position(|event| event.f == "inject").unwrap();
    assert!(events[..injection].iter().filter(|event| event.kind == EventKind::Ok).count() >= 20);
    assert!(events.iter().any(|event| event.f == "stopped-at-violation" && event.value == "healed"));
}

// ---- inside the sandbox ----

/// Enters the sandbox and runs a small plan against nodes of this kind.
fn inside(path: &Path, kind: &str) -> ExitCode {
    if kind == "disks" {
        limit_files(FILES_MAX);
    }
    if let Err(code) = crate::common::enter() {
        return code;
    }
    let dir = RunDir::create(path).unwrap();
    if kind == "disks" {
        mount_disks(&dir);
    }
    let (_interrupt, interrupted) = watch::channel(false);
    let progress = Arc::new(Progress::default());
    let duration_ms = if ["long", TRIGGERED, REACTIVE].contains(&kind) { 60_000 } else { 300 };
    let config = RunConfig {
        plan: match kind {
            JOINING => Plan { nodes: 4, joining: 1, faults: vec![join_at(400)], ..plan(1_000) },
            TRIGGERED => Plan { faults: triggered_steps(), ..plan(duration_ms) },
            _ => plan(duration_ms),
        },
        target: Arc::new(Trivial { kind: kind.to_owned() }),
        workload: Arc::new(Idle),
        faults: match kind {
            JOINING => test_faults(&[JOINING], &progress),
            TRIGGERED => test_faults(&["kill", "pause", "loss", "partition", RESTART], &progress),
            REACTIVE => test_faults(&["pause"], &progress),
            _ => Vec::new(),
        },
        dir,
        harness: std::env::current_exe().unwrap(),
        class: |_| None,
        capture: (kind == "captured").then(|| path.join(CAPTURE)),
        progress,
        interrupt: interrupted,
    };
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().unwrap();
    let ran = runtime.block_on(async {
        if kind != REACTIVE {
            return run(config).await;
        }
        let mut scheduler =
            Reactive { acknowledged: 0, ordered: false, progress: Arc::clone(&config.progress) };
        run_on(&LiveCluster::create(config).await?, &mut scheduler).await
    });
    match ran {
        Ok(_) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}

fn plan(duration_ms: u64) -> Plan {
    Plan {
        nodes: 5,
        concurrency: 5,
        rate: Some(200.0),
        warmup_ms: 100,
        duration_ms,
        op_timeout_ms: 1_000,
        ready_timeout_ms: 20_000,
        seed: 1,
        ..Plan::nothing("null", "trivial")
    }
}

fn join_at(at_ms: u64) -> FaultStep {
    FaultStep { at_ms, for_ms: 100, fault: JOINING.to_owned(), args: serde_json::Value::Null, trigger: None }
}

/// Starts another node, and adds it to the system.
async fn join(cluster: &dyn Cluster) -> Result<serde_json::Value, String> {
    assert_eq!(cluster.joined(), 4);
    assert!(cluster.start(4).await.unwrap_err().contains("n5 has not joined yet"));
    let node = cluster.start_next().await?;
    cluster.announce(node).await?;
    assert!(cluster.start_next().await.unwrap_err().contains("all nodes have joined"));
    assert!(cluster.joined() == 5 && cluster.init_pid(4).is_some());
    Ok(node.into())
}

/// The fault that restarts a node.
const RESTART: &str = "restart";

/// The restart of a node triggers some of the others, so it is repeated until they were injected.
fn triggered_steps() -> Vec<FaultStep> {
    let restart = (RESTART, json!({"event": "acknowledged", "count": 20, "f": "ping"}));
    let triggers = [
        ("kill", json!({"event": "acknowledged", "count": 1_000_000})),
        ("pause", json!({"event": "during", "f": "ping", "node": "n3"})),
        ("loss", json!({"event": "logged", "text": "host n2"})),
        ("partition", json!({"event": "primary"})),
    ];
    let triggers = triggers.into_iter().chain(std::iter::repeat_n(restart, 100));
    let step = |(fault, trigger): (&str, _)| FaultStep {
        at_ms: 0,
        for_ms: 1,
        fault: fault.to_owned(),
        args: json!({}),
        trigger: serde_json::from_value(trigger).unwrap(),
    };
    triggers.map(step).collect()
}

/// Orders one fault after 20 acknowledgements, and ends the load when it sees its healing.
struct Reactive {
    acknowledged: u32,
    ordered: bool,
    progress: Arc<Progress>,
}

impl Scheduler for Reactive {
    fn next(&mut self, now_ms: u64) -> Decision {
        if self.acknowledged < 20 || std::mem::replace(&mut self.ordered, true) {
            return Decision::Wait;
        }
        let step = FaultStep {
            at_ms: now_ms,
            for_ms: 10,
            fault: "pause".to_owned(),
            args: json!({}),
            trigger: None,
        };
        Decision::Inject(Order::new(0, step))
    }

    fn observe(&mut self, observation: Observation<'_>) {
        match observation {
            Observation::Event(event) if event.kind == EventKind::Ok => self.acknowledged += 1,
            Observation::Event(event) if event.f == "heal" => self.progress.end_load("healed"),
            _ => {}
        }
    }

    fn observes_operations(&self) -> bool {
        true
    }
}

/// The faults with these names. With [`triggered_steps`], the load ends when all but the impossible one were injected.
fn test_faults(names: &[&'static str], progress: &Arc<Progress>) -> Vec<Arc<dyn Fault>> {
    let left = Arc::new(Mutex::new(BTreeSet::from(["pause", "loss", "partition", RESTART])));
    let fault = |&name: &&'static str| -> Arc<dyn Fault> {
        Arc::new(TestFault { name, left: Arc::clone(&left), progress: Arc::clone(progress) })
    };
    names.iter().map(fault).collect()
}

/// A fault of these tests. [`JOINING`] starts a node and [`RESTART`] restarts n2. The others only return the node of
/// their trigger.
struct TestFault {
    name: &'static str,
    /// The triggered faults that were not injected yet.
    left: Arc<Mutex<BTreeSet<&'static str>>>,
    progress: Arc<Progress>,
}

impl Fault for TestFault {
    fn name(&self) -> &'static str {
        self.name
    }

    fn about(&self) -> &'static str {
        "exists only in these tests"
    }

    fn draw(&self, _: &mut Rng, _: usize, _: bool) -> serde_json::Value {
        serde_json::Value::Null
    }

    fn read(&self, _: Words, _: &mut Rng, _: usize, _: bool) -> Result<serde_json::Value, String> {
        Err("never asked for by name".to_owned())
    }

    fn inject<'a>(
        &'a self,
        cluster: &'a dyn Cluster,
        _: &'a FaultStep,
    ) -> BoxFuture<'a, Result<serde_json::Value, String>> {
        Box::pin(async move {
            if self.name == JOINING {
                return join(cluster).await;
            }
            if self.name == RESTART {
                cluster.expect_death(1);
                let init = nix::unistd::Pid::from_raw(cluster.init_pid(1).unwrap());
                nix::sys::signal::kill(init, nix::sys::signal::Signal::SIGKILL).unwrap();
                cluster.gone(1).await;
                cluster.start(1).await?;
            }
            let node = cluster.trigger_node().ok_or("no trigger")?;
            let mut left = self.left.lock().unwrap();
            left.remove(self.name);
            if left.is_empty() {
                self.progress.end_load("all were injected");
            }
            Ok(json!({ "node": node }))
        })
    }

    fn probe<'a>(&'a self, _: &'a dyn Cluster) -> BoxFuture<'a, Probe> {
        Box::pin(async { Probe { proved: true, seen: serde_json::Value::Null } })
    }

    fn heal<'a>(&'a self, _: &'a dyn Cluster) -> BoxFuture<'a, Result<Probe, String>> {
        Box::pin(async { Ok(Probe { proved: true, seen: serde_json::Value::Null }) })
    }
}

/// A workload of endless pings.
struct Idle;

impl ordeal_core::Workload for Idle {
    fn name(&self) -> &'static str {
        "idle"
    }

    fn about(&self) -> &'static str {
        "pings"
    }

    fn generator(&self, _plan: &Plan) -> Box<dyn ordeal_core::Generator> {
        let ping = ordeal_core::Op::new("ping", ordeal_core::Key::Int(0), serde_json::Value::Null);
        Box::new(ordeal_core::Mix::new(Rng::new(1)).with(1, move |_, _| ping.clone()))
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

/// Nodes that accept connections. Those of some kinds exit.
struct Trivial {
    kind: String,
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
        let lifetime_ms = match (self.kind.as_str(), node.index) {
            ("never-starts", 1) => "0",
            ("exits", 1) => "200",
            _ => "3600000",
        };
        let role = if self.kind == "disks" { "node-with-disk" } else { "node" };
        let args = [role, &node.ip.to_string(), lifetime_ms, node.data_dir.to_str().unwrap()];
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
    fn primaries<'a>(&'a self, cluster: &'a ClusterSpec) -> BoxFuture<'a, Vec<usize>> {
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
fn say_disks() {
    let mounts = std::fs::read_to_string("/proc/self/mounts").unwrap();
    let disks: Vec<&str> = mounts.lines().filter(|line| line.contains(" fuse.ordeal ")).collect();
    println!("disks {}", disks.len());
    disks.iter().for_each(|line| println!("{}", line.split(' ').nth(1).unwrap()));
    let files = nix::sys::resource::getrlimit(nix::sys::resource::Resource::RLIMIT_NOFILE).unwrap();
    println!("files {}", files.0);
}

/// A node: prints its environment, then accepts connections until its lifetime is over.
fn serve(ip: &str, lifetime_ms: u64) -> ExitCode {
    if lifetime_ms == 0 {
        eprintln!("cannot live like this");
        return ExitCode::from(1);
    }
    let ip: Ipv4Addr = ip.parse().unwrap();
    let first = std::fs::read_to_string("/proc/1/cmdline").unwrap_or_default().contains(INIT_COMMAND);
    let host = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    println!("pid {} init {first} host {} env {}", std::process::id(), host.trim(), std::env::vars().count());
    let listener = TcpListener::bind(SocketAddr::from((ip, PORT))).unwrap();
    std::thread::spawn(move || {
        for connection in listener.incoming().flatten() {
            drop(BufReader::new(connection).lines().next());
        }
    });
    std::thread::sleep(Duration::from_millis(lifetime_ms));
    eprintln!("{} has had enough", std::env::var("NODE").unwrap_or_default());
    ExitCode::from(7)
}
