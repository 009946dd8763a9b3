//! What a rehearsal has learnt about a system, as lines for its manifest.

use std::time::Duration;

use ordeal_report::{Style, plain, wrapped};

const INDENT: &str = "  ";
const COMMENT: &str = "  # ";
/// The width of comments if the output is no terminal.
const COMMENT_COLUMNS: usize = 100;

/// Something to add to a manifest, or to know about it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Advice {
    /// A node has exited after a restart, and served when it was started again.
    Restart {
        role: Option<String>,
        policy: &'static str,
    },
    /// A node has crashed, or could not be started again.
    DoesNotStart,
    /// The system did not recover by itself. `survives_minority`: it did so until all nodes were down.
    NeedsOperator {
        survives_minority: bool,
    },
    /// A write did not survive a restart of all nodes.
    KeepsNoData {
        has_peers: bool,
    },
    /// Nobody took over at first, but somebody did later.
    NotFormed,
    /// A node was ready long before it served.
    ReadyTooEarly,
    /// These healthy nodes refuse reads.
    OnlyPrimaryAnswers {
        nodes: Vec<String>,
    },
    ReadyTimeout {
        measured: Duration,
    },
    OpTimeout {
        measured: Duration,
    },
    Failover {
        measured: Duration,
    },
    NoFailover,
    LittleToSearch {
        lacks_actions: bool,
        lacks_thresholds: bool,
    },
}

impl Advice {
    /// Whether a run may misjudge the system until this is settled.
    pub fn is_warning(&self) -> bool {
        !matches!(self, Advice::Failover { .. } | Advice::NoFailover | Advice::LittleToSearch { .. })
    }

    /// A comment and the lines below it, ready to paste.
    pub fn text(&self, style: Style) -> String {
        let comment = format!("{}{}", if self.is_warning() { "Warning: " } else { "" }, self.comment());
        let width = style.width.unwrap_or(COMMENT_COLUMNS).min(COMMENT_COLUMNS).saturating_sub(COMMENT.len());
        let comment = wrapped(&plain(&comment), Style { width: Some(width), ..style });
        let comment = comment.lines().map(|line| format!("{COMMENT}{}\n", line.trim_start()));
        comment.chain(self.keys().iter().map(|key| format!("{INDENT}{key}\n"))).collect()
    }

    fn comment(&self) -> String {
        match self {
            Advice::Restart { role, .. } => {
                let place = role.as_ref().map(|role| format!(" to [roles.{role}]")).unwrap_or_default();
                format!(
                    "A node exits when it is restarted, and serves after another start. A run calls that a crash. If a \
                     supervisor would start it again, add this{place}."
                )
            }
            Advice::DoesNotStart => "A node does not come back after a kill. See whether a command of `before` fails the \
                                     second time, or a lock or pid file is in the way; `before` can delete that. \
                                     Otherwise, this is a bug of the system."
                .to_owned(),
            Advice::NeedsOperator { survives_minority: true } => {
                "The system does not recover when all nodes were down. If it needs an operator for that, let a second \
                 [[process]] do that job, or always leave a majority, as below. If it is only slow, raise `ready-timeout`."
                    .to_owned()
            }
            Advice::NeedsOperator { survives_minority: false } => {
                "The system does not recover from a restart by itself. `setup` and `node-setup` run only once, so what \
                 each start needs belongs into `before` or a second [[process]]. If it is only slow, raise \
                 `ready-timeout`. If it need not survive a kill, leave that out of `faults` and `survives`."
                    .to_owned()
            }
            Advice::KeepsNoData { .. } => "A restart of all nodes loses data. See that the system stores it below \
                                           {data_dir}. If it is meant to keep it only in memory, add this. Otherwise, a \
                                           run will show the bug."
                .to_owned(),
            Advice::NotFormed => "Nobody can take over yet when the setup has ended, but somebody can later. `formed` must \
                                  name a command that only succeeds once a node is a full member."
                .to_owned(),
            Advice::ReadyTooEarly => "A restarted node counts as ready long before it serves, so a run may begin its \
                                      next fault too early. `formed` must name a command that only succeeds once the \
                                      node serves."
                .to_owned(),
            Advice::OnlyPrimaryAnswers { nodes } => format!(
                "A run expects answers from every node, but reads fail at {} without any fault. If only the primary \
                 serves clients, add this.",
                nodes.join(", ")
            ),
            Advice::ReadyTimeout { measured } => format!("A restart takes {} or more.", seconds(*measured)),
            Advice::OpTimeout { measured } => format!("An answer took {} without any fault.", seconds(*measured)),
            Advice::Failover { measured } => {
                format!("The others took over after {}. With this, a search demands that they do.", seconds(*measured))
            }
            Advice::NoFailover => "Nobody took over, so a run tests no failover. If the system should fail over by \
                                   itself, see to its configuration, and let `formed` wait until all nodes are full \
                                   members."
                .to_owned(),
            Advice::LittleToSearch { lacks_actions, lacks_thresholds } => {
                let lacks = [
                    (lacks_actions, "[actions] for routine maintenance"),
                    (lacks_thresholds, "[options] whose `vary` has small thresholds, such as for snapshots"),
                ];
                let lacks = Vec::from_iter(lacks.into_iter().filter(|(is_lacking, _)| **is_lacking).map(|(_, it)| it));
                format!("Optional: to let `ordeal search` reach more code, add {}.", lacks.join(", and "))
            }
        }
    }

    fn keys(&self) -> Vec<String> {
        let only = |faults: &str| vec![format!("faults = \"{faults}\""), format!("survives = \"{faults}\"")];
        // Faults and a busy machine make everything slower.
        let generous = |key: &str, measured: &Duration, factor: f64, more_s: f64| {
            vec![format!("{key} = \"{}s\"", (measured.as_secs_f64() * factor + more_s).ceil())]
        };
        match self {
            Advice::Restart { policy, .. } => vec![format!("restart = \"{policy}\"")],
            Advice::NeedsOperator { survives_minority: true } => {
                only("kill(minority), pause(minority), partition(minority)")
            }
            Advice::KeepsNoData { has_peers: true } => only("partition, pause"),
            Advice::KeepsNoData { has_peers: false } => only("pause"),
            Advice::OnlyPrimaryAnswers { .. } => vec!["answers = \"primary\"".to_owned()],
            Advice::ReadyTimeout { measured } => generous("ready-timeout", measured, 3.0, 0.0),
            Advice::OpTimeout { measured } => generous("op-timeout", measured, 4.0, 0.0),
            Advice::Failover { measured } => generous("failover", measured, 2.0, 10.0),
            Advice::DoesNotStart
            | Advice::NeedsOperator { survives_minority: false }
            | Advice::NotFormed
            | Advice::ReadyTooEarly
            | Advice::NoFailover
            | Advice::LittleToSearch { .. } => Vec::new(),
        }
    }
}

pub(super) fn seconds(time: Duration) -> String {
    format!("{:.1} s", time.as_secs_f64())
}
