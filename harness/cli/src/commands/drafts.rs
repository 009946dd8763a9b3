//! `--requests` with an OpenAPI document: `target check` drafts files of requests, and `run --dry-run` lists the writes.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context;
use ordeal_core::text::count;
use ordeal_engine::files::index::campaign_dir;
use ordeal_engine::{Error, Exit};
use ordeal_report::{plain, shell_word};
use ordeal_targets::{running_service, yaml_as_json};
use ordeal_workloads::requests::draft::{self, Endpoint, Login, Outcome, Skip, Write};
use serde_json::Value;

use crate::exit::{print, usage};
use crate::terminal::warn;

const DOCUMENT_BYTES_MAX: u64 = 32 << 20;

/// What `--requests` and `--url` name.
pub(super) struct Inputs<'a> {
    document: &'a Path,
    login: Option<&'a Path>,
    url: &'a str,
}

impl<'a> Inputs<'a> {
    /// `None` if there is no document, but at most one file of requests.
    pub(super) fn of(requests: &'a [PathBuf], url: Option<&'a str>) -> anyhow::Result<Option<Self>> {
        let (documents, files): (Vec<_>, Vec<_>) =
            requests.iter().map(PathBuf::as_path).partition(|it| is_document(it));
        match (&documents[..], &files[..], url) {
            ([], [] | [_], _) => Ok(None),
            ([document], [] | [_], Some(url)) => {
                Ok(Some(Inputs { document, login: files.first().copied(), url }))
            }
            ([_], _, None) => usage(
                "an OpenAPI document needs a running service; draft files of requests from it with \
                 `ordeal target check --requests DOCUMENT --url URL`, and give one of those to a target",
            ),
            _ => usage(
                "--requests takes one file of requests, or one OpenAPI document and a file with its login",
            ),
        }
    }

    /// `ordeal run`, which only lists the writes.
    pub(super) fn run(&self, is_dry: bool) -> anyhow::Result<Exit> {
        if !is_dry {
            let files = [self.document].into_iter().chain(self.login);
            let flags = String::from_iter(
                files.map(|it| format!(" --requests {}", shell_word(&it.to_string_lossy()))),
            );
            return usage(format!(
                "a run takes a file of requests; draft such files from this document with \
                 `ordeal target check{flags} --url {}`",
                shell_word(self.url)
            ));
        }
        let writes = draft::preview(&self.read(&self.endpoint()?)?).map_err(|error| self.invalid(&error))?;
        print(&plain(&coverage(&writes, &Outcome::Planned, "would be tried")));
        Ok(Exit::Valid)
    }

    /// `ordeal target check`.
    pub(super) fn draft(&self) -> anyhow::Result<Exit> {
        let Inputs { url, .. } = self;
        let login = Login::read(self.login).map_err(|error| Error::Usage(error.to_string()))?;
        let endpoint = self.endpoint()?;
        let document = self.read(&endpoint)?;
        draft::preview(&document).map_err(|error| self.invalid(&error))?;
        warn(&format!(
            "ordeal: the writes of this document now go to the service at {url}, and their records stay there. The \
             service may send mail or make payments for them; a target has no route out. `ordeal run` with the same \
             flags and --dry-run lists them, and sends none."
        ));
        let drafting =
            draft::draft(&document, &endpoint, &login).map_err(|error| Error::Usage(error.to_string()))?;
        print(&plain(&coverage(&drafting.writes, &Outcome::Drafted, "drafted")));
        drafting.halt.iter().for_each(|halt| warn(&format!("ordeal: {halt}")));
        let Some(first) = drafting.drafts.first() else {
            print(
                "\nNo file was drafted. If the service needs a login, give a file with it as a second --requests.\n",
            );
            return Ok(Exit::Undecided);
        };
        let folder = campaign_dir(None, "target-check").join("requests");
        for draft in &drafting.drafts {
            let written =
                fs::create_dir_all(&folder).and_then(|()| fs::write(folder.join(&draft.name), &draft.text));
            written.with_context(|| format!("cannot write to {}", folder.display()))?;
        }
        print(&format!(
            "\nOrdeal sent {}, and wrote {} to {}. You can keep and edit them. To race one:\n  ordeal run --requests {} --url {}\n",
            count(drafting.requests, "request"),
            count(drafting.drafts.len(), "file"),
            folder.display(),
            shell_word(&folder.join(&first.name).to_string_lossy()),
            shell_word(url)
        ));
        Ok(if drafting.halt.is_some() { Exit::Undecided } else { Exit::Valid })
    }

    fn endpoint(&self) -> anyhow::Result<Endpoint> {
        let (address, service) =
            running_service(self.url).map_err(|error| Error::Usage(error.to_string()))?;
        Ok(Endpoint::new(address, service)?)
    }

    fn read(&self, endpoint: &Endpoint) -> Result<Value, Error> {
        let name = self.document.to_string_lossy();
        let bytes = match name.strip_prefix(self.url.trim_end_matches('/')).filter(|it| it.starts_with('/')) {
            Some(path) => endpoint.get(path).map_err(|error| self.invalid(&error))?.to_vec(),
            None if name.contains("://") => {
                return Err(self.invalid(
                    &"it must begin like --url, because Ordeal asks no other host; save it to a file",
                ));
            }
            None if self
                .document
                .metadata()
                .is_ok_and(|it| !it.is_file() || it.len() > DOCUMENT_BYTES_MAX) =>
            {
                return Err(
                    self.invalid(&format!("it is not a file of up to {} MiB", DOCUMENT_BYTES_MAX >> 20))
                );
            }
            None => fs::read(self.document).map_err(|error| self.invalid(&error))?,
        };
        let text = ordeal_os::text::decode(&bytes).map_err(|error| self.invalid(&error))?;
        if text.trim_start().starts_with('{') {
            serde_json::from_str(&text).map_err(|error| self.invalid(&format!("this is not JSON: {error}")))
        } else {
            yaml_as_json(&text).map_err(|why| self.invalid(&why))
        }
    }

    fn invalid(&self, why: &dyn std::fmt::Display) -> Error {
        Error::Usage(format!("cannot read the document {}: {why}", self.document.display()))
    }
}

fn is_document(path: &Path) -> bool {
    path.to_string_lossy().contains("://")
        || path.extension().is_some_and(|it| it == "json" || it == "yaml" || it == "yml")
}

/// The share of the ordinary writes with the outcome `goal`, and then the writes by their outcomes.
fn coverage(writes: &[Write], goal: &Outcome, verb: &str) -> String {
    let is_aside = |it: &&Write| matches!(it.outcome, Outcome::Skipped(Skip::Access | Skip::OtherHost));
    let aside = writes.iter().filter(is_aside).count();
    let reached = writes.iter().filter(|it| it.outcome == *goal).count();
    let mut text = format!("{reached} of {} {verb}", count(writes.len() - aside, "write"));
    if aside > 0 {
        text += &format!(", apart from {aside} about access or other hosts");
    }
    let mut groups = BTreeMap::<_, String>::new();
    for Write { route, outcome } in writes {
        let (title, error) = match outcome {
            Outcome::Drafted => continue,
            Outcome::Planned => ("Planned, only for objects that Ordeal creates".to_owned(), None),
            Outcome::Skipped(skip) => (format!("Skipped, because {skip}"), None),
            Outcome::Refused(error) => ("Refused by the service".to_owned(), Some(error)),
            Outcome::NoEffect => ("Accepted, but no read shows an effect".to_owned(), None),
            Outcome::Setup => ("Only used to create objects".to_owned(), None),
            Outcome::Unusable(error) => {
                ("Left out, because a run would refuse its draft".to_owned(), Some(error))
            }
        };
        let error = error.map(|it| format!(": {it}")).unwrap_or_default();
        groups.entry(title).or_default().push_str(&format!("  {route}{error}\n"));
    }
    text + "\n" + &String::from_iter(groups.iter().map(|(title, lines)| format!("\n{title}:\n{lines}")))
}
