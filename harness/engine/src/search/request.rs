//! What the user asks of a search.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use ordeal_campaign::Shard;
use ordeal_campaign::internal::KnownCause;

use crate::runs::RunCommand;

#[derive(Clone, Debug)]
pub struct SearchRequest {
    /// What all runs share. Only a search with the same words can be continued or merged.
    pub run: RunCommand,
    /// The total time, with that before an interruption.
    pub budget: Duration,
    /// The seed of the first run.
    pub seed: u64,
    pub shard: Option<Shard>,
    /// Whether a part of the budget is for shrinking.
    pub shrinks: bool,
    /// The violations that do not make it fail.
    pub known: BTreeSet<KnownCause>,
    pub out: Option<PathBuf>,
}
