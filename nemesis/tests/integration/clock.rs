//! Tests of the clock faults with real processes: in several languages, and patched while running, after exec, or by
//! inheritance from their parent.

mod programs;

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use crate::cluster::{
    IDLE, TestCluster, build_in as build, make, refuse, sandboxed, say, threads, until, untouched,
};
use nix::libc;
use nix::time::{ClockNanosleepFlags, clock_nanosleep};
use ordeal_core::{Cluster, FaultStep, Nemesis, Probe, SetupStage};
use ordeal_nemesis::{Fault, FaultContext};
use serde_json::{Value, json};

const PYTHON: &str = "exec /usr/bin/python3 -c '
import time
while True:
    print(time.time_ns(), time.monotonic_ns(), flush=True)
    time.sleep(0.002)'";

/// The script of a node that runs this test program, which is dynamically linked, in this role.
fn rust(role: &str) -> String {
    let program = std::env::current_exe().expect("this program");
    format!("exec {} node {role}", program.display())
}

/// The program of nodes with the script [`rust`].
pub(crate) fn play_node(role: &str) -> ! {
    match role {
        "print" => loop {
            print_clocks();
            std::thread::sleep(Duration::from_millis(2));
        },
        "beat" => {
            std::thread::spawn(|| beat("hourly", libc::CLOCK_REALTIME, 3_600_000));
            std::thread::spawn(|| beat("monotonic", libc::CLOCK_MONOTONIC, 20));
            beat("wall", libc::CLOCK_REALTIME, 20)
        }
        // Some threads read the clock all the time, while others start and exit.
        "busy" => {
            for _ in 0..3 {
                std::thread::spawn(|| {
                    loop {
                        std::hint::black_box(now_ns(libc::CLOCK_REALTIME));
                    }
                });
            }
            loop {
                std::thread::spawn(print_clocks).join().expect("no panic");
            }
        }
        "cost" => loop {
            const CALLS: u32 = 200_000;
            let start = Instant::now();
            for _ in 0..CALLS {
                std::hint::black_box(now_ns(libc::CLOCK_REALTIME));
            }
            say(&format!("cost {}", start.elapsed().as_nanos() as f64 / f64::from(CALLS)));
        },
        _ => panic!("there is no role `{role}`"),
    }
}

fn print_clocks() {
    say(&format!("{} {}", now_ns(libc::CLOCK_REALTIME), now_ns(libc::CLOCK_MONOTONIC)));
}

fn now_ns(clock: libc::clockid_t) -> i64 {
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: the kernel writes one such structure there.
    unsafe { libc::clock_gettime(clock, &raw mut time) };
    time.tv_sec * 1_000_000_000 + time.tv_nsec
}

/// Sleeps until one deadline after another, and prints the name after each, or `early` if the clock has not reached it.
fn beat(name: &str, clock: libc::clockid_t, period_ms: i64) -> ! {
    loop {
        let until_ns = now_ns(clock) + period_ms * 1_000_000;
        let until = Duration::from_nanos(until_ns as u64).into();
        clock_nanosleep(clock.into(), ClockNanosleepFlags::TIMER_ABSTIME, &until).expect("slept");
        say(if now_ns(clock) < until_ns { "early" } else { name });
    }
}

fn step_of(fault: &Fault, args: &Value) -> FaultStep {
    FaultStep::new(fault.name(), args.clone(), 0, 4_000)
}

/// Injects and probes. Panics if the fault is not proved.
async fn inject(fault: &Fault, cluster: &TestCluster, args: Value) -> Probe {
    let (_, probe) = crate::cluster::inject(fault, cluster, args.clone()).await.expect("injected");
    assert!(probe.proved, "{args}: {}", probe.seen);
    probe
}

async fn heal(fault: &Fault, cluster: &TestCluster) -> Probe {
    let probe = crate::cluster::heal(fault, cluster).await;
    assert!(probe.proved, "{}", probe.seen);
    for process in all_processes(&probe) {
        let offset_us = process["offset_us"].as_i64().unwrap_or(0);
        assert!(offset_us.abs() <= process["error_us"].as_i64().unwrap_or(0), "{}", probe.seen);
    }
    probe
}

fn all_processes(probe: &Probe) -> Vec<Value> {
    let nodes = probe.seen.as_array().expect("nodes");
    nodes.iter().flat_map(|node| node["processes"].as_array().expect("processes").clone()).collect()
}

/// The offsets of a node's clocks when it last printed them, in ms: real time, monotonic time. Too low by the age of
/// the line, which is a few ms.
fn printed_ms(cluster: &TestCluster, node: usize) -> Option<(i64, i64)> {
    let text = cluster.stdout(node);
    let line = text
        .lines()
        .rev()
        .find(|line| line.split(' ').all(|word| word.len() > 5 && word.parse::<i64>().is_ok()))?;
    let mut words = line.split(' ').map(|word| word.parse::<i64>().expect("a number"));
    let real = words.next()? - now_ns(libc::CLOCK_REALTIME);
    let mono = words.next().map_or(0, |mono| mono - now_ns(libc::CLOCK_MONOTONIC));
    Some((real / 1_000_000, mono / 1_000_000))
}

/// Starts nodes with this script, and waits until all print their clocks.
async fn printing(nodes: usize, script: &str) -> TestCluster {
    let cluster = TestCluster::started(nodes, script);
    until("all print", || (0..nodes).all(|node| printed_ms(&cluster, node).is_some())).await;
    cluster
}

/// Waits until a node prints clocks with about these offsets.
async fn prints(cluster: &TestCluster, node: usize, off_ms: (i64, i64)) {
    let near = |a: i64, b: i64| (a - b).abs() < 500;
    let what = format!("node {node} to be off by {off_ms:?}, was {:?}", printed_ms(cluster, node));
    until(&what, || printed_ms(cluster, node).is_some_and(|(r, m)| near(r, off_ms.0) && near(m, off_ms.1)))
        .await;
}

/// The difference between the machine's real time and its monotonic time, by the most exact of many readings.
fn host_ns() -> i64 {
    let read = |_| {
        let before = now_ns(libc::CLOCK_MONOTONIC);
        let real = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_nanos() as i64;
        (now_ns(libc::CLOCK_MONOTONIC) - before, real - before)
    };
    (0..100).map(read).min().expect("a reading").1
}

fn count(path: &str) -> usize {
    std::fs::read_dir(path).expect("a directory").count()
}

/// Steps the clock of node 0 of two with this script forwards and backwards. Checks both nodes by the fault's probe, and
/// by the clocks that they print.
async fn steps_bite_and_heal(script: &str) {
    let cluster = &printing(2, script).await;
    let fault = make("clock-step");
    untouched(&fault, cluster).await;
    let host = host_ns();
    for offset_ms in [60_000, -1_800_000] {
        let probe = inject(&fault, cluster, json!({"nodes": [0], "offset_ms": offset_ms})).await;
        let skewed = &probe.seen[0];
        let measured_us = skewed["offset_us"].as_i64().expect("measured");
        assert!((measured_us - offset_ms * 1_000).abs() < 1_000, "{skewed}");
        assert!(skewed["error_us"].as_i64().expect("measured") <= 100, "{skewed}");
        assert!(skewed["monotonic_offset_us"].as_i64().expect("measured").abs() <= 100, "{skewed}");
        assert_eq!(probe.seen[1]["skewed"], false);
        prints(cluster, 0, (offset_ms, 0)).await;
        prints(cluster, 1, (0, 0)).await;
        heal(&fault, cluster).await;
        prints(cluster, 0, (0, 0)).await;
        assert!(!fault.probe(cluster).await.proved, "the fault is healed");
        heal(&fault, cluster).await;
    }
    assert!((host_ns() - host).abs() < 50_000_000, "the machine's clock was changed");
    assert_eq!(threads("clock-watch") + threads("clock-strobe") + threads("clock-trace"), 0);
    let notes = cluster.notes.lock().expect("not poisoned");
    assert!(
        notes
            .iter()
            .any(|(f, note)| *f == "clock-offset" && note["node"] == "n1" && note["measured"] == true)
    );
}

#[test]
fn a_strobe_alternates_between_both_times_until_it_is_healed() {
    sandboxed(async {
        let cluster = printing(2, &rust("print")).await;
        let fault = make("clock-strobe");
        for (offset_ms, period_ms) in [(-3_600_000, 1), (20, 5), (60_000, 100)] {
            let args = json!({"nodes": [1], "offset_ms": offset_ms, "period_ms": period_ms});
            let probe = inject(&fault, &cluster, args).await;
            let process = &probe.seen[1]["processes"][0];
            assert!(process["seen_right"] == true && process["seen_wrong"] == true, "{process}");
            assert_eq!(threads("clock-strobe"), 1);
        }
        prints(&cluster, 1, (60_000, 0)).await;
        prints(&cluster, 1, (0, 0)).await;
        prints(&cluster, 1, (60_000, 0)).await;
        prints(&cluster, 0, (0, 0)).await;
        heal(&fault, &cluster).await;
        prints(&cluster, 1, (0, 0)).await;
        assert_eq!(threads("clock-strobe") + threads("clock-watch"), 0);
    });
}

#[test]
fn the_offset_of_a_drift_grows() {
    sandboxed(async {
        let cluster = printing(2, &rust("print")).await;
        let fault = make("clock-drift");
        for ppm in [100, -100, 500_000, -500_000] {
            let first = inject(&fault, &cluster, json!({"nodes": [0], "ppm": ppm})).await;
            tokio::time::sleep(Duration::from_millis(50)).await;
            let second = fault.probe(&cluster).await;
            assert!(second.proved, "{}", second.seen);
            let off_us = |probe: &Probe| probe.seen[0]["offset_us"].as_i64().expect("measured").abs();
            assert!(off_us(&second) > off_us(&first), "{} {}", first.seen, second.seen);
        }
        until("a second is lost", || printed_ms(&cluster, 0).is_some_and(|(real, _)| real < -1_000)).await;
        prints(&cluster, 1, (0, 0)).await;
        heal(&fault, &cluster).await;
        prints(&cluster, 0, (0, 0)).await;
    });
}

#[test]
fn the_monotonic_clock_is_skewed_on_request() {
    sandboxed(async {
        let cluster = printing(1, &rust("print")).await;
        let context = Arc::new(FaultContext { clock_monotonic: true, ..FaultContext::default() });
        let (step, strobe, drift) =
            (build("clock-step", &context), build("clock-strobe", &context), build("clock-drift", &context));
        assert_eq!(step.draw(&mut ordeal_core::Rng::new(1), 3, false)["monotonic"], true);
        inject(&step, &cluster, json!({"nodes": [0], "offset_ms": 60_000, "monotonic": true})).await;
        prints(&cluster, 0, (60_000, 60_000)).await;
        let second = step_of(&strobe, &json!({"nodes": [0], "offset_ms": 5, "period_ms": 5}));
        let error = strobe.inject(&cluster, &FaultStep { for_ms: 20, ..second }, None).await.unwrap_err();
        assert!(error.to_string().contains("clock-step is in force"));
        assert!(strobe.heal(&cluster).await.unwrap().proved, "it has nothing to heal");
        prints(&cluster, 0, (60_000, 60_000)).await;
        heal(&step, &cluster).await;
        // To a time before the machine's boot, so the clock stays at 0.
        inject(&step, &cluster, json!({"nodes": [0], "offset_ms": -500_000_000, "monotonic": true})).await;
        heal(&step, &cluster).await;
        inject(&strobe, &cluster, json!({"nodes": [0], "offset_ms": 5, "period_ms": 5, "monotonic": true}))
            .await;
        heal(&strobe, &cluster).await;
        inject(&drift, &cluster, json!({"nodes": [0], "ppm": 200, "monotonic": true})).await;
        heal(&drift, &cluster).await;
        prints(&cluster, 0, (0, 0)).await;
    });
}

/// Processes that start during a skew never see the true time.
#[test]
fn processes_and_nodes_that_start_during_a_skew_are_skewed() {
    sandboxed(async {
        let begun_ms = now_ns(libc::CLOCK_REALTIME) / 1_000_000;
        let cluster = TestCluster::new(2, "while :; do date +%s%N; done");
        let context = Arc::default();
        let (step, strobe, kill) =
            (build("clock-step", &context), build("clock-strobe", &context), build("kill", &context));
        for fault in [&step, &strobe, &step] {
            fault.set_up(&cluster, SetupStage::BeforeStart).await.expect("prepared");
        }
        for node in 0..2 {
            cluster.start(node).await.expect("started");
        }
        until("both print", || (0..2).all(|node| printed_ms(&cluster, node).is_some())).await;
        inject(&step, &cluster, json!({"nodes": [0], "offset_ms": -600_000})).await;
        let lines = |node| cluster.stdout(node).lines().count();
        let from = lines(0) + 1;
        let start = lines(1);
        until("dates are printed", || lines(0) > from + 200 && lines(1) > start + 200).await;
        for (node, from, off_ms) in [(0, from, -600_000), (1, start, 0)] {
            let text = cluster.stdout(node);
            let now_ms = now_ns(libc::CLOCK_REALTIME) / 1_000_000;
            for line in text.lines().skip(from).filter(|line| line.len() == 19) {
                let off = line.parse::<i64>().expect("a number") / 1_000_000 - now_ms - off_ms;
                assert!((begun_ms - now_ms..1_000).contains(&off), "node {node}: {line} is off by {off} ms");
            }
        }
        kill.inject(&cluster, &step_of(&kill, &json!({"nodes": [0]})), None).await.expect("killed");
        let from = lines(0);
        assert!(kill.heal(&cluster).await.expect("started").proved);
        until("dates are printed", || lines(0) > from + 50).await;
        prints(&cluster, 0, (-600_000, 0)).await;
        assert!(step.probe(&cluster).await.proved);
        heal(&step, &cluster).await;
        prints(&cluster, 0, (0, 0)).await;
        step.set_up(&cluster, SetupStage::AfterStop).await.expect("dismantled");
        strobe.set_up(&cluster, SetupStage::AfterStop).await.expect("dismantled");
        let from = lines(0);
        until("programs still start", || lines(0) > from + 5).await;
        kill.inject(&cluster, &step_of(&kill, &json!({"nodes": "all"})), None).await.expect("killed");
        until("nothing is left", || {
            (0..2).all(|node| cluster.init_pid(node).is_none()) && threads("clock-waits") == 0
        })
        .await;
        assert!(!cluster.home.path().join("n1/clock").exists());
    });
}

/// Without the filter, only the watching thread can patch new programs.
#[test]
fn programs_of_unprepared_nodes_are_patched() {
    sandboxed(async {
        let script = format!("sleep 1000 & while [ ! -e go ]; do sleep 0.01; done; {}", rust("print"));
        let cluster = TestCluster::started(1, &script);
        until("the sleeper runs", || !cluster.sleepers(0).is_empty()).await;
        let context = Arc::default();
        let (step, kill) = (build("clock-step", &context), build("kill", &context));
        inject(&step, &cluster, json!({"nodes": "all", "offset_ms": 60_000})).await;
        std::fs::write(cluster.home.path().join("n1/go"), "").expect("written");
        until("it is executed", || printed_ms(&cluster, 0).is_some()).await;
        prints(&cluster, 0, (60_000, 0)).await;
        assert!(step.probe(&cluster).await.proved);
        // If all nodes are down, the injection waits for one.
        heal(&step, &cluster).await;
        kill.inject(&cluster, &step_of(&kill, &json!({"nodes": [0]})), None).await.expect("killed");
        let short = FaultStep { for_ms: 20, ..step_of(&step, &json!({"nodes": [0], "offset_ms": 60_000})) };
        assert!(step.inject(&cluster, &short, None).await.unwrap_err().to_string().contains("is down"));
        let back = async {
            tokio::time::sleep(Duration::from_millis(100)).await;
            kill.heal(&cluster).await.expect("started")
        };
        tokio::join!(inject(&step, &cluster, json!({"nodes": [0], "offset_ms": 60_000})), back);
        prints(&cluster, 0, (60_000, 0)).await;
        heal(&step, &cluster).await;
        assert!(cluster.notes.lock().expect("not poisoned").iter().any(|(f, _)| *f == "left-out"));
    });
}

#[test]
fn a_heartbeat_on_either_clock_follows_steps_strobes_and_drifts() {
    sandboxed(async {
        let cluster = TestCluster::new(1, &rust("beat"));
        let context = Arc::new(FaultContext { clock_monotonic: true, ..FaultContext::default() });
        let [step, strobe, drift, pause] =
            ["clock-step", "clock-strobe", "clock-drift", "pause"].map(|kind| build(kind, &context));
        step.set_up(&cluster, SetupStage::BeforeStart).await.expect("prepared");
        cluster.start(0).await.expect("started");
        let beats = |which: &str| cluster.stdout(0).lines().filter(|line| *line == which).count();
        let goes_on = async |which: &str| {
            let before = beats(which);
            until(which, || beats(which) >= before + 5).await;
        };
        goes_on("wall").await;
        inject(&drift, &cluster, json!({"nodes": [0], "ppm": -500_000})).await;
        goes_on("wall").await;
        let early = beats("early");
        goes_on("wall").await;
        assert_eq!(beats("early"), early);
        heal(&drift, &cluster).await;
        inject(&strobe, &cluster, json!({"nodes": [0], "offset_ms": -3_600_000, "period_ms": 2})).await;
        goes_on("wall").await;
        heal(&strobe, &cluster).await;
        // The kernel resumes a wait after a pause, without the filter.
        inject(&step, &cluster, json!({"nodes": [0], "offset_ms": 1_000, "monotonic": true})).await;
        pause.inject(&cluster, &step_of(&pause, &json!({"nodes": [0]})), None).await.expect("paused");
        inject(&step, &cluster, json!({"nodes": [0], "offset_ms": 7_200_000, "monotonic": true})).await;
        assert!(pause.heal(&cluster).await.expect("resumed").proved);
        goes_on("wall").await;
        goes_on("monotonic").await;
        until("an hour has passed", || beats("hourly") == 1).await;
        heal(&step, &cluster).await;
        assert!(cluster.notes.lock().expect("not poisoned").iter().all(|(f, _)| *f != "left-out"));
    });
}

#[test]
fn a_paused_node_is_skewed_and_stays_paused() {
    sandboxed(async {
        let cluster = printing(1, &rust("print")).await;
        let context = Arc::default();
        let (step, pause) = (build("clock-step", &context), build("pause", &context));
        for _ in 0..3 {
            pause.inject(&cluster, &step_of(&pause, &json!({"nodes": [0]})), None).await.expect("paused");
            inject(&step, &cluster, json!({"nodes": [0], "offset_ms": 60_000})).await;
            let probe = pause.probe(&cluster).await;
            assert!(probe.proved, "{}", probe.seen);
            assert!(pause.heal(&cluster).await.expect("resumed").proved);
            prints(&cluster, 0, (60_000, 0)).await;
            heal(&step, &cluster).await;
        }
    });
}

#[test]
fn a_changing_process_tree_is_skewed() {
    sandboxed(async {
        const BUSY: &str =
            "setsid sh -c 'while :; do :; done' & (setsid sh -c 'while :; do /bin/true; done' &)
            while :; do /bin/true; done";
        let cluster = TestCluster::started(2, BUSY);
        until("the whole tree runs", || (0..2).all(|node| cluster.pids(node).len() >= 3)).await;
        let fault = make("clock-step");
        for _ in 0..5 {
            let probe = inject(&fault, &cluster, json!({"nodes": [0], "offset_ms": 60_000})).await;
            assert!(probe.seen[0]["processes"].as_array().expect("processes").len() >= 3, "{}", probe.seen);
            heal(&fault, &cluster).await;
        }
    });
}

#[test]
#[ignore = "long"]
fn a_thousand_skews_leave_nothing_behind() {
    sandboxed(async {
        let cluster = printing(1, &rust("print")).await;
        let fault = make("clock-step");
        let pid = cluster.init_pid(0).expect("runs");
        let state = || {
            let maps = std::fs::read_to_string(format!("/proc/{pid}/maps")).expect("maps").lines().count();
            (maps, count(&format!("/proc/{pid}/fd")), count("/proc/self/fd"), threads("clock-watch"))
        };
        let once = || async {
            let step = step_of(&fault, &json!({"nodes": [0], "offset_ms": 60_000}));
            fault.inject(&cluster, &step, None).await.expect("injected");
            assert!(fault.heal(&cluster).await.expect("healed").proved);
        };
        once().await;
        let before = state();
        let start = Instant::now();
        for _ in 0..1_000 {
            once().await;
        }
        say(&format!("  inject and heal: {:.1?} each", start.elapsed() / 1_000));
        assert_eq!(state(), before);
    });
}

/// The maximum number of measurements until one is cheap.
const MEASUREMENTS: usize = 20;

/// Checks only that the clock is still read without a system call, not the machine's speed.
#[test]
fn reading_the_clock_stays_cheap() {
    sandboxed(async {
        let cluster = TestCluster::started(1, &rust("cost"));
        let costs = || -> Vec<f64> {
            cluster.stdout(0).lines().filter_map(|line| line.strip_prefix("cost ")?.parse().ok()).collect()
        };
        let cheapest = || async {
            let from = costs().len() + 1;
            until("it is measured", || costs().len() >= from + 5).await;
            costs()[from..].iter().copied().fold(f64::MAX, f64::min)
        };
        let plain = cheapest().await;
        let fault = make("clock-step");
        inject(&fault, &cluster, json!({"nodes": [0], "offset_ms": 60_000})).await;
        // Other load on the machine may slow down several measurements, but not all.
        let is_cheap = || async {
            for _ in 0..MEASUREMENTS {
                let cost = cheapest().await;
                say(&format!("  a reading takes {cost:.1} ns, {plain:.1} ns without the fault"));
                if cost < plain + 200.0 {
                    return true;
                }
            }
            false
        };
        assert!(is_cheap().await, "while the clock is skewed");
        heal(&fault, &cluster).await;
        assert!(is_cheap().await, "after healing");
    });
}

#[test]
fn invalid_plans_are_refused_with_the_expected_arguments() {
    sandboxed(async {
        let cluster = TestCluster::started(1, IDLE);
        let mut seen = BTreeSet::new();
        for (kind, args) in [
            ("clock-step", json!({"nodes": [0]})),
            ("clock-step", json!({"nodes": [1], "offset_ms": 5})),
            ("clock-strobe", json!({"nodes": "every", "offset_ms": 5, "period_ms": 5})),
            ("clock-drift", json!({"nodes": [0], "offset_ms": 5})),
        ] {
            seen.insert(refuse(&make(kind), &cluster, args).await);
        }
        assert_eq!(seen.len(), 4);
    });
}
