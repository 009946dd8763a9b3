//! The maintenance that etcd's operators do while it runs.

use std::time::Duration;

use ordeal_core::{ActionPart, Actions, BoxFuture, ClusterSpec, NodeSpec, TargetError};
use ordeal_workloads::http::{Failure, HttpClient, Method};
use ordeal_workloads::objects::wire::quote;
use serde_json::{Value, json};

use super::api::{base64, classify_reply, post, revision};
use super::{Etcd, address};

/// Discards the history before the current revision, on all nodes.
const COMPACT: &str = "compact";
/// Rewrites the database file of one node.
const DEFRAG: &str = "defrag";
/// Streams a snapshot of one node's database, as `etcdctl snapshot save` does.
const BACKUP: &str = "backup";
/// Hands the leadership to a node, or from that node to another.
const MOVE_LEADER: &str = "move-leader";

/// How long a node may take to report its status. One that is cut off is passed over.
const STATUS_TIMEOUT: Duration = Duration::from_secs(1);

/// The time limit of an action. etcd gives up a request after 7 s.
const TIMEOUT: Duration = Duration::from_secs(10);

impl Actions for Etcd {
    fn names(&self) -> Vec<String> {
        let of_several = (self.nodes != 1).then_some(MOVE_LEADER);
        [COMPACT, DEFRAG, BACKUP].into_iter().chain(of_several).map(str::to_owned).collect()
    }

    fn check(&self, _action: &str) -> Result<(), TargetError> {
        Ok(())
    }

    fn act<'a>(
        &'a self,
        action: &'a str,
        part: ActionPart,
        node: &'a NodeSpec,
        cluster: &'a ClusterSpec,
    ) -> BoxFuture<'a, Result<bool, String>> {
        Box::pin(async move {
            if part != ActionPart::Run {
                return Ok(false);
            }
            match tokio::time::timeout(TIMEOUT, run(action, node, cluster)).await {
                Ok(Ok(())) => Ok(true),
                Ok(Err(Failure::NotDone(why) | Failure::Unknown(why))) => Err(why.text),
                Err(_) => Err(format!("no answer within {TIMEOUT:?}")),
            }
        })
    }
}

async fn run(action: &str, node: &NodeSpec, cluster: &ClusterSpec) -> Result<(), Failure> {
    let http = &mut HttpClient::new(address(node));
    match action {
        COMPACT => {
            let current = revision(&post(http, "/v3/kv/range", &json!({ "key": base64("ordeal") })).await?)?;
            match post(http, "/v3/kv/compaction", &json!({ "revision": current, "physical": true })).await {
                // Nothing was written since the last compaction.
                Err(Failure::Unknown(why)) if why.text.contains("has been compacted") => Ok(()),
                answer => answer.map(drop),
            }
        }
        DEFRAG => post(http, "/v3/maintenance/defragment", &json!({})).await.map(drop),
        BACKUP => {
            let stream =
                classify_reply(http.json(Method::POST, "/v3/maintenance/snapshot", &json!({})).await)?;
            // The stream has one object per line, and reports errors with status 200.
            let last = stream.body.trim_ascii().rsplit(|byte| *byte == b'\n').next().unwrap_or_default();
            match serde_json::from_slice(last).is_ok_and(|last: Value| last.get("result").is_some()) {
                true => Ok(()),
                false => Err(Failure::Unknown(format!("the snapshot broke off: {}", quote(last)).into())),
            }
        }
        MOVE_LEADER => move_leader(node, cluster).await,
        other => Err(Failure::NotDone(format!("there is no action `{other}`").into())),
    }
}

async fn move_leader(node: &NodeSpec, cluster: &ClusterSpec) -> Result<(), Failure> {
    let mut leader = None;
    let mut successor = None;
    for member in cluster.nodes.iter().cycle().skip(node.index).take(cluster.nodes.len()) {
        let mut http = HttpClient::new(address(member));
        let status =
            tokio::time::timeout(STATUS_TIMEOUT, post(&mut http, "/v3/maintenance/status", &json!({}))).await;
        let Ok(Ok(status)) = status else { continue };
        match &status["header"]["member_id"] {
            id if *id == status["leader"] => leader = Some(http),
            id => _ = successor.get_or_insert_with(|| id.clone()),
        }
    }
    let (Some(mut leader), Some(successor)) = (leader, successor) else {
        return Err(Failure::NotDone("no leader and follower answered".into()));
    };
    post(&mut leader, "/v3/maintenance/transfer-leadership", &json!({ "targetID": successor }))
        .await
        .map(drop)
}
