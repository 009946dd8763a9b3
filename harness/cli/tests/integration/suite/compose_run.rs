//! Tests that `--in` starts the services, and gives the suite the files, that Compose would.

use crate::user::User;

const TEST: &str = "ordeal test --faults none --out run";

fn user_with(services: &str, files: &[(&str, &str)]) -> User {
    let compose = format!("services:\n  web: {{image: web}}\n{services}");
    let user = User::with(&["busybox-1"], &[&[("compose.yaml", &*compose)], files].concat());
    user.expect("ordeal image add ./images --name web", 0, &[]);
    user
}

#[test]
#[ignore = "long"]
fn an_entrypoint_never_meets_its_own_files() {
    let services = r#"  tests:
    image: web
    user: app
    depends_on: [web]
    entrypoint: [sh, -ec, 'mkdir /tmp/reports; exec "$$@"', sh]"#;
    user_with(services, &[]).expect(&format!("{TEST} --in tests -- wget -qO- http://web/seed"), 0, &[]);
}

#[test]
#[ignore = "long"]
fn each_repetition_has_what_the_setup_has_left_and_the_volumes_but_nothing_else() {
    let services =
        "  tests: {image: web, depends_on: [web], tmpfs: /cache, volumes: ['./ci:/cache/ci', 'kept:/kept']}
volumes: {kept: {}}";
    // As on a busy machine, the daemon detaches only after the setup has exited.
    let setup = "mkdir /built /cache/built; rm /version; (sleep 0.2; httpd -p 81 -h /data) &";
    let suite = "test ! -e /version
rmdir /built /cache/built
mkdir /new /cache/new
httpd -p 82
pidof httpd | wc -w | sed 's/^/daemons: /'
echo >>/kept/runs
wc -l /kept/runs
wget -qO- http://web/seed";
    let user = user_with(services, &[("ci/setup", setup), ("ci/suite", suite)]);
    let test = format!("{TEST} --in tests --setup 'sh -e /cache/ci/setup' -- sh -e /cache/ci/suite");
    user.expect(&format!("{test}; cat run/suite/3.log"), 0, &["daemons: 2", "2 /kept/runs"]);
}

#[test]
#[ignore = "long"]
fn an_optional_dependency_with_a_profile_stays_away() {
    let services = "  api: {image: web, depends_on: {mail: {condition: service_started, required: false}}}
  mail: {image: web, profiles: [optional], network_mode: host}";
    user_with(services, &[]).expect(&format!("{TEST} --in api -- wget -qO- http://localhost/seed"), 0, &[]);
}
