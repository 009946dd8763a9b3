//! Tests of the disk faults with real processes that log what they have synced.

mod crashes;
mod mapped;

use std::collections::BTreeMap;
use std::fs;
use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::cluster::{
    IDLE, Milestone, TestCluster, heal, inject, inject_for, make, prove, refuse, sandboxed, say, until,
    untouched,
};
use ordeal_core::{Cluster, Nemesis, Rng, SetupStage, Words};
use ordeal_nemesis::{Fault, FaultContext, Group, machine};
use serde_json::{Value, json};

/// Waits for a file `go` in its directory, and checks all records in its log `wal`. If one is wrong, it reports that
/// and exits or, if there is a file `repair`, deletes the rest of the log. Then it repeatedly appends a numbered record
/// of 16 bytes, syncs it, and prints how many there are. It also writes to `junk`, which it never syncs.
const WAL: &str = r#"exec python3 -c '
import sys; sys.stdout.reconfigure(line_buffering=True, write_through=False)
import os, sys, time, errno
while not os.path.exists("go"): time.sleep(0.001)
try:
    fd = os.open("data/wal", os.O_RDWR | os.O_CREAT | os.O_APPEND, 0o644)
    junk = os.open("data/junk", os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o644)
    home = os.open("data", os.O_RDONLY)
    os.fsync(home)
    text = os.pread(fd, 1 << 28, 0)
    n = 0
    while text[n * 16:n * 16 + 16] == b"%015d\n" % n: n += 1
    if n * 16 != len(text):
        print("damaged after", n)
        if not os.path.exists("repair"): sys.exit(4)
        os.ftruncate(fd, n * 16)
    print("recovered", n)
    while True:
        os.write(junk, b"j" * 100)
        os.write(fd, b"%015d\n" % n)
        os.fsync(fd)
        n += 1
        print("acked", n)
        time.sleep(0.0005)
except OSError as e:
    print("failed", errno.errorcode[e.errno])
    sys.exit(3)
'"#;

/// Syncs a file of 200 pages, then changes every page without syncing.
const PAGES: &str = r#"exec python3 -c '
import sys; sys.stdout.reconfigure(line_buffering=True, write_through=False)
import os, time
fd = os.open("data/pages", os.O_RDWR | os.O_CREAT, 0o644)
if os.fstat(fd).st_size == 0:
    os.write(fd, b"A" * 4096 * 200)
    os.fsync(fd)
    os.fsync(os.open("data", os.O_RDONLY))
    for page in range(200): os.pwrite(fd, b"B" * 4096, page * 4096)
    print("written")
time.sleep(1000)
'"#;

/// Reads a file repeatedly, and prints whether it has the expected contents.
const READER: &str = r#"exec python3 -c '
import sys; sys.stdout.reconfigure(line_buffering=True, write_through=False)
import os, time
if not os.path.exists("data/file"):
    with open("data/file", "wb") as f: f.write(b"A" * 40960)
while True:
    with open("data/file", "rb") as f: text = f.read()
    print("flipped" if text != b"A" * 40960 else "right")
    time.sleep(0.002)
'"#;

/// Refuses to start if its file is damaged.
const STRICT: &str = r#"
[ -e data/file ] || echo right > data/file
[ "$(cat data/file)" = right ] || exit 4
exec sleep 1000"#;

/// Logs numbered steps, to both streams.
const STEPS: &str = "i=0; while :; do i=$((i+1)); echo step $i of many; echo warn $i >&2; done";

/// A cluster, and all disk faults for it.
struct Bench {
    cluster: TestCluster,
    faults: BTreeMap<&'static str, Fault>,
}

impl Bench {
    /// Mounts all disks, and starts the nodes. `go`: also lets [`WAL`] begin.
    async fn new(nodes: usize, script: &str, go: bool) -> Self {
        let cluster = TestCluster::new(nodes, script);
        let context = Arc::new(FaultContext::default());
        let disks = ordeal_nemesis::all().iter().filter(|kind| kind.group == Group::Disk);
        let faults: BTreeMap<_, _> = disks.map(|kind| (kind.name, kind.build(&context))).collect();
        for fault in faults.values() {
            fault.set_up(&cluster, SetupStage::BeforeStart).await.expect("mounted");
        }
        let bench = Bench { cluster, faults };
        for node in 0..nodes {
            fs::create_dir_all(bench.home(node)).expect("a directory");
            assert_eq!(bench.mounts(node), 1, "one for all faults together");
            if go {
                bench.go(node);
            }
            bench.cluster.start(node).await.expect("started");
        }
        bench
    }

    fn fault(&self, name: &str) -> &Fault {
        &self.faults[name]
    }

    fn home(&self, node: usize) -> std::path::PathBuf {
        self.cluster.home.path().join(&self.cluster.spec().nodes[node].id)
    }

    fn go(&self, node: usize) {
        fs::write(self.home(node).join("go"), "").expect("a file");
    }

    /// How many file systems are mounted on the node's data.
    fn mounts(&self, node: usize) -> usize {
        let data = self.cluster.spec().nodes[node].data_dir.display().to_string();
        let mounts = fs::read_to_string("/proc/self/mountinfo").expect("its list");
        mounts.lines().filter(|line| line.split(' ').nth(4) == Some(&data)).count()
    }

    /// The number at the end of the last complete line that begins with this word; 0 if there is none.
    fn last(&self, node: usize, word: &str) -> u64 {
        let log = self.cluster.stdout(node);
        let lines = log.split_inclusive('\n').filter(|line| line.ends_with('\n'));
        let line = lines.rev().find_map(|line| line.trim_end().strip_prefix(word));
        line.and_then(|rest| rest.split_whitespace().last()?.parse().ok()).unwrap_or(0)
    }

    /// How many lines with this text the node has printed.
    fn lines_with(&self, node: usize, words: &str) -> usize {
        self.cluster.stdout(node).lines().filter(|line| line.contains(words)).count()
    }

    fn acked(&self, node: usize) -> u64 {
        self.last(node, "acked")
    }

    fn length(&self, node: usize, file: &str) -> u64 {
        fs::metadata(self.cluster.spec().nodes[node].data_dir.join(file)).map_or(0, |m| m.len())
    }

    async fn writes_on(&self, node: usize) {
        let before = self.acked(node);
        until("the node writes", || self.acked(node) > before + 10).await;
    }

    async fn all_write_on(&self) {
        for node in 0..self.cluster.spec().nodes.len() {
            self.writes_on(node).await;
        }
    }

    /// Kills all nodes, and unmounts the disks.
    async fn end(self) {
        for node in 0..self.cluster.spec().nodes.len() {
            if let Some(init) = self.cluster.init_pid(node) {
                let init = nix::unistd::Pid::from_raw(init);
                nix::sys::signal::kill(init, nix::sys::signal::SIGKILL).expect("killed");
            }
            self.cluster.gone(node).await;
        }
        for _ in 0..2 {
            for fault in self.faults.values() {
                fault.set_up(&self.cluster, SetupStage::AfterStop).await.expect("unmounted");
            }
        }
        for node in 0..self.cluster.spec().nodes.len() {
            assert_eq!(self.mounts(node), 0);
        }
    }
}

/// Runs the test in new namespaces, if this machine has FUSE and python3.
fn with_disks(body: impl Future<Output = ()>) {
    if let Some(why) = machine().no_fuse {
        ordeal_testing::skip(why);
    }
    if std::process::Command::new("python3").arg("-V").output().is_err() {
        ordeal_testing::skip("python3 is not installed here");
    }
    sandboxed(body);
}

/// The same with nodes that run this script. Unmounts their disks afterwards.
fn with_bench(nodes: usize, script: &str, body: impl AsyncFnOnce(&Bench)) {
    with_disks(async {
        let bench = Bench::new(nodes, script, true).await;
        body(&bench).await;
        bench.end().await;
    });
}

/// The same with nodes that run [`WAL`], and have begun to write.
fn with_writers(nodes: usize, body: impl AsyncFnOnce(&Bench)) {
    with_bench(nodes, WAL, async |bench| {
        bench.all_write_on().await;
        body(bench).await;
    });
}

#[test]
fn a_power_loss_keeps_only_synced_data() {
    with_writers(3, async |bench| {
        let fault = bench.fault("power-loss");
        untouched(fault, &bench.cluster).await;
        for args in [json!({"nodes": "all"}), json!({"nodes": [1]}), json!({"nodes": "all"})] {
            bench.all_write_on().await;
            let (installed, _) = prove(fault, &bench.cluster, args).await;
            assert!(installed.get("nothing_unsynced").is_none(), "{installed}");
            for node in serde_json::from_value::<Vec<usize>>(installed["nodes"].clone()).unwrap() {
                let (acked, kept) = (bench.acked(node), bench.length(node, "wal") / 16);
                assert!(kept == acked || kept == acked + 1, "n{node} acked {acked}, kept {kept}");
                assert_eq!(bench.length(node, "junk"), 0, "it was never synced");
            }
            let loss = &installed["losses"][0]["lost"];
            assert!(loss["tail_bytes"].as_u64().unwrap() >= 1_000, "{loss}");
            assert!(heal(fault, &bench.cluster).await.proved);
            assert!(heal(fault, &bench.cluster).await.proved, "healing again works");
            bench.all_write_on().await;
        }
        assert!((0..3).all(|node| bench.lines_with(node, "damaged") == 0));
    });
}

#[test]
fn a_power_loss_without_unsynced_data_reports_that() {
    with_bench(2, IDLE, async |bench| {
        let fault = bench.fault("power-loss");
        let (installed, probe) = inject(fault, &bench.cluster, json!({"nodes": [0]})).await.unwrap();
        assert!(probe.proved && installed["nothing_unsynced"] == json!(true), "{installed}");
        let error = inject(fault, &bench.cluster, json!({"nodes": [0]})).await.unwrap_err();
        assert!(error.contains("already down"), "{error}");
        assert!(heal(fault, &bench.cluster).await.proved);
    });
}

#[test]
fn torn_writes_keep_some_pages_completely() {
    with_bench(1, PAGES, async |bench| {
        until("all is written", || bench.lines_with(0, "written") == 1).await;
        let fault = bench.fault("torn-write");
        let args = json!({"nodes": "all", "torn": 0.5, "seed": 7});
        let (installed, _) = prove(fault, &bench.cluster, args).await;
        let pages = fs::read(bench.cluster.spec().nodes[0].data_dir.join("pages")).unwrap();
        assert_eq!(pages.len(), 200 * 4096);
        assert!(pages.chunks(4096).all(|page| page.iter().all(|byte| *byte == page[0])), "a page is torn");
        let kept = pages.chunks(4096).filter(|page| page[0] == b'B').count() as u64;
        assert!((60..140).contains(&kept), "{kept}");
        let lost = &installed["losses"][0]["lost"];
        assert_eq!((&lost["pages_kept"], &lost["pages"]), (&json!(kept), &json!(200 - kept)));
        assert!(heal(fault, &bench.cluster).await.proved);
    });
}

#[test]
fn the_node_sees_disk_errors_until_they_are_healed() {
    with_writers(2, async |bench| {
        let fault = bench.fault("disk-error");
        assert!(heal(fault, &bench.cluster).await.proved, "healing works without an injection");
        let scope = |calls: Value, path: Value, errno: &str, chance: f64| json!({"nodes": [0], "calls": calls, "path": path, "errno": errno, "chance": chance, "seed": 1});
        for (calls, path, errno) in [
            (json!(["fsync"]), json!(null), "EIO"),
            (json!(["write"]), json!("w?l"), "ENOSPC"),
            (json!(["fsync", "write"]), json!("*al"), "EROFS"),
        ] {
            let failed = format!("failed {errno}");
            prove(fault, &bench.cluster, scope(calls, path, errno, 0.5)).await;
            until("the node has reported the error", || bench.lines_with(0, &failed) == 1).await;
            let acked = bench.acked(0);
            assert!(bench.cluster.deaths_expected.lock().unwrap().contains(&0));
            bench.writes_on(1).await;
            assert!(heal(fault, &bench.cluster).await.proved);
            bench.writes_on(0).await;
            assert!(bench.last(0, "recovered") >= acked, "nothing acknowledged is lost");
        }
        // A rule that affects no call is not proved. It is waited for, but not for the fault's whole duration.
        let args = scope(json!(["fsync"]), json!("no-such-file"), "EIO", 1.0);
        let (installed, probe) = inject_for(fault, &bench.cluster, args, 4_000).await.unwrap();
        assert!(!probe.proved, "{}", probe.seen);
        assert!((2_000..4_000).contains(&installed["waited_ms"].as_u64().unwrap()), "{installed}");
        let init = bench.cluster.init_pid(0);
        assert!(heal(fault, &bench.cluster).await.proved);
        assert_ne!(bench.cluster.init_pid(0), init, "healing always restarts the node");
        bench.all_write_on().await;
    });
}

#[test]
fn a_full_disk_is_full_for_the_node_and_the_probe() {
    with_writers(2, async |bench| {
        let fault = bench.fault("disk-full");
        let args = json!({"nodes": [1], "path": null, "seed": 1});
        let (_, probe) = inject(fault, &bench.cluster, args).await.unwrap();
        assert!(probe.proved && probe.seen["own_call"]["blocks_available"] == 0, "{}", probe.seen);
        until("the node has noticed", || bench.lines_with(1, "failed ENOSPC") == 1).await;
        let acked = bench.acked(1);
        assert!(heal(fault, &bench.cluster).await.proved);
        bench.all_write_on().await;
        assert!(bench.last(1, "recovered") >= acked);
        let data = &bench.cluster.spec().nodes[1].data_dir;
        let left = fs::read_dir(data).unwrap().map(|e| e.unwrap().file_name()).collect::<Vec<_>>();
        assert_eq!(left.len(), 2, "the fault has left no files: {left:?}");
    });
}

#[test]
fn a_slow_disk_delays_calls_by_the_requested_time() {
    with_writers(2, async |bench| {
        let fault = bench.fault("slow-disk");
        for calls in [json!(["fsync"]), json!(["write"]), json!([])] {
            // The delay is much longer than a call takes on a busy machine.
            let args = json!({"nodes": [0], "calls": calls, "path": null, "delay_us": 200_000, "chance": 1.0, "seed": 1});
            prove(fault, &bench.cluster, args).await;
            let (acked, other, start) = (bench.acked(0), bench.acked(1), Instant::now());
            until("it has acknowledged some", || bench.acked(0) >= acked + 5).await;
            assert!(start.elapsed() >= Duration::from_millis(800), "{:?}", start.elapsed());
            let is_faster = || bench.acked(1) - other > 4 * (bench.acked(0) - acked);
            until("the other node is much faster", is_faster).await;
            assert!(heal(fault, &bench.cluster).await.proved);
            bench.all_write_on().await;
        }
        assert!(bench.cluster.deaths_expected.lock().unwrap().is_empty());
    });
}

#[test]
fn bits_flip_only_while_the_fault_is_active() {
    with_bench(1, READER, async |bench| {
        until("it reads", || bench.lines_with(0, "right") > 5).await;
        let fault = bench.fault("bit-flip");
        let args = json!({"nodes": [0], "path": "file", "chance": 1.0, "seed": 1});
        prove(fault, &bench.cluster, args).await;
        until("it notices", || bench.lines_with(0, "flipped") > 3).await;
        let probe = heal(fault, &bench.cluster).await;
        assert!(probe.proved && probe.seen["nodes"][0]["runs"] == json!(true), "{}", probe.seen);
        let (right, flipped) = (bench.lines_with(0, "right"), bench.lines_with(0, "flipped"));
        until("it reads what was written", || bench.lines_with(0, "right") > right + 5).await;
        assert_eq!(bench.lines_with(0, "flipped"), flipped);
    });
}

#[test]
#[ignore = "long"]
fn fifty_faults_leave_nothing_behind() {
    with_bench(3, WAL, async |bench| {
        for node in 0..3 {
            fs::write(bench.home(node).join("repair"), "").unwrap();
        }
        bench.all_write_on().await;
        let rng = &mut Rng::new(20);
        let (mut kinds, mut bitten) = (Vec::new(), BTreeMap::<&str, usize>::new());
        for _ in 0..50 {
            if kinds.is_empty() {
                kinds = bench.faults.keys().copied().collect();
                rng.shuffle(&mut kinds);
            }
            let name = kinds.pop().unwrap();
            let fault = bench.fault(name);
            let args = fault.draw(rng, 3, false);
            // A node needs time to start before there is anything to roll back.
            let for_ms = if name == "rollback" { 2_000 } else { 500 };
            match inject_for(fault, &bench.cluster, args.clone(), for_ms).await {
                Ok((_, probe)) => *bitten.entry(name).or_default() += usize::from(probe.proved),
                // These nodes never rename files, so such a crash point is never reached.
                Err(why) => assert!(name == "crash-point" && why.contains("reached"), "{name} {args}: {why}"),
            }
            for _ in 0..2 {
                let probe = heal(fault, &bench.cluster).await;
                assert!(probe.proved, "{name} {args}: {}", probe.seen);
            }
            assert!((0..3).all(|node| bench.mounts(node) == 1), "{name} {args}");
            bench.all_write_on().await;
        }
        say(&format!("  bitten: {bitten:?}"));
        // Some rules may affect no call in half a second, by chance. These faults always have an effect.
        for name in ["power-loss", "torn-write", "bit-rot", "truncate", "rollback", "disk-full"] {
            assert!(bitten[name] >= 4, "{name}: {bitten:?}");
        }
        let files = fs::read_dir(bench.home(0)).unwrap().map(|e| e.unwrap().file_name());
        let files: Vec<_> = files.filter(|name| name.to_string_lossy().contains("copy")).collect();
        assert!(files.is_empty(), "{files:?}");
    });
}

#[test]
fn invalid_plans_are_refused_with_the_expected_arguments() {
    with_bench(2, IDLE, async |bench| {
        for (kind, args) in [
            ("power-loss", json!({"nodes": "all", "torn": 0.5})),
            ("torn-write", json!({"nodes": "all"})),
            ("torn-write", json!({"nodes": "all", "torn": 1.5, "seed": 1})),
            (
                "disk-error",
                json!({"nodes": [0], "calls": ["sync"], "path": null, "errno": "EIO", "chance": 1.0, "seed": 1}),
            ),
            (
                "disk-error",
                json!({"nodes": [0], "calls": [], "path": null, "errno": "EWHAT", "chance": 1.0, "seed": 1}),
            ),
            ("disk-full", json!({"nodes": [0]})),
            (
                "slow-disk",
                json!({"nodes": [0], "calls": [], "path": null, "delay_us": 0, "chance": 1.0, "seed": 1}),
            ),
            ("bit-flip", json!({"nodes": [0], "path": null, "chance": -1.0, "seed": 1})),
            ("bit-rot", json!({"nodes": [0], "seed": "x"})),
            ("truncate", json!({"nodes": [0], "path": null, "bytes": 0})),
            ("rollback", json!({"nodes": [0], "to": 1})),
            (
                "crash-point",
                json!({"nodes": [0], "call": "fsync", "path": null, "nth": 0, "power": true, "torn": 0.0, "seed": 1}),
            ),
        ] {
            refuse(bench.fault(kind), &bench.cluster, args).await;
        }
        assert!((0..2).all(|node| bench.cluster.init_pid(node).is_some()), "no node was affected");
    });
}
