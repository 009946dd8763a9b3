//! Faults on TCP connections: they end, go silent, lose a response, or are held back.
//!
//! Mechanism: a rule in the switch, which follows all connections. Here, a link goes from the end that has opened a
//! connection to the one that has accepted it.
//! Proof: a connection of the harness over the same links meets the same fate (`witness`). At the healing, the kernels of
//! both ends must confirm that one of the system's did too (`table`); otherwise the injection has tested nothing.
//! Behind a partition neither is possible, and the connections that the switch has ended are the proof.

mod args;
mod cut_off_clients;
mod injection;
mod table;
mod witness;

use ordeal_core::{Effect, Words};
use serde_json::{Value, json};

use self::args::Args;
pub(crate) use self::args::ConnectionFault;
pub(crate) use self::cut_off_clients::CutOffClients;
use self::injection::HitConnections;
use crate::fault::args::ArgsError;
use crate::fault::context::FaultContext;
use crate::fault::kinds::{Excludes, Feature, Group, Spec, Targets};
use crate::fault::link_ends::names;
use crate::fault::selection::Selection;
use crate::fault::typed::{Change, Draw, Installed, Need, Request, Site, TypedFault};
use crate::network::link::which::Which;

impl TypedFault for ConnectionFault {
    type Args = Args;
    type Injection = HitConnections;

    fn spec(&self) -> Spec {
        let (name, about) = match self {
            Self::End => (
                "end-connections",
                "reset the TCP connections on some links, even idle ones: at once, or after a number of bytes",
            ),
            Self::Silence => (
                "silence-connections",
                "let the existing TCP connections on some links go silent, while new ones work",
            ),
            Self::LoseResponse => (
                "lose-response",
                "deliver a request over TCP, then lose both the response and the connection",
            ),
            Self::Hold => (
                "hold-connection",
                "hold back the data of one TCP connection until the fault is healed or a trigger fires",
            ),
        };
        Spec {
            excludes: Excludes::Nothing,
            targets: Targets::Links,
            features: &[Feature::OnConnections],
            ..Spec::new(name, about, Group::Link, &[Effect::LinkDegraded])
        }
    }

    fn draw(&self, draw: &mut Draw<'_>) -> Args {
        Args::draw(*self, draw)
    }

    fn read(&self, words: Words, draw: &mut Draw<'_>) -> Result<Args, ArgsError> {
        Ok(if words.is_empty() { self.draw(draw) } else { Args::read(*self, words, draw)? })
    }

    fn parse(&self, json: &Value) -> Result<Args, ArgsError> {
        Args::parse(*self, json)
    }

    fn check(&self, args: &Args, _: &FaultContext, nodes: usize) -> Result<(), ArgsError> {
        // Any node can stand for the primary here.
        Ok(args.links.resolve(&[0], nodes).map(drop)?)
    }

    fn subject(&self, args: &Args) -> Option<Selection> {
        matches!(args.links, Which::Primary { .. }).then_some(Selection::Primary)
    }

    /// A link counts as cut if new connections are no way out, or if the harness's clients would have to find it.
    fn effects(&self, args: &Args) -> Vec<Effect> {
        let goes_on = args.bytes.is_some() || *self == Self::LoseResponse && args.times.is_none();
        let stalls_clients = *self != Self::End && args.links.has_clients();
        vec![if goes_on || stalls_clients { Effect::LinkCut } else { Effect::LinkDegraded }]
    }

    fn need(&self, args: Args) -> Option<Need> {
        args.release.map(Need::Trigger)
    }

    fn change(&self, args: &mut Args, change: Change<'_>) {
        args.links.change(change);
    }

    fn listed(&self, args: &Args) -> Option<Vec<usize>> {
        args.links.clone().listed().cloned()
    }

    fn narrowed(&self, args: &Args) -> Vec<Args> {
        let fewer_links = args.links.narrowed().into_iter().map(|links| Args { links, ..args.clone() });
        let fewer_times = args
            .times
            .filter(|times| *times > 1)
            .map(|times| Args { times: Some(times / 2), ..args.clone() });
        fewer_links.chain(fewer_times).collect()
    }

    fn variant(&self, args: Args) -> Option<String> {
        Some(format!("{} {}", args.bytes.is_some() || args.silent, args.links.has_clients()))
    }

    async fn apply(
        &self,
        site: &Site<'_>,
        request: Request<Args>,
        injection: &mut HitConnections,
    ) -> Installed {
        let Request { args, nodes: primaries, .. } = request;
        let links = args.links.resolve(&primaries, site.cluster.spec().nodes.len())?;
        let mut installed = json!(args);
        installed["links"] = names(&links);
        injection.begin(site, args.rule(*self, links), args.release)?;
        Ok(installed)
    }
}

#[cfg(test)]
mod tests {
    use ordeal_core::Rng;

    use super::*;

    #[test]
    fn mistyped_arguments_are_refused_with_the_reason() {
        let fault = crate::registry::find("hold-connection").unwrap().build(&std::sync::Arc::default());
        let read = |text| fault.read(Words::parse(text), &mut Rng::new(1), 3, true);
        assert_eq!(read("request='SET a'").unwrap()["request"], "SET a");
        for (text, why) in [
            ("request='a, b'", "a comma ends an argument"),
            ("release=on 'a, b'", "a comma ends an argument"),
            ("n1>n1", "n1 has no link to itself"),
            ("port=2379, 2380", "needs its unit or its name"),
        ] {
            assert!(read(text).unwrap_err().contains(why), "{text}");
        }
    }
}
