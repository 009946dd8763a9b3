//! A file with only `@once` requests and `@header` lines, which applies to all drafts.

use std::path::{Path, PathBuf};

use super::FileError;
use super::input::read_text;
use super::model::{Kind, Request, RequestFile};

/// These make a login a complete file of requests, and get its headers.
const BLANKS: &str = "\n### ordeal-write\nPUT /{{key}}\n### ordeal-read\nGET /{{key}}\n";

/// The requests and headers with which a client logs in.
pub struct Login {
    path: PathBuf,
    pub(in crate::requests) text: String,
    pub(in crate::requests) file: RequestFile,
}

impl Login {
    /// Without a path, it has neither requests nor headers.
    ///
    /// # Errors
    /// What is wrong with the file, and in which line.
    pub fn read(path: Option<&Path>) -> Result<Self, FileError> {
        let text =
            path.map_or(Ok(String::new()), |it| read_text(it).map(|text| text.trim_end().to_owned() + "\n"));
        let path = path.unwrap_or(Path::new("draft"));
        let file = RequestFile::from_text(path, text.clone().map(|text| text + BLANKS))?;
        if let Some(other) = file.requests.iter().rev().skip(2).find(|it| it.kind != Kind::Once) {
            let why = "a login may only have `@header` lines, and requests with `# @once`".to_owned();
            return Err(FileError { file: path.display().to_string(), line: Some(other.line), why });
        }
        Ok(Login { path: path.to_owned(), text: text.unwrap_or_default(), file })
    }

    /// A request with nothing but the headers for all.
    pub(in crate::requests) fn blank(&self) -> &Request {
        &self.file.requests[self.file.requests.len() - 1]
    }

    /// Whether a run accepts this file, which begins with the login.
    pub(in crate::requests) fn check(&self, text: &str) -> Result<(), FileError> {
        RequestFile::from_text(&self.path, Ok(text.to_owned())).map(drop)
    }
}
