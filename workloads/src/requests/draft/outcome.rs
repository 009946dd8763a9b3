//! What has become of each write of a document.

use ordeal_core::OpError;
use ordeal_core::text::count;
use serde::{Deserialize, Serialize};

/// Why nothing can be drafted.
#[derive(Debug, thiserror::Error)]
pub enum DraftError {
    /// The document states no version that is known.
    #[error("it is not an OpenAPI document: it has neither `openapi: 3.…` nor `swagger: \"2.0\"`")]
    NotOpenApi,
    /// It has no paths, or more than this.
    #[error("its `paths` must be a mapping of 1 to {0} paths")]
    Paths(usize),
    /// The service has not sent the document, has refused the login, or has stopped answering.
    #[error("the service cannot be used: {0}")]
    Service(OpError),
    /// The most requests, which is this number, were not enough.
    #[error("the drafting has stopped after {0} requests; remove paths from the document")]
    Requests(usize),
}

/// Why a write is not tried.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, thiserror::Error)]
#[serde(rename_all = "kebab-case")]
pub enum Skip {
    /// Its object is lacking.
    #[error("its object could not be created, or not be proved to be new")]
    NoObject,
    /// Nothing could show its effect.
    #[error("no request reads its object")]
    NoRead,
    /// It acts on a whole collection, or on or below an object that no request creates.
    #[error("it could change records that existed before")]
    NotOwn,
    /// Its body requires an id, or a number that is not known to be a quantity.
    #[error("its body needs what may be the id of an object that could not be created")]
    ForeignId,
    /// Its body is a form or a file.
    #[error("its body is not JSON")]
    NotJson,
    /// The document is wrong about it.
    #[error("its description is invalid, is too large, or refers to another document")]
    InvalidDescription,
    /// Judged by the words of its path.
    #[error("it is about logins, permissions or administration")]
    Access,
    /// Judged by the words of its path, and by its required fields.
    #[error("it may reach another host")]
    OtherHost,
}

/// Of several tries of one write, the greatest counts.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    /// It would be tried. Only a preview has this.
    Planned,
    /// It is left alone.
    Skipped(Skip),
    /// With the error of the service, without secrets.
    Refused(String),
    /// The service accepts it, but no read shows an effect.
    NoEffect,
    /// It creates an object, and does not race.
    Setup,
    /// It works, but a run would refuse its draft with this error.
    Unusable(String),
    /// It races in a draft.
    Drafted,
}

impl Outcome {
    /// Why a write with this outcome has not raced.
    pub fn reason(&self) -> String {
        match self {
            Outcome::Planned => "it stays within objects that Ordeal creates",
            Outcome::Skipped(skip) => return skip.to_string(),
            Outcome::Refused(_) => "the service refuses it",
            Outcome::NoEffect => "no read shows an effect",
            Outcome::Setup => "it is only used as a setup",
            Outcome::Unusable(_) => "a run would refuse its draft",
            Outcome::Drafted => "it was drafted, but no race of it was judged",
        }
        .to_owned()
    }

    /// The words of the service, or of the check of its draft.
    pub fn error(&self) -> Option<&str> {
        if let Outcome::Refused(error) | Outcome::Unusable(error) = self { Some(error) } else { None }
    }
}

/// That so many of the ordinary writes have done this: `37 of 80 writes raced`.
pub fn share(all: &[Write], reached: usize, verb: &str) -> String {
    let aside = all.iter().filter(|it| it.is_aside()).count();
    let text = format!("{reached} of {} {verb}", count(all.len() - aside, "write"));
    if aside > 0 { format!("{text}, apart from {aside} about access or other hosts") } else { text }
}

/// An operation of the document that may change something.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Write {
    /// Its method and its path, in one line.
    pub route: String,
    /// What has become of it.
    pub outcome: Outcome,
    /// The names of its requests in a run of all drafts.
    pub requests: Vec<String>,
    /// Whether its object has several files, so that it does not race with all other writes of that.
    pub is_split: bool,
}

impl Write {
    /// Whether it is skipped because it is about access or other hosts.
    pub fn is_aside(&self) -> bool {
        matches!(self.outcome, Outcome::Skipped(Skip::Access | Skip::OtherHost))
    }
}
