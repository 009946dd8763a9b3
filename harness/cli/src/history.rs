//! Prints the history of a run: for people on a terminal, and otherwise with a line for each event.

use std::collections::VecDeque;
use std::io::IsTerminal;

use ordeal_core::{Event, NodeNames, words};
use ordeal_engine::files::{file, saved};
use ordeal_judge::OPTIONS;
use ordeal_report::{LogLine, Style, Transcript, TranscriptOptions, history_line, plain};
use ordeal_runner::{RunDir, log_lines};

use crate::events::events;
use crate::excerpt::{Choice, Chosen, Excerpt, Periods, RunNames, UnknownName};
use crate::exit::{print_data, print_piece};
use crate::terminal::{eprint, is_verbose, style};

/// The most characters of a line of a log.
const LOG_CHARS_MAX: usize = 2_000;
/// The width of a terminal that does not tell its own.
const USUAL_WIDTH: usize = 100;

pub(crate) struct HistoryRequest<'a> {
    pub(crate) excerpt: &'a Excerpt,
    /// No operation outside these is shown. With logs, the lines and the faults between them are.
    pub(crate) periods: Option<Periods>,
    /// Whether the nodes' logs are merged in.
    pub(crate) has_logs: bool,
}

impl HistoryRequest<'_> {
    fn has(&self, event: &Event) -> bool {
        let explains = self.has_logs && event.process.client().is_none();
        self.periods.as_ref().is_none_or(|it| it.contains(event.time) || (explains && it.spans(event.time)))
    }
}

pub(crate) fn show(dir: &RunDir, request: &HistoryRequest<'_>) -> anyhow::Result<()> {
    let run = RunNames::read(dir);
    let mut chosen = match Chosen::new(request.excerpt, &run) {
        Ok(chosen) => chosen,
        Err(unknown) => {
            explain(&unknown);
            return Ok(());
        }
    };
    chosen.find_neighbours(|take| survey(dir, take));
    let mut form = Form::of(dir, request, &run, &chosen);
    let mut text = String::new();
    let path = dir.history();
    let read = file::open(&path, &OPTIONS, &events())?.0.events(&mut |event| {
        let mut choice = chosen.take(event);
        choice.is_chosen &= request.has(event);
        form.add(event, choice, &mut text);
        // Faults alone would bury the error about a mistyped key.
        if !chosen.lacks_key() {
            print_piece(&mut text);
        }
    });
    if read.is_ok()
        && let Err(unknown) = chosen.expect_key()
    {
        explain(&unknown);
        return Ok(());
    }
    form.finish(&mut text);
    print_data(&text);
    file::or_usage(&path, read)?;
    if chosen.lacks_operations() {
        eprint("ordeal: no operation matches these filters");
        for id in chosen.nodes.iter().flatten() {
            eprint(&format!("ordeal: the logs of {id} are in {}", dir.node(id).display()));
        }
    }
    Ok(())
}

/// A filter that matches nothing is not an error: scripts look for a key in many runs.
fn explain(UnknownName(message): &UnknownName) {
    eprint(&format!("ordeal: {message}"));
}

/// Reads the history before it is printed. The printing reports any error.
fn survey(dir: &RunDir, take: &mut dyn FnMut(&Event)) {
    let _ = saved::read_events(dir, take);
}

enum Form<'a> {
    Operations(Box<Transcript<'a>>),
    Events { names: NodeNames, key: Option<&'a str>, logs: VecDeque<LogLine> },
}

impl<'a> Form<'a> {
    fn of(dir: &RunDir, request: &HistoryRequest<'a>, run: &'a RunNames, chosen: &Chosen<'_>) -> Form<'a> {
        let key = request.excerpt.key.as_deref();
        let logs = if request.has_logs { logs(dir, request, chosen) } else { Vec::new() };
        if is_verbose() || !std::io::stdout().is_terminal() {
            return Form::Events { names: NodeNames::of(&run.topology), key, logs: logs.into() };
        }
        let style = style();
        let has_panic = run.anomalies.iter().any(|anomaly| anomaly.name == "panic");
        let options = TranscriptOptions {
            anomalies: &run.anomalies,
            key,
            folds_faults: request.excerpt.is_for_operations(),
            logs: if has_panic && !request.has_logs { panics(dir, request.excerpt) } else { logs },
            style: Style { width: style.width.or(Some(USUAL_WIDTH)), ..style },
        };
        Form::Operations(Box::new(Transcript::new(&saved::harness_events(dir), options)))
    }

    fn add(&mut self, event: &Event, choice: Choice, text: &mut String) {
        match self {
            Form::Operations(transcript) => transcript.add(event, choice.request, choice.is_chosen, text),
            Form::Events { names, key, logs } if choice.is_chosen => {
                let due = logs.partition_point(|line| line.time_ns <= event.time);
                text.extend(logs.drain(..due).map(|line| log_line(&line, names)));
                let key = if choice.has_key { *key } else { None };
                *text += &history_line(event, names, choice.request.as_ref(), key);
            }
            Form::Events { .. } => {}
        }
    }

    fn finish(self, text: &mut String) {
        match self {
            Form::Operations(transcript) => transcript.finish(text),
            Form::Events { names, logs, .. } => text.extend(logs.iter().map(|line| log_line(line, &names))),
        }
    }
}

/// A line of a log among the lines of events. Only those begin with `#`.
fn log_line(LogLine { node, time_ns, text }: &LogLine, names: &NodeNames) -> String {
    let name = names.0.get(node).map_or_else(String::new, |name| format!(" ({name})"));
    plain(&format!("log {:>9.3} s  {node}{name}  {text}\n", *time_ns as f64 / 1e9)).into_owned()
}

/// The lines of the chosen nodes from the first cited request to the last. Without a violation, they are those from the
/// time of the chosen events, and those that name the key.
fn logs(dir: &RunDir, request: &HistoryRequest<'_>, chosen: &Chosen<'_>) -> Vec<LogLine> {
    let excerpt = request.excerpt;
    let is_sparse = excerpt.is_sparse() && request.periods.is_none();
    let near = is_sparse.then(|| times_of_chosen(dir, excerpt, chosen.clone()));
    // A number could be anything.
    let key = excerpt.key.as_deref().filter(|key| key.parse::<i64>().is_err());
    let lines = lines_where(dir, |node, time_ns, text| {
        let has_key = key.is_some_and(|key| words(text).any(|word| word == key));
        chosen.has_node(node)
            && excerpt.has_time(time_ns)
            && request.periods.as_ref().is_none_or(|periods| periods.spans(time_ns))
            && (has_key || near.as_ref().is_none_or(|near| near.contains(time_ns)))
    });
    if lines.is_empty() && !dir.log_times().exists() && dir.path().join("nodes").exists() {
        eprint(
            "ordeal: this run has not recorded when its nodes logged; `ordeal logs` prints the log of a node",
        );
    } else if lines.is_empty() {
        eprint("ordeal: the nodes logged nothing at that time");
    }
    lines
}

fn times_of_chosen(dir: &RunDir, excerpt: &Excerpt, mut chosen: Chosen<'_>) -> Periods {
    let mut periods = Periods::default();
    survey(dir, &mut |event| {
        let is_sought = event.process.client().is_some() || !excerpt.is_for_operations();
        if chosen.take(event).is_chosen && is_sought {
            periods.add(event.time, event.time);
        }
    });
    periods
}

/// The lines that report a panic. The history has no event for one.
fn panics(dir: &RunDir, excerpt: &Excerpt) -> Vec<LogLine> {
    lines_where(dir, |node, time_ns, text| {
        excerpt.has_time(time_ns) && !ordeal_checkers::panics_in_log(node, text).is_empty()
    })
}

/// Sorted by time. `is_wanted` gets the node, the time and the text.
fn lines_where(dir: &RunDir, is_wanted: impl Fn(&str, u64, &str) -> bool) -> Vec<LogLine> {
    let mut lines = Vec::new();
    log_lines(dir, &mut |node, time_ns, text| {
        if !text.is_empty() && is_wanted(node, time_ns, text) {
            lines.push(LogLine {
                node: node.to_owned(),
                time_ns,
                text: text.chars().take(LOG_CHARS_MAX).collect(),
            });
        }
    });
    lines.sort_by_key(|line| line.time_ns);
    lines
}
