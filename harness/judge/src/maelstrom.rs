//! Nodes that speak Maelstrom's protocol: their names, how many messages they sent, and messages to nodes that do not
//! exist. Each node's relay keeps a record of these.

use ordeal_core::text::count;
use ordeal_core::{
    Checker, Event, Finding, Intake, Operation, Phase, Phases, Plan, Verdict, Workload, names,
};
use ordeal_runner::RunDir;

use crate::checking::streaming;
use crate::node_logs::record;

pub(crate) const NAME: &str = "maelstrom";
/// The record in a node's folder: one field per line.
const FILE: &str = "maelstrom.txt";

/// A field of the record of each node that has it, with the node.
fn fields(dir: &RunDir, plan: &Plan, name: &str) -> Vec<(String, String)> {
    let field = |node: String| {
        let text = record(dir, &node, FILE)?;
        let value = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '))?;
        Some((node, value.to_owned()))
    };
    (0..plan.all_nodes()).map(names::node).filter_map(field).collect()
}

/// The node that sent a message to an unknown node, and that message. It expects another cluster than this one.
pub(crate) fn misaddressed(dir: &RunDir, plan: &Plan) -> Option<(String, String)> {
    fields(dir, plan, "dropped").into_iter().next()
}

/// Whether a Maelstrom node of this run sent a message to an unknown node, which can explain any failure.
pub fn has_misaddressed_messages(dir: &RunDir, plan: &Plan) -> bool {
    misaddressed(dir, plan).is_some()
}

/// Reports the nodes' names, and their messages per operation of the load; `None` if the run had no such nodes.
pub(crate) fn checker<'w>(
    dir: &RunDir,
    plan: &Plan,
    workload: &'w dyn Workload,
) -> Option<Box<dyn Checker + 'w>> {
    let names = Some(fields(dir, plan, "name")).filter(|names| !names.is_empty())?;
    let counts = fields(dir, plan, "messages").into_iter().filter_map(|(_, count)| count.parse().ok());
    let messages = counts.fold(0, usize::saturating_add);
    Some(streaming(NAME, move || LoadCounts {
        workload,
        renaming: renaming(&names),
        messages,
        phases: Phases::default(),
        operations: 0,
        writes: 0,
    }))
}

/// Which node is which, if the names differ. `names`: Ordeal's name of each node, and Maelstrom's.
fn renaming(names: &[(String, String)]) -> String {
    match names {
        [(node, own)] if node != own => format!("; {node} here is {own} in its messages and logs"),
        [(first, own_first), .., (last, own_last)] if first != own_first => {
            format!("; {first} to {last} here are {own_first} to {own_last} in their messages and logs")
        }
        _ => String::new(),
    }
}

struct LoadCounts<'w> {
    workload: &'w dyn Workload,
    renaming: String,
    messages: usize,
    phases: Phases,
    operations: usize,
    writes: usize,
}

impl Intake for LoadCounts<'_> {
    fn take(&mut self, op: &Operation<'_>) {
        if self.phases.at(op.invoke) < Some(Phase::Settle) {
            self.operations += 1;
            self.writes += usize::from(self.workload.is_write(op.f(), op.input()));
        }
    }

    fn mark(&mut self, event: &Event) {
        self.phases.take(event);
    }

    fn finish(self: Box<Self>) -> Finding {
        let messages = self.messages;
        let summary = format!("{} between servers", count(messages, "message"));
        let mut finding = Finding::new(NAME, Verdict::Valid, summary).with("messages", messages);
        for (unit, units) in [("operation", self.operations), ("write", self.writes)] {
            if units > 0 {
                let ratio = messages as f64 / units as f64;
                finding.summary += &format!(", {ratio:.1} per {unit}");
                finding = finding.with(&format!("messages_per_{unit}"), ratio);
            }
        }
        finding.summary += &self.renaming;
        finding
    }
}
