//! `--requests` with an OpenAPI document: drafts files of requests from it, on the running service or on the target.

mod source;

use std::cell::Cell;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::Context;
use ordeal_core::URL_TARGET;
use ordeal_core::text::count;
use ordeal_engine::files::index::campaign_dir;
use ordeal_engine::{Error, Exit};
use ordeal_planner::{RunRequest, Scratch, manifest_of, resolve};
use ordeal_report::{plain, shell_word};
use ordeal_runner::{LiveCluster, sandbox};
use ordeal_targets::{running_service, service_of};
use ordeal_workloads::Service;
use ordeal_workloads::requests::draft::{self, Drafting, Endpoint, Login, Outcome, Write};
use ordeal_workloads::requests::is_document;
use serde_json::Value;

use self::source::Source;
use super::started::{Ending, exit_outside, with_system};
use crate::exit::{print, usage};
use crate::terminal::{eprint, warn};

/// The least time between two lines about the drafting.
const LINE_INTERVAL: Duration = Duration::from_secs(5);
const NO_DRAFT: &str = "No file was drafted, for the reasons above. After 401 or 403, give a file with a login as a second \
    --requests. After 404, check the prefix in the document's `servers`. Otherwise, write a file of your own; see \
    `ordeal new mine --from requests`.";
const ALLOW: &str = "\nTo try the writes about access or other hosts, put steps of their paths into a login: `# @allow users groups`.\n";

pub(super) struct Document {
    path: PathBuf,
    login: Login,
}

/// A service that is up, with its document.
struct Served {
    endpoint: Endpoint,
    document: Value,
    login: Login,
    /// That of `--url`.
    url: Option<String>,
}

impl Document {
    /// Takes the document out of the files of a request, if they have one.
    pub(super) fn take_from(request: &mut RunRequest) -> anyhow::Result<Option<Self>> {
        let documents = Vec::from_iter(request.requests.extract_if(.., |it| is_document(it)));
        match &documents[..] {
            [] => Ok(None),
            [_] if !request.stores.is_empty() => usage(
                "with --store, the service only starts after Ordeal; first draft files of requests with `ordeal target \
                 check --requests DOCUMENT --url URL`, and give their folder",
            ),
            [path] => {
                let login =
                    Login::read(&request.requests).map_err(|error| Error::Usage(error.to_string()))?;
                Ok(Some(Document { path: path.clone(), login }))
            }
            _ => usage("--requests takes one OpenAPI document"),
        }
    }

    /// `ordeal run --dry-run`. A target only starts if it has the document.
    pub(super) fn list(self, request: &RunRequest) -> anyhow::Result<Exit> {
        let list = |document: &Value, login: &Login| {
            print(&plain(&coverage(&draft::preview(document, login)?, &Outcome::Planned, "would be tried")));
            Ok(Exit::Valid)
        };
        match Source::of(&self.path, None, &self.login)? {
            Source::File(document) => list(&document, &self.login),
            Source::Service(_) => {
                self.with_service(request, move |served| list(&served.document, &served.login))
            }
        }
    }

    /// `ordeal target check`.
    pub(super) fn draft_and_list(self, request: &RunRequest) -> anyhow::Result<Exit> {
        let folder = campaign_dir(None, "target-check").join("requests");
        let flag = |path: &PathBuf| format!(" --requests {}", shell_word(&path.to_string_lossy()));
        let flags = String::from_iter([&folder].into_iter().chain(&request.requests).map(flag));
        let target = request.target.clone().unwrap_or_default();
        self.with_service(request, move |served| {
            let drafting = served.draft()?;
            print(&plain(&coverage(&drafting.writes, &Outcome::Drafted, "drafted")));
            drafting.halt.iter().for_each(|halt| warn(&format!("ordeal: {halt}")));
            if drafting.drafts.is_empty() {
                print(&format!("\n{NO_DRAFT}\n"));
                return Ok(Exit::Undecided);
            }
            save(&drafting, &folder)?;
            let (flag, system) = served.url.map_or(("--target", target), |url| ("--url", url));
            print(&format!(
                "\nOrdeal sent {}, and wrote {} to {}. You can keep and edit them. To race them:\n  ordeal run{flags} {flag} {}\n",
                count(drafting.requests, "request"),
                count(drafting.drafts.len(), "file"),
                folder.display(),
                shell_word(&system)
            ));
            Ok(if drafting.halt.is_some() { Exit::Undecided } else { Exit::Valid })
        })
    }

    /// Gives the request its drafts, which stay in the returned folder. A process of its own makes them, because that may
    /// need a sandbox. The break is the exit of that process, or of one that has no drafts.
    pub(super) fn draft_for_run(
        self,
        request: &mut RunRequest,
        out: Option<&Path>,
    ) -> anyhow::Result<ControlFlow<Exit, Scratch>> {
        if let Some(out) = out.filter(|it| it.exists()) {
            return usage(format!("cannot create the run directory {}: it exists", out.display()));
        }
        let scratch = Scratch::new().context("cannot create a directory")?;
        let folder = scratch.path().to_owned();
        match exit_outside(&sandbox::fork_supervised()?)? {
            None => {
                self.with_service(request, move |served| served.draft_into(&folder)).map(ControlFlow::Break)
            }
            Some(Exit::Valid) => {
                sandbox::unblock_signals();
                request.drafted = Some(folder);
                Ok(ControlFlow::Continue(scratch))
            }
            Some(exit) => Ok(ControlFlow::Break(exit)),
        }
    }

    /// Starts the system without faults, if it is a target, and does this work, which may block.
    fn with_service(
        self,
        request: &RunRequest,
        work: impl FnOnce(Served) -> anyhow::Result<Exit> + Send + 'static,
    ) -> anyhow::Result<Exit> {
        let no_drafts = Scratch::new().context("cannot create a directory")?;
        save(&Drafting::default(), no_drafts.path())?;
        let request = RunRequest {
            drafted: Some(no_drafts.path().to_owned()),
            faults: Some("none".to_owned()),
            stages: None,
            upgrade: None,
            speed: None,
            ..request.clone()
        };
        let resolved = resolve(&request).map_err(Error::from)?;
        let url =
            resolved.plan.options.get(URL_TARGET).filter(|_| resolved.plan.target == URL_TARGET).cloned();
        let Document { path, login } = self;
        let source = Source::of(&path, url.as_deref(), &login)?;
        let of_target = manifest_of(&request).map_err(Error::from)?.as_ref().map(service_of).transpose()?;
        with_system(&resolved, async |cluster| {
            let (address, service) = reach(cluster, of_target, url.as_deref())?;
            let exit = tokio::task::spawn_blocking(move || {
                let endpoint = Endpoint::new(address, service)?;
                let document = source.read(&path, &endpoint, &login)?;
                work(Served { endpoint, document, login, url })
            });
            let exit = exit.await??;
            Ok(Ending { exit, needs_logs: exit != Exit::Valid, conclusion: String::new() })
        })
    }
}

/// The running service, or else the first node that serves clients.
fn reach(
    cluster: &LiveCluster,
    of_target: Option<Service>,
    url: Option<&str>,
) -> anyhow::Result<(SocketAddr, Service)> {
    let Some(service) = of_target else { return Ok(running_service(url.unwrap_or_default())?) };
    let node = &cluster.spec().nodes[cluster.topology().serving(cluster.spec().founders)[0]];
    let port =
        cluster.config().target.http_port(node).context("the target has no `port` for HTTP requests")?;
    Ok(((node.ip, port).into(), service))
}

impl Served {
    fn draft(&self) -> anyhow::Result<Drafting> {
        if let Some(url) = &self.url {
            warn(&format!(
                "ordeal: the writes of this document now go to the service at {url}, and their records stay there. The \
                 service may send mail or make payments for them; a target has no route out. `ordeal run` with the same \
                 flags and --dry-run lists them, and sends none."
            ));
        }
        let last_line = Cell::new(Instant::now());
        let show = |done, all| {
            if last_line.get().elapsed() >= LINE_INTERVAL {
                last_line.set(Instant::now());
                eprint(&format!("ordeal: drafting; {done} of {all} kinds of object are done"));
            }
        };
        let drafting = draft::draft(&self.document, &self.endpoint, &self.login, &show);
        Ok(drafting.map_err(|error| Error::Usage(error.to_string()))?)
    }

    /// Saves the drafts for a run, unless there are none or the drafting has ended early.
    fn draft_into(&self, folder: &Path) -> anyhow::Result<Exit> {
        let drafting = self.draft()?;
        if drafting.drafts.is_empty() || drafting.halt.is_some() {
            eprint(&plain(&coverage(&drafting.writes, &Outcome::Drafted, "drafted")));
            warn(&plain(&format!(
                "ordeal: {}",
                drafting.halt.map_or(NO_DRAFT.to_owned(), |halt| halt.to_string())
            )));
            return Ok(Exit::Undecided);
        }
        save(&drafting, folder)?;
        eprint(&format!("ordeal: drafted {}", count(drafting.drafts.len(), "file")));
        Ok(Exit::Valid)
    }
}

fn save(drafting: &Drafting, folder: &Path) -> anyhow::Result<()> {
    drafting.save(folder).with_context(|| format!("cannot write to {}", folder.display()))
}

/// The share of the ordinary writes with the outcome `goal`, and then the writes that are not drafted, by their reasons.
fn coverage(writes: &[Write], goal: &Outcome, verb: &str) -> String {
    let mut groups = BTreeMap::<_, String>::new();
    for Write { route, outcome, .. } in writes.iter().filter(|it| it.outcome != Outcome::Drafted) {
        let title = if outcome == goal { "Tried" } else { "Left out" };
        let error = outcome.error().map(|it| format!(": {it}")).unwrap_or_default();
        *groups.entry(format!("{title}, because {}", outcome.reason())).or_default() +=
            &format!("  {route}{error}\n");
    }
    let share = draft::share(writes, writes.iter().filter(|it| it.outcome == *goal).count(), verb);
    let hint = if writes.iter().any(Write::is_aside) { ALLOW } else { "" };
    share
        + "\n"
        + &String::from_iter(groups.iter().map(|(title, lines)| format!("\n{title}:\n{lines}")))
        + hint
}
