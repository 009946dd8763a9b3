use std::net::Ipv4Addr;

use ordeal_core::{ClusterSpec, NodeSpec, Restart, Target, names};

use super::Manifest;
use crate::Config;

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

fn read(text: &str) -> Result<Manifest, String> {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("target.toml"), text).unwrap();
    Manifest::read(dir.path()).map_err(|e| e.to_string())
}

fn cluster(founders: usize, joining: usize) -> ClusterSpec {
    let node = |index| NodeSpec {
        index,
        id: names::node(index),
        ip: Ipv4Addr::new(10, 78, 0, index as u8 + 1),
        data_dir: "/data".into(),
    };
    ClusterSpec { nodes: (0..founders + joining).map(node).collect(), founders, clients: Ipv4Addr::LOCALHOST }
}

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
    let (target, cluster) = (stack(0), cluster(6, 0));
    let launch = |node: usize| target.launch(&cluster.nodes[node], &cluster).unwrap().unwrap();
    let peers = "n4:5432,n5:5432,n6:5432";
    assert_eq!(launch(4).args, ["1", "10.78.0.4", peers, "3"]);
    assert_eq!(launch(0).args, ["10.78.0.4", "10.78.0.4,10.78.0.5,10.78.0.6", peers, "5432", "3", "{db.ip}"]);
    assert!(launch(2).env.contains(&("SHARED".to_owned(), "worker".to_owned())));
    let signals = [0, 2].map(|node| target.stop_signal_of(&cluster.nodes[node]));
    assert_eq!(signals, [Some("SIGINT"), Some("SIGQUIT")]);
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
        ("\"1.5m\"", "90", "expected a duration in quotes"),
    ] {
        assert!(STACK.contains(from), "{from}");
        let refused = read(&STACK.replace(from, to)).err().unwrap_or_default();
        assert!(refused.contains(expected), "{expected} is not in: {refused}");
    }
}

#[test]
fn the_manual_explains_every_key_of_a_role() {
    let manual =
        std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/src/manifest/README.md")).unwrap();
    let section = manual.split("\n## Roles\n").nth(1).unwrap().split("\n#").next().unwrap();
    let refused = toml::from_str::<super::RoleConfig>("no-such-key = 1").unwrap_err().to_string();
    let keys: Vec<&str> =
        refused.split("expected one of").nth(1).unwrap().split('`').skip(1).step_by(2).collect();
    assert!(keys.len() > 20, "{keys:?}");
    for key in keys {
        let forms = [format!("`{key}`"), format!(".{key}]")];
        assert!(forms.iter().any(|form| section.contains(form)), "{key}");
    }
}
