//! `patients`: medical records that any clinic can read and write (quorum reads and writes).
//!
//! A patient's record has two parts: entries (history, lab results, prescriptions), which are only appended, and a
//! summary, which is replaced as a whole. Promise: each record is linearizable, whichever clinic is asked, and no
//! acknowledged entry is ever lost.
//!
//! The two parts are a [`set`] and a [`register`] with other names. Every entry and every summary is unique in a run.
//! The contract is `openapi.yaml` in this folder, and [`client`] is its client.

mod business;
mod copies;
mod http;
mod rules;
mod use_case;
mod versions;

pub use http::client;

use ordeal_checkers::{Convergence, SetDurability};
use ordeal_core::{
    Checker, Disruption, EndState, Generator, Key, Op, Plan, Properties, RequestKind, Rng, Workload,
};
use serde_json::Value;

use crate::checking::responses::with_shared_checkers;
use crate::load::draw::{Drawn, Keys, MIX, Readers, SKEW, fresh_id};
use crate::load::final_reads::{EveryKey, on_every_node};
use crate::load::retries::Retries;
use crate::load::typed_op::NotMine;
use crate::objects::{convergence, register, set};
use crate::promises::{IDEMPOTENCY_KEYS, PATTERN, PROBES};
use crate::use_cases::parts::refusals::Refusals;
use crate::use_cases::parts::serving::absences::{Absences, WITHOUT_A_MINORITY};
use crate::use_cases::parts::serving::{SERVE_MS, requirement};

/// The workload's name.
pub const NAME: &str = "patients";

/// A one-line description.
pub const ABOUT: &str = "medical records across clinics: append and read entries, write and read a summary";

/// The weights of the operations, for clients that also write.
const APPENDS: u64 = 3;
const ENTRY_READS: u64 = 1;
const SUMMARY_WRITES: u64 = 4;
const SUMMARY_READS: u64 = 1;
/// The patient whose record only the final reads look at, and which share of the entries it gets.
const ARCHIVE: &str = "archive";
const ARCHIVED_ONE_IN: u64 = 8;
/// The function that asks for a node's own copy. Histories do not have it.
const READ_COPY: &str = "read-copy";

/// An operation on a patient's record.
#[derive(Clone, Debug, PartialEq)]
pub enum PatientOp {
    /// Append an entry.
    AppendEntry {
        /// The patient.
        patient: String,
        /// The entry's id, unique in a run.
        entry: String,
    },
    /// Read all entries; returns an array of ids.
    ReadEntries {
        /// The patient.
        patient: String,
    },
    /// Replace the summary.
    WriteSummary {
        /// The patient.
        patient: String,
        /// The text, unique in a run.
        text: String,
    },
    /// Read the summary; returns its text, or null if there is none. With the pattern, [`client`] returns a text as
    /// `{"result": text, "version": …}`, also for a write.
    ReadSummary {
        /// The patient.
        patient: String,
    },
}

impl From<PatientOp> for Op {
    fn from(op: PatientOp) -> Op {
        let (f, patient, value) = match op {
            PatientOp::AppendEntry { patient, entry } => ("append-entry", patient, Value::String(entry)),
            PatientOp::ReadEntries { patient } => ("read-entries", patient, Value::Null),
            PatientOp::WriteSummary { patient, text } => ("write-summary", patient, Value::String(text)),
            PatientOp::ReadSummary { patient } => ("read-summary", patient, Value::Null),
        };
        Op::new(f, Key::Text(patient), value)
    }
}

impl TryFrom<&Op> for PatientOp {
    type Error = NotMine;

    fn try_from(op: &Op) -> Result<Self, NotMine> {
        let Some(Key::Text(patient)) = op.key.clone() else {
            return Err(NotMine::new(NAME, op));
        };
        match (&*op.f, op.value.as_str()) {
            ("append-entry", Some(entry)) => Ok(PatientOp::AppendEntry { patient, entry: entry.to_owned() }),
            ("read-entries", _) => Ok(PatientOp::ReadEntries { patient }),
            ("write-summary", Some(text)) => Ok(PatientOp::WriteSummary { patient, text: text.to_owned() }),
            ("read-summary", _) => Ok(PatientOp::ReadSummary { patient }),
            _ => Err(NotMine::new(NAME, op)),
        }
    }
}

/// At another clinic, the retry of a summary may be a second write.
const RETRIES: Retries = Retries::at_same_node(&["append-entry", "write-summary"]);

const REQUEST_KINDS: &[RequestKind<'_>] =
    &[("writes", RETRIES.functions), ("reads", &["read-entries", "read-summary"])];

/// The `patients` workload.
#[derive(Clone, Copy, Debug, Default)]
pub struct Patients;

impl Workload for Patients {
    named_by_constants!();
    configured_by!(PATTERN, IDEMPOTENCY_KEYS, PROBES, SERVE_MS; MIX, SKEW);

    fn is_well_formed(&self, op: &Op) -> bool {
        PatientOp::try_from(op).is_ok()
    }

    fn generator(&self, plan: &Plan) -> Box<dyn Generator> {
        RETRIES.around(plan, load(plan, true))
    }

    fn final_generator(&self, plan: &Plan) -> Box<dyn Generator> {
        let patients = (0..plan.keys).map(|n| format!("p{n}"));
        on_every_node(patients.flat_map(|patient| {
            [PatientOp::ReadEntries { patient: patient.clone() }, PatientOp::ReadSummary { patient }]
        }))
    }

    fn end_state(&self, plan: &Plan) -> Option<Box<dyn EndState>> {
        Some(Box::new(EveryKey::new(&Patients, plan)))
    }

    fn final_write(&self, _plan: &Plan, attempt: u64) -> Option<Op> {
        let id = fresh_id(attempt);
        Some(PatientOp::AppendEntry { patient: id.clone(), entry: id }.into())
    }

    fn checkers(&self, plan: &Plan) -> Vec<Box<dyn Checker>> {
        let mut checkers = checkers(plan);
        checkers.push(Box::new(copies::OwnCopies));
        checkers.extend(Absences::of(&Patients, plan, WITHOUT_A_MINORITY).map(Absences::boxed));
        checkers
    }

    fn properties(&self, plan: &Plan) -> Properties {
        Properties {
            availability: requirement(plan, Disruption::Minority, REQUEST_KINDS),
            own_copy: Some(Op { f: READ_COPY.into(), key: None, value: Value::Null }),
            ..crate::promises::properties(self, plan)
        }
    }

    fn functions(&self) -> Vec<&'static str> {
        vec!["append-entry", "read-entries", "read-summary", "write-summary"]
    }

    fn mutates(&self, f: &str) -> bool {
        matches!(f, "append-entry" | "write-summary")
    }
}

/// The checkers that the business core has too.
fn checkers(plan: &Plan) -> Vec<Box<dyn Checker>> {
    let mut checkers = vec![
        set::linearizable("append-entry", "read-entries"),
        register::linearizable("read-summary", "write-summary"),
        Box::new(SetDurability::new("append-entry", "read-entries").of_one_service()),
    ];
    checkers.extend(convergence(plan, Convergence::new(["read-entries", "read-summary"]).as_sets()));
    let mut checkers = with_shared_checkers(checkers, RETRIES.functions, versions::constants);
    checkers.push(Refusals::of_reused_ids(RETRIES.functions));
    checkers
}

/// `has_archive`: some entries go to a record that the load never reads, so that no read repairs it.
fn load(plan: &Plan, has_archive: bool) -> impl Generator + use<> {
    let mut rng = Rng::fork(plan.seed, "operations");
    let mut patients = Keys::new(plan, plan.keys);
    let mut readers = Readers::new(plan, plan.nodes);
    // The number of entries and summaries written; each is unique in a run.
    let mut written = 0_u64;
    Drawn(move |ask| {
        let patient = format!("p{}", patients.next(&mut rng, ask.focus));
        let reads = ENTRY_READS + SUMMARY_READS;
        let writes = if readers.must_read(ask) { 0 } else { APPENDS + SUMMARY_WRITES };
        let draw = rng.below(reads + writes);
        written += u64::from(draw >= reads);
        Op::from(match draw {
            _ if draw < ENTRY_READS => PatientOp::ReadEntries { patient },
            _ if draw < reads => PatientOp::ReadSummary { patient },
            _ if draw < reads + APPENDS => {
                let is_archived = has_archive && written.is_multiple_of(ARCHIVED_ONE_IN);
                let patient = if is_archived { ARCHIVE.to_owned() } else { patient };
                PatientOp::AppendEntry { patient, entry: format!("e{written}") }
            }
            _ => PatientOp::WriteSummary { patient, text: format!("s{written}") },
        })
    })
}
