//! A run directory is safe to share and to receive.

use std::fs;
use std::os::unix::fs::symlink;

use nix::sys::stat::Mode;

use crate::common::{Folder, Printed, need_sandbox};
use crate::user::{User, need_disk_and_clock_faults};

const STACK: &str = r#"
services:
  db:
    image: ../images:busybox-1
    entrypoint: []
    command: [sh, /project/node, "${IN_COMMAND}", "$QUOTED", "$ONE", "$NAME", "$PORT", "$FAULT", "$WORD"]
    environment: {PASSWORD: dummy-literal, URL: "db://me:dummy-url@db/x"}
    env_file: app.env
    expose: ["$PORT"]
    healthcheck: {test: [CMD, test, "${HEALTHY:--n}", "${IN_HEALTH}"]}
    x-ordeal: {service: {needs-health: true}}
    secrets: [variable, file, {source: short, target: /etc/short}]
    configs: [text]
    volumes: [".:/project", "./app.env:/app.env"]
secrets:
  variable: {environment: IN_SECRET}
  short: {environment: SHORT}
  file: {file: ./password.txt}
configs:
  text: {content: "key ${IN_CONFIG}"}
x-ordeal:
  ready-timeout: ${READY:-60s}
  check:
    - name: login
      command: [sh, -c, 'echo "with $$0" >&2; [ "$$0" = "$$(echo ymmud | rev)-check" ]', "$IN_CHECK"]
"#;
const VARIABLES: &str = r#"
IN_COMMAND=dummy-command
QUOTED='dummy-"\é'
IN_HEALTH=dummy-health
IN_SECRET=dummy-secret
IN_CONFIG=dummy-config
IN_CHECK=dummy-check
UNUSED=dummy-unused
SHORT=q7z
ONE=1
NAME=db
PORT=8080
FAULT=restart-with
WORD=assertion
"#;
/// Prints all secrets, and leaves everything at which archivers stumble.
const NODE: &str = r#"
echo "arguments: $*"
env >&2
cat /run/secrets/* /text
grep -v SHORT /project/.env | tee /etc/rendered /project/stored
echo "assertion failed"
cd /project
rm -f /bin/sync
mkfifo pipe
mkdir -p shut/in && echo evidence >shut/in/file && chmod 0 shut/in/file shut/in shut
touch -d 1971-01-01 old "$(printf 'not\377utf8')"
ln -s / root; ln -s . circle; ln -s nothing dangling; ln -s stored within
mkdir a b; ln -s ../b a/there; ln -s ../a b/back; ln -s shut current
echo littered
exec httpd -f -p 8080
"#;
/// Looks for stray links first, because Python would follow them through the whole machine.
const ARCHIVE: &str = "if find run -type l ! -name within ! -name current | grep .; then cat out; exit 8; fi
    tar cf run.tar run; cp -r run copy; python3 -m zipfile -c run.zip run";
const NO_SECRET: &str = "if grep -r -e dummy- -e q7z run out*; then exit 9; fi";

/// A user whose project is in `app`.
fn owner() -> User {
    let files = [
        ("app/compose.yaml", STACK),
        ("app/.env", VARIABLES),
        ("app/app.env", "OF_FILE=dummy-env-file"),
        ("app/password.txt", "dummy-file\n"),
        ("app/node", NODE),
    ];
    User::with(&["busybox-1"], &files)
}

/// A history keeps the values of operations, so a command that judges it again meets the secret again.
#[test]
#[ignore = "long"]
fn the_verdicts_of_shrink_and_check_mask_secrets_like_that_of_a_run() {
    need_sandbox();
    let manifest = r#"
        name = "leak"
        workload = "echo"
        nodes = 1
        program = "sleep"
        args = ["1000"]
        ready = { command = ["true"] }
        env = { PASSWORD = "dummy-literal" }
        client = ["sed", "-u", 's/.*/{"type":"ok","value":"dummy-literal"}/']"#;
    let folder = Folder::with(&[("target.toml", manifest)]);
    for (command, code) in [
        ("run --target . --faults none --for 1s --rate 5 --out run", 1),
        ("shrink run --jobs 2 --out small", 0),
        ("check run", 1),
        ("show run", 0),
    ] {
        let printed = folder.call(command).exits(code).to_string();
        assert!(!printed.contains("dummy-"), "{printed}");
        assert!(!folder.read("run/report.html").contains("dummy-"), "{command}");
    }
    for run in ["run", "small"] {
        assert!(folder.read(&format!("{run}/history.jsonl")).contains("dummy-literal"));
        let verdict = folder.read(&format!("{run}/verdict.json"));
        assert!(verdict.contains("*************") && !verdict.contains("dummy-"), "{verdict}");
    }
}

#[test]
#[ignore = "long"]
fn a_failing_run_can_be_archived_and_has_no_secret() {
    need_disk_and_clock_faults();
    let user = owner();
    let tell = r#"
import os, socket
control = socket.socket(socket.AF_UNIX)
control.connect(os.environ["ORDEAL_CONTROL"])
control.send(b'{"call": "test", "name": "logs_in[dummy-secret]", "outcome": "passed"}\n')
control.recv(99)"#;
    user.expect(&format!("cat >tell.py <<'END'{tell}\nEND"), 0, &[]);
    let load = "python3 tell.py; ordeal inject 'restart-with(db, env=A=1)'; ordeal heal --wait; ordeal exec db -- env; echo dummy-unused";
    let run = format!("ordeal run --target app --prepare disk --faults none --out run --load \"{load}\"");
    user.expect(
        &format!("{run} --junit out.xml --markdown out.md >out 2>&1 || cat out"),
        0,
        &["INVALID", "valid    login"],
    );
    user.expect(&format!("{NO_SECRET}; {ARCHIVE}"), 0, &[]);
    let log = user.read("run/nodes/n1/stdout.log");
    assert!(log.contains("arguments: ************* ********** 1 db 8080 ************ assertion\n"), "{log}");
    assert!(user.read("run/history.jsonl").contains(r#""fault":"restart-with""#));
    assert!(user.read("run/history.jsonl").contains("logs_in[****"));
    assert_eq!(user.read("run/nodes/n1/data/project/current/in/file"), "evidence\n");
    assert!(user.read("run/nodes/n1/data/project/within").contains("NAME=db"));
    assert!(user.read("run/tidied.txt").contains("nodes/n1/data/project/root: deleted: a link to /\n"));
    assert!(!user.path("run/nodes/n1/data/project/node").exists() && user.path("app/node").exists());

    user.expect("ordeal check run", 1, &["assertion failed", "restart-with 1 (1 proved)"]);
    user.expect("ordeal run --plan run/plan.json --load true --out again", 1, &["valid    login"]);
    user.expect(
        "sed -i /UNUSED/d app/.env; ordeal run --plan run/plan.json",
        2,
        &["does not store the secret UNUSED"],
    );
    user.expect("rm -r run again", 0, &[]);
}

#[test]
#[ignore = "long"]
fn the_changes_to_an_image_are_tidied_on_a_disk_too() {
    need_disk_and_clock_faults();
    let stack = r#"
        services:
          db: {image: "./images:busybox-1", entrypoint: [sh, -c, "touch /tmp/healthy; sleep 1000"], configs: [text]}
        configs:
          text: {content: "short q7z"}
        "#;
    let user = User::with(&["busybox-1"], &[("compose.yaml", stack)]);
    user.expect("ordeal run --target . --prepare disk --faults none --load false --out run >out", 1, &[]);
    user.expect(&format!("{NO_SECRET}; {ARCHIVE}; ! find run -name work | grep ."), 0, &[]);
}

#[test]
#[ignore = "long"]
fn a_run_that_does_not_start_has_no_secret() {
    let user = owner();
    let run =
        "HEALTHY=-z READY=3s ordeal run --target app --load true --faults none --out run --junit out.xml";
    user.expect(
        &format!("{run} >out 2>&1 || cat out; {NO_SECRET}; {ARCHIVE}"),
        0,
        &["ordeal: the run ended early"],
    );
    user.expect("PORT=dummy-port ordeal up --target app", 2, &["`**********` is not a port"]);
}

#[test]
#[ignore = "long"]
fn a_run_that_is_killed_can_be_archived() {
    need_disk_and_clock_faults();
    let user = owner();
    let killed = |signal: &str, speed: u32| {
        format!(
            "env --default-signal ordeal run --target app --prepare disk --speed {speed} --faults none --out run --load 'touch up; sleep 1000' >out 2>&1 &
             for it in $(seq 1200); do [ -e up ] && grep -q littered run/nodes/n1/stdout.log && break; sleep 0.1; done
             rm up; kill -{signal} $!; wait $! || true"
        )
    };
    // A faster run has one more process around it.
    let speed_max = if user.expect("ordeal doctor", 0, &[]).contains("  no  speed") { 1 } else { 2 };
    for speed in 1..=speed_max {
        user.expect(&format!("{}; {NO_SECRET}; {ARCHIVE}; rm -r run", killed("QUIT", speed)), 0, &[]);
        let said = user.read("out");
        assert!(said.contains("was killed") && !said.contains("before you share it"), "{said}");
    }
    // Nothing can tidy up after this signal.
    let untidied = "tar cf run.tar run/nodes/n1/layer; ! grep -r dummy- run/*.* run/nodes/n1/*.log run/nodes/n1/layer/changes/run";
    user.expect(&format!("{}; {untidied}", killed("KILL", 1)), 0, &[]);
}

/// A node that puts a link in place of `{name}` in its directory.
const PLANTER: &str = r#"
name = "planter"
workload = "command"
nodes = 1
program = "sh"
args = ["-c", 'rm -r "$0"; ln -s "$1" "$0"; echo ready >&2; exec sleep 1000', "{name}", "{dir}/outside{file}"]
ready = { log = "ready" }
logs = ["{data}/log"]
options.name = { about = "what is replaced", default = "" }
options.file = { about = "what the link leads to", default = "" }
"#;

#[test]
fn a_link_that_a_node_makes_is_not_followed() {
    need_sandbox();
    let dir = Folder::with(&[("target.toml", PLANTER), ("outside/log", "panic: precious\n")]);
    for (name, file) in [("data", ""), ("stdout.log", "/log")] {
        let options = format!("-o name={name} -o file={file} --out run-{name} --keep-data");
        let said = dir.call(&format!("up --target . {options} -- sh -c 'ordeal inject kill; ordeal heal'"));
        assert!(said.says("symbolic link").code != Some(0));
        assert_eq!(dir.read("outside/log"), "panic: precious\n");
        Printed::of(
            std::process::Command::new("grep").args(["-R", "precious"]).arg(dir.path(&format!("run-{name}"))),
        )
        .exits(1);
    }
}

#[test]
#[ignore = "long"]
fn nothing_in_a_received_run_leads_out_of_it() {
    let dir = Folder::new();
    dir.call("run register --target memory --faults none --for 200ms --check true --out sent").exits(0);
    let precious = "panic: precious\n";
    let times = ["n1", "../../outside/nodes/n1", "../../outside"]
        .map(|node| format!("{{\"time\":1,\"node\":\"{node}\",\"log\":\"stdout.log\",\"bytes\":99}}\n"));
    dir.write("sent/log-times.jsonl", times.concat());
    let of_nodes = ["nodes/n1/stdout.log", "nodes/n1/surplus-answer.txt"];
    of_nodes.iter().for_each(|file| dir.write(&format!("sent/{file}"), ""));
    let main = ["plan.json", "history.jsonl", "verdict.json", "ordeal.log"];
    let others = ["report.html", "log-times.jsonl", "checks/true.json"];
    let files = [&main[..], &others, &of_nodes].concat();
    files.iter().for_each(|file| dir.write(&format!("outside/{file}"), precious));
    let finding = r#"{"checker":"precious","verdict":"invalid","summary":"precious"}"#;
    dir.write("outside/checks/true.json", finding);
    let outside = || files.iter().map(|file| dir.read(&format!("outside/{file}"))).collect::<Vec<_>>();
    let before = outside();

    for name in files.iter().chain(&["nodes", "nodes/n1", "checks"]) {
        for is_link in [true, false] {
            let _ = fs::remove_dir_all(dir.path("run"));
            ordeal_os::files::copy_tree(&dir.path("sent"), &dir.path("run"), &|_| false, &|_, _| Ok(()))
                .unwrap();
            let planted = dir.path("run").join(name);
            ordeal_os::beneath::remove(dir.root(), &planted).unwrap();
            match is_link {
                true => symlink(dir.path("outside").join(name), &planted).unwrap(),
                false => nix::unistd::mkfifo(&planted, Mode::S_IRWXU).unwrap(),
            }
            let refusing = [
                "show run --history",
                "export run --format csv",
                "repeat run",
                "shrink run",
                "compare run sent",
            ];
            let is_main = main.contains(name);
            for command in ["show run", "report run"].iter().chain(refusing.iter().filter(|_| is_main)) {
                let mut limited = std::process::Command::new("timeout");
                limited.args(["-sKILL", "60", env!("CARGO_BIN_EXE_ordeal")]).args(command.split(' '));
                let said = Printed::of(limited.current_dir(dir.root()));
                let codes = if is_main { [2, 2] } else { [0, 3] };
                assert!(said.code.is_some_and(|code| codes.contains(&code)), "{name}: {said}");
                assert!(
                    !said.both().contains("precious")
                        && (!is_main || said.stderr.contains(name) || command.starts_with("compare")),
                    "{said}"
                );
            }
            assert!(!dir.read("run/report.html").contains("precious"), "{name}");
            assert_eq!(outside(), before, "{name}");
        }
    }
}

#[test]
fn an_endless_file_of_a_run_does_not_exhaust_memory() {
    let dir = Folder::new();
    dir.call("run register --target memory --faults none --for 200ms --check true --out run").exits(0);
    for (name, code) in [("log-times.jsonl", 0), ("checks/true.json", 3), ("verdict.json", 2)] {
        let file = fs::File::options().create(true).append(true).open(dir.path("run").join(name)).unwrap();
        file.set_len(1 << 38).unwrap();
        let mut limited = std::process::Command::new("sh");
        limited.args(["-c", "ulimit -v 4000000; exec \"$0\" check run", env!("CARGO_BIN_EXE_ordeal")]);
        Printed::of(limited.current_dir(dir.root())).exits(code);
    }
}
