//! The ways in which an obligation is not met, and their sentences with the remedies.

use std::collections::BTreeSet;
use std::{fmt, io};

use ordeal_checkers::format::quoted;
use ordeal_core::text::{count, cut, listed};
use ordeal_core::{ErrorKind, Event, Key};

pub(crate) const REMEDY: &str = "Check the run directory as it was recorded, or repeat the run";
/// The most keys that a sentence names, and the most characters of each.
const KEYS_MAX: usize = 5;
const KEY_CHARS: usize = 40;

/// `what` is a kind of fault or a clause of `--faults`. Without an `error`, a log was emptied, or a read never sent.
pub(super) enum Unmet {
    MissingEvents(u64),
    Log { node: String, log: &'static str, error: Option<io::Error> },
    Assertion(Box<Event>),
    NotReadBack { keys: BTreeSet<Key>, written: usize, f: String, error: Option<String> },
    NotReadBackOn { node: String, key: Option<Key>, f: String, error: String },
    NoEffect { what: String, is_requested: bool, why: Option<String> },
    NoData { what: String, nodes: BTreeSet<String> },
    NoTraffic { what: String, why: String },
    MissingGroup { group: String, why: String },
    FewTries { done: u32, needed: u32 },
    OneTry { what: String },
}

impl fmt::Display for Unmet {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = |key: &Key| cut(&key.to_string(), KEY_CHARS).into_owned();
        let text = match self {
            Unmet::MissingEvents(n) => format!("the history lacks {}. {REMEDY}", count(*n as usize, "event")),
            Unmet::Log { node, log, error } => {
                let why =
                    error.as_ref().map_or("was emptied".to_owned(), |it| format!("cannot be read ({it})"));
                format!("{log} of {node} {why}, so a panic would go unnoticed. {REMEDY}")
            }
            // The runner records its own sentence in place of the assertion.
            Unmet::Assertion(event) => match event.value.as_str() {
                Some(why) => why.to_owned(),
                None => format!(
                    "event {} of the history is not an assertion: {}",
                    event.index,
                    quoted(&event.value)
                ),
            },
            Unmet::NotReadBack { keys, written, f, error } => {
                let names = listed(&Vec::from_iter(keys.iter().map(name)), KEYS_MAX, ", ");
                let what = match (keys.len(), count(*written, "written key")) {
                    (0, _) => "the writes were".to_owned(),
                    (1, all) => format!("1 of {all} ({names}) was"),
                    (n, all) => format!("{n} of {all} ({names}) were"),
                };
                format!("{what} not read back, so a loss would go unnoticed: {}", unread(f, error.as_deref()))
            }
            Unmet::NotReadBackOn { node, key, f, error } => format!(
                "the writes were not read back on {node}, so a loss there would go unnoticed: the final `{f}`{} failed \
                 ({error}). See its log; if only the primary answers, say `--promise answers=primary`",
                key.as_ref().map(|key| format!(" of the key {}", name(key))).unwrap_or_default()
            ),
            Unmet::NoEffect { what, is_requested, why } => {
                let requested = if *is_requested { " was requested, but" } else { "" };
                let why = why.as_ref().map(|why| format!(" ({why})")).unwrap_or_default();
                format!("{what}{requested} never took effect{why}. Change it, or leave it out")
            }
            Unmet::NoData { what, nodes } => {
                format!(
                    "{what} had no data to act on: {}. Keep the data there, or leave it out",
                    wrote_nothing(nodes)
                )
            }
            Unmet::NoTraffic { what, why } => {
                format!("{what} tested nothing ({why}). Change it, or leave it out")
            }
            Unmet::MissingGroup { group, why } => format!(
                "the faults of the group `{group}` were requested, but none can be injected here ({why}). Remove that \
                 obstacle, or leave the group out"
            ),
            Unmet::FewTries { done, needed } => format!(
                "only {done} of the {needed} tries that would show that the violation is gone took effect. Give a longer \
                 `--for`"
            ),
            Unmet::OneTry { what } => format!(
                "the violation involves {what}, which one cluster cannot have many times, so this was a single try. \
                 For more, give this run to `ordeal repeat --runs 20`"
            ),
        };
        out.write_str(&text)
    }
}

fn unread(f: &str, error: Option<&str>) -> String {
    match error {
        Some(error) if ErrorKind::of(error).is_lasting() => {
            format!("the final `{f}` failed ({error}), which a longer wait will not change")
        }
        Some(error) => format!(
            "the final `{f}` failed ({error}). See the nodes' logs; if the system needs more time, raise `--ready-timeout`"
        ),
        None => {
            format!("the history has no final `{f}` for that. Remove what prevented it, and repeat the run")
        }
    }
}

pub(super) fn wrote_nothing(nodes: &BTreeSet<String>) -> String {
    let nodes: Vec<&str> = nodes.iter().map(String::as_str).collect();
    format!("{} wrote nothing to a volume or to `{{data_dir}}` after the start", nodes.join(", "))
}
