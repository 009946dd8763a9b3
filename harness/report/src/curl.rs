//! The commands that send the cited requests again. The judge supplies them, because it knows contracts and secrets.

use ordeal_core::{Event, History, Judgement};

use crate::example::{DRAWN_MAX, by_rank};
use crate::pairs;

/// What stands above the commands.
pub(crate) const TITLE: &str = "To send these requests again inside `ordeal up`";

/// Notes in each anomaly the command for each of its most important invocations, or else those that
/// `of_event` has for the first event that it cites.
pub fn note_commands(
    judgement: &mut Judgement,
    history: &History,
    command: &dyn Fn(&Event) -> Option<String>,
    of_event: &dyn Fn(&Event) -> Vec<String>,
) {
    let known = pairs::known(history, judgement);
    for anomaly in judgement.findings.iter_mut().flat_map(|finding| &mut finding.anomalies) {
        let cited = by_rank(&known, anomaly, history).into_iter().take(DRAWN_MAX);
        let mut commands = Vec::from_iter(cited.filter_map(|op| Some((op.index(), command(op.invoke)?))));
        commands.sort_unstable();
        if commands.is_empty()
            && let Some(event) = history.events.iter().find(|it| Some(&it.index) == anomaly.events.first())
        {
            commands.extend(of_event(event).into_iter().map(|command| (event.index, command)));
        }
        if !commands.is_empty() {
            anomaly.commands = commands;
        }
    }
}
