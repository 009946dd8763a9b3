use std::path::Path;

use ordeal_core::Target;

use super::*;
use crate::tests::cluster;
use crate::{Config, Selection};

pub(super) fn read(text: &str) -> Result<Manifest, TargetError> {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("system.toml");
    std::fs::write(&path, text).unwrap();
    Selection::default().read(&path)
}

fn target(text: &str) -> Result<Box<dyn Target>, TargetError> {
    read(text)?.target(&Config::default())
}

const GOOD: &str = r#"
        name = "clinic"
        workload = "patients"
        program = "/bin/sh"
        args = ["--id", "{id}", "--peers", "{peers}", "--config", "{\"dir\": \"{data_dir}\"}"]
        peer = "{id}={ip}:{index}"
        port = 8080
        [env]
        HOME = "{data_dir}"
    "#;

#[tokio::test]
async fn the_nodes_of_a_pattern_with_a_leader_say_in_their_health_who_leads() {
    for (says, expected) in [(true, vec![0]), (false, vec![])] {
        let port = crate::tests::node_that_says(says).await.port().to_string();
        let claims = target(&GOOD.replace("patients", "claims").replace("8080", &port)).unwrap();
        let mut one = cluster(1);
        one.nodes[0].ip = std::net::Ipv4Addr::LOCALHOST;
        assert!(claims.primary().is_none());
        assert_eq!(claims.leaders().unwrap().primaries(&one, &[]).await, expected);
    }
    assert!(target(GOOD).unwrap().leaders().is_none());
}

#[test]
fn nodes_join_only_if_the_manifest_lets_them() {
    let two = Config { nodes: 2, joining: 1, ..Config::default() };
    let refused = read(GOOD).unwrap().target(&two).err().unwrap().to_string();
    assert!(refused.contains("set `joining` if they can"), "{refused}");
    let joined = GOOD.replace("program =", "joining = 1\n        program =");
    assert!(read(&joined).unwrap().target(&two).unwrap().membership().is_some());
    assert!(target(GOOD).unwrap().membership().is_none());
}

#[test]
fn every_node_gets_its_own_command_line() {
    let target = target(GOOD).unwrap();
    let cluster = cluster(2);
    let launch = target.launch(&cluster.nodes[1], &cluster).unwrap().unwrap();
    let expected =
        ["--id", "n2", "--peers", "n1=10.78.0.1:0,n2=10.78.0.2:1", "--config", "{\"dir\": \"/run/n2\"}"];
    assert_eq!(launch.args, expected);
    assert!(launch.env.contains(&("HOME".to_owned(), "/run/n2".to_owned())), "{:?}", launch.env);
    assert!(target.client("patients", &cluster.nodes[0]).is_ok());
}

/// A system with a client program.
const OWN: &str = r#"
        name = "mine"
        workload = "set"
        ready = { port = 7000 }
        client = ["sh", "-c", "cat"]
        [[process]]
        command = ["sh", "{data_dir}"]
        [promise]
        reads = "linearizable"
        [options.mode]
        default = "a"
        values = ["a", "b"]
    "#;

#[test]
fn writable_paths_are_those_of_each_node() {
    let node = &cluster(2).nodes[1];
    assert_eq!(target(OWN).unwrap().writable(node), None);
    let manifest = read(&format!("read-only = true\nwritable = [\"/srv/{{id}}\", \"cache\"]{OWN}")).unwrap();
    let expected = vec!["/srv/n2".into(), manifest.folder.join("cache")];
    assert_eq!(manifest.target(&Config::default()).unwrap().writable(node), Some(expected));
}

#[test]
fn huge_input_gives_a_short_error() {
    let refused = read(&format!("name = {}", "x".repeat(400_000))).unwrap_err().to_string();
    assert!(refused.len() < 3_000 && refused.contains("line 1"), "{refused}");
    let endless = target(&format!("{OWN}[files]\na = \"/dev/zero\"")).err().unwrap().to_string();
    assert!(endless.contains("larger than 16 MiB"), "{endless}");
}

/// The keys that a table has, according to the error about an unknown one.
pub(super) fn keys_of<T: serde::de::DeserializeOwned>() -> Vec<String> {
    let refused = toml::from_str::<T>("no-such-key = 1").err().unwrap().to_string();
    let known = refused.split("expected one of").nth(1).unwrap();
    let keys: Vec<String> = known.split('`').skip(1).step_by(2).map(str::to_owned).collect();
    assert!(keys.len() > 20, "{keys:?}");
    keys
}

#[test]
fn the_manual_explains_every_key() {
    let manual = std::fs::read_to_string(concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../harness/manual/reference/manifest.md"
    ))
    .unwrap();
    for key in keys_of::<Manifest>() {
        let row =
            [format!("`{key}`"), format!("`[{key}]`"), format!("`[[{key}]]`"), format!("`[{key}.NAME]`")];
        assert!(
            manual.lines().any(|line| line.starts_with('|') && row.iter().any(|r| line.contains(r))),
            "{key}"
        );
    }
}

#[test]
fn errors_in_a_manifest_name_their_remedy() {
    assert!(target(OWN).is_ok(), "{:?}", target(OWN).err());
    for (from, to, expected) in [
        ("workload = \"set\"", "", "`workload` is missing"),
        ("\"set\"", "\"sets\"", "there are: register, set, counter"),
        ("ready = { port = 7000 }", "", "when is a node ready"),
        ("{ port = 7000 }", "{ prot = 7000 }", "expected a path like"),
        ("[[process]]\n        command = [\"sh\", \"{data_dir}\"]", "", "`program` is missing"),
        ("[\"sh\", \"-c\", \"cat\"]", "[]", "`client` needs at least one word"),
        ("[\"sh\", \"-c\", \"cat\"]", "[\"./client\"]", "./client is not installed; build or install it"),
        (
            "reads = \"linearizable\"",
            "reads = \"fresh\"",
            "expected linearizable or after-write or stale or eventual, not `fresh`",
        ),
        ("reads =", "level =", "have no promise `level`; they have reads"),
        ("ready =", "stop-signal = \"TERM\"\n        ready =", "one of SIGTERM, SIGINT"),
        ("ready =", "without = [\"cas\"]\nready =", "has no operation `cas`; it has add, read"),
        ("ready =", "answers = \"leader\"\nready =", "expected `all` or `primary`"),
        ("ready =", "writable = [\"/srv\"]\nready =", "needs `read-only = true`"),
        ("ready =", "read-only = true\nwritable = [\"{di}\"]\nready =", "unknown placeholder {di}"),
        ("ready =", "first-node = 0\nready =", "needs `protocol = \"maelstrom\"`"),
        ("options.mode", "options.ip", "an option cannot be called `ip`"),
        (
            "[options.mode]",
            "[files]\n        a = \"no-such\"\n        [options.mode]",
            "no-such: No such file",
        ),
    ] {
        let changed = OWN.replace(from, to);
        assert_ne!(changed, OWN, "{from}");
        let refused = target(&changed).err().map(|e| e.to_string()).unwrap_or_default();
        assert!(refused.contains(expected), "{expected} is not in: {refused}");
    }
    let option = |value: &str| {
        let options = [("mode".to_owned(), value.to_owned())].into();
        read(OWN).unwrap().target(&Config { options, ..Config::default() }).err().map(|e| e.to_string())
    };
    assert_eq!(option("b"), None);
    assert!(option("c").unwrap().contains("one of a, b, not `c`"));
}

#[test]
fn errors_in_a_manifest_name_their_cause() {
    let refusal = |from: &str, to: &str| match target(&GOOD.replace(from, to)) {
        Ok(target) => {
            let cluster = cluster(2);
            target.launch(&cluster.nodes[0], &cluster).unwrap_err().to_string()
        }
        Err(e) => e.to_string(),
    };
    assert!(refusal("workload", "work_load").contains("work_load"));
    assert!(refusal("\"patients\"", "\"doctors\"").contains("patients"));
    assert!(refusal("/bin/sh", "/nonexistent").contains("/nonexistent"));
    assert!(refusal("{peers}", "{pears}").contains("{pears}"));
    assert!(refusal("\"clinic\"", "\"../clinic\"").contains("name"));
    assert!(
        Selection::default()
            .read(Path::new("/nonexistent.toml"))
            .unwrap_err()
            .to_string()
            .contains("nonexistent")
    );
}
