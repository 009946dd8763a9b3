//! Services run as they do under Docker.

use ordeal_testing::need_program;

use crate::user::User;

/// `web` has a health check and exposes port 80. Umoci drops the health check from the images that it derives.
const IMAGES: &str = "
umoci config --image images:busybox-1 --tag plain --clear config.exposedports --config.entrypoint ''
ordeal image add ./images:busybox-1 --name web
ordeal image add ./images:plain --name plain
";
const UP: &str = "ordeal up --target compose.yaml --out run -- sh -e look";

/// A user with these services, and with this script to look at them.
fn user_with(services: &str, look: &str) -> User {
    let stack = format!("name: shop\nservices:{services}");
    let user = User::with(&["busybox-1"], &[("compose.yaml", &stack), ("look", look)]);
    user.expect(IMAGES, 0, &[]);
    user
}

#[test]
#[ignore = "long"]
fn signs_that_never_show_delay_only_the_first_start() {
    let services = r#"
  api: {image: web, ports: ["8000:80"]}
  mail-worker: {image: web, command: sleep 1000}
  debugged: {image: plain, command: sleep 1000, ports: ["5678:5678"]}
  seed-server: {image: plain, command: sleep 1000}
  late: {image: plain, command: sh -c 'sleep 2; exec httpd -f -p 81'}
"#;
    let look = "
busybox wget -qO- late:81/seed
ordeal inject 'kill(all)'
ordeal heal --wait
busybox wget -qO- late:81/seed localhost:8000/seed
";
    let parts = ["mail-worker counts as started", "healthcheck: {disable: true}", "{ready: {port: 5678}}"];
    let said = user_with(services, look).expect(UP, 0, &parts);
    assert_eq!(said.matches("warning: debugged counts as started").count(), 1, "{said}");
    assert!(!said.contains("api counts"), "{said}");
}

#[test]
#[ignore = "long"]
fn a_job_that_succeeds_is_no_crash_and_runs_once() {
    let services = "
  fixtures: {image: web, command: sh -c 'sleep 2; echo loaded >>/log'}
  tick: {image: plain, command: 'true', restart: always}
  late: {image: plain, command: sh -c 'mkfifo /go; cat /go'}
";
    let look = r#"
ordeal exec fixtures -- test -e /log
ordeal inject 'kill(fixtures)'
ordeal heal --wait
ordeal exec fixtures -- sh -c 'echo "$(grep -c . /log) time"'
ordeal exec late -- sh -c ': >/go' || true
for attempt in $(seq 600); do grep -q 'node="n3".*exit status: 0' run/ordeal.log && break; sleep 0.1; done
"#;
    let user = user_with(services, look);
    user.expect(UP, 0, &["1 time"]);
    assert!(user.read("run/history.jsonl").contains("late has exited with 0"));
    let demand = "sed -i 's/late: {/&x-ordeal: {once: false}, /' compose.yaml";
    user.expect(&format!("rm -r run; {demand}; {UP}"), 1, &["Crash"]);
}

#[test]
#[ignore = "long"]
fn a_service_has_its_input_its_user_and_the_log_of_process_1() {
    let services = r#"
  console: {image: plain, command: sh, tty: true, x-ordeal: {once: false}}
  reader: {image: plain, command: cat, stdin_open: true, x-ordeal: {once: false}}
  admin: {image: plain, command: "su app -c 'exec httpd -f -p 80'", expose: [80]}
  cron: {image: plain, command: sh -ec 'echo "reaper $$TINI_SUBREAPER" >/proc/1/fd/1; exec sleep 1000'}
"#;
    let look = "ordeal logs cron; ordeal exec admin -- sh -c 'echo as $(id -un) | tee /proc/1/fd/2'";
    user_with(services, look).expect(UP, 0, &["reaper 1", "as root"]);
}

#[test]
#[ignore = "long"]
fn root_is_not_given_to_an_entrypoint_that_would_start_itself_for_ever() {
    need_program("redis-server", "redis-server");
    need_program("/usr/sbin/gosu", "gosu");
    let stack = "services: {cache: {image: './images:redis', user: root}}";
    let look = "ordeal exec cache -- redis-cli ping";
    User::with(&["redis"], &[("compose.yaml", stack), ("look", look)]).expect(UP, 0, &["PONG"]);
}

#[test]
#[ignore = "long"]
fn names_resolve_and_connections_spread_over_replicas() {
    let services = r#"
  client:
    image: plain
    command: sleep 1000
    extra_hosts: ["old.test:10.78.0.2", "host.docker.internal=host-gateway"]
  my_api: {image: plain, command: httpd -f -p 80 -h /etc, scale: 2}
"#;
    let look = r#"
grep -x 'nameserver 127.0.0.11' /etc/resolv.conf
busybox nslookup shop-my_api-2 | grep -F 10.78.0.3
ordeal exec client -- sh -ec '
    grep -x "nameserver 127.0.0.11" /etc/resolv.conf
    nslookup CLIENT 127.0.0.11 | grep -F 10.78.0.1
    nslookup absent.test 127.0.0.11 | grep NXDOMAIN
    grep -x "10.78.0.254 host.docker.internal" /etc/hosts
    echo by name: $(wget -qO- old.test/hostname shop-my_api-2/hostname)'
reached() { echo $(ordeal exec client -- sh -c 'for n in $(seq 30); do wget -qO- my_api/hostname 2>&1; done' | sort -u); }
echo "all: $(reached)."
ordeal inject 'kill(n2, on-heal)'
echo "left: $(reached)."
"#;
    user_with(services, look).expect(UP, 0, &["by name: n2 n3", "all: n2 n3.", "left: n3."]);
}

#[test]
#[ignore = "long"]
fn a_service_may_wait_for_one_that_it_does_not_name() {
    let services = "
  api: {image: plain, expose: [80], command: sh -c 'until wget -qO- queue/seed; do sleep 0.1; done; exec httpd -f'}
  queue: {image: web, depends_on: [store]}
  store: {image: web}
";
    user_with(services, "busybox wget -qO- api/seed").expect(UP, 0, &[]);
}

#[test]
#[ignore = "long"]
fn an_image_is_not_ready_with_the_first_of_its_ports() {
    let user = user_with("", "");
    let script = r#"
umoci config --image images:plain --tag two --config.exposedports 80/tcp --config.exposedports 4369/tcp \
    --config.exposedports 443/tcp --config.cmd sh --config.cmd -c --config.cmd 'httpd -p 4369; sleep 2; exec httpd -f'
printf 'name = "two"\nworkload = "command"\nnodes = 1\nimage = "./images:two"' >target.toml
ordeal up --target target.toml -- sh -ec 'get="busybox wget -qO- n1/seed"; $get; ordeal inject "kill(n1)"; ordeal heal --wait; $get'
"#;
    user.expect(script, 0, &[]);
}

#[test]
#[ignore = "long"]
fn a_failed_start_names_the_service_and_a_remedy() {
    let user = user_with("", "");
    for (keys, timeout_s, remedy) in [
        ("command: httpd, expose: [80]", 60, "must stay in the foreground"),
        ("user: app, command: su app -c true", 60, "x-ordeal: {user: root}"),
        ("command: 'false'", 60, "`depends_on`"),
        ("command: 'httpd -f -p 127.0.0.1:80', expose: [80]", 1, "listen at 0.0.0.0"),
        ("command: sleep 1000", 1, "not `service_healthy`"),
    ] {
        let waiting = "{image: web, depends_on: {my-api: {condition: service_healthy}}}";
        let stack = format!("services:\n  my-api: {{image: web, {keys}}}\n  front: {waiting}");
        std::fs::write(user.path("compose.yaml"), stack).unwrap();
        let up = format!("ordeal up --target compose.yaml --ready-timeout {timeout_s}s -- true");
        user.expect(&up, 4, &["my-api not ready", remedy]);
    }
}

/// As happens to health checks.
#[test]
#[ignore = "long"]
fn a_command_that_is_killed_while_it_starts_does_not_keep_its_node_alive() {
    let look = r#"
python3 - <<'END'
import json, os, socket
control = socket.socket(socket.AF_UNIX)
control.connect(os.environ["ORDEAL_CONTROL"])
lines = control.makefile("rw")
for ms in [*range(1, 21)] * 10:
    print(json.dumps({"call": "exec", "node": "n1", "command": ["sleep", "1000"], "timeout_ms": ms}), file=lines, flush=True)
    assert "was killed" in lines.readline()
END
ordeal inject 'kill(n1)'
"#;
    user_with(" {api: {image: web}}", look).expect(UP, 0, &["1 of 1 injection verified"]);
}

#[test]
#[ignore = "long"]
fn a_service_has_the_files_and_limits_that_docker_gives_it() {
    let services = r##"
  web:
    image: plain
    hostname: front.test
    command: /start
    read_only: true
    tmpfs: [/run, /data]
    mem_limit: 1m
    ulimits: {nofile: 400}
    volumes: ["site:/site:ro", "./absent:/absent:ro", "./docker.sock:/docker.sock"]
    configs: [{source: start, mode: 0555}]
  assets: {image: web, volumes: ["site:/data"], depends_on: [web]}
configs:
  start: {content: "#!/bin/sh -e\nmkdir /run/lock /data/lock; ulimit -n; exec httpd -f -h /site"}
"##;
    let look = r#"
ordeal inject 'kill(web)'
ordeal heal --wait
ordeal logs web | grep -x 400
ordeal exec web -- sh -ec '
    ls /.dockerenv /etc/mtab /absent
    if touch /new || mount -o remount,rw,bind /site || ls /docker.sock; then exit 1; fi
    echo $(id -gn; hostname -f; cat /sys/fs/cgroup/memory.max /proc/sys/net/ipv4/ping_group_range; wget -qO- web.shop_default/seed)'
"#;
    let parts = ["root front.test 1048576 0 0 seed", "docker.sock is not mounted"];
    user_with(services, look).expect(UP, 0, &parts);
}

#[test]
#[ignore = "long"]
fn health_is_checked_as_root_and_added_users_stay() {
    let services = r#"
  db:
    image: plain
    command: sh -ec '[ $$(id -u) != 0 ] || exec gosu app false; touch /up; sleep 1; exec httpd -f -h /data'
    healthcheck: {test: "su app -c 'test -e /up'"}
  setup:
    image: plain
    command: sh -c 'mkfifo /go; cat /go'
    healthcheck: {test: test -e /go, interval: 1ms}
  web:
    image: plain
    command: sh -ec 'wget -qO- db/seed; exec httpd -f'
    depends_on: {db: {condition: service_healthy}, setup: {condition: service_healthy}}
  nameless: {image: bare, command: "sh -c '[ $$(id -u) != 0 ] || exec gosu $$NAME false; exec httpd -f'"}
"#;
    let look = r#"
ordeal exec setup -- sh -c ': >/go' || true
for attempt in $(seq 600); do grep -q 'node="n2".*exit status: 0' run/ordeal.log && break; sleep 0.1; done
ordeal exec nameless -- sh -c 'echo guest:x:1500:0::/: >>/etc/passwd'
ordeal inject 'kill(nameless)'
ordeal heal --wait
echo $(ordeal exec db -- id -un; ordeal exec nameless -- sh -c 'id -un; id -u guest')
"#;
    let bare = "umoci config --image images:plain --tag bare --clear config.volume --config.workingdir /
        ordeal image add ./images:bare --name bare";
    user_with(services, look).expect(&format!("{bare}; {UP}"), 0, &["app ordeal 1500"]);
}

#[test]
#[ignore = "long"]
fn what_docker_has_left_in_a_project_is_left_out() {
    if !nix::unistd::geteuid().is_root() {
        ordeal_testing::skip("only root can create files of another user");
    }
    let services = " {db: {image: web, volumes: ['./app/closed:/closed', './app:/app']}}";
    let user = user_with(services, "echo found: $(ordeal exec db -- find /app /closed | sort).");
    let leave = "mkdir -p app/closed app/open; touch app/code app/closed/a app/open/a app/open/b
        chmod -R a+rX app; chmod 700 app/closed app/open/a";
    let mut shell = std::process::Command::new("sh");
    assert!(shell.args(["-ec", leave]).current_dir(user.path("")).status().unwrap().success());
    user.expect(UP, 0, &["found: /app /app/closed /app/code /app/open /closed.", "cannot read all of"]);
}

#[test]
#[ignore = "long"]
fn no_violation_rests_on_an_assumed_start_or_on_the_single_user() {
    let look = r#"
ordeal inject 'pause(web)'
ordeal exec db -- sh -c 'until [ -p /go ]; do sleep 0.1; done; : >/go' || true
for attempt in $(seq 600); do grep -q node-exited run/history.jsonl && break; sleep 0.1; done
"#;
    let services = "
  web: {image: web, expose: [80]}
  db:
    image: plain
    expose: [80]
    command: sh -c 'httpd -p $PORT; mkfifo /go; cat /go; echo still $LAST; exit 1'
";
    let user = user_with(services, look);
    for (variables, code, part) in [
        ("PORT=81", 3, "db only counted as started"),
        ("PORT=80 LAST=root", 3, "may need several users"),
        ("PORT=80", 1, "Crash"),
    ] {
        user.expect(&format!("rm -rf run; {variables} {UP}"), code, &[part]);
    }
}
