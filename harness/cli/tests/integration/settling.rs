//! Tests that a run judges whether the system has recovered: a failover reaches the clients, every lock becomes free, and
//! one node leads. Each flawed service has a sound twin, and one that is only slow.

use crate::common::{Folder, Printed, need_sandbox};

const COMMON: &str = r#"
name = "settling"
program = "/usr/bin/python3"
client = ["/usr/bin/python3", "-S", "{dir}/settling.py", "client", "sound", "{ip}"]
ready = { port = 7000 }
rate = 30
concurrency = 3
warmup = "1s"
options.build.default = "flawed"
"#;

const FRONT: &str = r#"
workload = "ids"
failover = "4s"
roles.store.args = ["-S", "{dir}/settling.py", "store", "sound"]
[roles.front]
clients = true
after = ["member"]
args = ["-S", "{dir}/settling.py", "front", "{build}", "{member.ips}"]
[roles.member]
count = 2
after = ["store"]
args = ["-S", "{dir}/settling.py", "candidate", "sound", "{store.ip}", "{id}"]
primary = ["/usr/bin/python3", "-S", "{dir}/settling.py", "leads", "sound", "{ip}"]
"#;

const LEADERS: &str = r#"
workload = "ids"
answers = "primary"
roles.store.args = ["-S", "{dir}/settling.py", "store", "sound"]
[roles.app]
count = 2
clients = true
after = ["store"]
args = ["-S", "{dir}/settling.py", "candidate", "{build}", "{store.ip}", "{id}"]
primary = ["/usr/bin/python3", "-S", "{dir}/settling.py", "leads", "sound", "{ip}"]
"#;

const LOCKS: &str = r#"
workload = "lock"
nodes = 1
args = ["-S", "{dir}/settling.py", "locks", "{build}"]
"#;

fn run(system: &str, arguments: &str) -> Printed {
    need_sandbox();
    let files =
        [("target.toml", &*format!("{COMMON}{system}")), ("settling.py", include_str!("settling.py"))];
    Folder::with(&files).call(&format!("run --target . --seed 1 {arguments}"))
}

#[test]
#[ignore = "long"]
fn a_promised_failover_must_reach_the_clients() {
    let lose = "--faults 'partition(primary) at 200ms for 8s' --for 9s";
    run(FRONT, lose).exits(1).says("late-failover");
    // The second fault asks for the primary. After the healing, a busy machine may answer too late.
    let ask = lose.replace("8s", "8s; pause(primary) at 6s for 10ms");
    let unpromised = run(&FRONT.replace("failover = \"4s\"", ""), &ask);
    unpromised.exits(0).says("by partition (another node took over, but no write succeeded");
    // The schedule waits for these two.
    for build in ["sound", "slow"] {
        let waited = format!("--faults 'pause(primary)' --for 10s --promise failover=60s -o build={build}");
        run(FRONT, &waited).exits(0).says("✓ Without one node, writes succeed again within `failover`");
    }
}

#[test]
#[ignore = "long"]
fn one_node_must_lead_after_the_healing() {
    let elect =
        |more: &str| run(LEADERS, &format!("--faults 'pause(primary) at 500ms for 3s' --for 4s {more}"));
    elect("--promise recovery=2s").exits(1).says("several-primaries");
    elect("--ready-timeout 2s").exits(3).says("--promise recovery=");
    // The kill would end the second leader.
    run(LEADERS, "--faults 'pause(primary), kill(primary)' --promise recovery=2s --stop-at-violation")
        .exits(1)
        .says("several-primaries");
    for build in ["sound", "slow --promise recovery=60s"] {
        elect(&format!("-o build={build}"))
            .exits(0)
            .says("✓ After healing, at most one node of a group stays primary");
    }
}

#[test]
#[ignore = "long"]
fn a_lock_that_a_living_session_has_leaked_must_become_free() {
    let lock = |more: &str| run(LOCKS, &format!("--faults none --for 2s {more}"));
    lock("--promise recovery=1s").exits(1).says("orphan-lock");
    for build in ["sound", "slow"] {
        lock(&format!("-o build={build}")).exits(0).says("✓ A lock that no client holds can be taken again");
    }
}
