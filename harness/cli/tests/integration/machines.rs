//! Tests nodes as machines: lost in silence, restarted, wiped, and with processes that are hard to reach.

use std::process::Command;

use crate::common::{Folder, Printed, need_sandbox, words};
use crate::user::{User, need_disk_and_clock_faults};

const MANIFEST: &str = r#"
name = "greeter"
workload = "command"
nodes = 2
program = "python3"
args = ["{dir}/node.py", "{data_dir}"]
ready = { port = 8000 }
"#;

/// Greets with its process id, and never closes a connection or syncs. Also greets a multicast group.
const NODE: &str = r#"
import os, select, socket, sys
server = socket.create_server(("::", 8000), family=socket.AF_INET6, dualstack_ipv6=True)
log, held = open(sys.argv[1] + "/log", "ab", 0), []
while True:
    log.write(b"x")
    socket.socket(type=socket.SOCK_DGRAM).sendto(b"here", ("239.1.2.3", 8001))
    if select.select([server], [], [], 0.05)[0]:
        held.append(server.accept()[0])
        held[-1].send(b"%d" % os.getpid())
"#;

/// Injects the faults of each argument together, and checks what a peer of n1 sees.
const PEER: &str = r#"
import errno, select, socket, subprocess, sys
socket.setdefaulttimeout(60)
ordeal = lambda *args: subprocess.check_output(["ordeal", *args], text=True)
group = socket.socket(type=socket.SOCK_DGRAM)
group.bind(("", 8001))
group.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, socket.inet_aton("239.1.2.3") + bytes(4))
assert group.recv(9) == b"here"
# Waits until the link-local address is no longer tentative.
address = ["timeout", "60", "sh", "-c", "until grep ' 20 80 *[eo]' /proc/net/if_inet6; do sleep 0.1; done"]
subprocess.check_output(address)
ipv6 = ordeal("exec", "n1", "--", *address)[:32]
hosts, pids = ["n1", socket.inet_ntop(socket.AF_INET6, bytes.fromhex(ipv6)) + "%ordeal0"], []
for faults in sys.argv[1:]:
    idle, watchful = ([socket.create_connection((host, 8000)) for host in hosts] for _ in range(2))
    pids += {connection.recv(9) for connection in idle + watchful}
    for fault in faults.split("; "):
        ordeal("inject", fault)
    if "at-once" not in faults:
        new = socket.socket()
        new.settimeout(0.2)
        assert new.connect_ex(("n1", 8000)) == errno.EAGAIN, f"{faults}: it answers"
        new.close()
    ordeal("heal", "--wait")
    for connection in watchful:
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    for connection in watchful:
        try:
            sys.exit(f"{faults}: no reset, but {connection.recv(9)}")
        except ConnectionResetError:
            pass
    assert not select.select(idle, [], [], 0)[0], f"{faults}: it has closed a connection"
assert len(set(pids)) == len(pids), pids
"#;

fn greeter() -> User {
    User::with(&["busybox-1"], &[("target.toml", MANIFEST), ("node.py", NODE), ("peer.py", PEER)])
}

#[test]
#[ignore = "long"]
fn a_machine_without_power_leaves_half_open_connections() {
    need_disk_and_clock_faults();
    let user = greeter();
    let script = "ordeal up --target . --out run --prepare disk -- python3 peer.py 'power-loss(n1); partition(n1 | n2)' \
                  'torn-write(all)' 'crash-point(n1, write, nth=2, power)'";
    user.expect(script, 0, &["4 of 4 injections verified"]);
    assert!(user.read("run/history.jsonl").contains(r#""changed_files":["log"]"#));
}

#[test]
#[ignore = "long"]
fn a_silent_kill_hides_no_fault_on_links() {
    ordeal_testing::need_program("iptables-restore", "iptables");
    let user = greeter();
    let script = "ordeal up --target . -- python3 peer.py 'kill(n1, silent, at-once)' \
                  'kill(all, silent); partition(n1 | n2, reject)' 'kill(n1, silent); reset(50%, n1-n2)'";
    user.expect(script, 0, &["5 of 5 injections verified"]);
    user.expect("ordeal up --target . -- python3 peer.py 'kill(n1)'", 1, &["kill(n1): it answers"]);
    let graceful = "ordeal run --target . --load true --faults 'kill(silent, SIGTERM)'";
    user.expect(graceful, 2, &["leave out the signal"]);
}

#[test]
#[ignore = "long"]
fn a_wiped_node_has_only_the_files_of_a_first_start() {
    need_disk_and_clock_faults();
    // A node sees what the host has in /tmp, so its own file goes into a folder that is known to be empty.
    let empty = tempfile::tempdir_in("/tmp").unwrap();
    let manifest = r#"
name = "two"
workload = "command"
roles.web.image = "./images:busybox-1"
[roles.plain]
program = "sh"
args = ["-c", "cd {data_dir}; echo has $(ls . OLD); touch old OLD; sync .; echo ready; exec sleep 600"]
files = { "settings" = "settings" }
ready = { log = "ready" }
"#
    .replace("OLD", empty.path().join("old").to_str().unwrap());
    let look = r#"
ordeal exec web -- sh -c 'rm seed; dd of=old conv=fsync count=0'
ordeal inject 'wipe(all)'
ordeal heal --wait
ordeal exec web -- sh -c 'echo web has $(ls old seed) after $(grep -c . /starts) start'
ordeal logs plain | grep ^has
"#;
    let user =
        User::with(&["busybox-1"], &[("target.toml", &manifest), ("look", look), ("settings", "given")]);
    for prepared in ["none", "disk"] {
        let parts = ["web has seed after 1 start\nhas .: settings\nhas .: settings\n", "wipe 1 (1 proved)"];
        user.expect(&format!("ordeal up --target . --prepare {prepared} -- sh -e look"), 0, &parts);
    }
}

/// A target whose node runs `sleep` by this command.
fn sleeper(command: &str, more: &str) -> Folder {
    need_sandbox();
    let manifest = format!(
        "name = 'sleeper'\nworkload = 'command'\nnodes = 1\nprogram = 'sh'\nready = {{ log = 'ready' }}\n{more}\n\
         args = ['-c', '{command} dash -c \"echo ready; sleep 600\"']"
    );
    Folder::with(&[("target.toml", &manifest)])
}

#[test]
fn a_pause_reaches_nested_namespaces() {
    let dir = sleeper("unshare --map-root-user --pid --fork", "");
    dir.write("look", "ordeal inject 'pause(n1)' && cat /proc/[0-9]*/stat; true");
    dir.call("up --target . -- sh look").exits(0).says("(dash) T");
}

#[test]
#[ignore = "long"]
fn a_process_that_cannot_be_examined_refuses_the_run_or_prevents_the_proof() {
    if !nix::unistd::geteuid().is_root() {
        ordeal_testing::skip("only root can start a process as another user");
    }
    let call = |dir: &Folder, line: &str| {
        let mut command = Command::new("setpriv");
        command.args([
            "--bounding-set",
            "-sys_ptrace",
            "--inh-caps",
            "-sys_ptrace",
            env!("CARGO_BIN_EXE_ordeal"),
        ]);
        command.arg("--verbose");
        Printed::of(command.args(words(line)).env("ORDEAL_ENGINE", "none").current_dir(dir.root()))
    };
    let remedy = "--cap-add SYS_PTRACE";
    let declared = sleeper("", "user = 'nobody'");
    for fault in ["pause", "slow-process", "fd-limit", "memory-limit", "clock-step", "kill --speed 2"] {
        call(&declared, &format!("run --target . --load true --faults {fault}")).exits(2).says(remedy);
    }
    call(&declared, "doctor").says(remedy);

    let undeclared = sleeper("setpriv --reuid 65534", "");
    let inject = |fault| {
        call(&undeclared, &format!("up --target . -- {} inject {fault}", env!("CARGO_BIN_EXE_ordeal")))
    };
    inject("pause").says("pause 1 (0 proved)").says(remedy);
    inject("kill(SIGTERM)").exits(0).says("kill 1 (1 proved)");
}
