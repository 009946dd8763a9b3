//! Tests Ordeal in the containers of a private dockerd, and on Debian's own kernel.

mod hosts;

use std::process::Command;

use ordeal_testing::need_program;
use ordeal_trial::MECHANISMS;

use crate::clocks::in_guest;
use crate::common::{Folder, Printed, need_sandbox, repository};
use crate::engines::Machine;
use crate::user::{User, need_disk_and_clock_faults};

const UNCONFINED: &str = "--security-opt seccomp=unconfined";
const UNMASKED: &str = "--security-opt systempaths=unconfined";
const ADMIN: &str = "--cap-add SYS_ADMIN --cap-add NET_ADMIN";
const PTRACE: &str = "--cap-add SYS_PTRACE";
const FUSE: &str = "--device /dev/fuse";
const USER: &str = "--user 1000";

const DOCKER_RUN: &str = include_str!("../../../package/docker-run");
const AUDIT: &str = include_str!("platforms/audit.sh");
const NO_PTRACE: &str =
    r#"{"defaultAction": "SCMP_ACT_ALLOW", "syscalls": [{"names": ["ptrace"], "action": "SCMP_ACT_ERRNO"}]}"#;
/// Makes an image with BusyBox, iptables and the libraries of Ordeal.
const IMPORT: &str = r#"
mkdir -p root/bin root/etc root/tmp root/job
cp /bin/busybox /usr/sbin/iptables-restore root/bin
root/bin/busybox --install root/bin
ldd bin/ordeal root/bin/iptables-restore /usr/lib/*/xtables/libipt_REJECT.so | grep -o '\s/[^ ]*' | sort -u | xargs cp -L --parents -t root
cp -r --parents /usr/lib/*/xtables root
cp -r images *.sh root
printf '%s\n' root:x:0:0::/:/bin/sh nobody:x:65534:65534::/:/bin/sh >root/etc/passwd
chmod -R a+rX root
chmod 1777 root/tmp root/job
tar -C root --owner 0 --group 0 -c . | docker import - base
"#;

struct Docker(Machine);

impl Docker {
    fn start() -> Docker {
        need_disk_and_clock_faults();
        need_program("iptables-restore", "iptables");
        let files =
            [("runs.sh", include_str!("platforms/runs.sh")), ("audit.sh", AUDIT), ("no-ptrace", NO_PTRACE)];
        let machine = Machine::of(User::with(&["busybox-1"], &files));
        machine.run(IMPORT).exits(0);
        Docker(machine)
    }

    fn run(&self, flags: &[&str], script: &str) -> Printed {
        // The container's control group is below that of the test, and ends with it.
        let command = format!(
            "docker run --rm --network none --cgroup-parent . --security-opt apparmor=unconfined --workdir /job \
             --env HOME=/job --volume '{}:/bin/ordeal:ro' {} base sh /{script}",
            env!("CARGO_BIN_EXE_ordeal"),
            flags.join(" ")
        );
        self.0.run(&command).exits(0)
    }

    /// Asserts that for `doctor` and for real runs exactly these mechanisms fail, and that both ask for these flags.
    fn lacks(&self, flags: &[&str], lacking: &[(&str, &str)]) {
        let printed = self.run(flags, "runs.sh");
        let missing = |name| lacking.iter().find(|it| it.0 == name).map(|it| format!("`{}`", it.1));
        for name in MECHANISMS.iter().map(|mechanism| mechanism.name) {
            for (source, without_sandbox) in [("doctor", "?"), ("run", "no")] {
                let (mark, text) = match missing(name) {
                    Some(flags) => ("no", flags),
                    None if missing("sandbox").is_some() => (without_sandbox, String::new()),
                    None => ("yes", String::new()),
                };
                let is_row = |line: &&str| line.split_whitespace().take(3).eq([source, mark, name]);
                let is_right = printed.stdout.lines().find(is_row).is_some_and(|row| row.contains(&text));
                assert!(is_right, "{flags:?}: expected {source} {mark} {name} {text}\n{}", printed.both());
            }
        }
    }
}

#[test]
#[ignore = "starts Docker"]
fn everything_works_with_the_recommended_flags() {
    let docker = Docker::start();
    docker.lacks(&[UNCONFINED, UNMASKED, FUSE, USER], &[]);
    docker.lacks(&[flags_for_newcomers()], &[]);
}

/// Those flags of the manual's container that grant something.
fn flags_for_newcomers() -> &'static str {
    &DOCKER_RUN[DOCKER_RUN.find("--security-opt").unwrap()..DOCKER_RUN.find(" -v ").unwrap()]
}

#[test]
fn the_manual_and_the_dev_container_have_the_command_that_errors_print() {
    let read = |file: &str| std::fs::read_to_string(repository().join(file)).unwrap();
    assert!(read("harness/manual/reference/platforms.md").contains(DOCKER_RUN));
    let container: serde_json::Value = read(".devcontainer/devcontainer.json").parse().unwrap();
    assert_eq!(container["runArgs"], serde_json::Value::from_iter(flags_for_newcomers().split(' ')));
}

#[test]
#[ignore = "starts Docker"]
fn doctor_and_runs_name_the_flag_that_the_sandbox_lacks() {
    let docker = Docker::start();
    docker.lacks(&[], &[("sandbox", &format!("{UNCONFINED} {UNMASKED}")), ("fuse", FUSE)]);
    docker.run(&[], "runs.sh").prints(DOCKER_RUN.trim_end());
    docker.lacks(&[UNMASKED, FUSE, USER], &[("sandbox", UNCONFINED)]);
    docker.lacks(&[UNCONFINED, FUSE], &[("sandbox", UNMASKED)]);
    docker.lacks(&["--cap-add SYS_ADMIN", FUSE], &[("sandbox", UNMASKED)]);
}

#[test]
#[ignore = "starts Docker"]
fn doctor_and_runs_name_the_flag_that_a_mechanism_lacks() {
    let docker = Docker::start();
    docker.lacks(&[UNCONFINED, UNMASKED], &[("users", USER), ("fuse", FUSE)]);
    docker.lacks(
        &[UNCONFINED, ADMIN, FUSE, "--cap-drop NET_RAW"],
        &[("users", PTRACE), ("packets", "--cap-add NET_RAW")],
    );
    docker.lacks(
        &["--security-opt seccomp=no-ptrace", UNMASKED, FUSE, USER],
        &[("ptrace", UNCONFINED), ("speed", UNCONFINED)],
    );
    docker.lacks(&[ADMIN, FUSE], &[("users", PTRACE), ("images", UNCONFINED)]);
}

#[track_caller]
fn check_audit(printed: &str) {
    for part in ["power-loss 1 (1 proved)", "correct: exit 0", "writer-wins: exit 1", "conflict-missed"] {
        assert!(printed.contains(part), "`{part}` is not in:\n{printed}");
    }
}

#[test]
#[ignore = "starts Docker"]
fn an_ordinary_user_audits_in_a_container() {
    check_audit(
        &Docker::start().run(&[UNCONFINED, UNMASKED, FUSE, USER, "--cap-drop ALL"], "audit.sh").both(),
    );
}

/// Runs a script as an ordinary user on Debian's kernel.
fn as_user_in_guest(script: &str) -> String {
    need_program("strip", "binutils");
    let dir = Folder::with(&[("user.sh", script)]);
    // The guest copies its files twice while it boots.
    Printed::of(Command::new("strip").args([env!("CARGO_BIN_EXE_ordeal"), "-o"]).arg(dir.path("ordeal")))
        .exits(0);
    // At random addresses, the emulator would translate the program again for each process.
    let script = "echo 0 >/proc/sys/kernel/randomize_va_space; su user -c 'sh user.sh'";
    in_guest(&dir, script, &["ordeal", "user.sh"])
}

#[test]
#[ignore = "starts QEMU"]
fn an_ordinary_user_audits_on_debians_kernel() {
    check_audit(&as_user_in_guest(AUDIT));
}

#[test]
#[ignore = "takes a minute"]
fn doctor_says_yes_on_a_slow_machine() {
    let printed = as_user_in_guest("ordeal doctor");
    // The guest lacks only iptables.
    for name in MECHANISMS.iter().map(|mechanism| mechanism.name) {
        assert_eq!(printed.contains(&format!("yes {name} ")), name != "iptables", "{name}: {printed}");
    }
}

#[test]
fn a_run_can_be_in_shared_memory() {
    need_sandbox();
    need_disk_and_clock_faults();
    let memory = tempfile::tempdir_in("/dev/shm").unwrap();
    let out = memory.path().join("run");
    Folder::new()
        .call(&format!("fault test --rounds 1 --faults power-loss --out {}", out.display()))
        .exits(0);
}
