//! A consistent snapshot of accounts at several nodes, without locks: a double collect (Afek et al. 1993).
//!
//! All owners are read, and when all have answered, all are read again. Versions only increase, and an owner does not
//! answer while a transfer in doubt may already have changed an account. So if both rounds return the same, the
//! accounts had these values at the moment between the rounds.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ordeal_kit::{ApiError, Id, post_json};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout_at};

use crate::bugs::Bug;
use crate::ledger::{self, Account, Refusal};
use crate::map::{Map, Part};
use crate::messages::{AccountsAnswer, READ_ACCOUNTS, ReadAccounts};
use crate::node::Node;

/// The delay before a retry.
const RETRY: Duration = Duration::from_millis(3);

/// Accounts by id; `None` if it does not exist.
pub(crate) type Snapshot = BTreeMap<Id, Option<Account>>;

/// The accounts to read, by owner.
type Owners = BTreeMap<usize, Vec<(Id, Part)>>;

impl Node {
    /// Reads these accounts at one moment during this call.
    pub(crate) async fn balances(self: &Arc<Self>, accounts: &[Id]) -> Result<Snapshot, ApiError> {
        let deadline = Instant::now() + self.timeout;
        loop {
            let why = match timeout_at(deadline, self.double_collect(accounts)).await {
                Ok(Ok(snapshot)) => return Ok(snapshot),
                Ok(Err(why)) => why,
                Err(_) => "not all owners answered in time".to_owned(),
            };
            if Instant::now() + RETRY >= deadline {
                return Err(ApiError::unavailable(why));
            }
            sleep(RETRY).await;
        }
    }

    async fn double_collect(self: &Arc<Self>, accounts: &[Id]) -> Result<Snapshot, String> {
        let map = self.map_cache.map().ok_or("the partition map is not known yet")?;
        let owners = self.owners(accounts, &map);
        let first = self.collect(&owners).await?;
        // A single owner reads all its accounts at one moment.
        if owners.len() == 1 || self.bug == Some(Bug::SnapshotNotConfirmed) {
            return Ok(first);
        }
        let second = self.collect(&owners).await?;
        if first == second { Ok(first) } else { Err("the accounts changed between the two reads".to_owned()) }
    }

    fn owners(&self, accounts: &[Id], map: &Map) -> Owners {
        let mut owners = Owners::new();
        for id in accounts {
            let owner = self.owner_of(id, map);
            owners.entry(owner.node).or_default().push((id.clone(), owner.part));
        }
        owners
    }

    /// Reads from all owners concurrently.
    async fn collect(self: &Arc<Self>, owners: &Owners) -> Result<Snapshot, String> {
        let mut asked = JoinSet::new();
        for (&owner, accounts) in owners {
            let (node, accounts) = (Arc::clone(self), accounts.clone());
            asked.spawn(async move {
                let seen = node.read_accounts(owner, ReadAccounts { accounts: accounts.clone() }).await?;
                let ids = accounts.into_iter().map(|(id, _)| id);
                Ok(ids.zip(seen).collect::<Vec<_>>())
            });
        }
        let mut snapshot = Snapshot::new();
        let mut refused = None;
        while let Some(answer) = asked.join_next().await {
            match answer.map_err(|e| e.to_string()).flatten() {
                Ok(seen) => snapshot.extend(seen),
                Err(why) => refused = Some(why),
            }
        }
        let Some(why) = refused else { return Ok(snapshot) };
        self.map_cache.refresh().await;
        Err(why)
    }

    async fn read_accounts(&self, owner: usize, at: ReadAccounts) -> Result<Vec<Option<Account>>, String> {
        let seen = if owner == self.own {
            self.read_own(&at).map_err(|e| e.reason)?
        } else {
            post_json(&self.peers, owner, READ_ACCOUNTS, &at).await.map_err(|e| e.to_string())?
        };
        seen.map_err(|refusal| refusal.to_string())
    }

    /// Reads accounts that this node owns, at one moment.
    pub(crate) fn read_own(&self, at: &ReadAccounts) -> Result<AccountsAnswer, ApiError> {
        let rows = self.store.read()?;
        let read = |(id, part): &(Id, Part)| ledger::read(&rows, *part, id, self.bug);
        let all: Result<Vec<Result<Option<Account>, Refusal>>, _> = at.accounts.iter().map(read).collect();
        Ok(all?.into_iter().collect())
    }
}
