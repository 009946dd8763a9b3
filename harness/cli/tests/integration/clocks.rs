//! Waits and timers during clock faults, compared with those on a machine whose clock is really set.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use ordeal_testing::{need_program, skip};

use crate::common::{Folder, Printed};
use crate::custom::System;
use crate::user::need_disk_and_clock_faults;

const IDLE: &str = r#"
name = "idle"
workload = "command"
nodes = 3
faults = "none"
program = "sh"
args = ["-c", "echo up; exec sleep 3600", "{dir}"]
ready = { log = "up" }
"#;

const STEPS: &str = include_str!("clocks/steps.sh");
const ON_LINUX: &str = r#"
grep -q ordeal-guest /proc/cmdline || exit
on() { shift; "$@"; }
# Reading and setting the clock loses time, which must not delay a deadline.
step() { date -s "@$(($(date +%s) + $1 + 60))"; }
undo() { step $((0 - $1)); }
"#;
const ON_ORDEAL: &str = r#"
on() { node=$1; shift; ordeal exec "$node" -- "$@"; }
step() { ordeal inject "clock-step($1s, all)"; }
undo() { ordeal heal; }
"#;

/// The ways to wait that end otherwise than on Linux, each with the words by which the manual says so.
const DIFFERENCES: [(&str, &str); 4] = [
    ("epoll_wait-in-only-thread", "`epoll_wait`"),
    ("file-time", "file times"),
    ("raw-clock_gettime", "raw system call"),
    ("timerfd-cancel-on-set", "`TFD_TIMER_CANCEL_ON_SET`"),
];
/// The probe's unit of time. A step of the clock must take less than half of it, also on a busy machine.
const UNIT_MS: u32 = 12_000;
/// The same where Ordeal itself runs in the emulator.
const EMULATED_UNIT_MS: u32 = 18_000;
const REPOSITORY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");
/// The kernel that runs this machine's programs.
const OWN_KERNEL: &str = if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" };
const LATE: &str = "late";
const PROBES: [&str; 3] = ["dynamic", "static", "musl"];

/// Runs a compiler in the folder.
pub(crate) fn compile(dir: &Folder, line: &str) {
    let (compiler, args) = line.split_once(' ').unwrap();
    need_program(compiler, if compiler == "musl-gcc" { "musl-tools" } else { compiler });
    Printed::of(Command::new(compiler).args(args.split(' ')).current_dir(dir.root())).exits(0);
}

/// A system with three idle nodes, which see these files.
fn idle(files: &[(&str, &str)]) -> System {
    if let Some(why) = ordeal_nemesis::machine().no_skew {
        skip(why);
    }
    System::of(&[&[("target.toml", IDLE)], files].concat())
}

/// Runs a script on Debian's kernel, with these files of the folder.
pub(crate) fn in_guest(dir: &Folder, script: &str, files: &[&str]) -> String {
    on_kernel(OWN_KERNEL, dir, script, files)
}

fn on_kernel(kernel: &str, dir: &Folder, script: &str, files: &[&str]) -> String {
    let repository = Path::new(REPOSITORY);
    match kernel {
        "amd64" => need_program("qemu-system-x86_64", "qemu-system-x86"),
        _ => need_program("qemu-system-aarch64", "qemu-system-arm"),
    }
    need_program("cpio", "cpio");
    if !repository.join(format!("target/guest/{kernel}/fetched")).exists() {
        skip(format!("there is no kernel for the guest; run `harness/testing/guest fetch {kernel}`"));
    }
    let script = Folder::with(&[("script", script)]);
    let mut guest = Command::new(repository.join("harness/testing/guest"));
    Printed::of(guest.args(["run", kernel]).arg(script.path("script")).args(files).current_dir(dir.root()))
        .exits(0)
        .both()
}

/// An idle system with the [`PROBES`] for this machine.
fn with_probes() -> Folder {
    let System { dir } = idle(&[("probe.c", include_str!("clocks/probe.c"))]);
    compile(&dir, "gcc -fexceptions -pthread probe.c -o dynamic");
    compile(&dir, "gcc -fexceptions -pthread probe.c -o static -static");
    compile(&dir, "musl-gcc probe.c -o musl");
    dir
}

/// `under_ordeal` runs `steps.sh` as a load, and returns its output. `speed`: how much faster time is there.
fn compare_with_linux(
    kernel: &str,
    dir: &Folder,
    unit_ms: u32,
    speed: u32,
    under_ordeal: impl Fn(&Folder) -> String + Sync,
) {
    dir.write("steps.sh", format!("UNIT_MS={}{ON_ORDEAL}{STEPS}", unit_ms * speed));
    let (linux, ordeal) = std::thread::scope(|scope| {
        let ordeal = scope.spawn(|| under_ordeal(dir));
        let linux = on_kernel(kernel, dir, &format!("UNIT_MS={unit_ms}{ON_LINUX}{STEPS}"), &PROBES);
        (linux, ordeal.join().unwrap())
    });
    if let Some(mismatch) = mismatch(&linux, &ordeal) {
        panic!("too slow on Linux, under Ordeal: {:?}; {mismatch}", [is_late(&linux), is_late(&ordeal)]);
    }
}

fn is_late(printed: &str) -> bool {
    printed.lines().any(|line| line == LATE)
}

/// The differences, unless they are exactly the known ones.
fn mismatch(linux: &str, ordeal: &str) -> Option<String> {
    let known = BTreeSet::from(DIFFERENCES.map(|(way, _)| way));
    let [linux, ordeal] =
        [linux, ordeal].map(|printed| BTreeSet::from_iter(printed.lines().filter(|line| *line != LATE)));
    let differing = BTreeSet::from_iter(linux.symmetric_difference(&ordeal).map(|line| way_of(line)));
    let mut report = format!("these ways differ: {differing:?}");
    for line in linux.symmetric_difference(&ordeal).filter(|line| !known.contains(way_of(line))) {
        report += &format!("\n{} {line}", if linux.contains(line) { "Linux: " } else { "Ordeal:" });
    }
    (differing != known).then_some(report)
}

fn way_of(line: &str) -> &str {
    line.split(' ').next().unwrap()
}

const RUN: &str = "run --target . --prepare clock --for 30m --load 'sh steps.sh' --out run";

fn on_this_kernel(dir: &Folder, flags: &str) -> String {
    dir.call(&format!("{RUN} {flags}")).says("clock faults on some waits").says("TFD_TIMER_CANCEL_ON_SET");
    dir.read("run/checks/load.log")
}

#[test]
#[ignore = "starts QEMU"]
fn waits_and_timers_end_as_on_linux_except_where_the_manual_says_so() {
    let manual = include_str!("../../../manual/reference/clock-faults.md");
    assert!(DIFFERENCES.iter().all(|(_, words)| manual.contains(words)));
    compare_with_linux(OWN_KERNEL, &with_probes(), UNIT_MS, 1, |dir| on_this_kernel(dir, ""));
}

#[test]
#[ignore = "takes a minute"]
fn waits_and_timers_also_end_so_in_faster_time() {
    compare_with_linux(OWN_KERNEL, &with_probes(), UNIT_MS, 2, |dir| {
        let printed = on_this_kernel(dir, "--speed 2");
        assert!(dir.read("run/plan.json").contains(r#""speed""#), "the machine is too busy");
        printed
    });
}

#[test]
#[ignore = "takes minutes"]
fn waits_and_timers_also_end_so_on_arm64() {
    let Ok(kernel) = std::env::var("ORDEAL_TEST_ARM64_KERNEL") else {
        skip("`harness/testing/arm64 test` builds its programs, and runs it");
    };
    let dir = Folder::with(&[("target.toml", IDLE)]);
    let programs = [&PROBES[..], &["ordeal"]].concat();
    for program in &programs {
        std::fs::copy(format!("{REPOSITORY}/target/arm64/bin/{program}"), dir.path(program)).unwrap();
    }
    let script =
        format!("su user -c \"ordeal {RUN}\" >log 2>&1 || {{ cat log; exit 1; }}; cat run/checks/load.log");
    let files = [&programs[..], &["target.toml", "steps.sh"]].concat();
    compare_with_linux(&kernel, &dir, EMULATED_UNIT_MS, 1, |dir| on_kernel(&kernel, dir, &script, &files));
}

/// There, one process in ten has its vDSO directly above its stack.
#[test]
#[ignore = "takes a minute"]
fn clock_faults_and_faster_time_reach_every_process_on_debians_kernel() {
    let load = r#"ordeal inject 'clock-step(+15y, n1)'
        ordeal exec n1 -- sh -c 'for _ in $(seq 100); do /bin/date +%Y; done' >years
        [ "$(awk "\$1 > $(date +%Y) + 13" years | wc -l)" = 100 ]"#;
    let System { dir } = idle(&[("steps.sh", load)]);
    // Unlike a run, this does not lower the speed on a slow machine.
    let faster = "ordeal fault test --rounds 1 --nodes 2 --faults clock-step,pause --speed 2";
    let script = format!("su user -c \"ordeal {RUN} && {faster} && {faster} && {faster}\"");
    in_guest(&dir, &script, &[env!("CARGO_BIN_EXE_ordeal"), "target.toml", "steps.sh"]);
}

#[test]
#[ignore = "long"]
fn programs_with_sanitizers_wait_by_the_wrong_clock_and_exit() {
    const SOURCE: &str = "#include <time.h>
        int main(void) { struct timespec until = {time(0) + 1}; return clock_nanosleep(CLOCK_REALTIME, TIMER_ABSTIME, &until, 0); }";
    let load = "set -e; ordeal inject 'clock-step(+1y, n1)'
        for program in address thread; do ordeal exec n1 -- setarch -R $PWD/$program; done; setarch -R ./address";
    let system = idle(&[("sleep.c", SOURCE), ("load.sh", load)]);
    for sanitizer in ["address", "thread"] {
        compile(&system.dir, &format!("gcc -fsanitize={sanitizer} sleep.c -o {sanitizer}"));
    }
    for speed in [1, 2] {
        let run = format!("run --target . --prepare clock --for 2m --load 'sh load.sh' --speed {speed}");
        system.expect(&run, 0, &[]);
    }
}

/// A process can have only one seccomp listener, and both kinds of fault need it.
#[test]
#[ignore = "long"]
fn sync_reaches_the_disk_of_a_node_with_clock_faults() {
    need_disk_and_clock_faults();
    let load = "set -e; for sync in sync 'sync -f .'; do
            ordeal exec n1 -- sh -c \"echo $sync >a; $sync\"
            ordeal inject 'power-loss(n1)'; ordeal heal
            ordeal exec n1 -- grep -x \"$sync\" a
        done";
    let system = idle(&[("load.sh", load)]);
    system.expect("run --target . --prepare clock,disk --for 2m --load 'sh load.sh'", 0, &[]);
}
