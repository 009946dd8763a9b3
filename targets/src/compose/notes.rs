//! What the user should know about an import: keys that are ignored, and what works differently.

use std::collections::BTreeMap;

use super::fields::Fields;

/// Keys that are ignored, by how their paths begin, with the reason.
const REASONS: &[(&str, &str)] = &[
    (
        "cap_add cap_drop privileged security_opt group_add userns_mode",
        "programs run as one user, without privileges",
    ),
    ("sysctls ulimits shm_size", "nodes have this machine's settings"),
    ("deploy mem_ memswap_limit cpu blkio_config oom_ pids_limit", "no limit or placement is enforced"),
    ("healthcheck.", "the check runs whenever Ordeal waits for the node"),
    ("networks", "all nodes are in one network, with addresses of their own; use faults to separate them"),
    ("dns external_links domainname mac_address", "only the nodes' names resolve"),
    ("logging", "output goes to the run's directory"),
    ("attach", "nodes have no terminal"),
    ("volumes.", "each run creates its volumes anew"),
    ("secrets. configs.", "all files belong to the node's user"),
    ("platform pull_policy", "an image for this machine is used, and only fetched if it is missing"),
    ("build.", "the command to build the image lacks it"),
    ("stop_grace_period", "faults have their own time limits"),
    ("init", "every node has an init process"),
    (
        "version labels label_file annotations develop depends_on. ports. env_file.",
        "it has no effect on a test",
    ),
];

/// Each note with the services to which it applies.
#[derive(Default)]
pub(super) struct Notes {
    ignored: BTreeMap<String, BTreeMap<String, Vec<String>>>,
    others: Vec<(String, Vec<String>)>,
    /// Where each text is among the others.
    places: BTreeMap<String, usize>,
}

impl Notes {
    /// `service`: empty for the top of the file. `hint`: what may have been meant, if the key is unknown.
    pub(super) fn ignore(&mut self, service: &str, key: &str, hint: &str) {
        let reason = REASONS.iter().find(|(keys, _)| keys.split(' ').any(|start| key.starts_with(start)));
        let reason =
            reason.map_or_else(|| format!("Ordeal does not know it{hint}"), |(_, why)| (*why).to_owned());
        add(self.ignored.entry(reason).or_default().entry(key.to_owned()).or_default(), service);
    }

    /// Ignores the keys that were not taken.
    pub(super) fn ignore_rest(&mut self, service: &str, fields: Fields) {
        fields.left().for_each(|(key, hint)| self.ignore(service, &key, &hint));
    }

    pub(super) fn note(&mut self, service: &str, text: &str) {
        let place = *self.places.entry(text.to_owned()).or_insert_with(|| {
            self.others.push((text.to_owned(), Vec::new()));
            self.others.len() - 1
        });
        add(&mut self.others[place].1, service);
    }

    pub(super) fn lines(self) -> Vec<String> {
        let other = |(text, services): (String, Vec<String>)| match services.is_empty() {
            true => text,
            false => format!("{}: {text}", listed(&services)),
        };
        let key = |(key, services): (String, Vec<String>)| match services.is_empty() {
            true => format!("`{key}`"),
            false => format!("`{key}` of {}", listed(&services)),
        };
        let ignored = |(reason, keys): (String, BTreeMap<_, _>)| {
            format!("ignored, because {reason}: {}", keys.into_iter().map(key).collect::<Vec<_>>().join("; "))
        };
        self.others.into_iter().map(other).chain(self.ignored.into_iter().map(ignored)).collect()
    }
}

/// The notes of one service follow one another.
fn add(services: &mut Vec<String>, service: &str) {
    if !service.is_empty() && services.last().is_none_or(|last| last != service) {
        services.push(service.to_owned());
    }
}

fn listed(services: &[String]) -> String {
    // "And 1 more" is no shorter than the name.
    ordeal_core::text::listed(services, if services.len() == 5 { 5 } else { 4 }, ", ")
}
