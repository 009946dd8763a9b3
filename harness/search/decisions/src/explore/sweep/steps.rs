//! Writes trials down as the steps of a plan: the recipe of the phase, the injection or recording, and an epilogue.
//!
//! The step that injects or records is called the main step. A function here returns `None` if it needs a kind of fault
//! of which no step was drawn.

mod failovers;
mod overlap;

use ordeal_core::sorting::sort_by_key;
use ordeal_core::{Condition, TrialPart, Trigger};
use ordeal_nemesis::disk::WantedClass;
use ordeal_nemesis::{Change, Feature};

use super::phase::{Absence, Meanwhile, Recipe, joining_kind};
use super::point::Point;
use super::trial::{Injection, PARTS_OF_RUN, Trial};
use crate::explore::kinds::FaultKind;
use crate::explore::layout::{BURST, Layout, On, StepId};
use crate::explore::system::Space;

/// The writes that a node misses while it is away.
const LAG: u64 = 2 * BURST;
/// The outages in a row. What one loses depends on the moment.
const OUTAGES: usize = 4;
/// For how long a phase within one node may go on after what has caused it.
const LOCAL_MS: u64 = 1_500;
/// The same for a phase in which nodes must find each other.
const REJOIN_MS: u64 = 6_000;
/// For how long a node may still work on the last writes of a burst.
const REST_MS: u64 = 200;
/// The name by which steps refer to the node of the trial.
const SUBJECT: &str = "a";
/// The name by which they refer to a primary that is lost.
const PRIMARY: &str = "b";

/// How the next step finds the node of the trial.
#[derive(Clone, Copy)]
enum SubjectNode {
    Primary,
    /// It is this node, even if that is a primary.
    Exactly(usize),
    /// It is this node. If that is a primary, the run chooses another node of the role.
    Follower(usize),
}

/// What ends a phase.
#[derive(Clone, Copy)]
enum EndOfPhase {
    Now,
    /// All nodes are ready.
    Ready,
    /// So many writes were acknowledged.
    Writes(u64),
}

/// Writes the steps of one trial.
pub(super) struct Scenario<'a, 'b> {
    layout: &'a mut Layout<'b>,
    space: &'a Space,
    trial: &'a Trial,
    /// What it waits for, if it strikes a class of calls.
    wanted: Option<&'a WantedClass>,
    subject: SubjectNode,
    /// The nodes with the role of the subject. There are none if that is the primary.
    role_nodes: Vec<usize>,
    /// Whether earlier trials have hit its node, and have left their epilogue to this one or a later one.
    continues_series: bool,
}

impl<'a, 'b> Scenario<'a, 'b> {
    pub(super) fn begin(
        layout: &'a mut Layout<'b>,
        space: &'a Space,
        trial: &'a Trial,
        wanted: Option<&'a WantedClass>,
        continues_series: bool,
    ) -> Self {
        let role_nodes = trial.phase.role(space).map(|role| role.nodes).unwrap_or_default();
        // Damage must stay on one node.
        let needs_same_node = trial.phase.needs_own_cluster() || trial.damages_a_file();
        let subject = match role_nodes[..] {
            [] => SubjectNode::Primary,
            [only] => SubjectNode::Exactly(only),
            [.., last] if needs_same_node => SubjectNode::Exactly(last),
            // All trials of a run take the same node, so that one epilogue does for them.
            _ if space.has_primary => SubjectNode::Follower(role_nodes[layout.turn % role_nodes.len()]),
            _ => SubjectNode::Exactly(role_nodes[layout.turn % role_nodes.len()]),
        };
        layout.next_scenario();
        Scenario { layout, space, trial, wanted, subject, role_nodes, continues_series }
    }

    pub(super) fn phase(&mut self) -> Option<()> {
        let trial = self.trial;
        match trial.injection() {
            Some(Injection::Damage(_)) => return self.damage(),
            Some(Injection::Hold(other)) => return self.overlap(other),
            _ => {}
        }
        match &trial.phase.recipe {
            Recipe::Load => self.load(),
            Recipe::Action(name) => self.action(name),
            Recipe::BusyAction(name) => self.busy_action(name),
            Recipe::Return(absence, meanwhile) => {
                let away = self.go_away(*absence, meanwhile)?;
                self.come_back(away, *absence)
            }
            Recipe::OneWay { cut, is_delayed } => self.one_way_failover(*cut, *is_delayed),
            Recipe::Failover => self.failover(),
            Recipe::Relay => self.relay(),
            Recipe::Join => self.join(),
            Recipe::Outage => self.outage(),
            Recipe::StaleQuorum(name) => self.stale_quorum(self.space.kind_named(name)?),
        }
    }

    fn load(&mut self) -> Option<()> {
        let main = self.begin_main_step()?;
        self.set_end_of_phase(main, EndOfPhase::Writes(2 * BURST), LOCAL_MS);
        self.layout.end(main);
        Some(())
    }

    fn action(&mut self, name: &str) -> Option<()> {
        let main = self.begin_main_step()?;
        self.layout.mark(main, |_, mark| mark.rest_ms = Some(REST_MS));
        let action = self.on_subject(self.space.action(name)?)?;
        self.layout.end(action);
        self.set_end_of_phase(main, EndOfPhase::Now, LOCAL_MS);
        self.layout.end(main);
        Some(())
    }

    fn busy_action(&mut self, name: &str) -> Option<()> {
        let main = self.begin_main_step()?;
        let action = self.begin_busy_action(name)?;
        self.layout.end(action);
        // The system may go on with its work after it has answered.
        self.set_end_of_phase(main, EndOfPhase::Writes(BURST), LOCAL_MS);
        self.layout.end(main);
        Some(())
    }

    /// Begins an action under load. The next step does not wait for its answer.
    fn begin_busy_action(&mut self, name: &str) -> Option<StepId> {
        let action = self.on_subject(self.space.action(name)?)?;
        self.keep_load_running(action);
        Some(action)
    }

    fn keep_load_running(&mut self, during: StepId) {
        self.layout.mark(during, |_, mark| mark.armed = false);
    }

    fn join(&mut self) -> Option<()> {
        let main = self.begin_main_step()?;
        let join = self.layout.drawn_step(joining_kind(self.space)?)?;
        self.layout.add_drawn(join);
        self.set_end_of_phase(main, EndOfPhase::Ready, LOCAL_MS);
        self.layout.end(main);
        Some(())
    }

    /// Begins the node's absence, and lets the others do what they do meanwhile.
    fn go_away(&mut self, absence: Absence, meanwhile: &Meanwhile) -> Option<StepId> {
        let away = self.on_subject(absence.kind(self.space)?)?;
        if *meanwhile != Meanwhile::Nothing {
            let condition = match self.subject {
                SubjectNode::Primary => Condition::NewPrimary,
                SubjectNode::Exactly(_) | SubjectNode::Follower(_) => Condition::Writes,
            };
            self.layout.wait_for(condition, LAG);
        }
        let of_others = match meanwhile {
            Meanwhile::Restart => Absence::Stopped.kind(self.space),
            Meanwhile::Action(name) => self.space.action(name),
            Meanwhile::Failover => return self.second_failover().map(|()| away),
            Meanwhile::Nothing | Meanwhile::Writes => None,
        };
        if let Some(kind) = of_others {
            let others = self.on_others(kind, usize::MAX, &[SUBJECT])?;
            // Otherwise their kernels would still deliver what they have sent to the node.
            self.layout.change(others, Change::Silent);
            self.layout.end(others);
            self.layout.wait_for(Condition::Writes, 1);
        }
        Some(away)
    }

    /// Ends the node's absence, while the main step lasts.
    fn come_back(&mut self, away: StepId, absence: Absence) -> Option<()> {
        // A fault on calls needs a node that runs. It is armed sooner than a program gets to its files.
        let is_at_log_line = matches!(self.trial.fault, Some((Point::LogLine(_), _)));
        let main = if absence == Absence::Isolated || is_at_log_line {
            let main = self.begin_main_step()?;
            self.layout.end(away);
            main
        } else {
            self.layout.end(away);
            self.begin_main_step()?
        };
        self.set_end_of_phase(main, EndOfPhase::Ready, REJOIN_MS);
        self.layout.end(main);
        Some(())
    }

    fn outage(&mut self) -> Option<()> {
        // An injection tests the start after an outage, so one is enough.
        let outages = if self.trial.fault.is_some() { 1 } else { OUTAGES };
        for _ in 1..outages {
            let outage = self.kill_all_at_a_write()?;
            self.layout.end(outage);
            self.layout.wait_for(Condition::Ready, 1);
        }
        let outage = self.kill_all_at_a_write()?;
        self.come_back(outage, Absence::Stopped)
    }

    fn kill_all_at_a_write(&mut self) -> Option<StepId> {
        let all = On::These((0..self.space.nodes).collect());
        let id = self.layout.begin(Absence::Stopped.kind(self.space)?, all)?;
        self.layout.at_a_write(id);
        Some(id)
    }

    /// Only the node and a third one have the last writes. The system may wait for that one, but must not forget them
    /// (Alagappan et al., Protocol-Aware Recovery for Consensus-Based Storage, FAST 2018).
    fn stale_quorum(&mut self, damage: &FaultKind) -> Option<()> {
        let stop = Absence::Stopped.kind(self.space)?;
        let [lagging, third, node] = self.role_nodes[..] else { return None };
        let lag = self.layout.begin(stop, On::These(vec![lagging]))?;
        self.layout.wait_for(Condition::Writes, LAG);
        let third = self.layout.begin(stop, On::These(vec![third]))?;
        let damage = self.layout.begin(damage, On::These(vec![node]))?;
        self.layout.end(damage);
        let main = self.begin_main_step()?;
        self.layout.end(lag);
        self.set_end_of_phase(main, EndOfPhase::Writes(1), LOCAL_MS);
        self.layout.end(main);
        self.layout.end(third);
        Some(())
    }

    /// Lets the node write the file, and damages that.
    fn damage(&mut self) -> Option<()> {
        if let Some(name) = self.trial.phase.recipe.action() {
            let action = self.on_subject(self.space.action(name)?)?;
            self.layout.end(action);
        }
        let main = self.begin_main_step()?;
        self.set_end_of_phase(main, EndOfPhase::Now, LOCAL_MS);
        self.layout.end(main);
        Some(())
    }

    /// Damage may only show when the node has worked with it, and has started again.
    pub(super) fn epilogue(&mut self, actions: &[String]) -> Option<()> {
        let mut kinds: Vec<&FaultKind> = actions.iter().filter_map(|name| self.space.action(name)).collect();
        // The action of the phase comes last, because running it again could replace the files that it has left.
        sort_by_key(&mut kinds, |kind| kind.action.as_deref() == self.trial.phase.recipe.action());
        self.layout.wait_for(Condition::Ready, BURST);
        for kind in kinds.into_iter().chain(self.trial.last_restart(self.space)) {
            // Only later writes show whether the files that the actions have left survive a power loss.
            if kind.is(Feature::NeedsData) {
                self.layout.wait_for(Condition::Ready, BURST);
            }
            let id = self.on_subject(kind)?;
            // The earlier trials of a series need it even if this one misses its point.
            if !self.continues_series {
                self.set_part(id, TrialPart::Epilogue);
            }
            self.layout.end(id);
        }
        Some(())
    }

    /// Begins the step that injects the fault at its point, or that records the phase.
    fn begin_main_step(&mut self) -> Option<StepId> {
        let kind = self.trial.main_kind(self.space)?;
        let (id, part) = match &self.trial.fault {
            None => (self.on_subject(kind)?, TrialPart::Recording),
            Some((Point::LogLine(text), _)) => {
                let id = self.layout.begin(kind, On::ThatNode)?;
                self.layout.step(id).trigger = Some(Trigger::Logged { text: text.clone(), node: None });
                (id, TrialPart::Injection)
            }
            Some((point, injection)) => {
                let id = self.on_subject(kind)?;
                if let Point::Call(point) = point {
                    self.layout.change(id, Change::Point(point));
                }
                if let Some(wanted) = self.wanted {
                    self.layout.change(id, Change::Class(wanted));
                }
                if self.trial.is_repeated() {
                    // A member joins only once.
                    let repeat_ms = if self.trial.phase.recipe == Recipe::Join {
                        0
                    } else {
                        self.layout.pace.latest_ms / PARTS_OF_RUN * self.trial.parts_of_run()
                    };
                    self.layout.mark(id, |_, mark| mark.repeat_ms = Some(repeat_ms));
                }
                self.layout.change(id, Change::LosePower(*injection == Injection::PowerLoss));
                (id, TrialPart::Injection)
            }
        };
        self.set_part(id, part);
        Some(id)
    }

    fn set_part(&mut self, id: StepId, part: TrialPart) {
        self.layout.mark(id, |_, mark| mark.part = Some(part));
    }

    /// Lets the main step last until the end of the phase, and for `linger_ms` after that.
    fn set_end_of_phase(&mut self, main: StepId, end: EndOfPhase, linger_ms: u64) {
        let (until, writes) = match end {
            EndOfPhase::Now => (None, None),
            EndOfPhase::Ready => (Some(Condition::Ready), None),
            EndOfPhase::Writes(writes) => (Some(Condition::Writes), Some(writes)),
        };
        self.layout.mark(main, |marks, mark| {
            marks.until = until;
            mark.writes = writes;
            mark.linger_ms = Some(linger_ms);
        });
    }

    /// Begins a fault on the node of the trial.
    fn on_subject(&mut self, kind: &FaultKind) -> Option<StepId> {
        let on = self.subject_in_plan().map_or(On::Primary, |node| On::These(vec![node]));
        let id = self.layout.begin(kind, on)?;
        self.layout.mark(id, |_, mark| mark.name = Some(SUBJECT.to_owned()));
        if let SubjectNode::Follower(node) = self.subject {
            let among = self.among();
            self.layout.mark(id, |marks, _| {
                marks.follower = Some(true);
                marks.among = among;
            });
            // Later steps follow this one by the name, wherever the run has moved it.
            self.subject = SubjectNode::Exactly(node);
        }
        Some(id)
    }

    fn subject_in_plan(&self) -> Option<usize> {
        match self.subject {
            SubjectNode::Primary => None,
            SubjectNode::Exactly(node) | SubjectNode::Follower(node) => Some(node),
        }
    }

    /// Begins a fault on at most `nodes_max` other nodes of the role. It avoids the nodes with the names `besides`.
    fn on_others(&mut self, kind: &FaultKind, nodes_max: usize, besides: &[&str]) -> Option<StepId> {
        let subject = self.subject_in_plan();
        let others = self.role_nodes.iter().copied().filter(|node| Some(*node) != subject).take(nodes_max);
        let id = self.layout.begin(kind, On::These(others.collect()))?;
        self.keep_apart(id, besides);
        Some(id)
    }

    /// Keeps a step away from the nodes with these names.
    fn keep_apart(&mut self, id: StepId, besides: &[&str]) {
        let among = self.among();
        self.layout.mark(id, |marks, mark| {
            mark.besides = besides.iter().map(|name| (*name).to_owned()).collect();
            marks.among = among;
        });
    }

    /// The nodes among which the run may choose, or `None` for all.
    fn among(&self) -> Option<Vec<usize>> {
        if self.space.roles.is_empty() || self.role_nodes.is_empty() {
            None
        } else {
            Some(self.role_nodes.clone())
        }
    }
}
