//! Tests Compose files as targets, as an ordinary user.

mod differential;
mod files;

use ordeal_testing::need_program;

use crate::user::{User, need_disk_and_clock_faults};

const STACK: &str = r#"
services:
  web_site:
    image: web:${TAG}
    hostname: front
    ports: ["8080:80"]
    volumes: [".:/project", "./note:/note", "certs:/certs:ro"]
    secrets: [key]
    labels: [unused]
    depends_on:
      make-certs: {condition: service_completed_successfully}
  make-certs:
    image: web:1
    command: sh -c 'sleep 0.5; echo "made by $$(hostname)" >>/out/cert'
    volumes: ["certs:/out"]
secrets:
  key: {file: ./note}
volumes:
  certs:
"#;

#[test]
#[ignore = "long"]
fn a_compose_file_is_a_target() {
    let look = r#"
ordeal inject 'kill(make-certs)'
ordeal heal --wait
ordeal exec web_site -- sh -ec 'hostname; cat /certs/cert /run/secrets/key; echo changed | tee /note /project/note; [ ! -e /project/results ]; ! touch /certs/x'
ordeal exec make-certs -- wget -qO- http://web_site/seed
"#;
    let files = [("compose.yaml", STACK), (".env", "TAG=1"), ("note", "secret\n"), ("look", look)];
    let user = User::with(&["busybox-1"], &files);
    let parts = ["`labels` of web_site", "front\nmade by n2\nsecret\nchanged\nseed\n"];
    let up = "ordeal image add ./images --name web:1; ordeal up --target compose.yaml -- sh -e look";
    user.expect(up, 0, &parts);
    user.expect("ordeal new target mine --from .; ordeal up --target mine -- sh -e look", 0, &parts);
    assert_eq!(user.read("note"), "secret\n");
    let plan = "ordeal run --target compose.yaml --load true --dry-run >plan.json; ordeal image add ./images --name web:2";
    user.expect(
        &format!("{plan}; TAG=2 ordeal run --plan plan.json --dry-run"),
        0,
        &["a variable that it uses, has changed"],
    );
    user.expect("ordeal run --target compose.yaml", 2, &["--load"]);
    user.expect("ordeal new target other --from compose.yml", 2, &["compose.yml: No such file"]);
    assert!(!user.path("other").exists());
}

#[test]
#[ignore = "long"]
fn the_shop_gets_a_verdict_from_its_compose_file_in_two_commands() {
    need_disk_and_clock_faults();
    crate::applications::need_postgresql_and("psycopg2, redis");
    for (program, package) in
        [("redis-server", "redis-server"), ("/usr/sbin/gosu", "gosu"), ("skopeo", "skopeo")]
    {
        need_program(program, package);
    }
    let user = User::with(&["postgres", "redis", "shop"], &[]);
    let save =
        |tag: &str, name: &str| format!("skopeo copy oci:images:{tag} docker-archive:{tag}.tar:{name}\n");
    let saved = save("postgres", "postgres:15") + &save("redis", "redis:7") + &save("shop", "shop");
    user.expect(&format!("{saved}ordeal new target shop --from shop"), 0, &[]);

    let faults = "power-loss(db) at 1s for 500ms; kill(queue) at 4s for 500ms; partition(api | db) at 5s for 1s; \
                  clock-step(db) at 7s for 1s";
    let run = format!(
        "ordeal image add *.tar\nordeal run --target shop/compose.yaml --faults '{faults}' --for 10s"
    );
    user.expect(&run, 0, &["4 of 4 injections verified", "linearizable(model)", "valid    invariants"]);
    let mounts = std::fs::read_to_string("/proc/self/mounts").unwrap();
    assert!(!mounts.contains(user.path("").to_str().unwrap()), "{mounts}");

    let flawed = "FLAW=no-outbox ordeal new target mine --from shop/compose.yaml\nsed -i s/15s/2s/ mine/target.toml\n\
                  ordeal run --target mine --faults 'kill(queue, on-heal) at 1s for 2s' --for 4s";
    user.expect(flawed, 1, &["Paid but not shipped (key"]);
}
