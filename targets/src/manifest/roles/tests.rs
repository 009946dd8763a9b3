use ordeal_core::{Restart, Target};

use crate::Config;
use crate::manifest::tests::{keys_of, read};
use crate::tests::cluster;

const STACK: &str = r#"
    name = "stack"
    workload = "set"
    faults = "kill(db)"
    duration = "1.5m"
    rate = "max"
    stop-signal = "SIGINT"
    [env]
    SHARED = "{role}"
    [options.servers]
    default = "2"

    [roles.worker]
    program = "true"
    ready = { log = "up" }
    restart = "always"
    after = ["db"]
    stop-signal = "SIGQUIT"
    [roles.db]
    count = 3
    quorum = true
    program = "sh"
    args = ["{index}", "{first}", "{peers}", "{founders}"]
    peer = "{id}:{port}"
    port = 5432
    [roles.api]
    count = "{servers}"
    clients = true
    joining = 1
    program = "cat"
    args = ["{db.ip}", "{db.ips}", "{db.peers}", "{db.port}", "{db.count}", "{{db.ip}}"]
    port = 80
"#;

fn stack(joining: usize) -> Box<dyn Target> {
    read(STACK).unwrap().target(&Config { nodes: 6, joining, ..Config::default() }).unwrap()
}

#[test]
fn roles_with_clients_come_first_and_nodes_that_join_last() {
    let topology = stack(1).topology();
    assert_eq!(topology.in_words().unwrap(), "api: n1 n2 n7; worker: n3; db: n4 n5 n6");
    assert_eq!(topology.serving(7), [0, 1, 6]);
    assert!(topology.role("db").unwrap().quorum);
    assert_eq!(topology.role("worker").unwrap().restart, Restart::Always);
}

#[test]
fn placeholders_are_those_of_the_role_and_name_the_others() {
    let (target, cluster) = (stack(0), cluster(6));
    let launch = |node: usize| target.launch(&cluster.nodes[node], &cluster).unwrap().unwrap();
    let peers = "n4:5432,n5:5432,n6:5432";
    assert_eq!(launch(4).args, ["1", "10.78.0.4", peers, "3"]);
    assert_eq!(launch(0).args, ["10.78.0.4", "10.78.0.4,10.78.0.5,10.78.0.6", peers, "5432", "3", "{db.ip}"]);
    assert!(launch(2).env.contains(&("SHARED".to_owned(), "worker".to_owned())));
    let signals = [0, 2].map(|node| target.stop_signal_of(&cluster.nodes[node]));
    assert_eq!(signals, [Some("SIGINT"), Some("SIGQUIT")]);
}

#[test]
fn a_role_inherits_what_it_leaves_out_unless_that_describes_something_else() {
    let top = "read-only = true\nwritable = ['/srv']\nlogs = ['a']\nsetup = ['true']\nargs = ['-v']";
    let own = "quorum = true\nread-only = false\nlogs = []\nenv = { OWN = '1' }";
    let manifest = read(&(top.to_owned() + &STACK.replace("quorum = true", own))).unwrap();
    let [_, worker, db] = &manifest.layout(&Default::default(), 6, 0).unwrap().manifests[..] else {
        panic!()
    };
    assert!(worker.read_only && worker.writable == ["/srv"] && worker.logs == ["a"]);
    assert!(worker.setup.is_none() && worker.args.is_none());
    assert!(!db.read_only && db.writable.is_empty() && db.logs.is_empty());
    assert_eq!(Vec::from_iter(db.env.keys()), ["OWN", "SHARED"]);
}

#[test]
fn an_option_sets_the_size_of_a_role() {
    let manifest = read(STACK).unwrap();
    let servers = |count: &str| manifest.fixed_nodes(&[("servers".to_owned(), count.to_owned())].into());
    assert_eq!((manifest.nodes, servers("5").unwrap()), (6, Some(9)));
    assert!(servers("many").unwrap_err().to_string().contains("from 1 to 100, not `many`"));
    let refused = manifest.target(&Config { nodes: 3, ..Config::default() }).err().unwrap().to_string();
    assert!(refused.contains("6 nodes in all, not 3"), "{refused}");
}

#[test]
fn a_manifest_has_defaults_for_its_runs() {
    let defaults = read(STACK).unwrap().defaults();
    assert_eq!(defaults.faults.as_deref(), Some("kill(db)"));
    assert_eq!((defaults.duration_ms, defaults.rate, defaults.keys), (Some(90_000), Some(None), None));
}

#[test]
fn mistakes_in_roles_name_their_remedy() {
    for (from, to, expected) in [
        ("clients = true", "", "Give it `clients = true`"),
        ("after = [\"db\"]", "after = [\"bd\"]", "[roles.worker]: `after`: there is no role `bd`"),
        ("quorum = true", "after = [\"worker\"]", "worker, db wait for one another"),
        ("count = 3", "count = 0", "from 1 to 100"),
        ("{servers}", "{server}", "an option in braces"),
        ("roles.worker", "roles.my-worker", "lowercase letters and digits"),
        ("roles.worker", "roles.n2", "the name of a node"),
        ("program = \"true\"", "", "[roles.worker]: `program` is missing"),
        ("ready = { log = \"up\" }", "", "[roles.worker]: when is a node ready?"),
        ("restart = \"always\"", "restart = \"yes\"", "expected one of `never`, `on-failure`, `always`"),
        ("restart = \"always\"", "setup = [\"{bd.ip}\"]", "unknown placeholder {bd.ip}"),
        ("restart = \"always\"", "joining = 1", "the one role whose nodes can join"),
        ("rate = \"max\"", "nodes = 3", "give each role a `count`"),
        ("rate = \"max\"", "client-routes = true", "needs a `client`"),
        ("port = 5432", "port = \"db\"", "line 25, column 12"),
        ("port = 5432", "prot = 5432", "line 25, column 5"),
        ("port = 5432", "rate = 5", "unknown field `rate`, expected one of `count`"),
        ("\"1.5m\"", "90", "expected a duration in quotes"),
    ] {
        assert!(STACK.contains(from), "{from}");
        let refused = read(&STACK.replace(from, to)).unwrap_err().to_string();
        assert!(refused.contains(expected), "{expected} is not in: {refused}");
    }
}

#[test]
fn the_manual_explains_every_key_of_a_role() {
    let manual = std::fs::read_to_string(concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../harness/manual/reference/manifest.md"
    ))
    .unwrap();
    let section = manual.split("\n## Roles\n").nth(1).unwrap().split("\n#").next().unwrap();
    for key in keys_of::<super::RoleConfig>() {
        let forms = [format!("`{key}`"), format!(".{key}]")];
        assert!(forms.iter().any(|form| section.contains(form)), "{key}");
    }
}
