//! The maintenance that etcd's operators do while it runs.

use std::time::Duration;

use ordeal_core::{ActionPart, Actions, BoxFuture, ClusterSpec, NodeSpec, TargetError};
use ordeal_workloads::http::{Failure, HttpClient};
use serde_json::json;

use super::api::{base64, post, revision};
use super::{Etcd, address};

/// Discards the history before the current revision, on all nodes.
const COMPACT: &str = "compact";
/// Rewrites the database file of one node.
const DEFRAG: &str = "defrag";

/// The time limit of an action. etcd gives up a request after 7 s.
const TIMEOUT: Duration = Duration::from_secs(10);

impl Actions for Etcd {
    fn names(&self) -> Vec<String> {
        vec![COMPACT.to_owned(), DEFRAG.to_owned()]
    }

    fn check(&self, _action: &str) -> Result<(), TargetError> {
        Ok(())
    }

    fn act<'a>(
        &'a self,
        action: &'a str,
        part: ActionPart,
        node: &'a NodeSpec,
        _cluster: &'a ClusterSpec,
    ) -> BoxFuture<'a, Result<bool, String>> {
        Box::pin(async move {
            if part != ActionPart::Run {
                return Ok(false);
            }
            match tokio::time::timeout(TIMEOUT, run(action, &mut HttpClient::new(address(node)))).await {
                Ok(Ok(())) => Ok(true),
                Ok(Err(Failure::NotDone(why) | Failure::Unknown(why))) => Err(why),
                Err(_) => Err(format!("no answer within {TIMEOUT:?}")),
            }
        })
    }
}

async fn run(action: &str, http: &mut HttpClient) -> Result<(), Failure> {
    match action {
        COMPACT => {
            let current = revision(&post(http, "/v3/kv/range", &json!({ "key": base64("ordeal") })).await?)?;
            match post(http, "/v3/kv/compaction", &json!({ "revision": current, "physical": true })).await {
                // Nothing was written since the last compaction.
                Err(Failure::Unknown(why)) if why.contains("has been compacted") => Ok(()),
                answer => answer.map(drop),
            }
        }
        DEFRAG => post(http, "/v3/maintenance/defragment", &json!({})).await.map(drop),
        other => Err(Failure::NotDone(format!("there is no action `{other}`"))),
    }
}
