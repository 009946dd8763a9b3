//! Targets: the systems that can be audited.
//!
//! [`TARGETS`] lists those in Rust; help, parsing, `ordeal list` and the tests read it. A target says how its nodes are
//! started, when they are ready, and how clients reach them. Operations and checkers belong to the workload.
//!
//! - [`patterns`]: the reference nodes, which the harness's own binary runs as `ordeal node NAME …`;
//! - [`systems`]: third-party systems with an adapter in Rust, run from their own binaries;
//! - [`manifest`]: systems described in a TOML file;
//! - [`compose`]: Compose files as such manifests;
//! - [`shipped`]: third-party systems described like that, whose files are part of the binary;
//! - `memory`: no processes at all, to test the harness itself.

pub mod compose;
mod config;
mod entry;
pub mod maelstrom;
pub mod manifest;
mod membership;
mod names;
#[cfg(feature = "reference-systems")]
pub mod patterns;
mod primaries;
mod probe;
mod programs;
pub mod shipped;
mod starter;
pub mod systems;
mod url;

use ordeal_core::memory::{self, MemoryTarget};

pub use self::compose::files::{Selection, nearest_stack};
pub use self::compose::yaml::{is_compose_file, yaml_as_json};
pub use self::config::Config;
use self::entry::Kind;
pub use self::entry::{Entry, OptionSpec};
pub use self::manifest::commands::SAVED_DIR_VARIABLE;
pub use self::manifest::custom::allows_burst;
pub use self::manifest::defaults::named_faults;
pub use self::manifest::images::build_images;
pub use self::manifest::inputs::Inputs;
pub use self::manifest::promises::{disk_of, option_default};
pub use self::manifest::publish::{is_job, published};
pub use self::manifest::requests::{requests_file, service_of, set_requests};
pub use self::manifest::tables::Publish;
pub use self::programs::stored_version;
pub use self::starter::write_use_case;
pub use self::url::{URL_ENTRY, running_service};

/// All targets in Rust. The default target of a workload is the first one that has it as its default workload.
pub const TARGETS: &[Entry] = &[
    #[cfg(feature = "reference-systems")]
    patterns::consistent_core::ENTRY,
    #[cfg(feature = "reference-systems")]
    patterns::quorum_reads_writes::ENTRY,
    #[cfg(feature = "reference-systems")]
    patterns::state_machine_replication::ENTRY,
    #[cfg(feature = "reference-systems")]
    patterns::lease_coordination::ENTRY,
    #[cfg(feature = "reference-systems")]
    patterns::version_vectors::ENTRY,
    #[cfg(feature = "reference-systems")]
    patterns::write_through_cache::ENTRY,
    #[cfg(feature = "reference-systems")]
    patterns::request_waiting_list::ENTRY,
    #[cfg(feature = "reference-systems")]
    patterns::fixed_partitions::ENTRY,
    #[cfg(feature = "reference-systems")]
    patterns::temporal_decoupling::ENTRY,
    #[cfg(feature = "reference-systems")]
    patterns::shard_rebalancing::ENTRY,
    systems::etcd::ENTRY,
    Entry {
        name: memory::NAME,
        about: "all standard objects in the harness's own memory, without processes: to try out the harness itself",
        default_workload: "register",
        default_nodes: 3,
        joining: None,
        nodes: 1..=64,
        bugs: memory::BUGS,
        options: &[],
        kind: Kind::Own(|config| Ok(Box::new(MemoryTarget::new(config.bug.as_deref())?))),
    },
];

/// The end of an error message about a missing target, if this build lacks the reference systems; otherwise empty.
pub const BUILD_HINT: &str = match cfg!(feature = "reference-systems") {
    true => "",
    false => ". This build has no reference systems; for them, build Ordeal without `--no-default-features`",
};

/// The target with this name.
pub fn find(name: &str) -> Option<&'static Entry> {
    TARGETS.iter().find(|t| t.name == name)
}

/// Records the defaults of a reference target's options that state a promise, as is done for a manifest. Checkers only
/// see the plan.
pub fn record_stated_options(plan: &mut ordeal_core::Plan) {
    let Some(entry) = find(&plan.target) else { return };
    for (name, default) in entry.kind.stated()(plan.nodes) {
        plan.options.entry(name.to_owned()).or_insert_with(|| default.to_string());
    }
}

/// What a target of the registry promises for a workload, as a manifest's `[promise]` does.
pub fn promised_by(target: &str, workload: &str) -> std::collections::BTreeMap<String, String> {
    let mut promises = systems::etcd::promised_by(target, workload);
    if let Some(within_ms) = find(target).and_then(|entry| entry.kind.serve_ms()) {
        promises.insert(ordeal_core::AvailabilityRequirement::PROMISE.to_owned(), within_ms.to_string());
    }
    promises
}

/// The default target of a workload.
pub fn default_target(workload: &str) -> Option<&'static Entry> {
    TARGETS.iter().find(|t| t.default_workload == workload)
}

#[cfg(test)]
mod tests;
