//! What the names in `--faults` stand for: a fault, a group of faults, or an action of the target.

use ordeal_core::names;

use crate::fault::kinds::{Group, Severity};
use crate::operator::action;
use crate::registry::kind::Kind;
use crate::registry::{all, find};

/// Faults that are younger than some manifests. An action with such a name hides the fault.
pub(crate) const FREE_NAMES: [&str; 5] =
    ["wipe", "end-connections", "silence-connections", "lose-response", "hold-connection"];

/// Refuses actions that have the name of a built-in fault or group.
///
/// # Errors
/// Which action needs another name.
pub fn check_action_names(actions: &[String]) -> Result<(), String> {
    let is_taken = |name: &&String| find(name).is_some() || kinds_of(name).is_some();
    match actions.iter().filter(|name| !FREE_NAMES.contains(&name.as_str())).find(is_taken) {
        None => Ok(()),
        Some(name) => Err(format!(
            "[actions.{name}]: `--faults {name}` already means a built-in fault, so call the action something else"
        )),
    }
}

/// Whether this names one of the target's actions.
pub(super) fn is_action(name: &str, actions: &[String]) -> bool {
    actions.iter().any(|action| action == name)
}

/// The group with this name.
pub(super) fn group(name: &str) -> Option<Group> {
    Group::ALL
        .into_iter()
        .find(|group| group.name() == name || (*group, name) == (Group::Clock, "clock-skew"))
}

/// The kinds of a group; `None` if there is no such group.
fn kinds_of(name: &str) -> Option<Vec<&'static Kind>> {
    let is_survivable = |kind: &&Kind| kind.severity == Severity::Survivable;
    match name {
        "none" => Some(Vec::new()),
        "all" => Some(all().iter().filter(is_survivable).collect()),
        _ => {
            let group = group(name)?;
            Some(all().iter().filter(is_survivable).filter(|kind| kind.group == group).collect())
        }
    }
}

/// The kinds that a name stands for.
pub(super) fn named(name: &str, actions: &[String]) -> Result<Vec<&'static Kind>, String> {
    match find(if is_action(name, actions) { action::NAME } else { name }) {
        Some(kind) => Ok(vec![kind]),
        None => kinds_of(name).ok_or_else(|| unknown(name, actions)),
    }
}

/// The error for a name that stands for nothing.
pub(super) fn unknown(name: &str, actions: &[String]) -> String {
    let kinds: Vec<_> =
        all().iter().map(|kind| kind.name).chain(actions.iter().map(String::as_str)).collect();
    let groups: Vec<_> = Group::ALL.iter().map(|group| group.name()).collect();
    let meant = names::meant(name, kinds.iter().chain(&groups).copied());
    let (kinds, groups) = (kinds.join(", "), groups.join(", "));
    format!("there is no fault `{name}`{meant}; faults: {kinds}; groups: {groups}, all, none")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_action_keeps_a_name_that_a_fault_got_later() {
        let actions = ["wipe".to_owned()];
        assert!(check_action_names(&actions).is_ok() && check_action_names(&["kill".to_owned()]).is_err());
        assert_eq!(named("wipe", &actions).unwrap()[0].name, action::NAME);
    }
}
