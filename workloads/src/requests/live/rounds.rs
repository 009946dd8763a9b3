//! The phases of a run, and its load.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, Instant};

use ordeal_core::{Key, Op, Plan, Rng, URL_TARGET};
use ordeal_os::mutex::lock;
use serde_json::json;

use super::batch::{Batch, BatchSource};
use super::jobs::{Jobs, Member, Order};
use super::judging::Judging;
use super::learning::Learning;
use super::replays::{Preparation, Replays, with_controls};
use super::session::{Session, Shared};
use super::timing::Aim;
use crate::requests::file::{Kind, RequestFile};
use crate::requests::judge::analysis::Analysis;
use crate::requests::judge::spec::Specification;
use crate::requests::terms::Terms;
use crate::requests::trial::{Purpose, Sequence, Trials};

/// What the phases of a run hand on to each other.
pub(in crate::requests) struct Run {
    pub(in crate::requests) objects: Vec<Object>,
    pub(in crate::requests) shared: Arc<Shared>,
}

/// What they hand on about one file.
pub(in crate::requests) struct Object {
    pub(in crate::requests) session: Arc<Session>,
    pub(in crate::requests) trials: Arc<Mutex<Trials>>,
    preparation: Arc<OnceLock<Preparation>>,
}

/// The positions of the files that take part, each with its terms.
type Chosen = Vec<(usize, Terms)>;

impl Run {
    pub(in crate::requests) fn new(files: &[Arc<RequestFile>]) -> Self {
        let shared = Arc::<Shared>::default();
        let object = |(number, file): (usize, &Arc<RequestFile>)| {
            let place = (files.len() > 1).then(|| format!("{number} of {}", files.len()));
            let session = Arc::new(Session::new(Arc::clone(file), Arc::clone(&shared), place));
            Object { session, trials: Arc::default(), preparation: Arc::default() }
        };
        Run { objects: (1..).zip(files).map(object).collect(), shared }
    }

    /// The requests before the load.
    pub(in crate::requests) fn learning(&self, plan: &Plan, chosen: Chosen) -> Jobs {
        for (at, object) in self.objects.iter().enumerate() {
            if chosen.iter().all(|(other, _)| *other != at) {
                object.session.forgo_login();
            }
        }
        self.jobs(plan, chosen, Order::InTurns, |object, terms| {
            Learning::new(object.replays(plan), terms, Rng::fork(plan.seed, "scenarios"))
        })
    }

    /// The keys of all files are mixed, so that each fault meets many of them.
    pub(in crate::requests) fn load(&self, plan: &Plan, chosen: Chosen) -> Jobs {
        self.jobs(plan, chosen, Order::Mixed, |object, terms| Load {
            preparation: Arc::clone(&object.preparation),
            file: Arc::clone(&object.session.file),
            keys: terms.keys,
            terms,
        })
    }

    /// Races each pair and judges it before the load. So a violation is known early, and no race depends on the faults.
    pub(in crate::requests) fn first_races(&self, plan: &Plan, chosen: Chosen) -> Jobs {
        self.jobs(plan, chosen, Order::InTurns, |object, terms| {
            Judging::new(object.replays(plan), terms).without_load()
        })
    }

    pub(in crate::requests) fn judging(&self, plan: &Plan, chosen: Chosen) -> Jobs {
        self.jobs(plan, chosen, Order::InTurns, |object, terms| Judging::new(object.replays(plan), terms))
    }

    /// A write that a fresh key accepts, unless a service that Ordeal did not start is gone.
    pub(in crate::requests) fn first_write(&self, plan: &Plan) -> Option<Op> {
        if plan.target == URL_TARGET && self.objects.iter().any(|it| lock(&it.trials).silence().is_some()) {
            return None;
        }
        self.objects.iter().find_map(Object::first_write)
    }

    fn jobs<S: BatchSource + 'static>(
        &self,
        plan: &Plan,
        chosen: Chosen,
        order: Order,
        source: impl Fn(&Object, Terms) -> S,
    ) -> Jobs {
        let member = |(at, terms): (usize, Terms)| {
            let object = &self.objects[at];
            let is_draft = terms.is_draft;
            let source = Box::new(source(object, terms));
            Member::new(Arc::clone(&object.session), Arc::clone(&object.trials), is_draft, source)
        };
        Jobs::new(chosen.into_iter().map(member).collect(), order, &self.shared, plan)
    }
}

impl Object {
    fn first_write(&self) -> Option<Op> {
        let Sequence { lead, writes } = &self.preparation.get()?.probe;
        let file = &self.session.file;
        let is_of_login = |source: usize| file.requests[source].kind == Kind::Once;
        let step = lead.iter().chain(writes).next().filter(|it| {
            file.requests[it.request].kind != Kind::Read
                && file.sources(it.request).into_iter().all(is_of_login)
        })?;
        let key = Some(Key::Text(self.session.fresh_key()));
        Some(Op { f: file.requests[step.request].name.clone().into(), key, value: json!({ "n": step.n }) })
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
        let analysis = Analysis::of(&spec, trials, &self.terms);
        let (broken, has_failed) = (analysis.broken_pairs(), analysis.has_failed());
        // Once the file has failed, each pair has had its races but for those with a repeat.
        let is_open =
            move |race: &Sequence| !broken.contains(&race.pair()) && (!has_failed || race.is_repeat());
        let has_open = preparation.scenarios.iter().any(&is_open);
        Ok(has_open.then(|| Batch::Races(with_controls(races.filter(is_open), Aim::Nothing, trials))))
    }
}
