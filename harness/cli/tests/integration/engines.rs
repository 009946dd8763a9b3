//! Tests images that a real dockerd and a real podman build from Dockerfiles, for an ordinary user.
//!
//! Each test has namespaces of its own, without a network. The engines' processes and stores end with them.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};

use ordeal_testing::{need_program, skip};

use crate::common::{Printed, wait_for};
use crate::user::User;

/// Process 1 of the namespaces. It ends with its input, so also if the test is killed.
const MACHINE: &str = r#"
for folder in /run /dev/shm /etc/docker; do
    [ ! -d $folder ] || mount -t tmpfs private $folder
done
install -d -o 65534 -m 700 /run/user/65534
# Containers get the device with this mode, which distributions set.
[ ! -e /dev/fuse ] || { cp -a /dev/fuse /run && chmod 666 /run/fuse && mount --bind /run/fuse /dev/fuse; }
# Containerd would create a folder in /opt.
unshare --mount sh -c 'mount -t tmpfs private /opt; exec "$@"' - "$@" >&2 &
echo started
read -r _
"#;
const DAEMON: &str = "dockerd --host unix:///run/private.sock --data-root /run/data --group 65534 --storage-driver vfs --bridge none --iptables=false";
const PRELUDE: &str = r#"
export DOCKER_HOST=unix:///run/private.sock XDG_RUNTIME_DIR=/run/user/65534 STORAGE_DRIVER=vfs TMPDIR=/dev/shm
unset ORDEAL_ENGINE
up() { ordeal up --target compose.yaml "$@" -- ordeal exec api -- /busybox sh -c 'echo "runs $(/busybox cat /code) $COLOUR"'; }
plan() { ordeal run --target compose.yaml --load true --dry-run "$@" >/dev/null; }
"#;
const NO_DAEMON: &str = "export DOCKER_HOST=unix:///run/missing.sock";

const STACK: &str = r#"
name: my-shop
services:
  api:
    build: {context: app, dockerfile: Recipe, target: wanted, args: ["COLOUR=${COLOUR:-dark red}"], labels: {a: b}}
"#;
const DOCKERFILE: &str = r#"
FROM scratch AS wanted
COPY busybox /
ARG COLOUR
ENV COLOUR=$COLOUR
HEALTHCHECK CMD ["/busybox", "true"]
CMD ["/busybox", "sleep", "1000"]
COPY code /

FROM wanted
ENV COLOUR=wrong
"#;
const BY_HAND: &str = "build -q -f app/Recipe --target wanted app -t";

pub(crate) struct Machine {
    namespaces: Child,
    user: User,
}

impl Machine {
    fn start(stack: &str) -> Machine {
        let user =
            User::with(&[], &[("compose.yaml", stack), ("app/Recipe", DOCKERFILE), ("app/code", "v1")]);
        let machine = Machine::of(user);
        machine.run("cp /bin/busybox app").exits(0);
        machine
    }

    pub(crate) fn of(user: User) -> Machine {
        need_program("/usr/sbin/dockerd", "docker.io");
        need_program("/usr/bin/podman", "podman");
        let unshare = || {
            let mut command = Command::new("unshare");
            command.args(["--net", "--pid", "--kill-child", "--mount-proc"]);
            command.env_clear().env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin");
            command
        };
        if !unshare().arg("true").output().is_ok_and(|output| output.status.success()) {
            skip("only root can start a private dockerd");
        }
        let mut command = unshare();
        command.args(["sh", "-ec", MACHINE, "-"]).args(DAEMON.split(' '));
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(File::create(user.path("log")).unwrap());
        let mut machine = Machine { namespaces: command.spawn().unwrap(), user };
        let started = BufReader::new(machine.namespaces.stdout.take().unwrap()).lines().next();
        assert!(started.is_some(), "{}", machine.user.read("log"));
        wait_for("dockerd", || machine.shell("docker version").output().unwrap().status.success());
        machine
    }

    fn shell(&self, script: &str) -> Command {
        let shell = self.user.shell(&format!("{PRELUDE}{script}"));
        let mut command = Command::new("nsenter");
        for (flag, name) in [("mount", "mnt"), ("net", "net"), ("pid", "pid_for_children")] {
            command.arg(format!("--{flag}=/proc/{}/ns/{name}", self.namespaces.id()));
        }
        command.args(["env", "-C"]).arg(self.user.path("")).arg(shell.get_program()).args(shell.get_args());
        command.env_clear().envs(shell.get_envs().filter_map(|(name, value)| Some((name, value?))));
        command
    }

    pub(crate) fn run(&self, script: &str) -> Printed {
        Printed::of(&mut self.shell(script))
    }

    /// Runs a script that must succeed without a warning of Ordeal.
    #[track_caller]
    fn cleanly(&self, script: &str) -> Printed {
        let printed = self.run(script).exits(0);
        assert!(!printed.both().contains("ordeal: warning"), "{printed}");
        printed
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        // This closes its input first.
        let _ = self.namespaces.wait();
    }
}

/// Edits, builds and tests, as a developer does who has only this engine.
fn develop_with(engine: &str) {
    let machine = Machine::start(STACK);
    let with_engine = |script: &str| format!("export ORDEAL_ENGINE={engine}; {script}");
    let run = |script: &str| machine.run(&with_engine(script));
    let cleanly = |script: &str| machine.cleanly(&with_engine(script));
    let busybox = "stat -c %i .cache/ordeal/images/*/root/busybox";

    run("plan").exits(2).logs("not built yet. Add --build");
    cleanly("up --build").logs(&format!("my-shop-api is from {engine}")).says("runs v1 dark red");
    let first = cleanly(&format!("grep -q Healthcheck .cache/ordeal/images/*/config.json; {busybox}")).both();
    assert!(!cleanly("touch app/not-copied; plan").both().contains("reading"));
    run("COLOUR=blue plan").exits(0).logs("built with other settings");
    run("echo v2 >app/code; plan --quiet").exits(0).logs("my-shop-api is older than app/code");
    cleanly("up --build").says("runs v2");
    assert_eq!(cleanly(busybox).both(), first, "only the new image is left, with the file of the old one");
    cleanly("touch app/code; plan --build; plan");
    run("rm app/code; up --build").exits(2).logs("its build failed").logs("COPY code /");
}

#[test]
#[ignore = "starts a container engine"]
fn docker_builds_what_is_tested() {
    develop_with("docker");
}

#[test]
#[ignore = "starts a container engine"]
fn podman_builds_what_is_tested() {
    develop_with("podman");
}

#[test]
#[ignore = "starts a container engine"]
fn the_last_build_is_tested_whichever_engine_has_made_it() {
    let machine = Machine::start(STACK);
    machine
        .cleanly(&format!("docker {BY_HAND} my-shop-api; echo v2 >app/code; podman {BY_HAND} my-shop_api"));
    machine
        .cleanly("up")
        .logs("from podman (localhost/my-shop_api)")
        .logs("not the one from docker")
        .says("runs v2");
    // All steps are cached, so the image is the older one.
    machine.cleanly(&format!("printf v1 >app/code; docker {BY_HAND} my-shop-api; up")).says("runs v1");

    let add = "podman save my-shop_api >api.tar; ordeal image clear; ordeal image add api.tar";
    machine.cleanly(&format!("echo v3 >app/code; podman {BY_HAND} my-shop_api; {add}"));
    machine.cleanly("export ORDEAL_ENGINE=none; up").says("runs v3");
    machine.run("ORDEAL_ENGINE=docker plan").exits(0).logs("older than the one from `ordeal image add`");
    for name in ["localhost/my-shop_api", "my-shop_api"] {
        machine.cleanly(&format!(
            "echo 'services: {{api: {{image: {name}}}}}' >compose.yaml; ORDEAL_ENGINE=none plan"
        ));
    }
}

#[test]
#[ignore = "long"]
fn an_engine_that_does_not_answer_is_quoted() {
    let machine = Machine::start(STACK);
    let without =
        |script: &str| machine.run(&format!("{NO_DAEMON}; {script}")).says("unix:///run/missing.sock");
    without("plan").exits(2).logs("an engine that may have it does not answer");
    without("ORDEAL_ENGINE=docker plan --build").exits(2).logs("no engine answers");
    without("ordeal doctor").says("no  engines");
    machine.cleanly("ordeal doctor; plan --build").says("docker and podman can build").logs("with docker");
    without("plan")
        .exits(0)
        .logs("warning: an engine does not answer")
        .logs("is from Ordeal's cache, created");
    without("plan --build").exits(0).logs("building my-shop-api with podman");
    machine.run("ORDEAL_ENGINE=dokcer plan").exits(2).logs("must be docker, podman or none");
}

#[test]
#[ignore = "starts a container engine"]
fn an_image_is_built_after_its_base_and_stays_while_it_runs() {
    let stack = r#"
name: two
services:
  api:
    build: {context: app, dockerfile_inline: "FROM two-base\nENV COLOUR=\"it's $$COLOUR\""}
    depends_on: [base]
  base:
    build: {context: app, dockerfile: Recipe, target: wanted, args: {COLOUR: green}}
"#;
    let meanwhile = r#"
mkfifo started rebuilt
ordeal up --target compose.yaml -- sh -c ': >started; cat rebuilt; ordeal exec api -- /busybox grep -H . /code' &
timeout 100 cat started
echo v2 >app/code; plan --build; ordeal image list
timeout 100 sh -c ': >rebuilt'; wait $!
"#;
    let machine = Machine::start(stack);
    machine.cleanly("up --build").says("runs v1 it's green");
    // Both have the same layers, so one export is enough.
    let saved = machine.cleanly("docker events --since 1 --until $(date +%s.%N) --filter event=save").both();
    assert_eq!(saved.lines().count(), 1, "{saved}");
    machine.cleanly("grep -l Healthcheck .cache/ordeal/images/*/config.json | wc -l").says("2");
    machine.cleanly(meanwhile).says("4 images in").says("/code:v1");
    machine.cleanly("up; ordeal image list").says("runs v2").says("2 images in");
}

/// A Docker with buildx and containerd's store, from a snap.
const MOCK_DOCKER: &str = r#"#!/bin/sh
[ -p /dev/stdout ] && [ -p /dev/stderr ] || exit 1
case "$1 $2" in
"build --help") echo '  --load' ;;
"build --load") touch "$HOME/complete" ;;
"image inspect") printf '[{"Id": "1", "RepoDigests": ["web@sha256:%064d"]}]' 0 ;;
pull*@sha256:*) touch "$HOME/complete" ;;
save*) if [ -e "$HOME/complete" ]; then tar -C "$HOME/images" -c .; else tar -C "$HOME/images" -c --exclude blobs .; fi ;;
esac
"#;

#[test]
#[ignore = "long"]
fn an_image_is_complete_whatever_docker_builds_and_stores_with() {
    let files = [
        ("mocks/docker", MOCK_DOCKER),
        ("mocks/skopeo", "#!/bin/sh\nexit 1"),
        ("built.yaml", "services: {web: {build: mocks}}"),
        ("pulled.yaml", "services: {web: {image: web}}"),
    ];
    let user = User::with(&["busybox-1"], &files);
    let plan = "chmod +x mocks/*; rm -f complete; ordeal image clear
        PATH=$HOME/mocks:$PATH ORDEAL_ENGINE=docker ordeal run --load true --dry-run --target";
    user.expect(&format!("{plan} built.yaml"), 2, &[]);
    user.expect(&format!("{plan} built.yaml --build"), 0, &[]);
    user.expect(&format!("{plan} pulled.yaml"), 0, &["getting web@sha256:"]);
}
