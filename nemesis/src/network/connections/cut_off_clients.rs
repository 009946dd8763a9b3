//! `cut-off-clients`: up to half of the client programs reach no node, while the others go on.
//!
//! Mechanism: all clients share one address, so the switch asks who owns each connection, and holds those of the programs.
//! Proof: that of the other faults on connections.

use std::sync::Arc;

use ordeal_core::{ConnectionFailure, ConnectionRule, Effect, End, Openers, Words};
use ordeal_os::tcp;
use serde::Deserialize;
use serde_json::{Value, json};

use super::injection::HitConnections;
use crate::fault::args::{ArgsError, NoArgs};
use crate::fault::kinds::{Excludes, Feature, Group, Severity, Spec, Targets};
use crate::fault::link_ends::{Links, names};
use crate::fault::typed::{Draw, FaultError, Installed, Request, Site, TypedFault};
use crate::kernel::processes::with_descendants;

const NAME: &str = "cut-off-clients";

pub(crate) struct CutOffClients;

/// Client programs, by their process ids.
#[derive(Debug)]
struct Programs(Vec<i32>);

impl Openers for Programs {
    fn have_port(&self, port: u16) -> bool {
        let processes = with_descendants(&self.0).unwrap_or_default();
        tcp::uses_port(&Vec::from_iter(processes.iter().map(|process| process.pid)), port)
    }
}

impl TypedFault for CutOffClients {
    type Args = NoArgs;
    type Injection = HitConnections;

    fn spec(&self) -> Spec {
        let about = "hold back all TCP data of up to half of the client programs, on new connections too";
        Spec {
            excludes: Excludes::Nothing,
            severity: Severity::OnRequest,
            targets: Targets::Own,
            features: &[Feature::OnConnections, Feature::OnClientPrograms],
            queue: Some(NAME),
            ..Spec::new(NAME, about, Group::Link, &[Effect::LinkCut])
        }
    }

    fn draw(&self, _: &mut Draw<'_>) -> NoArgs {
        NoArgs {}
    }

    fn read(&self, words: Words, _: &mut Draw<'_>) -> Result<NoArgs, ArgsError> {
        words.finish("no arguments")?;
        Ok(NoArgs {})
    }

    fn parse(&self, json: &Value) -> Result<NoArgs, ArgsError> {
        Ok(NoArgs::deserialize(json).map_err(|e| e.to_string())?)
    }

    async fn apply(&self, site: &Site<'_>, _: Request<NoArgs>, injection: &mut HitConnections) -> Installed {
        let pids = site.cluster.hold_clients().await;
        if pids.is_empty() {
            site.cluster.release_clients();
            return Err(FaultError::NoTarget("no client program was between two operations".to_owned()));
        }
        let links = Links::from_iter((0..site.cluster.joined()).map(|node| (End::Clients, End::Node(node))));
        let installed = json!({ "programs": pids.len(), "links": names(&links) });
        let openers: Arc<dyn Openers> = Arc::new(Programs(pids));
        let rule =
            ConnectionRule { openers: Some(openers), ..ConnectionRule::new(ConnectionFailure::Hold, links) };
        let begun = injection.begin(site, rule, None);
        site.cluster.release_clients();
        begun?;
        Ok(installed)
    }
}
