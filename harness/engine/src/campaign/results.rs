//! What the engine needs from the stored results of a campaign. Each released format has one implementation.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use ordeal_campaign::Shard;
use ordeal_core::KnownCause;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::kind::Kind;
use super::report::Report;
use crate::campaign::shard;
use crate::error::Result;

/// The part of the results that the engine maintains.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Header {
    /// The arguments that its parts and continuations must share.
    pub what: String,
    #[serde(with = "shard")]
    pub shard: Option<Shard>,
    /// How much of the budget is used.
    pub seconds: u64,
    /// Whether it has ended by itself.
    #[serde(rename = "finished")]
    pub is_finished: bool,
    /// The violations that do not make it fail.
    pub known: BTreeSet<KnownCause>,
}

/// The file with the results.
pub trait Format: Serialize + Sized {
    const KIND: Kind;
    /// A line of the journal.
    type Entry: Serialize + DeserializeOwned;

    /// `None` if the folder has no such file.
    fn read(folder: &Path) -> Result<Option<Self>>;

    fn header(&self) -> Header;

    fn set_header(&mut self, header: Header);

    /// Whether anything was tested, apart from what the journal has. If not, the directory is free for other settings.
    fn has_cases(&self) -> bool;

    /// Whether it may begin in a directory that holds no such campaign yet.
    fn may_begin_in(dir: &Path) -> bool {
        Self::KIND.is_unused(dir)
    }

    /// The results with which a campaign that would begin with `self` goes on. Refuses those of another campaign.
    fn continuing(self, earlier: Self, dir: &Path) -> Result<Self> {
        let ours = self.header();
        let theirs = earlier.header();
        if theirs.what != ours.what {
            return Self::KIND.refuse(dir);
        }
        shard::expect_same(theirs.shard, ours.shard, dir).map(|()| earlier)
    }
}

/// Results that tell the whole outcome, so that they can be merged without their campaign.
pub trait Results: Format {
    /// Whether all its parts test the same target.
    const HAS_ONE_TARGET: bool = true;

    /// `dir`: where its paths start.
    fn report(&self, dir: &Path) -> Report;

    /// The results of these parts together, with paths that start where their directories do.
    fn merged(first: (PathBuf, Self), others: Vec<(PathBuf, Self)>) -> Result<Self>;
}

/// The arguments of a campaign without what differs between machines: the target, and the folders of paths. The digests
/// stand for those.
pub fn portable(what: &str) -> String {
    let mut portable = String::new();
    let mut pieces = what.split_inclusive([' ', '=', ':', ',', '\'', '"']);
    while let Some(piece) = pieces.next() {
        let is_path =
            ["/", "./", "../"].iter().any(|start| piece.starts_with(start)) && !piece.starts_with("//");
        portable += if is_path { piece.rsplit('/').next().unwrap_or_default() } else { piece };
        if ["--target ", "--target="].contains(&piece) {
            pieces.find(|piece| piece.ends_with(' '));
        }
    }
    portable
}
