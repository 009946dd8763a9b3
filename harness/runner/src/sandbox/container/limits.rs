//! The limits that a service has under Docker. Source: getrlimit(2), capabilities(7).

use std::io;

use caps::{CapSet, Capability};
use nix::sys::resource::{RLIM_INFINITY, Resource, getrlimit, setrlimit};
use ordeal_core::{ComposeService, Container, MissingFeature};

/// `nproc` is missing, because it would count all processes of the user.
const RESOURCES: [(&str, Resource); 14] = [
    ("core", Resource::RLIMIT_CORE),
    ("cpu", Resource::RLIMIT_CPU),
    ("data", Resource::RLIMIT_DATA),
    ("fsize", Resource::RLIMIT_FSIZE),
    ("locks", Resource::RLIMIT_LOCKS),
    ("memlock", Resource::RLIMIT_MEMLOCK),
    ("msgqueue", Resource::RLIMIT_MSGQUEUE),
    ("nice", Resource::RLIMIT_NICE),
    ("nofile", Resource::RLIMIT_NOFILE),
    ("rss", Resource::RLIMIT_RSS),
    ("rtprio", Resource::RLIMIT_RTPRIO),
    ("rttime", Resource::RLIMIT_RTTIME),
    ("sigpending", Resource::RLIMIT_SIGPENDING),
    ("stack", Resource::RLIMIT_STACK),
];

/// Each resource with its soft and its hard limit.
fn ulimits(service: &ComposeService) -> impl Iterator<Item = (Resource, [u64; 2])> {
    RESOURCES.into_iter().filter_map(|(name, resource)| {
        let &(soft, hard) = service.ulimits.get(name)?;
        Some((resource, [soft, hard].map(|limit| u64::try_from(limit).unwrap_or(RLIM_INFINITY))))
    })
}

fn ceiling(resource: Resource) -> u64 {
    getrlimit(resource).map_or(RLIM_INFINITY, |(_, hard)| hard)
}

/// Whether none of them exceeds the hard limit of this process.
pub(crate) fn are_ulimits_granted(service: &ComposeService) -> bool {
    ulimits(service).all(|(resource, [_, hard])| hard <= ceiling(resource))
}

/// Gives this process the container's limits, as far as its own allow.
pub(in crate::sandbox) fn set_ulimits(container: &Container) {
    for (resource, [soft, hard]) in container.details.service.iter().flat_map(ulimits) {
        let hard = hard.min(ceiling(resource));
        // Lowering a limit always succeeds.
        let _ = setrlimit(resource, soft.min(hard), hard);
    }
}

/// Keeps root in a service from changing its mounts, such as the read-only ones, unless it asks for privileges.
pub(in crate::sandbox) fn limit_capabilities(container: &Container) -> io::Result<()> {
    if container
        .details
        .service
        .as_ref()
        .is_none_or(|service| service.lacks.contains(&MissingFeature::Privileges))
    {
        return Ok(());
    }
    caps::drop(None, CapSet::Bounding, Capability::CAP_SYS_ADMIN).map_err(io::Error::other)
}
