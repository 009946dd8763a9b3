//! Opens the directory of a search: a new one, or one that holds the same search.

use std::path::Path;

use super::entry::Entry;
use super::found::{self, Attempts, Explored, Found, portable};
use super::plans::Plans;
use super::request::SearchRequest;
use crate::error::{Result, usage};
use crate::journal::{self, Journal};
use crate::tested::{self, Watch};
use crate::{folder, shard};

/// What a search begins or continues with.
pub(super) struct Opened {
    pub(super) journal: Journal,
    pub(super) watch: Watch,
    pub(super) found: Found,
    pub(super) next_seed: u64,
}

/// Also lets the explorer recall the earlier runs. `program`: this one.
pub(super) fn open(dir: &Path, request: &SearchRequest, plans: &mut Plans, program: &Path) -> Result<Opened> {
    let what = format!("{} from seed {}", request.run.words.join(" "), request.seed);
    let foreign = || {
        usage(format!("{} exists already, and does not hold this search: use another --out", dir.display()))
    };
    if !dir.join(found::FILE).exists() && !folder::has_only(dir, &[journal::FILE, tested::FILE]) {
        return foreign();
    }
    let (journal, runs) = Journal::open::<Entry>(dir)?;
    let earlier = Found::read(dir)?;
    if let Some(found) = &earlier {
        let is_moved = portable(&found.what) == portable(&what) && dir.join(tested::FILE).exists();
        if !(found.what == what || is_moved) || found.explored.schedule.is_empty() {
            return foreign();
        }
        shard::expect_same(found.shard, request.shard, dir)?;
    }
    // Runs that could not be carried out have tested nothing.
    let earlier = earlier.filter(|found| !runs.is_empty() || found.violations.runs > 0);
    let watch = Watch::begin(plans.subject(program), dir, earlier.is_some())?;
    let mut found = earlier.unwrap_or_else(|| {
        let kinds = plans.sample.fault_kinds.iter().map(|kind| (kind.clone(), 0)).collect();
        let mut explored = Explored { schedule: plans.faults().to_owned(), kinds, ..Explored::default() };
        for kind in plans.sample.fault_kinds.iter().filter(|kind| plans.named.contains(*kind)) {
            explored.add_attempts(kind.clone(), Attempts { is_named: true, ..Attempts::default() });
        }
        Found { what, shard: request.shard, explored, ..Found::default() }
    });
    found.is_finished = false;
    found.explored.known.clone_from(&request.known);
    runs.iter().for_each(|run| plans.explorer.recall(&run.lesson));
    // No directory is used twice, whatever the journal knows of it.
    let used = runs.iter().map(|run| run.seed).chain(folder::numbers(dir));
    let made = used.filter_map(|seed| u32::try_from(seed.checked_sub(request.seed)?).ok()).max();
    let next_seed = request.seed + made.map_or(0, |made| u64::from(made) + 1);
    Ok(Opened { journal, watch, found, next_seed })
}
