use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use ordeal_core::BoxFuture;
use ordeal_engine::exit::Exit;
use ordeal_report::Style;
use serde_json::{Value, json};

use super::*;

/// A store of sets, with its answer to an element that it has already.
#[derive(Clone)]
struct Store {
    sets: Arc<Mutex<BTreeMap<Option<Key>, BTreeSet<u64>>>>,
    to_duplicate: Outcome,
}

impl Client for Store {
    fn invoke<'a>(&'a mut self, op: &'a Op) -> BoxFuture<'a, Outcome> {
        let mut sets = self.sets.lock().unwrap();
        let set = sets.entry(op.key.clone()).or_default();
        let outcome = if op.f == "read" {
            Outcome::Ok(json!(set))
        } else if set.insert(op.value.as_u64().unwrap()) {
            Outcome::Ok(op.value.clone())
        } else {
            self.to_duplicate.clone()
        };
        Box::pin(std::future::ready(outcome))
    }
}

async fn try_store(to_duplicate: Outcome) -> Tried {
    let store = Store { sets: Arc::default(), to_duplicate };
    let workload = (ordeal_workloads::find("set").unwrap().build)();
    let plan = Plan { keys: KEYS, op_timeout_ms: 60_000, seed: 1, ..Plan::nothing("set", "mine") };
    let connect = |_| Ok(Box::new(store.clone()) as Box<dyn Client>);
    let tryout =
        Tryout { workload: &*workload, plan: &plan, first_key: 0, settle: Duration::ZERO, connect: &connect };
    tryout.run().await.unwrap()
}

#[tokio::test]
async fn a_client_that_calls_a_duplicate_unknown_gets_a_warning_and_passes() {
    let tried = try_store(Outcome::Info("409 \u{1b}[2Jconflict".into())).await;
    let text = tried.text(Style::default());
    assert!(tried.has_warning() && tried.exit() == Exit::Valid, "{text}");
    for part in
        ["  WARN add ", r"sent a second time: 409 \u{1b}[2Jconflict", "answer `ok` or `fail`, not `info`"]
    {
        assert!(text.contains(part), "{part}: {text}");
    }
}

#[tokio::test]
async fn an_answer_that_a_run_accepts_for_a_duplicate_gets_no_warning() {
    let refusals = [Outcome::Fail("it exists".into()), Outcome::Info("HTTP 409".into())];
    for outcome in refusals.into_iter().chain([Outcome::Ok(Value::Null)]) {
        let tried = try_store(outcome).await;
        let text = tried.text(Style::default());
        assert!(!tried.has_warning() && !text.contains("WARN") && tried.exit() == Exit::Valid, "{text}");
    }
}
