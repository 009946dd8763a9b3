//! Services of a Compose file that turn out to be jobs: they serve nothing, and exit with 0.
//!
//! Such a node is started again as one that runs `once` and has done so. It then stays idle.

use ordeal_core::{Container, Restart};
use ordeal_os::beneath;

use super::LocalCluster;
use super::node::Job;
use super::signs::is_named_job;

impl LocalCluster {
    /// Whether the node is a job that has succeeded.
    pub(crate) fn has_finished(&self, node: usize) -> bool {
        let is_repeated = self.state(node).job == Some(Job::Repeated);
        is_repeated || self.stays_idle(node)
    }

    /// The same, unless it is started again.
    pub(crate) fn stays_idle(&self, node: usize) -> bool {
        let done = self.state(node).container.as_ref().and_then(|started| started.container.done());
        done.is_some_and(|done| done.exists())
    }

    /// Whether the container in which the node is about to start runs once.
    pub(super) fn runs_once(&self, node: usize, container: &Container) -> bool {
        container.once
            || self.state(node).job == Some(Job::Once)
            || done(container).is_some_and(|it| it.exists())
    }

    /// Takes note that the node has exited with 0. Returns whether that is the end of a job.
    pub(super) fn end_job(&self, node: usize) -> bool {
        let mut state = self.state(node);
        let Some(started) = state.container.clone() else { return false };
        let container = &started.container;
        let Some(service) = &container.details.service else { return false };
        let may_be_job =
            container.details.is_readiness_guessed && service.job != Some(false) && service.ports.is_empty();
        // A job has a health check so that others can start before its end.
        let has_served = match &state.signs {
            Some(signs) => !signs.ports.is_empty() || (signs.is_healthy && !service.needs_health),
            None => service.needs_health && container.listens,
        };
        if !may_be_job || has_served || state.death_expected {
            return false;
        }
        let is_repeated = self.topology.role_of(node).is_some_and(|role| role.restart == Restart::Always);
        let is_starting = state.signs.is_none();
        if is_starting || (!is_repeated && is_named_job(container)) {
            state.job = Some(if is_repeated { Job::Repeated } else { Job::Once });
        }
        drop(state);
        if !is_repeated && (!is_starting || container.listens) {
            self.warn(&format!(
                "{} has exited with 0, and counts as a job that is done. Set `x-ordeal: {{once: true}}` to wait for \
                 that, or `{{once: false}}` if it must keep running",
                self.name(node)
            ));
        }
        is_repeated
            || done(container).is_some_and(|done| beneath::replace(self.dir.path(), &done, b"").is_ok())
    }
}

/// The file that says that its job has succeeded, if it is one.
fn done(container: &Container) -> Option<std::path::PathBuf> {
    let mut job = container.clone();
    job.once = true;
    job.done()
}
