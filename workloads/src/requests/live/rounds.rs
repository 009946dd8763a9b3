//! The phases of a run, and its load.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, Instant};

use ordeal_core::{Plan, Rng, URL_TARGET};
use ordeal_os::mutex::lock;

use super::jobs::{Batch, BatchSource, Jobs};
use super::judging::Judging;
use super::learning::Learning;
use super::replays::{Preparation, Replays, with_controls};
use super::session::Session;
use super::timing::Aim;
use crate::requests::file::{Kind, RequestFile};
use crate::requests::judge::analysis::Analysis;
use crate::requests::judge::spec::Specification;
use crate::requests::terms::Terms;
use crate::requests::trial::{Purpose, RequestStep, Sequence, Trials};

/// What the phases of a run hand on to each other.
pub(in crate::requests) struct Run {
    pub(in crate::requests) session: Arc<Session>,
    pub(in crate::requests) trials: Arc<Mutex<Trials>>,
    preparation: Arc<OnceLock<Preparation>>,
}

impl Run {
    pub(in crate::requests) fn new(session: Session) -> Self {
        Run { session: Arc::new(session), trials: Arc::default(), preparation: Arc::default() }
    }

    /// The requests before the load.
    pub(in crate::requests) fn learning(&self, plan: &Plan, terms: Terms) -> Jobs {
        self.jobs(plan, Learning::new(self.replays(plan), terms, Rng::fork(plan.seed, "scenarios")))
    }

    pub(in crate::requests) fn load(&self, plan: &Plan, terms: Terms) -> Jobs {
        let preparation = Arc::clone(&self.preparation);
        self.jobs(
            plan,
            Load { preparation, file: Arc::clone(&self.session.file), keys: keys_max(plan), terms },
        )
    }

    /// Races each pair and judges it before the load. So a violation is known early, and no race depends on the faults.
    pub(in crate::requests) fn first_races(&self, plan: &Plan, terms: Terms) -> Jobs {
        self.jobs(plan, self.judge(plan, terms).without_load())
    }

    pub(in crate::requests) fn judging(&self, plan: &Plan, terms: Terms) -> Jobs {
        self.jobs(plan, self.judge(plan, terms))
    }

    fn judge(&self, plan: &Plan, terms: Terms) -> Judging {
        Judging::new(self.replays(plan), terms, &lock(&self.trials), keys_max(plan))
    }

    /// A write that a fresh key accepts, unless a service that Ordeal did not start is gone.
    pub(in crate::requests) fn first_write(&self, plan: &Plan) -> Option<RequestStep> {
        if plan.target == URL_TARGET && lock(&self.trials).silence().is_some() {
            return None;
        }
        let Sequence { lead, writes } = &self.preparation.get()?.probe;
        let file = &self.session.file;
        let is_of_login = |source: usize| file.requests[source].kind == Kind::Once;
        lead.iter().chain(writes).next().copied().filter(|it| {
            file.requests[it.request].kind != Kind::Read
                && file.sources(it.request).into_iter().all(is_of_login)
        })
    }

    fn jobs(&self, plan: &Plan, source: impl BatchSource + 'static) -> Jobs {
        Jobs::new(&self.session, &self.trials, plan, Box::new(source))
    }

    fn replays(&self, plan: &Plan) -> Replays {
        // With `--store`, the service can only start after Ordeal.
        let is_running = plan.target == URL_TARGET && plan.settings.stores.is_none();
        let patience = Duration::from_millis(if is_running { 0 } else { plan.ready_timeout_ms });
        Replays {
            session: Arc::clone(&self.session),
            preparation: Arc::clone(&self.preparation),
            places: plan.all_nodes().max(1),
            attempts: BTreeMap::new(),
            patient_until: Instant::now() + patience,
        }
    }
}

/// A service that Ordeal did not start keeps the records.
fn keys_max(plan: &Plan) -> usize {
    if plan.target == URL_TARGET { plan.keys as usize } else { usize::MAX }
}

struct Load {
    preparation: Arc<OnceLock<Preparation>>,
    /// How many more may race.
    keys: usize,
    file: Arc<RequestFile>,
    terms: Terms,
}

impl BatchSource for Load {
    fn next(&mut self, trials: &Trials) -> Result<Option<Batch>, String> {
        let Some(preparation) = self.preparation.get().filter(|_| self.keys > 0) else { return Ok(None) };
        let keys = std::mem::take(&mut self.keys);
        // The first races count, but only the load has the races with a repeat, and keys that are read late.
        let keys = keys - trials.timed_races().count().min(keys / 2);
        let races = preparation.scenarios.clone().into_iter().cycle().take(keys);
        // A fault would make a control no specification, so runs with faults have theirs after the healing.
        if self.terms.has_faults {
            return Ok(Some(Batch::Races(Box::new(races.map(|race| (Purpose::Load, race, Aim::Nothing))))));
        }
        let spec = Specification::of(&self.file, trials);
        let broken = Analysis::of(&spec, trials, &self.terms).broken_pairs();
        let is_open = move |race: &Sequence| !broken.contains(&race.pair());
        let has_open = preparation.scenarios.iter().any(&is_open);
        Ok(has_open.then(|| Batch::Races(with_controls(races.filter(is_open), Aim::Nothing, trials))))
    }
}
