//! Reads an OpenAPI document from a file, or from the service under test. No other host is asked.

use std::fmt::Display;
use std::fs;
use std::path::Path;

use ordeal_engine::Error;
use ordeal_targets::yaml_as_json;
use ordeal_workloads::requests::draft::{self, Endpoint, Login};
use serde_json::Value;

const DOCUMENT_BYTES_MAX: u64 = 32 << 20;

pub(super) enum Source {
    File(Value),
    /// With the path at which it serves the document.
    Service(String),
}

impl Source {
    /// `url`: that of the running service. For a target, only the path of a URL counts, as in a file of requests.
    pub(super) fn of(name: &Path, url: Option<&str>, login: &Login) -> Result<Self, Error> {
        let text = name.to_string_lossy();
        let Some((scheme, rest)) = text.split_once("://") else {
            if name.metadata().is_ok_and(|it| !it.is_file() || it.len() > DOCUMENT_BYTES_MAX) {
                return Err(invalid(
                    name,
                    &format!("it is not a file of up to {} MiB", DOCUMENT_BYTES_MAX >> 20),
                ));
            }
            let bytes = fs::read(name).map_err(|error| invalid(name, &error))?;
            return parse(name, &bytes, login).map(Source::File);
        };
        let (host, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        if url.is_some_and(|url| url.trim_end_matches('/') != format!("{scheme}://{host}")) {
            return Err(invalid(
                name,
                &"it must begin like --url, because Ordeal asks no other host; save it to a file",
            ));
        }
        Ok(Source::Service(if path.is_empty() { "/" } else { path }.to_owned()))
    }

    pub(super) fn read(self, name: &Path, endpoint: &Endpoint, login: &Login) -> Result<Value, Error> {
        match self {
            Source::File(document) => Ok(document),
            Source::Service(path) => {
                parse(name, &endpoint.get(&path, login).map_err(|error| invalid(name, &error))?, login)
            }
        }
    }
}

fn parse(name: &Path, bytes: &[u8], login: &Login) -> Result<Value, Error> {
    let text = ordeal_os::text::decode(bytes).map_err(|error| invalid(name, &error))?;
    let mut document = if text.trim_start().starts_with('{') {
        serde_json::from_str(&text).map_err(|error| invalid(name, &format!("this is not JSON: {error}")))?
    } else {
        yaml_as_json(&text).map_err(|why| invalid(name, &why))?
    };
    draft::fill_in_parents(&mut document, login);
    draft::preview(&document, login).map_err(|error| invalid(name, &error))?;
    Ok(document)
}

fn invalid(name: &Path, why: &dyn Display) -> Error {
    Error::Usage(format!("cannot read the document {}: {why}", name.display()))
}
