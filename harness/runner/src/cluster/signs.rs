//! Decides when a container has started, if nobody has said how to tell. No I/O.
//!
//! Its ports and its health check are only signs: under Docker, a service may publish a port at which it never listens.
//! The first start waits for them while the node works, and for a while after that. Later starts wait for exactly the
//! signs that the first has shown.

use std::collections::BTreeSet;
use std::time::Duration;

use ordeal_core::Container;

/// How long a node must be idle before a sign is given up that it should show, and one that many nodes lack.
const PATIENCE_LONG: Duration = Duration::from_secs(12);
const PATIENCE_SHORT: Duration = Duration::from_secs(2);
/// Large programs pause for longer, so their processor time is added, up to this.
const EXTRA_MAX: Duration = Duration::from_secs(10);
/// How long a node without any sign is waited for.
const SIGNLESS_MIN: Duration = Duration::from_secs(1);
pub(super) const SIGNLESS_MAX: Duration = Duration::from_secs(20);
/// Ports from here on are chosen by the kernel, anew at each start.
const EPHEMERAL_PORT_MIN: u16 = 32_768;

/// What a health check has said so far.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Health {
    #[default]
    Unknown,
    Passed,
    Failed,
    /// The image lacks its program.
    Broken,
}

/// The sign without which a start was assumed to be over.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Missing {
    #[error("it had opened none of its ports")]
    Port,
    #[error("its health check had not passed")]
    Health,
    #[error("it has the name of a job, and had not finished")]
    Exit,
    #[error("it was still busy")]
    Rest,
}

/// A node during its first start.
#[derive(Clone, Debug, Default)]
pub(super) struct Seen {
    /// The TCP ports at which other nodes can reach it.
    pub(super) open: BTreeSet<u16>,
    pub(super) health: Health,
    pub(super) uptime: Duration,
    /// Its processor time.
    pub(super) used: Duration,
    /// The longest `sleep` in its start.
    pub(super) delay: Duration,
    pub(super) is_idle: bool,
    /// Whether it is a job with a TCP connection, over which another node may be working for it.
    pub(super) is_connected_job: bool,
    /// How long it has been idle since its ports last changed.
    pub(super) idle: Duration,
    /// The part of that in which no other node was starting, for which it may have waited.
    pub(super) idle_alone: Duration,
    /// Whether the time for the start is about to end.
    pub(super) is_due: bool,
}

/// What a node has shown at its first start.
#[derive(Clone, Debug, Default)]
pub(super) struct Signs {
    pub(super) ports: BTreeSet<u16>,
    pub(super) is_healthy: bool,
    /// How long it must have run, for want of other signs.
    pub(super) uptime_min: Duration,
    /// After this uptime, some of its ports may stay closed: perhaps only a leader opens them.
    pub(super) uptime_max: Duration,
    pub(super) assumed: Option<Missing>,
    /// Whether it has neither ports nor a health check, and has come to rest.
    pub(super) has_only_rested: bool,
}

/// Whether its name suggests a job.
pub(super) fn is_named_job(container: &Container) -> bool {
    container.details.service.as_ref().is_some_and(|service| service.job == Some(true))
}

/// The ports that the Compose file names.
pub(super) fn declared(container: &Container) -> &[u16] {
    let service = container.details.service.as_ref().filter(|_| container.details.is_readiness_guessed);
    service.map_or(&[], |service| &service.ports)
}

/// The ports that a node should open, of which these are open.
pub(super) fn expected<'a>(container: &'a Container, open: &BTreeSet<u16>) -> &'a [u16] {
    let exposed = &container.details.exposed;
    match declared(container) {
        [] if !container.details.is_readiness_guessed => &[],
        [] if container.listens || exposed.iter().any(|port| open.contains(port)) => exposed,
        declared => declared,
    }
}

impl Seen {
    /// Whether the start is over.
    pub(super) fn has_started(&self, container: &Container) -> bool {
        let service = container.details.service.as_ref();
        let is_unhealthy = !container.health.is_empty() && self.health != Health::Passed;
        let expected = expected(container, &self.open);
        let closed = expected.iter().filter(|port| !self.open.contains(port)).count();
        let is_deaf = closed > 0 && closed == expected.len();
        if service.map_or(self.open.is_empty(), |it| {
            (it.needs_port && is_deaf) || (it.needs_health && is_unhealthy)
        }) {
            return false;
        }
        if self.uptime < self.health_is_trusted_at(container) && !self.is_due {
            return false;
        }
        let for_health = is_unhealthy.then_some(match self.health {
            Health::Broken => PATIENCE_SHORT,
            Health::Failed if container.details.is_health_inherited => PATIENCE_SHORT,
            _ => PATIENCE_LONG,
        });
        let for_ports = match self.health {
            Health::Passed => is_deaf.then_some(PATIENCE_SHORT),
            _ if is_deaf && self.open.is_empty() => Some(PATIENCE_LONG),
            _ => (closed > 0).then_some(PATIENCE_SHORT),
        };
        let is_job = is_named_job(container) && self.open.is_empty();
        match for_health.max(for_ports).max(is_job.then_some(PATIENCE_LONG)) {
            Some(_) if self.is_due => self.is_idle || !(is_unhealthy || is_deaf || is_job),
            Some(_) if is_job && self.is_connected_job => false,
            Some(patience) => {
                let idle = if self.open.is_empty() || is_unhealthy { self.idle_alone } else { self.idle };
                self.is_idle && idle >= patience + self.delay + self.used.min(EXTRA_MAX)
            }
            None if self.health == Health::Passed || !expected.is_empty() => true,
            None if !container.details.is_readiness_guessed => true,
            None => {
                let is_at_rest = self.is_idle && self.idle > self.delay;
                let is_late = self.is_due || self.uptime >= SIGNLESS_MAX + self.delay;
                self.uptime >= SIGNLESS_MIN && (is_at_rest || is_late || !self.open.is_empty())
            }
        }
    }

    /// The temporary server of a database passes its health check, but has no port. Under Docker, it is gone by the
    /// first check.
    fn health_is_trusted_at(&self, container: &Container) -> Duration {
        let details = &container.details;
        let first_check = Duration::from_millis(details.first_check_ms);
        match &details.service {
            _ if self.health != Health::Passed || !self.open.is_empty() || !details.is_readiness_guessed => {
                Duration::ZERO
            }
            Some(service) if service.needs_health => first_check,
            _ if details.exposed.is_empty() && declared(container).is_empty() => Duration::ZERO,
            _ => first_check.min(PATIENCE_LONG),
        }
    }

    /// Why a service that counts as started may still be starting.
    fn assumed(&self, container: &Container) -> Option<Missing> {
        let details = &container.details;
        details.service.as_ref().filter(|_| details.is_readiness_guessed)?;
        let expected = expected(container, &self.open);
        let is_deaf = !expected.is_empty() && !expected.iter().any(|port| self.open.contains(port));
        let has_own_check = !container.health.is_empty() && !details.is_health_inherited;
        match self.health {
            Health::Passed => (container.listens && self.open.is_empty()).then_some(Missing::Port),
            _ if is_deaf && (self.open.is_empty() || !declared(container).is_empty()) => Some(Missing::Port),
            _ if !self.open.is_empty() => None,
            Health::Failed | Health::Unknown if has_own_check => Some(Missing::Health),
            _ if is_named_job(container) => Some(Missing::Exit),
            _ => (!self.is_idle).then_some(Missing::Rest),
        }
    }

    /// What later starts wait for.
    pub(super) fn signs(&self, container: &Container) -> Signs {
        let is_guessed = container.details.is_readiness_guessed;
        let is_fixed =
            |port: &u16| *port < EPHEMERAL_PORT_MIN || expected(container, &self.open).contains(port);
        let ports: BTreeSet<u16> =
            self.open.iter().copied().filter(|port| is_guessed && is_fixed(port)).collect();
        let is_healthy = self.health == Health::Passed;
        let uptime_min = match is_guessed && ports.is_empty() && !is_healthy {
            true => self.used.clamp(SIGNLESS_MIN, EXTRA_MAX),
            false => Duration::ZERO,
        };
        let assumed = self.assumed(container);
        let has_only_rested =
            is_guessed && ports.is_empty() && container.health.is_empty() && assumed.is_none();
        let uptime_max = self.uptime * 2 + PATIENCE_SHORT;
        Signs { ports, is_healthy, uptime_min, uptime_max, assumed, has_only_rested }
    }
}

impl Signs {
    /// The ports for which a node that was started again is still waited for.
    pub(super) fn missing(&self, container: &Container, open: &BTreeSet<u16>, uptime: Duration) -> Vec<u16> {
        let expected = expected(container, &self.ports);
        let has_one = |ports: &BTreeSet<u16>| expected.iter().any(|port| ports.contains(port));
        let is_awaited = uptime < self.uptime_max || (has_one(&self.ports) && !has_one(open));
        self.ports.difference(open).copied().filter(|_| is_awaited).collect()
    }
}

#[cfg(test)]
mod tests {
    use ordeal_core::ComposeService;

    use super::*;

    fn service(change: impl FnOnce(&mut ComposeService)) -> Container {
        let mut container = Container::default();
        container.details.is_readiness_guessed = true;
        change(container.details.service.insert(ComposeService::default()));
        container
    }

    fn open(ports: &[u16]) -> Seen {
        Seen { open: ports.iter().copied().collect(), ..Seen::default() }
    }

    /// After how many seconds of idleness the start is over.
    fn idle_s(container: &Container, seen: &Seen) -> Option<u64> {
        (0..100).find(|seconds| {
            let idle = Duration::from_secs(*seconds);
            Seen { is_idle: *seconds > 0, idle, idle_alone: idle, uptime: idle, ..seen.clone() }
                .has_started(container)
        })
    }

    #[test]
    fn ports_are_given_up_only_when_the_node_is_idle() {
        let web = service(|it| it.ports = vec![80, 443]);
        assert_eq!([&[80, 443][..], &[80], &[]].map(|it| idle_s(&web, &open(it))), [0, 2, 12].map(Some));
        assert_eq!(idle_s(&web, &Seen { delay: Duration::from_secs(20), ..open(&[]) }), Some(32));
        let minute = Duration::from_secs(60);
        assert!(!Seen { uptime: minute, is_due: true, ..open(&[]) }.has_started(&web), "still working");
        assert!(!Seen { is_idle: true, idle: minute, ..open(&[]) }.has_started(&web), "waits for others");
        assert!(Seen { is_idle: true, is_due: true, ..open(&[]) }.has_started(&web));
        let only = service(|it| (it.ports, it.needs_port) = (vec![80], true));
        assert_eq!(idle_s(&only, &open(&[81])), None);
    }

    #[test]
    fn health_is_given_up_unless_a_service_needs_it() {
        for (needs_health, is_inherited, health, expected) in [
            (true, true, Health::Broken, None),
            (true, false, Health::Passed, Some(0)),
            (false, false, Health::Failed, Some(12)),
            (false, false, Health::Broken, Some(2)),
            (false, true, Health::Failed, Some(2)),
            (false, true, Health::Unknown, Some(12)),
        ] {
            let mut container = service(|it| it.needs_health = needs_health);
            container.health = vec!["check".to_owned()];
            container.details.is_health_inherited = is_inherited;
            assert_eq!(idle_s(&container, &Seen { health, ..open(&[]) }), expected, "{health:?}");
        }
    }

    #[test]
    fn a_node_without_signs_has_started_when_it_rests() {
        let worker = service(|_| ());
        assert_eq!(idle_s(&worker, &open(&[])), Some(1));
        assert_eq!(idle_s(&service(|it| it.job = Some(true)), &open(&[])), Some(12));
        let migration = Seen { is_connected_job: true, ..open(&[]) };
        assert_eq!(idle_s(&service(|it| it.job = Some(true)), &migration), None);
        let busy = |seconds| Seen { uptime: Duration::from_secs(seconds), ..open(&[]) }.has_started(&worker);
        assert!(!busy(19) && busy(20));
    }

    #[test]
    fn health_without_a_port_counts_when_docker_would_check_it() {
        let mut db = service(|it| it.needs_health = true);
        db.health = vec!["check".to_owned()];
        db.details.first_check_ms = 10_000;
        let healthy = |ports| idle_s(&db, &Seen { health: Health::Passed, ..open(ports) });
        assert_eq!([healthy(&[]), healthy(&[80])], [Some(10), Some(0)]);
    }

    #[test]
    fn a_start_is_assumed_if_a_sign_of_the_service_itself_is_missing() {
        let idle = Seen { is_idle: true, health: Health::Failed, ..open(&[]) };
        let web = service(|it| it.ports = vec![80, 443]);
        assert_eq!([idle.assumed(&web), open(&[80]).assumed(&web)], [Some(Missing::Port), None]);
        assert_eq!(idle.assumed(&service(|it| it.job = Some(true))), Some(Missing::Exit));
        let mut worker = service(|_| ());
        assert_eq!([idle.assumed(&worker), open(&[]).assumed(&worker)], [None, Some(Missing::Rest)]);
        worker.health = vec!["check".to_owned()];
        assert_eq!(idle.assumed(&worker), Some(Missing::Health));
        worker.details.is_health_inherited = true;
        assert_eq!(idle.assumed(&worker), None);
    }

    #[test]
    fn a_restart_waits_for_the_ports_of_the_first_start() {
        let web = service(|it| it.ports = vec![80, 443]);
        let signs = open(&[80, 9000, 40_000]).signs(&web);
        let missing = |ports, seconds| signs.missing(&web, &open(ports).open, Duration::from_secs(seconds));
        assert_eq!(missing(&[80], 1), [9000]);
        assert_eq!(missing(&[9000], 100), [80]);
        assert!(missing(&[80], 100).is_empty() && missing(&[80, 9000], 0).is_empty());
    }
}
