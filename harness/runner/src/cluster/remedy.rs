//! What to change in a Compose file if one of its services does not start, or fails where it would not under Docker.

use ordeal_core::{Container, MissingFeature};

use super::container::Unready;
use crate::sandbox::are_ulimits_granted;

/// What programs say, in lower case, if they are still root after a change of user. Mere warnings are not among these.
const REFUSES_ROOT: &[&str] = &[
    "able to restore privileges",
    "still root",
    "\"root\" execution",
    "not be run as root",
    "n't run as root",
    "cannot run as root",
    "must not run as root",
    "refusing to run as root",
    "run mysqld as root",
    "run mariadbd as root",
    "not run elasticsearch as root",
    "not run opensearch as root",
    "was able to restore old",
];
/// What they say if they lack root, another privilege, a container engine, or a high limit.
const LACKS_ROOT: &[&str] = &["must be suid", "be root", "nonroot", "su: authentication", "sudo: "];
const LACKS_PRIVILEGE: &[&str] = &["not permitted", "permission denied", "/proc/sys/", "sysctl"];
const LACKS_ENGINE: &[&str] = &[
    "docker.sock",
    "docker daemon",
    "docker socket",
    "dockerexception",
    "docker environment",
    "podman",
    "containerd",
];
const LACKS_LIMIT: &[&str] = &["memlock", "memory locking", "max file descriptors", "too many open files"];
const SEVERAL_USERS: &str = "It may need several users, but a node has only one";

fn says(log: &str, parts: &[&str]) -> bool {
    let log = log.to_lowercase();
    parts.iter().any(|part| log.contains(part))
}

/// The limit of Ordeal that can explain the exit of a service, with a remedy. `log`: the end of its output.
pub(super) fn limit(container: &Container, log: &str) -> Option<String> {
    let service = container.details.service.as_ref()?;
    let user = container.user.0;
    let lacks = |lack| service.lacks.contains(&lack);
    if user == 0 && says(log, REFUSES_ROOT) {
        Some(format!(
            "{SEVERAL_USERS}: it stayed root. Set `x-ordeal: {{user: NAME}}`, and remove options that change the user"
        ))
    } else if (container.details.gives_up_root && says(log, LACKS_ROOT))
        || (user != 0 && says(log, &["sudo: "]))
    {
        Some(format!("{SEVERAL_USERS}: it ran as user {user}. Try `x-ordeal: {{user: root}}`"))
    } else if lacks(MissingFeature::Engine) && says(log, LACKS_ENGINE) {
        Some(
            "It lacks the socket of Docker, because a run has no engine. Leave it out with `--without`"
                .to_owned(),
        )
    } else if lacks(MissingFeature::Privileges) && says(log, LACKS_PRIVILEGE) {
        Some("It lacks the privileges or `sysctls` that it asks for. Turn off what needs them".to_owned())
    } else if says(log, LACKS_LIMIT) && !are_ulimits_granted(service) {
        Some("Its `ulimits` exceed your own. Raise those that `ulimit -Ha` shows".to_owned())
    } else if lacks(MissingFeature::VolumeOptions) {
        Some("A volume of it has `nocopy`, `subpath` or a driver for tmpfs, which are ignored. Use a plain volume or `tmpfs`".to_owned())
    } else {
        None
    }
}

/// For a service that has exited during its start.
pub(super) fn for_exit(container: &Container, is_success: bool, log: &str) -> String {
    limit(container, log).unwrap_or_else(|| match container.user.0 {
        _ if is_success => {
            "Its `command` must stay in the foreground. If it is a job, set `x-ordeal: {once: true}`"
                .to_owned()
        }
        0 if says(log, &["as root"]) => {
            "It ran as root, and cannot change to another user here. Set `x-ordeal: {user: NAME}`".to_owned()
        }
        user @ 1.. if says(log, LACKS_ROOT) || says(log, LACKS_PRIVILEGE) => {
            format!("It ran as user {user}. If it needs root, set `x-ordeal: {{user: root}}`")
        }
        _ => {
            "If it needs another service first, name that in its `depends_on`. It cannot reach the internet. \
              If the tests do not need it, leave it out with `--without`"
                .to_owned()
        }
    })
}

/// For a service that runs.
pub(super) fn for_unready(container: &Container, unready: Option<&Unready>) -> String {
    let is_needed = container.details.service.as_ref().is_some_and(|service| service.needs_health);
    let otherwise = match unready {
        Some(Unready::Unfinished) => "If it is meant to keep running, set `x-ordeal: {once: false}`",
        Some(Unready::Unhealthy(_)) if is_needed => {
            "Otherwise correct its `healthcheck`, or let others wait for `service_started`, not `service_healthy`"
        }
        Some(Unready::Unhealthy(_)) => {
            "Otherwise correct its `healthcheck`, or set `healthcheck: {disable: true}`"
        }
        Some(Unready::Closed(_)) => {
            "Otherwise let it listen at 0.0.0.0, correct its `ports`, or set `x-ordeal: {ready: {log: TEXT}}`"
        }
        _ => "Otherwise say when it is ready, as in `x-ordeal: {ready: {log: TEXT}}`",
    };
    let users = match unready {
        Some(Unready::Unhealthy(why))
            if container.details.gives_up_root && says(why, &["root", "denied", "authentication"]) =>
        {
            format!(". {SEVERAL_USERS}: its server sees every local client as itself")
        }
        Some(Unready::Closed(_)) if container.user.0 == 0 => {
            ". If its entrypoint changes the user and starts itself again, set `x-ordeal: {user: NAME}`"
                .to_owned()
        }
        _ => String::new(),
    };
    format!("If it is only slow, raise `--ready-timeout`. {otherwise}{users}")
}

#[cfg(test)]
mod tests {
    use ordeal_core::ComposeService;

    use super::*;

    #[test]
    fn a_limit_explains_only_the_exits_that_name_it() {
        for (lack, log, is_explained) in [
            (None, "SecurityError: non-root user able to restore privileges after setuid.", true),
            (None, "You're running the worker with superuser privileges\n/root/app.py: KeyError", false),
            (None, "mlock: Operation not permitted", false),
            (None, "Too many open files", false),
            (Some(MissingFeature::Privileges), "mlock: Operation not permitted", true),
            (Some(MissingFeature::Privileges), "connection refused", false),
            (Some(MissingFeature::Engine), "Cannot connect to the Docker daemon", true),
            (Some(MissingFeature::Engine), "docker-entrypoint.sh: connection refused", false),
        ] {
            let mut container = Container::default();
            container.details.service =
                Some(ComposeService { lacks: Vec::from_iter(lack), ..ComposeService::default() });
            assert_eq!(limit(&container, log).is_some(), is_explained, "{log}");
        }
    }
}
