//! Whether a node in a container image is ready, by what its first start has shown, or else by what the image says.

use std::collections::BTreeSet;
use std::time::Duration;

use ordeal_core::Container;
use ordeal_core::speed::factor;
use ordeal_os::secrets::mask;

use super::LocalCluster;
use super::signs::{declared, expected};
use crate::command::{collect, in_node};
use crate::sandbox::AS_ROOT;

/// How much of the output of a health check is quoted, in characters.
const QUOTE_CHARS_MAX: usize = 300;

/// How a health check has failed.
#[derive(Clone)]
pub(super) struct Unhealthy {
    pub(super) why: String,
    /// Whether its program could not be started.
    pub(super) is_broken: bool,
}

/// Why a container is not ready.
#[derive(thiserror::Error, Debug)]
pub(super) enum Unready {
    #[error("it is not running")]
    Down,
    #[error("it is a job, and has not finished")]
    Unfinished,
    #[error("it has only just started")]
    Young,
    #[error("its image exposes a port, but other nodes can reach none (`ready` replaces this test)")]
    Deaf,
    #[error("other nodes cannot reach its {}", in_words(.0))]
    Closed(Vec<u16>),
    #[error("{0}")]
    Unhealthy(String),
}

impl LocalCluster {
    /// `Ok` also if the node has no container. The caller limits the time.
    pub(super) async fn container_is_ready(&self, node: usize) -> Result<(), Unready> {
        let Some(started) = self.state(node).container.clone() else { return Ok(()) };
        let container = &started.container;
        if self.has_finished(node) && !self.stays_down(node) {
            return Ok(());
        }
        let init = self.init_pid(node).ok_or(Unready::Down)?;
        let signs = self.state(node).signs.clone();
        let service = container.details.service.as_ref();
        if container.once || (signs.is_none() && service.is_some_and(|service| service.job == Some(true))) {
            return Err(Unready::Unfinished);
        }
        let uptime = started.at.elapsed() / factor();
        if uptime < signs.as_ref().map_or(Duration::from_millis(container.uptime_ms), |it| it.uptime_min) {
            return Err(Unready::Young);
        }
        if container.listens || (service.is_some() && container.details.is_readiness_guessed) {
            self.check_ports(node, container, &self.open_ports(node, init).await, uptime)?;
        }
        match service.is_none() || signs.is_none_or(|signs| signs.is_healthy) {
            true => self.check_health(node, init, container).await.map_err(|it| Unready::Unhealthy(it.why)),
            false => Ok(()),
        }
    }

    /// The TCP ports at which others can reach the node.
    pub(super) async fn open_ports(&self, node: usize, init: i32) -> BTreeSet<u16> {
        self.nodes[node].ports.lock().await.of(init).await
    }

    fn check_ports(
        &self,
        node: usize,
        container: &Container,
        open: &BTreeSet<u16>,
        uptime: Duration,
    ) -> Result<(), Unready> {
        if container.details.service.is_none() && open.is_empty() {
            return Err(Unready::Deaf);
        }
        let expected = expected(container, open);
        let missing = match &mut self.state(node).signs {
            Some(signs) => {
                // The first start may have given them up too early.
                signs.ports.extend(expected.iter().filter(|port| open.contains(port)));
                signs.missing(container, open, uptime)
            }
            None if open.is_empty() => expected.to_vec(),
            None if expected.iter().any(|port| open.contains(port)) => Vec::new(),
            None => declared(container).to_vec(),
        };
        if missing.is_empty() { Ok(()) } else { Err(Unready::Closed(missing)) }
    }

    pub(super) async fn check_health(
        &self,
        node: usize,
        init: i32,
        container: &Container,
    ) -> Result<(), Unhealthy> {
        let Some((program, args)) = container.health.split_first() else { return Ok(()) };
        let mut command = in_node(&self.harness, init, &self.spec.nodes[node].data_dir, program);
        command.envs(container.details.is_health_of_root.then_some((AS_ROOT, "1")));
        let ended = collect(command, (program, args), Duration::MAX).await;
        let ended = ended.map_err(|e| Unhealthy { why: e.to_string(), is_broken: false })?;
        if ended.exit_code == 0 {
            return Ok(());
        }
        let last_line =
            [&ended.stderr, &ended.stdout].into_iter().find_map(|text| text.trim().lines().last());
        let why = format!(
            "its health check `{:.QUOTE_CHARS_MAX$}` ended with {}: {:.QUOTE_CHARS_MAX$}",
            mask(&container.health.join(" ")),
            ended.exit_code,
            mask(last_line.unwrap_or("it said nothing"))
        );
        // `|| exit 1` hides the shell's code.
        let is_missing =
            [": not found", ": command not found"].iter().any(|end| ended.stderr.trim().ends_with(end));
        Err(Unhealthy { why, is_broken: is_missing || matches!(ended.exit_code, 126 | 127) })
    }
}

/// `port 80`, or `ports 80, 443`.
pub(super) fn in_words(ports: &[u16]) -> String {
    let numbers: Vec<String> = ports.iter().map(u16::to_string).collect();
    format!("port{} {}", if ports.len() == 1 { "" } else { "s" }, numbers.join(", "))
}
