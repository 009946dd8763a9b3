//! The steps of a trial: the recipe of its phase, its strike or recording, and its epilogue.

use ordeal_core::internal::TrialPart;
use ordeal_core::sorting::sort_by_key;
use ordeal_core::{Condition, Trigger};
use ordeal_nemesis::internal::{Change, Feature};

use super::phase::{Absence, Case, Injection, Meanwhile, Recipe, Subject, joiner, recorder};
use super::point::Point;
use crate::explore::kinds::FaultKind;
use crate::explore::layout::{BURST, Id, Layout, On};
use crate::explore::system::Space;

/// The writes that a node misses while it is away.
const LAG: u64 = 2 * BURST;
/// The outages in a row. What one loses depends on the moment.
const OUTAGES: usize = 4;
/// For how long a phase may go on after what has caused it: a local one, and one in which nodes must find each other.
const LOCAL_MS: u64 = 1_500;
const REJOIN_MS: u64 = 6_000;
/// The names of the trial's node, and of a primary that is lost.
const SUBJECT: &str = "a";
const PRIMARY: &str = "b";

/// The trials of one run.
#[derive(Clone, Debug, Default)]
pub(in crate::search::explore) struct Batch {
    pub(in crate::search::explore) cases: Vec<Case>,
    /// The actions of the epilogue: those that change files.
    pub(super) actions: Vec<String>,
}

impl Batch {
    /// The kinds of fault that its trials use.
    pub(in crate::search::explore) fn kinds(&self, space: &Space) -> Vec<FaultKind> {
        let mut used = Vec::from_iter(Absence::Stopped.kind(space));
        for case @ Case { phase, fault } in &self.cases {
            used.extend(case.last_restart(space));
            used.extend(
                fault.as_ref().map_or(recorder(space), |(point, how)| how.kind(&point.event(), space)),
            );
            used.extend(match &phase.recipe {
                Recipe::Return(absence, _) => absence.kind(space),
                Recipe::Relay => Absence::Isolated.kind(space),
                Recipe::Join => joiner(space),
                Recipe::StaleQuorum(name) => space.kind(|kind| kind.name == *name),
                _ => None,
            });
            let actions = phase.action().into_iter().chain(self.actions.iter().map(String::as_str));
            used.extend(actions.filter_map(|name| action(space, name)));
        }
        space.kinds.iter().filter(|kind| used.contains(kind)).cloned().collect()
    }

    /// Gives each trial a scenario.
    pub(in crate::search::explore) fn lay_out(&self, layout: &mut Layout<'_>, space: &Space) -> Option<()> {
        let roles = space.all_roles();
        for case in &self.cases {
            let role = roles.iter().find(|role| case.phase.subject == Subject::Member(role.name.clone()));
            let nodes = role.map(|role| role.nodes.clone()).unwrap_or_default();
            // Damage must stay on one node.
            let is_fixed = nodes.len() < 2 || case.phase.needs_own_cluster() || case.damages_a_file();
            let node = if is_fixed { nodes.last().copied() } else { Some(*layout.rng.pick(&nodes)) };
            layout.next_scenario();
            let mut trial = Trial { layout, space, case, nodes, node, is_fixed, is_named: false };
            trial.phase()?;
            if case.fault.is_some() {
                trial.epilogue(&self.actions)?;
            } else if case.phase.is_rejoin() {
                // Most strikes end the node's connections. Only here do its clients see how it has caught up.
                trial.epilogue(&[])?;
            }
        }
        Some(())
    }
}

fn action<'a>(space: &'a Space, name: &str) -> Option<&'a FaultKind> {
    space.kind(|kind| kind.action.as_deref() == Some(name))
}

struct Trial<'a, 'b> {
    layout: &'a mut Layout<'b>,
    space: &'a Space,
    case: &'a Case,
    /// The role of its node, and that node in the plan; neither for the primary.
    nodes: Vec<usize>,
    node: Option<usize>,
    /// Whether it stays that node even if that is a primary.
    is_fixed: bool,
    /// Whether a step has found the node.
    is_named: bool,
}

impl Trial<'_, '_> {
    fn phase(&mut self) -> Option<()> {
        let space = self.space;
        if self.case.damages_a_file() {
            return self.damage();
        }
        match &self.case.phase.recipe {
            Recipe::Load => {
                let strike = self.arm()?;
                // A strike may need more writes to reach what the recording saw.
                let writes = if self.case.fault.is_some() { 2 * BURST } else { BURST };
                self.set_wait(strike, Some((Condition::Writes, writes)), LOCAL_MS);
                self.layout.end(strike);
            }
            Recipe::Action(name) => {
                let strike = self.arm()?;
                let acting = self.on_subject(action(space, name)?)?;
                self.layout.end(acting);
                self.set_wait(strike, None, LOCAL_MS);
                self.layout.end(strike);
            }
            Recipe::Return(absence, meanwhile) => self.returning(*absence, meanwhile)?,
            Recipe::Failover => {
                let strike = self.arm()?;
                let primary = self.lose_primary()?;
                self.set_wait(strike, Some((Condition::Writes, 1)), LOCAL_MS);
                self.layout.end(strike);
                self.layout.end(primary);
            }
            Recipe::Relay => self.relay()?,
            Recipe::Outage => self.outage()?,
            Recipe::StaleQuorum(name) => self.stale_quorum(space.kind(|kind| kind.name == *name)?)?,
            Recipe::Join => {
                let strike = self.arm()?;
                let join = self.layout.example(joiner(space)?)?;
                self.layout.add_drawn(join);
                self.set_wait(strike, Some((Condition::Ready, 0)), LOCAL_MS);
                self.layout.end(strike);
            }
        }
        Some(())
    }

    fn returning(&mut self, absence: Absence, meanwhile: &Meanwhile) -> Option<()> {
        let away = self.on_subject(absence.kind(self.space)?)?;
        if *meanwhile != Meanwhile::Nothing {
            let condition = if self.node.is_none() { Condition::NewPrimary } else { Condition::Writes };
            self.layout.wait_for(condition, LAG);
        }
        let of_others = match meanwhile {
            Meanwhile::Restart => Absence::Stopped.kind(self.space),
            Meanwhile::Action(name) => action(self.space, name),
            Meanwhile::Nothing | Meanwhile::Writes => None,
        };
        if let Some(kind) = of_others {
            let others = self.on_others(kind, usize::MAX, &[SUBJECT])?;
            self.layout.end(others);
            self.layout.wait_for(Condition::Writes, 1);
        }
        self.come_back(away, absence)
    }

    /// Ends the node's absence, under the strike.
    fn come_back(&mut self, away: Id, absence: Absence) -> Option<()> {
        // A fault on calls needs a node that runs. It is armed sooner than a program gets to its files.
        let is_at_line = matches!(self.case.fault, Some((Point::LogLine(_), _)));
        let strike = if absence == Absence::Isolated || is_at_line {
            let strike = self.arm()?;
            self.layout.end(away);
            strike
        } else {
            self.layout.end(away);
            self.arm()?
        };
        self.set_wait(strike, Some((Condition::Ready, 0)), REJOIN_MS);
        self.layout.end(strike);
        Some(())
    }

    /// What the node has accepted before the strike must survive, since only it and the former primary are left.
    fn relay(&mut self) -> Option<()> {
        let away = self.on_subject(Absence::Isolated.kind(self.space)?)?;
        self.layout.wait_for(Condition::Writes, LAG);
        let primary = self.lose_primary()?;
        let strike = self.arm()?;
        self.layout.end(away);
        self.set_wait(strike, Some((Condition::Writes, 1)), LOCAL_MS);
        let mut third = None;
        if self.case.fault.is_some() {
            let id = self.on_others(Absence::Stopped.kind(self.space)?, 1, &[SUBJECT, PRIMARY])?;
            self.layout.mark(id, |_, mark| mark.part = Some(TrialPart::Epilogue));
            third = Some(id);
        }
        self.layout.end(strike);
        self.layout.end(primary);
        if let Some(third) = third {
            self.layout.wait_for(Condition::Writes, 1);
            self.layout.end(third);
        }
        Some(())
    }

    fn outage(&mut self) -> Option<()> {
        for _ in 1..OUTAGES {
            let outage = self.kill_all_at_a_write()?;
            self.layout.end(outage);
            self.layout.wait_for(Condition::Ready, 1);
        }
        let outage = self.kill_all_at_a_write()?;
        self.come_back(outage, Absence::Stopped)
    }

    fn kill_all_at_a_write(&mut self) -> Option<Id> {
        let all = On::These((0..self.space.nodes).collect());
        let id = self.layout.begin(Absence::Stopped.kind(self.space)?, all)?;
        self.layout.at_a_write(id);
        Some(id)
    }

    /// Only the node and a third one have the last writes. The system may wait for that one, but must not forget them
    /// (Alagappan et al., Protocol-Aware Recovery for Consensus-Based Storage, FAST 2018).
    fn stale_quorum(&mut self, damage: &FaultKind) -> Option<()> {
        let stop = Absence::Stopped.kind(self.space)?;
        let [lagging, third, node] = self.nodes[..] else { return None };
        let lag = self.layout.begin(stop, On::These(vec![lagging]))?;
        self.layout.wait_for(Condition::Writes, LAG);
        let third = self.layout.begin(stop, On::These(vec![third]))?;
        let damage = self.layout.begin(damage, On::These(vec![node]))?;
        self.layout.end(damage);
        let strike = self.arm()?;
        self.layout.end(lag);
        self.set_wait(strike, Some((Condition::Writes, 1)), LOCAL_MS);
        self.layout.end(strike);
        self.layout.end(third);
        Some(())
    }

    /// Lets the node write the file, and damages that.
    fn damage(&mut self) -> Option<()> {
        if let Some(name) = self.case.phase.action() {
            let acting = self.on_subject(action(self.space, name)?)?;
            self.layout.end(acting);
        }
        let strike = self.arm()?;
        self.set_wait(strike, None, LOCAL_MS);
        self.layout.end(strike);
        Some(())
    }

    /// Damage may only show when the node has worked with it, and has started again.
    fn epilogue(&mut self, actions: &[String]) -> Option<()> {
        let mut kinds = Vec::from_iter(actions.iter().filter_map(|name| action(self.space, name)));
        sort_by_key(&mut kinds, |kind| kind.action.as_deref() == self.case.phase.action());
        self.layout.wait_for(Condition::Ready, BURST);
        for kind in kinds.into_iter().chain(self.case.last_restart(self.space)) {
            // Only later writes show whether the files that the actions have left survive a power loss.
            if kind.is(Feature::NeedsData) {
                self.layout.wait_for(Condition::Ready, BURST);
            }
            let id = self.on_subject(kind)?;
            self.layout.mark(id, |_, mark| mark.part = Some(TrialPart::Epilogue));
            self.layout.end(id);
        }
        Some(())
    }

    /// Begins the strike, or the recording.
    fn arm(&mut self) -> Option<Id> {
        let Some((point, strike)) = &self.case.fault else {
            let id = self.on_subject(recorder(self.space)?)?;
            self.layout.mark(id, |_, mark| mark.part = Some(TrialPart::Recording));
            return Some(id);
        };
        let kind = strike.kind(&point.event(), self.space)?;
        let id = match point {
            Point::Call(point) => {
                let id = self.on_subject(kind)?;
                self.layout.change(id, Change::Point(point));
                self.layout.change(id, Change::LosePower(*strike == Injection::PowerLoss));
                id
            }
            Point::LogLine(text) => {
                let id = self.layout.begin(kind, On::ThatNode)?;
                self.layout.step(id).trigger = Some(Trigger::Logged { text: text.clone(), node: None });
                id
            }
        };
        self.layout.mark(id, |_, mark| mark.part = Some(TrialPart::Strike));
        Some(id)
    }

    /// Says when the phase is over: so long after a condition with its writes.
    fn set_wait(&mut self, strike: Id, until: Option<(Condition, u64)>, linger_ms: u64) {
        self.layout.mark(strike, |marks, mark| {
            marks.until = until.map(|(condition, _)| condition);
            mark.writes = until.map(|(_, writes)| writes).filter(|writes| *writes > 0);
            mark.linger_ms = Some(linger_ms);
        });
    }

    fn on_subject(&mut self, kind: &FaultKind) -> Option<Id> {
        let id = self.layout.begin(kind, self.node.map_or(On::Primary, |node| On::These(vec![node])))?;
        let is_first = !std::mem::replace(&mut self.is_named, true);
        let avoids_primary = is_first && !self.is_fixed && self.space.has_primary;
        let among = self.among().filter(|_| avoids_primary);
        self.layout.mark(id, |marks, mark| {
            mark.name = Some(SUBJECT.to_owned());
            marks.follower = avoids_primary.then_some(true);
            marks.among = among;
        });
        Some(id)
    }

    /// Begins a fault on at most so many other nodes of the role.
    fn on_others(&mut self, kind: &FaultKind, most: usize, besides: &[&str]) -> Option<Id> {
        let others = self.nodes.iter().copied().filter(|node| Some(*node) != self.node).take(most);
        let id = self.layout.begin(kind, On::These(others.collect()))?;
        self.keep_apart(id, besides);
        Some(id)
    }

    fn lose_primary(&mut self) -> Option<Id> {
        let id = self.layout.begin(Absence::Stopped.kind(self.space)?, On::Primary)?;
        // Otherwise its kernel would still deliver what it has sent.
        self.layout.change(id, Change::Silent);
        self.layout.mark(id, |_, mark| mark.name = Some(PRIMARY.to_owned()));
        self.keep_apart(id, &[SUBJECT]);
        Some(id)
    }

    fn keep_apart(&mut self, id: Id, besides: &[&str]) {
        let among = self.among();
        self.layout.mark(id, |marks, mark| {
            mark.besides = besides.iter().map(|name| (*name).to_owned()).collect();
            marks.among = among;
        });
    }

    /// The nodes of the role, unless these are all.
    fn among(&self) -> Option<Vec<usize>> {
        (!self.space.roles.is_empty() && !self.nodes.is_empty()).then(|| self.nodes.clone())
    }
}
