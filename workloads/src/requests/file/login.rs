//! The files with only `@once` requests and `@header` lines, which apply to all others.

use std::collections::BTreeMap;
use std::path::PathBuf;

use super::input::{FileError, Text};
use super::model::{Kind, Request, RequestFile};
use super::paths::texts;
use super::syntax::Source;

/// These make a login a complete file of requests, and get its headers.
const BLANKS: &str = "### ordeal-write\nPUT /{{key}}\n### ordeal-read\nGET /{{key}}\n";

/// The requests and headers with which a client logs in.
pub struct Login {
    pub(super) texts: Vec<Text>,
    pub(in crate::requests) file: RequestFile,
    /// The values of its `@parent` lines, by the names of their parameters.
    pub(in crate::requests) parents: BTreeMap<String, String>,
    /// The words of its `@allow` lines.
    pub(in crate::requests) allowed: Vec<String>,
}

impl Login {
    /// That of these files and folders. It may have neither requests nor headers.
    ///
    /// # Errors
    /// What is wrong with any of the files, and in which line.
    pub fn read(paths: &[PathBuf]) -> Result<Self, FileError> {
        let (login, others) = Login::take_from(texts(paths)?)?;
        others.iter().try_for_each(|own| RequestFile::of(&login.texts, own).map(drop))?;
        Ok(login)
    }

    /// Also returns the other files.
    pub(super) fn take_from(all: Vec<Text>) -> Result<(Self, Vec<Text>), FileError> {
        let mut texts = Vec::new();
        let mut others = Vec::new();
        let mut parents = BTreeMap::new();
        let mut allowed = Vec::new();
        for text in all {
            match as_login(&text) {
                Some(source) => {
                    parents.extend(source.parents);
                    allowed.extend(source.allowed);
                    texts.push(text);
                }
                None => others.push(text),
            }
        }
        // The last login gets the blame for a mistake in those so far.
        let with_blanks = |texts: &[Text]| {
            let path = texts.last().map(|it| it.path.clone()).unwrap_or_default();
            RequestFile::of(texts, &Text { path, text: BLANKS.to_owned() })
        };
        let file = (1..=texts.len()).try_fold(with_blanks(&[])?, |_, end| with_blanks(&texts[..end]))?;
        Ok((Login { texts, file, parents, allowed }, others))
    }

    /// A request with nothing but the headers for all.
    pub(in crate::requests) fn blank(&self) -> &Request {
        &self.file.requests[self.file.requests.len() - 1]
    }

    /// Whether a run accepts a file with this text.
    pub(in crate::requests) fn check(&self, text: &str) -> Result<(), FileError> {
        RequestFile::of(&self.texts, &Text { path: "draft".into(), text: text.to_owned() }).map(drop)
    }
}

/// `None` unless it has only `@once` requests.
fn as_login(text: &Text) -> Option<Source> {
    let mut source = Source::default();
    source.add(&text.text, &text.files()).ok()?;
    source.blocks.iter().all(|it| it.mark == Some(Kind::Once)).then_some(source)
}
