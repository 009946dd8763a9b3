//! What a fault has done, as far as that tells bugs apart.

use std::collections::BTreeSet;

use ordeal_core::{Effect, Impact, Injection};
use ordeal_nemesis::{Group, Registry};

/// The main impact of an injection.
pub fn impact(fault: &Injection) -> Option<Impact> {
    let effect = Impact::EFFECTS.into_iter().find(|effect| fault.effects.has(*effect))?;
    Some(match (effect, Registry::BUILT_IN.spec(&fault.fault).group) {
        (Effect::Stopped, _) if Registry::BUILT_IN.has_cut_power(fault) => Impact::UnsyncedLost,
        (Effect::Starved, Group::Disk) => Impact::DiskRefuses,
        _ => Impact::Other(effect),
    })
}

/// The impacts of the injections that had taken effect by this time.
pub fn impacts_until(injections: &[Injection], time_ns: u64) -> BTreeSet<Impact> {
    injections.iter().filter(|fault| fault.proved && fault.from_ns <= time_ns).filter_map(impact).collect()
}
