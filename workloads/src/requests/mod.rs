//! The workload `requests`: tests an HTTP service from `.http` files, with the service itself as the specification.
//!
//! A key is wrong if no order of its requests, sent one at a time on a fresh key, gives the same answers. This is the
//! method of Line-Up (Burckhardt et al., 2010) and Lincheck. The README has the guards that a real service needs.

mod answer;
mod api;
pub mod draft;
mod exact;
mod file;
mod judge;
mod live;
mod terms;
mod trial;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use ordeal_core::{Checker, Client, Event, Generator, Op, Phase, Plan, Properties, Sequence, Workload};
use ordeal_os::mutex::lock;
use serde::Deserialize;
use serde_json::Value;

use self::answer::recorded_body;
use self::api::Api;
pub use self::file::FileError;
pub use self::file::paths::is_document;
use self::file::{Kind, Request};
pub use self::judge::NAME;
pub(crate) use self::judge::RULES;
use self::judge::checker::RequestChecker;
use self::judge::spec::Specification;
use self::live::client::RequestClient;
use self::live::rounds::{Object, Run};
use self::terms::Terms;
pub use self::terms::is_race;
use self::trial::Invocation;
use crate::registry::Entry;

const ABOUT: &str =
    "the requests of a .http file, compared with what the service answers to one request at a time";

/// An entry like those of the standard objects, for targets. Its `build` knows no requests.
pub static ENTRY: Entry = Entry {
    name: NAME,
    about: ABOUT,
    build: || Box::new(Requests::recorded(&Value::Null)),
    client: None,
    calls: &[],
    has_keys: false,
};

/// The workload, for one run.
pub struct Requests {
    api: Arc<Api>,
    /// The names of the requests that are operations.
    functions: Vec<&'static str>,
    run: Run,
}

impl Requests {
    /// The workload of these files and folders, and of the drafting that was saved in the folder `drafted`.
    ///
    /// # Errors
    /// What is wrong with a file, and in which line.
    pub fn read(paths: &[PathBuf], drafted: Option<&Path>) -> Result<Self, FileError> {
        Api::read(paths, drafted).map(Requests::new)
    }

    /// The workload of a recorded run, from its [declaration](Workload::declaration).
    pub fn recorded(declaration: &Value) -> Self {
        Requests::new(Api::recorded(declaration))
    }

    /// What the files have that is skipped, from the [declaration](Workload::declaration) of their workload.
    pub fn notes(declaration: &Value) -> Vec<String> {
        Api::recorded(declaration).notes()
    }

    /// Names of functions are static, so each call leaks a few bytes for them.
    fn new(api: Api) -> Self {
        let operations = api.files.iter().flat_map(|file| &file.requests).filter(|it| it.kind != Kind::Once);
        let functions = operations.map(|request| &*request.name.clone().leak()).collect();
        Requests { run: Run::new(&api.files), api: Arc::new(api), functions }
    }

    /// The number of pairs of its requests that may race.
    pub fn pairs(&self) -> usize {
        self.api.files.iter().map(|file| file.pairs().len()).sum()
    }

    /// What the requests so far have shown, in lines: their answers, what each write changed, and what is not compared.
    pub fn tour(&self) -> Vec<String> {
        let tour = |Object { session, trials, .. }: &Object| {
            let mut lines = judge::words::tour(&Specification::of(&session.file, &lock(trials)));
            if self.api.files.len() > 1 {
                lines.insert(0, format!("{}:", session.file.name));
            }
            lines
        };
        Vec::from_iter(self.run.objects.iter().map(tour)).join(&String::new())
    }

    /// [`Workload::try_programs`] has reported any mistake in them.
    fn terms(&self, plan: &Plan) -> Vec<(usize, Terms)> {
        Terms::of_all(plan, &self.api).unwrap_or_default()
    }

    fn named(&self, f: &str) -> Option<&Request> {
        self.api.files.iter().find_map(|file| file.named(f))
    }

    /// The first write of each file, then the second of each, and so on.
    fn writes_in_turns(&self) -> Vec<String> {
        let mut writes = Vec::new();
        for file in &self.api.files {
            writes.extend(file.requests.iter().filter(|it| it.kind == Kind::Write).enumerate());
        }
        writes.sort_by_key(|(turn, _)| *turn);
        writes.into_iter().map(|(_, write)| write.name.clone()).collect()
    }
}

/// The method, the URL and the body of an invocation, and the body of its answer.
pub(crate) fn exchange(invoke: &Event, output: Option<&Value>) -> Option<(String, String, Value, Value)> {
    let Invocation { request, body, .. } = Invocation::deserialize(&invoke.value).ok()?;
    let (method, url) = request.split_once(' ')?;
    let response = match output {
        Some(answer) if answer["status"].as_u64().is_some_and(|status| status < 300) => {
            exact::unmarked(&recorded_body(answer))
        }
        other => other.cloned().unwrap_or_default(),
    };
    Some((method.to_owned(), url.to_owned(), body, response))
}

impl Workload for Requests {
    fn name(&self) -> &'static str {
        NAME
    }

    fn properties(&self, _plan: &Plan) -> Properties {
        Properties {
            conditional: self.functions(),
            races_while_idle: true,
            judges_by_replay: true,
            known: self.api.known(),
            writes_to_interrupt: self.writes_in_turns(),
            ..Properties::default()
        }
    }

    fn generator(&self, plan: &Plan) -> Box<dyn Generator> {
        Box::new(self.run.load(plan, self.terms(plan)))
    }

    fn undisturbed_load(&self, plan: &Plan, phase: Phase) -> Option<Box<dyn Generator>> {
        Some(Box::new(match phase {
            Phase::FinalReads => self.run.judging(plan, self.terms(plan)),
            Phase::Load => self.run.first_races(plan, self.terms(plan)),
            _ => self.run.learning(plan, self.terms(plan)),
        }))
    }

    fn activity(&self) -> Option<String> {
        Some(lock(&self.run.shared.activity).clone())
    }

    fn take_news(&self) -> Vec<String> {
        std::mem::take(&mut lock(&self.run.shared.news))
    }

    /// Its keys are read in the undisturbed load.
    fn final_generator(&self, _plan: &Plan) -> Box<dyn Generator> {
        Box::new(Sequence::new(Vec::new()))
    }

    fn final_write(&self, plan: &Plan, _attempt: u64) -> Option<Op> {
        self.run.first_write(plan)
    }

    fn settle_ms(&self, _plan: &Plan) -> u64 {
        self.api.files.iter().map(|file| file.settle_ms).max().unwrap_or(0)
    }

    fn checkers(&self, plan: &Plan) -> Vec<Box<dyn Checker>> {
        vec![Box::new(RequestChecker { api: Arc::clone(&self.api), terms: self.terms(plan) })]
    }

    fn functions(&self) -> Vec<&'static str> {
        self.functions.clone()
    }

    fn mutates(&self, f: &str) -> bool {
        self.named(f).is_none_or(|request| request.kind != Kind::Read)
    }

    fn declaration(&self) -> Option<Value> {
        Some(self.api.declaration())
    }

    fn try_programs(&self, plan: &Plan) -> Result<(), String> {
        Terms::of_all(plan, &self.api).map(drop)
    }

    fn http_client(&self, base: SocketAddr) -> Option<Box<dyn Client>> {
        let sessions = self.run.objects.iter().map(|it| Arc::clone(&it.session)).collect();
        Some(Box::new(RequestClient::new(sessions, base)))
    }
}
