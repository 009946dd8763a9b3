//! What the user asks of a search.

use ordeal_engine::campaign::Options;
use ordeal_engine::pool::run_backend::RunCommand;

#[derive(Clone, Debug)]
pub struct SearchRequest {
    /// What all runs share. Only a search with the same words can be continued or merged.
    pub run: RunCommand,
    /// The seed of the first run.
    pub seed: u64,
    /// Whether a part of the budget is for shrinking.
    pub shrinks: bool,
    pub options: Options,
}
