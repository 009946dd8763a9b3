//! The manual's examples in Rust. They are compiled here, and a test keeps the two alike.

use std::error::Error;

fn check_history(file: &std::path::Path) -> Result<ordeal_core::Finding, Box<dyn Error>> {
    let text = std::fs::read_to_string(file)?;
    use ordeal_checkers::{Linearizable, Register};
    use ordeal_core::{Checker, History};

    let history = History::parse(&text)?;
    let finding = Linearizable::new(Register::default()).check(&history);
    Ok(finding)
}

#[expect(dead_code, reason = "it only has to compile")]
fn inject_a_fault() -> Result<std::net::SocketAddr, Box<dyn Error>> {
    let cluster = ordeal_client::Cluster::start("./mine")?;
    let api = cluster.address("api-1", 8080)?;
    let partition = cluster.inject("partition(api | db)")?;
    // …
    cluster.heal(&partition)?;
    cluster.stop()?.assert_no_violation();
    Ok(api)
}

#[test]
fn the_examples_of_the_manual_are_these() {
    let own = Vec::from_iter(include_str!("libraries.rs").lines().map(str::trim)).join("\n");
    for page in [
        include_str!("../../../manual/reference/stability.md"),
        include_str!("../../../manual/guides/faults-from-tests.md"),
    ] {
        let (example, _) = page.split_once("```rust\n").unwrap().1.split_once("```").unwrap();
        assert!(own.contains(example), "{example}");
    }
}

#[test]
fn a_program_checks_a_history_with_the_libraries() {
    let history = r#"{"index":0,"time":1,"process":0,"type":"invoke","f":"read","value":null,"key":"x"}
{"index":1,"time":2,"process":0,"type":"ok","f":"read","value":5,"key":"x"}
"#;
    let folder = crate::common::Folder::with(&[("history.jsonl", history)]);
    assert_eq!(check_history(&folder.path("history.jsonl")).unwrap().verdict, ordeal_core::Verdict::Invalid);
}
