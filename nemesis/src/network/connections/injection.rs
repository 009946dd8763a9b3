//! One injection of a fault on connections: its rule, its proof, and what it has hit.

use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use ordeal_core::{
    BoxFuture, Cluster, ConnectionFailure, ConnectionRule, Probe, Reach, RuleId, SwitchControl, Trigger,
};
use serde_json::{Value, json};
use tokio::task::JoinSet;

use super::table;
use super::witness::{Route, Witness, copy_of};
use crate::fault::in_force::{InForce, MASKED};
use crate::fault::link_ends::{in_words, name};
use crate::fault::typed::{FaultError, Injection, Site};
use crate::kernel::processes::blocking;
use crate::network::port::{self, Port};
use crate::network::sockets::Sockets;

/// The interval between two looks whether a connection is held.
const POLL: Duration = Duration::from_millis(1);
/// How often a probe tries, if other faults interfere.
const ATTEMPTS: usize = 2;

/// A rule in the switch, which is removed with this value.
struct Added {
    switch: Arc<dyn SwitchControl>,
    id: RuleId,
}

impl Added {
    fn to(switch: &Arc<dyn SwitchControl>, rule: &ConnectionRule) -> Self {
        Added { id: switch.add(rule.clone()), switch: Arc::clone(switch) }
    }
}

impl Drop for Added {
    fn drop(&mut self) {
        self.switch.remove(self.id);
    }
}

/// What a rule has done to the system's connections.
struct Outcome {
    /// How many the switch has hit.
    count: u32,
    /// The first one for which the kernels confirm that.
    confirmed: Result<Option<Value>, String>,
    in_force: Duration,
    is_triggered: bool,
}

/// The rule for the system's connections.
struct SystemRule {
    rule: ConnectionRule,
    added: Added,
    since: Instant,
    sockets: Arc<Sockets>,
    outcome: OnceLock<Outcome>,
}

impl SystemRule {
    fn hit_count(&self) -> u32 {
        self.added.switch.hits(self.added.id).count
    }

    /// Examines what it has hit, and removes it, unless that was done before.
    fn end(&self, is_triggered: bool) -> &Outcome {
        self.outcome.get_or_init(|| {
            let Added { switch, id } = &self.added;
            let hits = switch.hits(*id);
            let confirmed = hits.first.into_iter().find_map(|ends| {
                let described = || json!({ "link": name((ends[0].end, ends[1].end)), "ports": ends.map(|end| end.address.port()) });
                table::confirms(&self.sockets, self.rule.failure, ends).map(|is_so| is_so.then(described)).transpose()
            });
            switch.remove(*id);
            Outcome { count: hits.count, confirmed: confirmed.transpose(), in_force: self.since.elapsed(), is_triggered }
        })
    }

    /// Ends it at an event that follows its first hit.
    async fn end_at(self: Arc<Self>, event: BoxFuture<'static, bool>) {
        while self.hit_count() == 0 {
            tokio::time::sleep(POLL).await;
        }
        if event.await {
            self.end(true);
        }
    }

    /// Calls `look` with the best of its links, and once more if another fault has interfered.
    fn over_best_link<T>(
        &self,
        in_force: &InForce,
        look: impl Fn(Route) -> Result<T, String>,
    ) -> Result<T, String> {
        for _ in 0..ATTEMPTS {
            let Some(route) = Route::best(&self.rule.links, in_force).filter(|route| !route.is_cut) else {
                break;
            };
            let looked = look(route);
            if looked.is_ok() || !route.is_disturbed && Route::over(route.link, in_force) == route {
                return looked;
            }
        }
        Err(MASKED.to_owned())
    }

    /// Why it has tested nothing, if so.
    fn missed(&self, outcome: &Outcome, cluster: &dyn Cluster) -> Option<String> {
        let ConnectionRule { failure, links, port, request, .. } = &self.rule;
        match &outcome.confirmed {
            Ok(Some(_)) => return None,
            Ok(None) if outcome.count > 0 => {
                return Some("the kernel did not confirm that a connection was hit".to_owned());
            }
            Ok(None) => {}
            Err(why) => return Some(why.clone()),
        }
        let what = match (failure, request) {
            (ConnectionFailure::End | ConnectionFailure::Silence, _) => "was open".to_owned(),
            (ConnectionFailure::EndAfter(bytes), _) => format!("carried {} bytes", bytes.max(&1)),
            (ConnectionFailure::Hold, None) => "carried data".to_owned(),
            (ConnectionFailure::Hold, Some(text)) => format!("carried a request with `{text}`"),
            (ConnectionFailure::LoseResponse { .. }, None) => "lost a response".to_owned(),
            (ConnectionFailure::LoseResponse { .. }, Some(text)) => {
                format!("lost the response to a request with `{text}`")
            }
        };
        let on_port = port.map(|port| format!(" on port {port}")).unwrap_or_default();
        let mut hint = port.and_then(Port::new).map(|port| port::hint(cluster, port)).unwrap_or_default();
        if hint.is_empty() && links.iter().any(|&(from, to)| !links.contains(&(to, from))) {
            hint = "; `a>b` selects the connections that a opens to b".to_owned();
        }
        Some(format!("no connection{on_port} over {} {what}{hint}", in_words(links)))
    }
}

#[derive(Default)]
pub(crate) struct HitConnections {
    /// It stays until its healing is proved.
    strike: Option<Arc<SystemRule>>,
    is_reported: bool,
    /// Whether it has ended connections whose links another fault had cut. Their ends only learn that later.
    is_behind_cut: bool,
    /// The trigger that ends it, and the task that waits for that.
    release: Option<(Trigger, JoinSet<()>)>,
    witness: Option<(Witness, Added)>,
    sockets: Option<Arc<Sockets>>,
}

impl HitConnections {
    pub(super) fn begin(
        &mut self,
        site: &Site<'_>,
        rule: ConnectionRule,
        release: Option<Trigger>,
    ) -> Result<(), String> {
        *self = std::mem::take(self).successor();
        let added = Added::to(&site.cluster.fabric().switch().ok_or("this network has no switch")?, &rule);
        let since = Instant::now();
        let sockets = Sockets::cached(&mut self.sockets, site.cluster)?;
        let strike = self.strike.insert(Arc::new(SystemRule {
            rule,
            added,
            since,
            sockets,
            outcome: OnceLock::new(),
        }));
        self.release = release.map(|trigger| {
            let task = Arc::clone(strike).end_at(site.cluster.occurs(trigger.clone()));
            (trigger, JoinSet::from_iter([task]))
        });
        Ok(())
    }

    /// Ends the strike, and says what it has hit.
    fn report(&mut self, strike: &SystemRule, cluster: &dyn Cluster) -> Value {
        let outcome = strike.end(false);
        let mut seen = json!({ "connections_hit": outcome.count });
        let missed = if self.is_behind_cut { None } else { strike.missed(outcome, cluster) };
        let mut reach = Reach { missed, ..Reach::default() };
        if let Ok(Some(connection)) = &outcome.confirmed {
            seen["confirmed_by_kernel"] = connection.clone();
        }
        match self.release.take() {
            Some(_) if outcome.is_triggered => {
                seen["released_after_ms"] = json!(outcome.in_force.as_millis() as u64);
            }
            Some((trigger, _)) if reach.missed.is_none() => {
                reach.left_out =
                    Some(format!("it was healed before {trigger}; give it a longer time with `for`"));
            }
            _ => {}
        }
        reach.write(&mut seen);
        seen
    }
}

impl Injection for HitConnections {
    async fn prepare(&mut self, site: &Site<'_>) -> Result<(), FaultError> {
        site.cluster.fabric().switch().inspect(|switch| switch.follow_connections());
        Ok(())
    }

    fn awaits_traffic(&self) -> bool {
        self.strike.as_ref().is_some_and(|strike| match strike.rule.failure {
            ConnectionFailure::End | ConnectionFailure::Silence => false,
            // The second is often the one that replaces the first.
            ConnectionFailure::EndAfter(_) => strike.hit_count() < 2,
            ConnectionFailure::Hold | ConnectionFailure::LoseResponse { .. } => strike.hit_count() == 0,
        })
    }

    async fn probe(&mut self, site: &Site<'_>) -> Probe {
        let Some(strike) = self.strike.clone().filter(|_| !self.is_reported) else {
            return Probe::failed("nothing is set");
        };
        self.witness = None;
        let is_cut = Route::best(&strike.rule.links, site.in_force).is_none_or(|route| route.is_cut);
        self.is_behind_cut =
            is_cut && strike.rule.failure == ConnectionFailure::End && strike.hit_count() > 0;
        if self.is_behind_cut {
            return Probe { proved: true, seen: json!({ "ended_behind_a_cut": strike.hit_count() }) };
        }
        let in_force = site.in_force.clone();
        let looked = blocking(move || {
            let rule = copy_of(&strike.rule, &strike.sockets);
            strike.over_best_link(&in_force, |route| {
                let witness = Witness::open(&strike.sockets, route, &rule)?;
                witness.is_listed(&strike.sockets)?;
                let added = Added::to(&strike.added.switch, &rule);
                witness.suffers(&strike.sockets, &rule).map(|()| (witness, added))
            })
        });
        match looked.await.flatten() {
            Ok(proof) => {
                Probe { proved: true, seen: json!({ "link": name(self.witness.insert(proof).0.route.link) }) }
            }
            Err(why) => Probe::failed(&why),
        }
    }

    async fn heal(&mut self, site: &Site<'_>) -> Result<Probe, FaultError> {
        let Some(strike) = self.strike.clone() else { return Ok(Probe { proved: true, seen: json!({}) }) };
        let mut seen = if self.is_reported { json!({}) } else { self.report(&strike, site.cluster) };
        self.is_reported = true;
        // This removes its rule.
        let witness = self.witness.take().map(|(witness, _)| witness);
        let in_force = site.in_force.clone();
        let looked = blocking(move || {
            if let Some(witness) = witness.filter(|it| !Route::over(it.route.link, &in_force).is_disturbed) {
                witness.is_let_go(strike.rule.failure)?;
            }
            strike.over_best_link(&in_force, |route| {
                Witness::open(&strike.sockets, route, &strike.rule)?.works()
            })
        });
        match looked.await.flatten() {
            Ok(()) => self.strike = None,
            Err(why) => seen["error"] = json!(why),
        }
        Ok(Probe { proved: self.strike.is_none(), seen })
    }

    fn successor(self) -> Self {
        HitConnections { sockets: self.sockets, ..HitConnections::default() }
    }
}
