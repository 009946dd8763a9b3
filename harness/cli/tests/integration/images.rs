//! Tests nodes and commands in container images, as an ordinary user.

use std::net::{TcpListener, TcpStream};
use std::process::{Child, Stdio};

use ordeal_testing::need_program;
use serde_json::Value;

use crate::common::{Printed, ordeal, wait_for};
use crate::user::{IDLE, User, need_disk_and_clock_faults};

const WEB: &str = r#"
name = "web"
workload = "command"
nodes = 2
image = "../images:busybox-1"
env = { COLOUR = "blue", LD_PRELOAD = "/in/the/image.so" }
texts = { "/data/text" = "of {id}" }
"#;

#[test]
#[ignore = "long"]
fn a_node_gets_its_settings_from_its_image() {
    let look = r#"
ordeal exec n1 -- sh -c 'echo "$(id -un) in $PWD says $GREETING in $COLOUR"; ls /tmp; echo "$(cat text) $LD_PRELOAD"; wget -qO- n2/seed; ! ls /home'
ordeal inject 'kill(n1, SIGTERM, on-heal)'
ordeal heal --wait
echo "$(ordeal exec n1 -- grep -c . /starts) starts"
ordeal logs n1
"#;
    let user = User::with(&["busybox-1"], &[("web/target.toml", WEB), ("look", look)]);
    let parts = [
        "unpacking ../images:busybox-1",
        "app in /data says hello in blue\nhealthy\nof n1 /in/the/image.so\nseed\n",
        "2 starts",
        "stopped in good order",
        "starting version 1\nstill starting\nstarting version 1\n",
    ];
    user.expect("ordeal up --target web --out run --keep-data -- sh -e look", 0, &parts);
    assert_eq!(user.read("run/nodes/n1/data/data/seed"), "seed\n");

    let plan: Value = serde_json::from_str(&user.read("run/plan.json")).unwrap();
    let digest = plan["settings"]["images"].as_object().unwrap().values().next().unwrap().as_str().unwrap();
    let said =
        user.expect("ordeal image list; ordeal target check web; rm -r run", 0, &[digest, "1 image in"]);
    assert!(!said.contains("unpacking"), "{said}");
    // Root takes another way into the sandbox.
    let mut directly = ordeal(&["up", "--target", "web", "--out", "direct", "--", "true"]);
    Printed::of(directly.current_dir(user.path("")).env("ORDEAL_CACHE", user.path("other"))).exits(0);
    user.expect("ordeal image clear; ordeal image list", 0, &["0 images in"]);
}

#[test]
#[ignore = "long"]
fn mistakes_about_an_image_are_explained() {
    let user = User::with(&["busybox-1"], &[("web/target.toml", WEB)]);
    for (line, code, part) in [
        (r#"program = "sevre""#, 4, "cannot start sevre: No such file"),
        (r#"args = ["true"]"#, 4, "or as a job with `once = true`"),
        (r#"health = ["sh", "-c", "echo no quorum; exit 3"]"#, 4, "ended with 3: no quorum"),
        (r#"user = "ap""#, 2, "the image has no user `ap`"),
        (r#"volumes = ["./cnof:/conf:ro"]"#, 2, "cnof does not exist"),
        (r#"setup = ["image=../images:busybox-1", "false"]"#, 4, "`setup` of web: false failed"),
    ] {
        std::fs::write(user.path("web/target.toml"), format!("{WEB}ready-timeout = \"4s\"\n{line}")).unwrap();
        user.expect("ordeal target check web", code, &[part]);
    }
}

#[test]
#[ignore = "long"]
fn faults_work_in_images_with_musl_or_without_a_libc() {
    need_disk_and_clock_faults();
    need_program("musl-gcc", "musl-tools");
    let manifest = r#"
name = "two"
workload = "command"
roles.web.image = "../images:busybox-1"
roles.musl.image = "../images:musl"
"#;
    let look = r#"
behind() { [ $(($(date +%s) - $1)) -gt 3000 ]; }
ordeal inject 'clock-step(all, -1h)'
for attempt in $(seq 300); do
    behind "$(ordeal logs musl -n 1 | grep -E '^[0-9]+$')" && echo "musl is behind" && break
    sleep 0.1
done
ordeal heal
for fault in 'pause(all)' 'partition(web | musl)' 'slow-process(all)' 'restart-with(musl, program=/usr/bin/clock, env=A=1)'; do
    ordeal inject "$fault"
    ordeal heal --wait
done
ordeal exec web -- sh -c 'dd of=synced conv=fsync count=0; echo unsynced >>synced'
ordeal inject 'power-loss(web)'
ordeal heal --wait
ordeal exec web -- sh -c 'echo "$(cat seed) and $(grep -c unsynced synced) lines"'
"#;
    let user = User::with(&["busybox-1", "musl"], &[("two/target.toml", manifest), ("look", look)]);
    let parts = [
        "musl is behind",
        "seed and 0 lines",
        "6 of 6 injections verified",
        "no data for disk faults on musl",
    ];
    user.expect("ordeal up --target two --prepare clock,disk -- sh -e look", 0, &parts);
}

#[test]
#[ignore = "long"]
fn an_upgrade_replaces_the_image_and_keeps_the_files() {
    let versions = "[versions]\n1.image = \"../images:busybox-1\"\n2.image = \"../images:busybox-2\"\n";
    let versions = WEB.replace("image = \"../images:busybox-1\"", "") + versions;
    let user = User::with(
        &["busybox-1", "busybox-2"],
        &[("web/target.toml", WEB), ("listed/target.toml", &versions)],
    );
    for (target, upgrade) in [("web", "./images:busybox-1.../images:busybox-2"), ("listed", "1..2")] {
        let run =
            format!("ordeal run --target {target} --upgrade {upgrade} --faults none --for 6s --keep-data");
        user.expect(&format!("{run} --out {target}/run --load \"{IDLE}\""), 0, &["upgrade 2 (2 proved)"]);
        let log = user.read(&format!("{target}/run/nodes/n1/stderr.log"));
        assert!(log.starts_with("starting version 1") && log.contains("starting version 2"), "{log}");
        assert_eq!(user.read(&format!("{target}/run/plan.json")).matches(r#"": "sha256:"#).count(), 2);
        assert_eq!(user.read(&format!("{target}/run/nodes/n1/layer/changes/starts")), "start\nstart\n");
        let first = user.read(&format!("{target}/run/nodes/n1/data/data/times"));
        let seconds: Vec<u64> = first.lines().map(|line| line.parse().unwrap()).collect();
        assert!(seconds[seconds.len() - 1] - seconds[0] >= 5, "both versions have written to the volume");
    }
}

struct Registry(Child);

impl Drop for Registry {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

#[test]
#[ignore = "long"]
fn a_name_is_fetched_once_through_skopeo() {
    need_program("skopeo", "skopeo");
    need_program("docker-registry", "docker-registry");
    let address = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    let config = format!(
        "version: 0.1\nstorage: {{filesystem: {{rootdirectory: stored}}}}\nhttp: {{addr: '{address}'}}"
    );
    let user =
        User::with(&["busybox-1", "busybox-2"], &[("web/target.toml", WEB), ("registry.yml", &config)]);
    let mut serve = user.shell("exec docker-registry serve registry.yml");
    let registry = Registry(serve.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap());
    wait_for("the registry", || TcpStream::connect(address).is_ok());
    let push =
        |tag| format!("skopeo copy --dest-tls-verify=false oci:images:{tag} docker://{address}/web:new");
    let version = format!("ordeal up --target web -o image={address}/web:new -- ordeal logs n1");
    user.expect(&format!("{}; {version}", push("busybox-1")), 0, &["with skopeo", "version 1"]);
    let plan = format!("ordeal run --target web -o image={address}/web:new --load true --dry-run >plan.json");
    user.expect(&format!("{plan}; {}; {version}", push("busybox-2")), 0, &["version 1"]);
    let again = format!("ordeal image add {address}/web:new; ordeal run --plan plan.json --dry-run");
    user.expect(&again, 0, &["has changed since the plan was made"]);
    user.expect(&format!("ordeal image add {address}/wbe:new"), 2, &["check its name", "skopeo: "]);
    drop(registry);
    user.expect(&version, 0, &["version 2"]);
}
