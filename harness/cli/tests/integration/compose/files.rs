//! Tests that all commands read the same Compose files, and that plans keep them.

use crate::common::Folder;
use crate::user::User;

const BASE: &str = r#"
services:
  proxy: {image: absent, use_api_socket: true}
  web:
    image: web:1
    ports: ["8080:80"]
    environment: {FROM: base}
    depends_on: [proxy]
    links: ["proxy:front"]
"#;
const FILES: [(&str, &str); 5] = [
    ("app/compose.yaml", BASE),
    ("app/compose.override.yaml", "services: {web: {extends: {file: parts/web.yaml, service: web}}}"),
    ("app/parts/web.yaml", "services: {web: {env_file: web.env, environment: [FROM=override]}}"),
    ("app/parts/web.env", "TOKEN=hunter-2222"),
    ("app/ci.yaml", "services: {web: {environment: [FROM=ci]}}"),
];

fn user() -> User {
    let user = User::with(&["busybox-1"], &FILES);
    user.expect("ordeal image add ./images --name web:1", 0, &[]);
    user
}

#[test]
fn a_refusal_names_the_remedy() {
    let dir = Folder::with(&FILES);
    for (line, why) in [
        ("up --target app", "add `--without proxy`"),
        ("up --target app/compose.yaml", "not read: compose.override.yaml"),
        ("target check app --without prox", "no service `prox` (did you mean `proxy`?)"),
        ("new target mine --from app --without proxy,web", "no `services` to start"),
        ("search --target app --target app/none.yaml", "none.yaml: No such file"),
        ("run --target memory --target app/ci.yaml", "a second --target is for Compose files"),
        ("run --target memory --without web", "--without is for Compose files"),
        ("run --target memory --promise compose-without=web", "no promise `compose-without`"),
        ("new target mine --without web", "only for Compose files"),
    ] {
        dir.call(line).exits(2).logs(why);
    }
}

#[test]
#[ignore = "long"]
fn a_plan_keeps_its_files_and_services() {
    let user = user();
    let is_from = |file: &str| format!("ordeal exec web -- env | grep -x FROM={file}");
    user.expect(
        &format!("cd app/parts; ordeal up --without proxy -- sh -c '{}'", is_from("override")),
        0,
        &[],
    );
    for (before, targets, file) in [
        ("", "", "override"),
        ("", "--target compose.yaml --target ci.yaml", "ci"),
        ("COMPOSE_FILE=$PWD/compose.yaml:ci.yaml", "", "ci"),
        // Like a plan from before override files were read, it names the folder and no files.
        ("COMPOSE_FILE=compose.yaml", "--target .", "base"),
    ] {
        let script = format!(
            "cd app; {before} ordeal run {targets} --without proxy --faults none --load '{}' --dry-run >../plan.json
             cd ..; export COMPOSE_FILE=other.yaml; rm -rf copy; mkdir copy; cp -r app copy
             ordeal run --plan plan.json; ordeal run --plan plan.json --target copy/app --dry-run",
            is_from(file)
        );
        assert!(!user.expect(&script, 0, &[]).contains("has changed"), "{script}");
    }
    user.expect("cd app/parts; ordeal test --without proxy --dry-run -- true", 0, &["\"compose_files\""]);
    let fewer = "sed -i 's/{image: absent.*/{image: web:1}/' app/compose.yaml
        ordeal run --target app --load true --faults kill --dry-run >plan.json; ordeal run --plan plan.json --without proxy";
    user.expect(fewer, 2, &["would strike other services"]);
}

#[test]
#[ignore = "long"]
fn campaigns_read_all_files_and_mask_their_secrets() {
    let user = user();
    let load = "--load '! ordeal exec web -- env | grep hunter-2222'";
    user.expect(&format!("ordeal run --target app --without proxy --faults none {load} --out run"), 1, &[]);
    user.expect("ordeal repeat run --runs 1 --out again", 1, &["1 of 1"]);
    user.expect("grep -r TOKEN= run again; ! grep -r hunter-2222 run again", 0, &["TOKEN=***********"]);
    let campaigns = [
        ("ordeal shrink run --budget 40s --jobs 1 --out shrink", "shrink/shrink"),
        (
            "ordeal search --target app --target app/ci.yaml --without proxy --faults kill --budget 40s --jobs 1 \
             --no-shrink --out search -- --load true",
            "search",
        ),
    ];
    for (number, (campaign, folder)) in campaigns.into_iter().enumerate() {
        // Only a campaign with a stored run refuses a change.
        let script = format!(
            "{campaign} &
             until [ -s {folder}/runs.jsonl ]; do kill -0 $!; sleep 0.1; done
             kill $! || true; wait
             printf '\\nNEW={number}' >>app/parts/web.env; {campaign}"
        );
        user.expect(&script, 2, &["the Compose file", "another --out"]);
    }
}

#[test]
#[ignore = "long"]
fn a_campaign_builds_once() {
    let user = user();
    let script = "cd app; echo 'services: {web: {x-ordeal: {build: echo built >>../builds}}}' >compose.override.yaml
        ordeal run --without proxy --load true --faults none --dry-run >../plan.json
        ordeal repeat ../plan.json --runs 2 -- --build
        ordeal search --target . --build --without proxy --faults kill --budget 1s --jobs 1 -- --load true || [ $? = 3 ]";
    user.expect(script, 0, &[]);
    assert_eq!(user.read("builds"), "built\nbuilt\n");
}
