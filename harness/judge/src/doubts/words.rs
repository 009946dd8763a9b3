//! Says each doubt, with its remedy.

use std::fmt;

use ordeal_core::text::listed;

use super::{Doubt, Unfinished, Unreadable};
use crate::obligations::unmet::REMEDY;

impl fmt::Display for Doubt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = match self {
            Doubt::NoOperations | Doubt::Session | Doubt::NoFinalReads => {
                "this run gives no verdict about it"
            }
            Doubt::CrashTest => "a crash test gives no verdict about time",
            Doubt::SurplusAnswer { node, answer } => &format!(
                "a client of {node} printed more answers than it got requests ({answer}), so answers may be attributed \
                 to the wrong operations; print exactly one line for each"
            ),
            Doubt::Machine => "that was perhaps caused by a problem of this machine",
            Doubt::Unfinished(Unfinished::Interrupted) => "the run was interrupted before its final reads",
            Doubt::Unfinished(Unfinished::Stopped(anomaly)) => {
                &format!("after `{anomaly}`, the run did not wait for its end state")
            }
            Doubt::Unfinished(Unfinished::Failed(why)) => &format!("the run failed: {why}"),
            Doubt::Unfinished(Unfinished::CutShort) => "the run was cut short: the harness died or failed",
            Doubt::Unconfirmed { anomaly } => {
                &format!("the load ended early, at `{anomaly}`, but the whole history does not show it")
            }
            Doubt::Misaddressed { node, what } => &format!("{node} sent {what}"),
            Doubt::Caveat { why } | Doubt::Excused { why } => why,
            Doubt::UnseenSyncs { why } => &format!(
                "{why}, so a power loss may have discarded what the system had stored; test it elsewhere"
            ),
            Doubt::NotImplemented { functions } => {
                let names = Vec::from_iter(functions.iter().map(|f| format!("`{f}`"))).join(", ");
                let (verb, whose) = if functions.len() == 1 { ("is", "its") } else { ("are", "their") };
                &format!("{names} {verb} not implemented (HTTP 501), so {whose} rules are not tested")
            }
            Doubt::Speed => "a faster run gives no verdict about time; run the plan again with --speed 1",
            Doubt::Stall(_) => "Ordeal itself was stalled then; run again on a less busy machine",
            Doubt::Unreadable(Unreadable::Event { index, f }) => {
                &format!("event {index} (`{f}`) cannot be read. {REMEDY}")
            }
            Doubt::Unreadable(Unreadable::LastLine) => &format!("the history ends within a line. {REMEDY}"),
            Doubt::Unreadable(Unreadable::SavedResult { check }) => {
                &format!("the saved result of `{check}` contradicts itself. {REMEDY}")
            }
            Doubt::NoChance { lacking, .. } => &listed(lacking, 3, "; "),
            Doubt::UntestedPromise { promise, why } => &format!(
                "you promise `{promise}`, but it was not tested: {why}. Change the run, or leave the promise out"
            ),
        };
        f.write_str(text)
    }
}
