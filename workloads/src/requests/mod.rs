//! The workload `requests`: tests an HTTP service from a `.http` file, with the service itself as the specification.
//!
//! A key is wrong if no order of its requests, sent one at a time on a fresh key, gives the same answers. This is the
//! method of Line-Up (Burckhardt et al., 2010) and Lincheck. The README has the guards that a real service needs.

mod answer;
pub mod draft;
mod exact;
mod file;
mod judge;
mod live;
mod terms;
mod trial;

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;

use ordeal_core::{Checker, Client, Event, Generator, Key, Op, Phase, Plan, Properties, Sequence, Workload};
use ordeal_os::mutex::lock;
use serde::Deserialize;
use serde_json::{Value, json};

use self::answer::recorded_body;
pub use self::file::FileError;
use self::file::{Kind, RequestFile};
pub use self::judge::NAME;
pub(crate) use self::judge::RULES;
use self::judge::checker::RequestChecker;
use self::judge::spec::Specification;
use self::live::client::RequestClient;
use self::live::rounds::Run;
use self::live::session::Session;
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
    file: Arc<RequestFile>,
    /// The names of the requests that are operations.
    functions: Vec<&'static str>,
    run: Run,
}

impl Requests {
    /// The workload of a file.
    ///
    /// # Errors
    /// What is wrong with the file, and in which line.
    pub fn read(path: &Path) -> Result<Self, FileError> {
        RequestFile::read(path).map(Requests::new)
    }

    /// The workload of a recorded run, from its [declaration](Workload::declaration).
    pub fn recorded(declaration: &Value) -> Self {
        Requests::new(RequestFile::deserialize(declaration).unwrap_or_default())
    }

    /// What a file has that is skipped, from the [declaration](Workload::declaration) of its workload.
    pub fn notes(declaration: &Value) -> Vec<String> {
        RequestFile::deserialize(declaration).unwrap_or_default().notes
    }

    /// Names of functions are static, so each call leaks a few bytes for them.
    fn new(file: RequestFile) -> Self {
        let file = Arc::new(file);
        let operations = file.requests.iter().filter(|request| request.kind != Kind::Once);
        let functions = operations.map(|request| &*request.name.clone().leak()).collect();
        Requests { run: Run::new(Session::new(Arc::clone(&file))), file, functions }
    }

    /// The number of pairs of its requests that may race.
    pub fn pairs(&self) -> usize {
        self.file.pairs().len()
    }

    /// What the requests so far have shown, in lines: their answers, what each write changed, and what is not compared.
    pub fn tour(&self) -> Vec<String> {
        judge::words::tour(&Specification::of(&self.file, &lock(&self.run.trials)))
    }

    /// [`Workload::try_programs`] has reported any mistake in them.
    fn terms(&self, plan: &Plan) -> Terms {
        Terms::of(plan, &self.file).unwrap_or_default()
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
        let writes = self.file.of_kind(Kind::Write).into_iter();
        Properties {
            conditional: self.functions(),
            races_while_idle: true,
            judges_by_replay: true,
            known: self.file.known.clone(),
            writes_to_interrupt: writes.map(|write| self.file.requests[write].name.clone()).collect(),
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
        Some(lock(&self.run.session.activity).clone())
    }

    /// Its keys are read in the undisturbed load.
    fn final_generator(&self, _plan: &Plan) -> Box<dyn Generator> {
        Box::new(Sequence::new(Vec::new()))
    }

    fn final_write(&self, plan: &Plan, _attempt: u64) -> Option<Op> {
        let step = self.run.first_write(plan)?;
        let key = Some(Key::Text(self.run.session.fresh_key()));
        Some(Op {
            f: self.file.requests[step.request].name.clone().into(),
            key,
            value: json!({ "n": step.n }),
        })
    }

    fn settle_ms(&self, _plan: &Plan) -> u64 {
        self.file.settle_ms
    }

    fn checkers(&self, plan: &Plan) -> Vec<Box<dyn Checker>> {
        vec![Box::new(RequestChecker { file: Arc::clone(&self.file), terms: self.terms(plan) })]
    }

    fn functions(&self) -> Vec<&'static str> {
        self.functions.clone()
    }

    fn mutates(&self, f: &str) -> bool {
        self.file.named(f).is_none_or(|request| request.kind != Kind::Read)
    }

    fn declaration(&self) -> Option<Value> {
        Some(json!(*self.file))
    }

    fn try_programs(&self, plan: &Plan) -> Result<(), String> {
        Terms::of(plan, &self.file).map(drop)
    }

    fn http_client(&self, base: SocketAddr) -> Option<Box<dyn Client>> {
        Some(Box::new(RequestClient::new(Arc::clone(&self.run.session), base)))
    }
}
