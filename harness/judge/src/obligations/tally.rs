//! What a run has tested, and what it has left out. Neither changes its verdict.

#[derive(Default)]
pub(super) struct Tally {
    /// What was tested, in a few words each.
    pub(super) met: Vec<String>,
    /// Each with the reason, and without counts, so that a campaign can merge those of its runs.
    pub(super) left_out: Vec<String>,
    /// What the tries of `--again` show, if they are enough and nothing has gone wrong.
    pub(super) tries: Option<String>,
}
