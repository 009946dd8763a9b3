//! What has become of each write of a document.

use ordeal_core::OpError;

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

/// Why a write is not tried. It is displayed as the end of a sentence that begins with "because".
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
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
    /// Its body requires an id.
    #[error("it needs the id of an object that could not be created")]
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
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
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

/// An operation of the document that may change something.
#[derive(Clone, Debug)]
pub struct Write {
    /// Its method and its path, in one line.
    pub route: String,
    /// What has become of it.
    pub outcome: Outcome,
}
