//! A data node: stores documents and a copy of the core's policies. Its answers are never older than the core version
//! that a request or a document requires.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use axum::http::StatusCode;
use ordeal_kit::{ApiError, Id, PeerClient, encode};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::errors::refuse;
use crate::machine::{Policies, PolicyAt, Refusal};
use crate::messages::{self, DataRequest, Document, Held};
use crate::placement::Placement;
use crate::store::Store;

/// How long a request waits for this node to reach a version.
const REACH_TIMEOUT: Duration = Duration::from_millis(700);

/// A data node.
pub(crate) struct DataNode {
    pub(crate) own: usize,
    pub(crate) id: String,
    pub(crate) peers: Arc<PeerClient>,
    pub(crate) store: Store,
    pub(crate) placement: Placement,
    /// The bug `epoch-ignored`.
    pub(crate) ignores_epoch: bool,
    /// How many homes must store a document: a majority, except with two of the bugs.
    pub(crate) write_quorum: usize,
    pub(crate) view: View,
}

/// The node's copy of the core's policies; changes are on disk before they appear here.
pub(crate) struct View {
    policies: watch::Sender<Policies>,
    /// The node has a copy, or has contacted the core.
    ready: AtomicBool,
}

impl View {
    /// Starts with the policies from disk.
    pub(crate) fn new(policies: Policies) -> Self {
        let ready = AtomicBool::new(policies.version > 0);
        View { policies: watch::Sender::new(policies), ready }
    }

    pub(crate) fn policies(&self) -> watch::Ref<'_, Policies> {
        self.policies.borrow()
    }

    /// Publishes a change of the policies.
    pub(crate) fn update(&self, change: impl FnOnce(&mut Policies)) {
        self.policies.send_modify(change);
    }

    /// A core node has answered, even if without changes.
    pub(crate) fn set_ready(&self) {
        self.ready.store(true, Ordering::Relaxed);
    }

    /// Whether the node can answer requests.
    pub(crate) fn ready(&self) -> bool {
        self.ready.load(Ordering::Relaxed)
    }

    /// Waits until the copy has reached this version.
    async fn reach(&self, wanted: u64) -> Result<(), ApiError> {
        let mut policies = self.policies.subscribe();
        let reached = policies.wait_for(|policies| policies.version >= wanted);
        if let Ok(Ok(_)) = timeout(REACH_TIMEOUT, reached).await {
            return Ok(());
        }
        let has = self.policies().version;
        Err(ApiError::unavailable(format!("this node is at core version {has}, not yet at {wanted}")))
    }
}

impl DataNode {
    /// Answers a client's request.
    pub(crate) async fn answer(&self, request: DataRequest) -> Result<Value, ApiError> {
        match request {
            DataRequest::Policy { policy, version } => {
                self.reach(version).await?;
                Ok(self.terms(&policy))
            }
            DataRequest::AddDocument { policy, document } => self.add(policy, document).await,
            DataRequest::Documents { policy } => {
                let documents = self.gather(&policy, None).await?;
                let newest = documents.iter().map(|document| document.version).max();
                self.reach(newest.unwrap_or(0)).await?;
                Ok(json!({ "documents": documents, "terms": self.terms(&policy) }))
            }
            DataRequest::Document { policy, document } => {
                let found = self.gather(&policy, Some(&document)).await?.pop();
                let found =
                    found.ok_or_else(|| ApiError::refused(StatusCode::NOT_FOUND, "no such document"))?;
                self.reach(found.version).await?;
                let Document { document, version, text } = found;
                let terms = self.terms(&policy);
                Ok(json!({ "document": document, "version": version, "text": text, "terms": terms }))
            }
        }
    }

    /// Waits until the node has reached this version.
    async fn reach(&self, version: u64) -> Result<(), ApiError> {
        if self.ignores_epoch {
            return Ok(());
        }
        self.view.reach(version).await
    }

    /// This node's copy of the policy, with the node's name.
    fn terms(&self, policy: &Id) -> Value {
        let PolicyAt { version, policy } = self.view.policies().at(policy.as_str());
        json!({ "version": version, "policy": policy, "node": self.id })
    }

    /// Stores a document on a majority of its homes.
    async fn add(&self, policy: Id, document: Document) -> Result<Value, ApiError> {
        self.reach(document.version).await?;
        let terms = self.terms(&policy);
        if terms["policy"].is_null() {
            return Err(refuse(Refusal::NoPolicy));
        }
        self.store.add(policy.clone(), document.clone()).await??;
        let message = messages::Store { policy: policy.clone(), document: document.clone() };
        let enough = self.write_quorum;
        let stored: Vec<()> = self.ask_others(&policy, messages::STORE, &message, enough).await?;
        if stored.len() + 1 < enough {
            return Err(ApiError::maybe_done("no majority of the policy's homes confirmed the document"));
        }
        Ok(json!({ "document": document.document, "version": document.version, "terms": terms }))
    }

    /// Stores a document that another home has received.
    pub(crate) async fn store_copy(&self, policy: Id, document: Document) -> Result<(), ApiError> {
        self.reach(document.version).await?;
        Ok(self.store.add(policy, document).await??)
    }

    /// The documents that this home has.
    pub(crate) fn held(&self, held: &Held) -> Result<Vec<Document>, ApiError> {
        Ok(self.store.documents(&held.policy, held.document.as_ref())?)
    }

    /// Merges the documents of a majority of homes, which include every acknowledged one.
    async fn gather(&self, policy: &Id, only: Option<&Id>) -> Result<Vec<Document>, ApiError> {
        let own = self.store.documents(policy, only)?;
        if only.is_some() && !own.is_empty() {
            return Ok(own);
        }
        let message = Held { policy: policy.clone(), document: only.cloned() };
        let enough = self.placement.quorum();
        let others: Vec<Vec<Document>> = self.ask_others(policy, messages::HELD, &message, enough).await?;
        if others.len() + 1 < enough {
            return Err(ApiError::unavailable("no majority of the policy's homes answers"));
        }
        let mut all: Vec<Document> = own.into_iter().chain(others.into_iter().flatten()).collect();
        all.sort_by(|a, b| a.document.cmp(&b.document));
        all.dedup_by(|a, b| a.document == b.document);
        Ok(all)
    }

    /// Sends a message to the other homes. Returns when `enough` homes, including this node, have answered, or all
    /// others have answered or failed.
    async fn ask_others<A>(
        &self,
        policy: &Id,
        path: &'static str,
        message: &impl serde::Serialize,
        enough: usize,
    ) -> Result<Vec<A>, ApiError>
    where
        A: DeserializeOwned + Send + 'static,
    {
        let body = encode(message).map_err(ApiError::internal)?;
        let mut asked = JoinSet::new();
        for home in self.placement.homes(policy.as_str()).filter(|home| *home != self.own) {
            let (peers, body) = (Arc::clone(&self.peers), body.clone());
            asked.spawn(async move { peers.post::<Result<A, ApiError>>(home, path, body).await });
        }
        let mut answers = Vec::new();
        while answers.len() + 1 < enough
            && let Some(answer) = asked.join_next().await
        {
            match answer {
                Ok(Ok(Ok(answer))) => answers.push(answer),
                Ok(Ok(Err(why))) => tracing::debug!(%policy, path, ?why, "a home refused"),
                Ok(Err(why)) => tracing::debug!(%policy, path, %why, "a home did not answer"),
                Err(why) => tracing::warn!(%policy, path, %why, "the request to a home failed"),
            }
        }
        // The remaining requests continue, so that usually all homes get the document.
        asked.detach_all();
        Ok(answers)
    }
}
