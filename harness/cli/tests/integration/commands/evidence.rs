//! From the names in a verdict to the events of the history.

use serde_json::{Value, json};

use crate::common::{Folder, repository};

/// A run of `orders` in which the order o2 has a wrong price. Its nodes are api-1, api-2 and db.
fn wrong_price() -> Folder {
    let golden =
        std::fs::read_to_string(repository().join("workloads/golden/orders/wrong-price.jsonl")).unwrap();
    let roles = vec![ordeal_core::Role::new("api", 0..2), ordeal_core::Role::new("db", [2])];
    let topology = json!(ordeal_core::RunEvent::Topology(ordeal_core::Topology::new(roles)).at(0));
    let events = [topology].into_iter().chain(golden.lines().map(|line| line.parse().unwrap()));
    let numbered = |(index, mut event): (usize, Value)| {
        event["index"] = index.into();
        format!("{event}\n")
    };
    let plan = ordeal_core::Plan { nodes: 3, ..ordeal_core::Plan::nothing("orders", "memory") };
    let history: String = events.enumerate().map(numbered).collect();
    Folder::with(&[("run/plan.json", &plan.to_json()), ("run/history.jsonl", &history)])
}

#[test]
fn show_accepts_the_nodes_and_keys_of_a_verdict() {
    let dir = wrong_price();
    dir.call("check run").exits(1).prints("key o2: api-1 ");
    let operations = |filter: &str| {
        let shown = dir.call(&format!("show run {filter}")).exits(0).stdout;
        Vec::from_iter(shown.lines().filter(|line| line.contains("  client ")).map(str::to_owned))
    };
    let on_second = operations("--node api-2");
    assert!(!on_second.is_empty() && on_second.iter().all(|line| line.contains("on n2 (api-2)")));
    assert_eq!(on_second, operations("--node n2"));
    assert_eq!(operations("--node api"), operations("--history"));
    dir.call("show run --node db").exits(0).logs("no operation matches").logs("run/nodes/n3");

    // The order is sent and acknowledged, and both nodes list it late among their events. The violation also cites the
    // promotion that sets its price.
    let mut of_order = operations("--key o2");
    assert!(of_order.remove(2).ends_with("{id: \"m1\", status: \"accepted\", watermark: 0}  (key o2)"));
    assert!(of_order.len() == 4 && of_order.iter().all(|line| line.contains("\"o2\"")), "{of_order:#?}");

    dir.call("show run --node api2")
        .exits(0)
        .logs("did you mean `api-2`?")
        .logs("api-1 (n1), api-2 (n2), db (n3)");
    assert_eq!(dir.call("show run --key o22").exits(0).logs("did you mean `o2`?").stdout, "");
}

#[test]
fn show_check_export_and_shrink_say_that_a_folder_is_no_run() {
    let dir = Folder::with(&[("notes/todo.txt", ""), ("many/latest/plan.json", "")]);
    for command in ["show", "show --history", "check", "export --format csv", "shrink"] {
        dir.call(&format!("{command} notes")).exits(2).logs("notes is neither a run nor a campaign");
        dir.call(&format!("{command} many")).exits(2).logs("such as many/latest");
    }
}
